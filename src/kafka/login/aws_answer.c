#include "kafka/login/aws_answer.h"

#include "base/mem.h"
#include "base/text.h"
#include "config/config_time.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <yyjson.h>

enum { PART_KIB_MAX = 64 }; /* a session's token has some KiB */

static bool check_part(const char *name, const char *text, struct err *err)
{
    if (text == NULL || *text == '\0') {
        return err_set(err, ERR_SETTINGS, 0, "there is no %s in the answer", name);
    }
    return strlen(text) <= (size_t)PART_KIB_MAX * 1024 ||
           err_set(err, ERR_SETTINGS, 0, "the answer's %s is larger than %d KiB", name,
                   PART_KIB_MAX);
}

/* Takes the four texts, of which NULL isn't there. */
static bool take(const char *key_id, const char *secret, const char *session, const char *expires,
                 struct aws_credentials *credentials_out, struct err *err)
{
    int64_t expires_ms = INT64_MAX;

    if (!check_part("AccessKeyId", key_id, err) || !check_part("SecretAccessKey", secret, err) ||
        (session != NULL && !check_part("SessionToken", session, err))) {
        return false;
    }
    if (expires != NULL && !config_time_rfc3339(expires, &expires_ms)) {
        return err_set(err, ERR_SETTINGS, 0, "'%.40s' isn't a time, as Expiration has to be",
                       expires);
    }
    *credentials_out = (struct aws_credentials){.key_id = mem_text(key_id),
                                                .secret = mem_text(secret),
                                                .session = mem_text(session),
                                                .expires_ms = expires_ms};
    return true;
}

/* The text of a field, however its name's letters are written: services differ. */
static const char *field(yyjson_val *object, const char *name)
{
    yyjson_val *key;
    size_t i;
    size_t count;
    yyjson_val *value;

    if (!yyjson_is_obj(object)) {
        return NULL;
    }
    yyjson_obj_foreach(object, i, count, key, value)
    {
        const char *found = yyjson_get_str(key);

        if (found != NULL && strcasecmp(found, name) == 0 && yyjson_get_len(value) > 0) {
            return yyjson_get_str(value);
        }
    }
    return NULL;
}

bool aws_answer_json(const char *text, struct aws_credentials *credentials_out, struct err *err)
{
    yyjson_doc *doc = yyjson_read(text, strlen(text), 0);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const char *session = field(root, "SessionToken");
    bool done;

    if (yyjson_is_obj(root)) {
        done = take(field(root, "AccessKeyId"), field(root, "SecretAccessKey"),
                    session != NULL ? session : field(root, "Token"), field(root, "Expiration"),
                    credentials_out, err);
    } else {
        done = err_set(err, ERR_SETTINGS, 0, "the answer isn't a JSON object");
    }

    yyjson_doc_free(doc);
    return done;
}

/* What stands between <NAME> and </NAME>: NULL = there is none. Nothing in credentials needs XML's
 * escapes. The caller frees it. */
static char *element(const char *text, const char *name)
{
    char *tag = mem_print("<%s>", name);
    const char *begin = strstr(text, tag);
    const char *end = begin == NULL ? NULL : strchr(begin + strlen(tag), '<');
    char *value = end == NULL ? NULL
                              : mem_print("%.*s", (int)(end - begin - (ptrdiff_t)strlen(tag)),
                                          begin + strlen(tag));

    free(tag);
    return value;
}

bool aws_answer_xml(const char *text, struct aws_credentials *credentials_out, struct err *err)
{
    char *key_id = element(text, "AccessKeyId");
    char *secret = element(text, "SecretAccessKey");
    char *session = element(text, "SessionToken");
    char *expires = element(text, "Expiration");
    bool done = take(key_id, secret, session, expires, credentials_out, err);

    free(key_id);
    free(secret);
    free(session);
    free(expires);
    return done;
}

void aws_answer_reason(const char *text, char reason[AWS_REASON_SIZE])
{
    yyjson_doc *doc = yyjson_read(text, strlen(text), 0);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const char *json_code = field(root, "Code");
    const char *json_message = field(root, "Message");
    char *code = json_code != NULL ? mem_text(json_code) : element(text, "Code");
    char *message = json_message != NULL ? mem_text(json_message) : element(text, "Message");

    if (code != NULL || message != NULL) {
        snprintf(reason, AWS_REASON_SIZE, "%s%s%s", code != NULL ? code : "",
                 code != NULL && message != NULL ? ": " : "", message != NULL ? message : "");
    } else {
        snprintf(reason, AWS_REASON_SIZE, "%.200s", text);
    }
    text_clean(reason, AWS_REASON_SIZE);
    free(code);
    free(message);
    yyjson_doc_free(doc);
}

bool aws_answer_is_private(const char *uri)
{
    static const char *const HOSTS[] = {"localhost", "[::1]", "169.254.170.2", "169.254.170.23",
                                        "[fd00:ec2::23]"};
    const char *host = uri + strlen("http://");
    size_t size;

    if (strncasecmp(uri, "http://", strlen("http://")) != 0) {
        return strncasecmp(uri, "https://", strlen("https://")) == 0;
    }
    size = strcspn(host, "/");
    if (memchr(host, '@', size) != NULL) {
        return false; /* what stands before it is a user's name */
    }
    size = *host == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
    for (size_t i = 0; i < sizeof(HOSTS) / sizeof(HOSTS[0]); i++) {
        if (strlen(HOSTS[i]) == size && strncasecmp(host, HOSTS[i], size) == 0) {
            return true;
        }
    }
    return strncmp(host, "127.", 4) == 0 && strspn(host, "0123456789.") == size;
}
