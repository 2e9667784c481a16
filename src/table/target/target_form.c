/* Change events of a form that the job doesn't read. To change.c such an event is a row, whose
 * fields are the members of its envelope. That suits a log of events, and no copy of a table. */
#include "table/target/target.h"

#include "table/def/table_form.h"

#include <yyjson.h>

enum { MEMBERS_MAX = 5 };

struct foreign_form {
    const char *name;
    const char *members[MEMBERS_MAX]; /* an event has them all; the first one tells its row */
    const char *advice;
    bool is_debezium; /* so the connector can write a form that the job reads */
};

#define IN_SQL "Apply them with SQL of your own (pipeline.sql)"

/* The first one that matches counts. */
static const struct foreign_form FORMS[] = {
    {"Debezium's events from MongoDB",
     {"after", "op", "updateDescription"},
     "Flatten them with the connector's transform ExtractNewDocumentState",
     true},
    {"Debezium's CloudEvents",
     {"data", "specversion", "iodebeziumop"},
     "Give the connector JsonConverter as its value.converter",
     true},
    {"Canal's events", {"data", "isDdl", "pkNames", "type"}, IN_SQL, false},
    {"Maxwell's events", {"data", "database", "table", "type", "ts"}, IN_SQL, false},
    {"GoldenGate's events", {"after", "op_type", "op_ts"}, IN_SQL, false},
    {"GoldenGate's events", {"before", "op_type", "op_ts"}, IN_SQL, false},
    {"MongoDB's change streams", {"documentKey", "operationType"}, IN_SQL, false},
    {"DynamoDB's streams", {"dynamodb", "eventName"}, IN_SQL, false},
    {"Qlik Replicate's events", {"data", "beforeData", "headers"}, IN_SQL, false},
    {"wal2json's events", {"columns", "action", "schema", "table"}, IN_SQL, false},
};
static const struct foreign_form DMS = {"AWS DMS's events", {"data"}, IN_SQL, false};
static const struct foreign_form EXTENDED = {
    "Debezium's events with more members than their envelope has",
    {"after"},
    "Remove the transform that adds a member, or flatten the events with ExtractNewRecordState",
    true};
static const struct foreign_form COCKROACH = {
    "CockroachDB's changefeeds", {"after"}, IN_SQL, false};

bool target_may_be_envelope(yyjson_val *value)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(value);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        char first = change_json_name(name)[0];

        if ((first == 'a' && yyjson_equals_str(name, "after")) ||
            (first == 'b' && yyjson_equals_str(name, "before")) ||
            (first == 'c' && yyjson_equals_str(name, "columns")) ||
            (first == 'd' &&
             (yyjson_equals_str(name, "data") || yyjson_equals_str(name, "documentKey") ||
              yyjson_equals_str(name, "dynamodb")))) {
            return true;
        }
    }
    return false;
}

/* NULL: the value is an ordinary row, or an event that the job reads. */
static const struct foreign_form *form_find(const struct change *change)
{
    yyjson_val *value = change->event == NULL ? change->row.json : NULL;
    yyjson_val *after;

    if (!target_may_be_envelope(value)) {
        return NULL;
    }
    after = yyjson_obj_get(value, "after");
    for (size_t i = 0; i < sizeof(FORMS) / sizeof(FORMS[0]); i++) {
        bool has_all = true;

        for (size_t m = 0; has_all && m < MEMBERS_MAX && FORMS[i].members[m] != NULL; m++) {
            has_all = yyjson_obj_get(value, FORMS[i].members[m]) != NULL;
        }
        if (has_all) {
            return &FORMS[i];
        }
    }
    if (yyjson_equals_str(yyjson_obj_get(yyjson_obj_get(value, "metadata"), "record-type"),
                          "data")) {
        return &DMS;
    }
    if (!yyjson_is_obj(after) && !yyjson_is_null(after)) {
        return NULL;
    }
    if (yyjson_obj_get(value, "op") != NULL &&
        yyjson_obj_get(yyjson_obj_get(value, "source"), "connector") != NULL) {
        return &EXTENDED;
    }
    /* A changefeed's key is an array. */
    return change->key.text.size > 0 && change->key.text.at[0] == '[' ? &COCKROACH : NULL;
}

bool target_takes_form(struct target *target, const struct table_settings *settings,
                       const struct change *change, struct row *row)
{
    const struct foreign_form *form = form_find(change);
    struct table_def *def = target->def;
    bool is_copy = row_is_for_copy(settings);
    bool keeps_envelope;

    if (form == NULL || settings->rules == TABLE_RULES_APPEND ||
        (def != NULL && (def->form & FORM_KEEPS_ENVELOPE))) {
        return true;
    }
    keeps_envelope = def != NULL &&
                     (table_def_keeps_value(def) || table_def_find(def, form->members[0]) != NULL);
    if (form->is_debezium && is_copy && !keeps_envelope) {
        return row_refuse(row, "value", "the job doesn't read %s. %s", form->name, form->advice);
    }
    if (!is_copy &&
        (def == NULL || (row_usual_key(def, settings) == NULL &&
                         (keeps_envelope || field_map_excludes(def->map, form->members[0]))))) {
        return true; /* a log of events */
    }
    return row_refuse_table(row,
                            "%s: the job doesn't read %s, so a delete event would delete nothing. "
                            "%s. Or keep each event as a row, with a new table and job.name, and: "
                            "output.table.rules = append",
                            target->name, form->name, form->advice);
}
