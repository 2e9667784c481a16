#include "table/target/drift.h"

#include "base/err.h"
#include "base/strbuf.h"
#include "base/strlist.h"
#include "base/text.h"
#include "table/row/field_map.h"

#include <yyjson.h>

enum { NAMES_SHOWN = 200 }; /* bytes of them in a sign */

void drift_deinit(struct drift *drift)
{
    drift_reset(drift, NULL);
    strlist_deinit(&drift->new_fields);
}

/* `new_fields` stays: the run that has added these columns is rolled back and repeated. */
void drift_reset(struct drift *drift, const char *json)
{
    source_table_deinit(&drift->source);
    strlist_deinit(&drift->signs);
    *drift = (struct drift){.map = drift->map, .new_fields = drift->new_fields};
    if (json != NULL && !source_table_read(json, &drift->source)) {
        drift->source = (struct source_table){0};
    }
}

/* ---- what an event tells ---- */

static int64_t number_or(int64_t number, int64_t otherwise)
{
    return number > 0 ? number : otherwise;
}

/* A repeated event is a later record, so the record's own time and offset are the second choice. */
static struct source_position origin_position(const struct change_source *origin,
                                              const struct change *change)
{
    return (struct source_position){
        .time_ms = number_or(origin->position.at.time_ms, change->record->timestamp_ms),
        .order = number_or(origin->position.at.order, change->record->offset)};
}

/* jsonb refuses invalid UTF-8. */
static const char *valid_or_empty(const char *text)
{
    return text != NULL && text_valid(text, strlen(text)) == strlen(text) ? text : "";
}

static bool name_differs(const char *name, const char *now)
{
    return now != NULL && strcmp(name, now) != 0 && source_names_differ(name, valid_or_empty(now));
}

static uint64_t shape_add(uint64_t shape, const struct change_part *part, uintptr_t schema)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(part->json);

    if (part->type != NULL) {
        return bytes_fnv(shape, (struct bytes){.at = (char *)&schema, .size = sizeof(schema)});
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        shape = bytes_fnv(shape, (struct bytes){.at = change_json_name(name),
                                                .size = (int64_t)yyjson_get_len(name) + 1});
    }
    return shape + 1;
}

/* Events of one shape have the same key and fields. */
static uint64_t shape_of(const struct change *change, const struct change_part *row)
{
    return shape_add(shape_add(BYTES_FNV_FIRST, &change->key, change->key_schema), row,
                     change->value_schema);
}

/* `type`: NULL = it has no schema. */
static void source_add_field(struct source_table *source, const char *name,
                             const struct field_type *type)
{
    static const struct field_type UNKNOWN = {0};
    const struct field_type *whole = type != NULL ? type : &UNKNOWN;
    const struct field_type *item = whole->kind == FIELD_LIST ? field_type_item(whole) : NULL;
    const struct field_type *each = item != NULL ? item : whole;

    if (valid_or_empty(name)[0] == '\0' || strcmp(name, CHANGE_DELETED_FIELD) == 0) {
        return;
    }
    source->fields = mem_grow(source->fields, source->count + 1, sizeof(*source->fields));
    source->fields[source->count++] = (struct source_field){
        .name = mem_text(name),
        .kind = each->kind,
        .is_list = item != NULL,
        .digits = each->digits,
        .precision = each->precision,
        .is_required = whole->is_required,
        .is_masked = whole->is_masked || each->is_masked,
        .has_default = whole->has_default,
        .labels = each->labels != NULL ? mem_text(valid_or_empty(each->labels)) : NULL,
    };
}

static struct source_table source_of_event(const struct change *change,
                                           const struct change_part *row,
                                           const struct change_source *origin)
{
    struct bytes name = change_connector_name(change);
    char *connector = name.size > 0 ? mem_print("%.*s", (int)name.size, name.at) : NULL;
    struct source_table source = {
        .connector = mem_text(valid_or_empty(connector)),
        .db = mem_text(valid_or_empty(origin->db)),
        .schema = mem_text(valid_or_empty(origin->schema)),
        .table = mem_text(valid_or_empty(origin->table)),
        .prefix = mem_text(valid_or_empty(origin->prefix)),
        .has_schema = row->type != NULL,
        .shows_masks = row->type != NULL && row->type->shows_masks,
    };
    yyjson_obj_iter key = yyjson_obj_iter_with(change->key.json);
    yyjson_obj_iter fields = yyjson_obj_iter_with(row->type == NULL ? row->json : NULL);

    free(connector);
    for (yyjson_val *each; (each = yyjson_obj_iter_next(&key)) != NULL;) {
        strlist_add(&source.key, mem_text(valid_or_empty(change_json_name(each))));
    }
    for (yyjson_val *each; (each = yyjson_obj_iter_next(&fields)) != NULL;) {
        source_add_field(&source, change_json_name(each), NULL);
    }
    for (size_t i = 0; row->type != NULL && i < row->type->count; i++) {
        source_add_field(&source, row->type->members[i].name, &row->type->members[i]);
    }
    return source;
}

/* ---- signs ---- */

static void names_add(struct buffer *names, const char *name)
{
    if (names->size < NAMES_SHOWN) {
        strbuf_list(names, ", ", "%.*s", err_fit(name, NAMES_SHOWN), name);
    }
}

static void names_add_field(struct buffer *names, const struct drift *drift, const char *name)
{
    if (!field_map_excludes(drift->map, name)) {
        names_add(names, name);
    }
}

/* No sign if there are no names. Frees them. */
static void drift_add_sign(struct drift *drift, const char *what, struct buffer *names,
                           const char *effect)
{
    if (names->size > 0) {
        strlist_add(&drift->signs, mem_print("%s: %s. %s", what, names->at, effect));
    }
    buffer_deinit(names);
}

static void drift_add_new_fields(struct drift *drift, struct buffer *names)
{
    drift_add_sign(drift, "new fields are required, or have a default", names,
                   "The source's older rows have values there, which the copy's may lack");
}

/* An enum that only gains labels keeps its rows. One that loses a label has renamed it. */
static bool labels_are_kept(const char *old, const char *now)
{
    char *all = mem_print(",%s,", now);
    bool are_kept = true;

    for (const char *at = old; are_kept && *at != '\0';) {
        size_t size = strcspn(at, ",");
        char *label = mem_print(",%.*s,", (int)size, at);

        are_kept = strstr(all, label) != NULL;
        at += size + (at[size] == ',');
        free(label);
    }
    free(all);
    return are_kept;
}

static bool field_is_retyped(const struct source_field *old, const struct source_field *now)
{
    if (old->kind == FIELD_ANY || now->kind == FIELD_ANY) {
        return false;
    }
    if (old->labels != NULL && now->labels != NULL && !labels_are_kept(old->labels, now->labels)) {
        return true;
    }
    return old->kind != now->kind || old->is_list != now->is_list || old->digits != now->digits ||
           old->precision != now->precision;
}

/* The new type holds each old value, so the source has hardly changed one. An integer that becomes
 * a decimal doesn't count: cents often become units that way. */
static bool field_is_widened(const struct source_field *old, const struct source_field *now)
{
    if (old->is_list != now->is_list) {
        return false;
    }
    if (old->kind >= FIELD_INT16 && old->kind <= FIELD_INT64) {
        return now->kind > old->kind && now->kind <= FIELD_INT64;
    }
    if (old->kind == FIELD_DECIMAL && now->kind == FIELD_DECIMAL) {
        return now->digits >= old->digits;
    }
    if (old->kind >= FIELD_TIME && old->kind <= FIELD_DURATION) {
        return now->kind == old->kind && now->digits > old->digits;
    }
    return (old->kind == FIELD_FLOAT32 && now->kind == FIELD_FLOAT64) ||
           (old->kind == FIELD_DECIMAL && now->kind == FIELD_VARIABLE_DECIMAL) ||
           (old->kind == FIELD_DATE && now->kind == FIELD_TIMESTAMP);
}

/* Also gives the fields of `now` their history. */
static void drift_compare_fields(struct drift *drift, struct source_table *now)
{
    const struct source_table *old = &drift->source;
    struct buffer added = {0};
    struct buffer retyped = {0};
    struct buffer gone = {0};
    bool may_be_renamed = false; /* a dropped column alone changes no other value */

    for (size_t i = 0; i < now->count; i++) {
        struct source_field *field = &now->fields[i];
        const struct source_field *before = source_table_field(old, field->name);

        field->has_joined_key =
            strlist_has(&now->key, field->name) &&
            (!strlist_has(&old->key, field->name) || (before != NULL && before->has_joined_key));
        field->has_left_key =
            !strlist_has(&now->key, field->name) &&
            (strlist_has(&old->key, field->name) || (before != NULL && before->has_left_key));
        if (before == NULL) {
            may_be_renamed = true;
            strlist_add_once(&drift->new_fields, mem_text(field->name));
            if (field->is_required || field->has_default) {
                names_add_field(&added, drift, field->name);
            }
        } else if (field_is_retyped(before, field)) {
            if (!field_is_widened(before, field)) {
                names_add_field(&retyped, drift, field->name);
            }
            field->old_kind = before->kind;
        } else {
            field->old_kind = before->old_kind;
        }
    }
    for (size_t i = 0; may_be_renamed && i < old->count; i++) {
        if (source_table_field(now, old->fields[i].name) == NULL) {
            names_add_field(&gone, drift, old->fields[i].name);
        }
    }
    drift_add_new_fields(drift, &added);
    drift_add_sign(drift, "fields have another type than before", &retyped,
                   "The source may have changed their values in older rows");
    drift_add_sign(drift, "fields are gone", &gone,
                   "If the source has renamed them, the copy's older rows have their values in the "
                   "old columns");
}

static void drift_compare_keys(struct drift *drift, const struct strlist *now)
{
    struct buffer names = {0};
    bool is_same = now->count == drift->source.key.count;

    for (size_t i = 0; i < now->count; i++) {
        is_same &= strlist_has(&drift->source.key, now->items[i]);
        names_add(&names, now->items[i]);
    }
    if (now->count == 0) {
        names_add(&names, "none");
    }
    names.size = is_same ? 0 : names.size;
    drift_add_sign(drift, "the key has other fields than before", &names,
                   "Changes may miss the copy's older rows, or hit others");
}

/* The first event that this process sees needn't be the first that the table gets. */
static void drift_compare_columns(struct drift *drift, const struct source_table *now,
                                  const struct table_def *def)
{
    struct buffer added = {0};

    for (size_t i = 0; i < now->count; i++) {
        const struct source_field *field = &now->fields[i];

        if (def != NULL &&
            table_def_field_column(def, field->name, strlen(field->name), i) == NULL) {
            strlist_add_once(&drift->new_fields, mem_text(field->name));
        }
        if ((field->is_required || field->has_default) &&
            strlist_has(&drift->new_fields, field->name)) {
            names_add_field(&added, drift, field->name);
        }
    }
    drift_add_new_fields(drift, &added);
}

/* All rows of one snapshot have the same position in the source's log. Where there is none, or the
 * source was idle, the mark on a table's first row tells. */
static void drift_observe_snapshot(struct drift *drift, const struct change_source *origin,
                                   const struct change *change)
{
    struct source_table *source = &drift->source;
    struct source_position position;

    if (origin->snapshot == SNAPSHOT_NONE || origin->snapshot == SNAPSHOT_INCREMENTAL) {
        return;
    }
    position.time_ms = number_or(origin->position.at.time_ms, change->record->timestamp_ms);
    if (position.time_ms <= source->snapshot.time_ms || position.time_ms < source->since.time_ms) {
        return;
    }
    position.order = origin->position.at.order;
    if (source->snapshot.time_ms != 0 && position.order == source->snapshot.order &&
        origin->snapshot != SNAPSHOT_FIRST) {
        return;
    }
    source->snapshot = position;
    drift->has_changed = true;
    drift->doubles_rows = drift_is_known(drift) && source->key.count == 0;
    if (source->key.count > 0) {
        strlist_add(&drift->signs, mem_text("a full snapshot begins again. Rows that the source "
                                            "has deleted meanwhile stay in the copy"));
    }
}

void drift_note_doubled_rows(struct drift *drift)
{
    strlist_add(&drift->signs, mem_text("a new snapshot begins, and the table has no key. So the "
                                        "copy gets all rows twice"));
}

/* ---- an event ---- */

static bool sources_are_equal(const struct source_table *a, const struct source_table *b)
{
    char *first = source_table_write(a);
    char *second = source_table_write(b);
    bool are_equal = strcmp(first, second) == 0;

    free(first);
    free(second);
    return are_equal;
}

/* Takes `now`. */
static void drift_take(struct drift *drift, struct source_table *now,
                       struct source_position position)
{
    now->has_several_sources = drift->source.has_several_sources;
    now->mixes_tables = drift->source.mixes_tables;
    now->shares_keys = drift->source.shares_keys;
    now->old_db = mem_text(drift_is_known(drift) ? drift->source.old_db : "");
    now->snapshot = drift->source.snapshot;
    now->since = drift->source.since;
    if (!drift_is_known(drift) || !sources_are_equal(&drift->source, now)) {
        now->since = position;
        drift->has_changed = true;
    }
    source_table_deinit(&drift->source);
    drift->source = *now;
}

static bool drift_is_of_other_table(const struct drift *drift, const struct change_source *origin)
{
    const struct source_table *source = &drift->source;

    return drift_is_known(drift) &&
           (name_differs(source->table, origin->table) ||
            name_differs(source->schema, origin->schema) || name_differs(source->db, origin->db));
}

/* A connector for PostgreSQL reads one database. So if the same connector streams on with the same
 * table, under another name of the database, that database was renamed. A second database has
 * another topic.prefix, begins with a snapshot, or takes turns with the first one. */
static bool drift_may_be_renamed(const struct drift *drift, const struct change_source *origin,
                                 const struct change *change)
{
    const struct source_table *source = &drift->source;

    return (change->event != NULL || origin->prefix != NULL) && !source->has_several_sources &&
           strcmp(source->connector, "postgresql") == 0 &&
           !name_differs(source->prefix, origin->prefix) &&
           !name_differs(source->schema, origin->schema) &&
           !name_differs(source->table, origin->table);
}

/* For an event with other names. True: it is of the table that is followed all the same. */
static bool drift_follow_rename(struct drift *drift, const struct change_source *origin,
                                const struct change *change)
{
    struct source_table *source = &drift->source;
    struct log_position position;
    bool is_streamed = change_position(change, &position);
    bool is_later = source_position_is_after(position.at, source->since);

    if (origin->db == NULL || !drift_may_be_renamed(drift, origin, change)) {
        return false;
    }
    if (strcmp(origin->db, source->old_db) == 0) {
        return !is_later; /* it is late, or repeated */
    }
    if (!is_streamed || !is_later || position.at.order < source->since.order) {
        return false;
    }
    free(source->old_db);
    source->old_db = source->db;
    source->db = mem_text(origin->db);
    /* Just before this event, which may have other fields, too. */
    source->since =
        (struct source_position){.time_ms = position.at.time_ms, .order = position.at.order - 1};
    drift->has_changed = true;
    strlist_add(
        &drift->signs,
        mem_print("the database %.63s has the name %.63s now. If these are two databases, their "
                  "rows may overwrite each other, and a truncate deletes those of both",
                  source->old_db, source->db));
    return true;
}

/* Behind ByLogicalTableRouter a second table is expected. */
static void drift_note_other_table(struct drift *drift)
{
    struct source_table *source = &drift->source;

    if (source->has_several_sources) {
        return;
    }
    source->has_several_sources = drift->has_changed = true;
    if (!strlist_has(&source->key, CHANGE_ROUTER_FIELD)) {
        strlist_add(&drift->signs,
                    mem_text("a second source table appears, or the first has another name now. "
                             "From now on the job doesn't notice schema changes there and refuses "
                             "truncates, and the command repair skips the table"));
    }
}

/* Shards have the same fields, but one may get or lose a column before the others. So two tables
 * count as different only if each has a field that the other lacks. */
static void drift_compare_tables(struct drift *drift, const struct change *change,
                                 const struct change_part *row)
{
    struct source_table *source = &drift->source;
    uint64_t shape = shape_of(change, row);
    struct source_table other;
    size_t common;

    if (source->mixes_tables || shape == drift->shape || shape == drift->other_shape) {
        return;
    }
    drift->other_shape = shape;
    other = source_of_event(change, row, change_source(change));
    common = source_table_count_common(&other, source);
    if (common < source->count && common < other.count) {
        source->mixes_tables = drift->has_changed = true;
        strlist_add(
            &drift->signs,
            mem_print("the source tables %.*s and %.*s have different fields. One table gets "
                      "the rows of both. The recipe split.sql of oncesink-sql(7) gives "
                      "each its own topic",
                      err_fit(source->table, NAMES_SHOWN), source->table,
                      err_fit(other.table, NAMES_SHOWN), other.table));
    }
    source_table_deinit(&other);
}

void drift_note_other_topic(struct drift *drift, const char *other_topic)
{
    drift->source.shares_keys = drift->has_changed = true;
    strlist_add(&drift->signs,
                mem_print("a key may equal one of another topic that fills the table, such as "
                          "'%s'. Then the two replace and delete each other's rows. A column "
                          "kafka_topic in the primary key keeps them apart",
                          other_topic));
}

void drift_observe(struct drift *drift, const struct change *change, const struct table_def *def)
{
    const struct change_part *row = change_full_image(change);
    struct source_table *source = &drift->source;
    struct source_table now;
    const struct change_source *origin;
    uint64_t shape;

    /* A truncate has no row, but names its table. Other programs imitate Debezium's events, and
     * may leave out fields that are null. */
    if (row == NULL ? change->op != CHANGE_TRUNCATE
                    : row->type == NULL && change_connector_name(change).size < 0) {
        return;
    }
    origin = change_source(change);
    /* Each table in a topic has its own migrations, so only the first one is followed. */
    if (drift_is_of_other_table(drift, origin) && !drift_follow_rename(drift, origin, change)) {
        drift_note_other_table(drift);
        if (row != NULL) {
            drift_compare_tables(drift, change, row);
        }
        return;
    }
    if (row == NULL) {
        return;
    }
    drift_observe_snapshot(drift, origin, change);
    shape = shape_of(change, row);
    if (drift_is_known(drift) &&
        (shape == drift->shape ||
         !source_position_is_after(origin_position(origin, change), source->since))) {
        return;
    }
    now = source_of_event(change, row, origin);
    if (drift_is_known(drift)) {
        drift_compare_fields(drift, &now);
        drift_compare_keys(drift, &now.key);
    } else {
        drift_compare_columns(drift, &now, change->record->offset > 0 ? def : NULL);
    }
    drift_take(drift, &now, origin_position(origin, change));
    drift->shape = shape;
}
