/* A statement of the ledger is one call: its text, then the values of its parameters (?) in their
 * order, as numbers, texts (NULL = null) or ledger_blob().
 *
 *     ledger_run(ledger, err, "UPDATE t SET a = ? WHERE b = ?", a, b)
 *
 *     ledger_ask(ledger, &rows, err, "SELECT count(*) FROM t WHERE b = ?", b)
 *
 *     row = ledger_rows(ledger, err, "SELECT a, c FROM t WHERE b = ?", b);
 *     while (ledger_next(ledger, row, &ok, err)) {
 *         ok = take(ledger_text(row, 0), sqlite3_column_int64(row, 1));
 *     }
 *     return ok;
 *
 * A statement is prepared at its first use and kept. It is found by its text's address, so the text
 * must be a literal or a constant. Main thread. */
#ifndef LEDGER_STATEMENT_H
#define LEDGER_STATEMENT_H

#include "ledger/ledger.h"

#include <sqlite3.h>

struct ledger_value {
    enum { VALUE_END, VALUE_INTEGER, VALUE_REAL, VALUE_TEXT, VALUE_BLOB } type;
    int64_t integer; /* or a blob's size */
    double real;
    const void *bytes;
};

/* Runs a statement whose rows, if any, don't matter. */
#define ledger_run(ledger, err, ...) ledger_run_values(ledger, err, LEDGER_VALUES(__VA_ARGS__))

/* The first column of the first row, as an int64_t; 0 = null, or there is no row. */
#define ledger_ask(ledger, answer_out, err, ...)                                                   \
    ledger_ask_values(ledger, answer_out, err, LEDGER_VALUES(__VA_ARGS__))

/* The same as a bool. */
#define ledger_ask_if(ledger, is_out, err, ...)                                                    \
    ledger_ask_if_values(ledger, is_out, err, LEDGER_VALUES(__VA_ARGS__))

/* The statement before its first row; NULL = failed, which ledger_next tells the caller. Texts and
 * blobs among the values must stay valid until it has given its last row. */
#define ledger_rows(ledger, err, ...) ledger_rows_values(ledger, err, LEDGER_VALUES(__VA_ARGS__))

/* True: the next row is there. False: there is none, or *ok is false. It becomes false when the
 * statement fails, and whoever sets it ends the loop. After `break` call sqlite3_reset. */
bool ledger_next(struct ledger *ledger, sqlite3_stmt *row, bool *ok, struct err *err);

/* A text column; "" for NULL. Valid until the next row. */
const char *ledger_text(sqlite3_stmt *row, int column);

/* The text in a statement's only row; the caller frees it. NULL = there is no row. */
MUST_CHECK bool ledger_take_text(struct ledger *ledger, sqlite3_stmt *row, char **text_out,
                                 struct err *err);

/* Copies a text column; false = it doesn't fit. */
MUST_CHECK bool ledger_text_copy(sqlite3_stmt *row, int column, char *text, size_t size);

/* A size of −1 means null. */
static inline struct ledger_value ledger_blob(const void *bytes, int64_t size)
{
    return (struct ledger_value){.type = VALUE_BLOB, .bytes = bytes, .integer = size};
}

/* Topic, partition, offset, timestamp, key, value and headers: seven values. */
#define LEDGER_RECORD(record)                                                                      \
    (record)->topic, (record)->partition, (record)->offset, (record)->timestamp_ms,                \
        ledger_blob((record)->key, (record)->key_size),                                            \
        ledger_blob((record)->value, (record)->value_size),                                        \
        ledger_blob((record)->headers, (record)->headers_size)

/* ---- how the calls above become functions ---- */

/* `all`: the text, then the values, then VALUE_END. */
MUST_CHECK bool ledger_run_values(struct ledger *ledger, struct err *err,
                                  const struct ledger_value *all);
MUST_CHECK bool ledger_ask_values(struct ledger *ledger, int64_t *answer_out, struct err *err,
                                  const struct ledger_value *all);
MUST_CHECK bool ledger_ask_if_values(struct ledger *ledger, bool *is_out, struct err *err,
                                     const struct ledger_value *all);
sqlite3_stmt *ledger_rows_values(struct ledger *ledger, struct err *err,
                                 const struct ledger_value *all);

static inline struct ledger_value ledger_value_integer(int64_t integer)
{
    return (struct ledger_value){.type = VALUE_INTEGER, .integer = integer};
}

static inline struct ledger_value ledger_value_real(double real)
{
    return (struct ledger_value){.type = VALUE_REAL, .real = real};
}

static inline struct ledger_value ledger_value_text(const char *text)
{
    return (struct ledger_value){.type = VALUE_TEXT, .bytes = text};
}

static inline struct ledger_value ledger_value_itself(struct ledger_value value)
{
    return value;
}

#define VALUE(x)                                                                                   \
    _Generic((x),                                                                                  \
        char *: ledger_value_text,                                                                 \
        const char *: ledger_value_text,                                                           \
        double: ledger_value_real,                                                                 \
        struct ledger_value: ledger_value_itself,                                                  \
        default: ledger_value_integer)(x)

/* VALUE() of each argument; what is left of the 17 is VALUE_END. */
#define VALUES_1(x)       VALUE(x)
#define VALUES_2(x, ...)  VALUE(x), VALUES_1(__VA_ARGS__)
#define VALUES_3(x, ...)  VALUE(x), VALUES_2(__VA_ARGS__)
#define VALUES_4(x, ...)  VALUE(x), VALUES_3(__VA_ARGS__)
#define VALUES_5(x, ...)  VALUE(x), VALUES_4(__VA_ARGS__)
#define VALUES_6(x, ...)  VALUE(x), VALUES_5(__VA_ARGS__)
#define VALUES_7(x, ...)  VALUE(x), VALUES_6(__VA_ARGS__)
#define VALUES_8(x, ...)  VALUE(x), VALUES_7(__VA_ARGS__)
#define VALUES_9(x, ...)  VALUE(x), VALUES_8(__VA_ARGS__)
#define VALUES_10(x, ...) VALUE(x), VALUES_9(__VA_ARGS__)
#define VALUES_11(x, ...) VALUE(x), VALUES_10(__VA_ARGS__)
#define VALUES_12(x, ...) VALUE(x), VALUES_11(__VA_ARGS__)
#define VALUES_13(x, ...) VALUE(x), VALUES_12(__VA_ARGS__)
#define VALUES_14(x, ...) VALUE(x), VALUES_13(__VA_ARGS__)
#define VALUES_15(x, ...) VALUE(x), VALUES_14(__VA_ARGS__)
#define VALUES_16(x, ...) VALUE(x), VALUES_15(__VA_ARGS__)

#define VALUES_PICK(_1, _2, _3, _4, _5, _6, _7, _8, _9, _10, _11, _12, _13, _14, _15, _16, f, ...) f

#ifdef __cppcheck__ /* doesn't understand _Generic in a condition */
#define LEDGER_VALUES(...) NULL
#else
#define LEDGER_VALUES(...)                                                                         \
    (const struct ledger_value[17])                                                                \
    {                                                                                              \
        VALUES_PICK(__VA_ARGS__, VALUES_16, VALUES_15, VALUES_14, VALUES_13, VALUES_12, VALUES_11, \
                    VALUES_10, VALUES_9, VALUES_8, VALUES_7, VALUES_6, VALUES_5, VALUES_4,         \
                    VALUES_3, VALUES_2, VALUES_1, 0)                                               \
        (__VA_ARGS__)                                                                              \
    }
#endif

#endif
