/* Functions that SQLite lacks: sha256(), hmac(), and regexp(), which its operator REGEXP calls. */
#include "sql/user_sql_internal.h"

#include "base/hmac.h"
#include "base/mem.h"
#include "base/pattern.h"
#include "base/text.h"

#include <locale.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <yyjson.h>

static void sha256_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    static const char DIGITS[] = "0123456789abcdef";
    struct bytes value = user_sql_bytes(argv[0]);
    unsigned char hash[SHA256_DIGEST_LENGTH];
    char hex[2 * SHA256_DIGEST_LENGTH];

    (void)argc;
    if (value.size < 0) {
        return;
    }
    if (SHA256((const unsigned char *)value.at, (size_t)value.size, hash) == NULL) {
        sqlite3_result_error(context, "sha256: OpenSSL's settings don't offer it", -1);
        return;
    }
    for (size_t i = 0; i < sizeof(hash); i++) {
        hex[2 * i] = DIGITS[hash[i] >> 4];
        hex[2 * i + 1] = DIGITS[hash[i] & 15];
    }
    sqlite3_result_text(context, hex, (int)sizeof(hex), SQLITE_TRANSIENT);
}

/* A REAL is hashed as JSON's shortest spelling: SQLite's own text would round it to 15 digits. */
static void hmac_function(sqlite3_context *context, int, sqlite3_value **argv)
{
    yyjson_val real = {0};
    char *json = sqlite3_value_type(argv[0]) == SQLITE_FLOAT &&
                         yyjson_set_real(&real, sqlite3_value_double(argv[0]))
                     ? yyjson_val_write(&real, 0, NULL)
                     : NULL;
    const struct bytes value =
        json != NULL ? (struct bytes){json, (int64_t)strlen(json)} : user_sql_bytes(argv[0]);

    if (value.size >= 0) {
        sqlite3_result_text(context,
                            hmac_of(sqlite3_user_data(context), value.at, (size_t)value.size).hex,
                            -1, SQLITE_TRANSIENT);
    }
    free(json);
}

static void regexp_free(void *regex)
{
    regfree(regex);
    free(regex);
}

/* NULL: the function has failed. */
static regex_t *regexp_new(sqlite3_context *context, const char *pattern)
{
    regex_t *regex = mem_zero(sizeof(*regex));
    const char *odd;
    int code = pattern_compile(pattern, REG_NOSUB, regex, &odd);
    char why[ERR_TEXT_MAX];
    char *words;

    if (code != 0) {
        pattern_error(code, regex, why, sizeof(why));
        free(regex);
    } else if (odd != NULL) {
        snprintf(why, sizeof(why),
                 "the backslash at byte %td isn't supported there. Write the character itself, or "
                 "a class as in [[:space:]]",
                 odd - pattern + 1);
        regexp_free(regex);
    } else {
        return regex;
    }
    words = mem_print("REGEXP '%s': %s", TEXT_SHOWN(pattern), why);
    sqlite3_result_error(context, words, -1);
    if (code == REG_ESIZE) {
        sqlite3_result_error_code(context, USER_SQL_PAST_LIMIT);
    }
    free(words);
    return NULL;
}

/* regexp(PATTERN, TEXT). SQLite keeps a constant pattern compiled while the statement runs. */
static void regexp_function(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    static locale_t utf8; /* in the program's locale, a dot would match one byte */
    const char *pattern = (const char *)sqlite3_value_text(argv[0]);
    const char *text = (const char *)sqlite3_value_text(argv[1]);
    regmatch_t whole = {.rm_eo = sqlite3_value_bytes(argv[1])}; /* also behind a zero byte */
    regex_t *kept = sqlite3_get_auxdata(context, 0);
    regex_t *regex;
    locale_t before;

    (void)argc;
    if (pattern == NULL || text == NULL) {
        return;
    }
    if (utf8 == NULL) {
        utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    }
    if (utf8 == NULL) {
        sqlite3_result_error(context, "REGEXP needs the locale C.UTF-8: install it", -1);
        return;
    }
    before = uselocale(utf8);
    regex = kept != NULL ? kept : regexp_new(context, pattern);
    if (regex != NULL) {
        sqlite3_result_int(context, regexec(regex, text, 1, &whole, REG_STARTEND) == 0);
    }
    uselocale(before);
    if (regex != kept) {
        sqlite3_set_auxdata(context, 0, regex, regexp_free);
    }
}

bool user_sql_strings_add(struct ledger *ledger, const char *secret, struct err *err)
{
    /* No table or index may use them: other programs that open the ledger lack them. */
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY;
    sqlite3 *db = ledger->db;

    return (sqlite3_create_function(db, "sha256", 1, flags, NULL, sha256_function, NULL, NULL) ==
                SQLITE_OK &&
            sqlite3_create_function(db, "regexp", 2, flags, NULL, regexp_function, NULL, NULL) ==
                SQLITE_OK &&
            (secret == NULL ||
             sqlite3_create_function_v2(db, "hmac", 1, flags, mem_text(secret), hmac_function, NULL,
                                        NULL, free) == SQLITE_OK)) ||
           ledger_error(ledger, err, "cannot prepare for the user's SQL");
}
