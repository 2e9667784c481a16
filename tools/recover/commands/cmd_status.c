/* oncesink-recover status FILE prints the ledger's state, as oncesinkd --status does. With the
 * job's settings it also asks Kafka for the oldest records that aren't delivered, since a stopped
 * job can't tell of them. What Kafka doesn't answer soon stays unknown, and is no error. If several
 * processes share the job, it also says which of them has which input partition. */
#include "recover/command_line.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_inputs.h"
#include "job/sharing/members.h"
#include "kafka/client.h"
#include "kafka/client_reaper.h"
#include "kafka/first_records.h"
#include "kafka/group_offsets.h"
#include "ledger/ledger.h"
#include "ledger/ledger_status.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { ANSWER_MS_MAX = 5000 };

static const struct command_line_usage USAGE = {
    .doc = "Prints how far the job is, what is in doubt and what happened last.",
};

/* Where the job's inputs are settled, by its ledger. Returns how many partitions there are. */
static size_t list_inputs(const struct config *config, const struct ledger_inputs *inputs,
                          const struct batch *in_doubt, struct group_offset *settled_out)
{
    size_t count = 0;

    for (size_t i = 0; i < inputs->count; i++) {
        const struct ledger_input *input = &inputs->items[i];
        int64_t range = batch_find_range(in_doubt, input->topic, input->partition);

        if (config_inputs_has(config, input->topic)) {
            settled_out[count++] = (struct group_offset){
                .topic = input->topic,
                .partition = input->partition,
                .offset = range >= 0 ? in_doubt->ranges[range].from : input->next_offset};
        }
    }
    return count;
}

/* In a shared job the group knows that, and no ledger does. */
static bool ask_group(const struct config *config, struct group_offset *settled, size_t count,
                      struct err *err)
{
    rd_kafka_t *admin = NULL;
    bool ok = client_new(config, &(struct client_options){.purpose = CLIENT_ADMIN}, &admin, err) &&
              group_offsets_read(admin, config->group_id, OFFSETS_AS_THEY_ARE, settled, count,
                                 &(struct patience){.timeout_ms = ANSWER_MS_MAX}, err);

    client_reaper_add(admin);
    return ok;
}

/* As since_ms of struct ledger_age. */
static int64_t since_ms_of(const struct first_record *record)
{
    if (record->answer == FIRST_RECORD_NONE) {
        return 0;
    }
    if (record->answer != FIRST_RECORD_FOUND || record->timestamp_ms <= 0 ||
        record->timestamp_ms > CLOCK_SYSTEM.wall_ms(NULL)) {
        return -1;
    }
    return record->timestamp_ms;
}

/* Fills `ages`, which lie beside `settled`. Gives up after a question without any answer. */
static void ask_records(struct first_records *consumer, const struct group_offset *settled,
                        size_t count, struct ledger_age *ages)
{
    for (size_t next = 0; next < count;) {
        struct first_record records[FIRST_RECORDS_MAX];
        size_t places[FIRST_RECORDS_MAX];
        int64_t until_ms = clock_monotonic_ms() + ANSWER_MS_MAX;
        size_t asked = 0;
        size_t unanswered;

        for (; next < count && asked < FIRST_RECORDS_MAX; next++) {
            if (settled[next].offset >= 0) {
                places[asked] = next;
                records[asked++] = (struct first_record){.topic = settled[next].topic,
                                                         .partition = settled[next].partition,
                                                         .offset = settled[next].offset};
            }
        }
        first_records_ask(consumer, records, asked);
        do {
            unanswered = first_records_wait(consumer, WAIT_STEP_MS);
        } while (unanswered > 0 && clock_monotonic_ms() < until_ms);
        first_records_end(consumer);
        if (unanswered == asked) {
            return;
        }
        for (size_t i = 0; i < asked; i++) {
            ages[places[i]].since_ms = since_ms_of(&records[i]);
        }
    }
}

/* *ages_out: of ledger_status_ages. Only the ledger's errors count. */
static bool ask_ages(const struct config *config, struct ledger *ledger, char **ages_out,
                     struct err *err)
{
    struct ledger_inputs inputs = {0};
    struct batch in_doubt = {0};
    struct first_records *consumer = NULL;
    struct group_offset *settled;
    struct ledger_age *ages;
    struct err ignored;
    bool is_in_doubt;
    size_t count;

    if (!ledger_inputs_load(ledger, &inputs, err) ||
        !ledger_unsettled(ledger, &in_doubt, &is_in_doubt, err)) {
        ledger_inputs_deinit(&inputs);
        return false;
    }
    settled = mem_array(inputs.count, sizeof(*settled));
    count = list_inputs(config, &inputs, &in_doubt, settled);
    ages = mem_array(count, sizeof(*ages));
    for (size_t i = 0; i < count; i++) {
        ages[i] = (struct ledger_age){.topic = (char *)(uintptr_t)settled[i].topic,
                                      .partition = settled[i].partition,
                                      .since_ms = -1};
    }
    if (count > 0 && (!config->group_share || ask_group(config, settled, count, &ignored)) &&
        first_records_new(config, CLIENT_INPUT_LOG, &consumer, &ignored)) {
        ask_records(consumer, settled, count, ages);
    }
    *ages_out = ledger_status_ages(ages, count);
    first_records_free(consumer);
    client_reaper_wait();
    free(ages);
    free(settled);
    batch_deinit(&in_doubt);
    ledger_inputs_deinit(&inputs);
    return true;
}

static bool print_status(const struct command_line *line, struct config *config,
                         const struct ledger_view *view, int64_t *, struct err *err)
{
    bool shows_members = config != NULL && config->group_share && !line->json;
    struct ledger *ledger = NULL;
    char *ages = NULL;
    bool ok;

    if (shows_members && access(view->path, F_OK) != 0) {
        return members_print(config, stdout, err); /* no member runs here */
    }
    ok = ledger_open_to_read(view->path, &ledger, err) &&
         (config == NULL || ask_ages(config, ledger, &ages, err)) &&
         ledger_status_print(ledger, ages, view->elsewhere, stdout, line->json, err);
    free(ages);
    ledger_close(ledger);
    return ok && (!shows_members || (puts("") >= 0 && members_print(config, stdout, err)));
}

int cmd_status(int argc, char **argv)
{
    return command_line_run(argc, argv, &USAGE, print_status);
}
