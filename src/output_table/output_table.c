/* A run of output.table.
 *
 *     each record, in the order of time ─► a change ─► a row ─► the ledger's table, or the outbox
 *                                              │          └ it doesn't fit: it is set aside
 *                                              └ its table lacks something: the run ends, and
 *                                                tells what all of its records need */
#include "sql/sqlite_table.h"

#include "base/log.h"
#include "config/config_list.h"
#include "table/change_order.h"
#include "table/fk_order.h"
#include "table/compat.h"

#include <yyjson.h>

enum {
    NEW_KEY_DISTANCE_MAX = 1000, /* records between the two halves of a change of a key */
    VALUE_SHOWN = 200,           /* bytes of it in a message */
};

struct filling {
    struct user_sql *sql;
    struct user_sql_run *run;
    struct targets *targets;
    struct target **inputs; /* the target of each */
    struct row row;
    struct layout layout;
    uint32_t *order;
    size_t count;
    bool lacks; /* a table lacks what a record needs */
};

/* ---- opening ---- */

static bool fill_open_target(struct user_sql *sql, struct target *target, int64_t wall_ms,
                             struct err *err)
{
    const struct config *config = sql->fill->targets->config;

    if (!fill_catalog_ask(sql, target, err)) {
        return false;
    }
    /* What the ledger remembers of the database may be old: it is judged when that has answered. */
    if (config->database != NULL) {
        return true;
    }
    if (!target_check(sql->fill->targets, target, err)) {
        return false;
    }
    if (target->def == NULL && !config->table.create_tables) {
        return fill_catalog_create(sql, target, wall_ms, err);
    }
    return target->def == NULL || fill_write_prepare(sql, target, err);
}

bool fill_open(struct user_sql *sql, const struct config *config, int64_t wall_ms, struct err *err)
{
    bool ok = true;

    sql->fill = mem_zero(sizeof(*sql->fill));
    sql->fill->targets = targets_new(config);
    for (size_t i = 0; ok && i < sql->fill->targets->count; i++) {
        ok = fill_open_target(sql, sql->fill->targets->items[i], wall_ms, err);
    }
    return ok;
}

void fill_close(struct fill *fill)
{
    if (fill == NULL) {
        return;
    }
    for (size_t i = 0; i < fill->targets->count; i++) {
        fill_write_forget(fill, fill->targets->items[i]);
    }
    targets_free(fill->targets);
    free(fill->tables);
    free(fill);
}

struct targets *user_sql_targets(const struct user_sql *sql)
{
    return sql->fill == NULL ? NULL : sql->fill->targets;
}

bool user_sql_lacks(const struct user_sql *sql)
{
    for (size_t i = 0; sql->fill != NULL && i < sql->fill->targets->count; i++) {
        if (sql->fill->targets->items[i]->is_lacking) {
            return true;
        }
    }
    return false;
}

bool user_sql_create_lacking(struct user_sql *sql, int64_t wall_ms, struct err *err)
{
    struct targets *targets = sql->fill->targets;
    bool ok = ledger_begin(sql->ledger, err);

    for (size_t i = 0; ok && i < targets->count; i++) {
        if (targets->items[i]->is_lacking) {
            ok = fill_catalog_create(sql, targets->items[i], wall_ms, err);
        }
    }
    if (ledger_finish(sql->ledger, ok, err)) {
        return true;
    }
    for (size_t i = 0; i < targets->count; i++) {
        targets->items[i]->asked_ms = 0; /* what it knows was rolled back */
    }
    return false;
}

/* ---- a record ---- */

static struct target *filling_target(const struct filling *filling, size_t record)
{
    const struct user_sql_run *run = filling->run;

    return filling->inputs[run->batch->ranges[run->records->items[record].range].input];
}

/* A sample has the partitions that it names. */
static bool filling_has_one_partition(const struct filling *filling, size_t record)
{
    const struct user_sql_run *run = filling->run;
    uint32_t input = run->batch->ranges[run->records->items[record].range].input;
    size_t ranges = 0;

    if (filling_target(filling, record)->topics.count > 1) {
        return false;
    }
    if (run->partitions != NULL) {
        return run->partitions[input] == 1;
    }
    for (size_t i = 0; i < run->batch->range_count; i++) {
        ranges += run->batch->ranges[i].input == input ? 1 : 0;
    }
    return ranges == 1;
}

/* Debezium sends a change of a key as a delete and an insert. True: the insert for the delete at
 * `at` of the order follows soon. Its header has the old key, perhaps inside Connect's envelope. */
static bool filling_finds_new_key(const struct filling *filling, const struct change *change,
                                  size_t at)
{
    size_t size;
    char *key = change_json_write(change->key.json, &size);
    bool is_found = false;

    for (size_t next = at + 1;
         !is_found && next < filling->count && next < at + NEW_KEY_DISTANCE_MAX; next++) {
        size_t record = filling->order[next];
        struct bytes old = change_old_key(&filling->run->records->items[record]);

        is_found = old.size > 0 && memmem(old.at, (size_t)old.size, key, size) != NULL &&
                   filling_target(filling, record) == filling_target(filling, filling->order[at]);
    }
    free(key);
    return is_found;
}

/* `at`: the record's place in the order; SIZE_MAX = it has none yet. */
static bool filling_make_row(struct filling *filling, struct change *change, size_t record,
                             size_t at)
{
    struct target *target = filling_target(filling, record);
    struct row_source source = {.settings = &filling->targets->config->table,
                                .is_one_topic = target->topics.count <= 1,
                                .is_one_partition = filling_has_one_partition(filling, record)};

    if (!source.is_one_partition && change->new_key.json != NULL && change->key.json != NULL &&
        at != SIZE_MAX) {
        source.new_key_follows = filling_finds_new_key(filling, change, at);
    }
    return row_make(&filling->row, target->def, &source, change);
}

static void filling_read(const struct filling *filling, struct change *change, size_t record)
{
    change_read(change, target_schemas(filling_target(filling, record)), filling->run->batch,
                filling->run->records, record);
}

static bool filling_set_aside(struct filling *filling, size_t record, const char *reason,
                              struct err *err)
{
    struct user_sql_run *run = filling->run;
    struct input_record *input = &run->records->items[record];
    const char *topic =
        run->batch->definition.inputs[run->batch->ranges[input->range].input].error_topic;
    const char *why = user_table_topic_fault(run, topic);

    if (why != NULL) {
        return err_set(err, ERR_DECISION, 0, "output.table: the dead-letter topic '%s' %s", topic,
                       why);
    }
    input->place = RECORD_SET_ASIDE;
    user_sql_add_aside(run, record, reason);
    return true;
}

/* ---- what a table lacks ---- */

/* The row is made. */
static void filling_note_extras(struct filling *filling, struct target *target,
                                const struct change *change)
{
    const struct row *row = &filling->row;

    if (!filling->targets->config->table.create_columns || !released_opens_envelopes(target->def)) {
        return;
    }
    for (size_t i = 0; change->row.json != NULL && i < row->extra_count; i++) {
        if (lack_add_field(&target->lack, target->def, change, row->extras[i])) {
            filling->lacks = target->is_lacking = true;
        }
    }
}

/* The table is missing: notes the columns that this record needs. While none is known, a delete is
 * skipped, and a row without fields is set aside. */
static bool filling_note_missing(struct filling *filling, struct target *target,
                                 const struct change *change, size_t record, struct err *err)
{
    const struct config *config = filling->targets->config;

    lack_add_change(&target->lack, config->database != NULL, &config->table, change);
    if (lack_has_columns(&target->lack) || !config->table.create_tables) {
        filling->lacks = target->is_lacking = true;
        return true;
    }
    if (change->op >= CHANGE_DELETE) {
        return true;
    }
    return filling_set_aside(filling, record,
                             "value: no JSON object with fields, of which a table could be created",
                             err);
}

/* ---- all records ---- */

static bool filling_write(struct filling *filling, struct target *target, size_t record,
                          struct err *err)
{
    struct user_sql_run *run = filling->run;
    struct input_record *input = &run->records->items[record];
    const struct range *range = &run->batch->ranges[input->range];
    bool is_one_partition = filling_has_one_partition(filling, record);

    if (filling->row.op == ROW_SKIP) {
        return true;
    }
    if (!target->def->in_database) {
        filling->sql->last = input;
        return fill_write(filling->sql, target, &filling->row, is_one_partition, err);
    }
    layout_add(&filling->layout, target, &filling->row,
               &(struct rows_origin){
                   .input = range->input, .partition = range->partition, .offset = input->offset},
               is_one_partition);
    return run->memory_max == 0 || filling->layout.size <= (size_t)run->memory_max ||
           err_set(err, ERR_DECISION, 0, "output.table: " USER_SQL_NEEDS_MEMORY);
}

/* Once something is lacking, records are only looked at. */
static bool filling_take(struct filling *filling, struct change *change, size_t at, struct err *err)
{
    size_t record = filling->order[at];
    struct target *target = filling_target(filling, record);
    struct row *row = &filling->row;
    bool fits;

    if (target->def == NULL) {
        return filling_note_missing(filling, target, change, record, err);
    }
    fits = filling_make_row(filling, change, record, at);
    filling_note_extras(filling, target, change);
    if (filling->lacks) {
        return true;
    }
    if (fits && !filling_write(filling, target, record, err)) {
        return false;
    }
    if (row->fault[0] != '\0') {
        return filling_set_aside(filling, record, row->fault, err);
    }
    target_watch_row(target, change, row, record);
    return true;
}

/* A record that doesn't fit must not change the others' order of time. It could if its timestamp is
 * later than that of the next record in its partition. So such records are tried first, and set
 * aside before the order is made. */
static bool filling_weed(struct filling *filling, struct err *err)
{
    const struct user_sql_run *run = filling->run;
    const struct input_record *items = run->records->items;
    const struct input_record *next = NULL;
    bool ok = true;

    if (run->first == run->limit || items[run->first].range == items[run->limit - 1].range) {
        return true;
    }
    for (size_t i = run->limit; ok && i-- > run->first;) {
        struct change change;

        if (items[i].place == RECORD_IN_BATCH && next != NULL && next->range == items[i].range &&
            next->timestamp_ms < items[i].timestamp_ms && filling_target(filling, i)->def != NULL) {
            filling_read(filling, &change, i);
            if (!filling_make_row(filling, &change, i, SIZE_MAX)) {
                ok = filling_set_aside(filling, i, filling->row.fault, err);
            }
            change_deinit(&change);
        }
        next = items[i].place == RECORD_IN_BATCH ? &items[i] : next;
    }
    return ok;
}

static int aside_compare(const void *a, const void *b)
{
    size_t first = ((const struct user_sql_aside *)a)->record;
    size_t second = ((const struct user_sql_aside *)b)->record;

    return (first > second) - (first < second);
}

static bool filling_take_all(struct filling *filling, struct err *err)
{
    struct user_sql_run *run = filling->run;
    bool ok = filling_weed(filling, err);

    filling->order = change_order(run->records, run->first, run->limit, &filling->count);
    for (size_t at = 0; ok && at < filling->count; at++) {
        struct change change;

        filling_read(filling, &change, filling->order[at]);
        ok = filling_take(filling, &change, at, err);
        change_deinit(&change);
    }
    /* Their error topics get them in the order of their offsets. */
    if (run->aside_count > run->forced) {
        qsort(run->asides + run->forced, run->aside_count - run->forced, sizeof(*run->asides),
              aside_compare);
    }
    if (ok && filling->lacks) {
        return err_set(err, ERR_TEMPORARY, 0, "output.table: a table lacks what records need");
    }
    return ok;
}

/* Finds each input's table. The database's were asked for before the run. */
static bool filling_init(struct filling *filling, struct user_sql *sql, struct user_sql_run *run,
                         struct err *err)
{
    const struct definition *definition = &run->batch->definition;
    struct targets *targets = sql->fill->targets;
    bool ok = true;

    *filling = (struct filling){.sql = sql, .run = run, .targets = targets};
    filling->inputs = mem_array(definition->input_count, sizeof(*filling->inputs));
    for (size_t i = 0; i < definition->input_count; i++) {
        filling->inputs[i] = targets_find(targets, definition->inputs[i].topic);
    }
    for (size_t i = 0; ok && targets->config->database == NULL && i < targets->count; i++) {
        struct target *target = targets->items[i];

        ok = (target->asked_ms > 0 || fill_catalog_ask(sql, target, err)) &&
             target_check(targets, target, err);
    }
    return ok;
}

bool fill_run(struct user_sql *sql, struct err *err)
{
    struct targets *targets = sql->fill->targets;
    struct filling filling;
    bool ok;

    sql->phase = USER_SQL_OFF;
    ok = filling_init(&filling, sql, sql->run, err);
    sql->phase = USER_SQL_RUNNING;
    for (size_t i = 0; i < targets->count; i++) {
        target_begin_run(targets->items[i]);
    }
    for (size_t i = 0; i < sql->fill->table_count; i++) {
        sql->fill->tables[i].looks = 0;
    }
    targets_rank(targets);
    if (ok && targets->config->database != NULL) {
        layout_init(&filling.layout, &sql->run->outbox->rows, targets, sql->run->is_retry);
        ok = filling_take_all(&filling, err);
        layout_finish(&filling.layout);
    } else if (ok) {
        ok = filling_take_all(&filling, err);
    }
    row_deinit(&filling.row);
    free(filling.order);
    free(filling.inputs);
    return ok;
}

/* ---- for messages ---- */

static char *filling_explain(struct filling *filling, struct change *change, size_t record,
                             const char *reason)
{
    struct bytes key = change->record->key;
    char *shown;
    char *cause;

    if (strncmp(reason, "key: ", strlen("key: ")) == 0 && key.size >= 0) {
        shown =
            change->key.json != NULL ? change_json_write(change->key.json, NULL) : mem_text(key.at);
        cause = mem_print("; the key is %.*s", err_fit(shown, VALUE_SHOWN), shown);
    } else if (strstr(reason, ": missing") != NULL && !change_part_is_null(&change->row)) {
        shown = target_field_names(change);
        cause = mem_print("; the record has %s", shown[0] == '\0' ? "no fields" : shown);
    } else if (filling_target(filling, record)->def != NULL &&
               !filling_make_row(filling, change, record, SIZE_MAX) &&
               filling->row.culprit != NULL) {
        shown = change_json_write(filling->row.culprit, NULL);
        cause = mem_print("; it is %.*s", err_fit(shown, VALUE_SHOWN), shown);
    } else {
        return mem_text("");
    }
    free(shown);
    return cause;
}

char *user_sql_explain(struct user_sql *sql, struct user_sql_run *run,
                       const struct user_sql_aside *aside)
{
    struct filling filling;
    struct change change;
    struct err unused; /* the run has done the same */
    char *cause = NULL;

    if (filling_init(&filling, sql, run, &unused)) {
        filling_read(&filling, &change, aside->record);
        cause = filling_explain(&filling, &change, aside->record, aside->reason);
        change_deinit(&change);
    }
    row_deinit(&filling.row);
    free(filling.inputs);
    return cause != NULL ? cause : mem_text("");
}
