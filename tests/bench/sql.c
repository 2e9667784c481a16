/* What the SQL of a pipeline costs: user_sql_run over orders in memory, and the storing of what it
 * left, as src/job/stage/stage.c does it. No Kafka.
 *
 *     build/release/bench/sql [--batches N] [--records N] [--size BYTES] [--sql FILE]
 *                             [--folder DIR]
 *
 * A batch has --records orders in JSON, of --size bytes, in three partitions. 1 % of them have no
 * shop and are set aside. Without --sql the pipeline is ORDERS below. The ledger is made in
 * --folder and deleted at the end.
 *
 * Each step has its time by the clock and on the processor, in µs per input record, as the median
 * of the batches. The clock's has the disk in it, and whatever else runs on the machine. */
#include "base/mem.h"
#include "kafka/route.h"
#include "ledger/ledger_internal.h"
#include "sql/user_sql.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PARTITIONS = 3, STEPS_MAX = 24, NAME_SIZE = 32, ORDER_ROOM = 65536 };

#define START_MS INT64_C(1700000000000)

static const char ORDERS[] =
    "CREATE TABLE IF NOT EXISTS revenue (shop TEXT PRIMARY KEY, cents INTEGER NOT NULL) STRICT;\n"
    "INSERT INTO set_aside\n"
    "SELECT topic, partition, offset, reason FROM (SELECT *, CASE\n"
    "    WHEN value IS NULL                                THEN 'no value'\n"
    "    WHEN NOT json_valid(value)                        THEN 'not JSON'\n"
    "    WHEN json_type(value, '$.shop')  IS NOT 'text'    THEN 'shop: no text'\n"
    "    WHEN json_type(value, '$.cents') IS NOT 'integer' THEN 'cents: no integer' END AS reason\n"
    "    FROM batch) WHERE reason IS NOT NULL;\n"
    "INSERT INTO output (key, value) SELECT key, value FROM batch;\n"
    "INSERT INTO revenue SELECT value ->> 'shop', sum(value ->> 'cents') FROM batch GROUP BY 1\n"
    "ON CONFLICT DO UPDATE SET cents = cents + excluded.cents;\n";

[[noreturn]] static void fail(const char *text)
{
    fprintf(stderr, "%s\n", text);
    exit(1);
}

static void must(bool ok, const struct err *err)
{
    if (!ok) {
        fail(err->text);
    }
}

/* ---- time ---- */

struct moment {
    double clock_us, cpu_us;
};

static struct watch {
    char names[STEPS_MAX][NAME_SIZE];
    struct moment *took[STEPS_MAX]; /* by batch */
    size_t steps;
    size_t batch, batches;
    size_t step; /* that runs */
    struct moment since;
    bool sql_runs;
} watch;

static struct moment now(void)
{
    struct timespec clock;
    struct timespec cpu;

    clock_gettime(CLOCK_MONOTONIC, &clock);
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &cpu);
    return (struct moment){
        .clock_us = (double)clock.tv_sec * 1e6 + (double)clock.tv_nsec / 1e3,
        .cpu_us = (double)cpu.tv_sec * 1e6 + (double)cpu.tv_nsec / 1e3,
    };
}

/* The step that runs ends, and this one begins. */
static void step(const char *name)
{
    struct moment at = now();
    struct moment *took = &watch.took[watch.step][watch.batch];
    size_t i = 0;

    took->clock_us += at.clock_us - watch.since.clock_us;
    took->cpu_us += at.cpu_us - watch.since.cpu_us;
    while (i < watch.steps && strcmp(watch.names[i], name) != 0) {
        i++;
    }
    if (i == watch.steps) {
        if (i == STEPS_MAX) {
            fail("the pipeline has too many statements");
        }
        snprintf(watch.names[i], NAME_SIZE, "%s", name);
        watch.took[i] = mem_array(watch.batches, sizeof(*watch.took[i]));
        watch.steps++;
    }
    watch.step = i;
    watch.since = now();
}

/* SQLite calls this when a statement begins. */
static int statement_begins(unsigned what, void *arg, void *statement, void *text)
{
    char name[NAME_SIZE];

    (void)what;
    (void)arg;
    (void)text;
    if (watch.sql_runs) {
        snprintf(name, sizeof(name), "%s", sqlite3_sql(statement));
        name[strcspn(name, "\n")] = '\0';
        step(name);
    }
    return 0;
}

static int compare(const void *a, const void *b)
{
    double left = *(const double *)a;
    double right = *(const double *)b;

    return (left > right) - (left < right);
}

/* Per record, of all steps from `first` to `last`. */
static struct moment median(size_t first, size_t last, int64_t records)
{
    double *clock_us = mem_array(watch.batches, sizeof(*clock_us));
    double *cpu_us = mem_array(watch.batches, sizeof(*cpu_us));
    struct moment median;

    for (size_t i = first; i <= last; i++) {
        for (size_t b = 0; b < watch.batches; b++) {
            clock_us[b] += watch.took[i][b].clock_us;
            cpu_us[b] += watch.took[i][b].cpu_us;
        }
    }
    qsort(clock_us, watch.batches, sizeof(*clock_us), compare);
    qsort(cpu_us, watch.batches, sizeof(*cpu_us), compare);
    median = (struct moment){.clock_us = clock_us[watch.batches / 2] / (double)records,
                             .cpu_us = cpu_us[watch.batches / 2] / (double)records};
    free(clock_us);
    free(cpu_us);
    return median;
}

static void print(int64_t records)
{
    struct moment all = median(1, watch.steps - 1, records);

    printf("%-*s %9s %9s\n", NAME_SIZE, "µs per record", "clock", "processor");
    for (size_t i = 1; i < watch.steps; i++) {
        struct moment took = median(i, i, records);

        printf("%-*s%9.3f %9.3f\n", NAME_SIZE, watch.names[i], took.clock_us, took.cpu_us);
    }
    printf("%-*s%9.3f %9.3f\n", NAME_SIZE, "all", all.clock_us, all.cpu_us);
    printf("%-*s%9.0f %9.0f\n", NAME_SIZE, "records/s", 1e6 / all.clock_us, 1e6 / all.cpu_us);
}

/* ---- orders ---- */

static void add_order(struct records *records, uint32_t partition, int64_t offset, size_t size)
{
    static char value[ORDER_ROOM];
    char key[24];
    int64_t number = offset * PARTITIONS + partition;
    int length = snprintf(value, sizeof(value),
                          number % 100 == 7 ? "{\"id\":\"o-%010" PRId64 "\",\"shop\":%d"
                                            : "{\"id\":\"o-%010" PRId64 "\",\"shop\":\"shop-%03d\"",
                          number, (int)(number % 997));
    struct input_record record = {
        .headers = {.size = -1},
        .range = partition,
        .offset = offset,
        .timestamp_ms = START_MS + number,
    };

    length += snprintf(value + length, sizeof(value) - (size_t)length,
                       ",\"cents\":%d,\"currency\":\"EUR\",\"customer\":{\"id\":%d,"
                       "\"country\":\"DE\"},\"note\":\"",
                       (int)(number % 10000), (int)(number % 99991));
    while ((size_t)length + 2 < size) {
        value[length] = (char)('a' + length % 26);
        length++;
    }
    length += snprintf(value + length, sizeof(value) - (size_t)length, "\"}");
    record.value = (struct bytes){.at = value, .size = length};
    record.key.size = snprintf(key, sizeof(key), "k%d", (int)(number % 9973));
    record.key.at = key;
    records_add(records, &record);
}

static void add_orders(struct records *records, const struct batch *batch, size_t size)
{
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        for (int64_t o = batch->ranges[p].from; o < batch->ranges[p].until; o++) {
            add_order(records, p, o, size);
        }
    }
    records_sort(records, PARTITIONS);
}

/* ---- a job's ledger without the job ---- */

struct books {
    struct ledger *ledger;
    char *path;
    struct user_sql *sql;
    struct batch batch;
    struct ledger_input inputs[PARTITIONS];
    int64_t input_records[PARTITIONS];
};

static void define(struct definition *definition)
{
    *definition = (struct definition){
        .inputs = mem_array(1, sizeof(*definition->inputs)),
        .input_count = 1,
        .outputs = mem_array(2, sizeof(*definition->outputs)),
        .output_count = 2,
    };
    definition->inputs[0] = (struct definition_input){.topic = mem_text("orders"),
                                                      .output = DEFINITION_SQL,
                                                      .error_topic = mem_text("orders_error")};
    definition->outputs[0] =
        (struct definition_output){.topic = mem_text("orders_error"), .partitions = PARTITIONS};
    definition->outputs[1] =
        (struct definition_output){.topic = mem_text("orders_out"), .partitions = PARTITIONS};
}

static void books_open(struct books *books, const char *folder, const char *sql)
{
    struct ledger_options options = {.job = "bench", .create = true};
    struct user_sql_text text = {.file = "pipeline.sql", .text = sql};
    struct err err = {0};

    *books = (struct books){.path = mem_print("%s/sql-%ld.db", folder, (long)getpid())};
    options.path = books->path;
    define(&books->batch.definition);
    books->batch.ranges = mem_array(PARTITIONS, sizeof(*books->batch.ranges));
    books->batch.range_count = PARTITIONS;
    must(ledger_open(&options, &books->ledger, &err), &err);
    must(ledger_start(books->ledger, "0000000a", START_MS, &err), &err);
    must(ledger_begin(books->ledger, &err), &err);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct ledger_output error = {.topic = books->batch.definition.outputs[0].topic,
                                      .partition = p};

        books->inputs[p] = (struct ledger_input){
            .topic = books->batch.definition.inputs[0].topic, .partition = p, .leader_epoch = 4};
        books->batch.ranges[p] = (struct range){.partition = p, .leader_epoch = 4};
        must(ledger_input_put(books->ledger, &books->inputs[p], &err) &&
                 ledger_output_put(books->ledger, &error, &err),
             &err);
    }
    must(ledger_commit(books->ledger, &err), &err);
    must(user_sql_open(books->ledger, &text, START_MS, &books->sql, &err), &err);
    sqlite3_trace_v2(books->ledger->db, SQLITE_TRACE_STMT, statement_begins, NULL);
}

static void books_close(struct books *books)
{
    static const char *const ENDINGS[] = {"", "-wal", "-shm", ".lock"};

    user_sql_close(books->sql);
    ledger_close(books->ledger);
    batch_deinit(&books->batch);
    for (size_t i = 0; i < sizeof(ENDINGS) / sizeof(ENDINGS[0]); i++) {
        char *file = mem_print("%s%s", books->path, ENDINGS[i]);

        unlink(file);
        free(file);
    }
    free(books->path);
}

static void next_batch(struct books *books, int64_t records)
{
    struct batch *batch = &books->batch;

    batch->number++;
    batch->tick_ms = batch->started_ms = batch->planned_wall_ms = START_MS + batch->number * 1000;
    for (size_t p = 0; p < PARTITIONS; p++) {
        batch->ranges[p].from = batch->ranges[p].until;
        batch->ranges[p].until += records / PARTITIONS;
        batch->ranges[p].end = batch->ranges[p].until;
        books->inputs[p].next_offset = batch->ranges[p].until;
        books->input_records[p] = records / PARTITIONS;
    }
}

/* The records set aside, too, and each record's partition. */
static void complete_outbox(const struct batch_run *run)
{
    for (size_t i = 0; i < run->aside_count; i++) {
        const struct input_record *input = &run->records->items[run->asides[i].record];
        struct outbox_record record = {
            .key = input->key,
            .value = input->value,
            .headers = input->headers,
            .timestamp_ms = input->timestamp_ms,
            .offset = input->offset,
            .range = input->range,
            .topic = outbox_topic(run->outbox, "orders_error"),
            .same = OUTBOX_PARTS,
            .reason = run->asides[i].reason,
        };

        outbox_add(run->outbox, &record);
    }
    for (size_t i = 0; i < run->outbox->count; i++) {
        struct outbox_record *record = &run->outbox->items[i];

        record->partition = route_partition(PARTITIONER_KEY, 0, record->key.at,
                                            (size_t)record->key.size, PARTITIONS);
    }
}

static bool store_asides(const struct books *books, const struct batch_run *run, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < run->aside_count; i++) {
        const struct input_record *input = &run->records->items[run->asides[i].record];
        struct ledger_record record = {
            .topic = "orders",
            .partition = books->batch.ranges[input->range].partition,
            .offset = input->offset,
            .timestamp_ms = input->timestamp_ms,
            .key = input->key.at,
            .key_size = input->key.size,
            .value = input->value.at,
            .value_size = input->value.size,
            .headers_size = -1,
        };

        ok = ledger_set_aside(books->ledger, books->batch.number, &record, run->asides[i].reason,
                              "orders_error", record.partition, START_MS, err);
    }
    return ok;
}

static void store(struct books *books, const struct batch_run *run)
{
    bool whole = false;
    struct ledger_staging staging = {
        .batch = books->batch.number,
        .rows_changed = run->rows_changed,
        .outputs = (int64_t)run->outbox->count,
        .inputs = books->inputs,
        .input_records = books->input_records,
        .input_count = PARTITIONS,
    };
    void *outbox = outbox_pack(run->outbox, &books->batch, &whole, &staging.outbox_size);
    struct err err = {0};

    staging.outbox = outbox;
    must(ledger_define(books->ledger, &books->batch.definition, &err) &&
             ledger_plan(books->ledger, &books->batch, &err) && store_asides(books, run, &err) &&
             ledger_stage(books->ledger, &staging, &err),
         &err);
    free(outbox);
}

static void settle(struct books *books, const struct batch_run *run)
{
    struct ledger_settlement settlement = {
        .batch = books->batch.number,
        .ended_ms = books->batch.started_ms + 50,
        .settled_wall_ms = books->batch.planned_wall_ms + 50,
        .records = (int64_t)run->records->count,
        .outputs = (int64_t)run->outbox->count,
        .was_staged = true,
    };
    struct err err = {0};

    must(ledger_begin(books->ledger, &err) && ledger_settle(books->ledger, &settlement, &err) &&
             ledger_commit(books->ledger, &err),
         &err);
}

static void run_batch(struct books *books, int64_t count, size_t size)
{
    struct records records = {0};
    struct outbox outbox = {0};
    struct batch_run run = {
        .batch = &books->batch,
        .records = &records,
        .limit = (size_t)count,
        .default_topic = "orders_out",
        .time_ms = START_MS,
        .outbox = &outbox,
    };
    struct err err = {0};

    next_batch(books, count);
    add_orders(&records, &books->batch, size);
    must(ledger_begin(books->ledger, &err), &err);
    watch.sql_runs = true;
    must(user_sql_run(books->sql, &run, &err), &err);
    watch.sql_runs = false;
    step("outbox and plan stored");
    complete_outbox(&run);
    store(books, &run);
    step("commit");
    must(ledger_commit(books->ledger, &err), &err);
    step("settled");
    settle(books, &run);
    step("");
    ledger_checkpoint_wal(books->ledger);
    batch_run_drop_asides(&run);
    free(run.asides);
    outbox_deinit(&outbox);
    records_deinit(&records);
}

static char *read_file(const char *path)
{
    FILE *file = fopen(path, "re");
    char *text = NULL;
    size_t size = 0;

    if (file == NULL || getdelim(&text, &size, '\0', file) < 0) {
        fail("the file of --sql can't be read");
    }
    fclose(file);
    return text;
}

int main(int argc, char **argv)
{
    static const struct option OPTIONS[] = {
        {"batches", required_argument, NULL, 'b'}, {"records", required_argument, NULL, 'r'},
        {"size", required_argument, NULL, 's'},    {"sql", required_argument, NULL, 'q'},
        {"folder", required_argument, NULL, 'f'},  {0},
    };
    int64_t records = 20000;
    size_t size = 190;
    const char *folder = "/tmp";
    char *sql = NULL;
    struct books books;

    watch.batches = 50;
    for (int option; (option = getopt_long(argc, argv, "", OPTIONS, NULL)) != -1;) {
        switch (option) {
        case 'b':
            watch.batches = strtoul(optarg, NULL, 10);
            break;
        case 'r':
            records = strtol(optarg, NULL, 10);
            break;
        case 's':
            size = strtoul(optarg, NULL, 10);
            break;
        case 'q':
            sql = read_file(optarg);
            break;
        case 'f':
            folder = optarg;
            break;
        default:
            return 2;
        }
    }
    records -= records % PARTITIONS;
    if (watch.batches == 0 || records <= 0 || size >= ORDER_ROOM) {
        fail("a batch needs records, and an order less than 64 KiB");
    }
    watch.took[0] = mem_array(watch.batches, sizeof(*watch.took[0]));
    watch.steps = 1; /* the first step is what isn't measured */
    books_open(&books, folder, sql == NULL ? ORDERS : sql);
    for (watch.batch = 0; watch.batch < watch.batches; watch.batch++) {
        run_batch(&books, records, size);
    }
    print(records);
    books_close(&books);
    for (size_t i = 0; i < watch.steps; i++) {
        free(watch.took[i]);
    }
    free(sql);
    return 0;
}
