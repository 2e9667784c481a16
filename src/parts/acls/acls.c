/* Whether the job's user may do what the job will do.
 *
 * A missing right on an input, and Write on an output, show at the first request. Read on an
 * output is needed only when a batch has to be read back, after a crash: without this check a job
 * would run for months and then not start again. All that is missing is told at once. */
#include "parts/acls/acls.h"

#include "base/mem.h"
#include "config/config_tools.h"
#include "parts/held/held.h"

#include <stdlib.h>

struct missing {
    bool told;      /* the brokers have answered for every topic */
    char *text;     /* "Read on topic 'a', Write on topic 'b'"; NULL = nothing is missing */
    char *commands; /* that grant it, as one line for a shell */
};

/* Takes `more`. */
static void append(char **list, const char *between, char *more)
{
    char *before = *list;

    *list = before == NULL ? more : mem_print("%s%s%s", before, between, more);
    if (before != NULL) {
        free(before);
        free(more);
    }
}

static void miss(const struct topics *topics, struct missing *missing, enum side side,
                 const char *operation, const char *topic)
{
    append(&missing->text, ", ", mem_print("%s on topic '%s'", operation, topic));
    append(&missing->commands, " && ",
           config_tools_grant(topics->runtime->config, side, operation, "topic", topic));
}

static void look_at(const struct topics *topics, enum side side, const char *topic, bool read,
                    struct missing *missing)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, side, topic);

    if (info == NULL || !info->rights_known) {
        missing->told = false;
        return;
    }
    if (read && !info->may_read) {
        miss(topics, missing, side, "Read", topic);
    }
    if (side == SIDE_OUTPUTS && !info->may_write) {
        miss(topics, missing, side, "Write", topic);
    }
}

static bool reads_back(const struct definition *definition)
{
    return definition->delivery == DELIVERY_IDEMPOTENT;
}

static void look_at_input(const struct topics *topics, const struct definition *definition,
                          const struct definition_input *input, struct missing *missing)
{
    look_at(topics, SIDE_INPUTS, input->topic, true, missing);
    if (topic_sides_find(&topics->metadata, SIDE_OUTPUTS, input->error_topic) != NULL) {
        look_at(topics, SIDE_OUTPUTS, input->error_topic, reads_back(definition),
                missing); /* it is used */
    }
}

static void look_at_output(const struct topics *topics, const struct definition *definition,
                           uint32_t output, struct missing *missing)
{
    look_at(topics, SIDE_OUTPUTS, definition->outputs[output].topic, reads_back(definition),
            missing);
}

static void forget(struct missing *missing)
{
    free(missing->text);
    free(missing->commands);
    *missing = (struct missing){.told = true};
}

/* What is missing for all inputs that don't stand still. */
static void look_at_all(const struct topics *topics, const struct definition *definition,
                        struct missing *missing)
{
    bool *needed = mem_array(definition->output_count, sizeof(*needed));

    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];

        if (!topics_is_held(topics, input->topic)) {
            look_at_input(topics, definition, input, missing);
            if (input->output != DEFINITION_SQL) {
                needed[input->output] = true;
            }
        }
    }
    for (uint32_t i = 0; i < definition->output_count; i++) {
        if (needed[i] || definition_is_sql(definition)) {
            look_at_output(topics, definition, i, missing);
        }
    }
    free(needed);
}

static bool refuse(const struct missing *missing, struct err *err)
{
    return err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                   "the job's user lacks ACLs: %s. To grant them: %s", missing->text,
                   missing->commands);
}

bool topics_acls_check_input(const struct topics *topics, size_t input, struct err *err)
{
    const struct definition *definition = topics_definition_in_force(topics);
    const struct definition_input *its = &definition->inputs[input];
    struct missing missing = {.told = true};
    bool fine;

    look_at_input(topics, definition, its, &missing);
    if (its->output != DEFINITION_SQL) {
        look_at_output(topics, definition, its->output, &missing);
    }
    fine = missing.text == NULL;
    if (!fine) {
        refuse(&missing, err);
        err_about(err, its->topic);
    }
    forget(&missing);
    return fine;
}

/* Some inputs have all that they need, and others don't; `err` is about the first of these. */
static bool can_do_without(const struct topics *topics, const struct definition *definition,
                           struct err *err)
{
    bool is_any_fine = false;
    bool is_any_lacking = false;

    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        struct err its;

        if (topics_is_held(topics, input->topic) || input->output == DEFINITION_SQL) {
            continue;
        }
        if (topics_acls_check_input(topics, i, &its)) {
            is_any_fine = true;
        } else if (!is_any_lacking) {
            is_any_lacking = true;
            *err = its;
        }
    }
    return is_any_fine && is_any_lacking;
}

static bool judge(struct topics *topics, struct err *err)
{
    const struct definition *definition = topics_definition_in_force(topics);
    struct missing missing = {.told = true};
    bool fine;

    look_at_all(topics, definition, &missing);
    fine = missing.text == NULL;
    topics->access_judged |= missing.told && fine;
    if (!fine && !can_do_without(topics, definition, err)) {
        refuse(&missing, err);
    }
    forget(&missing);
    return fine;
}

void topics_acls_ask(struct topics *topics)
{
    if (topic_sides_step(&topics->metadata, 0)) {
        topic_sides_ask_ids(&topics->metadata);
    }
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
}

bool topics_acls_check(struct topics *topics, struct err *err)
{
    return topics->access_judged || judge(topics, err);
}

bool topics_acls_check_again(struct topics *topics, struct err *err)
{
    topics_acls_ask(topics);
    return judge(topics, err);
}
