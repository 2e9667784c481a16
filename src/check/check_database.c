/* A part of check_brokers: the database of output.database, by a rehearsal (database_admin.h). */
#include "check/check_internal.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "job/database/database_admin.h"
#include "job/database/second_writer.h"
#include "job/stage/pipeline.h"
#include "table/target/row_line.h"

#include <inttypes.h>
#include <stdlib.h>

enum { ANSWER_MS = 10000 };

struct checking {
    struct check *check;
    struct database_admin *admin;
    struct pipeline *pipeline;
    struct database_progress progress;
};

static bool checking_ask_shared(struct checking *it, struct err *err)
{
    struct database_shared state = {0};
    bool ok = database_admin_ask_shared(it->admin, &state, err);
    const char *name = database_admin_name(it->admin);

    if (ok && state.job.is_shared) {
        check_say(it->check, "database", name,
                  "has the offsets of %zu partitions; %" PRId64 " wait in oncesink_set_aside",
                  state.offsets.count, state.entries.waiting);
        check_shared_offsets(it->check, &state.offsets);
    } else if (ok && state.job.written.batch > 0) {
        check_say(it->check, "database", name,
                  "has the rows of batch %" PRId64
                  " of one process: the first start shares the job",
                  state.job.written.batch);
    } else if (ok) {
        check_say(it->check, "database", name, "answers");
        check_shared_offsets(it->check, &state.offsets);
    }
    it->progress.found = state.job;
    shared_offsets_deinit(&state.offsets);
    return ok;
}

/* Without a ledger, the scratch stands for the new one. */
static bool checking_compare(struct checking *it, struct err *err)
{
    const struct config *config = it->check->config;
    struct database_progress *progress = &it->progress;
    struct ledger *ledger = it->check->ledger != NULL ? it->check->ledger : it->check->scratch;
    struct err trouble;
    bool ok;

    progress->fills_only_database = pipeline_is_for_database(it->pipeline);
    ok = database_admin_ask(it->admin, ledger, true, progress, err);
    if (ok) {
        const char *name = database_admin_name(it->admin);
        int64_t batch = progress->found.written.batch;

        check_say(it->check, "database", name,
                  batch == 0 ? "answers" : "has the rows of batch %" PRId64, batch);
        if (!database_progress_check(progress, config, ledger, name, &trouble)) {
            check_fault(it->check, "%s", trouble.text);
        }
    }
    return ok;
}

/* Names the columns that the rows have, and tries their statements. */
static bool checking_try_rows(struct checking *it, const struct rows_table *rows, struct err *err)
{
    struct buffer text = {0};
    struct table_def *def;

    if (!database_admin_find_table(it->admin, rows->name, &def, err)) {
        return false;
    }
    for (size_t c = 0; c < rows->column_count; c++) {
        const struct column *column =
            table_def_column(def, rows->columns[c], strlen(rows->columns[c]), c);
        bool is_key;

        if (column == NULL) {
            continue;
        }
        is_key = rows->roles != NULL
                     ? rows->roles[c] == ROWS_KEY
                     : table_key_has(table_def_primary(def), (size_t)(column - def->columns));
        strbuf_list(&text, ", ", "%s %s%s", column->name, column->type, is_key ? " (key)" : "");
    }
    check_say(it->check, "table", def->name, "%s", strbuf_text(&text));
    buffer_deinit(&text);
    return rows->column_count == (rows_have_op_column(rows) ? 1 : 0) ||
           database_admin_try_rows(it->admin, def, rows, err);
}

static bool checking_may_create(const struct check *check, const struct target *target,
                                struct err *err)
{
    bool ok = true;

    for (size_t t = 0; ok && t < target->topics.count; t++) {
        const char *topic = target->topics.items[t];
        const struct topic_info *info = topic_sides_find(&check->metadata, SIDE_INPUTS, topic);
        const size_t count = info != NULL ? (size_t)info->partitions : 0;
        struct group_offset *partitions = mem_array(count, sizeof(*partitions));

        for (size_t i = 0; i < count; i++) {
            partitions[i] = (struct group_offset){.topic = topic, .partition = (int32_t)i};
        }
        ok = second_writer_check_table(check->admin[SIDE_INPUTS], check->config, target->name,
                                       partitions, count, err);
        free(partitions);
    }
    return ok;
}

static bool checking_write(struct checking *it, struct err *err)
{
    const struct rows *shape = pipeline_shape(it->pipeline);
    const struct targets *targets = output_table_targets(it->pipeline->table);
    bool ok = true;

    for (size_t i = 0; ok && i < shape->table_count; i++) {
        ok = checking_try_rows(it, &shape->tables[i], err);
    }
    for (size_t i = 0; ok && targets != NULL && i < targets->count; i++) {
        struct rows rows = {0};

        if (targets->items[i]->def == NULL) {
            ok = !second_writer_is_watched(targets->config) ||
                 checking_may_create(it->check, targets->items[i], err);
            continue;
        }
        row_line_add_shape(&rows, targets->items[i], &targets->config->table);
        ok = checking_try_rows(it, &rows.tables[0], err);
        rows_deinit(&rows);
    }
    return ok;
}

bool check_database(struct check *check)
{
    const struct config *config = check->config;
    struct checking it = {
        .check = check,
        .admin = database_admin_new(config, (struct patience){.timeout_ms = ANSWER_MS})};
    bool is_shared = config_shares_database(config);
    struct err err;
    const bool answers = pipeline_open(config, check->scratch, 0, &it.pipeline, &err) &&
                         (is_shared ? checking_ask_shared(&it, &err) : checking_compare(&it, &err));

    if (!answers) {
        check_say(check, "database", "output.database", "can't be used");
        check_fault(check, "%s", err.text);
    } else if (!database_admin_dry_run(it.admin, it.pipeline, &it.progress, &err) ||
               !checking_write(&it, &err)) {
        check_fault(check, "%s", err.text);
    }
    pipeline_close(it.pipeline);
    database_admin_free(it.admin);
    return answers;
}
