/* An id isn't unique. Each context of a registry counts from 1, and so does a registry that was set
 * up anew. So a schema is asked for with the record's subject, and a kept one is compared with the
 * registry's before a process uses it:
 *
 *     the registry       nothing is kept     a schema is kept
 *     has the same       –                   it is used
 *     has another one    it is used          the job stops: nobody knows which a record means
 *     has none           a bad record        it is used, with a warning
 *     is away            the job waits       it is used, and compared later
 *
 * Only a schema that compiles is kept. */
#include "job/serde/schema_cache.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_address.h"
#include "job/serde/registry_schema.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    AGAIN_MS = 60000, /* then it asks again for a schema that is missing, or wasn't compared */
    KEPT_MS = 3000,   /* so long it waits for an answer that the ledger has, too */
};

/* Many topics may have the same schema. */
struct compiled_schema {
    struct buffer content;
    struct schema *schema;
    struct compiled_schema *next;
};

struct named_schema {
    struct framing framing;
    char *id; /* `framing` as text */
    char *topic;
    bool is_key;
    struct schema *schema; /* NULL = it can't be used: */
    char *fault;
    bool is_final;    /* the registry isn't asked again */
    int64_t asked_ms; /* CLOCK_MONOTONIC */
};

void schema_cache_deinit(struct schema_cache *schemas)
{
    for (size_t i = 0; i < schemas->count; i++) {
        free(schemas->items[i].id);
        free(schemas->items[i].topic);
        free(schemas->items[i].fault);
    }
    for (struct compiled_schema *item = schemas->compiled, *next; item != NULL; item = next) {
        next = item->next;
        buffer_deinit(&item->content);
        schema_free(item->schema);
        free(item);
    }
    free(schemas->items);
    *schemas = (struct schema_cache){.registry = schemas->registry};
}

/* `schemas` owns the result. NULL: ERR_CONTENT. */
static struct schema *schema_cache_compile(struct schema_cache *schemas,
                                           const struct registry_schema *registered,
                                           struct err *err)
{
    struct compiled_schema made = {.next = schemas->compiled};

    registry_schema_put_content(registered, &made.content);
    for (const struct compiled_schema *item = made.next; item != NULL; item = item->next) {
        if (item->content.size == made.content.size &&
            memcmp(item->content.at, made.content.at, made.content.size) == 0) {
            buffer_deinit(&made.content);
            return item->schema;
        }
    }
    made.schema = registry_schema_compile(registered, err);
    if (made.schema == NULL) {
        buffer_deinit(&made.content);
        return NULL;
    }
    schemas->compiled = mem_zero(sizeof(made));
    *schemas->compiled = made;
    return made.schema;
}

/* ---- rules ----
 *
 * A schema may have rules that Confluent's serializers carry out. Oncesink carries out none.
 * Migration rules don't matter here: they are for readers that want another version. */

struct rule_wanted {
    const char *list; /* domainRules work on fields, encodingRules on all of a record's bytes */
    const char *mode; /* READ or WRITE */
    bool changes;     /* it changes the data; else it is a condition */
};

/* The name of the first such rule that is in force; NULL = there is none. */
static const char *rule_find(const struct registry_schema *registered, struct rule_wanted wanted)
{
    yyjson_val *set = yyjson_obj_get(registry_schema_answer(registered), "ruleSet");
    yyjson_arr_iter rules = yyjson_arr_iter_with(yyjson_obj_get(set, wanted.list));

    for (yyjson_val *rule; (rule = yyjson_arr_iter_next(&rules)) != NULL;) {
        const char *name = yyjson_get_str(yyjson_obj_get(rule, "name"));
        const char *mode = yyjson_get_str(yyjson_obj_get(rule, "mode"));
        bool changes = !yyjson_equals_str(yyjson_obj_get(rule, "kind"), "CONDITION");

        if (changes != wanted.changes || yyjson_is_true(yyjson_obj_get(rule, "disabled"))) {
            continue;
        }
        /* WRITEREAD is both. */
        if (mode == NULL || strstr(mode, wanted.mode) != NULL) {
            return name == NULL ? "" : name;
        }
    }
    return NULL;
}

static bool rules_allow_reading(const struct registry_schema *registered, struct err *err)
{
    const char *rule = rule_find(registered, (struct rule_wanted){"encodingRules", "READ", true});

    return rule == NULL ||
           err_set(err, ERR_CONTENT, 0,
                   "its rule '%s' encodes whole records, and Oncesink doesn't run schema rules",
                   rule);
}

static bool rules_allow_writing(const struct registry_schema *registered, struct err *err)
{
    const char *rule = rule_find(registered, (struct rule_wanted){"domainRules", "WRITE", true});

    if (rule == NULL) {
        rule = rule_find(registered, (struct rule_wanted){"encodingRules", "WRITE", true});
    }
    if (rule != NULL) {
        return err_set(err, ERR_CONTENT, 0,
                       "the rule '%s' of the latest schema encrypts or changes what is written, "
                       "and Oncesink doesn't run schema rules",
                       rule);
    }
    rule = rule_find(registered, (struct rule_wanted){"domainRules", "WRITE", false});
    return rule == NULL ||
           err_set(err, ERR_CONTENT, 0,
                   "the latest schema has the condition rule '%s', and Oncesink doesn't run schema "
                   "rules. Make the job's SQL enforce that condition. Then register the schema "
                   "again, with the rule disabled",
                   rule);
}

/* ---- by name ---- */

/* One search for the schema of a record. */
struct lookup {
    struct schema_cache *schemas;
    bool is_guid;
    char *bare; /* the question without the subject */
    char *key;  /* the usual question; a GUID needs no subject */
    struct patience patience;
    struct registry_schema *kept; /* NULL = none that compiles */
    struct registry_schema *told; /* by the registry now */
};

static bool lookup_recall(struct lookup *lookup, struct err *err)
{
    struct registry *registry = lookup->schemas->registry;
    struct err unusable;

    if (!registry_schema_recall(registry, lookup->key, &lookup->kept, err)) {
        return false;
    }
    /* A kept schema that doesn't compile counts as missing. */
    if (lookup->kept != NULL &&
        schema_cache_compile(lookup->schemas, lookup->kept, &unusable) == NULL) {
        registry_schema_free(lookup->kept);
        lookup->kept = NULL;
    }
    return true;
}

static bool lookup_ask(struct lookup *lookup, struct err *err)
{
    struct registry *registry = lookup->schemas->registry;
    const char *path = lookup->key;

    lookup->told = registry_schema_ask(registry, path, REGISTRY_OPTIONAL, &lookup->patience, err);

    if (lookup->told == NULL && (err->kind != ERR_CONTENT || err->cause == 0)) {
        return false;
    }
    /* Old registries know no GUIDs, and answer as to a wrong path. Which of the two is it? */
    if (lookup->told == NULL && lookup->is_guid) {
        struct err missing = *err;

        if (registry_check(registry, &lookup->patience, err)) {
            *err = missing;
        }
        return false;
    }

    /* Some registries refuse a subject that doesn't have the id, as when subjects are named after
     * records. */
    if (lookup->told == NULL) {
        path = lookup->bare;
        lookup->told = registry_schema_ask(registry, path, REGISTRY_USUAL, &lookup->patience, err);
    }
    return lookup->told != NULL &&
           registry_schema_ask_descriptor(lookup->told, path, &lookup->patience, err);
}

/* ERR_DECISION: the registry has given the id to another schema. */
static bool lookup_compare(const struct lookup *lookup, struct err *err)
{
    struct registry *registry = lookup->schemas->registry;
    char *command;

    if (lookup->kept == NULL || registry_schema_is_same(lookup->kept, lookup->told)) {
        return true;
    }
    command = registry_forget_command(registry);
    err_set(err, ERR_DECISION, 0,
            "the schema registry's schema for %s differs from the schema that the ledger has "
            "stored. The registry may have been recreated. If any unread record was written with "
            "the old schema, restore the registry's old schemas, with their ids. If all unread "
            "records use the new schema, delete the ledger's stored schemas with this command, "
            "then start the job again: %s",
            lookup->key, command);
    free(command);
    return false;
}

/* The schema to read with, which the lookup owns. Sets named->is_final. */
static const struct registry_schema *lookup_decide(struct lookup *lookup,
                                                   struct named_schema *named, struct err *err)
{
    struct schema_cache *schemas = lookup->schemas;

    if (!lookup_recall(lookup, err)) {
        return NULL;
    }
    /* Don't wait for each of many kept schemas. */
    if (lookup->kept != NULL && clock_monotonic_ms() < schemas->away_until_ms) {
        return lookup->kept;
    }
    if (lookup->kept != NULL) {
        lookup->patience.timeout_ms = KEPT_MS;
    }
    if (lookup_ask(lookup, err) && lookup_compare(lookup, err)) {
        named->is_final = true;
        return lookup->told;
    }
    if (lookup->kept != NULL && err->kind == ERR_CONTENT) {
        log_notice("%s; going on with the schema %s that the ledger has kept", err->text,
                   named->id);
        named->is_final = true;
        return lookup->kept;
    }
    if (lookup->kept != NULL && err->kind == ERR_TEMPORARY) {
        if (named->schema == NULL) {
            log_notice("%s; going on with the schemas that the ledger has kept", err->text);
        }
        schemas->away_until_ms = clock_monotonic_ms() + AGAIN_MS;
        wait_over();
        return lookup->kept;
    }
    return NULL;
}

static bool lookup_run(struct lookup *lookup, struct named_schema *named, struct err *err)
{
    const struct registry_schema *found;
    struct schema *schema;
    const char *rule;

    /* Registries have ids of 31 bits, and answer a larger one as they do a wrong path. */
    if (named->framing.id > INT32_MAX) {
        return err_set(err, ERR_CONTENT, 0, "no schema registry has so large an id");
    }
    found = lookup_decide(lookup, named, err);
    if (found == NULL || !rules_allow_reading(found, err)) {
        return false;
    }
    schema = schema_cache_compile(lookup->schemas, found, err);
    if (schema == NULL ||
        (found == lookup->told && !registry_schema_keep(found, lookup->key, err))) {
        return false;
    }
    rule = rule_find(found, (struct rule_wanted){"domainRules", "READ", true});
    if (rule != NULL && lookup->schemas->refuses_rules) {
        err_set(err, ERR_SETTINGS, 0,
                "schema %s of '%s' has the rule '%s', and Oncesink doesn't run schema rules, so "
                "encrypted fields would reach the table still encrypted. To leave these fields "
                "out, name them in output.table.exclude. To store them encrypted, give that "
                "setting an empty value, that is, set: output.table.exclude =",
                named->id, named->topic, rule);
        return err_about(err, named->topic);
    }
    if (rule != NULL && named->schema == NULL) {
        log_notice("schema %s of '%s' has the rule '%s', and Oncesink doesn't run schema rules: "
                   "the job sees the fields as they are in Kafka, encrypted ones too",
                   named->id, named->topic, rule);
    }
    named->schema = schema;
    return true;
}

/* Gives it a schema, or a fault. */
static bool named_learn(struct schema_cache *schemas, struct named_schema *named,
                        const struct patience *patience, struct err *err)
{
    struct lookup lookup = {
        .schemas = schemas, .is_guid = named->framing.is_guid, .patience = *patience};
    char *topic = config_address_encode(named->topic);
    bool ok;

    if (lookup.is_guid) {
        lookup.bare = mem_print("schemas/guids/%s", named->id);
        lookup.key = mem_text(lookup.bare);
    } else {
        lookup.bare = mem_print("schemas/ids/%s", named->id);
        lookup.key =
            mem_print("%s?subject=%s-%s", lookup.bare, topic, named->is_key ? "key" : "value");
    }
    ok = lookup_run(&lookup, named, err);
    named->is_final &= ok;
    if (!ok && err->kind == ERR_CONTENT) {
        free(named->fault);
        named->fault = mem_print("schema %s: %s", named->id, err->text);
        named->schema = NULL;
        ok = true;
    }
    if (ok) {
        named->asked_ms = clock_monotonic_ms();
    }
    registry_schema_free(lookup.kept);
    registry_schema_free(lookup.told);
    free(lookup.key);
    free(lookup.bare);
    free(topic);
    return ok;
}

static struct named_schema *schema_cache_find(struct schema_cache *schemas,
                                              const struct framing *framing, const char *topic,
                                              bool is_key)
{
    size_t *last = is_key ? &schemas->last_key : &schemas->last_value;

    for (size_t i = 0, at = *last; i < schemas->count; i++) {
        struct named_schema *named = &schemas->items[at];

        if (framing_is_same(&named->framing, framing) && named->is_key == is_key &&
            strcmp(named->topic, topic) == 0) {
            *last = at;
            return named;
        }
        at = at + 1 == schemas->count ? 0 : at + 1;
    }
    return NULL;
}

bool schema_cache_named(struct schema_cache *schemas, const struct framing *framing,
                        const char *topic, bool is_key, const struct patience *patience,
                        struct schema **schema_out, const char **id_out, struct err *err)
{
    struct named_schema *found = schema_cache_find(schemas, framing, topic, is_key);

    if (found == NULL && patience == NULL) {
        return err_set(err, ERR_TEMPORARY, 0, "the schema registry must be asked");
    }
    if (found == NULL) {
        struct named_schema named = {.framing = *framing,
                                     .id = mem_zero(FRAMING_NAME_SIZE),
                                     .topic = mem_text(topic),
                                     .is_key = is_key};

        framing_name(framing, named.id);
        if (!named_learn(schemas, &named, patience, err)) {
            free(named.id);
            free(named.topic);
            return false;
        }
        schemas->items = mem_grow(schemas->items, schemas->count + 1, sizeof(*schemas->items));
        found = &schemas->items[schemas->count++];
        *found = named;
    } else if (!found->is_final && patience != NULL &&
               clock_monotonic_ms() - found->asked_ms >= AGAIN_MS &&
               !named_learn(schemas, found, patience, err)) {
        return false;
    }
    *schema_out = found->schema;
    *id_out = found->id;
    return found->schema != NULL || err_set(err, ERR_CONTENT, 0, "%s", found->fault);
}

/* ---- the latest of a subject ---- */

static struct schema *latest_compile(const struct registry_schema *registered, uint32_t *id_out,
                                     struct err *err)
{
    yyjson_val *id = yyjson_obj_get(registry_schema_answer(registered), "id");

    if (!yyjson_is_uint(id) || yyjson_get_uint(id) > INT32_MAX) {
        err_set(err, ERR_CONTENT, 0, "the schema registry returns no id for the latest schema");
        return NULL;
    }
    *id_out = (uint32_t)yyjson_get_uint(id);
    return rules_allow_writing(registered, err) ? registry_schema_compile(registered, err) : NULL;
}

bool schema_cache_latest(struct schema_cache *schemas, const char *subject,
                         const struct patience *patience, struct schema **schema_out,
                         uint32_t *id_out, struct err *err)
{
    char *escaped = config_address_encode(subject);
    char *path = mem_print("subjects/%s/versions/latest", escaped);
    struct patience asking = *patience;
    struct registry_schema *kept = NULL;
    struct registry_schema *told = NULL;
    struct schema *schema = NULL;

    if (!registry_schema_recall(schemas->registry, path, &kept, err)) {
        goto out;
    }
    if (kept != NULL) {
        asking.timeout_ms = KEPT_MS;
    }
    told = registry_schema_ask(schemas->registry, path, REGISTRY_USUAL, &asking, err);
    if (told != NULL) {
        schema = latest_compile(told, id_out, err);
    } else if (kept != NULL && err->kind == ERR_TEMPORARY) {
        log_notice("%s; the job continues with the registry's earlier answer to %s", err->text,
                   path);
        schema = latest_compile(kept, id_out, err);
    }
    if (told != NULL && schema != NULL && !registry_schema_keep(told, path, err)) {
        schema_free(schema);
        schema = NULL;
    }
    if (schema == NULL && err->kind == ERR_CONTENT) {
        char why[ERR_TEXT_MAX];

        snprintf(why, sizeof(why), "%s", err->text);
        err_set(err, ERR_DECISION, 0,
                "'%s' has no schema with which records could be written (%s): register one, then "
                "start again",
                subject, why);
    }
out:
    registry_schema_free(told);
    registry_schema_free(kept);
    free(path);
    free(escaped);
    *schema_out = schema;
    return schema != NULL;
}
