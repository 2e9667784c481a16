/* A table of the database that follows a topic (output.table): each record becomes a row, or is set
 * aside. A row says whether it deletes; PostgreSQL judges types and constraints.
 *
 * The rules are those of the SQL that fills a table of the ledger (user_sql_fill.c), and
 * tests/ledger/test_table_follow.c compares the two. As SQL it took most of a job's time. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <yyjson.h>

/* A key or a value, which is parsed when a field of it is needed. */
struct source {
    struct bytes text;
    char *made; /* the text, if an envelope was taken off */
    yyjson_doc *doc;
    bool is_parsed;
};

/* The record that a row is made of. */
struct making {
    const struct user_sql_run *run;
    const struct input_record *record;
    struct source key, value;
    struct source envelope; /* the value as the record has it */
};

/* ---- the columns ---- */

static enum column_source column_source_of(const char *name)
{
    static const char *const NAMES[] = {
        [FROM_TOPIC] = "kafka_topic",   [FROM_PARTITION] = "kafka_partition",
        [FROM_OFFSET] = "kafka_offset", [FROM_TIMESTAMP] = "kafka_timestamp",
        [FROM_KEY] = "kafka_key",       [FROM_VALUE] = "kafka_value",
    };
    enum column_source source = FROM_TOPIC;

    while (source < FROM_VALUE_FIELD && strcasecmp(NAMES[source], name) != 0) {
        source++;
    }
    return source;
}

/* Behind PRIMARY. With the offset in its primary key each record is a row of its own. */
static void follower_read_key(struct follower *follower, const char *at)
{
    size_t keys = 0;

    (void)sql_token(&at); /* KEY */
    follower->is_keyed = true;
    for (char *name; !sql_is(sql_token(&at), ")") && (name = user_sql_name(sql_token(&at))) != NULL;
         keys++) {
        for (size_t c = 0; c < follower->count; c++) {
            struct follower_column *column = &follower->columns[c];

            column->in_key |= strcmp(column->name, name) == 0;
            follower->is_keyed &= !(column->in_key && column->source == FROM_OFFSET);
        }
        free(name);
    }
    for (size_t c = 0; c < follower->count; c++) {
        struct follower_column *column = &follower->columns[c];

        column->in_key &= follower->is_keyed;
        if (column->in_key && column->source == FROM_VALUE_FIELD) {
            column->source = keys == 1 ? FROM_KEY_OR_FIELD : FROM_KEY_FIELD;
        }
    }
}

void follower_init(struct follower *follower, const struct user_sql_target *target)
{
    const char *at = target->columns;
    struct sql_piece token = sql_token(&at);

    *follower = (struct follower){.topic = target->topic == NULL ? NULL : mem_text(target->topic)};
    for (char *name; !sql_is(token, "PRIMARY") && (name = user_sql_name(token)) != NULL;
         token = sql_token(&at)) {
        struct follower_column column = {
            .name = name,
            .name_size = strlen(name),
            .source = column_source_of(name),
            .is_envelope_name = user_sql_is_envelope_name(name, strlen(name)),
        };

        while (token = sql_token(&at), token.at < token.end && !sql_is(token, ",")) {
            column.stays_json |= sql_is(token, "ANY");
            column.is_blob |= sql_is(token, "BLOB");
            column.has_default |= sql_is(token, "DEFAULT");
        }
        follower->columns = mem_grow(follower->columns, follower->count + 1, sizeof(column));
        follower->columns[follower->count++] = column;
    }
    if (sql_is(token, "PRIMARY")) {
        follower_read_key(follower, at);
    }
    for (size_t c = 0; c < follower->count; c++) {
        follower->has_key_fields |= follower->columns[c].source == FROM_KEY_FIELD;
        follower->has_value_fields |= follower->columns[c].source == FROM_VALUE_FIELD;
    }
}

void follower_deinit(struct follower *follower)
{
    for (size_t c = 0; c < follower->count; c++) {
        free(follower->columns[c].name);
    }
    free(follower->columns);
    free(follower->topic);
}

void user_sql_follow(struct user_sql *sql, const struct user_sql_target *target)
{
    struct rows_table *table = rows_add_table(&sql->shape, mem_text(target->table));
    struct follower *follower;

    assert(sql->count == 0 && sql->shape.table_count == sql->follower_count + 1);
    sql->followers = mem_grow(sql->followers, sql->follower_count + 1, sizeof(*sql->followers));
    follower = &sql->followers[sql->follower_count++];
    follower_init(follower, target);
    for (size_t c = 0; c < follower->count; c++) {
        rows_add_column(table, mem_text(follower->columns[c].name));
    }
    rows_add_column(table, mem_text(ROWS_DELETES));
}

/* ---- key and value ---- */

/* NULL: it isn't JSON. */
static yyjson_val *source_root(struct source *source)
{
    if (!source->is_parsed) {
        source->doc = user_sql_json_read(source->text);
        source->is_parsed = true;
    }
    return yyjson_doc_get_root(source->doc);
}

static void source_deinit(struct source *source)
{
    yyjson_doc_free(source->doc);
    mem_free_rare(source->made);
}

/* Why it has no fields, for the caller to free; NULL = it has. `part`: "key" or "value". */
static char *source_fault(struct source *source, const char *part)
{
    if (yyjson_is_obj(source_root(source))) {
        return NULL;
    }
    if (source->text.size > 0 && source->text.at[0] == '\0') {
        return mem_print("%s: begins with a schema registry's id: %s.format = registry reads it",
                         part, part);
    }
    return mem_print("%s: %s", part,
                     source->text.size < 0 ? "missing"
                     : source->doc == NULL ? "not JSON"
                                           : "no JSON object");
}

/* NULL: there is none, or it is null. */
static yyjson_val *making_field(struct making *making, const struct follower_column *column)
{
    struct source *source = column->source == FROM_VALUE_FIELD ? &making->value : &making->key;
    yyjson_val *field = NULL;

    if (column->source != FROM_KEY_OR_FIELD ||
        (source->text.size > 0 && *user_sql_skip_blanks(source->text.at) == '{')) {
        field = yyjson_obj_getn(source_root(source), column->name, column->name_size);
    }
    if (field == NULL && column->is_envelope_name && column->source == FROM_VALUE_FIELD) {
        field = yyjson_obj_get(source_root(&making->envelope), column->name);
    }
    return yyjson_is_null(field) ? NULL : field;
}

/* Why the record gives no row, for the caller to free; NULL = it does. */
static char *making_fault(struct making *making, const struct follower *follower)
{
    char *fault = follower->has_key_fields ? source_fault(&making->key, "key") : NULL;

    for (size_t c = 0; fault == NULL && follower->is_keyed && c < follower->count; c++) {
        const struct follower_column *column = &follower->columns[c];

        if (column->source == FROM_KEY_FIELD && making_field(making, column) == NULL) {
            fault = mem_print("%s: missing", column->name);
        } else if ((column->source == FROM_KEY_OR_FIELD && making->key.text.size < 0) ||
                   (column->source == FROM_KEY && column->in_key && making->record->key.size < 0)) {
            fault = mem_text("key: missing");
        } else if (column->source == FROM_VALUE && column->in_key &&
                   making->record->value.size < 0) {
            fault = mem_text("value: missing");
        }
    }
    return fault == NULL && follower->has_value_fields && making->value.text.size >= 0
               ? source_fault(&making->value, "value")
               : fault;
}

/* ---- a row ---- */

static void row_put_bytes(struct rows_table *rows, const struct follower_column *column,
                          struct bytes bytes)
{
    if (bytes.size < 0) {
        rows_put_null(rows);
    } else if (column->is_blob) {
        rows_put_blob(rows, bytes);
    } else {
        rows_put_text(rows, bytes);
    }
}

/* A number keeps its digits. */
static void row_put_field(struct rows_table *rows, const struct follower_column *column,
                          yyjson_val *field)
{
    bool stays_json = column->stays_json && column->source != FROM_KEY_OR_FIELD;
    const char *text = yyjson_is_raw(field) ? yyjson_get_raw(field)
                       : stays_json         ? NULL
                                            : yyjson_get_str(field);
    size_t size = yyjson_get_len(field);
    char *made = text != NULL ? NULL : user_sql_json_write(field, &size);

    row_put_bytes(rows, column,
                  (struct bytes){.at = text != NULL ? text : made, .size = (int64_t)size});
    mem_free_rare(made);
}

static void row_put_column(struct rows_table *rows, const struct follower_column *column,
                           struct making *making)
{
    const struct input_record *record = making->record;
    const struct batch *batch = making->run->batch;
    const struct range *range = &batch->ranges[record->range];
    yyjson_val *field;

    switch (column->source) {
    case FROM_TOPIC: {
        const char *topic = batch->definition.inputs[range->input].topic;

        row_put_bytes(rows, column, (struct bytes){.at = topic, .size = (int64_t)strlen(topic)});
        break;
    }
    case FROM_PARTITION:
        rows_put_integer(rows, range->partition);
        break;
    case FROM_OFFSET:
        rows_put_integer(rows, record->offset);
        break;
    case FROM_TIMESTAMP:
        rows_put_integer(rows, record->timestamp_ms);
        break;
    case FROM_KEY:
        row_put_bytes(rows, column, record->key);
        break;
    case FROM_VALUE:
        row_put_bytes(rows, column, record->value);
        break;
    case FROM_VALUE_FIELD:
    case FROM_KEY_FIELD:
    case FROM_KEY_OR_FIELD:
        field = making_field(making, column);
        if (field != NULL) {
            row_put_field(rows, column, field);
        } else if (column->source == FROM_KEY_OR_FIELD) {
            row_put_bytes(rows, column, making->key.text);
        } else {
            rows_put_null(rows);
        }
        break;
    }
}

/* Returns why the record gives no row, for the caller to free; NULL = it is added. */
static char *row_add(struct rows_table *rows, const struct follower *follower,
                     const struct user_sql_run *run, const struct input_record *record)
{
    const struct range *range = &run->batch->ranges[record->range];
    struct making making = {.run = run, .record = record, .envelope.text = record->value};
    char *fault;

    making.key.text = user_sql_unwrap(&record->key, &making.key.made);
    making.value.text = user_sql_unwrap(&record->value, &making.value.made);
    fault = making_fault(&making, follower);
    if (fault == NULL) {
        rows_open(rows, &(struct rows_origin){.input = range->input,
                                              .partition = range->partition,
                                              .offset = record->offset});
        for (size_t c = 0; c < follower->count; c++) {
            row_put_column(rows, &follower->columns[c], &making);
        }
        rows_put_integer(rows, follower->is_keyed && making.value.text.size < 0);
        rows_close(rows);
    }
    source_deinit(&making.key);
    source_deinit(&making.value);
    source_deinit(&making.envelope);
    return fault;
}

/* ---- a batch ---- */

static bool follower_set_aside(struct user_sql_run *run, size_t record, const char *error_topic,
                               const char *reason, struct err *err)
{
    const char *why = user_table_topic_fault(run, error_topic);

    if (why != NULL) {
        return err_set(err, ERR_DECISION, 0, "output.table: the error topic '%s' %s", error_topic,
                       why);
    }
    run->records->items[record].place = RECORD_SET_ASIDE;
    user_sql_add_aside(run, record, reason);
    return true;
}

static bool followers_add_rows(struct user_sql *sql, struct err *err)
{
    struct user_sql_run *run = sql->run;
    const struct definition *definition = &run->batch->definition;
    size_t *tables = mem_array(definition->input_count, sizeof(*tables)); /* of each input */
    size_t count;
    struct change *changes = user_sql_changes(run, &count);
    size_t size = 0;
    bool ok = true;

    for (size_t i = 0; i < definition->input_count; i++) {
        while (tables[i] < sql->follower_count && sql->followers[tables[i]].topic != NULL &&
               strcmp(sql->followers[tables[i]].topic, definition->inputs[i].topic) != 0) {
            tables[i]++;
        }
    }
    if (sql->follower_count == 1) { /* to grow would copy them again and again */
        (void)json_room(&run->outbox->rows.tables[0].lines, run->records->bytes.taken);
    }
    for (size_t i = 0; ok && i < count; i++) {
        const struct input_record *record = &run->records->items[changes[i].record];
        size_t input = run->batch->ranges[record->range].input;
        struct rows_table *rows;
        char *fault;

        if (tables[input] == sql->follower_count) {
            ok = err_set(err, ERR_SETTINGS, 0, "output.table has no table for the topic '%s'",
                         definition->inputs[input].topic);
            break;
        }
        rows = &run->outbox->rows.tables[tables[input]];
        size -= rows->lines.size;
        fault = row_add(rows, &sql->followers[tables[input]], run, record);
        size += rows->lines.size;
        ok = fault == NULL || follower_set_aside(run, changes[i].record,
                                                 definition->inputs[input].error_topic, fault, err);
        mem_free_rare(fault);
        if (ok && run->memory_max > 0 && size > (size_t)run->memory_max) {
            ok = err_set(err, ERR_DECISION, 0, "output.table: " USER_SQL_NEEDS_MEMORY);
        }
    }
    free(changes);
    free(tables);
    return ok;
}

/* The timestamp of a record that is set aside must not move the others in the order of time. So the
 * rows are made once more without it. */
bool user_sql_run_followers(struct user_sql *sql, struct err *err)
{
    struct user_sql_run *run = sql->run;

    if (!followers_add_rows(sql, err)) {
        return false;
    }
    if (run->aside_count == run->forced) {
        return true;
    }
    rows_deinit(&run->outbox->rows);
    rows_begin(&run->outbox->rows, &sql->shape);
    return followers_add_rows(sql, err);
}
