/* Tokens of an OAuth 2 provider (client credentials, RFC 6749), or of a program.
 *
 * An answer's own expires_in counts from now on, so the machine's clock needn't be right. A JWT
 * alone has a time of the provider's clock. */
#include "kafka/login/login_oauth.h"

#include "base/clock.h"
#include "base/command.h"
#include "base/mem.h"
#include "base/text.h"
#include "config/config_address.h"
#include "formats/json_writer.h"
#include "base/fetch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

#define ENDPOINT "sasl.oauthbearer.token.endpoint.url"
#define COMMAND  "sasl.oauthbearer.token.command"

enum {
    TIMEOUT_MS = 30000,
    LIFE_UNKNOWN_S = 300, /* shorter than any provider's */
    WORDS_SIZE = 512,     /* of what a provider says */
    TOKEN_KIB_MAX = 512,  /* brokers take no larger log-in (sasl.server.max.receive.size) */
    HTTP_OK = 200,
    HTTP_BAD_REQUEST = 400,
    HTTP_UNAUTHORIZED = 401,
    HTTP_TIMEOUT = 408,
    HTTP_TOO_MANY = 429,
    HTTP_SERVER_ERROR = 500,
};

constexpr int LIFE_S_MAX = 30 * 24 * 3600;

/* ── what a token says ───────────────────────────────────────────────────────────────────────── */

/* A number, or a text with one, as Azure gives it. False: it isn't there. */
static bool read_number(yyjson_val *object, const char *name, double *number_out)
{
    yyjson_val *value = yyjson_obj_get(object, name);
    const char *text = yyjson_get_str(value);
    char *end = NULL;
    double number = text != NULL ? strtod(text, &end) : yyjson_get_num(value);

    if (text != NULL ? end == text || *end != '\0' : !yyjson_is_num(value)) {
        return false;
    }
    *number_out = number;
    return true;
}

/* When a JWT ends, in seconds since 1970. False: it doesn't say, or isn't a JWT. */
static bool read_expiry(const char *token, double *expiry_out)
{
    const char *dot = strchr(token, '.');
    const size_t size = dot != NULL ? strcspn(dot + 1, ".+/") : 0; /* base64url has no + and / */
    struct buffer claims = {0};
    const bool is_jwt =
        size > 0 && dot[1 + size] == '.' && json_read_base64(&claims, dot + 1, size, false);
    yyjson_doc *document = is_jwt ? yyjson_read(claims.at, claims.size, 0) : NULL;
    bool found = read_number(yyjson_doc_get_root(document), "exp", expiry_out);

    yyjson_doc_free(document);
    buffer_deinit(&claims);
    return found;
}

static bool is_token(const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        if (*at <= ' ' || *at > '~') {
            return false;
        }
    }
    return *text != '\0';
}

bool login_oauth_read(const char *text, int64_t now_ms, struct login_token *token_out,
                      struct err *err)
{
    const bool is_json = text[strspn(text, " \t\r\n")] == '{';
    yyjson_doc *document = is_json ? yyjson_read(text, strlen(text), 0) : NULL;
    yyjson_val *root = yyjson_doc_get_root(document);
    const char *token = is_json ? yyjson_get_str(yyjson_obj_get(root, "access_token")) : text;
    double life_s = LIFE_UNKNOWN_S;
    bool good = token != NULL && is_token(token);

    if (!good) {
        err_set(err, ERR_SETTINGS, 0,
                "the response contains no token: expected the token alone (such as a JWT), or JSON "
                "with the field access_token");
    } else if (strlen(token) > (size_t)TOKEN_KIB_MAX * 1024) {
        good = err_set(err, ERR_SETTINGS, 0, "the token is larger than %d KiB", TOKEN_KIB_MAX);
    } else if (!read_number(root, "expires_in", &life_s) && read_expiry(token, &life_s)) {
        life_s -= (double)now_ms / 1000;
    }
    if (good && !(life_s > 0)) {
        good = err_set(
            err, ERR_SETTINGS, 0,
            "the token has expired already, %.0f s ago, if this machine's clock is right", -life_s);
    }
    if (good) {
        token_out->text = mem_text(token);
        token_out->life_ms = (int64_t)((life_s < LIFE_S_MAX ? life_s : LIFE_S_MAX) * 1000);
    }
    yyjson_doc_free(document);
    return good;
}

/* ── where it comes from ─────────────────────────────────────────────────────────────────────── */

/* A provider may repeat what it was asked: the secret in either of its forms. */
static void hide_secret(const char *text, const char *secret, char words[WORDS_SIZE])
{
    static const char HIDDEN[] = "[hidden]";
    char *encoded = config_address_encode(secret);
    size_t size = 0;

    while (*text != '\0' && size + sizeof(HIDDEN) < WORDS_SIZE) {
        const char *form = strncmp(text, encoded, strlen(encoded)) == 0 ? encoded : secret;

        if (*form != '\0' && strncmp(text, form, strlen(form)) == 0) {
            size += (size_t)snprintf(words + size, WORDS_SIZE - size, "%s", HIDDEN);
            text += strlen(form);
        } else {
            words[size++] = *text++;
        }
    }
    words[size] = '\0';
    free(encoded);
}

/* What the provider says in its answer, in a line; no secret is in it. */
static void describe_answer(const struct fetch_answer *answer, const char *secret,
                            char words[WORDS_SIZE])
{
    yyjson_doc *document = yyjson_read(answer->body, answer->size, 0);
    yyjson_val *root = yyjson_doc_get_root(document);
    const char *error = yyjson_get_str(yyjson_obj_get(root, "error"));
    const char *more = yyjson_get_str(yyjson_obj_get(root, "error_description"));
    char *said;

    if (error != NULL) {
        said = mem_print("%s%s%s", error, more != NULL ? ": " : "", more != NULL ? more : "");
    } else {
        said = mem_text(answer->size > 0 ? answer->body : "nothing more");
    }
    yyjson_doc_free(document);
    hide_secret(said, secret, words);
    text_clean(words, WORDS_SIZE);
    free(said);
}

static bool read_answer(const struct fetch_answer *answer, const char *url, const char *secret,
                        struct login_token *token_out, struct err *err)
{
    char shown[FETCH_SHOWN_SIZE];
    char words[WORDS_SIZE];
    bool is_passing = answer->status >= HTTP_SERVER_ERROR || answer->status == HTTP_TIMEOUT ||
                      answer->status == HTTP_TOO_MANY;

    fetch_shown(url, shown);
    if (answer->status == HTTP_OK) {
        return login_oauth_read(answer->body, CLOCK_SYSTEM.wall_ms(NULL), token_out, err) ||
               err_wrap(err, "%s has answered", shown);
    }
    describe_answer(answer, secret, words);
    return err_set(err, is_passing ? ERR_TEMPORARY : ERR_SETTINGS, (int)answer->status,
                   "%s gives no token (HTTP %ld): %s", shown, answer->status, words);
}

/* RFC 6749, 2.3.1 wants the client's id and secret form-encoded, but many providers take them only
 * as they are. So that comes first, and the other form after a refusal. */
static bool ask_in_both_forms(struct fetch_request request, const char *id, const char *secret,
                              struct fetch_answer *answer, struct err *err)
{
    char *encoded_id = config_address_encode(id);
    char *encoded_secret = config_address_encode(secret);
    char *plain = mem_print("%s:%s", id, secret);
    char *encoded = mem_print("%s:%s", encoded_id, encoded_secret);
    bool done;

    request.user_password = plain;
    done = fetch(&request, answer, err);
    if (done && (answer->status == HTTP_UNAUTHORIZED || answer->status == HTTP_BAD_REQUEST) &&
        strcmp(plain, encoded) != 0) {
        struct fetch_answer second = {.body = NULL};

        request.user_password = encoded;
        done = fetch(&request, &second, err);
        /* A 400 for the first form may tell of another fault, such as the scope. */
        if (done && second.status != HTTP_UNAUTHORIZED) {
            free(answer->body);
            *answer = second;
        } else {
            free(second.body);
        }
    }
    free(encoded);
    free(plain);
    free(encoded_secret);
    free(encoded_id);
    return done;
}

static bool ask_provider(const struct login_settings *settings, struct login_token *token_out,
                         struct err *err)
{
    const char *url = login_setting(settings, ENDPOINT);
    const char *secret = login_setting(settings, "sasl.oauthbearer.client.secret");
    const char *scope = login_setting(settings, "sasl.oauthbearer.scope");
    const char *id = login_setting(settings, "sasl.oauthbearer.client.id");
    char *encoded = config_address_encode(scope != NULL ? scope : "");
    char *body =
        mem_print("grant_type=client_credentials%s%s", scope != NULL ? "&scope=" : "", encoded);
    const struct fetch_request request = {
        .url = url,
        .content_type = "application/x-www-form-urlencoded",
        .accept = "application/json",
        .body = body,
        .tls.ca_file = login_setting(settings, "https.ca.location"),
        .timeout_ms = TIMEOUT_MS,
    };
    struct fetch_answer answer = {.body = NULL};
    bool done = ask_in_both_forms(request, id, secret, &answer, err) &&
                read_answer(&answer, url, secret, token_out, err);

    free(answer.body);
    free(body);
    free(encoded);
    return done;
}

bool login_oauth(const struct login_settings *settings, struct login_token *token_out,
                 struct err *err)
{
    const char *command = login_setting(settings, COMMAND);
    char *printed = NULL;
    bool done;

    if (command == NULL) {
        return ask_provider(settings, token_out, err);
    }
    done = (command_run(command, TIMEOUT_MS, &printed, err) &&
            login_oauth_read(printed, CLOCK_SYSTEM.wall_ms(NULL), token_out, err)) ||
           err_wrap(err, COMMAND);
    free(printed);
    return done;
}
