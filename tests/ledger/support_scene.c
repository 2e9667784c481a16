#include "support_scene.h"
#include "support_ledger.h"

#include "base/strbuf.h"
#include "protocol/packed_headers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { LOG_SIZE = 8192, SORT_BYTES = 4096 };
enum turn { IN_ONE_BATCH, IN_KEY_ORDER, ONE_BY_ONE };

static char *replace_all(char *text, char from, char to)
{
    for (char *at = text; (at = strchr(at, from)) != NULL;) {
        *at = to;
    }
    return text;
}

static int count_words(const char *text, const char *words)
{
    int count = 0;

    for (; (text = strstr(text, words)) != NULL; text++) {
        count++;
    }
    return count;
}

/* ---- before ---- */

static void scene_make_table(const struct scene *scene)
{
    char *create = mem_print("CREATE TABLE t %s", scene->table != NULL ? scene->table : "");

    tell(&place, "DROP TABLE IF EXISTS t; "
                 "DELETE FROM oncesink_state WHERE kind IN ('source', 'deletes')");
    if (scene->schema != 0) {
        ledger_close(ledger);
        ledger = NULL;
        place_remove(&place);
        place_make(&place);
        ledger_close(must_open(&place));
        make_older(&place, scene->schema);
    }
    if (scene->table != NULL) {
        tell(&place, create);
    }
    if (scene->before != NULL) {
        tell(&place, scene->before);
    }
    if (scene->noted != NULL) {
        tell(&place, scene->noted);
    }
    if (scene->schema != 0) {
        ledger = must_open(&place);
        must_start(ledger, "0000000a");
    }
    free(create);
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){.at = text, .size = (int64_t)strlen(text)};
}

/* Cuts the line into the record's parts. */
static struct sql_input input_read(char *line, char **headers_out)
{
    const char *key = strsep(&line, " ");
    const char *value = strsep(&line, " ");
    struct sql_input input = {.key = strcmp(key, "-") == 0 ? NULL : key,
                              .value = strcmp(value, "-") == 0 ? NULL : value};
    struct buffer block = {0};

    for (char *word; (word = strsep(&line, " ")) != NULL;) {
        const char *name = strsep(&word, "=");

        if (strcmp(name, "@1") == 0) {
            input.range = ORDERS_1;
        } else {
            packed_headers_add(&block, bytes_of(name), bytes_of(word));
        }
    }
    *headers_out = block.at;
    input.headers = (struct bytes){.at = block.at, .size = (int64_t)block.size};
    return input;
}

/* ---- the run ---- */

static const char *scene_run(const struct scene *scene, enum turn turn, char *log)
{
    const struct table_job job = {.settings = scene->settings,
                                  .is_retry = scene->is_retry,
                                  .is_one_by_one = turn == ONE_BY_ONE,
                                  .sort_bytes = turn == IN_KEY_ORDER ? SORT_BYTES : 0,
                                  .is_one_partition = !scene->has_partitions};
    struct sql_input inputs[SCENE_RECORDS_MAX];
    char *lines[SCENE_RECORDS_MAX];
    char *headers[SCENE_RECORDS_MAX] = {0};
    int true_stderr = dup(STDERR_FILENO);
    int file = memfd_create("log", 0);
    size_t count = 0;
    const char *answer;

    for (; count < SCENE_RECORDS_MAX && scene->records[count] != NULL; count++) {
        lines[count] = replace_all(mem_text(scene->records[count]), '\'', '"');
        inputs[count] = input_read(lines[count], &headers[count]);
        inputs[count].after_ms = scene->is_one_millisecond ? -(int64_t)count : 0;
    }
    dup2(file, STDERR_FILENO);
    answer = run_table_job(ledger, &job, inputs, count);
    dup2(true_stderr, STDERR_FILENO);
    assert_true(pread(file, log, LOG_SIZE - 1, 0) >= 0);
    close(true_stderr);
    close(file);
    while (count-- > 0) {
        free(lines[count]);
        free(headers[count]);
    }
    return answer;
}

/* ---- after ---- */

static void rows_add_value(struct buffer *rows, sqlite3_stmt *row, int at)
{
    int type = sqlite3_column_type(row, at);

    if (type == SQLITE_BLOB) {
        strbuf_add(rows, "x");
        for (int i = 0; i < sqlite3_column_bytes(row, at); i++) {
            strbuf_add(rows, "%02x", ((const unsigned char *)sqlite3_column_blob(row, at))[i]);
        }
    } else if (type == SQLITE_NULL) {
        strbuf_add(rows, "NULL");
    } else {
        const char *quote = type == SQLITE_TEXT ? "'" : "";

        strbuf_add(rows, "%s%s%s", quote, (const char *)sqlite3_column_text(row, at), quote);
    }
}

static char *scene_rows(const struct scene *scene)
{
    const char *query = scene->query != NULL ? scene->query : "SELECT * FROM t ORDER BY 1";
    struct buffer rows = {0};
    sqlite3_stmt *row = NULL;
    sqlite3 *db;

    assert_int_equal(sqlite3_open(place.path, &db), SQLITE_OK);
    if (sqlite3_prepare_v2(db, query, -1, &row, NULL) != SQLITE_OK) {
        strbuf_add(&rows, "%s", sqlite3_errmsg(db));
    }
    for (const char *between = ""; row != NULL && sqlite3_step(row) == SQLITE_ROW; between = "; ") {
        for (int i = 0; i < sqlite3_column_count(row); i++) {
            strbuf_add(&rows, "%s", i == 0 ? between : "|");
            rows_add_value(&rows, row, i);
        }
    }
    sqlite3_finalize(row);
    sqlite3_close(db);
    return replace_all(strbuf_take(&rows), '"', '\'');
}

static bool scene_is_told(const struct scene *scene, const char *answer, const char *log)
{
    int count = 0;

    for (; count < SCENE_WARNINGS_MAX && scene->warnings[count] != NULL; count++) {
        if (count_words(log, scene->warnings[count]) != 1) {
            return false;
        }
    }
    if (count_words(log, " warning: ") != count) {
        return false;
    }
    if (scene->refused == NULL) {
        return answer[0] == '\0';
    }
    return count_words(answer, scene->refused) == 1 && count_words(answer, "\n") <= 1;
}

void scene_play(const struct scene *scene, const char *file, int line)
{
    static const char *const NAMES[] = {"in one batch", "in key order", "one by one"};
    enum turn first = scene->is_one_by_one ? ONE_BY_ONE : IN_ONE_BATCH;
    enum turn last = scene->is_one_batch ? IN_KEY_ORDER : ONE_BY_ONE;

    /* To make an old ledger takes long. */
    for (enum turn turn = first; turn <= (scene->schema != 0 ? first : last); turn++) {
        char log[LOG_SIZE] = "";
        char *answer;
        char *rows;
        bool is_right;

        scene_make_table(scene);
        answer = replace_all(mem_text(scene_run(scene, turn, log)), '"', '\'');
        rows = scene_rows(scene);
        is_right = strcmp(rows, scene->rows) == 0 &&
                   scene_is_told(scene, answer, replace_all(log, '"', '\''));
        if (!is_right) {
            print_error("%s:%d, %s\nrows: %s\nrefused: %s\n", file, line, NAMES[turn], rows,
                        answer);
            print_error("log: %s\n", log);
        }
        free(answer);
        free(rows);
        assert_true(is_right);
    }
}
