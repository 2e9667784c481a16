/* A table's form: the ways in which its keys and values differ from those of a new table. A filled
 * table keeps its form. Otherwise an update wouldn't find its row, or a column would have values in
 * two spellings. ledger/ledger_form.h stores it. Any thread. */
#ifndef TABLE_FORM_H
#define TABLE_FORM_H

#include "config/config.h"

struct column;
struct table_def;

/* The bits of table_def.form. A new table has none. */
enum table_form {
    FORM_KEEPS_ENVELOPE = 1 << 0, /* each value is the row itself, even a change event */
    FORM_WHOLE_KEY = 1 << 1,      /* a primary key of one column gets the whole key: {"id":1} */
    FORM_SHORT_NUMBERS = 1 << 2,  /* in a text column, 1.50 becomes 1.5, and true becomes 1 */
    FORM_UNTYPED = 1 << 3,        /* no field's logical type counts */
    FORM_RAW_KEYS = 1 << 4,       /* typed keys stay unconverted in text columns, and in SQLite */
    FORM_RAW_VALUES = 1 << 5,     /* typed fields stay unconverted in each column that takes them */
    FORM_RAW_TIMES = 1 << 6,      /* a time stays its number in text, JSON and untyped columns */
    FORM_PARSED_KEY = 1 << 7,     /* a string is a document, if a JSON column is the whole key */
    FORM_OWN_IDENTITY = 1 << 8,   /* an identity column gets no field, not even an event's */
    FORM_DELETED_FIELD = 1 << 9,  /* kafka_deleted is a column like any other */
    FORM_MIXED_KEYS = 1 << 10,    /* rows may have their keys in two forms */
    /* With output.table.rules = append. */
    FORM_SCHEMA_FIELD = 1 << 11,   /* kafka_schema is a column like any other */
    FORM_UNTYPED_UNIONS = 1 << 12, /* if a value is a union, its fields have no types */
};

/* Reads a stored form, such as "whole-key raw-times". False: a word is unknown. */
MUST_CHECK bool table_form_parse(const char *words, unsigned *form_out);

/* The table's form lets the column convert a field by its logical type. */
bool table_form_takes_types(const struct table_def *def, const struct column *column, bool in_key,
                            const struct table_settings *settings);

/* A job has one rule for all its partitioned copies. The ledger and oncesink_job store it as a
 * word. The word of PARTITIONED_KEY_AUTO is "", and any unknown word means UNDECIDED. */
const char *table_form_partitioned_word(enum partitioned_key key);
enum partitioned_key table_form_partitioned_key(const char *word);

#endif
