/* Partitioned tables. If each partition has a topic, each is compared with its copy, as any table
 * is. The two roots are equal only if they also have the same partitions, and no event tells of
 * ATTACH, DETACH or DROP. So this file compares the two catalogs:
 *
 *     in the source      in the copy
 *     a partition        a partition             compared, also before its topic exists
 *     a partition        a table of its own      differs: ATTACH
 *     a partition        nothing, and no topic   unproven, if it has rows
 *     a table of its own a partition             differs: DETACH
 *     nothing            a partition with rows   differs: DETACH
 *
 * A partition whose topic would be no input is left out. If the root has the topic, its scan finds
 * these rows. It gets the same statements, since a repair would double or delete a table's rows.
 *
 * To pair the two sides, each partition gets an entry in the list of tables for a while. */
#include "recover/compare/diff_internal.h"

#include "base/count.h"
#include "base/search.h"
#include "base/strbuf.h"
#include "config/config_inputs.h"

#include "before_attach_sql.h"
#include "partitions_sql.h"
#include "table/def/mapping.h"

#include <inttypes.h>

/* A partition, or a root. */
struct partition {
    int64_t id, parent_id;
    bool is_readable;
    const char *schema, *name, *sql_name;
    const char *key;         /* what it is partitioned by; "" = it has the rows itself */
    const char *new_columns; /* that a migration has added, each between slashes */
    const struct partition *parent, *root;
    struct diff_table *table; /* NULL = none */
};

struct partitions {
    struct diff *diff;
    size_t topic_count;                   /* so many of its tables, the first ones, have a topic */
    struct partition *items[TABLE_SIDES]; /* by id */
    size_t counts[TABLE_SIDES];
    struct arena texts;
};

/* ---- the two catalogs ---- */

/* NULL = that table is neither a partition nor partitioned. */
static struct partition *partitions_find(const struct partitions *all, enum table_side side,
                                         int64_t id)
{
    struct search search = {.until = all->counts[side]};

    while (search_next(&search)) {
        search_narrow(&search, all->items[side][search.at].id < id);
    }
    return search.at < all->counts[side] && all->items[side][search.at].id == id
               ? &all->items[side][search.at]
               : NULL;
}

static bool partitions_read(struct partitions *all, enum table_side side, struct err *err)
{
    enum { ID, PARENT, IS_READABLE, FIRST_TEXT };
    struct postgres *postgres = all->diff->servers[side];

    if (!postgres_run(postgres, mem_print("SET LOCAL jit = off; %s", PARTITIONS_SQL), err)) {
        return diff_fail(all->diff, side, err);
    }
    all->counts[side] = (size_t)postgres_row_count(postgres);
    all->items[side] = mem_array(all->counts[side], sizeof(struct partition));
    for (int row = 0; row < (int)all->counts[side]; row++) {
        struct partition *part = &all->items[side][row];
        const char **texts[] = {&part->schema, &part->name, &part->sql_name, &part->key,
                                &part->new_columns};

        part->id = postgres_number(postgres, row, ID);
        part->parent_id = postgres_number(postgres, row, PARENT);
        part->is_readable = postgres_is_true(postgres, row, IS_READABLE);
        for (int i = 0; i < (int)COUNT(texts); i++) {
            const char *text = postgres_text(postgres, row, FIRST_TEXT + i);

            *texts[i] = arena_copy(&all->texts, text, strlen(text));
        }
    }
    for (size_t i = 0; i < all->counts[side]; i++) {
        struct partition *part = &all->items[side][i];

        part->parent = partitions_find(all, side, part->parent_id);
        for (const struct partition *up = part; up != NULL;
             up = partitions_find(all, side, up->parent_id)) {
            part->root = up;
        }
    }
    return true;
}

/* Sets each `table`, which is valid until the list grows. Of several, the first one counts. */
static void partitions_link(struct partitions *all)
{
    for (size_t i = all->diff->count; i-- > 0;) {
        for (enum table_side side = 0; side < TABLE_SIDES; side++) {
            struct diff_table *table = &all->diff->tables[i];
            struct partition *part = partitions_find(all, side, table->relations[side].id);

            if (part != NULL) {
                part->table = table;
            }
        }
    }
}

/* The same table on that side, which is the other one; NULL = it is no partition there. */
static const struct partition *partition_in(const struct partitions *all, enum table_side side,
                                            const struct partition *part)
{
    return part->table == NULL ? NULL : partitions_find(all, side, part->table->relations[side].id);
}

static bool partition_keys_agree(const struct partitions *all, const struct partition *source,
                                 const struct partition *copy, const char *topic)
{
    struct buffer key = {0};
    bool agree;

    strbuf_add(&key, "%.1s", source->key);
    for (const char *at = source->key; (at = strchr(at, '/')) != NULL; at++) {
        char *field = mem_print("%.*s", (int)strcspn(at + 1, "/"), at + 1);
        char *column = mapping_column(
            &(struct mapping_scope){.config = all->diff->config, .topic = topic}, field);

        strbuf_add(&key, "/%s", column);
        free(column);
        free(field);
    }
    agree = strcmp(strbuf_text(&key), copy->key) == 0;
    buffer_deinit(&key);
    return agree;
}

/* Likewise its root, if both roots are partitioned in the same way. */
static const struct partition *partition_root_in(const struct partitions *all, enum table_side side,
                                                 const struct partition *part)
{
    const struct partition *root = partition_in(all, side, part->root);
    const struct partition *source = side == IN_SOURCE ? root : part->root;
    const struct partition *copy = side == IN_COPY ? root : part->root;

    return root != NULL && partition_keys_agree(all, source, copy, part->root->table->topic) ? root
                                                                                             : NULL;
}

/* That side has its root, but there it isn't a part of it. */
static bool partition_is_outside(const struct partitions *all, enum table_side side,
                                 const struct partition *part)
{
    const struct partition *root = partition_root_in(all, side, part);
    const struct partition *same = partition_in(all, side, part);

    return part->parent != NULL && part->table != NULL && root != NULL &&
           (same == NULL || same->root != root->root);
}

/* Adds a table for each partition of that side that has none. */
static bool partitions_list(struct partitions *all, enum table_side side, struct err *err)
{
    struct diff *diff = all->diff;
    const size_t first = diff->count;
    const char **schemas = mem_array(all->counts[side], sizeof(*schemas));

    partitions_link(all);
    for (size_t i = 0; i < all->counts[side]; i++) {
        const struct partition *part = &all->items[side][i];
        const struct partition *source =
            side == IN_SOURCE ? part : partition_root_in(all, IN_SOURCE, part);

        if (part->table == NULL && source != NULL) { /* the copy may have another schema */
            schemas[i] =
                strcmp(part->schema, part->root->schema) == 0 ? source->schema : part->schema;
        }
    }
    for (size_t i = 0; i < all->counts[side]; i++) {
        const struct partition *part = &all->items[side][i];
        char *topic = schemas[i] == NULL ? NULL : diff_topic_of(diff, schemas[i], part->name);

        if (topic != NULL) {
            struct diff_table *table = diff_add_table(diff, topic, schemas[i], part->name);

            free(table->sql_names[side]); /* output.table may give all topics one name */
            table->sql_names[side] = mem_text(part->sql_name);
            free(topic);
        }
    }
    free((void *)schemas);
    if (!diff_list_relations(diff, first, err)) {
        return false;
    }
    partitions_link(all);
    return true;
}

static bool partition_has_topic(const struct partitions *all, const struct partition *part)
{
    return part->table != NULL && part->table < all->diff->tables + all->topic_count;
}

/* The table above it whose topic has its rows; NULL = there is none. */
static struct diff_table *partition_whole(const struct partitions *all,
                                          const struct partition *part)
{
    do {
        part = part->parent;
    } while (part != NULL && !partition_has_topic(all, part));
    return part == NULL ? NULL : part->table;
}

/* The job reads the partition's own topic, or will when there is one. */
static bool partition_is_filled(const struct partitions *all, const struct partition *part)
{
    return partition_has_topic(all, part) ||
           (part->table != NULL && part->key[0] == '\0' && partition_whole(all, part) == NULL &&
            config_inputs_has(all->diff->config, part->table->topic));
}

/* ---- what the events of other partitions tell ---- */

/* A migration changes all partitions, but last year's get no event that would show it. A column
 * must be new in both: the connector may leave an old one out of this partition on purpose. */
static void partition_learn_fields(const struct partition *part, struct source_table *own,
                                   size_t own_count, const struct partition *sibling)
{
    const struct source_table *other = sibling->table->source_table;

    for (size_t i = 0; i < other->count; i++) {
        const struct source_field *field = &other->fields[i];
        const struct source_field *known = source_table_field(own, field->name);
        char *listed = known == NULL ? mem_print("/%s/", field->name) : NULL;

        if (listed != NULL && strstr(part->new_columns, listed) != NULL &&
            (field->is_masked || strstr(sibling->new_columns, listed) != NULL)) {
            own->fields = mem_grow(own->fields, own->count + 1, sizeof(*own->fields));
            own->fields[own->count] = *field;
            own->fields[own->count].labels = NULL;
            own->fields[own->count++].name = mem_text(field->name);
            part->table->has_borrowed_fields |= !field->is_masked;
        } else if (known != NULL && known >= own->fields + own_count) {
            own->fields[known - own->fields].is_masked |= field->is_masked;
        }
        free(listed);
    }
}

static size_t source_count_clear(const struct source_table *source)
{
    size_t count = 0;

    for (size_t i = 0; i < source->count; i++) {
        count += source->fields[i].is_masked ? 0 : 1;
    }
    return count;
}

/* A partition without a topic is taken to be like the one whose events hide the most. */
static void partition_learn(const struct partitions *all, const struct partition *part)
{
    struct diff_table *table = part->table;
    struct source_table *own = source_topics_find(&all->diff->source_topics, table->topic);
    const size_t own_count = own == NULL ? 0 : own->count;

    for (size_t i = 0; i < all->counts[IN_SOURCE]; i++) {
        const struct partition *sibling = &all->items[IN_SOURCE][i];
        const struct source_table *other =
            partition_has_topic(all, sibling) ? sibling->table->source_table : NULL;

        if (sibling == part || sibling->root != part->root || other == NULL) {
            continue;
        }
        if (own != NULL && own->has_schema == other->has_schema && part->new_columns[0] != '\0') {
            partition_learn_fields(part, own, own_count, sibling);
        } else if (!partition_has_topic(all, part) &&
                   (table->source_table == NULL ||
                    source_count_clear(other) < source_count_clear(table->source_table))) {
            table->source_table = other;
            table->has_borrowed_fields = true;
        }
    }
}

/* ---- ATTACH and DETACH ---- */

/* Takes a query that may wait for a table's lock, and adds the two texts of its one row. */
static bool partitions_ask(const struct partitions *all, enum table_side side, char *sql,
                           struct strlist *answers, struct err *err)
{
    struct postgres *postgres = all->diff->servers[side];
    bool ok = side_scan_begin(postgres, false, err) && postgres_run(postgres, mem_text(sql), err);

    free(sql);
    for (int column = 0; ok && column < 2; column++) {
        strlist_add(answers, mem_text(postgres_text(postgres, 0, column)));
    }
    ok = ok && postgres_run(postgres, mem_text("COMMIT"), err);
    if (!ok) {
        diff_wrap_error(side, err);
    }
    return ok;
}

#define BOUND_SQL                                                                                  \
    "SELECT pg_get_expr(relpartbound, 0), pg_get_partkeydef(id) FROM (SELECT %" PRId64 "::oid)"    \
    " asked (id) LEFT JOIN pg_class ON oid = id"

/* Adds the source's PARTITION BY clause, with the copy's columns. PostgreSQL prints keywords in
 * capitals, and quotes each name that has one. */
static void partition_add_key(const struct config *config, const char *topic, const char *key,
                              struct buffer *sql)
{
    const char *last = ""; /* the token before */

    for (const char *at = key, *end; *at != '\0'; at = end) {
        struct buffer field = {0};
        char *column;

        end = at + strspn(at, "abcdefghijklmnopqrstuvwxyz_0123456789");
        strbuf_add(&field, "%.*s", (int)(end - at), at);
        while ((*at == '"' || *at == '\'') && *end == *at) { /* two quotes stand for one */
            const char *from = end == at ? at + 1 : end;

            end = strchrnul(end + 1, *at);
            strbuf_add(&field, "%.*s", (int)(end - from), from);
            end += *end != '\0';
        }
        end += end == at;
        column = mapping_column(&(struct mapping_scope){.config = config, .topic = topic},
                                strbuf_text(&field));
        /* A string, a function, a type and a collation keep their names. */
        if (*at == '\'' || *end == '(' || *last == ':' || *last == '.' || *end == '.' ||
            (at - key >= 8 && strncmp(at - 8, "COLLATE ", 8) == 0) ||
            strcmp(column, strbuf_text(&field)) == 0) {
            strbuf_add(sql, "%.*s", (int)(end - at), at);
        } else {
            char *quoted = strbuf_quote(column, '"');

            strbuf_add(sql, "%s", quoted);
            free(quoted);
        }
        last = at;
        free(column);
        buffer_deinit(&field);
    }
}

/* Adds what makes the source's partition one of the copy, too; first for the tables above it. */
static bool partition_add_attach(const struct partitions *all, const struct partition *part,
                                 struct buffer *sql, struct err *err)
{
    enum { BOUND, KEY, NAME, STATEMENTS };
    const struct partition *copy = partition_in(all, IN_COPY, part);
    const struct partition *parent = partition_in(all, IN_COPY, part->parent);
    const int64_t id = part->table->relations[IN_COPY].id;
    const char *parent_name = part->parent->sql_name;
    struct strlist answers = {0};
    char ids[2 * sizeof("4294967295, ")];
    bool ok = true;

    if (part->parent->table != NULL) {
        parent_name = parent != NULL ? parent->sql_name : part->parent->table->sql_names[IN_COPY];
    }
    if (partition_is_outside(all, IN_COPY, part->parent)) {
        ok = partition_add_attach(all, part->parent, sql, err);
    }
    if (!ok || (copy != NULL && parent != NULL && copy->parent == parent)) {
        return ok;
    }
    snprintf(ids, sizeof(ids), "%u, %u", (unsigned)part->root->table->relations[IN_COPY].id,
             (unsigned)id);
    ok = partitions_ask(all, IN_SOURCE, mem_print(BOUND_SQL, part->id), &answers, err) &&
         (id == 0 || partitions_ask(all, IN_COPY, postgres_query(BEFORE_ATTACH_SQL, ":ids", ids),
                                    &answers, err));
    if (ok && id == 0) {
        strbuf_add(sql, "CREATE TABLE IF NOT EXISTS %s PARTITION OF %s %s PARTITION BY ",
                   part->table->sql_names[IN_COPY], parent_name, answers.items[BOUND]);
        partition_add_key(all->diff->config, part->root->table->topic, answers.items[KEY], sql);
        strbuf_add(sql, "; ");
    } else if (ok) {
        strbuf_add(sql, "%sALTER TABLE %s ATTACH PARTITION %s %s; ", answers.items[STATEMENTS],
                   parent_name, answers.items[NAME], answers.items[BOUND]);
    }
    strlist_deinit(&answers);
    return ok;
}

/* Adds nothing for an empty partition that the source lacks: it may wait for next month's rows. */
static bool partition_add_detach(const struct partitions *all, const struct partition *part,
                                 struct buffer *sql, struct err *err)
{
    struct strlist answers = {0};
    bool is_due = part->table->relations[IN_SOURCE].id != 0;
    bool ok = true;

    if (!is_due && !part->is_readable) {
        part->table->is_chosen = true; /* and unproven, since the source has no such table */
    } else if (!is_due) {
        ok = partitions_ask(all, IN_COPY, mem_print("SELECT EXISTS (TABLE %s), ''", part->sql_name),
                            &answers, err);
        is_due = ok && answers.items[0][0] == 't';
    }
    /* The source may have detached a whole branch. */
    while (part->parent->table != NULL && partition_is_outside(all, IN_SOURCE, part->parent) &&
           part->parent->table->relations[IN_SOURCE].id != 0) {
        part = part->parent;
        assert(part->parent != NULL);
    }
    if (is_due) {
        strbuf_add(sql, "ALTER TABLE %s DETACH PARTITION %s; ", part->parent->sql_name,
                   part->sql_name);
    }
    strlist_deinit(&answers);
    return ok;
}

/* For a partition of that side that is none of the other side. */
static bool partition_advise(const struct partitions *all, enum table_side side,
                             const struct partition *part, struct err *err)
{
    static const char *const REASONS[TABLE_SIDES] = {"it is a partition only in the copy",
                                                     "it is a partition only in the source"};
    const bool is_filled = partition_is_filled(all, part);
    const struct relation *relations = part->table->relations;
    /* A copy that the root's topic fills may have partitions of its own. */
    struct diff_table *whole = relations[IN_SOURCE].id == 0 ? NULL : partition_whole(all, part);
    struct diff_table *table = is_filled ? part->table : whole;
    struct buffer sql = {0};
    bool ok;

    if (table == NULL || relations[IN_COPY].id == 0 || !relations[IN_COPY].is_table) {
        return true;
    }
    ok = side == IN_SOURCE ? partition_add_attach(all, part, &sql, &table->err)
                           : partition_add_detach(all, part, &sql, &table->err);
    if (ok && sql.size > 0 && strstr(strbuf_text(&table->placement), sql.at) == NULL) {
        strbuf_add(&table->placement, "%s", sql.at);
    }
    if (ok && sql.size > 0 && is_filled) {
        table->refusal = REASONS[side];
        strbuf_list(&table->differs, "; ", "%s", REASONS[side]);
    }
    if (whole != NULL) {
        whole->refusal = "one of its partitions is a table of its own on the other side";
    }
    if (!ok) {
        table->not_compared = "see the error";
    }
    table->is_chosen |= !ok || sql.size > 0;
    buffer_deinit(&sql);
    return ok || diff_give_up(all->diff, table, err);
}

/* ---- all tables ---- */

/* For a partition that the other side lacks. With an empty key, it has the rows itself. */
static bool partition_needs_advice(const struct partitions *all, const struct partition *part)
{
    return part->key[0] == '\0' || partition_has_topic(all, part);
}

static bool partition_compare_in_copy(const struct partitions *all, const struct partition *part,
                                      struct err *err)
{
    if (!partition_is_outside(all, IN_SOURCE, part)) {
        return true;
    }
    assert(part->parent != NULL);
    for (const struct partition *up = part->parent; up != NULL; up = up->parent) {
        if (up->table != NULL) {
            strlist_add(&part->table->ancestors, mem_text(up->table->name));
        }
    }
    return !partition_needs_advice(all, part) || partition_advise(all, IN_COPY, part, err);
}

static bool partition_compare_in_source(const struct partitions *all, const struct partition *part,
                                        struct err *err)
{
    const bool is_outside = partition_is_outside(all, IN_COPY, part);
    struct diff_table *table = part->table;

    for (const struct partition *up = part->parent; up != NULL; up = up->parent) {
        strlist_add(&table->ancestors, mem_print("%s.%s", up->schema, up->name));
    }
    if (partition_is_filled(all, part)) {
        const struct partition *copy = partition_in(all, IN_COPY, part);
        const bool is_in_both = copy != NULL && copy->parent != NULL;

        partition_learn(all, part);
        if (table->source_table != NULL && is_in_both && copy->is_readable && part->is_readable) {
            table->is_chosen = true;
        }
    }
    if (is_outside && partition_needs_advice(all, part) &&
        !partition_advise(all, IN_SOURCE, part, err)) {
        return false;
    }
    if (table->is_chosen || !partition_is_filled(all, part)) {
        return true;
    }
    table->is_chosen = !part->is_readable;
    return diff_choose_other(all->diff, table, err);
}

static bool partitions_compare(const struct partitions *all, enum table_side side, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < all->counts[side]; i++) {
        const struct partition *part = &all->items[side][i];

        if (part->table != NULL) {
            ok = side == IN_COPY ? partition_compare_in_copy(all, part, err)
                                 : partition_compare_in_source(all, part, err);
        }
    }
    return ok;
}

bool diff_list_partitions(struct diff *diff, struct err *err)
{
    struct partitions all = {.diff = diff, .topic_count = diff->count};
    bool ok = partitions_read(&all, IN_SOURCE, err);

    if (ok && all.counts[IN_SOURCE] > 0) {
        ok = partitions_read(&all, IN_COPY, err) && partitions_list(&all, IN_SOURCE, err) &&
             partitions_list(&all, IN_COPY, err);
    }
    ok = ok && partitions_compare(&all, IN_COPY, err) && partitions_compare(&all, IN_SOURCE, err);
    diff_keep_chosen(diff, all.topic_count);
    free(all.items[IN_COPY]);
    free(all.items[IN_SOURCE]);
    arena_free(&all.texts);
    return ok;
}
