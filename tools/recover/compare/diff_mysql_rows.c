/* Reads the rows of a source in MySQL (diff_source.h). MySQL gives texts, and the copy's server
 * parses and hashes them, just as it hashes its own rows.
 *
 * A *piece* is the answer to one SELECT. It is fetched whole before the copy's server is asked, so
 * the table's metadata lock never waits for that server (V12, the source without xmin):
 *
 *     MySQL        fetch 1 │ fetch 2 │ fetch 3 │
 *     PostgreSQL           │ hash 1  │ hash 2  │ hash 3 */
#include "recover/compare/diff_internal.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/strbuf.h"
#include "recover/compare/mysql_client.h"

enum {
    PIECE_ROWS_FIRST = 16,
    PIECE_ROWS_MAX = 8192,
    PIECE_BYTES = 512 << 10, /* a smaller piece may grow */
    PIECE_MS = 200,          /* … if it is also faster */
    KEYLESS_ROWS_MAX = 50000,
    LOOKUP_KEYS_MAX = 500, /* with many more, MySQL's optimizer gives up on the index */
};

/* ---- a piece in the copy's server ---- */

/* Sends the piece that MySQL has given last. `outputs`: SQL for what each row gives. */
static bool piece_send(struct diff *diff, const struct diff_table *table, const char *outputs,
                       struct known_losses *losses, struct err *err)
{
    const struct comparison *comparison = &table->comparison;
    const bool replaces_nul = diff->config->table.nul == TABLE_NUL_REPLACE;
    const int rows = mysql_client_row_count(diff->mysql);
    struct buffer *arrays = mem_array(comparison->count, sizeof(*arrays));
    struct postgres *copy = diff->servers[IN_COPY];
    struct buffer sql = {0};
    bool ok;

    strbuf_add(&sql, "SELECT %s FROM (SELECT ", outputs);
    for (size_t i = 0; i < comparison->count; i++) {
        const struct column *const *pair = comparison->columns[i].columns;
        const struct mysql_values values = {
            .column = mysql_select_column(&table->mysql, comparison, i),
            .replaces_nul = replaces_nul,
            .replaces_escapes = replaces_nul && column_type_begins(pair[IN_COPY], "jsonb"),
            .array = &arrays[i],
            .losses = losses};

        strbuf_add(&sql, "%sunnest($%zu::%s[])::%s AS %s", i == 0 ? "" : ", ", i + 1,
                   mysql_values_type(values.column), pair[IN_SOURCE]->type,
                   pair[IN_SOURCE]->sql_name);
        mysql_values_begin(&values, rows);
        for (int row = 0; row < rows; row++) {
            size_t size = 0;
            const char *value = mysql_client_value(diff->mysql, row, (int)i, &size);

            mysql_values_add(&values, value, size);
        }
    }
    strbuf_add(&sql, " OFFSET 0) t");
    ok = side_scan_begin(copy, false, err) &&
         postgres_send_with(copy, sql.at, POSTGRES_INFERRED, arrays, comparison->count, err);
    for (size_t i = 0; i < comparison->count; i++) {
        buffer_deinit(&arrays[i]);
    }
    free(arrays);
    buffer_deinit(&sql);
    return ok;
}

/* As postgres_finish_rows. PostgreSQL's own error would show the value. */
static bool piece_finish(struct diff *diff, void (*take)(void *, size_t), void *arg,
                         struct err *err)
{
    struct postgres *copy = diff->servers[IN_COPY];

    if (postgres_send(copy, "COMMIT", err) && postgres_finish_rows(copy, take, arg, err)) {
        return true;
    }
    return err->kind == ERR_CONTENT &&
           err_set(err, ERR_DECISION, 0,
                   "PostgreSQL can't read a value that the table has in MySQL or MariaDB, such as "
                   "the date February 30 or invalid JSON. To find the value, read the log of the "
                   "copy's PostgreSQL server. Then correct the value in the source");
}

/* ---- all rows ---- */

struct reading {
    struct diff *diff;
    struct diff_table *table;
    const struct mysql_key *key; /* NULL = the table must fit into one piece */
    struct buffer where;         /* of the next piece */
    int limit;                   /* of its rows */
    bool is_at_end;
    int64_t rows, pieces;
    row_taker *take;
    void *arg;
};

static bool reading_refuse(struct reading *reading, const char *why, struct err *err)
{
    reading->table->not_compared = why;
    *err = (struct err){0};
    return false;
}

/* As mysql_select_note_label, if that part of the key is an enum; as mysql_select_can_spell, if
 * its copy is a uuid. */
static bool reading_note_part(struct reading *reading, int row, size_t part)
{
    const struct mysql_client *client = reading->diff->mysql;
    const struct comparison *comparison = &reading->table->comparison;
    struct mysql_table *table = &reading->table->mysql;
    struct mysql_column *column = &table->columns[reading->key->columns[part]];

    for (size_t i = 0; i < comparison->key_count; i++) {
        const char *text = mysql_client_text(client, row, (int)i);

        if (mysql_select_column(table, comparison, i) != column) {
            continue;
        }
        if (comparison->columns[i].columns[IN_COPY]->kind == COLUMN_UUID &&
            column->kind != MYSQL_BYTES && !mysql_select_can_spell(column, text)) {
            return false;
        }
        return column->kind != MYSQL_ENUM ||
               mysql_select_note_label(
                   column, text, mysql_client_number(client, row, (int)(comparison->count + part)));
    }
    return true;
}

/* Moves behind the piece's last row. Each row's key is checked: if a look didn't find a row that
 * the copy lacks, that row would seem to be deleted, and the table equal. */
static bool reading_advance(struct reading *reading, struct err *err)
{
    const struct mysql_client *client = reading->diff->mysql;
    const struct diff_table *table = reading->table;
    const struct mysql_key *key = reading->key;
    const char *position[MYSQL_KEY_PARTS_MAX] = {0};
    struct buffer where = {0};
    bool has_moved;

    for (int row = 0; row < mysql_client_row_count(client); row++) {
        for (size_t i = 0; i < key->count; i++) {
            size_t size = 0;

            position[i] =
                mysql_client_value(client, row, (int)(table->comparison.count + i), &size);
            if (!mysql_select_can_find(&table->mysql.columns[key->columns[i]], position[i], size) ||
                !reading_note_part(reading, row, i)) {
                return reading_refuse(reading,
                                      "a key has a zero date, a control character, or a value "
                                      "that is invalid or ambiguous for its column",
                                      err);
            }
        }
    }
    if (reading->is_at_end) {
        return true;
    }
    mysql_select_after(&table->mysql, key, position, &where);
    has_moved = strcmp(strbuf_text(&where), strbuf_text(&reading->where)) != 0;
    buffer_deinit(&reading->where);
    reading->where = where;
    return has_moved || reading_refuse(reading,
                                       "MySQL sorts its key in one order and compares it in "
                                       "another, so the table can't be read in parts",
                                       err);
}

static bool reading_select(struct reading *reading, struct err *err)
{
    const struct diff_table *table = reading->table;
    bool ok = diff_mysql_run(reading->diff,
                             mysql_select(&table->mysql, &table->comparison,
                                          strbuf_text(&reading->where), reading->limit),
                             err);

    reading->is_at_end = ok && mysql_client_row_count(reading->diff->mysql) < reading->limit;
    return ok;
}

static bool reading_fetch_all(struct reading *reading, struct err *err)
{
    reading->limit = KEYLESS_ROWS_MAX + 1;
    if (!reading_select(reading, err) && !mysql_client_needs_fewer_rows(reading->diff->mysql)) {
        return false;
    }
    return reading->is_at_end ||
           reading_refuse(reading,
                          "it is too large for one SELECT, and the two tables have no keys to read "
                          "it by. Give both tables a primary key",
                          err);
}

static bool reading_fetch(struct reading *reading, struct err *err)
{
    const struct mysql_client *client = reading->diff->mysql;
    const int64_t begun_ms = clock_monotonic_ms();
    struct err trouble;

    if (reading->key == NULL) {
        return reading_fetch_all(reading, err);
    }
    while (!reading_select(reading, &trouble)) {
        if (reading->limit == 1 && mysql_client_limit_met(client) == MYSQL_LIMIT_SIZE) {
            return reading_refuse(reading,
                                  "a row is too large. Put its largest column into "
                                  "source.exclude.columns to compare the others",
                                  err);
        }
        if (reading->limit == 1 || !mysql_client_needs_fewer_rows(client)) {
            *err = trouble;
            return false;
        }
        reading->limit = (reading->limit + 3) / 4;
    }
    if (reading->limit < PIECE_ROWS_MAX && mysql_client_rows_size(client) < PIECE_BYTES &&
        clock_monotonic_ms() - begun_ms < PIECE_MS) {
        reading->limit *= 2;
    }
    return reading_advance(reading, err);
}

static void reading_take(void *arg, size_t statement)
{
    struct reading *reading = arg;
    const struct postgres *copy = reading->diff->servers[IN_COPY];

    (void)statement;
    for (int row = 0; row < postgres_row_count(copy); row++) {
        const struct scanned_row scanned = side_scan_row(copy, row);

        reading->take(reading->arg, &scanned);
        reading->rows++;
    }
}

bool diff_mysql_read_rows(struct diff *diff, struct diff_table *table, row_taker *take, void *arg,
                          struct err *err)
{
    const struct side_scan scan = diff_scan_of(diff, table, IN_SOURCE);
    char *outputs = side_scan_row_outputs(&scan, "1", "''");
    struct reading reading = {.diff = diff,
                              .table = table,
                              .key = mysql_select_key(&table->mysql, &table->comparison),
                              .limit = PIECE_ROWS_FIRST,
                              .take = take,
                              .arg = arg};
    const int64_t rows_expected = table->rows;
    struct known_losses losses = {0};
    bool ok = reading_fetch(&reading, err);

    for (bool is_last = false; ok && !is_last; reading.pieces++) {
        diff->options.progress(diff->options.arg, table, "scan of the source", reading.rows,
                               1 + (reading.rows > rows_expected ? reading.rows : rows_expected));
        is_last = reading.is_at_end;
        ok = piece_send(diff, table, outputs, &losses, err) &&
             (is_last || reading_fetch(&reading, err)) &&
             piece_finish(diff, reading_take, &reading, err);
    }
    if (ok) {
        int64_t rows = reading.pieces > 1 ? reading.rows / reading.pieces + 1 : LOOKUP_KEYS_MAX;

        table->range_rows = rows < LOOKUP_KEYS_MAX ? rows : LOOKUP_KEYS_MAX;
        table->losses = losses;
    }
    buffer_deinit(&reading.where);
    free(outputs);
    return ok;
}

/* ---- some rows ---- */

struct finding {
    const struct postgres *copy;
    struct lookup *lookup;
    bool has_key_twice;
};

/* The key's bytes decide which candidate a row is. A hash of its values stands for its xmin. */
static void finding_take(void *arg, size_t statement)
{
    enum { KEY, HASHES, VALUES };
    struct finding *finding = arg;
    struct lookup *lookup = finding->lookup;

    (void)statement;
    for (int row = 0; row < postgres_row_count(finding->copy); row++) {
        const char *key = postgres_text(finding->copy, row, KEY);
        const char *hashes = postgres_text(finding->copy, row, HASHES);
        const char *values = postgres_text(finding->copy, row, VALUES);

        for (size_t i = 0; i < lookup->count; i++) {
            if (strcmp(lookup->candidates[i].key, key) == 0) {
                finding->has_key_twice |= lookup->versions[i][IN_SOURCE].is_there;
                lookup->versions[i][IN_SOURCE] = (struct row_version){
                    .xmin = (uint32_t)hash_bytes(hashes, strlen(hashes)) | 1,
                    .is_there = true,
                    .hashes = arena_copy(&lookup->texts, hashes, strlen(hashes)),
                    .values = arena_copy(&lookup->texts, values, strlen(values))};
                break;
            }
        }
    }
}

static bool lookup_find(struct lookup *lookup, struct diff *diff, const struct diff_table *table,
                        bool with_values, struct err *err)
{
    const struct comparison *comparison = &table->comparison;
    const struct side_scan scan = diff_scan_of(diff, table, IN_SOURCE);
    struct finding finding = {.copy = diff->servers[IN_COPY], .lookup = lookup};
    struct known_losses counted_before = {0};
    struct buffer where = {0};
    struct buffer outputs = {0};
    bool ok;

    if (comparison->key_count == 0) { /* diff_scan_again has just seen the same rows */
        for (size_t i = 0; i < lookup->count; i++) {
            uint32_t xmin = lookup->candidates[i].xmins[IN_SOURCE];

            lookup->versions[i][IN_SOURCE] =
                (struct row_version){.xmin = xmin, .is_there = xmin != 0};
        }
        return true;
    }
    for (size_t i = 0; i < lookup->count; i++) {
        lookup->versions[i][IN_SOURCE] = (struct row_version){0};
        mysql_select_at(&table->mysql, comparison, lookup->candidates[i].key, &where);
    }
    side_scan_add_key(&scan, &outputs);
    strbuf_add(&outputs, ", ");
    side_scan_add_hashes(&scan, &outputs);
    strbuf_add(&outputs, ", %s", with_values ? "" : "NULL");
    if (with_values) {
        side_scan_add_values(&scan, &outputs);
    }
    ok = diff_mysql_run(
             diff, mysql_select(&table->mysql, comparison, strbuf_text(&where), PIECE_ROWS_MAX),
             err) &&
         piece_send(diff, table, outputs.at, &counted_before, err) &&
         piece_finish(diff, finding_take, &finding, err);
    buffer_deinit(&where);
    buffer_deinit(&outputs);
    return ok &&
           (!finding.has_key_twice ||
            err_set(err, ERR_DECISION, 0,
                    "two keys in the source table are different spellings of one UUID. "
                    "PostgreSQL's type uuid treats the two keys as equal, so the copy has only one "
                    "row for both. Change the type of that key column to text in the copy"));
}

bool diff_mysql_look_up(struct diff *diff, const struct diff_table *table, enum table_side side,
                        struct lookup *lookup, struct err *err)
{
    assert(side == IN_SOURCE);
    return lookup_find(lookup, diff, table, false, err);
}

bool diff_mysql_read_values(struct diff *diff, const struct diff_table *table,
                            struct lookup *lookup, struct err *err)
{
    assert(table->comparison.key_count > 0);
    return lookup_find(lookup, diff, table, true, err);
}
