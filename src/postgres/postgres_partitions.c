/* A partitioned table has no unique index of a key that lacks the partition columns. So such a key
 * needs STATEMENT_MERGE, which searches all partitions twice, and keeps them locked. But an upsert
 * has the same result, unless the key is in the table with other values in these columns.
 *
 * Two questions find those few rows. The first is cheap, and mostly leaves none for the second:
 *
 *     STATEMENT_NOT_IN_PLACE   which rows have no old row under the whole primary key, and no key
 *                              above the table's highest one?
 *     STATEMENT_ELSEWHERE      which of these have their key in any partition?
 *
 * A rollback after each question frees its locks. */
#include "postgres/postgres_writer.h"

enum { QUESTION_ROWS_MAX = 20000 };

/* The indexes of the rows that may need the merge, in ascending order. */
struct merges {
    struct postgres_writer *writer;
    size_t *items;
    size_t count;
    size_t from; /* the first item of the statement under way */
    size_t kept; /* so many items have been answered with yes */
};

static void merges_take_answer(void *arg, size_t statement)
{
    struct merges *merges = arg;
    const struct postgres *postgres = merges->writer->postgres;

    (void)statement;
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        size_t at = merges->from + (size_t)postgres_number(postgres, row, 0) - 1;

        assert(at < merges->count);
        merges->items[merges->kept++] = merges->items[at];
    }
}

/* Leaves only the rows that the statement returns. The planner would scan a partition that it takes
 * for small, once for each row. The rollback undoes the setting that prevents this. */
static bool merges_ask(struct merges *merges, enum statement statement, struct err *err)
{
    struct postgres_writer *writer = merges->writer;
    struct postgres *postgres = writer->postgres;
    bool ok = true;

    merges->from = merges->kept = 0;
    writer->arrays.has_only_key = true;
    for (size_t i = 0; ok && i < merges->count; i++) {
        postgres_writer_add_to_arrays(writer, writer->lines[writer->rows[merges->items[i]].row],
                                      false);
        if (i + 1 == merges->count || writer->arrays.rows == QUESTION_ROWS_MAX ||
            writer->arrays.rows == writer->from->rows_max) {
            ok = postgres_send(postgres, "RELEASE chunk", err) &&
                 postgres_send(postgres, "SAVEPOINT chunk", err) &&
                 (statement != STATEMENT_NOT_IN_PLACE ||
                  postgres_send(postgres, "SET LOCAL enable_seqscan = off", err)) &&
                 postgres_writer_send(writer, statement, err) &&
                 postgres_send(postgres, "ROLLBACK TO chunk", err) &&
                 postgres_finish_rows(postgres, merges_take_answer, merges, err);
            merges->from = i + 1;
        }
    }
    writer->arrays.has_only_key = false;
    merges->count = merges->kept;
    return ok;
}

/* True: the row writes all its columns, and has a value for each partition column. That is the same
 * value as in the row before it with its key, if there is one. */
static bool round_row_may_upsert(const struct postgres_writer *writer,
                                 const struct round_row *planned)
{
    struct bytes line = writer->lines[planned->row];
    struct bytes earlier = planned->earlier != NULL ? writer->lines[planned->earlier->row] : line;

    (void)rows_take_value(&line);
    (void)rows_take_value(&earlier);
    for (size_t i = 0; i < writer->width; i++) {
        struct bytes value = rows_take_value(&line);
        struct bytes old = rows_take_value(&earlier);

        if (writer->maps[i].widens_key &&
            (rows_take_flag(&value) != rows_take_flag(&old) || value.size < 0 ||
             value.size != old.size || memcmp(value.at, old.at, (size_t)value.size) != 0)) {
            return false;
        }
    }
    return planned->writes && planned->kept == 0;
}

bool postgres_partitions_choose_upserts(struct postgres_writer *writer, struct err *err)
{
    struct merges merges = {.writer = writer, .items = mem_array(writer->count, sizeof(size_t))};
    struct round_row *rows = writer->rows;
    size_t end = 0;
    size_t upserts = 0;
    bool ok;

    assert(writer->method == WRITE_PARTITIONED && rows != NULL);
    free(rounds_plan(rows, writer->count, ORDER_FREE)); /* for each row's `earlier` */
    /* A row with a round of its own may change the row of any key, which outdates the answers. */
    for (; end < writer->count && !rows[end].has_own_round; end++) {
        if (rows[end].earlier == NULL && round_row_may_upsert(writer, &rows[end])) {
            merges.items[merges.count++] = end;
        }
    }
    ok = merges_ask(&merges, STATEMENT_NOT_IN_PLACE, err) &&
         merges_ask(&merges, STATEMENT_ELSEWHERE, err);
    for (size_t i = 0, next = 0; ok && i < end; i++) {
        if (next < merges.count && merges.items[next] == i) {
            next++;
        } else if ((rows[i].earlier == NULL || rows[i].earlier->statement == STATEMENT_WRITE) &&
                   round_row_may_upsert(writer, &rows[i])) {
            rows[i].statement = STATEMENT_WRITE;
            rows[i].is_needed = rows[i].may_need_row = false;
            writer->needs_trying = true; /* a row may fit no partition */
            upserts++;
        }
    }
    writer->method = upserts < writer->count ? WRITE_MERGE : WRITE_UPSERT;
    free(merges.items);
    /* If PostgreSQL can't read some key, all rows stay merges, and that one is refused later. */
    return ok || postgres_write_abort(writer, err);
}
