#include "table/target/row_line.h"

/* ---- the columns ---- */

static char role_of(const struct table_def *def, const struct table_key *key,
                    const struct table_settings *settings, size_t index)
{
    if (table_key_has(key, index)) {
        return ROWS_KEY;
    }
    if (settings->version != NULL && strcmp(settings->version, def->columns[index].name) == 0) {
        return ROWS_VERSION;
    }
    if (def->columns[index].source == FROM_FIELD &&
        def->columns[index].name_size == strlen("kafka_deleted") &&
        strcasecmp(def->columns[index].name, "kafka_deleted") == 0) {
        return ROWS_FIELD;
    }
    if (settings->deletes == TABLE_DELETES_MARK && def->columns[index].source == FROM_DELETED) {
        return ROWS_MARK;
    }
    return ROWS_VALUE;
}

struct rows_table *row_line_add_table(struct rows *rows, const struct target *target,
                                      const struct table_settings *settings, const char *roles)
{
    struct rows_table *table = rows_add_table(rows, mem_text(target->name));

    if (settings->upsert == TABLE_UPSERT_IGNORE) {
        table->conflict = ROWS_FIRST_STAYS;
    } else if (settings->deletes == TABLE_DELETES_IGNORE) {
        table->conflict = ROWS_MOVE_REPLACES;
    }
    table->never_deletes =
        settings->deletes != TABLE_DELETES_APPLY && target->def->parts[FROM_DELETED] == NULL;
    table->are_plain = table->are_inserts = true;
    table->roles = mem_zero(target->def->count + 1);
    for (size_t i = 0; i < target->def->count; i++) {
        if (roles[i] != ROLE_ABSENT) {
            table->roles[table->column_count] = roles[i];
            rows_add_column(table, mem_text(target->def->columns[i].name));
        }
    }
    rows_add_column(table, mem_text(ROWS_DELETES));
    return table;
}

void row_line_roles(const struct row *row, const struct table_def *def,
                    const struct table_settings *settings, char *roles)
{
    for (size_t i = 0; i < def->count; i++) {
        roles[i] = ROLE_ABSENT;
        if (row->cells[i].kind != CELL_ABSENT) {
            roles[i] = role_of(def, row->key, settings, i);
        }
    }
    roles[def->count] = '\0';
}

void row_line_add_shape(struct rows *rows, const struct target *target,
                        const struct table_settings *settings)
{
    const struct table_def *def = target->def;
    const struct table_key *key = row_usual_key(def, settings);
    char *roles = mem_zero(def->count + 1);

    for (size_t i = 0; i < def->count; i++) {
        roles[i] = role_of(def, key, settings, i);
        if (roles[i] != ROWS_KEY &&
            (def->columns[i].generation != GENERATED_NEVER || field_map_spares(def, i))) {
            roles[i] = ROLE_ABSENT;
        }
    }
    (void)row_line_add_table(rows, target, settings, roles);
    free(roles);
}

/* ---- a line ---- */

static void line_put_cells(struct rows_table *table, const struct table_def *def,
                           const struct cell *cells, const char *roles, bool delete_follows)
{
    static const enum rows_flag FLAGS[] = {[CELL_DEFAULT] = ROWS_DEFAULT,
                                           [CELL_KEPT] = ROWS_KEPT,
                                           [CELL_UNAVAILABLE] = ROWS_UNAVAILABLE};

    for (size_t i = 0; i < def->count; i++) {
        enum cell_kind kind = cells[i].kind;

        if (roles[i] == ROLE_ABSENT) {
            continue;
        }
        if (kind == CELL_NULL && cells[i].may_be_unchanged_toast) {
            rows_put_flag(table, ROWS_MAYBE_TOAST);
        } else if (kind == CELL_ABSENT || kind == CELL_NULL ||
                   (kind == CELL_DEFAULT && def->columns[i].default_expr == NULL)) {
            rows_put_null(table);
        } else if (kind == CELL_UNAVAILABLE && delete_follows) {
            rows_put_flag(table, ROWS_OBSOLETE);
        } else if (!cell_has_value(&cells[i])) {
            rows_put_flag(table, FLAGS[kind]);
        } else if (kind == CELL_TEXT) {
            rows_put_text(table, cells[i].text);
        } else if (kind == CELL_BYTES) {
            rows_put_blob(table, cells[i].text);
        } else {
            rows_put_number(table, cells[i].text);
        }
    }
}

void row_line_put(struct rows_table *table, struct rows_table *others, const struct row *row,
                  const struct table_def *def, const char *roles, const struct rows_origin *origin)
{
    static const enum rows_op OPS[] = {[ROW_WRITE] = ROWS_WRITE,
                                       [ROW_DELETE] = ROWS_DELETE,
                                       [ROW_TRUNCATE] = ROWS_TRUNCATE,
                                       [ROW_MOVE] = ROWS_MOVE,
                                       [ROW_REPLACE] = ROWS_REPLACE};
    bool has_others = row->op == ROW_MOVE || row->op == ROW_REPLACE;

    assert(row->op != ROW_SKIP && roles[def->count] == '\0');
    if (has_others) {
        others->lines.size = 0;
        rows_open(others, origin);
        line_put_cells(others, def, row->others, roles, false);
    }
    rows_open(table, origin);
    line_put_cells(table, def, row->cells, roles, row->delete_follows);
    if (row->may_have_new_key) {
        rows_put_update(table);
    } else {
        rows_put_op(table, OPS[row->op], has_others ? others : NULL);
    }
    rows_close(table);
}
