/* Keeps the job out while `repair` writes from MySQL (V13, the stopped job). A session of its own
 * locks the job's rows in oncesink_job and oncesink_offset. Each start and each batch needs these,
 * on any machine. The server frees them when that session ends, so a kill leaves nothing behind. */
#include "recover/compare/diff_internal.h"

#include "postgres/postgres_job.h"
#include "postgres/postgres_offset.h"

/* The session is idle for as long as the repair takes. */
#define LOCK_BEGIN_SQL                                                                             \
    POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS                                                           \
        "SET LOCAL idle_in_transaction_session_timeout = 0; "                                      \
        "SELECT set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout'"

#define SESSIONS_SQL                                                                               \
    "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND "                     \
    "application_name = %s::name AND pid <> pg_backend_pid()"

bool diff_find_job_session(struct diff *diff, int64_t *pid_out, struct err *err)
{
    struct postgres *copy = diff->servers[IN_COPY];
    const char *job = diff->config->job_name;
    bool ok = diff_reach(diff, err) &&
              (postgres_runf(copy, err, SESSIONS_SQL, postgres_literal(copy, job)) ||
               diff_fail(diff, IN_COPY, err));

    *pid_out = ok && postgres_row_count(copy) > 0 ? postgres_number(copy, 0, 0) : 0;
    return ok;
}

bool diff_lock_job(struct diff *diff, struct err *err)
{
    const char *job = diff->config->job_name;
    struct postgres_job found;

    assert(diff->job_lock == NULL);
    diff->job_lock = diff_new_session(diff);
    return (postgres_connect(diff->job_lock, err) &&
            postgres_run(diff->job_lock, mem_text(LOCK_BEGIN_SQL), err) &&
            postgres_job_read(diff->job_lock, job, true, &found, err) &&
            (!found.is_shared || postgres_offset_lock(diff->job_lock, job, err))) ||
           err_wrap(err, "cannot take the lock that keeps the job from starting");
}

bool diff_check_job_lock(struct diff *diff, struct err *err)
{
    return diff->job_lock == NULL || postgres_run(diff->job_lock, mem_text("SELECT 1"), err) ||
           err_set(err, ERR_FAILED, 0,
                   "repair has lost the PostgreSQL session whose lock kept the job from starting, "
                   "so repair can't continue safely. Make sure that the job is stopped, and run "
                   "repair again");
}

/* The transaction that has last changed one of the job's rows; 0 = it has none. */
static bool job_ask_last_xid(struct diff *diff, const struct server_facts *copy, uint32_t *xid_out,
                             struct err *err)
{
    struct postgres *postgres = diff->servers[IN_COPY];
    const char *job = diff->config->job_name;
    struct postgres_job found;

    *xid_out = 0;
    if (!postgres_job_read(postgres, job, false, &found, err) ||
        !postgres_job_run(postgres,
                          found.is_shared ? "SELECT xmin FROM oncesink_offset"
                                          : "SELECT xmin FROM oncesink_job",
                          job, "", err)) {
        return false;
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        uint32_t xid = (uint32_t)postgres_number(postgres, row, 0);

        *xid_out = *xid_out == 0 || xid_is_newer(copy, xid, *xid_out) ? xid : *xid_out;
    }
    return true;
}

bool diff_check_writers(struct diff *diff, struct err *err)
{
    struct server_facts copy;
    uint32_t last_xid = 0;

    if (!server_facts_ask(diff->servers[IN_COPY], &copy, err) ||
        !job_ask_last_xid(diff, &copy, &last_xid, err)) {
        return diff_fail(diff, IN_COPY, err);
    }
    for (size_t i = 0; last_xid != 0 && i < diff->count; i++) {
        const struct diff_table *table = &diff->tables[i];
        bool is_newer = false;

        if (!diff_find_newer_row(diff, table, IN_COPY, &copy, last_xid, &is_newer, err)) {
            return false;
        }
        if (is_newer) {
            return err_set(
                err, ERR_DECISION, 0,
                "a row of %s differs from the source, and was written after the job's last batch, "
                "so not by the job. If an application now writes to the copy, don't repair: that "
                "would undo its writes. If a person or an earlier repair wrote the row, change any "
                "row in the source, let the job copy that change, stop the job, and repair again",
                table->sql_names[IN_COPY]);
        }
    }
    return true;
}
