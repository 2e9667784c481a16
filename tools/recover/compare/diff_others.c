/* The source's tables that have no topic. Most are none of the job's business. But if the job would
 * read a table's topic, then the copy is expected to have that table's rows. */
#include "recover/compare/diff_internal.h"

#include "base/strbuf.h"
#include "config/config_inputs.h"

#include <ctype.h>

/* Debezium writes _ for each UTF-16 unit that a topic's name can't have. The caller frees it. */
static char *topic_spelling(const char *name)
{
    struct buffer spelled = {0};

    strbuf_add(&spelled, "%s", "");
    for (const unsigned char *at = (const unsigned char *)name; *at != '\0'; at++) {
        if (*at < 0x80) {
            strbuf_add(&spelled, "%c", isalnum(*at) || *at == '.' || *at == '-' ? *at : '_');
        } else if (*at >= 0xc0) {
            strbuf_add(&spelled, "%s", *at >= 0xf0 ? "__" : "_");
        }
    }
    return strbuf_take(&spelled);
}

/* The topic with `name` in place of `ending`; NULL = it has another ending. */
static char *topic_replace_ending(const char *topic, const char *ending, const char *name)
{
    char *from = topic_spelling(ending);
    char *to = topic_spelling(name);
    int kept = (int)strlen(topic) - (int)strlen(from);
    char *result = NULL;

    if (kept >= 0 && strcmp(topic + kept, from) == 0) {
        result = mem_print("%.*s%s", kept, topic, to);
    }
    free(from);
    free(to);
    return result;
}

char *diff_topic_of(const struct diff *diff, const char *schema, const char *table)
{
    char *name = mem_print("%s.%s", schema, table);
    size_t schema_size = strlen(schema) + 1;
    struct strlist tried = {0}; /* most tables give the same topic, and a pattern is slow */
    char *found = NULL;

    for (size_t i = 0; found == NULL && i < diff->count; i++) {
        const struct diff_table *known = &diff->tables[i];
        char *topic = topic_replace_ending(known->topic, known->name, name);

        /* A transform may have dropped the schema. */
        if (topic == NULL && strncmp(known->name, name, schema_size) == 0) {
            topic = topic_replace_ending(known->topic, known->name + schema_size, table);
        }
        if (topic == NULL || known->has_unknown_topic || strlist_has(&tried, topic)) {
            free(topic);
        } else if (config_inputs_has(diff->config, topic)) {
            found = topic;
        } else {
            strlist_add(&tried, topic);
        }
    }
    if (found == NULL && tried.count > 0) {
        found = mem_text(tried.items[0]);
    }
    strlist_deinit(&tried);
    free(name);
    return found;
}

/* *has_rows_out: also if the table can't be read. That is no error, since the job doesn't fill
 * it. */
static bool table_ask_rows(struct diff *diff, const struct diff_table *table, enum table_side side,
                           bool *has_rows_out, struct err *err)
{
    const struct relation *relation = &table->relations[side];
    struct err unread;

    *has_rows_out = relation->id != 0;
    if (relation->id == 0 ||
        diff_reader(diff, side)->has_rows(diff, table, side, has_rows_out, &unread)) {
        return true;
    }
    diff_disconnect(diff);
    return diff_reach(diff, err);
}

bool diff_choose_other(struct diff *diff, struct diff_table *table, struct err *err)
{
    table->source_table = NULL;
    table->not_compared =
        table->has_unknown_topic
            ? "it has no topic, and the job's topics don't tell what that would be called. Let "
              "Debezium capture it, or put SCHEMA.TABLE into input.topics.exclude"
            : "it has no topic. Let Debezium capture it, or put its topic's name into "
              "input.topics.exclude";
    for (enum table_side side = 0; !table->is_chosen && side < TABLE_SIDES; side++) {
        if (!table_ask_rows(diff, table, side, &table->is_chosen, err)) {
            return false;
        }
    }
    return true;
}

/* Any pattern may choose a topic whose name is unknown. Only input.topics.exclude can deny that,
 * and there the table's name stands for it. */
static bool topic_may_be_input(const struct config *config, const char *table)
{
    char any[] = "^.*";
    char *patterns[] = {any};
    struct config widest = *config;

    widest.input_patterns = (struct strlist){.items = patterns, .count = 1};
    return config->input_patterns.count > 0 && config_inputs_has(&widest, table);
}

static void diff_add_other(struct diff *diff, const char *schema, const char *name)
{
    char *topic = diff_topic_of(diff, schema, name);
    bool is_unknown = topic == NULL;

    if (is_unknown) {
        char *whole = mem_print("%s.%s", schema, name);

        topic = topic_spelling(whole);
        free(whole);
    }
    if (is_unknown ? topic_may_be_input(diff->config, topic)
                   : config_inputs_has(diff->config, topic)) {
        struct diff_table *table = diff_add_table(diff, topic, schema, name);

        table->has_unknown_topic = is_unknown;
        table->signature = mem_text("");
    }
    free(topic);
}

bool diff_list_others(struct diff *diff, struct strlist *names, struct err *err)
{
    struct other_tables others = {.ordinary = names};
    const size_t first = diff->count;
    bool ok = diff_reach(diff, err) &&
              (diff->kind->list_others(diff, &others, err) || diff_fail(diff, IN_SOURCE, err));

    for (size_t i = 0; ok && i < others.names.count; i++) {
        diff_add_other(diff, others.schemas.items[i], others.names.items[i]);
    }
    ok = ok && diff_list_relations(diff, first, err);
    for (size_t i = first; ok && i < diff->count; i++) {
        ok = diff_choose_other(diff, &diff->tables[i], err);
    }
    diff_keep_chosen(diff, first);
    other_tables_deinit(&others);
    return ok;
}
