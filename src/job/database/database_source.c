/* With source.database: keeps oncesink_source and the ledger's descriptions equal. The table gets a
 * description before the rows of its batch, in a transaction of its own. The ledger gets what other
 * members have learned, or this one before it lost its ledger. */
#include "job/database/database_internal.h"

#include "postgres/postgres_source.h"

static bool source_publish_topic(struct database *database, struct topic_target *topic,
                                 struct source_topics *found, struct err *err)
{
    const struct job *job = database->job;
    char *json;
    bool ok =
        output_table_merge_source(job->pipeline->table, topic,
                                  source_topics_find(found, topic->topic),
                                  clock_wall_ms(&job->runtime.clock), &json, err) &&
        (json == NULL || postgres_source_put(database->postgres, job->runtime.config->job_name,
                                             topic->topic, topic->target->name, json, err));

    free(json);
    return ok;
}

bool database_publish_sources(struct database *database, struct err *err)
{
    const struct config *config = database->job->runtime.config;
    const struct targets *targets = output_table_targets(database->job->pipeline->table);
    struct source_topics found = {0};
    bool is_due = false;
    bool ok;

    for (size_t i = 0; targets != NULL && i < targets->topic_count; i++) {
        is_due |= !targets->topics[i]->is_published;
    }
    if (config->source_database == NULL || !is_due) {
        return true;
    }
    ok = postgres_source_begin(database->postgres, config->job_name, err) &&
         postgres_source_read(database->postgres, config->job_name, &found, err);
    for (size_t i = 0; ok && i < targets->topic_count; i++) {
        struct topic_target *topic = targets->topics[i]; /* a wait may add the next batch's */

        ok = topic->is_published || source_publish_topic(database, topic, &found, err);
        topic->is_published = true; /* after a failure the caller unpublishes all */
    }
    ok = ok && postgres_run(database->postgres, mem_text("COMMIT"), err);
    source_topics_deinit(&found);
    return ok;
}
