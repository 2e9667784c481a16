/* A command collects its answer with answer_add. answer_print then writes it as sentences or as one
 * JSON object, and says whether anything was changed. */
#include "recover/answer.h"

#include "base/mem.h"
#include "base/text.h"
#include "config/config.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

void answer_print_json_text(FILE *out, const char *text)
{
    const char *valid_end = text;

    fputc('"', out);
    for (; *text != '\0'; text++) {
        if (text == valid_end) {
            valid_end += text_valid(text, strlen(text));
        }
        if (text == valid_end) {
            fputs("\ufffd", out); /* a byte that isn't UTF-8 */
            valid_end++;
        } else if (*text == '"' || *text == '\\') {
            fprintf(out, "\\%c", *text);
        } else if ((unsigned char)*text < ' ') {
            fprintf(out, "\\u%04x", (unsigned)*text);
        } else {
            fputc(*text, out);
        }
    }
    fputc('"', out);
}

void answer_print_job(const struct config *config, bool json)
{
    char *ledger = command_line_absolute(config->ledger_path);

    if (json) {
        printf(",\"job\":\"%s\",\"ledger\":", config->job_name);
        answer_print_json_text(stdout, ledger);
    } else {
        printf("the job: %s; the ledger: %s\n", config->job_name, ledger);
    }
    free(ledger);
}

void answer_reset(struct answer *answer)
{
    free(answer->text);
    free(answer->members);
    *answer = (struct answer){0};
}

void answer_add(struct answer *answer, const char *format, ...)
{
    char *old = answer->text;
    char *line = NULL;
    va_list values;

    va_start(values, format);
    if (vasprintf(&line, format, values) >= 0 && line[0] != '\0') {
        answer->text = mem_print("%s%s%s", old == NULL ? "" : old, line,
                                 line[strlen(line) - 1] == '\n' ? "" : "\n");
        free(old);
    }
    va_end(values);
    free(line);
}

void answer_print(const struct answer *answer, const struct command_line *line,
                  const struct config *config, bool nothing)
{
    const char *text = answer->text == NULL ? "" : answer->text;
    const char *next = answer->next == NULL ? "start the service" : answer->next;
    const char *shown = answer->shown == NULL ? "--yes does it" : answer->shown;
    bool done = line->yes && !nothing;

    if (line->json) {
        printf("{\"done\":%s,\"nothing\":%s,\"text\":", done ? "true" : "false",
               nothing ? "true" : "false");
        answer_print_json_text(stdout,
                               text[0] == '\0' && nothing ? "nothing has to be decided" : text);
        if (!nothing) {
            answer_print_job(config, true);
        }
        printf("%s}\n", answer->members == NULL ? "" : answer->members);
    } else if (nothing) {
        printf("%snothing has to be decided: %s\n", text, next);
    } else if (done) {
        printf("%sdone: %s\n", text, next);
    } else {
        fputs(text, stdout);
        answer_print_job(config, false);
        printf("nothing was changed; %s\n", shown);
    }
}
