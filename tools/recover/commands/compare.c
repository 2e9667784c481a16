#include "recover/commands/compare.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "job/serde/serde.h"

#include <stdarg.h>

enum { PROGRESS_MS = 5000 };

void compare_tell(struct compare *compare, const char *format, ...)
{
    va_list values;

    if (clock_monotonic_ms() - compare->told_ms < PROGRESS_MS) {
        return;
    }
    compare->told_ms = clock_monotonic_ms();
    va_start(values, format);
    vfprintf(stderr, format, values);
    va_end(values);
    fputc('\n', stderr);
}

static void compare_on_progress(void *arg, const struct diff_table *table, const char *step,
                                int64_t done, int64_t all)
{
    compare_tell(arg, "%s: %s, %d%%", TEXT_SHOWN(table->name), step, (int)(100 * done / all));
}

bool compare_init(struct compare *compare, struct survey *survey, bool is_repair, struct err *err)
{
    const struct config *config = survey->config;
    const struct diff_options options = {.is_for_repair = is_repair,
                                         .deletes = survey->line.deletes,
                                         .undoes_deletes = survey->line.force,
                                         .takes_any_name = survey->line.force && !is_repair,
                                         .needs_key = survey->line.watch,
                                         .await_replay = compare_await_replay,
                                         .progress = compare_on_progress,
                                         .arg = compare};

    *compare =
        (struct compare){.survey = survey, .is_repair = is_repair, .told_ms = clock_monotonic_ms()};
    compare->diff = diff_new(config, &options);
    survey->answer.is_told = true;
    if (config->output_table == NULL || config->database == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "only a job with output.table and output.database has tables that can be "
                       "compared with their source. To check this job's outputs: %s",
                       advice_command("audit").text);
    }
    if (config->table.route != NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "with output.table.route, a table has only a part of its source's rows, "
                       "so it can't be compared or repaired. Let Debezium take a new snapshot: see "
                       "oncesink-debezium(7)");
    }
    if (options.deletes && config->table.deletes == TABLE_DELETES_IGNORE) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "with output.table.deletes = ignore, the copy keeps the rows that the source "
            "has deleted. Leave --delete out");
    }
    if (config->source_database == NULL) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "source.database isn't set: name the database that Debezium reads, in PostgreSQL, "
            "MySQL or MariaDB. For another source, let Debezium take a new snapshot: see "
            "oncesink-debezium(7)");
    }
    if (compare->diff->is_mysql && survey->line.watch) {
        return err_set(err, ERR_SETTINGS, 0,
                       "repair can't write safely from MySQL or MariaDB while the job runs. Leave "
                       "--watch out, or let Debezium take a blocking snapshot: see "
                       "oncesink-mysql(7)");
    }
    if (compare->diff->is_mysql && config->source_excluded == NULL) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "source.exclude.columns isn't set. This command sends MySQL's values to the copy's "
            "PostgreSQL server, so secret values could appear in that server's log. In "
            "source.exclude.columns, list the columns that Debezium masks or excludes, as "
            "DATABASE.TABLE.COLUMN. If there are no such columns, give the setting an empty value");
    }
    return true;
}

void compare_deinit(struct compare *compare)
{
    for (size_t i = 0; i < compare->state_count; i++) {
        free(compare->states[i].topic);
        free(compare->states[i].name);
        free(compare->states[i].signature);
    }
    free(compare->states);
    strlist_deinit(&compare->others);
    serde_close(compare->serde);
    ledger_close(compare->scratch);
    diff_free(compare->diff);
}

struct watch_state *watch_state_of(struct compare *compare, const struct diff_table *table)
{
    size_t at = 0;

    while (at < compare->state_count && (strcmp(compare->states[at].topic, table->topic) != 0 ||
                                         strcmp(compare->states[at].name, table->name) != 0)) {
        at++;
    }
    if (at == compare->state_count) {
        compare->states =
            mem_grow(compare->states, ++compare->state_count, sizeof(*compare->states));
        compare->states[at] =
            (struct watch_state){.topic = mem_text(table->topic), .name = mem_text(table->name)};
    }
    return &compare->states[at];
}

bool compare_ask_topics(struct compare *compare, struct err *err)
{
    if (!survey_ask_topics(compare->survey, err)) {
        return false;
    }
    survey_keep(compare->survey, SIDE_INPUTS, survey_is_read, NULL);
    compare->newest_lsn = compare->newest_ms = 0;
    return true;
}

/* With or without the schema. */
static bool name_is(const char *whole, const char *name)
{
    const char *dot = strchr(whole, '.');

    return strcmp(whole, name) == 0 || (dot != NULL && strcmp(dot + 1, name) == 0);
}

/* By its name in the source, or that of its root; by its copy's name; or by its topic. */
static bool table_is_called(const struct diff_table *table, const char *name)
{
    for (size_t i = 0; i < table->ancestors.count; i++) {
        if (name_is(table->ancestors.items[i], name)) {
            return true;
        }
    }
    return name_is(table->name, name) || strcmp(table->sql_names[IN_COPY], name) == 0 ||
           strcmp(table->topic, name) == 0;
}

bool compare_list(struct compare *compare, struct err *err)
{
    const struct command_line *line = &compare->survey->line;
    struct diff *diff = compare->diff;

    if (!diff_list(diff, err)) {
        return false;
    }
    for (size_t i = 0; i < diff->count; i++) {
        diff->tables[i].is_chosen = line->table_count == 0;
    }
    for (size_t named = 0; named < line->table_count; named++) {
        bool is_there = false;

        for (size_t i = 0; i < diff->count; i++) {
            if (table_is_called(&diff->tables[i], line->tables[named])) {
                diff->tables[i].is_chosen = is_there = true;
            }
        }
        if (!is_there) {
            return err_set(err, ERR_USAGE, 0,
                           "the job fills no table '%s'. Without --table, the command compare "
                           "lists all tables",
                           line->tables[named]);
        }
    }
    return true;
}

/* A standby doesn't have the primary's slots, and MySQL has none. */
static bool compare_check_slot(struct compare *compare, struct err *err)
{
    const struct server_facts *source = &compare->diff->source;

    return diff_ask_source(compare->diff, err) &&
           (source->has_active_slot || source->is_standby || compare->diff->is_mysql ||
            err_set(err, ERR_TEMPORARY, 0,
                    "no logical replication slot of the database %s is active, so changes don't "
                    "reach the copy now. Start Debezium's connector, and try again",
                    source->database));
}

/* Adds the end offsets of each table's topic to its new_records, times `sign`. */
static bool compare_count_records(struct compare *compare, int sign, struct err *err)
{
    const struct survey_side *inputs = &compare->survey->partitions[SIDE_INPUTS];

    if (!survey_ask_log(compare->survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < compare->diff->count; i++) {
        struct diff_table *table = &compare->diff->tables[i];

        for (size_t at = 0; at < inputs->count; at++) {
            if (strcmp(inputs->items[at].topic, table->topic) == 0) {
                table->new_records += sign * inputs->items[at].log[OFFSET_LOG_END];
            }
        }
    }
    return true;
}

static bool compare_check_exclusions(struct compare *compare, struct err *err)
{
    static const char *const SETTINGS[STRAY_LISTS] = {
        "source.exclude.columns", "output.table.exclude", "output.table.include"};
    struct buffer strays[STRAY_LISTS] = {0};
    bool ok = diff_check_exclusions(compare->diff, strays, err);

    for (size_t i = 0; i < STRAY_LISTS; i++) {
        if (strays[i].size > 0) {
            fprintf(stderr, "warning: in %s, these match no column of a source table: %s\n",
                    SETTINGS[i], strays[i].at);
        }
        buffer_deinit(&strays[i]);
    }
    return ok;
}

bool compare_judge(struct compare *compare, struct err *err)
{
    bool has_candidates = false;

    compare->told_ms = clock_monotonic_ms();
    compare->diff->is_caught_up = false;
    if (!compare_check_slot(compare, err) || !compare_await_commit(compare, err) ||
        !compare_count_records(compare, -1, err) || !compare_check_exclusions(compare, err) ||
        !diff_first_look(compare->diff, &has_candidates, err)) {
        return false;
    }
    if (compare_needs_stopped_job(compare) && !diff_check_writers(compare->diff, err)) {
        return false;
    }
    /* The topics are asked for again, since a late event may have been its table's first. */
    return !has_candidates ||
           (compare_check_slot(compare, err) && compare_await_debezium(compare, err) &&
            compare_check_slot(compare, err) && compare_ask_topics(compare, err) &&
            compare_await_job(compare, err) && compare_count_records(compare, 1, err) &&
            diff_second_look(compare->diff, err));
}

/* Without an xmin in the source, only a new comparison tells whether the rows are right. */
static bool compare_write(struct compare *compare, struct err *err)
{
    struct diff *diff = compare->diff;

    if (!compare_needs_stopped_job(compare)) {
        return diff_repair(diff, err);
    }
    if (diff_repair(diff, err) && diff_look_again(diff, err) && compare_ask_topics(compare, err) &&
        compare_check_read(compare, err)) {
        return true;
    }
    for (size_t i = 0; i < diff->count; i++) {
        if (diff_total(diff->tables[i].written) > 0) {
            strbuf_list(&diff->tables[i].unproven, "; ", "the repair has ended with an error");
        }
    }
    compare->failure_code = err_exit_code(err->kind);
    return err_wrap(err, "after the rows above were written");
}

bool compare_run(struct survey *survey, bool is_repair, struct err *err)
{
    struct compare compare;
    struct err unwritten;
    bool ok = compare_init(&compare, survey, is_repair, err);
    bool is_judged;

    /* The databases come first: they answer at once, where a broker that is away takes a minute. */
    ok = ok && diff_ask_source(compare.diff, err) && compare_ask_topics(&compare, err) &&
         compare_list(&compare, err) &&
         (survey->line.table_count > 0 || diff_list_others(compare.diff, &compare.others, err));
    ok = ok && (!compare_needs_stopped_job(&compare) || compare_check_stopped(&compare, err));
    is_judged = ok && compare_judge(&compare, err);
    ok = is_judged && (!survey->line.yes || compare_write(&compare, err));
    if (is_judged) { /* also after an error: some rows may have been written */
        survey->answer.code = compare_report(&compare);
    }
    if (ok) {
        ok = compare_write_metrics(&compare, survey->answer.code, err);
    } else if (!compare_write_metrics(&compare, err_exit_code(err->kind), &unwritten)) {
        (void)command_line_failed(&unwritten);
    }
    compare_deinit(&compare);
    return ok;
}
