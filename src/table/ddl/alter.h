/* Finds the columns that can't take what change events have, and writes the statements that widen
 * them. output.alter.columns runs these; without the setting a notice shows them.
 *
 *     smallint, integer, bigint, numeric(p,s)   a wider integer, or numeric
 *     real; date                                double precision; a timestamp
 *     an integer whose field became a string    text
 *     varchar(n), for a longer value            text
 *     a time with (p), for more digits          the type without (p)
 *     NOT NULL, for a null that stays one       nullable
 *     an enum, for a new label                  gets the label
 *     the primary key                           gains the fields that the event's key has gained
 *
 * No change loses a value, and a late event with an older schema undoes none. Other
 * changes of a type are only shown. Main thread. */
#ifndef ALTER_H
#define ALTER_H

#include "table/change/source_table.h"
#include "table/row/row.h"

/* The ledger stores these numbers. */
enum alter_need {
    ALTER_WIDENS, /* output.alter.columns runs it */
    ALTER_BY_HAND,
    ALTER_CONVERTS, /* by hand, too, and it needs a USING clause that only the source knows */
};

struct alteration {
    char *statement;
    enum alter_need need;
    bool is_migration;           /* the source has changed: it is told even if no row is refused */
    bool is_told;                /* the log has it */
    const struct column *column; /* gets `type`, which is for `kind`; NULL = no type changes */
    enum field_kind kind;
    char *type;
    struct strlist key; /* the new primary key; none = it stays */
};

/* What one table needs. Zero at first, but for `settings`. */
struct alter {
    const struct table_settings *settings;
    struct alteration *items; /* for the table's definition as it is now */
    size_t count;
    bool is_due;      /* output.alter.columns should run some of them */
    bool has_changed; /* an item was added; the caller clears it */
    bool was_refused; /* the database has refused a statement since the start */

    /* Private to alter.c and alter_check.c. */
    uintptr_t checked_schema;
    struct strlist given_up; /* statements */
};

void alter_deinit(struct alter *alter);

/* The table has another definition: forgets the items. */
void alter_reset(struct alter *alter);

/* For alter_check.c. alter_add takes the item, and drops one that the table has already. */
void alter_add(struct alter *alter, struct alteration item);
void alteration_deinit(struct alteration *item);

/* ---- what an event needs; `source` describes its topic, and has seen it ---- */

/* Before row_make. Does nothing if the last event had the same schema. */
void alter_check_types(struct alter *alter, struct table_def *def, const struct change *change,
                       const struct source_table *source);

/* After row_make, also if an exclusion has refused the row. Notices a column that
 * output.table.rules = append leaves empty. */
void alter_check_misfits(struct alter *alter, const struct table_def *def, const struct row *row);

/* After row_make has succeeded. Also notices a value that contradicts a guessed type. False: the
 * row is refused, as a column would round a change event's value. */
bool alter_check_values(struct alter *alter, const struct table_def *def,
                        const struct change *change, struct row *row);

/* True: the event's key has gained fields, and output.alter.columns will add them to the primary
 * key. Call alter_add_key for it, once the table has all events with the old key. */
bool alter_check_key(struct alter *alter, const struct table_def *def, const struct change *change,
                     const struct source_table *source);
void alter_add_key(struct alter *alter, const struct table_def *def, const struct change *change);

/* ---- the statements ---- */

bool alter_should_run(const struct alter *alter, const struct alteration *item);

/* The job won't run the item again. Logs `why`, unless that is NULL. */
void alter_give_up(struct alter *alter, const struct table_def *def, const struct alteration *item,
                   const char *why);

/* Logs once each statement that the job doesn't run: all if a row `is_refused`, else
 * those that follow a migration. */
void alter_warn(struct alter *alter, const struct table_def *def, bool is_refused);

/* The items as JSON, for a batch that is staged across a restart. The caller frees it. alter_read
 * takes them back only for the same definition. */
char *alter_write(const struct alter *alter, const struct table_def *def);
void alter_read(struct alter *alter, const struct table_def *def, const char *json);

/* For --try: the JSON (table_def.h) of a PostgreSQL table with the types and the key that it would
 * get. The caller frees it. */
char *alter_assume_done(const struct alter *alter, const struct table_def *def);

/* ---- column_width.c ---- */

/* The kind whose column takes the values of both; FIELD_ANY = the column stays. */
enum field_kind column_widened(const struct column *column, const struct field_type *type,
                               enum field_kind old_kind);

/* If PostgreSQL's column would round or cut the value: the kind whose column keeps it. Else
 * FIELD_ANY. `text` may be an array; `kind` is that of its field, or of the items. */
enum field_kind column_unrounding(const struct column *column, enum field_kind kind,
                                  const char *text);

#endif
