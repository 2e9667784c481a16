/* The one reader of an event's `source`. */
#include "table/change/change.h"

#include <assert.h>
#include <stdckdint.h>
#include <yyjson.h>

#define FLAT_PREFIX "__source_"

/* ---- finding the members ---- */

/* NULL = it lacks that one. */
struct members {
    yyjson_val *connector, *name, *db, *schema, *table, *snapshot, *ts_ms;
    yyjson_val *lsn, *sequence, *tx_id; /* PostgreSQL's */
    yyjson_val *pos, *file, *server_id; /* MySQL's */
};

static void members_take(struct members *members, const char *name, size_t size, yyjson_val *value)
{
#define IS(literal) (size == strlen(literal) && memcmp(name, literal, strlen(literal)) == 0)
    if (IS("db")) {
        members->db = value;
    } else if (IS("lsn")) {
        members->lsn = value;
    } else if (IS("pos")) {
        members->pos = value;
    } else if (IS("name")) {
        members->name = value;
    } else if (IS("file")) {
        members->file = value;
    } else if (IS("txId")) {
        members->tx_id = value;
    } else if (IS("table")) {
        members->table = value;
    } else if (IS("ts_ms")) {
        members->ts_ms = value;
    } else if (IS("schema")) {
        members->schema = value;
    } else if (IS("snapshot")) {
        members->snapshot = value;
    } else if (IS("sequence")) {
        members->sequence = value;
    } else if (IS("connector")) {
        members->connector = value;
    } else if (IS("server_id")) {
        members->server_id = value;
    }
#undef IS
}

/* A flattened event's `__ts_ms` is the connector's time, and not the source's. */
static struct members members_find(const struct change *change)
{
    const bool is_flat = change->event == NULL;
    yyjson_val *row = change->op == CHANGE_DELETE ? change->before.json : change->row.json;
    yyjson_obj_iter names =
        yyjson_obj_iter_with(is_flat ? row : yyjson_obj_get(change->event, "source"));
    struct members members = {0};

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        size_t skip = 0;

        if (is_flat) {
            if (text[0] != '_' || text[1] != '_' || strcmp(text, "__ts_ms") == 0) {
                continue;
            }
            skip = strncmp(text, FLAT_PREFIX, strlen(FLAT_PREFIX)) == 0 ? strlen(FLAT_PREFIX) : 2;
        }
        members_take(&members, text + skip, yyjson_get_len(name) - skip,
                     yyjson_obj_iter_get_val(name));
    }
    return members;
}

/* ---- their values ---- */

/* yyjson accepts NULL, too, but clang's analyzer doesn't look that deep. */
static const char *string_of(yyjson_val *json)
{
    return json == NULL ? NULL : yyjson_get_str(json);
}

/* The text of a string or of a number; otherwise it is empty. */
static struct bytes text_of(yyjson_val *json)
{
    const char *text = json != NULL && yyjson_is_raw(json) ? yyjson_get_raw(json) : string_of(json);

    if (text == NULL) {
        return (struct bytes){.at = ""};
    }
    return (struct bytes){.at = text, .size = (int64_t)yyjson_get_len(json)};
}

/* Moves *at behind the digits there. Returns their value, at most INT64_MAX; 0 = there are none. */
static int64_t digits_take(const char **at)
{
    const char *next = *at;
    int64_t number = 0;

    for (; *next >= '0' && *next <= '9'; next++) {
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, *next - '0')) {
            number = INT64_MAX;
        }
    }
    *at = next;
    return number;
}

static int64_t number_at(const char *text)
{
    return digits_take(&text);
}

/* Protobuf's JSON has an int64 as a string. Other strings, such as Db2's positions, give 0. */
static int64_t number_of(yyjson_val *json)
{
    const char *rest = text_of(json).at;
    const int64_t number = digits_take(&rest);

    return *rest == '\0' || yyjson_is_raw(json) ? number : 0;
}

static enum change_snapshot snapshot_of(const char *mark)
{
    if (mark == NULL || strcmp(mark, "false") == 0) {
        return SNAPSHOT_NONE;
    }
    if (strcmp(mark, "incremental") == 0) {
        return SNAPSHOT_INCREMENTAL;
    }
    return strncmp(mark, "first", strlen("first")) == 0 ? SNAPSHOT_FIRST : SNAPSHOT_LATER;
}

static void source_read_time(struct change_source *source, yyjson_val *json)
{
    const char *rest = text_of(json).at;
    const int64_t time_ms = digits_take(&rest);

    source->time_ms = *rest == '\0' && time_ms < INT64_MAX ? time_ms : 0;
    source->position.at.time_ms = yyjson_is_raw(json) ? time_ms : source->time_ms;
}

/* `sequence` is a text such as ["24023128","24023184"] or [null,"24023184"], and `file` such as
 * binlog.000003. */
static void source_read_log(struct change_source *source, const struct members *members,
                            bool is_flat)
{
    const char *sequence = string_of(members->sequence);
    const char *file = string_of(members->file);
    const char *dot = file == NULL ? NULL : strrchr(file, '.');
    const struct bytes lsn_text = text_of(members->lsn);
    const int64_t lsn = number_at(lsn_text.at);
    int64_t last_commit_lsn = 0;

    source->position.at.order = number_of(lsn > 0 ? members->lsn : members->pos);
    source->file = file;
    source->server_id = number_of(members->server_id);
    source->xid = (uint32_t)number_of(members->tx_id);
    if (sequence != NULL) {
        last_commit_lsn = number_at(sequence + strspn(sequence, "[\""));
        source->position.part = last_commit_lsn > 0 ? last_commit_lsn : 1;
    } else if (dot != NULL) {
        source->position.part = number_at(dot + 1);
    }
    if (!is_flat) {
        source->lsn_text = lsn_text;
        source->lsn = lsn;
        source->has_sequence = sequence != NULL;
        source->last_commit_lsn = last_commit_lsn;
    }
}

static void change_read_source(struct change *change)
{
    const struct members members = members_find(change);
    struct change_source *source = &change->source;

    *source = (struct change_source){.prefix = string_of(members.name),
                                     .db = string_of(members.db),
                                     .schema = string_of(members.schema),
                                     .table = string_of(members.table),
                                     .snapshot = snapshot_of(string_of(members.snapshot))};
    if (change->event != NULL && yyjson_is_str(members.connector)) {
        source->connector = text_of(members.connector);
    }
    source_read_time(source, members.ts_ms);
    source_read_log(source, &members, change->event == NULL);
    change->has_read_source = true;
}

const struct change_source *change_source(const struct change *change)
{
    assert(change->record != NULL);
    if (!change->has_read_source) {
        change_read_source((struct change *)(uintptr_t)change); /* it only fills the cache */
    }
    return &change->source;
}

bool change_position(const struct change *change, struct log_position *position_out)
{
    static const struct change_source UNKNOWN = {0};
    const struct change_source *source = change->is_debezium ? change_source(change) : &UNKNOWN;

    *position_out = source->position;
    return source->position.at.order > 0 && source->snapshot == SNAPSHOT_NONE;
}

/* A flattened event names its connector only in a header. */
struct bytes change_connector_name(const struct change *change)
{
    struct bytes name =
        change->event != NULL ? change_source(change)->connector : (struct bytes){0};

    return name.at != NULL ? name : change_header(change->record, "context.connectorName");
}

static bool connector_is(struct bytes name, const char *wanted)
{
    return name.size == (int64_t)strlen(wanted) && memcmp(name.at, wanted, strlen(wanted)) == 0;
}

bool change_is_from_postgres(const struct change *change)
{
    return change->is_debezium && connector_is(change_connector_name(change), "postgresql");
}

enum change_connector change_connector(const struct change *change)
{
    const struct bytes name = change_connector_name(change);

    if (connector_is(name, "mysql")) {
        return CONNECTOR_MYSQL;
    }
    return connector_is(name, "mariadb") ? CONNECTOR_MARIADB : CONNECTOR_OTHER;
}
