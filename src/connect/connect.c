/* The settings that depend on each other are taken first: transforms, table, key and deletes. The
 * table in connect_names.h translates the rest. What nothing takes is named as not translated. */
#include "connect/connect.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "connect/connect_names.h"
#include "connect/sink.h"

#include <fnmatch.h>
#include <string.h>

/* ---- the job and its database ---- */

static void translate_name(struct sink *sink)
{
    static const char GROUP[] = "consumer.override.group.id";
    const char *name = sink_take(sink, "name");
    const char *group = sink_take(sink, GROUP);

    if (*name == '\0') {
        sink_refuse(sink, "name",
                    "it is missing; set job.name, and input.start = group:connect-NAME");
    } else { /* the job needs a group of its own */
        sink_set(sink, "name", "job.name",
                 strcmp(name, group) == 0 ? sink_keep(sink, mem_print("%s-oncesink", name)) : name);
    }
    if (*group != '\0') {
        sink_set(sink, GROUP, "input.start", sink_keep(sink, mem_print("group:%s", group)));
    } else if (*name != '\0') {
        sink_set(sink, "name", "input.start", sink_keep(sink, mem_print("group:connect-%s", name)));
    }
    sink_set(sink, "name", "input.start.takeover", "true");
}

/* Appends libpq's form of a parameter of JDBC. False: there is none. */
static bool translate_parameter(struct sink *sink, const char *parameter, struct buffer *query)
{
    static const char *const PARAMETERS[][2] = {
        {"user=", "user="},
        {"sslmode=", "sslmode="},
        {"sslrootcert=", "sslrootcert="},
        {"currentSchema=", "options=-csearch_path%3D"},
        {"connectTimeout=", "connect_timeout="},
        {"stringtype=", NULL},
        {"reWriteBatchedInserts=", NULL},
        {"ApplicationName=", NULL},
        {"prepareThreshold=", NULL},
        {"tcpKeepAlive=", NULL},
        {"ssl=false", NULL},
    };

    if (fnmatch("password=*", parameter, 0) == 0) {
        sink_ask_secret(sink, "output.database.password");
        return true;
    }
    if (strcmp(parameter, "ssl=true") == 0) {
        if (strstr(sink_take(sink, "connection.url"), "sslmode=") == NULL) {
            strbuf_list(query, "&", "sslmode=verify-full");
        }
        return true;
    }
    for (size_t i = 0; i < COUNT(PARAMETERS); i++) {
        if (strncmp(parameter, PARAMETERS[i][0], strlen(PARAMETERS[i][0])) == 0) {
            const char *value = parameter + strlen(PARAMETERS[i][0]);

            if (PARAMETERS[i][1] != NULL) {
                strbuf_list(query, "&", "%s%s", PARAMETERS[i][1], value);
            }
            return value[strspn(value, SINK_LETTERS "/,%@")] == '\0';
        }
    }
    return false;
}

static void translate_database(struct sink *sink)
{
    static const char URL[] = "connection.url";
    static const char SCHEME[] = "jdbc:postgresql://";
    const char *user_name = sink_either(sink, "connection.user", "connection.username");
    const char *user = sink_take(sink, user_name);
    const char *url = sink_take(sink, URL);
    const char *host = strncmp(url, SCHEME, strlen(SCHEME)) == 0 ? url + strlen(SCHEME) : "";
    const char *end = host + strspn(host, SINK_LETTERS ":/,[]%");
    const char *rest = end + (*end == '?');
    struct buffer login = {0};
    struct buffer query = {0};
    bool ok = true;

    if (end == host || (*end != '\0' && *end != '?')) {
        sink_refuse(sink, URL, "it isn't jdbc:postgresql://HOST/NAME; set output.database");
        return;
    }
    if (strpbrk(user, "{=:") != NULL) {
        sink_refuse(sink, user_name, "it isn't a plain name; add the user to output.database");
        user = "";
    }
    for (; *user != '\0'; user++) {
        strbuf_add(&login, strchr(SINK_LETTERS, *user) != NULL ? "%c" : "%%%02X",
                   (unsigned char)*user);
    }
    for (int nth = 1; ok && rest[strspn(rest, "&")] != '\0'; nth++) {
        const char *parameter = sink_item(sink, &rest, "&");

        ok = parameter != NULL && translate_parameter(sink, parameter, &query);
        if (!ok) {
            sink_refuse(
                sink, URL,
                sink_keep(
                    sink,
                    mem_print("its parameter number %d has no translation; set output.database",
                              nth)));
        }
    }
    if (ok) {
        url = sink_keep(sink, mem_print("postgresql://%s%s%.*s%s%s", strbuf_text(&login),
                                        login.size > 0 ? "@" : "", (int)(end - host), host,
                                        query.size > 0 ? "?" : "", strbuf_text(&query)));
        sink_set(sink, URL, "output.database", url);
    }
    free(login.at);
    free(query.at);
}

/* ---- fields and transforms ---- */

/* The sink sees fields after the renames so far. Our lists have the records' spelling. */
static void translate_fields(struct sink *sink, const char *from, const char *ours)
{
    const char *rest = sink_take(sink, from);
    struct buffer list = {0};

    for (char *item; (item = sink_item(sink, &rest, ",")) != NULL;) {
        const char *table = "";

        if (strcmp(from, "field.exclude.list") == 0 && strchr(item, ':') != NULL) {
            const char *topic = strsep(&item, ":");
            char *name = sink_keep(sink, connect_table_name(&sink->table, topic, topic));

            table = sink_fold(sink, sink_keep(sink, mem_print("%s.", name)));
        }
        for (size_t i = 0; i < sink->renames.count; i += 2) {
            if (strcmp(sink->renames.items[i + 1], item) == 0) {
                item = sink->renames.items[i];
                break;
            }
        }
        if (strpbrk(item, ".:*") != NULL) {
            sink_refuse(
                sink, from,
                sink_keep(sink, mem_print("an entry is more than a field's name; set %s", ours)));
        } else {
            strbuf_list(&list, ", ", "%s%s", table, item);
        }
    }
    if (list.size > 0 && strcmp(ours, "output.table.exclude") == 0) {
        strbuf_list(&sink->excluded, ", ", "%s", strbuf_text(&list));
    } else if (list.size > 0) {
        sink_set(sink, from, ours, list.at);
    }
    free(list.at);
}

static const char *transform_setting(struct sink *sink, const char *alias, const char *name)
{
    return sink_keep(sink, mem_print("transforms.%s.%s", alias, name));
}

static void translate_replace_field(struct sink *sink, const char *alias)
{
    const char *from = transform_setting(sink, alias, "renames");
    const char *rest = sink_take(sink, from);
    struct buffer list = {0};

    translate_fields(sink, transform_setting(sink, alias, "exclude"), "output.table.exclude");
    translate_fields(sink, transform_setting(sink, alias, "blacklist"), "output.table.exclude");
    translate_fields(sink, transform_setting(sink, alias, "include"), "output.table.include");
    translate_fields(sink, transform_setting(sink, alias, "whitelist"), "output.table.include");
    for (char *new; (new = sink_item(sink, &rest, ",")) != NULL;) {
        const char *old = strsep(&new, ":");

        if (new == NULL) {
            sink_refuse(sink, from, "an entry isn't OLD:NEW");
            break;
        }
        strlist_add(&sink->renames, mem_text(old));
        strlist_add(&sink->renames, mem_text(new));
        strbuf_list(&list, ", ", "%s:%s", old, sink_fold(sink, new));
    }
    if (list.size > 0) {
        sink_set(sink, from, "output.table.rename", list.at);
    }
    if (!sink->is_flattened && sink->kind == SINK_DEBEZIUM) {
        sink_refuse(sink, transform_setting(sink, alias, "type"),
                    "its translation is right only for flat records; in a change event it doesn't "
                    "reach the row");
    }
    sink->replaces_fields = true;
    free(list.at);
}

/* The job reads change events as they are, so only the fate of deletes counts. */
static void translate_flattening(struct sink *sink, const char *alias)
{
    const char *mode =
        sink_word(sink, transform_setting(sink, alias, "delete.tombstone.handling.mode"),
                  " = drop=drop tombstone=pass delete-to-tombstone=pass rewrite=mark "
                  "rewrite-with-tombstone=mark,pass");
    const char *events = sink_word(sink, transform_setting(sink, alias, "delete.handling.mode"),
                                   " = drop=drop none=pass rewrite=mark");
    const char *tombstones = sink_word(sink, transform_setting(sink, alias, "drop.tombstones"),
                                       " = true=drop false=pass");

    if (*mode == '\0') {
        mode = sink_keep(sink, mem_print("%s%s", events, tombstones));
        if (strstr(mode, "mark") != NULL ||
            (strstr(mode, "pass") == NULL && sink_is_on(sink, "delete.enabled"))) {
            sink_note(sink, "Check output.table.deletes: without delete.tombstone.handling.mode, "
                            "deletes depend on Debezium's version");
        }
    }
    sink->is_flattened = true;
    sink->drops_deletes = *mode != '\0' && strstr(mode, "pass") == NULL;
    sink->marks_deletes = strstr(mode, "mark") != NULL;
}

static void translate_transforms(struct sink *sink)
{
    const char *rest = sink_take(sink, "transforms");

    for (const char *alias; (alias = sink_item(sink, &rest, ",")) != NULL;) {
        const char *from = transform_setting(sink, alias, "type");
        const char *type = sink_take(sink, from);

        if (strcmp(type, "org.apache.kafka.connect.transforms.RegexRouter") == 0) {
            strlist_add(&sink->table.routers,
                        mem_text(sink_take(sink, transform_setting(sink, alias, "regex"))));
            strlist_add(&sink->table.routers,
                        mem_text(sink_take(sink, transform_setting(sink, alias, "replacement"))));
        } else if (strcmp(type, "org.apache.kafka.connect.transforms.ReplaceField$Value") == 0) {
            translate_replace_field(sink, alias);
        } else if (strcmp(type, "io.debezium.transforms.ExtractNewRecordState") != 0) {
            sink_refuse(sink, from, "the job has no such transform; pipeline.sql may do its work");
        } else if (sink->replaces_fields) {
            sink_refuse(sink, from, "the ReplaceField before it changes the envelope, not the row");
        } else {
            translate_flattening(sink, alias);
        }
    }
}

/* ---- tables and rows ---- */

static void translate_topics(struct sink *sink, struct strlist *topics)
{
    const char *rest = sink_take(sink, "topics");
    const char *regex = sink_take(sink, "topics.regex");
    const char *posix = sink_keep(sink, connect_table_regex(regex));
    struct buffer list = {0};

    if ((*rest == '\0') == (*regex == '\0')) {
        sink_refuse(sink, "topics", "a sink has either this or topics.regex; set input.topics");
    } else if (*regex == '\0') {
        for (const char *topic; (topic = sink_item(sink, &rest, ",")) != NULL;) {
            strlist_add(topics, mem_text(topic));
            strbuf_list(&list, ", ", "%s", topic);
        }
        sink_set(sink, "topics", "input.topics", sink_keep(sink, strbuf_take(&list)));
    } else if (posix == NULL) {
        sink_refuse(sink, "topics.regex", "it isn't a pattern of POSIX; set input.topics");
    } else {
        sink_set(sink, "topics.regex", "input.topics", posix);
        connect_table_samples(&sink->table, regex, topics);
    }
}

static void translate_table(struct sink *sink)
{
    const char *newer = sink_either(sink, "table.name.format", "collection.name.format");
    const char *from = *sink_take(sink, newer) != '\0' ? newer : "table.name.format";
    const bool are_samples = *sink_take(sink, "topics.regex") != '\0';
    struct connect_table *table = &sink->table;
    struct strlist topics = {0};

    table->format = *sink_take(sink, from) != '\0' ? sink_take(sink, from) : "${topic}";
    translate_topics(sink, &topics);

    char *pattern = sink_keep(sink, connect_table_pattern(table, &topics, are_samples));

    if (pattern == NULL) {
        sink_refuse(sink, table->routers.count > 0 ? "transforms" : from,
                    "no placeholder is known to give each topic its table; set output.table");
    } else {
        const bool fits_all =
            table->routers.count == 0 &&
            (strchr(pattern, '{') == NULL || (table->replaces_dots && table->is_lower));

        sink_set(sink, from, "output.table", sink_fold(sink, pattern));
        if (are_samples && topics.count > 0 && !fits_all) {
            sink_note(sink, sink_keep(sink, mem_print("Check output.table: it is right for topics "
                                                      "such as %s, with no further dot",
                                                      topics.items[0])));
        }
        if (strstr(table->format, "${source.") != NULL) {
            sink_note(
                sink,
                "Check output.table: it is right if each topic ends in its source's SCHEMA.TABLE");
        }
    }
    if (table->is_lower) {
        sink_set(sink, from, "output.table.names", "lower");
    }
    strlist_deinit(&topics);
}

static void translate_key(struct sink *sink)
{
    const char *from = sink_either(sink, "pk.mode", "primary.key.mode");
    const char *fields = sink_either(sink, "pk.fields", "primary.key.fields");
    const char *key = sink_word(sink, from, " =none none=none record_key=key record_value=value");
    const char *mode = sink_word(sink, "insert.mode", " =insert insert=insert upsert=upsert");

    if (*sink_take(sink, fields) == '\0' && strcmp(key, "value") == 0) {
        sink_refuse(sink, fields, "without it all fields are the key; set output.table.key.fields");
    }
    sink_set(sink, from, "output.table.key", key);
    if (strcmp(key, "none") != 0) {
        translate_fields(sink, fields, "output.table.key.fields");
        if (strcmp(mode, "insert") == 0) {
            sink_note(
                sink,
                "With insert.mode=insert, a second record of a key fails. The job updates the row");
        }
    } else if (strcmp(mode, "upsert") == 0) {
        sink_refuse(sink, from, "an upsert needs a key; set output.table.key");
    }
    /* Also for inserts: the sinks write a null as NULL, and not as the column's default. */
    sink_set(sink, "insert.mode", "output.table.upsert", "merge");
    sink_set(sink, "connector.class", "output.table.rules", "jdbc");
}

static void translate_deletes(struct sink *sink)
{
    static const char FROM[] = "delete.enabled";
    const bool deletes = sink_is_on(sink, FROM) && !sink->drops_deletes;
    const bool truncates =
        sink->kind == SINK_DEBEZIUM && sink_is_on(sink, "truncate.enabled") && !sink->is_flattened;

    if (deletes) {
        sink_set(sink, FROM, "output.table.deletes", "apply");
        if (sink->marks_deletes) {
            sink_refuse(
                sink, FROM,
                "a job that deletes leaves __deleted empty; give that column the default 'false'");
        }
    } else if (sink->marks_deletes) {
        const char *column = "__deleted";

        for (size_t i = 0; i < sink->renames.count; i += 2) {
            if (strcmp(sink->renames.items[i], "__deleted") == 0) {
                column = sink_fold(sink, sink_keep(sink, mem_text(sink->renames.items[i + 1])));
            }
        }
        sink_set(sink, FROM, "output.table.deletes", "mark");
        sink_set(sink, FROM, "output.table.deleted.column", column);
    } else {
        sink_set(sink, FROM, "output.table.deletes", "ignore");
        if ((sink->kind == SINK_DEBEZIUM || sink->is_flattened) &&
            !strlist_has(&sink->lines, "output.table.key = none")) {
            sink_note(sink, "When a row's key changes in the source, the sink keeps the old row, "
                            "too. The job moves the row");
        }
        if (truncates) {
            sink_refuse(sink, "truncate.enabled", "a job that ignores deletes ignores truncates");
        }
        return;
    }
    if (!truncates && (sink->kind == SINK_DEBEZIUM || sink->is_flattened)) {
        sink_note(sink, "The sink ignores truncates, but the job applies them. Keep t in the "
                        "source connector's skipped.operations, as by default");
    }
}

/* ---- the table of names ---- */

static void translate_by_name(struct sink *sink, const struct connect_setting *setting)
{
    const char *fault = "the job has nothing like it";

    for (size_t i = 0; i < COUNT(CONNECT_NAMES); i++) {
        const struct connect_name *row = &CONNECT_NAMES[i];

        if (fnmatch(row->theirs, setting->name, 0) != 0) {
            continue;
        }
        fault = NULL;
        if (row->rule == RULE_CODE || (row->sink != SINK_BOTH && row->sink != sink->kind)) {
            sink_note(sink, sink_keep(sink, mem_print("%s is left out: this sink ignores it, too",
                                                      row->theirs)));
        } else if (row->rule == RULE_SECRET) {
            sink_ask_secret(sink, row->ours);
        } else {
            const char *value =
                row->words != NULL ? sink_word(sink, setting->name, row->words) : setting->value;

            if (row->ours != NULL && *value != '\0') {
                sink_set(sink, setting->name, row->ours, value);
            }
        }
    }
    if (fault != NULL) {
        sink_refuse(sink, setting->name, fault);
    }
}

static void translate_all(struct sink *sink)
{
    sink->table.replaces_dots = sink->kind == SINK_DEBEZIUM;
    sink->table.is_lower =
        sink->kind == SINK_DEBEZIUM
            ? !sink_is_on(sink, "quote.identifiers")
            : *sink_word(sink, "quote.sql.identifiers", " = always= never=lower") != '\0';
    sink_note(
        sink,
        "From the worker's settings, add bootstrap.servers, and its TLS and SASL if it has them");
    translate_name(sink);
    translate_database(sink);
    translate_transforms(sink);
    translate_table(sink);
    translate_key(sink);
    translate_deletes(sink);
    translate_fields(sink, sink_either(sink, "fields.whitelist", "field.include.list"),
                     "output.table.include");
    if (sink->kind == SINK_DEBEZIUM) {
        translate_fields(sink, "field.exclude.list", "output.table.exclude");
    }
    if (sink->excluded.size > 0) {
        sink_set(sink, sink->replaces_fields ? "transforms" : "field.exclude.list",
                 "output.table.exclude", sink->excluded.at);
    }
    for (size_t i = 0; i < sink->file.count; i++) {
        if (!sink->file.settings[i].is_taken && *sink->file.settings[i].value != '\0') {
            translate_by_name(sink, &sink->file.settings[i]);
        }
    }
    if (*sink_take(sink, "key.converter") == '\0' || *sink_take(sink, "value.converter") == '\0') {
        sink_note(sink, "Unless they are JSON or strings, add the worker's key.converter, "
                        "value.converter and schema.registry.url");
    }
}

bool connect_translate(const char *path, const char *text, FILE *out, struct err *err)
{
    static const char CONFLUENT[] = "io.confluent.connect.jdbc.JdbcSinkConnector";
    static const char DEBEZIUM[] = "io.debezium.connector.jdbc.JdbcSinkConnector";
    struct sink sink = {.path = path, .config = config_new()};
    bool ok = connect_file_read(&sink.file, path, text, err);
    const char *class = sink_take(&sink, "connector.class");

    if (ok && strcmp(class, CONFLUENT) != 0 && strcmp(class, DEBEZIUM) != 0) {
        ok = err_set(err, ERR_SETTINGS, 0,
                     "%s: connector.class must be %s or %s, in a file of JSON or properties", path,
                     CONFLUENT, DEBEZIUM);
    }
    if (ok) {
        sink.kind = strcmp(class, CONFLUENT) == 0 ? SINK_CONFLUENT : SINK_DEBEZIUM;
        translate_all(&sink);
        ok = sink_print(&sink, out, err);
    }
    sink_deinit(&sink);
    return ok;
}

const char *connect_our_name(const char *name)
{
    for (size_t i = 0; i < COUNT(CONNECT_NAMES); i++) {
        if (fnmatch(CONNECT_NAMES[i].theirs, name, 0) == 0) {
            return CONNECT_NAMES[i].ours != NULL ? CONNECT_NAMES[i].ours : "";
        }
    }
    return fnmatch("@(connector.class|transforms*|predicates*)", name, FNM_EXTMATCH) == 0 ? ""
                                                                                          : NULL;
}
