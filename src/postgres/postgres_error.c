/* An error of PostgreSQL is transient, is the fault of a row, or needs a person. Its SQLSTATE
 * mostly tells which. Where one code has several causes, the file or function of the server's
 * source that raised the error decides. Unlike the message, these names are the same in each
 * language. */
#include "postgres/postgres_internal.h"

#include "base/count.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "postgres/postgres_writer.h"

#include <stdlib.h>
#include <string.h>

enum { DETAIL_SHOWN = 300 }; /* bytes of it in a message */

/* Accepts a field that the result doesn't have. */
static bool field_begins(const PGresult *result, int field, const char *beginning)
{
    const char *text = pq.PQresultErrorField(result, field);

    return text != NULL && strncmp(text, beginning, strlen(beginning)) == 0;
}

bool postgres_lost(struct postgres *postgres, struct err *err)
{
    const char *words = pq.PQerrorMessage(postgres->connection);

    postgres->fault.limit_met = POSTGRES_LIMIT_QUERY;
    err_set(err, ERR_TEMPORARY, 0, "PostgreSQL: %.*s", (int)strcspn(words, "\n"), words);
    text_clean(err->text, sizeof(err->text));
    return false;
}

/* Triggers and functions may raise any code, also one of their own. So the list has the codes that
 * are not a row's fault, and any other code refuses the row. The first line that matches counts. */
static enum err_kind error_kind_of_code(const PGresult *result)
{
    static const struct {
        const char *begins;
        enum err_kind kind;
    } KINDS[] = {
        {"08", ERR_TEMPORARY},    /* the connection */
        {"0A", ERR_DECISION},     /* not supported */
        {"0B", ERR_DECISION},     /* a transaction can't begin */
        {"0L", ERR_DECISION},     /* a grantor */
        {"0P", ERR_DECISION},     /* a role */
        {"2200H", ERR_DECISION},  /* a sequence is used up: each row would be refused */
        {"25006", ERR_TEMPORARY}, /* a standby */
        {"25P03", ERR_TEMPORARY}, /* our transaction was idle for too long */
        {"25P04", ERR_TEMPORARY}, /* transaction_timeout */
        {"25", ERR_DECISION},     /* the transaction's state */
        {"26", ERR_DECISION},     /* a prepared statement */
        {"28", ERR_DECISION},     /* a log-in */
        {"2B", ERR_DECISION},     /* objects that depend on another */
        {"2D", ERR_DECISION},     /* a trigger commits */
        {"3B", ERR_DECISION},     /* a savepoint */
        {"3D", ERR_DECISION},     /* a database's name */
        {"3F", ERR_DECISION},     /* a schema's name */
        {"40", ERR_TEMPORARY},    /* a deadlock */
        {"42", ERR_DECISION},     /* a permission, a name, the syntax */
        {"53400", ERR_DECISION},  /* temp_file_limit: fewer rows may stay below it */
        {"53", ERR_TEMPORARY},    /* disk, memory, connections */
        {"55P03", ERR_TEMPORARY}, /* lock_timeout */
        {"55", ERR_DECISION},     /* an object's state */
        {"57", ERR_TEMPORARY},    /* a shutdown, or a cancelled statement */
        {"58", ERR_TEMPORARY},    /* the server's file I/O */
        {"72", ERR_TEMPORARY},    /* the snapshot is too old */
        {"F0", ERR_DECISION},     /* the server's configuration file */
        {"HV", ERR_DECISION},     /* a foreign table */
        {"XX", ERR_DECISION},     /* an internal error, or damage */
    };

    for (size_t i = 0; i < COUNT(KINDS); i++) {
        if (field_begins(result, PG_DIAG_SQLSTATE, KINDS[i].begins)) {
            return KINDS[i].kind;
        }
    }
    return ERR_CONTENT;
}

static enum err_kind error_kind(const PGresult *result, bool names_column)
{
    enum err_kind kind = error_kind_of_code(result);

    /* PgBouncer has one code for all its errors. This one stays until its pool_mode changes. */
    if (field_begins(result, PG_DIAG_MESSAGE_PRIMARY, "transaction blocks not allowed")) {
        return ERR_SETTINGS;
    }
    /* The session ends, whatever the code is. Poolers don't send the field that isn't localized. */
    if (field_begins(result, PG_DIAG_SEVERITY_NONLOCALIZED, "FATAL") ||
        field_begins(result, PG_DIAG_SEVERITY_NONLOCALIZED, "PANIC") ||
        field_begins(result, PG_DIAG_SEVERITY, "FATAL")) {
        return ERR_TEMPORARY;
    }
    if (kind != ERR_DECISION) {
        return kind;
    }
    /* Some types have other codes for a value that they can't read. */
    if (names_column || field_begins(result, PG_DIAG_SOURCE_FILE, "tsquery") ||
        field_begins(result, PG_DIAG_SOURCE_FILE, "tsvector")) {
        return ERR_CONTENT;
    }
    /* A policy of row security refuses a row with the code of a missing permission. */
    if (field_begins(result, PG_DIAG_SOURCE_FUNCTION, "ExecWithCheckOptions")) {
        return ERR_CONTENT;
    }
    /* A trigger's RAISE refuses the row, unless it has the code of an internal error. */
    if (field_begins(result, PG_DIAG_SOURCE_FUNCTION, "exec_stmt_raise") &&
        !field_begins(result, PG_DIAG_SQLSTATE, "XX")) {
        return ERR_CONTENT;
    }
    return ERR_DECISION;
}

/* For a transient error. A proxy may give its time limit any code, so the list has the others. */
static enum postgres_limit error_limit(const PGresult *result)
{
    static const char *const OTHERS[] = {"25006", "40", "53100", "55P03", "58"};

    for (size_t i = 0; i < COUNT(OTHERS); i++) {
        if (field_begins(result, PG_DIAG_SQLSTATE, OTHERS[i])) {
            return POSTGRES_LIMIT_NONE;
        }
    }
    return field_begins(result, PG_DIAG_SOURCE_FILE, "lock.c") ? POSTGRES_LIMIT_LOCKS
                                                               : POSTGRES_LIMIT_QUERY;
}

/* The context of an error in a COPY is "COPY t, line 7, column a: …", in the server's language.
 * Returns what follows the number. */
static const char *postgres_read_context(struct postgres *postgres, const char *context)
{
    const char *at = context == NULL ? NULL : strstr(context, "COPY");
    char *rest;

    at = at == NULL ? NULL : strchr(at, ',');
    if (at == NULL) {
        return "";
    }
    postgres->fault.line = strtoul(at + strcspn(at, "0123456789"), &rest, 10);
    return rest[0] == ',' ? rest + strspn(rest, ", ") : "";
}

/* The text, with … for all between the first `open` and the last `close`. Takes the text. */
static char *text_hide(char *text, const char *open, const char *close)
{
    const char *begin = strstr(text, open);
    const char *end = "";
    char *hidden;

    if (begin == NULL) {
        return text;
    }
    begin += strlen(open);
    for (const char *at = begin; (at = strstr(at, close)) != NULL; at++) {
        end = at;
    }
    hidden = mem_print("%.*s…%s", (int)(begin - text), text, end);
    free(text);
    return hidden;
}

/* PostgreSQL quotes a value that it can't read, with the marks of its language. Takes the text. */
static char *text_hide_quoted(char *text)
{
    const char *german = strstr(text, "»");
    const char *french = strstr(text, "«");

    if (german != NULL && french != NULL) {
        text = german < french ? text_hide(text, "»", "«") : text_hide(text, "«", "»");
    }
    return text_hide(text, "\"", "\"");
}

/* Log, events and the page show these texts, so they must have no value of a row. The detail of a
 * constraint is "Key (id)=(7) …" or "Failing row contains (7, tea)". Takes both texts. */
static void error_hide_values(const PGresult *result, bool names_column, char **words,
                              char **detail)
{
    const bool is_constraint = field_begins(result, PG_DIAG_SQLSTATE, "23") ||
                               field_begins(result, PG_DIAG_SQLSTATE, "44");
    const bool is_value = field_begins(result, PG_DIAG_SQLSTATE, "22") &&
                          !field_begins(result, PG_DIAG_SOURCE_FILE, "guc");

    if (!is_constraint &&
        (is_value || names_column || field_begins(result, PG_DIAG_SOURCE_FILE, "tsquery") ||
         field_begins(result, PG_DIAG_SOURCE_FILE, "tsvector"))) {
        *words = text_hide_quoted(*words);
    }
    if (names_column || is_value) {
        *detail = text_hide_quoted(*detail);
    } else if (is_constraint) {
        const bool is_key = !field_begins(result, PG_DIAG_SQLSTATE, "23502") &&
                            !field_begins(result, PG_DIAG_SQLSTATE, "23514") &&
                            strstr(*detail, ")=(") != NULL;

        *detail = text_hide(*detail, is_key ? ")=(" : "(", ")");
    }
}

bool postgres_refuse(struct postgres *postgres, const PGresult *result, struct err *err)
{
    const char *state = pq.PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *words = pq.PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    const char *detail = pq.PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
    const char *hint = pq.PQresultErrorField(result, PG_DIAG_MESSAGE_HINT);
    const char *column =
        postgres_read_context(postgres, pq.PQresultErrorField(result, PG_DIAG_CONTEXT));
    enum err_kind kind;

    if (state == NULL || words == NULL) { /* libpq's own */
        return postgres_lost(postgres, err);
    }
    kind = error_kind(result, column[0] != '\0');
    postgres->fault.limit_met = kind == ERR_TEMPORARY ? error_limit(result) : POSTGRES_LIMIT_NONE;
    snprintf(postgres->fault.state, sizeof(postgres->fault.state), "%s", state);
    postgres->fault.may_be_transient = strcmp(state, "XX000") == 0;
    postgres->fault.is_duplicate = strcmp(state, "23505") == 0;
    postgres->fault.has_met_duplicate |= postgres->fault.is_duplicate;
    postgres->fault.may_be_value =
        column[0] == '\0' &&
        (kind == ERR_DECISION || strncmp(state, "22", 2) == 0 || strcmp(state, "42601") == 0);
    /* The hint tells what ends the wait. */
    if (kind == ERR_TEMPORARY && hint != NULL) {
        detail = hint;
    } else if (column[0] != '\0' || detail == NULL) {
        detail = column;
    }

    char *said = mem_text(words);
    char *more = mem_text(detail);

    if (strstr(words, REFUSAL) == NULL) { /* that text is the job's, and tells the cause */
        error_hide_values(result, column[0] != '\0', &said, &more);
    }
    err_set(err, kind, 0, "PostgreSQL: %.*s%s%.*s%s", err_fit(said, DETAIL_SHOWN), said,
            more[0] == '\0' ? "" : " (", err_fit(more, DETAIL_SHOWN), more,
            more[0] == '\0' ? "" : ")");
    free(said);
    free(more);
    if (field_begins(result, PG_DIAG_SOURCE_FUNCTION,
                     "check_enable_rls")) { /* row_security = off */
        char *role = strbuf_quote(pq.PQuser(postgres->connection), '"');

        err_set(err, kind, 0,
                "PostgreSQL: %.*s. If the role may see all rows, let a superuser run: "
                "ALTER ROLE %s BYPASSRLS",
                err_fit(words, DETAIL_SHOWN), words, role);
        free(role);
    }
    text_clean(err->text, sizeof(err->text));
    return false;
}

const struct postgres_fault *postgres_fault(const struct postgres *postgres)
{
    return &postgres->fault;
}

/* A COMMIT that is cancelled while it waits for a standby succeeds, with only this warning. */
void postgres_on_notice(void *arg, const PGresult *notice)
{
    struct postgres *postgres = arg;
    const char *words = pq.PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY);

    if (field_begins(notice, PG_DIAG_SOURCE_FUNCTION, "SyncRepWaitForLSN")) {
        postgres->is_unreplicated = true;
    }
    if (words != NULL) {
        log_debug("PostgreSQL: %.*s", (int)strcspn(words, "\n"), words);
    }
}
