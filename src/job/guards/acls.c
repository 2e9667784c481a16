/* Whether the job's user may do what the job will do.
 *
 * A missing right on an input, and Write on an output, show at the first request. Read on an
 * output is needed only when a batch has to be read back, after a crash: without this check a job
 * would run for months and then not start again. All that is lacking is told at once. */
#include "job/guards/acls.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "config/config_tools.h"
#include "job/core/keeper.h"
#include "job/core/topics.h"

#include <stdlib.h>

struct lacking {
    size_t count;
    struct buffer text;     /* "Read on topic 'a', Write on topic 'b'" */
    struct buffer commands; /* that grant it, as one line for a shell */
    bool unknown;           /* brokers haven't told of every topic */
};

static void acls_add(const struct topics *topics, enum side side, const char *operation,
                     const char *topic, struct lacking *lacking)
{
    strbuf_list(&lacking->text, ", ", "%s on topic '%s'", operation, topic);
    strbuf_list(&lacking->commands, " && ", "%s",
                config_tools_grant(topics->config, side, operation, "topic", topic).text);
    lacking->count++;
}

/* True: nothing is lacking, as far as is known. */
static bool acls_look(const struct topics *topics, enum side side, const char *topic,
                      struct lacking *lacking)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, side, topic);
    bool reads = side == SIDE_INPUTS || topics->keeper->reads_outputs;
    size_t before = lacking->count;

    if (info == NULL || !info->rights_known) {
        lacking->unknown = true;
        return true;
    }
    if (reads && !info->may_read) {
        acls_add(topics, side, "Read", topic, lacking);
    }
    if (side == SIDE_OUTPUTS && !info->may_write) {
        acls_add(topics, side, "Write", topic, lacking);
    }
    return lacking->count == before;
}

static bool acls_refuse(const struct lacking *lacking, struct err *err)
{
    return err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                   "the job's user lacks ACLs: %s. To grant them: %s", lacking->text.at,
                   lacking->commands.at);
}

/* Looks at `count` inputs of the definition in force that aren't paused, and at their outputs. If
 * some have all that they need, `err` is about the first one that doesn't: the job can go on
 * without it. */
static bool acls_judge(const struct topics *topics, size_t first, size_t count, bool *unknown_out,
                       struct err *err)
{
    const struct definition *definition = topics_definition_in_force(topics);
    enum { UNSEEN, FINE, LACKING } *outputs = mem_array(definition->output_count, sizeof(*outputs));
    struct lacking lacking = {0};
    bool is_any_fine = false;

    for (size_t i = first; i < first + count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        bool was_fine = lacking.count == 0;
        bool is_fine;

        if (topics_is_paused(topics, input->topic)) {
            continue;
        }
        is_fine = acls_look(topics, SIDE_INPUTS, input->topic, &lacking);
        if (topic_sides_find(&topics->metadata, SIDE_OUTPUTS, input->error_topic) != NULL) {
            is_fine = acls_look(topics, SIDE_OUTPUTS, input->error_topic, &lacking) && is_fine;
        }
        if (input->output != DEFINITION_SQL) {
            if (outputs[input->output] == UNSEEN) {
                const char *output = definition->outputs[input->output].topic;

                outputs[input->output] =
                    acls_look(topics, SIDE_OUTPUTS, output, &lacking) ? FINE : LACKING;
            }
            is_fine = is_fine && outputs[input->output] == FINE;
            is_any_fine = is_any_fine || is_fine;
        }
        if (was_fine && !is_fine) {
            acls_refuse(&lacking, err);
            err_about(err, input->topic);
        }
    }
    bool needs_all_outputs =
        !job_kind_of(definition)->pairs_topics && count == definition->input_count;
    for (size_t i = 0; needs_all_outputs && i < definition->output_count; i++) {
        acls_look(topics, SIDE_OUTPUTS, definition->outputs[i].topic, &lacking);
    }
    if (lacking.count > 0 && !is_any_fine) {
        acls_refuse(&lacking, err);
    }
    *unknown_out = lacking.unknown;
    free(outputs);
    buffer_deinit(&lacking.text);
    buffer_deinit(&lacking.commands);
    return lacking.count == 0;
}

bool acls_check_input(const struct topics *topics, size_t input, struct err *err)
{
    bool unknown;

    return acls_judge(topics, input, 1, &unknown, err) ||
           err_about(err, topics_definition_in_force(topics)->inputs[input].topic);
}

void acls_ask(struct topics *topics)
{
    if (topic_sides_step(&topics->metadata, 0)) {
        topic_sides_ask_ids(&topics->metadata);
    }
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
}

bool acls_check(struct topics *topics, struct err *err)
{
    size_t count = topics_definition_in_force(topics)->input_count;
    bool unknown;
    bool ok = acls_judge(topics, 0, count, &unknown, err);

    topics->access_judged = ok && !unknown;
    return ok;
}

bool acls_check_again(struct topics *topics, struct err *err)
{
    acls_ask(topics);
    return acls_check(topics, err);
}
