/* Any value may hold a password. So messages have none, and only sink_set() prints one. */
#include "config/connect/sink.h"

#include "base/count.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_read.h"
#include "config/config_value.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>

/* The settings that have an effect, but not always a translation. The first match counts. With
 * connect_names.h, these are all that Connect 4.3 and the sinks know. */
static const struct {
    const char *theirs; /* a pattern of fnmatch */
    enum sink_kind sink;
    const char *difference;
} DIFFERENCES[] = {
    {"insert.mode", SINK_BOTH, "the job would also insert the rows that an update doesn't find"},
    {"@(pk|primary.key).mode", SINK_BOTH,
     "the job can't take its key from there; set output.table.key"},
    {"@(db.timezone|use.time.zone|database.time_zone)", SINK_BOTH,
     "the job would write times in UTC, not in this zone"},
    {"*replace.null.with.default", SINK_BOTH,
     "for a null, the job would write NULL, not the default of the field's schema"},
    {"@(key|value).converter.*@(auth|ssl).*", SINK_BOTH,
     "the job would connect to the registry without it; see schema.registry.* in oncesink.conf(5)"},
    {"@(key|value).converter.*", SINK_BOTH,
     "the job would decode records without this option, so fields and values may differ"},
    {"csfle.enabled", SINK_BOTH, "the job would write encrypted fields as they are"},
    {"consumer.override.auto.offset.reset", SINK_BOTH,
     "the job wouldn't skip the records of a partition that has no offset"},
    {"consumer.override.@(sasl|ssl|security).*", SINK_BOTH,
     "the job would log in to the brokers without it; see oncesink.conf(5)"},
    {"consumer.override.*", SINK_BOTH,
     "the job would read without it; if librdkafka has this setting, write it as consumer.NAME"},
    {"dialect.name", SINK_CONFLUENT, "the job would write PostgreSQL's statements and types"},
    {"connection.*", SINK_CONFLUENT,
     "the job would connect without this option of the driver; add libpq's to output.database"},
    {"jdbc.credentials.provider.*", SINK_CONFLUENT,
     "the job wouldn't get its login from there; set output.database.password"},
    {"timestamp.fields.list", SINK_CONFLUENT,
     "the job would read these fields' numbers as milliseconds, unless their schema names the "
     "unit"},
    {"string.output.value.column.name", SINK_CONFLUENT,
     "the job wouldn't fill this column; only kafka_value gets a whole value"},
    {"date.calendar.system", SINK_CONFLUENT, "the job may write other dates before 1582"},
    {"hibernate.*", SINK_DEBEZIUM,
     "the job has no Hibernate, so its connection, names or values may differ"},
    {"column.naming.*", SINK_DEBEZIUM,
     "the job would name the columns as the fields; set output.table.names or rename"},
    {"@(@(collection|table).naming.*|collection.table.format)", SINK_DEBEZIUM,
     "the job may fill other tables; set output.table"},
    {"dialect.postgres.postgis.schema", SINK_DEBEZIUM,
     "the job wouldn't be told that PostGIS is in this schema; add it to the role's search_path"},
    {"cloud.events.*", SINK_DEBEZIUM, "the job wouldn't recognize CloudEvents by this name"},
};

const char *sink_difference(const struct sink *sink, const char *name)
{
    for (size_t i = 0; i < COUNT(DIFFERENCES); i++) {
        if ((DIFFERENCES[i].sink == SINK_BOTH || DIFFERENCES[i].sink == sink->kind) &&
            fnmatch(DIFFERENCES[i].theirs, name, FNM_EXTMATCH) == 0) {
            return DIFFERENCES[i].difference;
        }
    }
    return NULL;
}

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
    strlist_add_once(&sink->notes, mem_text(note));
}

void sink_ask_secret(struct sink *sink, const char *ours)
{
    sink_note(sink,
              sink_keep(sink, mem_print("Secrets aren't copied: set %s = ${file:PATH}", ours)));
}

const char *sink_shown(struct sink *sink, const char *name)
{
    const struct connect_setting *setting = connect_file_find(&sink->file, name);
    /* What doesn't look like a name may be the rest of a password, on a line of its own. */
    const bool is_name = name[strspn(name, SINK_LETTERS)] == '\0' &&
                         (strchr(name, '.') != NULL || setting == NULL || setting->is_taken);
    const char *shown = is_name ? name : "a setting";

    if (setting != NULL) {
        shown = sink_keep(sink, mem_print("%s (line %d)", shown, setting->line));
    }
    return shown;
}

void sink_refuse(struct sink *sink, const char *name, const char *reason)
{
    const char *shown = sink_shown(sink, name);

    if (!strlist_has(&sink->refused, shown)) {
        strlist_add(&sink->refused, mem_text(shown));
        strbuf_add(&sink->todo, "TODO: %s: %s\n", shown, reason);
    }
}

const char *sink_mask_variables(struct sink *sink, const char *text)
{
    static const char ENV[] = "${env:";
    char *masked = sink_keep(sink, mem_text(text));

    for (char *at = masked; (at = strstr(at, ENV)) != NULL; at++) {
        const size_t size = strlen(ENV) + strspn(at + strlen(ENV), SINK_LETTERS);

        if (at[size] == '}') {
            memset(at, '0', size);
            at[size] = '1';
        }
    }
    return masked;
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
    if (strcmp(ours, "output.database") == 0 && strstr(value, "${") != NULL) {
        value = sink_mask_variables(sink, value);
        sink_note(sink, "Give the job the variables of output.database. They are parts of a URI: "
                        "write @ as %40");
    }
    if (strstr(value, "${") != NULL) {
        fault = "only the worker can fill in its ${...}";
    } else if (strpbrk(value, "@=") != NULL && strcmp(ours, "output.database") != 0) {
        fault = "the value may hold a password";
    } else if (strpbrk(value, "\r\n") != NULL || text_valid(value, size) < size ||
               strlen(line) > CONFIG_LINE_BYTES_MAX ||
               (row != NULL && !config_value_set(sink->config, row, alias, value, &err))) {
        fault = "the value has no translation";
    }
    for (size_t i = 0; i < sink->lines.count; i++) {
        if (strncmp(sink->lines.items[i], line, strlen(line) - size) == 0) {
            fault = "another setting has given another value";
        }
    }
    if (fault != NULL) {
        sink_refuse(
            sink, from,
            sink_keep(sink, mem_print("%s, so the job would lack it; set %s", fault, ours)));
    } else {
        strlist_add(&sink->lines, mem_text(line));
    }
}

void sink_set_list(struct sink *sink, const char *from, const char *ours,
                   const struct strlist *list)
{
    struct buffer text = {0};

    for (size_t i = 0; i < list->count; i++) {
        strbuf_list(&text, ", ", "%s", list->items[i]);
    }
    if (text.size > 0) {
        sink_set(sink, from, ours, text.at);
    }
    free(text.at);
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
        const char *difference = sink_difference(sink, name);

        sink_refuse(sink, name,
                    difference != NULL
                        ? difference
                        : "the value is unknown, so the job would act as without this setting");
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
           err_set(err, ERR_SETTINGS, 0,
                   "%s: some of the connector's settings can't be translated, so the printed "
                   "settings contain TODO lines. The job won't start until you have replaced these "
                   "lines. Not translated: %s",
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
    strlist_deinit(&sink->excluded);
    strlist_deinit(&sink->key_fields);
}
