#include "job/tables/output_table_staged.h"

#include "job/tables/output_table_internal.h"

bool output_table_recall(struct output_table *table, const struct batch *batch, struct err *err)
{
    size_t count;
    struct target **list = targets_list(table->targets, &batch->definition, batch, &count);
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        ok = list[i]->def != NULL || output_table_load(table, list[i], err);
    }
    free((void *)list);
    return ok;
}

/* An integer or a text has one form, however wide its column is. */
static bool columns_take_same_form(const struct column *a, const struct column *b)
{
    return strcmp(a->type, b->type) == 0 || (a->kind == b->kind && a->is_list == b->is_list &&
                                             (a->kind == COLUMN_INTEGER || a->kind == COLUMN_TEXT));
}

const char *output_table_find_retyped(const struct output_table *table,
                                      const struct rows_table *rows, const struct table_def *now)
{
    const struct table_def *old = NULL;

    for (size_t i = 0; table != NULL && old == NULL && i < table->targets->count; i++) {
        const struct target *target = table->targets->items[i];

        old = strcmp(target->name, rows->name) == 0 ? target->def : NULL;
    }
    for (size_t i = 0; old != NULL && now != NULL && i < rows->column_count; i++) {
        const char *name = rows->columns[i];
        const struct column *before = table_def_column(old, name, strlen(name), i);
        const struct column *after = table_def_column(now, name, strlen(name), i);

        if (before != NULL && after != NULL && !columns_take_same_form(before, after)) {
            return name;
        }
    }
    return NULL;
}
