/* A command collects its answer with answer_add. answer_print then writes it as sentences or as one
 * JSON object, and says whether anything was changed. */
#include "recover/answer.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config.h"
#include "formats/json_writer.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

void answer_print_json_text(FILE *out, const char *text)
{
    struct buffer json = {0};

    if (text == NULL) {
        fputs("null", out);
        return;
    }
    json_put_string(&json, text, strlen(text));
    fprintf(out, "%.*s", (int)json.size, json.at);
    buffer_deinit(&json);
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

void answer_count_add(struct answer_count *count, int64_t records)
{
    count->records += records > 0 ? records : 0;
}

static void count_tell(const struct answer_count *count, const char *how, struct buffer *text)
{
    char number[NUMBER_SIZE];

    if (count->records > 0) {
        strbuf_add(text, "In all, up to %s records are %s%s.\n",
                   text_number(count->records, number), how,
                   count->is_unknown ? ", and an unknown number besides" : "");
    } else if (count->is_unknown) {
        strbuf_add(text, "An unknown number of records may be %s.\n", how);
    }
}

char *answer_sum(const struct answer *answer)
{
    struct buffer text = {0};

    count_tell(&answer->lost, "lost", &text);
    count_tell(&answer->duplicated, "duplicated", &text);
    return strbuf_take(&text);
}

static void count_print(FILE *out, const char *name, const struct answer_count *count)
{
    if (count->is_unknown) {
        fprintf(out, ",\"%s\":null", name);
    } else {
        fprintf(out, ",\"%s\":%" PRId64, name, count->records);
    }
}

void answer_print_counts(FILE *out, const struct answer *answer)
{
    count_print(out, "lost", &answer->lost);
    count_print(out, "duplicated", &answer->duplicated);
}

void answer_print(const struct answer *answer, const struct command_line *line,
                  const struct config *config)
{
    const bool nothing = answer->nothing;
    const char *text = answer->text == NULL ? "" : answer->text;
    const char *next = answer->next == NULL ? "start the service" : answer->next;
    const char *shown = answer->shown == NULL ? "--yes does it" : answer->shown;
    bool done = line->yes && !nothing;
    char *sum = answer_sum(answer);

    if (line->json) {
        printf("{\"done\":%s,\"nothing\":%s,\"text\":", done ? "true" : "false",
               nothing ? "true" : "false");
        answer_print_json_text(stdout,
                               text[0] == '\0' && nothing ? "nothing has to be decided" : text);
        if (!nothing) {
            answer_print_job(config, true);
        }
        if (!nothing && !answer->has_no_counts) {
            answer_print_counts(stdout, answer);
        }
        printf("%s}\n", answer->members == NULL ? "" : answer->members);
    } else if (nothing) {
        printf("%snothing has to be decided: %s\n", text, next);
    } else if (done) {
        printf("%s%sdone: %s\n", text, sum, next);
    } else {
        printf("%s%s", text, sum);
        answer_print_job(config, false);
        printf("nothing was changed; %s\n", shown);
    }
    free(sum);
}
