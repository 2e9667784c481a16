/* Metrics as Prometheus text. Most are numbers of struct metrics, listed once in a table; what has
 * labels of its own is written by hand below it.
 *
 * What can go wrong is only the writing: no permission, no room. */
#include "job/status/metrics.h"

#include "base/clamp.h"
#include "base/count.h"
#include "base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum metric_type { COUNTER, GAUGE };
enum metric_unit { NUMBER, MILLISECONDS };

struct number {
    const char *name;
    enum metric_type type;
    enum metric_unit unit;
    size_t place; /* of an int64_t in struct metrics */
    const char *help;
};

#define AT(field) offsetof(struct metrics, field)

static const struct number PROCESS[] = {
    {"start_time_seconds", GAUGE, MILLISECONDS, AT(start_wall_ms),
     "When this process began, Unix time."},
    {"metrics_timestamp_seconds", GAUGE, MILLISECONDS, AT(wall_ms),
     "When this file was written, Unix time: old when the process is gone or hangs."},
    {"held_up", GAUGE, NUMBER, AT(held_up),
     "1 while something keeps the job from its work: /readyz and status tell what; else 0."},
};

static const struct number LEDGER_TOPIC[] = {
    {"standby", GAUGE, NUMBER, AT(standby),
     "1 while another process runs the job, and this one waits to take over; else 0."},
    {"ledger_topic_sent_bytes_total", COUNTER, NUMBER, AT(topic_bytes),
     "Bytes of pages that this process has sent to ledger.topic, before compression."},
};

static const struct number NUMBERS[] = {
    {"starts_total", COUNTER, NUMBER, AT(figures.starts), "Starts of the process."},
    {"producer_replacements_total", COUNTER, NUMBER, AT(figures.producers),
     "Producers replaced in a running process."},
    {"batches_total", COUNTER, NUMBER, AT(figures.batches), "Batches settled."},
    {"recovered_batches_total", COUNTER, NUMBER, AT(figures.recovered),
     "Batches finished by recovery."},
    {"input_records_total", COUNTER, NUMBER, AT(figures.records), "Input records settled."},
    {"output_records_total", COUNTER, NUMBER, AT(figures.outputs),
     "Output records settled, those to dead-letter topics included."},
    {"found_records_total", COUNTER, NUMBER, AT(figures.found),
     "Output records that recovery found delivered."},
    {"set_aside_records_total", COUNTER, NUMBER, AT(figures.set_aside),
     "Records that were set aside."},
    {"database_rows_total", COUNTER, NUMBER, AT(figures.database_rows),
     "Rows of settled batches that the database has taken."},
    {"database_refused_rows_total", COUNTER, NUMBER, AT(figures.database_refused),
     "Rows that the database has refused, and that were set aside."},
    {"doubled_records_total", COUNTER, NUMBER, AT(figures.doubled),
     "Duplicates noticed in an output."},
    {"drift_signs_total", COUNTER, NUMBER, AT(figures.warnings[WARN_DRIFT]),
     "Signs in change events that a table may differ from its source."},
    {"in_doubt_batches", GAUGE, NUMBER, AT(in_doubt), "Batches planned and not settled, 0 or 1."},
    {"in_doubt_offsets", GAUGE, NUMBER, AT(planned), "Offsets of the batch that isn't settled."},
    {"in_doubt_acknowledged_records", GAUGE, NUMBER, AT(acknowledged),
     "Records of the batch that isn't settled which are acknowledged."},
    {"in_flight_records", GAUGE, NUMBER, AT(in_flight), "Records sent and not acknowledged."},
    {"settled_batch", GAUGE, NUMBER, AT(settled), "Number of the last settled batch."},
    {"marked_batch", GAUGE, NUMBER, AT(mark),
     "Batch of the last mark that this process wrote to the consumer group, 0 before the first."},
    {"ledger_wal_bytes", GAUGE, NUMBER, AT(wal_bytes), "Size of the ledger's write-ahead log."},
    {"missing_inputs", GAUGE, NUMBER, AT(missing_inputs),
     "Input topics that aren't there, and that the job goes on without."},
};

static const struct number LAST_BATCH[] = {
    {"last_batch_timestamp_seconds", GAUGE, MILLISECONDS, AT(figures.last_wall_ms),
     "When the last batch was settled, Unix time."},
    {"last_batch_processing_seconds", GAUGE, MILLISECONDS, AT(figures.last_processing_ms),
     "From the last batch's plan to its last acknowledgement."},
    {"last_batch_scheduling_seconds", GAUGE, MILLISECONDS, AT(figures.last_scheduling_ms),
     "From the last batch's tick to its plan."},
    {"last_batch_records", GAUGE, NUMBER, AT(figures.last_records),
     "Input records of the last batch."},
    {"last_batch_output_records", GAUGE, NUMBER, AT(figures.last_outputs),
     "Output records of the last batch."},
    {"last_batch_rows_changed", GAUGE, NUMBER, AT(figures.last_rows_changed),
     "Rows that the last batch changed in the user's tables (SQL pipelines)."},
    {"last_batch_sql_seconds", GAUGE, MILLISECONDS, AT(figures.last_sql_ms),
     "How long the SQL of the last batch ran."},
    {"last_batch_rate", GAUGE, NUMBER, AT(figures.last_rate),
     "Records/s that back-pressure allowed the last batch, 0 when it had no rate."},
};

static const struct number WAITING = {
    "set_aside_waiting_records", GAUGE, NUMBER, AT(waiting),
    "Records that wait in the table oncesink_set_aside, of all processes that share the job."};

static const struct {
    const char *kind;
    enum ledger_figure_event event;
} EVENTS[] = {
    {"recovery", LEDGER_FIGURE_RECOVERY}, {"refusal", LEDGER_FIGURE_REFUSAL},
    {"gap", LEDGER_FIGURE_GAP},           {"topic", LEDGER_FIGURE_TOPIC},
    {"mark", LEDGER_FIGURE_MARK},         {"failure", LEDGER_FIGURE_FAILURE},
};

static void print_family(FILE *out, const char *name, enum metric_type type, const char *help)
{
    fprintf(out, "# HELP oncesink_%s %s\n# TYPE oncesink_%s %s\n", name, help, name,
            type == COUNTER ? "counter" : "gauge");
}

static void print_escaped(FILE *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '\n') {
            fputs("\\n", out);
            continue;
        }
        if (*text == '\\' || *text == '"') {
            fputc('\\', out);
        }
        fputc(*text, out);
    }
}

/* NAME{job_name="…" and, when `value` isn't NULL, LABEL="VALUE" */
static void print_sample(FILE *out, const struct metrics *metrics, const char *name,
                         const char *label, const char *value)
{
    fprintf(out, "oncesink_%s{job_name=\"", name);
    print_escaped(out, metrics->job);
    if (value != NULL) {
        fprintf(out, "\",%s=\"", label);
        print_escaped(out, value);
    }
    fputc('"', out);
}

static void print_seconds(FILE *out, int64_t value_ms)
{
    fprintf(out, "} %" PRId64 ".%03d\n", value_ms / 1000, (int)(value_ms % 1000));
}

static void print_numbers(FILE *out, const struct metrics *metrics, const struct number *numbers,
                          size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct number *number = &numbers[i];
        int64_t value;

        memcpy(&value, (const char *)metrics + number->place, sizeof(value));
        print_family(out, number->name, number->type, number->help);
        print_sample(out, metrics, number->name, NULL, NULL);
        if (number->unit == MILLISECONDS) {
            print_seconds(out, value);
        } else {
            fprintf(out, "} %" PRId64 "\n", value);
        }
    }
}

static void print_process(FILE *out, const struct metrics *metrics)
{
    print_family(out, "up", GAUGE, "1 while the process runs, 0 after it ended by itself.");
    print_sample(out, metrics, "up", NULL, NULL);
    fprintf(out, "} %d\n", metrics->up);
    if (!metrics->up) {
        print_family(out, "exit_code", GAUGE, "How the process ended.");
        print_sample(out, metrics, "exit_code", NULL, NULL);
        fprintf(out, "} %d\n", metrics->exit_code);
    }
    print_family(out, "build_info", GAUGE, "Versions, always 1.");
    print_sample(out, metrics, "build_info", "version", metrics->version);
    fputs(",librdkafka=\"", out);
    print_escaped(out, metrics->kafka_library);
    fputs("\",sqlite=\"", out);
    print_escaped(out, metrics->ledger_library);
    fputs("\"} 1\n", out);
}

static void print_last_batch(FILE *out, const struct metrics *metrics)
{
    print_numbers(out, metrics, LAST_BATCH, COUNT(LAST_BATCH));
    print_family(out, "last_batch_limited", GAUGE, "1 for what limited the last batch, else 0.");
    for (size_t i = 0; i < LIMITED_COUNT; i++) {
        print_sample(out, metrics, "last_batch_limited", "by", LIMITED_WORDS[i]);
        fprintf(out, "} %d\n", strcmp(LIMITED_WORDS[i], metrics->figures.last_limited_by) == 0);
    }
}

static void print_events(FILE *out, const struct metrics *metrics)
{
    print_family(out, "events_total", COUNTER, "Events in the ledger, by kind.");
    for (size_t i = 0; i < COUNT(EVENTS); i++) {
        print_sample(out, metrics, "events_total", "kind", EVENTS[i].kind);
        fprintf(out, "} %" PRId64 "\n", metrics->figures.events[EVENTS[i].event]);
    }
    print_family(out, "copy_warnings_total", COUNTER,
                 "Warnings that a table may be wrong, by kind.");
    for (enum warning warning = 0; warning < WARNING_COUNT; warning++) {
        print_sample(out, metrics, "copy_warnings_total", "kind", WARNING_NAMES[warning]);
        fprintf(out, "} %" PRId64 "\n", metrics->figures.warnings[warning]);
    }
}

static void print_routes(FILE *out, const struct metrics *metrics)
{
    char *const *pairs = metrics->routes.items;

    print_family(out, "route_skipped_records_total", COUNTER,
                 "Settled records that output.table.route.others = skip has left out.");
    print_sample(out, metrics, "route_skipped_records_total", NULL, NULL);
    fprintf(out, "} %s\n", pairs[1]);
    print_family(out, "route_records_total", COUNTER, "Settled records, by their route's table.");
    for (size_t i = 2; i < metrics->routes.count; i += 2) {
        print_sample(out, metrics, "route_records_total", "table", pairs[i]);
        fprintf(out, "} %s\n", pairs[i + 1]);
    }
}

static void print_partitions(FILE *out, const struct metrics *metrics)
{
    static const struct {
        const char *name, *help;
    } PARTITION[] = {
        {"input_next_offset", "The next offset to settle, by input partition."},
        {"input_end_offset", "Where the input partition ended when it was last looked at."},
        {"input_lag", "Offsets from the next one to the end last seen."},
    };

    for (size_t i = 0; i < COUNT(PARTITION); i++) {
        print_family(out, PARTITION[i].name, GAUGE, PARTITION[i].help);
        for (size_t p = 0; p < metrics->input_count; p++) {
            const struct ledger_input *input = &metrics->inputs[p];
            const int64_t lag = clamp(input->end_offset - input->next_offset, 0, INT64_MAX);
            const int64_t values[] = {input->next_offset, input->end_offset,
                                      input->end_offset < 0 ? -1 : lag};

            if (values[i] >= 0) { /* else it is unknown */
                print_sample(out, metrics, PARTITION[i].name, "topic", input->topic);
                fprintf(out, ",partition=\"%d\"} %" PRId64 "\n", (int)input->partition, values[i]);
            }
        }
    }
}

static void print_ages(FILE *out, const struct metrics *metrics)
{
    static const struct {
        const char *name, *help;
    } AGES[] = {
        {"input_lag_seconds",
         "Age of the oldest record that isn't delivered, 0 when there is none."},
        {"input_source_timestamp_seconds",
         "source.ts_ms of the newest change event that this process has applied, Unix time."},
    };

    for (size_t i = 0; metrics->ages != NULL && i < COUNT(AGES); i++) {
        print_family(out, AGES[i].name, GAUGE, AGES[i].help);
        for (size_t p = 0; p < metrics->input_count; p++) {
            const struct ledger_age *age = &metrics->ages[p];
            const int64_t lag_ms = clamp(metrics->wall_ms - age->since_ms, 0, INT64_MAX);
            const int64_t values_ms[] = {age->since_ms <= 0 ? age->since_ms : lag_ms,
                                         age->source_ms > 0 ? age->source_ms : -1};

            if (values_ms[i] >= 0) { /* else it is unknown */
                print_sample(out, metrics, AGES[i].name, "topic", age->topic);
                fprintf(out, ",partition=\"%d\"", (int)age->partition);
                print_seconds(out, values_ms[i]);
            }
        }
    }
}

static void print_job(FILE *out, const struct metrics *metrics)
{
    print_numbers(out, metrics, NUMBERS, COUNT(NUMBERS));
    if (metrics->waiting >= 0) {
        print_numbers(out, metrics, &WAITING, 1);
    }
    if (metrics->figures.last_wall_ms > 0) {
        print_last_batch(out, metrics);
    }
    if (metrics->routes.count > 0) {
        print_routes(out, metrics);
    }
    print_events(out, metrics);
    print_partitions(out, metrics);
    print_ages(out, metrics);
}

char *metrics_text(const struct metrics *metrics)
{
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);

    if (out == NULL) {
        return mem_text(""); /* no memory now: an empty file until the next one */
    }
    print_process(out, metrics);
    print_numbers(out, metrics, PROCESS, COUNT(PROCESS));
    if (metrics->has_topic) {
        print_numbers(out, metrics, LEDGER_TOPIC, COUNT(LEDGER_TOPIC));
    }
    if (!metrics->lacks_ledger) {
        print_job(out, metrics);
    }
    fclose(out);
    return text;
}

static char *temporary_name(const char *path)
{
    return mem_print("%s.tmp", path);
}

bool metrics_write(const char *path, const char *text, struct err *err)
{
    char *temporary = temporary_name(path);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
    /* Readable for the collector's user, whatever the umask: there is no secret in it. */
    bool ok = fd >= 0 && dprintf(fd, "%s", text) >= 0 && fchmod(fd, 0644) == 0 &&
              rename(temporary, path) == 0;

    if (!ok) {
        err_set(err, ERR_FAILED, errno, "metrics.file %s can't be written: %s", path,
                strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
        if (!ok) {
            unlink(temporary);
        }
    }
    free(temporary);
    return ok;
}

void metrics_remove(const char *path)
{
    char *temporary = temporary_name(path);

    unlink(temporary);
    unlink(path);
    free(temporary);
}
