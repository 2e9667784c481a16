#include "table/event_types.h"

#include "base/hash.h"
#include "base/strbuf.h"
#include "table/ddl.h"

#include <inttypes.h>

enum {
    SEEN_MAX = 20000, /* later fields aren't remembered */
    SEEN_A_NAME = 0,  /* stands in `seen` beside the hash of the first type's name */
    HASH_DIGITS = 16,
};

/* ---- in the ledger ---- */

void event_types_reset(struct event_types *types, const char *text)
{
    hash_set_deinit(&types->seen);
    hash_set_deinit(&types->checked);
    types->has_changed = false;
    while (text != NULL && strspn(text, "0123456789abcdef") == HASH_DIGITS) {
        hash_set_add(&types->seen, strtoull(text, NULL, 16));
        text += HASH_DIGITS + strspn(text + HASH_DIGITS, " ");
    }
}

char *event_types_write(const struct event_types *types)
{
    struct buffer text = {0};

    for (size_t i = 0; i < types->seen.count; i++) {
        strbuf_list(&text, " ", "%0*" PRIx64, HASH_DIGITS, types->seen.items[i]);
    }
    return strbuf_take(&text);
}

/* The ledger stores these hashes, so they must never change. */
static uint64_t hash_name(uint64_t hash, const char *name)
{
    return bytes_fnv(hash, (struct bytes){.at = name, .size = (int64_t)strlen(name) + 1});
}

/* ---- the name of a type ---- */

/* As after pg_dump --no-comments, or if the role could create the table, but not comment on it. */
static bool table_has_lost_comment(const struct table_def *def)
{
    const struct column *column = table_def_column(def, "kafka_schema", strlen("kafka_schema"), 0);

    return !def->dialect->is_ledger && column != NULL && !column->has_field;
}

static void event_types_check_name(struct event_types *types, const struct table_def *def,
                                   const struct change *change)
{
    const uint64_t name = hash_name(BYTES_FNV_FIRST, change->schema_name);
    struct ddl ddl = {0};
    struct ddl_column *column;
    char *statement = NULL;

    if (hash_set_add(&types->seen, SEEN_A_NAME)) {
        hash_set_add(&types->seen, name);
        types->has_changed = true;
    }
    if (hash_set_has(&types->seen, name) ||
        !warning_is_due(WARN_UNKNOWN_EVENT_TYPE, def->subject)) {
        return;
    }
    column = ddl_add_part(&ddl, def, def->dialect, FROM_SCHEMA);
    if (column != NULL) {
        column->has_comment = true;
        statement = ddl_statement(&ddl, def, def->name, def->dialect);
    } else if (table_has_lost_comment(def)) {
        statement =
            mem_print("COMMENT ON COLUMN %s.kafka_schema IS '" DDL_RULES_0_8 "'", def->name);
    }
    warning_say(WARN_UNKNOWN_EVENT_TYPE, def->subject,
                "%s doesn't tell the types of its events, and '%s' has several, such as %.200s. "
                "%sTo keep them from now on, %s%s",
                def->name, change->topic, change->schema_name,
                def->dialect->is_ledger ? DIALECT_STOP_FIRST : "",
                statement != NULL ? "run: " : "fill a new table with another job.name",
                statement != NULL ? statement : "");
    free(statement);
    ddl_deinit(&ddl);
}

/* ---- strings and bytes ---- */

/* `path` is the hash of the names that lead to `type`. True: a string in it was bytes before, or
 * the reverse. */
static bool event_types_note_field(struct event_types *types, const struct field_type *type,
                                   uint64_t path)
{
    const bool is_bytes = type->kind == FIELD_BYTES || type->has_bytes;
    bool has_both = false;

    for (size_t i = 0; i < type->count; i++) {
        const char *name = type->members[i].name;

        /* In Protobuf, a value may become a list of values. So an item has its list's path. */
        has_both |= event_types_note_field(types, &type->members[i],
                                           name == NULL ? path : hash_name(path, name));
    }
    if (!is_bytes && type->kind != FIELD_TEXT && type->kind != FIELD_ANY) {
        return has_both;
    }
    if (types->seen.count < SEEN_MAX &&
        hash_set_add(&types->seen, hash_name(path, is_bytes ? "bytes" : "string"))) {
        types->has_changed = true;
        return hash_set_has(&types->seen, hash_name(path, is_bytes ? "string" : "bytes"));
    }
    return false;
}

static void event_types_check_field(struct event_types *types, const struct table_def *def,
                                    const struct change *change, const struct field_type *field)
{
    const char *name = field->name == NULL ? "value" : field->name;
    const uint64_t path = hash_name(hash_name(BYTES_FNV_FIRST, change->schema_name), name);

    if (event_types_note_field(types, field, path)) {
        warning_say(WARN_STRING_OR_BYTES, hash_join(def->subject, warning_subject(name)),
                    "%s: the field %.100s of %.200s has bytes in one version of its schema, and a "
                    "string in another. Inside JSON, bytes are a string in base64, so the rows "
                    "don't tell which a value was. The change is at '%s'[%d] offset %" PRId64,
                    def->name, name, change->schema_name, change->topic, (int)change->partition,
                    change->record->offset);
    }
}

/* A column of its own has a field's bytes, whichever type it has. kafka_raw has it as JSON. */
static void event_types_check_fields(struct event_types *types, const struct table_def *def,
                                     const struct change *change, bool has_raw)
{
    const struct field_type *type = change->row.type;

    type = type->branch != NULL ? type->branch : type;
    if (!hash_set_add(&types->checked, hash_join((uintptr_t)type, has_raw))) {
        return;
    }
    if (type->kind != FIELD_STRUCT) {
        event_types_check_field(types, def, change, type);
        return;
    }
    for (size_t i = 0; i < type->count; i++) {
        const struct field_type *field = &type->members[i];

        if (has_raw || (field->kind != FIELD_TEXT && field->kind != FIELD_BYTES)) {
            event_types_check_field(types, def, change, field);
        }
    }
}

void event_types_observe(struct event_types *types, const struct table_def *def,
                         const struct change *change, const struct row *row)
{
    const struct column *raw = def->parts[FROM_RAW];

    if (!def->is_appended || change->schema_name == NULL) {
        return;
    }
    /* With Connect's envelope, kafka_raw has the whole schema. An exclusion leaves it empty. */
    if (def->parts[FROM_SCHEMA] == NULL &&
        (change->is_decoded || (def->map != NULL && def->map->may_exclude))) {
        event_types_check_name(types, def, change);
    }
    if (change->is_decoded && change->row.type != NULL) {
        event_types_check_fields(types, def, change,
                                 raw != NULL && cell_has_value(&row->cells[raw - def->columns]));
    }
}
