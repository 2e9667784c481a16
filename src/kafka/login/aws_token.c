#include "kafka/login/aws_token.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "config/config_address.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TOKEN_S = 900, HEX_SIZE = 2 * SHA256_DIGEST_LENGTH + 1 };

/* Of no bytes: a GET has no body. */
#define EMPTY_HASH "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

void aws_credentials_deinit(struct aws_credentials *credentials)
{
    free(credentials->key_id);
    free(credentials->secret);
    free(credentials->session);
    *credentials = (struct aws_credentials){0};
}

static void write_hex(const unsigned char hash[SHA256_DIGEST_LENGTH], char hex[HEX_SIZE])
{
    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++) {
        snprintf(hex + 2 * i, 3, "%02x", hash[i]);
    }
}

/* Signs the text with `key`, and puts the result there. */
static void chain(unsigned char key[SHA256_DIGEST_LENGTH], const char *text)
{
    unsigned char signature[SHA256_DIGEST_LENGTH];

    HMAC(EVP_sha256(), key, SHA256_DIGEST_LENGTH, (const unsigned char *)text, strlen(text),
         signature, NULL);
    memcpy(key, signature, sizeof(signature));
}

/* The signature of `request` for a day, a region and a service. */
static void sign(const struct aws_question *question, const char *secret, const char *time,
                 const char *scope, const char *request, char hex[HEX_SIZE])
{
    unsigned char key[SHA256_DIGEST_LENGTH];
    unsigned char hash[SHA256_DIGEST_LENGTH];
    char day[] = "YYYYMMDD";
    char *first = mem_print("AWS4%s", secret);
    char *text;

    memcpy(day, time, sizeof(day) - 1);
    SHA256((const unsigned char *)request, strlen(request), hash);
    write_hex(hash, hex);
    text = mem_print("AWS4-HMAC-SHA256\n%s\n%s\n%s", time, scope, hex);
    HMAC(EVP_sha256(), first, (int)strlen(first), (const unsigned char *)day, strlen(day), key,
         NULL);
    chain(key, question->region);
    chain(key, question->service);
    chain(key, "aws4_request");
    chain(key, text);
    write_hex(key, hex);
    free(first);
    free(text);
}

char *aws_sign(const struct aws_question *question, const struct aws_credentials *credentials,
               int64_t now_ms)
{
    const char *scheme_end = strstr(question->endpoint, "://");
    const char *host;
    const char *path;
    time_t now = (time_t)(now_ms / 1000);
    struct tm utc;
    char time[] = "YYYYMMDDThhmmssZ";
    char hex[HEX_SIZE];
    char *scope;
    char *who;
    char *credential;
    char *session;
    char *query;
    char *request;
    char *address;

    assert(scheme_end != NULL);
    host = scheme_end + strlen("://");
    path = host + strcspn(host, "/");
    strftime(time, sizeof(time), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    scope = mem_print("%.8s/%s/%s/aws4_request", time, question->region, question->service);
    who = mem_print("%s/%s", credentials->key_id, scope);
    credential = config_address_encode(who);
    session = credentials->session != NULL ? config_address_encode(credentials->session) : NULL;
    /* AWS sorts the names before it compares signatures. */
    query =
        mem_print("%s&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=%s&X-Amz-Date=%s"
                  "&X-Amz-Expires=%d%s%s&X-Amz-SignedHeaders=host",
                  question->query, credential, time, TOKEN_S,
                  session != NULL ? "&X-Amz-Security-Token=" : "", session != NULL ? session : "");
    request = mem_print("GET\n%s/\n%s\nhost:%.*s\n\nhost\n" EMPTY_HASH, path, query,
                        (int)(path - host), host);
    sign(question, credentials->secret, time, scope, request, hex);
    address = mem_print("%s/?%s&X-Amz-Signature=%s", question->endpoint, query, hex);
    free(scope);
    free(who);
    free(credential);
    free(session);
    free(query);
    free(request);
    return address;
}

/* Base64 for addresses and file names, without '=' (RFC 4648). */
static char *encode_base64url(const char *text)
{
    size_t size = strlen(text);
    char *encoded = mem_zero(4 * (size / 3 + 1) + 1);

    EVP_EncodeBlock((unsigned char *)encoded, (const unsigned char *)text, (int)size);
    encoded[strcspn(encoded, "=")] = '\0';
    return strbuf_replace(strbuf_replace(encoded, "+", "-"), "/", "_");
}

char *aws_token_new(const char *region, const struct aws_credentials *credentials, int64_t now_ms,
                    int64_t *expires_ms_out)
{
    char *endpoint = mem_print("https://kafka.%s.amazonaws.com", region);
    const struct aws_question question = {
        .endpoint = endpoint,
        .service = "kafka-cluster",
        .region = region,
        .query = "Action=kafka-cluster%3AConnect",
    };
    int64_t expires_ms = (now_ms / 1000 + TOKEN_S) * 1000;
    char *address = aws_sign(&question, credentials, now_ms);
    char *named = mem_print("%s&User-Agent=oncesink%%2F" ONCESINK_VERSION, address);
    char *token = encode_base64url(named);

    *expires_ms_out = credentials->expires_ms < expires_ms ? credentials->expires_ms : expires_ms;
    free(endpoint);
    free(address);
    free(named);
    return token;
}

char *aws_token_region(const char *brokers)
{
    static const char *const BEFORE[] = {".kafka.", ".kafka-serverless."};

    for (size_t i = 0; i < sizeof(BEFORE) / sizeof(BEFORE[0]); i++) {
        /* The cluster's own name comes before, and may be `kafka`. */
        for (const char *at = brokers; (at = strstr(at, BEFORE[i])) != NULL; at++) {
            const char *region = at + strlen(BEFORE[i]);
            size_t size = strcspn(region, ".:,");

            if (size > 0 &&
                strncmp(region + size, ".amazonaws.com", strlen(".amazonaws.com")) == 0) {
                return mem_print("%.*s", (int)size, region);
            }
        }
    }
    return NULL;
}

bool aws_token_is_region(const char *text)
{
    return *text != '\0' && text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-")] == '\0';
}
