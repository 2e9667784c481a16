#include "kafka/login/aws_services.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/text.h"
#include "config/config_address.h"
#include "kafka/login/aws_answer.h"
#include "kafka/login/aws_files.h"
#include "base/fetch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { STS_MS = 10000, NEAR_MS = 5000, TOKEN_MIB_MAX = 1 };
enum { OK = 200, NOT_FOUND = 404, REQUEST_TIMEOUT = 408, TOO_MANY = 429, SERVER_ERRORS = 500 };

#define STS_VERSION "2011-06-15"

/* Some of these come with status 400. */
static bool is_passing(long status, const char *reason)
{
    return status >= SERVER_ERRORS || status == REQUEST_TIMEOUT || status == TOO_MANY ||
           strstr(reason, "Throttl") != NULL || strstr(reason, "IDPCommunicationError") != NULL;
}

/* The body of an answer that says yes; the caller frees it. */
static bool ask(const struct fetch_request *request, char **body_out, struct err *err)
{
    struct fetch_answer answer;
    char reason[AWS_REASON_SIZE];
    char shown[FETCH_SHOWN_SIZE];

    if (!fetch(request, &answer, err)) {
        return false;
    }
    if (answer.status == OK) {
        *body_out = answer.body;
        return true;
    }
    aws_answer_reason(answer.body, reason);
    free(answer.body);
    fetch_shown(request->url, shown);
    err_set(err, is_passing(answer.status, reason) ? ERR_TEMPORARY : ERR_SETTINGS,
            (int)answer.status, "%s answers with status %ld: %s", shown, answer.status, reason);
    return false;
}

/* The caller frees it; NULL = an error. A second line of the token would be a header of its own. */
static char *token_header(const char *name, const char *token, struct err *err)
{
    char *trimmed = text_trimmed(token);
    char *header = NULL;

    if (strchr(trimmed, '\n') != NULL) {
        err_set(err, ERR_SETTINGS, 0, "the token for the header %s has several lines", name);
    } else {
        header = mem_print("%s: %s", name, trimmed);
    }
    free(trimmed);
    return header;
}

/* ── roles: STS ──────────────────────────────────────────────────────────────────────────────── */

static bool is_web_address(const char *address)
{
    const char *host = NULL;

    if (strncasecmp(address, "https://", strlen("https://")) == 0) {
        host = address + strlen("https://");
    } else if (strncasecmp(address, "http://", strlen("http://")) == 0) {
        host = address + strlen("http://");
    }
    return host != NULL && strcspn(host, "/:") > 0 && strpbrk(host, "?# ") == NULL;
}

/* Without a '/' at its end. The caller frees it; NULL = an error. Without a scheme libcurl would
 * send tokens in the clear. */
static char *sts_endpoint(const char *region, struct err *err)
{
    const char *variable =
        aws_variable("AWS_ENDPOINT_URL_STS") != NULL ? "AWS_ENDPOINT_URL_STS" : "AWS_ENDPOINT_URL";
    const char *set = aws_variable(variable);
    char shown[FETCH_SHOWN_SIZE];
    char *endpoint;

    if (set != NULL && !is_web_address(set)) {
        fetch_shown(set, shown);
        err_set(err, ERR_SETTINGS, 0, "%s must be as https://HOST or http://HOST:PORT, not '%s'",
                variable, shown);
        return NULL;
    }
    if (!aws_token_is_region(region)) {
        err_set(err, ERR_SETTINGS, 0,
                "AWS_REGION must be the name of a region, as in eu-central-1, not '%.40s'", region);
        return NULL;
    }
    if (set == NULL) {
        return mem_print("https://sts.%s.amazonaws.com%s", region,
                         strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
    }
    endpoint = mem_text(set);
    for (size_t size = strlen(endpoint); endpoint[size - 1] == '/'; size--) {
        endpoint[size - 1] = '\0';
    }
    return endpoint;
}

static bool ask_sts(const struct fetch_request *request, const struct aws_role *role,
                    struct aws_credentials *credentials_out, struct err *err)
{
    char *body;
    bool done = ask(request, &body, err);

    if (done) {
        done = aws_answer_xml(body, credentials_out, err);
        free(body);
    }
    return done || err_wrap(err, "the role %s", role->arn);
}

static const char *session_name(const struct aws_role *role)
{
    return role->session_name != NULL ? role->session_name : "oncesink";
}

static bool read_token(const char *path, char **token_out, struct err *err)
{
    FILE *file = fopen(path, "re");
    char *text;
    size_t size;
    bool done;

    if (file == NULL) {
        err_set(err, ERR_SETTINGS, errno, "the token file %s can't be read: %s", path,
                strerror(errno));
        return false;
    }
    done = text_read(file, path, TOKEN_MIB_MAX, &text, &size, err);
    fclose(file);
    if (done) {
        *token_out = text_trimmed(text);
        free(text);
    }
    return done;
}

bool aws_services_web_identity(const struct aws_role *role, const char *token_file,
                               struct aws_credentials *credentials_out, struct err *err)
{
    char *endpoint = sts_endpoint(role->region, err);
    char *token;
    char *texts[3];
    char *body;
    bool done;

    if (endpoint == NULL || !read_token(token_file, &token, err)) {
        free(endpoint);
        return false;
    }
    texts[0] = config_address_encode(role->arn);
    texts[1] = config_address_encode(session_name(role));
    texts[2] = config_address_encode(token);
    body = mem_print("Action=AssumeRoleWithWebIdentity&Version=" STS_VERSION
                     "&RoleArn=%s&RoleSessionName=%s&WebIdentityToken=%s",
                     texts[0], texts[1], texts[2]);
    done = ask_sts(&(struct fetch_request){.url = endpoint,
                                           .content_type = "application/x-www-form-urlencoded",
                                           .body = body,
                                           .timeout_ms = STS_MS},
                   role, credentials_out, err);
    for (size_t i = 0; i < 3; i++) {
        free(texts[i]);
    }
    free(body);
    free(endpoint);
    free(token);
    return done;
}

bool aws_services_role(const struct aws_role *role, const struct aws_credentials *source,
                       struct aws_credentials *credentials_out, struct err *err)
{
    char *endpoint = sts_endpoint(role->region, err);

    if (endpoint == NULL) {
        return false;
    }

    char *arn = config_address_encode(role->arn);
    char *name = config_address_encode(session_name(role));
    char *id = role->external_id != NULL ? config_address_encode(role->external_id) : NULL;
    char *query = mem_print("Action=AssumeRole%s%s&RoleArn=%s&RoleSessionName=%s"
                            "&Version=" STS_VERSION,
                            id != NULL ? "&ExternalId=" : "", id != NULL ? id : "", arn, name);
    char *url = aws_sign(
        &(struct aws_question){
            .endpoint = endpoint, .service = "sts", .region = role->region, .query = query},
        source, CLOCK_SYSTEM.wall_ms(NULL));
    bool done = ask_sts(&(struct fetch_request){.url = url, .timeout_ms = STS_MS}, role,
                        credentials_out, err);

    free(url);
    free(query);
    free(id);
    free(name);
    free(arn);
    free(endpoint);
    return done;
}

/* ── containers ──────────────────────────────────────────────────────────────────────────────── */

#define CONTAINER_URI   "AWS_CONTAINER_CREDENTIALS_FULL_URI"
#define CONTAINER_PATH  "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
#define CONTAINER_TOKEN "AWS_CONTAINER_AUTHORIZATION_TOKEN"

bool aws_services_has_container(void)
{
    return aws_variable(CONTAINER_URI) != NULL || aws_variable(CONTAINER_PATH) != NULL;
}

bool aws_services_container(struct aws_credentials *credentials_out, struct err *err)
{
    const char *path = aws_variable(CONTAINER_PATH);
    const char *token_file = aws_variable(CONTAINER_TOKEN "_FILE");
    char *uri = path != NULL ? mem_print("http://169.254.170.2%s", path)
                             : mem_text(aws_variable(CONTAINER_URI));
    char *token = mem_text(aws_variable(CONTAINER_TOKEN));
    char *header = NULL;
    char *body = NULL;
    const char *variable = path != NULL ? CONTAINER_PATH : CONTAINER_URI;
    char shown[FETCH_SHOWN_SIZE];
    bool done;

    fetch_shown(uri, shown);
    done = aws_answer_is_private(uri) ||
           err_set(err, ERR_SETTINGS, 0, "%s points to another machine without TLS: %s. Use https",
                   variable, shown);
    if (done && token_file != NULL) {
        free(token);
        token = NULL;
        done = read_token(token_file, &token, err);
    }
    if (done && token != NULL) {
        header = token_header("Authorization", token, err);
        done = header != NULL;
    }
    if (done) {
        done = ask(&(struct fetch_request){.url = uri,
                                           .accept = "application/json",
                                           .headers = header,
                                           .timeout_ms = NEAR_MS},
                   &body, err) &&
               (aws_answer_json(body, credentials_out, err) || err_wrap(err, "%s", variable));
    }
    free(body);
    free(header);
    free(token);
    free(uri);
    return done;
}

/* ── EC2 ─────────────────────────────────────────────────────────────────────────────────────── */

/* Asks for what is below latest/. `header` is sent. */
static bool ask_instance(const char *method, const char *path, const char *header, char **body_out,
                         struct err *err)
{
    const char *set = aws_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    const char *endpoint = set != NULL ? set : "http://169.254.169.254";
    size_t size = strlen(endpoint);
    char *url = mem_print("%s%slatest/%s", endpoint, endpoint[size - 1] == '/' ? "" : "/", path);
    bool done = ask(
        &(struct fetch_request){
            .url = url, .method = method, .headers = header, .timeout_ms = NEAR_MS},
        body_out, err);

    free(url);
    return done;
}

/* Three questions: a token for the other two, the role's name, its credentials. */
bool aws_services_instance(struct aws_credentials *credentials_out, struct err *err)
{
    static const char ROLES[] = "meta-data/iam/security-credentials/";
    const char *disabled = aws_variable("AWS_EC2_METADATA_DISABLED");
    char *token = NULL;
    char *header = NULL;
    char *role = NULL;
    char *path = NULL;
    char *body = NULL;
    bool done = false;

    if (disabled != NULL && strcasecmp(disabled, "true") == 0) {
        return err_set(err, ERR_SETTINGS, 0, "AWS_EC2_METADATA_DISABLED is true");
    }
    if (!ask_instance("PUT", "api/token", "X-aws-ec2-metadata-token-ttl-seconds: 60", &token,
                      err)) {
        goto out;
    }
    header = token_header("X-aws-ec2-metadata-token", token, err);
    if (header == NULL) {
        goto out;
    }
    if (!ask_instance(NULL, ROLES, header, &role, err)) {
        if (err->cause == NOT_FOUND) {
            err_set(err, ERR_SETTINGS, 0, "this instance has no role");
        }
        goto out;
    }
    path = mem_print("%s%.*s", ROLES, (int)strcspn(role, "\r\n"), role);
    done =
        ask_instance(NULL, path, header, &body, err) && aws_answer_json(body, credentials_out, err);
out:
    free(body);
    free(path);
    free(role);
    free(header);
    free(token);
    return done;
}
