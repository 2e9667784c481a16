#include "recover/compare/side_scan.h"

#include "base/strbuf.h"

#include <ctype.h>
#include <inttypes.h>

enum {
    BLOCK_RANGE_BYTES = 64 << 20, /* with the values that are stored out of line */
    RANGES_VERSION = 140000       /* earlier servers would read all blocks for each range of them */
};

/* - During a rewrite of the table, a snapshot that is older than the statement sees it empty.
 * - With row security a row could be hidden. Then the server shall rather refuse.
 * - One process is enough of a load for the source. */
#define BEGIN_SQL                                                                                  \
    "BEGIN ISOLATION LEVEL READ COMMITTED %s; SET LOCAL row_security = off; "                      \
    "SET LOCAL lock_timeout = '2s'; SET LOCAL idle_in_transaction_session_timeout = '10min'; "     \
    "SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = 'ISO, YMD'; "                               \
    "SET LOCAL IntervalStyle = postgres; SET LOCAL extra_float_digits = 3; "                       \
    "SET LOCAL bytea_output = hex; SET LOCAL array_nulls = on; SET LOCAL xmloption = content; "    \
    "SET LOCAL jit = off; SET LOCAL max_parallel_workers_per_gather = 0; "                         \
    "SET LOCAL work_mem = '32MB'; "

#define TID_SQL "ARRAY[t.tableoid::text, t.ctid::text]"

bool side_scan_begin(struct postgres *postgres, bool writes, struct err *err)
{
    return postgres_run(postgres, mem_print(BEGIN_SQL, writes ? "" : "READ ONLY"), err);
}

/* ---- fragments of SQL ---- */

const char *side_scan_table(const struct side_scan *scan)
{
    const struct comparison_facts *facts = &scan->comparison->facts;
    const char *name = facts->defs[scan->side]->name;

    return facts->relations[scan->side]->is_partitioned
               ? name
               : postgres_keep(scan->postgres, mem_print("ONLY %s", name));
}

/* The hash of the columns [from, until): each column's hash is the seed of the next. That is
 * cheaper than one text of the whole row, which would have to be quoted. IS NULL would
 * also be true for a composite value whose fields are null. */
static char *scan_hash_chain(const struct side_scan *scan, size_t from, size_t until,
                             const char *seed)
{
    char *hash = mem_text(seed);

    for (size_t i = from; i < until; i++) {
        const struct compared_column *column = &scan->comparison->columns[i];
        const char *form = column->forms[scan->side];
        char *before = hash;

        if (scan->uses_md5) {
            hash = mem_print("('x' || left(md5(convert_to(%s::text || coalesce(':' || (%s), ''), "
                             "'UTF8')), 16))::bit(64)::bigint",
                             before, form);
        } else {
            hash = mem_print("hashtextextended(coalesce(%s, '') COLLATE \"C\", %s # "
                             "(t.%s IS NOT DISTINCT FROM NULL)::int)",
                             form, before, column->columns[scan->side]->sql_name);
        }
        free(before);
    }
    return hash;
}

/* A long chain would exceed the server's stack, so a wide row gets the hash of several. */
static char *scan_hash(const struct side_scan *scan, size_t from, size_t until, const char *seed)
{
    enum { CHAIN_COLUMNS_MAX = 100 };
    struct buffer sql = {0};

    if (until - from <= CHAIN_COLUMNS_MAX) {
        return scan_hash_chain(scan, from, until, seed);
    }
    strbuf_add(&sql, "%sconcat_ws(' '", scan->uses_md5 ? "('x' || left(md5(" : "hashtextextended(");
    for (; from < until; from += CHAIN_COLUMNS_MAX) {
        size_t end = from + CHAIN_COLUMNS_MAX;
        char *chain = scan_hash_chain(scan, from, end < until ? end : until, seed);

        strbuf_add(&sql, ", %s", chain);
        free(chain);
    }
    strbuf_add(&sql, ")%s", scan->uses_md5 ? "), 16))::bit(64)::bigint" : ", 0)");
    return strbuf_take(&sql);
}

char *side_scan_column_hash(const struct side_scan *scan, size_t column)
{
    char *seed = mem_print("%zu", 2 * column);
    char *hash = scan_hash(scan, column, column + 1, seed);

    free(seed);
    return hash;
}

static const char *scan_is_deleted(const struct side_scan *scan)
{
    const struct column *deleted = scan->comparison->deleted;

    if (scan->side == IN_SOURCE || deleted == NULL) {
        return "false";
    }
    return postgres_keep(scan->postgres, mem_print("coalesce(t.%s::text IN ('true', '1'), false)",
                                                   deleted->sql_name));
}

/* Where the block range begins. Multiplying range and count by a power of two changes nothing. */
static int64_t scan_first_block(const struct side_scan *scan, int64_t block_range)
{
    return (int64_t)((double)block_range / (double)scan->block_ranges * (double)scan->blocks);
}

/* FROM and WHERE for the block range's rows. */
static char *scan_block_range(const struct side_scan *scan, int64_t block_range)
{
    struct buffer sql = {0};

    strbuf_add(&sql, "FROM %s t WHERE NOT %s", side_scan_table(scan), scan_is_deleted(scan));
    if (scan->blocks == 0 && block_range > 0) {
        strbuf_add(&sql, " AND false");
    }
    if (scan->blocks > 0 && block_range > 0) {
        strbuf_add(&sql, " AND t.ctid >= '(%" PRId64 ",0)'", scan_first_block(scan, block_range));
    }
    if (scan->blocks > 0 &&
        block_range + 1 < scan->block_ranges) { /* the last one takes what has been added */
        strbuf_add(&sql, " AND t.ctid < '(%" PRId64 ",0)'",
                   scan_first_block(scan, block_range + 1));
    }
    return strbuf_take(&sql);
}

/* The hash that names a row: of its key, or else of all columns. */
static char *scan_id(const struct side_scan *scan)
{
    const struct comparison *comparison = scan->comparison;

    return scan_hash(scan, 0, comparison->key_count > 0 ? comparison->key_count : comparison->count,
                     "0");
}

void side_scan_add_key(const struct side_scan *scan, struct buffer *sql)
{
    for (size_t i = 0; i < scan->comparison->key_count; i++) {
        strbuf_add(sql, "%s(%s) COLLATE \"C\"", i == 0 ? "ARRAY[" : ", ",
                   scan->comparison->columns[i].forms[scan->side]);
    }
    strbuf_add(sql, "]");
}

void side_scan_add_hashes(const struct side_scan *scan, struct buffer *sql)
{
    for (size_t i = 0; i < scan->comparison->count; i++) {
        char *hash = side_scan_column_hash(scan, i);

        strbuf_add(sql, "%s%s", i == 0 ? "array_to_string(ARRAY[" : ", ", hash);
        free(hash);
    }
    strbuf_add(sql, "], ' ')");
}

void side_scan_add_values(const struct side_scan *scan, struct buffer *sql)
{
    for (size_t i = 0; i < scan->comparison->count; i++) {
        strbuf_add(sql, "%s(%s) COLLATE \"C\"", i == 0 ? "ARRAY[" : ", ",
                   scan->comparison->columns[i].value);
    }
    strbuf_add(sql, "]::text");
}

char *side_scan_row_outputs(const struct side_scan *scan, const char *xmin, const char *tid)
{
    const bool has_key = scan->comparison->key_count > 0;
    char *id = scan_id(scan);
    char *hash = scan_hash(scan, 0, has_key ? scan->comparison->count : 0, "0");
    struct buffer sql = {0};

    strbuf_add(&sql, "%s, %s, %s, %s", id, hash, xmin, has_key ? "" : tid);
    if (has_key) {
        side_scan_add_key(scan, &sql);
    }
    free(id);
    free(hash);
    return strbuf_take(&sql);
}

struct scanned_row side_scan_row(const struct postgres *postgres, int row)
{
    enum { ID, HASH, XMIN, KEY };

    return (struct scanned_row){.id = side_scan_number(postgres_text(postgres, row, ID), NULL),
                                .hash = side_scan_number(postgres_text(postgres, row, HASH), NULL),
                                .xmin = (uint32_t)postgres_number(postgres, row, XMIN),
                                .key = postgres_text(postgres, row, KEY)};
}

/* ---- all rows ---- */

#define MEASURE_SQL                                                                                \
    "SELECT max(pg_relation_size(id)) / current_setting('block_size')::int,"                       \
    " sum(pg_table_size(id)), current_setting('server_version_num') FROM (SELECT %" PRId64 "::oid" \
    " UNION SELECT relid FROM pg_partition_tree(%" PRId64 "::oid)) family (id); COMMIT"

bool side_scan_measure(struct side_scan *scan, struct err *err)
{
    enum { BLOCKS, BYTES, VERSION };
    struct postgres *postgres = scan->postgres;
    int64_t id = scan->comparison->facts.relations[scan->side]->id;

    if (!postgres_run(postgres, mem_print(BEGIN_SQL MEASURE_SQL, "READ ONLY", id, id), err)) {
        return false;
    }
    scan->blocks = postgres_number(postgres, 0, VERSION) < RANGES_VERSION
                       ? 0
                       : postgres_number(postgres, 0, BLOCKS);
    scan->block_ranges = postgres_number(postgres, 0, BYTES) / BLOCK_RANGE_BYTES + 1;
    return true;
}

/* The planner can't know how few buckets there are, and might sort the rows. */
bool side_scan_ask_sums(const struct side_scan *scan, int64_t block_range, struct err *err)
{
    const char *id = postgres_keep(scan->postgres, scan_id(scan));
    const char *hash =
        postgres_keep(scan->postgres, scan_hash(scan, 0, scan->comparison->count, "0"));
    const char *rows = postgres_keep(scan->postgres, scan_block_range(scan, block_range));
    char *sql = mem_print(BEGIN_SQL "SET LOCAL enable_sort = off; "
                                    "SELECT %s & %d, count(*), sum(%s) %s GROUP BY 1; COMMIT",
                          "READ ONLY", id, SCAN_BUCKETS - 1, hash, rows);

    return postgres_ask(scan->postgres, sql, err);
}

#define FETCH_SQL "FETCH %d FROM block_range"

bool side_scan_open_rows(const struct side_scan *scan, int64_t block_range,
                         const uint8_t buckets[SCAN_BUCKETS / 8], struct err *err)
{
    const char *id = postgres_keep(scan->postgres, scan_id(scan));
    const char *outputs =
        postgres_keep(scan->postgres, side_scan_row_outputs(scan, "t.xmin", TID_SQL));
    const char *rows = postgres_keep(scan->postgres, scan_block_range(scan, block_range));
    struct buffer sql = {0};

    strbuf_add(&sql, BEGIN_SQL "DECLARE block_range NO SCROLL CURSOR FOR SELECT %s %s", "READ ONLY",
               outputs, rows);
    strbuf_add(&sql, " AND get_bit(decode('");
    for (size_t i = 0; i < SCAN_BUCKETS / 8; i++) {
        strbuf_add(&sql, "%02x", buckets[i]);
    }
    strbuf_add(&sql, "', 'hex'), (%s & %d)::int) = 1; " FETCH_SQL, id, SCAN_BUCKETS - 1,
               SCAN_ROWS_MAX);
    return postgres_ask(scan->postgres, strbuf_take(&sql), err);
}

bool side_scan_ask_rows(const struct side_scan *scan, struct err *err)
{
    return postgres_ask(scan->postgres, mem_print(FETCH_SQL, SCAN_ROWS_MAX), err);
}

uint64_t side_scan_number(const char *text, const char **end_out)
{
    bool is_negative;
    uint64_t number = 0;

    text += *text == ' ' ? 1 : 0;
    is_negative = *text == '-';
    for (text += is_negative ? 1 : 0; isdigit((unsigned char)*text); text++) {
        number = number * 10 + (uint64_t)(*text - '0');
    }
    if (end_out != NULL) {
        *end_out = text;
    }
    return is_negative ? 0 - number : number;
}

/* ---- some rows ---- */

bool side_scan_lookup(const struct side_scan *scan, const char *const *keys, size_t count,
                      size_t values_bytes, struct err *err)
{
    const struct comparison *comparison = scan->comparison;
    struct buffer sql = {0};

    /* The planner doesn't know that more lookups follow. At the usual cost of an index, it would
     * read all of a table with up to a million rows for each of them. */
    strbuf_add(&sql,
               "SET LOCAL random_page_cost = 0; SELECT n - 1, version, is_deleted, hashes, tid");
    if (values_bytes > 0) {
        strbuf_add(&sql,
                   ", CASE WHEN sum(octet_length(v)) OVER (ORDER BY n) <= "
                   "CASE n WHEN 1 THEN %d ELSE %zu END THEN v END",
                   SCAN_ROW_MIB_MAX << 20, values_bytes);
    }
    strbuf_add(&sql, " FROM (SELECT k.n, t.xmin AS version, %s AS is_deleted, " TID_SQL " AS tid, ",
               scan_is_deleted(scan));
    side_scan_add_hashes(scan, &sql);
    strbuf_add(&sql, " AS hashes");
    if (values_bytes > 0) {
        strbuf_add(&sql, ", ");
        side_scan_add_values(scan, &sql);
        strbuf_add(&sql, " AS v");
    }
    strbuf_add(&sql, " FROM (SELECT n, key::text[] FROM unnest(ARRAY[");
    for (size_t i = 0; i < count; i++) {
        strbuf_add(&sql, "%s%s", i == 0 ? "" : ",", postgres_literal(scan->postgres, keys[i]));
    }
    strbuf_add(&sql,
               "]::text[]) WITH ORDINALITY u (key, n) OFFSET 0) k JOIN %s t ON %s OFFSET 0) found",
               side_scan_table(scan),
               comparison->key_count > 0 ? comparison->matches[scan->side] : SCAN_AT_TID);
    return postgres_run(scan->postgres, strbuf_take(&sql), err);
}
