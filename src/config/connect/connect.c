/* The settings that depend on each other are taken first: transforms, table, key and deletes. The
 * table in connect_names.h translates the rest. What is left gets a TODO if sink_difference()
 * knows it. Otherwise the sink ignores it, too. */
#include "config/connect/connect.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "config/connect/connect_names.h"
#include "config/connect/connect_transforms.h"
#include "config/connect/sink.h"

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
            return value[strspn(sink_mask_variables(sink, value), SINK_LETTERS "/,%@")] == '\0';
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
    const char *end = host + strspn(sink_mask_variables(sink, host), SINK_LETTERS ":/,[]%");
    const char *rest = end + (*end == '?');
    struct buffer login = {0};
    struct buffer query = {0};
    bool ok = true;

    if (end == host || (*end != '\0' && *end != '?')) {
        sink_refuse(sink, URL,
                    "it isn't jdbc:postgresql://HOST/NAME, so the job would have no database; set "
                    "output.database");
        return;
    }
    if (strpbrk(sink_mask_variables(sink, user), "{=:") != NULL) {
        sink_refuse(sink, user_name,
                    "it isn't a plain name, so the job would log in as another user; add the user "
                    "to output.database");
        user = "";
    }
    for (const char *masked = sink_mask_variables(sink, user); *user != '\0'; user++, masked++) {
        strbuf_add(&login, strchr(SINK_LETTERS, *masked) != NULL ? "%c" : "%%%02X",
                   (unsigned char)*user);
    }
    for (int nth = 1; ok && rest[strspn(rest, "&")] != '\0'; nth++) {
        const char *parameter = sink_item(sink, &rest, "&");

        ok = parameter != NULL && translate_parameter(sink, parameter, &query);
        if (!ok) {
            sink_refuse(
                sink, URL,
                sink_keep(sink, mem_print("its parameter number %d has no translation, so the job "
                                          "would have no database; set output.database",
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
    }
}

static void translate_table(struct sink *sink)
{
    const char *newer = sink_either(sink, "table.name.format", "collection.name.format");
    const char *from = *sink_take(sink, newer) != '\0' ? newer : "table.name.format";
    struct connect_table *table = &sink->table;
    struct strlist topics = {0};

    table->format = *sink_take(sink, from) != '\0' ? sink_take(sink, from) : "${topic}";
    translate_topics(sink, &topics);

    const struct connect_route route =
        connect_table_route(table, &topics, sink_take(sink, "topics.regex"));

    if (route.is_refused) {
        sink_refuse(sink, table->routers.count > 0 ? "transforms" : from,
                    sink_keep(sink, route.remark));
    } else if (route.remark != NULL) {
        sink_note(sink, sink_keep(sink, route.remark));
    }
    if (route.match != NULL) {
        sink_set(sink, "transforms", "output.table.match", sink_keep(sink, route.match));
    }
    if (route.pattern != NULL) {
        sink_set(sink, from, "output.table", sink_fold(sink, sink_keep(sink, route.pattern)));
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

/* ReplaceField$Value leaves the record's key alone, but our lists hold for the key, too. */
static void translate_record_key(struct sink *sink, const char *from)
{
    static const char STRING[] = "org.apache.kafka.connect.storage.StringConverter";
    const struct connect_setting *converter = connect_file_find(&sink->file, "key.converter");
    const char *rest = sink_take(sink, from);

    if (*rest == '\0' && (sink->renames.count > 0 || sink->excluded.count > 0)) {
        sink_note(sink, "Check that output.table.rename and exclude name no field of the key: "
                        "ReplaceField$Value leaves the key alone, but the job doesn't");
    }
    for (const char *field; (field = sink_item(sink, &rest, ",")) != NULL;) {
        for (size_t i = sink->key_renames_count; i < sink->renames.count; i += 2) {
            const char *old = sink->renames.items[i];
            const char *new = sink->renames.items[i + 1];
            const bool stays = (sink->table.is_lower ? strcasecmp : strcmp)(old, new) == 0;

            if (!stays && (strcmp(old, field) == 0 ||
                           (sink->value_to_key != NULL && strcmp(new, field) == 0))) {
                sink_refuse(sink, from,
                            "ReplaceField$Value renames one of these fields only in the value, but "
                            "the job would rename it in the key, too");
            }
        }
    }
    if (sink->value_to_key == NULL && converter == NULL) {
        sink_note(sink,
                  "If the worker's key.converter is StringConverter, set key.format = string");
    } else if (sink->value_to_key == NULL && strcmp(converter->value, STRING) == 0) {
        (void)sink_take(sink, "key.converter");
        sink_set(sink, "key.converter", "key.format", "string");
    }
}

/* pk.mode=kafka: each record is a new row, and the job knows the key's columns by their names. */
static void translate_kafka_key(struct sink *sink, const char *from, const char *fields)
{
    static const char KNOWN[] = "?(@(__connect|kafka)_topic,*( )@(__connect|kafka)_partition,*( "
                                ")@(__connect|kafka)_offset)";

    if (fnmatch(KNOWN, sink_take(sink, fields), FNM_EXTMATCH) != 0) {
        sink_refuse(sink, fields,
                    "the job wouldn't fill these columns; rename them to __connect_topic, "
                    "__connect_partition and __connect_offset");
    }
    if (sink->table.routers.count > 0) {
        sink_refuse(sink, from,
                    "the job would write the topic's own name into the key, not the routed one");
    }
    sink->has_kafka_key = true;
    sink_note(sink, "Leave output.create.tables off, and create new tables yourself: the job's "
                    "would lack the __connect_ columns. It stops at a missing table");
}

static void translate_key(struct sink *sink)
{
    const char *from = sink_either(sink, "pk.mode", "primary.key.mode");
    const char *fields = sink_either(sink, "pk.fields", "primary.key.fields");
    const char *names = sink_take(sink, fields);
    const char *key =
        sink_word(sink, from, " =none none=none kafka=kafka record_key=key record_value=value");
    const char *mode = sink_word(sink, "insert.mode", " =insert insert=insert upsert=upsert");

    if (strcmp(key, "key") == 0) {
        if (sink->key_extraction != NULL &&
            strcmp(sink_take(sink, sink->key_extraction), names) != 0) {
            sink_refuse(
                sink, sink->key_extraction,
                "the key's column has another name, so the job wouldn't fill it from this field");
        }
        if (sink->value_to_key != NULL) {
            key = "value";
            fields = *names == '\0' ? sink->value_to_key : fields;
        }
        translate_record_key(sink, fields);
    }
    if (*sink_take(sink, fields) == '\0' && strcmp(key, "value") == 0) {
        sink_refuse(sink, fields,
                    "without it all fields are the key, but the job would take the table's; set "
                    "output.table.key.fields");
    }
    sink_set(sink, from, "output.table.key", strcmp(key, "kafka") == 0 ? "none" : key);
    if (strcmp(key, "kafka") == 0) {
        translate_kafka_key(sink, from, fields);
    } else if (strcmp(key, "none") != 0) {
        connect_transforms_fields(sink, fields, "output.table.key.fields", &sink->key_fields);
        sink_set_list(sink, fields, "output.table.key.fields", &sink->key_fields);
        if (strcmp(mode, "insert") == 0) {
            sink_note(
                sink,
                "With insert.mode=insert, a second record of a key fails. The job updates the row");
        }
    } else if (strcmp(mode, "upsert") == 0) {
        sink_refuse(sink, from,
                    "without a key the job would insert each record; set output.table.key");
    }
    /* Also for inserts: the sinks write a null as NULL, and not as the column's default. */
    sink_set(sink, "insert.mode", "output.table.upsert", "merge");
    sink_set(sink, "connector.class", "output.table.rules", "jdbc");
}

static void translate_deletes(struct sink *sink)
{
    static const char FROM[] = "delete.enabled";
    /* No tombstone passes ValueToKey. */
    const bool deletes =
        sink_is_on(sink, FROM) && !sink->drops_deletes && sink->value_to_key == NULL;
    const bool drops_mark = strlist_has(&sink->excluded, "__deleted");
    const bool truncates =
        sink->kind == SINK_DEBEZIUM && sink_is_on(sink, "truncate.enabled") && !sink->is_flattened;

    if (drops_mark && !deletes && sink->marks_deletes) {
        sink_refuse(sink, FROM,
                    "without __deleted, the sink writes a rewritten delete as an ordinary row, but "
                    "the job would ignore it");
    }
    sink->marks_deletes = sink->marks_deletes && !drops_mark;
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

/* The job needs the key's fields and the mark of a delete, so it refuses a list with them. */
static void translate_excluded(struct sink *sink)
{
    struct strlist fields = {0};

    for (size_t i = 0; i < sink->excluded.count; i++) {
        const char *entry = sink->excluded.items[i];
        const char *dot = strrchr(entry, '.');
        const char *field = dot != NULL ? dot + 1 : entry;

        if (!(sink->marks_deletes && strcmp(field, "__deleted") == 0) &&
            !strlist_has(&sink->key_fields, field)) {
            strlist_add(&fields, mem_text(entry));
        }
    }
    sink_set_list(sink, sink->replaces_fields ? "transforms" : "field.exclude.list",
                  "output.table.exclude", &fields);
    strlist_deinit(&fields);
}

/* ---- the table of names ---- */

static void translate_unknown(struct sink *sink, const char *name)
{
    const char *reason = sink_either(sink, "Connect 4.3 and Confluent's sink 10.9 ignore it",
                                     "Connect 4.3 and Debezium's sink 3.5 ignore it");

    if (fnmatch("transforms.*", name, 0) == 0) {
        reason = "no transform in the list `transforms` has this setting";
    } else if (sink_difference(sink, name) != NULL) {
        sink_refuse(sink, name, sink_difference(sink, name));
        return;
    }
    sink_note(sink,
              sink_keep(sink, mem_print("%s is left out: %s", sink_shown(sink, name), reason)));
}

/* With this setting, the job would create something else than the sink does. */
static bool sink_leaves_off(const struct sink *sink, const char *ours)
{
    if (strcmp(ours, "output.create.tables") == 0) {
        return sink->has_kafka_key || sink->converts_times;
    }
    return strcmp(ours, "output.create.columns") == 0 && sink->converts_times;
}

static void translate_by_name(struct sink *sink, const struct connect_setting *setting)
{
    const char *matched = NULL;

    for (size_t i = 0; i < COUNT(CONNECT_NAMES); i++) {
        const struct connect_name *row = &CONNECT_NAMES[i];

        if (fnmatch(row->theirs, setting->name, FNM_EXTMATCH) != 0 ||
            (matched != NULL && strcmp(matched, row->theirs) != 0)) {
            continue;
        }
        matched = row->theirs;
        if (row->rule == RULE_CODE || (row->sink != SINK_BOTH && row->sink != sink->kind)) {
            sink_note(sink, sink_keep(sink, mem_print("%s is left out: this sink ignores it, too",
                                                      row->theirs)));
        } else if (row->rule == RULE_SECRET) {
            sink_ask_secret(sink, row->ours);
        } else if (row->rule == RULE_NOTE) {
            sink_note(sink, row->words);
        } else {
            const char *value =
                row->words != NULL ? sink_word(sink, setting->name, row->words) : setting->value;

            if (row->ours != NULL && *value != '\0' && !sink_leaves_off(sink, row->ours)) {
                sink_set(sink, setting->name, row->ours, value);
            }
        }
    }
    if (matched == NULL) {
        translate_unknown(sink, setting->name);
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
    connect_transforms_translate(sink);
    translate_table(sink);
    translate_key(sink);
    if (sink->kind == SINK_DEBEZIUM) {
        connect_transforms_fields(sink, "field.exclude.list", "output.table.exclude",
                                  &sink->excluded);
    }
    translate_deletes(sink);
    connect_transforms_include(sink, sink_either(sink, "fields.whitelist", "field.include.list"));
    translate_excluded(sink);
    for (size_t i = 0; i < sink->file.count; i++) {
        if (!sink->file.settings[i].is_taken && *sink->file.settings[i].value != '\0') {
            translate_by_name(sink, &sink->file.settings[i]);
        }
    }
    if (*sink_take(sink, "key.converter") == '\0' || *sink_take(sink, "value.converter") == '\0') {
        sink_note(sink, "Unless they are JSON or strings, add the worker's key.converter, "
                        "value.converter and schema.registry.url");
    }
    if (sink->kind == SINK_CONFLUENT && !sink->converts_times &&
        (sink_is_on(sink, "auto.create") || sink_is_on(sink, "auto.evolve"))) {
        sink_note(
            sink,
            "For Debezium's times the job creates columns such as timestamp, which this sink can't "
            "fill. To keep the way back open, create them first, with the sink's types");
    }
    sink_note(sink, "The job writes once a second. To write at once, as the sink does, set "
                    "batch.interval.ms = 0");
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
        if (fnmatch(CONNECT_NAMES[i].theirs, name, FNM_EXTMATCH) == 0) {
            return CONNECT_NAMES[i].ours != NULL ? CONNECT_NAMES[i].ours : "";
        }
    }
    return fnmatch("@(connector.class|transforms*)", name, FNM_EXTMATCH) == 0 ? "" : NULL;
}
