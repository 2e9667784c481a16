/* Any value may hold a password. So messages have none, and only sink_set() prints one. */
#include "connect/sink.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_read.h"
#include "config/config_value.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

char *sink_keep(struct sink *sink, char *text)
{
    strlist_add(&sink->texts, text);
    return text;
}

char *sink_item(struct sink *sink, const char **at, const char *separator)
{
    const char *begin = *at + strspn(*at, separator);
    const char *end = *at = begin + strcspn(begin, separator);

    text_trim(&begin, &end);
    return *begin == '\0' ? NULL : sink_keep(sink, mem_print("%.*s", (int)(end - begin), begin));
}

char *sink_fold(const struct sink *sink, char *name)
{
    for (char *at = name; sink->table.is_lower && *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    return name;
}

void sink_note(struct sink *sink, const char *note)
{
    if (!strlist_has(&sink->notes, note)) {
        strlist_add(&sink->notes, mem_text(note));
    }
}

void sink_ask_secret(struct sink *sink, const char *ours)
{
    sink_note(sink,
              sink_keep(sink, mem_print("Secrets aren't copied: set %s = ${file:PATH}", ours)));
}

void sink_refuse(struct sink *sink, const char *name, const char *reason)
{
    const struct connect_setting *setting = connect_file_find(&sink->file, name);
    /* What doesn't look like a name may be the rest of a password, on a line of its own. */
    const bool is_name = name[strspn(name, SINK_LETTERS)] == '\0' &&
                         (strchr(name, '.') != NULL || setting == NULL || setting->is_taken);
    const char *shown = is_name ? name : "a setting";

    if (setting != NULL) {
        shown = sink_keep(sink, mem_print("%s (line %d)", shown, setting->line));
    }
    if (!strlist_has(&sink->refused, shown)) {
        strlist_add(&sink->refused, mem_text(shown));
        strbuf_add(&sink->todo, "TODO: %s: %s\n", shown, reason);
    }
}

void sink_set(struct sink *sink, const char *from, const char *ours, const char *value)
{
    const char *alias = NULL;
    const struct config_row *row = config_row_find(ours, &alias);
    const char *line = sink_keep(sink, mem_print("%s = %s", ours, value));
    const size_t size = strlen(value);
    const char *fault = NULL;
    struct err err;

    if (strlist_has(&sink->lines, line)) {
        return;
    }
    if (strstr(value, "${") != NULL) {
        fault = "only the worker can fill in its ${...}";
    } else if (strpbrk(value, "@=") != NULL && strcmp(ours, "output.database") != 0) {
        fault = "the value may hold a password";
    } else if (strpbrk(value, "\r\n") != NULL || text_valid(value, size) < size ||
               strlen(line) > CONFIG_LINE_BYTES_MAX ||
               (row != NULL && !config_value_set(sink->config, row, alias, value, &err))) {
        fault = "the job doesn't accept this value";
    }
    for (size_t i = 0; i < sink->lines.count; i++) {
        if (strncmp(sink->lines.items[i], line, strlen(line) - size) == 0) {
            fault = "another setting has given another value";
        }
    }
    if (fault != NULL) {
        sink_refuse(sink, from, sink_keep(sink, mem_print("%s; set %s", fault, ours)));
    } else {
        strlist_add(&sink->lines, mem_text(line));
    }
}

const char *sink_take(struct sink *sink, const char *name)
{
    struct connect_setting *setting = connect_file_find(&sink->file, name);

    if (setting == NULL) {
        return "";
    }
    setting->is_taken = true;
    return setting->value;
}

const char *sink_word(struct sink *sink, const char *name, const char *words)
{
    const char *entry = sink_keep(sink, mem_print(" %s=", sink_take(sink, name)));
    const char *found = strcasestr(words, entry);

    if (found == NULL) {
        sink_refuse(sink, name, "the job has nothing like this value");
        return "";
    }
    found += strlen(entry);
    return sink_keep(sink, mem_print("%.*s", (int)strcspn(found, " "), found));
}

bool sink_is_on(struct sink *sink, const char *name)
{
    return *sink_word(sink, name, " = false= true=on") != '\0';
}

const char *sink_either(const struct sink *sink, const char *confluent, const char *debezium)
{
    return sink->kind == SINK_CONFLUENT ? confluent : debezium;
}

bool sink_print(struct sink *sink, FILE *out, struct err *err)
{
    struct buffer names = {0};

    for (size_t i = 0; i < sink->notes.count; i++) {
        fprintf(out, "# %s\n", sink->notes.items[i]);
        log_warning("%s", sink->notes.items[i]);
    }
    for (size_t i = 0; i < sink->lines.count; i++) {
        fprintf(out, "%s\n", sink->lines.items[i]);
    }
    if (fputs(strbuf_text(&sink->todo), out) < 0 || fflush(out) != 0) {
        return err_set(err, ERR_FAILED, errno, "can't write the settings: %s", strerror(errno));
    }
    for (size_t i = 0; i < sink->refused.count; i++) {
        strbuf_list(&names, ", ", "%s", sink->refused.items[i]);
    }
    return names.size == 0 ||
           err_set(
               err, ERR_SETTINGS, 0,
               "%s: no job starts until you replace the output's TODO lines. Not translated: %s",
               sink->path, sink_keep(sink, strbuf_take(&names)));
}

void sink_deinit(struct sink *sink)
{
    connect_file_deinit(&sink->file);
    config_free(sink->config);
    strlist_deinit(&sink->table.routers);
    strlist_deinit(&sink->renames);
    strlist_deinit(&sink->lines);
    strlist_deinit(&sink->notes);
    strlist_deinit(&sink->refused);
    strlist_deinit(&sink->texts);
    free(sink->todo.at);
    free(sink->excluded.at);
}
