/* The demo shows in some seconds, and without a Kafka, that a killed service delivers every record
 * exactly once: first copied under rate limits, then through SQL that keeps a table.
 *
 *     a topic of orders ─► run the service ─► kill it in the middle of a batch ─► start it again
 *          ─► stop it ─► compare the topics with a reader of our own ─► print the result
 *
 * All files stay in a new folder in $TMPDIR. Exit code 0: all is as promised; else 1. */
#include "demos/demo_feed.h"
#include "demos/demo_reader.h"
#include "demos/demo_service.h"
#include "revenue_sql.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

enum {
    WRITES_BEFORE_KILL = 32, /* of up to 500 records each: in the second or third batch */
    CAPPED_RECORDS = 7500,   /* what the cap of RATE_LIMITS allows a batch */
    WAIT_MS_MAX = 120000,
    EXIT_USAGE = 64,
};

/* The minimum rate keeps the demo short on a machine where each batch outlasts its second. */
static const char RATE_LIMITS[] = "rate.max.per.partition    = 2500\n"
                                  "backpressure.enabled      = true\n"
                                  "backpressure.initial.rate = 6000\n"
                                  "backpressure.pid.min.rate = 4500\n";

static const char FULL_SPEED[] = "batch.interval.ms = 0\n"
                                 "batch.max.records = 10000\n";

struct demo {
    struct timespec began;
    struct demo_feed feed;
    struct demo_service service;
};

static int64_t elapsed_ms(const struct demo *demo)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)(now.tv_sec - demo->began.tv_sec) * 1000 +
           (now.tv_nsec - demo->began.tv_nsec) / 1000000;
}

/* Prints a line with the seconds since the start. */
static void __attribute__((format(printf, 2, 3))) tell(const struct demo *demo, const char *format,
                                                       ...)
{
    va_list args;

    printf("  %5.1f s  ", (double)elapsed_ms(demo) / 1000);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
    fflush(stdout);
}

/* 1234567 → 1,234,567. There are several buffers, so that one printf can have several numbers. */
static const char *grouped(int64_t number)
{
    static char texts[8][32];
    static unsigned turn;
    char digits[32];
    char *text = texts[turn++ % 8];
    char *at = text;
    int size = snprintf(digits, sizeof(digits), "%" PRId64, number);

    for (int i = 0; i < size; i++) {
        *at++ = digits[i];
        if (i + 1 < size && (size - i - 1) % 3 == 0 && digits[i] != '-') {
            *at++ = ',';
        }
    }
    *at = '\0';
    return text;
}

/* ── running it ──────────────────────────────────────────────────────────────────────────────── */

/* Between two looks at the service, which is asked for something since `since_ms`. */
static void wait_more(struct demo *demo, int64_t since_ms, const char *failure)
{
    const struct timespec pause = {.tv_nsec = 1000000};

    demo_service_check(&demo->service);
    if (elapsed_ms(demo) > since_ms + WAIT_MS_MAX) {
        demo_service_failed(&demo->service, failure);
    }
    nanosleep(&pause, NULL);
}

/* Asks until the answer's first number is at least `least`. */
static void await(struct demo *demo, const char *sql, int64_t least, int64_t *numbers, int count,
                  const char *failure)
{
    int64_t since_ms = elapsed_ms(demo);

    while (!demo_service_ask(&demo->service, sql, numbers, count) || numbers[0] < least) {
        wait_more(demo, since_ms, failure);
    }
}

/* Returns the batch, and how many of its records had been delivered. */
static int64_t kill_in_mid_batch(struct demo *demo, int64_t *delivered_out)
{
    int64_t since_ms = elapsed_ms(demo);
    int64_t row[2];

    while (!demo_feed_holds(&demo->feed)) {
        wait_more(demo, since_ms, "nothing is written");
    }
    demo_service_end(&demo->service, SIGKILL);
    if (!demo_service_ask(&demo->service, "SELECT batch, planned FROM in_doubt", row, 2)) {
        demo_service_failed(&demo->service, "the kill hit no batch");
    }
    *delivered_out = demo_count_batch(&demo->feed.topics, row[0]);
    tell(demo, "kill -9 in the middle of batch %" PRId64 ": %s of its %s records are delivered",
         row[0], grouped(*delivered_out), grouped(row[1]));
    return row[0];
}

static void await_recovery(struct demo *demo, int64_t batch, int64_t delivered)
{
    int64_t row[3];
    char sql[160];

    snprintf(sql, sizeof(sql),
             "SELECT batch, found, outputs FROM batches WHERE batch = %" PRId64
             " AND state = 'settled'",
             batch);
    await(demo, sql, batch, row, 3, "the batch isn't finished");
    tell(demo, "batch %" PRId64 " is finished: %s records were found delivered, %s were sent",
         batch, grouped(row[1]), grouped(row[2] - row[1]));
    if (row[1] != delivered) {
        demo_service_failed(&demo->service, "not all that were delivered were found");
    }
}

static void stop_gracefully(struct demo *demo)
{
    int status;

    demo_service_close_ledger(&demo->service); /* the service shall be the last to close it */
    status = demo_service_end(&demo->service, SIGTERM);
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        demo_service_failed(&demo->service, "oncesinkd didn't stop in order");
    }
}

/* All orders go to the topic `output`, through a kill. pipeline: the job's SQL, or NULL. */
static void deliver(struct demo *demo, const char *output, const char *limits, const char *pipeline,
                    struct demo_account *account_out)
{
    int64_t records;
    int64_t batch;
    int64_t delivered;

    demo_feed_set_output(&demo->feed, output);
    demo_service_set_job(&demo->service, &demo->feed.topics, limits, pipeline);
    demo_feed_hold(&demo->feed, WRITES_BEFORE_KILL);
    demo_service_start(&demo->service);
    tell(demo, "oncesinkd runs: from '%s' to '%s'", demo->feed.topics.input, output);
    batch = kill_in_mid_batch(demo, &delivered);
    demo_service_start(&demo->service);
    tell(demo, "oncesinkd runs again");
    await_recovery(demo, batch, delivered);
    await(demo, "SELECT records FROM totals", DEMO_ORDERS, &records, 1,
          "not all records are delivered");
    stop_gracefully(demo);
    tell(demo, "all %s records are through, and oncesinkd is stopped", grouped(records));
    demo_compare(&demo->feed.topics, account_out);
}

/* ── the result ──────────────────────────────────────────────────────────────────────────────── */

static void print_line(const char *name, int64_t number)
{
    printf("    %-24s%10s\n", name, grouped(number));
}

static void print_account(const struct demo_account *account)
{
    printf("\n  The topics, compared record by record by a plain consumer:\n\n");
    print_line("records in", account->in);
    print_line("records out", account->out);
    if (account->set_aside > 0) {
        print_line("set aside", account->set_aside);
    }
    print_line("missing", account->missing);
    print_line("doubled", account->doubled);
    print_line("out of order", account->out_of_order);
    print_line("changed", account->changed);
    print_line("from nowhere", account->unexpected);
}

/* Did all arrive but for `set_aside` records, which are in the topic for errors? */
static bool is_exactly_once(const struct demo_account *account, int64_t set_aside)
{
    return account->in == DEMO_ORDERS && account->out == account->in - set_aside &&
           account->set_aside == set_aside && account->missing == 0 && account->doubled == 0 &&
           account->out_of_order == 0 && account->changed == 0 && account->unexpected == 0;
}

static bool print_verdict(bool fine, const char *promise)
{
    printf("\n  %s\n", fine ? promise : "NOT as promised: see the figures above.");
    return fine;
}

static bool show_copies(struct demo *demo)
{
    struct demo_account account;
    int64_t largest;

    printf("  1. %s orders are copied, a batch each second, under these rate limits:\n\n%s\n",
           grouped(DEMO_ORDERS), RATE_LIMITS);
    deliver(demo, "orders-copy", RATE_LIMITS, NULL, &account);
    demo_service_show(&demo->service,
                      "SELECT batch, records, limited_by, rate, outcome FROM batches ORDER BY 1");
    printf("\n    initial    the initial rate, until the job has measured its speed\n"
           "    estimator  back-pressure: the measured rate, if it is below the cap\n"
           "    cap        %s records a second from the %d partitions together\n"
           "    none       the batch took all that was left\n",
           grouped(CAPPED_RECORDS), DEMO_PARTITIONS);
    if (!demo_service_ask(&demo->service, "SELECT max(records) FROM batches", &largest, 1)) {
        demo_service_failed(&demo->service, "the ledger has no batches");
    }
    demo_service_close_ledger(&demo->service);
    print_account(&account);
    return print_verdict(
        is_exactly_once(&account, 0) && largest <= CAPPED_RECORDS,
        "Every record arrived exactly once, unchanged, in order and under the cap.");
}

static bool show_sql(struct demo *demo)
{
    struct demo_account account;
    int64_t cents;

    printf("\n  2. The same orders go through SQL, which keeps a table:\n\n%s\n", REVENUE_SQL);
    deliver(demo, "orders-checked", FULL_SPEED, REVENUE_SQL, &account);
    print_account(&account);
    demo_service_show(&demo->service, "SELECT * FROM revenue");
    if (!demo_service_ask(&demo->service, "SELECT sum(cents) FROM revenue", &cents, 1)) {
        demo_service_failed(&demo->service, "there is no table");
    }
    printf("\n");
    print_line("cents in the input", account.cents);
    print_line("cents in the table", cents);
    return print_verdict(is_exactly_once(&account, account.in - account.priced) &&
                             cents == account.cents,
                         "Topics and table agree: every order counts exactly once.");
}

int main(int argc, char **argv)
{
    static struct demo demo;
    bool fine;

    if (argc > 1) {
        bool asked = strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0 ||
                     strcmp(argv[1], "help") == 0;

        fprintf(asked ? stdout : stderr,
                "usage: oncesink-demo\n"
                "Shows rate limits, kills and recoveries without a Kafka; takes no options.\n");
        return asked ? 0 : EXIT_USAGE;
    }
    clock_gettime(CLOCK_MONOTONIC, &demo.began);
    demo_feed_open(&demo.feed);
    demo_service_init(&demo.service);
    printf("\n  Oncesink: from topic to topic, exactly once, through a kill -9\n"
           "  (Kafka is a mock inside this process; all files lie in %s)\n\n",
           demo.service.folder);
    fine = show_copies(&demo);
    fine &= show_sql(&demo);
    printf("\n  This file also has what the job did: SELECT * FROM batches, or events\n\n");
    demo_service_close_ledger(&demo.service);
    demo_feed_close(&demo.feed);
    return fine ? 0 : 1;
}
