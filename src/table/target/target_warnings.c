/* What the log says about a table while its rows are written. */
#include "table/target/target.h"

#include "base/log.h"
#include "base/strbuf.h"
#include "table/row/headers.h"

#include <yyjson.h>

enum { SHOWN_MAX = 400 }; /* bytes of names in a message */

/* It turns off triggers, and also the cascades that a copy of MySQL needs. */
#define REPLICA_ADVICE "add options=-csession_replication_role%3Dreplica to output.database"

/* A change event has all fields of its source's table, except those that the connector leaves out.
 * A column with a default may be the table's own. */
static void warnings_empty(const struct table_def *def, const struct row *row)
{
    struct buffer names = {0};

    for (size_t i = 0; i < def->count && names.size < SHOWN_MAX; i++) {
        const struct column *column = &def->columns[i];

        if (row->cells[i].kind != CELL_ABSENT && !cell_has_value(&row->cells[i]) &&
            column->source == FROM_FIELD && !column->has_field && row->fields[i].type == NULL &&
            column->default_expr == NULL &&
            !change_is_envelope_name(column->name, column->name_size)) {
            strbuf_list(&names, ", ", "%s", column->name);
        }
    }
    if (names.size > 0) {
        log_notice("output.table: columns of %s stay empty, as the events have no such fields: %s. "
                   "If the source still has such a column, the connector excludes it, or doesn't "
                   "know its type: include.unknown.datatypes=true sends such types",
                   def->name, names.at);
    }
    buffer_deinit(&names);
}

void target_warnings_row(struct target *target, const struct table_settings *settings,
                         const struct change *change, const struct row *row)
{
    if (!target->is_headers_told) {
        target->is_headers_told =
            headers_tell_left_out(target->def, settings, change->record->headers);
    }
    if (yyjson_obj_size(change->row.json) == 0) {
        return;
    }
    target->has_run_fields = true;
    if (!target->is_empty_judged && change->is_debezium && row->op == ROW_WRITE &&
        !target->def->is_appended) {
        target->is_empty_judged = true;
        warnings_empty(target->def, row);
    }
}

/* ---- cascades ---- */

/* Nothing orders the events of two topics across batches. This is no refusal: unless the source is
 * PostgreSQL (target_begin.c), the child's topic may lack the deletes that the cascade makes. */
static void warn_of_cascade(const struct table_def *child, const struct table_def *parent,
                            bool has_mysql)
{
    warning_say(WARN_CASCADE, child->subject,
                "a delete in %s cascades to %s (ON DELETE), and the job fills both. If it reads "
                "a parent's delete late, that hits newer rows of the child. %s; see "
                "oncesink-debezium(7), Foreign keys and triggers",
                parent->name, child->name,
                has_mysql ? "Keep the cascade all the same, unless the source is MySQL 9.6 or later"
                          : "If the child's topic has its own deletes, as from PostgreSQL but not "
                            "from MySQL or MariaDB, " REPLICA_ADVICE);
}

void targets_warn_of_cascades(struct targets *targets)
{
    for (size_t i = 0; !targets->has_mysql && i < targets->topic_count; i++) {
        targets->has_mysql = drift_is_of_mysql(&targets->topics[i]->drift);
        if (targets->has_mysql) {
            log_notice("MariaDB, and MySQL before 9.6, send no events for cascades. If a foreign "
                       "key of the source has CASCADE or SET NULL, a copy without it keeps the "
                       "old rows; see oncesink-mysql(7)");
        }
    }
    for (size_t i = 0; i < targets->count; i++) {
        struct table_def *child = targets->items[i]->def;
        const struct target *parent = targets->items[i]->cascading_parent;

        if (child != NULL && parent != NULL && parent->def != NULL) {
            warn_of_cascade(child, parent->def, targets->has_mysql);
        }
    }
}
