/* The job runs no transform. One is translated only if some settings give the same rows. */
#include "config/connect/connect_transforms.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/strbuf.h"

#include <fnmatch.h>
#include <string.h>

#define KAFKA "org.apache.kafka.connect.transforms."

void connect_transforms_fields(struct sink *sink, const char *from, const char *ours,
                               struct strlist *fields)
{
    const char *rest = sink_take(sink, from);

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
            sink_refuse(sink, from,
                        sink_keep(sink, mem_print("an entry is more than a field's name, so the "
                                                  "job would take other fields; set %s",
                                                  ours)));
        } else {
            strlist_add(fields, mem_print("%s%s", table, item));
        }
    }
}

void connect_transforms_include(struct sink *sink, const char *from)
{
    struct strlist fields = {0};

    connect_transforms_fields(sink, from, "output.table.include", &fields);
    sink_set_list(sink, from, "output.table.include", &fields);
    strlist_deinit(&fields);
}

static const char *transform_setting(struct sink *sink, const char *alias, const char *name)
{
    return sink_keep(sink, mem_print("transforms.%s.%s", alias, name));
}

/* Takes those of the transform's settings that match a pattern of fnmatch. Unless `difference` is
 * NULL, each that has a value is refused. */
static void transform_take(struct sink *sink, const char *alias, const char *pattern,
                           const char *difference)
{
    const char *prefix = transform_setting(sink, alias, "");

    for (size_t i = 0; i < sink->file.count; i++) {
        const char *name = sink->file.settings[i].name;

        if (strncmp(name, prefix, strlen(prefix)) == 0 &&
            fnmatch(pattern, name + strlen(prefix), FNM_EXTMATCH) == 0 &&
            *sink_take(sink, name) != '\0' && difference != NULL) {
            sink_refuse(sink, name, difference);
        }
    }
}

static void translate_replace_field(struct sink *sink, const char *alias)
{
    const char *from = transform_setting(sink, alias, "renames");
    const char *rest = sink_take(sink, from);
    struct buffer list = {0};

    connect_transforms_fields(sink, transform_setting(sink, alias, "exclude"),
                              "output.table.exclude", &sink->excluded);
    connect_transforms_fields(sink, transform_setting(sink, alias, "blacklist"),
                              "output.table.exclude", &sink->excluded);
    connect_transforms_include(sink, transform_setting(sink, alias, "include"));
    connect_transforms_include(sink, transform_setting(sink, alias, "whitelist"));
    for (char *new; (new = sink_item(sink, &rest, ",")) != NULL;) {
        const char *old = strsep(&new, ":");

        if (new == NULL) {
            sink_refuse(sink, from, "an entry isn't OLD:NEW, so the job wouldn't rename it");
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

/* Debezium 3.2 ignores the two older settings that have given `mode`, and passes tombstones. */
static void flattening_note_versions(struct sink *sink, const char *mode)
{
    const char *newer = sink_is_on(sink, "delete.enabled") ? "apply" : "ignore";
    const char *older = strstr(mode, "mark") != NULL ? "mark" : "ignore";

    if (strstr(mode, "pass") != NULL && strcmp(newer, "apply") == 0) {
        older = "apply";
    }
    if (strcmp(older, newer) != 0) {
        sink_note(
            sink,
            sink_keep(sink,
                      mem_print("Check output.table.deletes: if the worker has Debezium 3.1 or "
                                "older, it must be %s. From 3.2 on, it must be %s%s",
                                older, newer,
                                strcmp(older, "mark") == 0 ? ", without output.table.deleted.column"
                                                           : "")));
    }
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
        flattening_note_versions(sink, mode);
    }
    transform_take(sink, alias, "add.?(source.)fields",
                   "the job wouldn't fill these fields' columns, such as __op");
    transform_take(sink, alias, "route.by.field",
                   "the job would choose the table by the topic, not by this field");
    transform_take(sink, alias, "drop.fields.header.name",
                   "the job would also write the fields that this header names");
    transform_take(sink, alias, "@(add.fields.prefix|add.headers*|operation.header|drop.fields.*)",
                   NULL);
    sink->is_flattened = true;
    sink->drops_deletes = *mode != '\0' && strstr(mode, "pass") == NULL;
    sink->marks_deletes = strstr(mode, "mark") != NULL;
}

/* A timestamp column takes milliseconds and ISO strings by itself. It drops a string's offset,
 * though, and Java reads .SSSSSS as so many milliseconds. */
static void translate_timestamp(struct sink *sink, const char *alias)
{
    static const char ISO[] = "?(yyyy-MM-dd@('T'| )HH:mm:ss?(.SSS)?('Z'))";
    const char *target = transform_setting(sink, alias, "target.type");
    const char *unit = transform_setting(sink, alias, "unix.precision");
    const char *format = transform_setting(sink, alias, "format");

    transform_take(sink, alias, "field", NULL);
    if (strcmp(sink_take(sink, target), "Timestamp") != 0) {
        sink_refuse(
            sink, target,
            "the job would write the field unconverted; it converts only for a timestamp column");
    }
    if (fnmatch("?(milliseconds)", sink_take(sink, unit), FNM_EXTMATCH) != 0) {
        sink_refuse(
            sink, unit,
            "the job would read a number as milliseconds, unless its schema names the unit");
    }
    if (fnmatch(ISO, sink_take(sink, format), FNM_EXTMATCH) != 0) {
        sink_refuse(sink, format,
                    "PostgreSQL may read such a string as another time; a timestamp column drops "
                    "its offset");
    } else if (*sink_take(sink, format) != '\0') {
        sink_note(sink, "TimestampConverter ignores what a string has beyond its format, such as a "
                        "fraction. The job reads the whole string");
        sink_note(sink, "TimestampConverter reads a string without a zone as UTC. For a "
                        "timestamptz column, add options=-cTimeZone%3DUTC to output.database");
    }
    sink->converts_times = true;
    sink_note(sink,
              "Leave output.create.tables and output.create.columns off: the field of "
              "TimestampConverter needs a timestamp column, and would get a number or a string");
    sink_note(sink, "Create new tables and columns before their records come. The job stops at a "
                    "missing table, and at a field without a column");
}

static const char *transform_difference(const char *type)
{
    static const char *const DIFFERENCES[][2] = {
        {"*$Key", "the job would take the key as the topic has it"},
        {"*.InsertField$Value", "the job wouldn't fill the added field's column"},
        {"*.MaskField$Value",
         "the job would write the fields unmasked; output.table.exclude drops them"},
        {"*.Flatten$Value", "the job wouldn't fill the columns of nested fields"},
        {"*.Cast$Value", "the job would write the fields without the cast"},
        {"*.@(Filter*|TombstoneHandler)",
         "the job would also apply the records that this transform drops"},
        {"*Router", "the job would fill other tables; set output.table"},
    };

    for (size_t i = 0; i < COUNT(DIFFERENCES); i++) {
        if (fnmatch(DIFFERENCES[i][0], type, FNM_EXTMATCH) == 0) {
            return DIFFERENCES[i][1];
        }
    }
    return "the job would write the records without this transform; pipeline.sql may do its work";
}

void connect_transforms_translate(struct sink *sink)
{
    const char *rest = sink_take(sink, "transforms");

    for (const char *alias; (alias = sink_item(sink, &rest, ",")) != NULL;) {
        const char *from = transform_setting(sink, alias, "type");
        const char *type = sink_take(sink, from);

        if (strcmp(type, KAFKA "RegexRouter") == 0) {
            strlist_add(&sink->table.routers,
                        mem_text(sink_take(sink, transform_setting(sink, alias, "regex"))));
            strlist_add(&sink->table.routers,
                        mem_text(sink_take(sink, transform_setting(sink, alias, "replacement"))));
        } else if (strcmp(type, KAFKA "ReplaceField$Value") == 0) {
            translate_replace_field(sink, alias);
        } else if (strcmp(type, KAFKA "TimestampConverter$Value") == 0) {
            translate_timestamp(sink, alias);
        } else if (strcmp(type, KAFKA "ValueToKey") == 0) {
            sink->value_to_key = transform_setting(sink, alias, "fields");
            sink->key_extraction = NULL;
            sink->key_renames_count = sink->renames.count;
            transform_take(sink, alias, "fields", NULL);
        } else if (strcmp(type, KAFKA "ExtractField$Key") == 0 && sink->key_extraction == NULL) {
            sink->key_extraction = transform_setting(sink, alias, "field");
            transform_take(sink, alias, "field?(.syntax.version)", NULL);
        } else if (strcmp(type, "io.debezium.transforms.ExtractNewRecordState") != 0) {
            sink_refuse(sink, from, transform_difference(type));
            transform_take(sink, alias, "*", NULL);
            continue;
        } else if (sink->replaces_fields || sink->value_to_key != NULL) {
            sink_refuse(sink, from,
                        "the transform before it acts on the envelope, but the job would apply it "
                        "to the row");
            transform_take(sink, alias, "*", NULL);
        } else {
            translate_flattening(sink, alias);
        }
        transform_take(sink, alias, "predicate",
                       "the job would apply this transform to all records");
        transform_take(sink, alias, "@(negate|plugin.version)", NULL);
        (void)sink_word(sink, transform_setting(sink, alias, "replace.null.with.default"),
                        " = false=");
    }
}
