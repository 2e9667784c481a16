/* The answer of `compare` and `repair`: for people, as JSON, and as metrics. It has names and keys,
 * but never a value. */
#include "recover/commands/compare.h"

#include "base/strbuf.h"
#include "base/text.h"
#include "job/status/metrics.h"

#include <inttypes.h>

static const char *const KIND_WORDS[DIFF_KINDS] = {"missing", "surplus", "differ"};
static const char *const WRITTEN_WORDS[DIFF_KINDS] = {"inserted", "deleted", "updated"};

static bool table_is_judged(const struct diff_table *table)
{
    return table->not_compared == NULL &&
           (table->err.kind == ERR_NONE || diff_total(table->counts) > 0);
}

/* A repair of an equal table has nothing to refuse. */
static bool table_is_refused(const struct compare *compare, const struct diff_table *table)
{
    return compare->is_repair && table->refusal != NULL &&
           (table->not_compared != NULL || diff_total(table->counts) + table->filtered > 0);
}

/* The source's foreign keys that may explain the table's differences; NULL = there are none. */
static const char *table_cascades(const struct diff_table *table)
{
    const char *rules = table->relations[IN_SOURCE].cascades;
    bool sets_values = rules != NULL && (strstr(rules, "SET NULL") != NULL ||
                                         strstr(rules, "UPDATE CASCADE") != NULL);

    return table->counts[DIFF_SURPLUS] > 0 || (sets_values && table->counts[DIFF_OTHER_VALUES] > 0)
               ? rules
               : NULL;
}

/* How many of the chosen tables have the verdict. */
static size_t report_count(const struct diff *diff, enum verdict verdict)
{
    size_t count = 0;

    for (size_t i = 0; i < diff->count; i++) {
        count += diff->tables[i].is_chosen && verdict_of(&diff->tables[i]) == verdict ? 1 : 0;
    }
    return count;
}

/* ---- for people ---- */

/* Names and keys come from outside, and may have control characters. Frees the line. */
static void report_print(char *line)
{
    const size_t room = TEXT_CLEAN_GROWTH * strlen(line) + 1;

    line = mem_grow(line, room, 1);
    text_clean(line, room);
    puts(line);
    free(line);
}

static void result_add_counts(struct buffer *result, const int64_t counts[DIFF_KINDS],
                              const char *const words[DIFF_KINDS])
{
    const char *between = "";

    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        if (counts[kind] > 0) {
            strbuf_add(result, "%s%s %s", between, TEXT_NUMBER(counts[kind]), words[kind]);
            between = ", ";
        }
    }
}

static void result_add_count(struct buffer *result, int64_t count, const char *noun,
                             const char *what)
{
    if (count > 0) {
        strbuf_add(result, "; %s %s%s %s", TEXT_NUMBER(count), noun, count == 1 ? "" : "s", what);
    }
}

static void result_add_rows(struct buffer *result, int64_t count, const char *what)
{
    result_add_count(result, count, "row", what);
}

static void result_add(struct buffer *result, const struct diff_table *table)
{
    const struct comparison *comparison = &table->comparison;
    const char *before = " in: ";

    if (diff_total(table->counts) == 0) {
        strbuf_add(result, "%s", verdict_name(verdict_of(table)));
    }
    result_add_counts(result, table->counts, KIND_WORDS);
    for (size_t i = 0; table_is_judged(table) && i < comparison->count; i++) {
        if (table->columns_differ[i]) {
            strbuf_add(result, "%s%s", before, comparison->columns[i].columns[IN_SOURCE]->name);
            before = ", ";
        }
    }
    if (table->differs.size > 0) {
        strbuf_add(result, "; %s", table->differs.at);
    }
    if (table->unproven.size > 0) {
        strbuf_add(result, "; %s", table->unproven.at);
    }
    if (!table_is_judged(table)) {
        strbuf_add(result, "; not compared: %s",
                   table->not_compared != NULL ? table->not_compared : "see the error");
        return;
    }
    result_add_rows(result, table->stale, "changed in the source, and never in the copy");
    result_add_rows(result, table->one_sided, "changed on one side only");
    result_add_rows(result, table->changing - table->stale - table->one_sided, "kept changing");
    result_add_rows(result, table->filtered,
                    "only in the source, where a publication has a row filter");
    result_add_count(result, table->losses.zero_dates, "zero date",
                     "taken as NULL, the default or 1970");
    result_add_count(result, table->losses.nul_values, "value", "with U+0000 taken as U+FFFD");
    if (comparison->left_out.size > 0) {
        strbuf_add(result, "; not compared: %s", comparison->left_out.at);
    }
}

static void report_examples(const struct diff_table *table)
{
    const struct comparison *comparison = &table->comparison;
    struct buffer line = {0};

    strbuf_add(&line, "%s, examples by (", table->name);
    for (size_t i = 0; i < comparison->key_count; i++) {
        strbuf_add(&line, "%s%s", comparison->columns[i].columns[IN_SOURCE]->name,
                   i + 1 < comparison->key_count ? "," : "):");
    }
    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        for (size_t i = 0; i < table->examples[kind].count; i++) {
            strbuf_add(&line, " %s%s%s", i == 0 ? KIND_WORDS[kind] : "", i == 0 ? " " : "",
                       table->examples[kind].items[i]);
        }
    }
    report_print(strbuf_take(&line));
}

/* What repair has done with a table that differs, or would do. */
static void report_repair(const struct compare *compare, const struct diff_table *table)
{
    static const char *const PLANNED_WORDS[DIFF_KINDS] = {"to insert", "to delete", "to update"};
    const struct command_line *command = &compare->survey->line;
    int64_t kept = command->deletes ? 0 : table->counts[DIFF_SURPLUS];
    int64_t planned[DIFF_KINDS] = {table->counts[DIFF_MISSING], table->counts[DIFF_SURPLUS] - kept,
                                   table->counts[DIFF_OTHER_VALUES]};
    const int64_t *counts = command->yes ? table->written : planned;
    struct buffer line = {0};

    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        planned[kind] -= table->withheld[kind];
    }
    strbuf_add(&line, "%s: ", table->name);
    if (table->refusal != NULL) {
        strbuf_add(&line, "not repaired, since %s", table->refusal);
    } else {
        strbuf_add(&line, "%s", diff_total(counts) == 0 ? "no row written" : "");
        result_add_counts(&line, counts, command->yes ? WRITTEN_WORDS : PLANNED_WORDS);
        result_add_rows(&line, kept, "kept, which only --delete deletes");
        result_add_rows(&line, diff_total(table->withheld), "withheld, as the error tells");
        result_add_rows(&line, table->changed_meanwhile, "changed meanwhile");
        result_add_rows(&line, table->refused, "refused, as ");
        strbuf_add(&line, "%s", table->refused > 0 ? table->refused_why : "");
    }
    report_print(strbuf_take(&line));
}

/* output.table.include also narrows the tables that it doesn't name, which is easy to miss. */
static void report_unmapped(const struct table_settings *settings, const struct diff_table *table)
{
    const struct comparison *comparison = &table->comparison;
    const char *lists = settings->include == NULL ? "exclude" : "exclude or include";
    bool has_only_key = comparison->count > 0 && comparison->count == comparison->key_count;

    report_print(mem_print("%s: output.table.%s leaves out %s%s", table->name,
                           settings->exclude == NULL ? "include" : lists, comparison->unmapped.at,
                           has_only_key ? ", so only the key is compared" : ""));
}

static void report_details(const struct compare *compare, const struct diff_table *table)
{
    bool differs = diff_total(table->counts) > 0;

    if (table->comparison.unmapped.size > 0) {
        report_unmapped(&compare->survey->config->table, table);
    }
    if (differs && table->comparison.key_count > 0) {
        report_examples(table);
    }
    if (table_cascades(table) != NULL) {
        report_print(mem_print("%s: cascades may give no events, and the source has %s",
                               table->name, table_cascades(table)));
    }
    if (table_is_refused(compare, table) || (compare->is_repair && differs)) {
        report_repair(compare, table);
    }
    if (table->placement.size > 0 && verdict_of(table) == VERDICT_DIFFERS) {
        puts("To give the copy the source's partitions, run this there:");
        report_print(mem_print("BEGIN; %sCOMMIT;", table->placement.at));
    }
    if (table->comparison.advice.size > 0) {
        char *all = mem_text(table->comparison.advice.at);

        puts("The events have columns that the copy lacks. To get them, run this there, then "
             "repair:");
        for (char *rest = all, *line; (line = strsep(&rest, "\n")) != NULL && rest != NULL;) {
            report_print(mem_text(line));
        }
        free(all);
    }
}

static void report_others(const struct compare *compare)
{
    const struct strlist *others = &compare->others;
    struct buffer line = {0};

    for (size_t i = 0; i < others->count; i++) {
        strbuf_add(&line, "%s%s", i == 0 ? "in the source, but not filled by this job: " : ", ",
                   others->items[i]);
    }
    if (line.size > 0) {
        report_print(strbuf_take(&line));
    }
    if (compare->diff->log_statements.size > 0) {
        printf("Debezium loses changes with the source's binary log as it is. Put these values "
               "into the server's options, run this there, and then let the application "
               "reconnect: %s\n",
               compare->diff->log_statements.at);
    }
    if (compare->diff->source.is_standby) {
        puts("The source is a standby, which can't tell whether Debezium is running.");
    }
    if (compare->diff->source.is_replica) {
        puts("The source is a replica, or read-only. If it has a primary, that may have newer "
             "rows.");
    }
    if (compare_needs_stopped_job(compare)) {
        puts(compare->survey->line.yes
                 ? "Late events may undo a repair, so compare again after the job's next start."
                 : "Don't repair after the cut-over: that would undo the application's writes to "
                   "the copy.");
    } else if (compare->diff->is_mysql && report_count(compare->diff, VERDICT_DIFFERS) > 0) {
        fprintf(stderr, "oncesink-recover: the source was %s\n", compare->diff->source.name);
        puts("Rows also seem to differ if they come and go, if the connector is behind, or if it "
             "reads another server. If they stay, see oncesink-mysql(7) for a repair or a "
             "blocking snapshot.");
    }
}

static void report_text(const struct compare *compare)
{
    const struct diff *diff = compare->diff;
    int width = (int)strlen("table  rows");
    size_t unproven = report_count(diff, VERDICT_UNPROVEN);
    int64_t planned = 0;

    for (size_t i = 0; i < diff->count; i++) {
        const struct diff_table *table = &diff->tables[i];
        int size = (int)(strlen(table->name) + 2 + strlen(TEXT_NUMBER(table->rows)));

        width = table->is_chosen && size > width ? size : width;
    }
    printf("table%*s  result\n", width - (int)strlen("table"), "rows");
    for (size_t i = 0; i < diff->count; i++) {
        const struct diff_table *table = &diff->tables[i];
        struct buffer line = {0};

        if (table->is_chosen) {
            strbuf_add(&line, "%s%*s  ", table->name, width - (int)strlen(table->name),
                       table_is_judged(table) ? TEXT_NUMBER(table->rows) : "");
            result_add(&line, table);
            report_print(strbuf_take(&line));
        }
    }
    for (size_t i = 0; i < diff->count; i++) {
        if (diff->tables[i].is_chosen) {
            report_details(compare, &diff->tables[i]);
            planned += diff->tables[i].refusal == NULL ? diff->tables[i].candidates.count : 0;
        }
    }
    report_others(compare);
    if (unproven > 0) {
        printf("%zu %s unproven\n", unproven, unproven == 1 ? "table is" : "tables are");
    }
    if (compare->is_repair && !compare->survey->line.yes) {
        printf("the job: %s\n", compare->survey->config->job_name); /* it needs no ledger */
        puts(planned > 0 ? "nothing was changed; --yes does it" : "nothing was changed");
    }
}

/* ---- JSON ---- */

/* NULL is null. */
static void json_member(const char *name, const char *text)
{
    printf(",\"%s\":", name);
    answer_print_json_text(stdout, text);
}

static void json_list(const struct strlist *list)
{
    putchar('[');
    for (size_t i = 0; i < list->count; i++) {
        fputs(i == 0 ? "" : ",", stdout);
        answer_print_json_text(stdout, list->items[i]);
    }
    putchar(']');
}

static void json_columns(const struct diff_table *table, bool of_key)
{
    const struct comparison *comparison = &table->comparison;
    struct strlist names = {0};

    for (size_t i = 0; i < comparison->count; i++) {
        if (of_key ? i < comparison->key_count : table->columns_differ[i]) {
            strlist_add(&names, mem_text(comparison->columns[i].columns[IN_SOURCE]->name));
        }
    }
    printf(",\"%s\":", of_key ? "key" : "differ_in");
    json_list(&names);
    strlist_deinit(&names);
}

static void json_table(const struct compare *compare, const struct diff_table *table)
{
    printf("{\"verdict\":\"%s\"", verdict_name(verdict_of(table)));
    json_member("differs", table->differs.at);
    json_member("unproven", table->unproven.at);
    json_member("table", table->name);
    json_member("topic", table->topic);
    json_member("copy", table->sql_names[IN_COPY]);
    json_member("why", table->not_compared);
    json_member("error", table->err.kind == ERR_NONE ? NULL : table->err.text);
    json_member("columns_not_compared", table->comparison.left_out.at);
    json_member("statements", table->comparison.advice.at);
    json_member("partition_statements", table->placement.at);
    printf(",\"rows\":%" PRId64 ",\"kept_changing\":%" PRId64 ",\"filtered\":%" PRId64, table->rows,
           table->changing, table->filtered);
    printf(",\"stale\":%" PRId64 ",\"one_sided\":%" PRId64, table->stale, table->one_sided);
    if (compare->diff->is_mysql) {
        printf(",\"zero_dates\":%" PRId64 ",\"nul_values\":%" PRId64, table->losses.zero_dates,
               table->losses.nul_values);
        json_member("cascades", table_cascades(table));
    }
    json_columns(table, true);
    json_columns(table, false);
    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        printf(",\"%s\":%" PRId64 ",\"%s_examples\":", KIND_WORDS[kind], table->counts[kind],
               KIND_WORDS[kind]);
        json_list(&table->examples[kind]);
        if (compare->is_repair) {
            printf(",\"%s\":%" PRId64, WRITTEN_WORDS[kind], table->written[kind]);
        }
    }
    if (compare->is_repair) {
        printf(",\"changed_meanwhile\":%" PRId64 ",\"refused_rows\":%" PRId64,
               table->changed_meanwhile, table->refused);
        json_member("refused_rows_why", table->refused_why);
        json_member("refusal", table_is_refused(compare, table) ? table->refusal : NULL);
    }
    putchar('}');
}

static void report_json(const struct compare *compare, int code)
{
    const struct diff *diff = compare->diff;
    const char *between = "";

    printf("{\"exit_code\":%d,\"tables\":[", code);
    for (size_t i = 0; i < diff->count; i++) {
        if (diff->tables[i].is_chosen) {
            fputs(between, stdout);
            json_table(compare, &diff->tables[i]);
            between = ",";
        }
    }
    fputs("],\"not_filled\":", stdout);
    json_list(&compare->others);
    if (diff->is_mysql) {
        printf(",\"replica\":%s", diff->source.is_replica ? "true" : "false");
        json_member("log_statements", diff->log_statements.at);
    }
    puts("}");
}

/* ---- the run ---- */

static void report_remember(struct compare *compare, const struct diff_table *table)
{
    struct watch_state *state = watch_state_of(compare, table);

    state->is_reported = true;
    state->verdict = verdict_of(table);
    state->is_compared = table_is_judged(table);
    state->rows = table->rows;
    state->unjudged = table->changing + table->filtered;
    state->repaired += diff_total(table->written);
    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        state->left[kind] = table->counts[kind] - table->written[kind];
    }
}

/* Without such a table, the settings lead to other topics or to another database. --watch may begin
 * before the first table. */
static bool report_check_tables(const struct compare *compare, struct err *err)
{
    for (size_t i = 0; i < compare->diff->count; i++) {
        const struct relation *relations = compare->diff->tables[i].relations;

        if (relations[IN_COPY].id != 0 && relations[IN_SOURCE].id != 0 &&
            !compare->diff->tables[i].has_unknown_topic) {
            return true;
        }
    }
    return compare->survey->line.watch ||
           err_set(err, ERR_DECISION, 0,
                   "no table of the job exists in both databases, so nothing was compared. "
                   "Check input.topics, output.database and source.database, and let the job run");
}

/* For compare, rows that differ are the answer, whatever else has failed. For repair, an error and
 * a refusal come first, since a plan that was only shown is a success. */
int compare_report(struct compare *compare)
{
    const struct diff *diff = compare->diff;
    const struct command_line *line = &compare->survey->line;
    bool is_strict = line->strict;
    struct err none;
    int code = report_check_tables(compare, &none) ? 0 : command_line_failed(&none);

    for (size_t i = 0; i < diff->count; i++) {
        const struct diff_table *table = &diff->tables[i];

        if (!table->is_chosen) {
            continue;
        }
        report_remember(compare, table);
        is_strict |= diff->is_mysql && diff_total(table->written) > 0 &&
                     verdict_of(table) == VERDICT_UNPROVEN;
        if (table->err.kind != ERR_NONE) {
            struct err err = table->err;

            err_wrap(&err, "%s", TEXT_SHOWN(table->name));
            code = command_line_failed(&err);
        } else if (code == 0 && table_is_refused(compare, table)) {
            code = err_exit_code(ERR_DECISION);
        }
    }
    if (report_count(diff, VERDICT_DIFFERS) > 0 &&
        (!compare->is_repair || (code == 0 && (line->yes || line->strict)))) {
        code = EXIT_NOT_SO;
    }
    if (code == 0 && is_strict && report_count(diff, VERDICT_UNPROVEN) > 0) {
        code = EXIT_UNPROVEN;
    }
    code = compare->failure_code != 0 ? compare->failure_code : code;
    if (line->json) {
        report_json(compare, code);
    } else {
        report_text(compare);
    }
    fflush(stdout);
    return code;
}

/* ---- metrics ---- */

enum table_metric {
    METRIC_VERDICT,
    METRIC_COMPARED,
    METRIC_ROWS,
    METRIC_UNJUDGED,
    METRIC_DIFFERING,
    METRIC_REPAIRED,
    METRICS
};

static const struct {
    const char *name, *type, *help;
} TABLE_METRICS[METRICS] = {
    {"verdict", "gauge", "0 = the table is equal, 1 = it is unproven, 2 = it differs."},
    {"compared", "gauge", "1 = the table was compared with its source."},
    {"rows", "gauge", "Rows of the source's table."},
    {"unjudged_rows", "gauge", "Rows that were not judged, mostly because they kept changing."},
    {"differing_rows", "gauge", "Rows that differ from the source, and were not repaired."},
    {"repaired_rows_total", "counter", "Rows that this process has written or deleted."},
};

/* Names of jobs and topics have nothing to escape. `kind` may be NULL. */
static void metric_add(struct buffer *text, const char *job, const struct diff_table *table,
                       enum table_metric metric, const char *kind, int64_t value)
{
    strbuf_add(text, "oncesink_compare_%s{job_name=\"%s\",topic=\"%s\",table=\"",
               TABLE_METRICS[metric].name, job, table->topic);
    for (const char *at = table->name; *at != '\0'; at++) {
        strbuf_add(text, "%s%c", strchr("\\\"\n", *at) != NULL ? "\\" : "",
                   *at == '\n' ? 'n' : *at);
    }
    strbuf_add(text, "%s%s\"} %" PRId64 "\n", kind == NULL ? "" : "\",kind=\"",
               kind == NULL ? "" : kind, value);
}

static void metrics_add_table(struct buffer *text, struct compare *compare,
                              const struct diff_table *table, enum table_metric metric)
{
    const struct watch_state *state = watch_state_of(compare, table);
    const char *job = compare->survey->config->job_name;
    const int64_t values[METRICS] = {
        state->verdict, state->is_compared ? 1 : 0, state->rows, state->unjudged, 0,
        state->repaired};

    if (metric == METRIC_VERDICT ? !state->is_reported
                                 : metric != METRIC_COMPARED && !state->is_compared) {
        return;
    }
    if (metric != METRIC_DIFFERING) {
        metric_add(text, job, table, metric, NULL, values[metric]);
        return;
    }
    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        metric_add(text, job, table, metric, KIND_WORDS[kind], state->left[kind]);
    }
}

bool compare_write_metrics(struct compare *compare, int code, struct err *err)
{
    const char *path = compare->survey->line.metrics;
    const char *job = compare->survey->config->job_name;
    struct buffer text = {0};
    bool ok;

    if (path == NULL) {
        return true;
    }
    strbuf_add(&text,
               "# HELP oncesink_compare_exit_code Of the last run. 2 = differs, 3 = unproven.\n"
               "# TYPE oncesink_compare_exit_code gauge\n"
               "oncesink_compare_exit_code{job_name=\"%s\"} %d\n"
               "# HELP oncesink_compare_timestamp_seconds When the last run ended.\n"
               "# TYPE oncesink_compare_timestamp_seconds gauge\n"
               "oncesink_compare_timestamp_seconds{job_name=\"%s\"} %" PRId64 "\n",
               job, code, job, survey_wall_ms() / 1000);
    for (enum table_metric metric = 0; metric < METRICS; metric++) {
        const char *name = TABLE_METRICS[metric].name;

        strbuf_add(&text, "# HELP oncesink_compare_%s %s\n# TYPE oncesink_compare_%s %s\n", name,
                   TABLE_METRICS[metric].help, name, TABLE_METRICS[metric].type);
        for (size_t i = 0; i < compare->diff->count; i++) {
            metrics_add_table(&text, compare, &compare->diff->tables[i], metric);
        }
    }
    ok = metrics_write(path, text.at, err) ||
         err_set(err, ERR_FAILED, err->cause, "--metrics %s can't be written: %s", path,
                 strerror(err->cause));
    buffer_deinit(&text);
    return ok;
}
