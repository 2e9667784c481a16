/* The tokens for Amazon MSK are those of Amazon's own signer. What stands here as its answer came
 * from aws-msk-iam-sasl-signer-python 1.0.2 and botocore 1.45.8, for made-up credentials and fixed
 * times. */
#include "kafka/login/aws_token.h"

#include "base/mem.h"
#include "config/config_address.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/evp.h>

static const struct {
    const char *region, *key_id, *secret, *session;
    int64_t now_ms;
    const char *address; /* what Amazon's token says, without its User-Agent */
} TOKENS[] = {
    {"eu-central-1", "MADEUPID", "a/made+up+secret", NULL, INT64_C(1767225600000),
     "https://kafka.eu-central-1.amazonaws.com/?Action=kafka-cluster%3AConnect"
     "&X-Amz-Algorithm=AWS4-HMAC-SHA256"
     "&X-Amz-Credential=MADEUPID%2F20260101%2Feu-central-1%2Fkafka-cluster%2Faws4_request"
     "&X-Amz-Date=20260101T000000Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host"
     "&X-Amz-Signature=7d2fcefd3e16b164bcd5c9cb4f327ad43d0544556f1631c05eb3e76ccf7e82a7"},
    {"us-east-1", "MADEUPID", "a/made+up+secret", "a/made+up~session==", INT64_C(1709164799000),
     "https://kafka.us-east-1.amazonaws.com/?Action=kafka-cluster%3AConnect"
     "&X-Amz-Algorithm=AWS4-HMAC-SHA256"
     "&X-Amz-Credential=MADEUPID%2F20240228%2Fus-east-1%2Fkafka-cluster%2Faws4_request"
     "&X-Amz-Date=20240228T235959Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host"
     "&X-Amz-Security-Token=a%2Fmade%2Bup~session%3D%3D"
     "&X-Amz-Signature=4251df17c69335beafcf73c44ce84a21e44c6dbc9e3a2e85d5002bae82da1b72"},
    {"ap-southeast-2", "ASIAMADEUP", "ssssssssssssssssssssssssssssssssssssssss", NULL,
     INT64_C(1798761599000),
     "https://kafka.ap-southeast-2.amazonaws.com/?Action=kafka-cluster%3AConnect"
     "&X-Amz-Algorithm=AWS4-HMAC-SHA256"
     "&X-Amz-Credential=ASIAMADEUP%2F20261231%2Fap-southeast-2%2Fkafka-cluster%2Faws4_request"
     "&X-Amz-Date=20261231T235959Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host"
     "&X-Amz-Signature=15f0b8e375b3c8fad6b4df7273d42b14c5cbde3457bea97f1beb834958c06c44"},
    {"cn-north-1", "MADEUPID", "a/made+up+secret", "x", INT64_C(1709164800000),
     "https://kafka.cn-north-1.amazonaws.com/?Action=kafka-cluster%3AConnect"
     "&X-Amz-Algorithm=AWS4-HMAC-SHA256"
     "&X-Amz-Credential=MADEUPID%2F20240229%2Fcn-north-1%2Fkafka-cluster%2Faws4_request"
     "&X-Amz-Date=20240229T000000Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host"
     "&X-Amz-Security-Token=x"
     "&X-Amz-Signature=9b617855984dc7a938b49c4c3a306bdbd7cc4aa1cf3b0d38fe801660f44c20b4"},
};

static struct aws_credentials credentials_of(const char *key_id, const char *secret,
                                             const char *session, int64_t expires_ms)
{
    return (struct aws_credentials){.key_id = mem_text(key_id),
                                    .secret = mem_text(secret),
                                    .session = mem_text(session),
                                    .expires_ms = expires_ms};
}

/* The text of a token, which is in Base64 for addresses and has no '=' at its end. */
static char *open_token(const char *token)
{
    size_t size = strlen(token);
    char *base64 = mem_print("%s%.*s", token, (int)(-size & 3), "===");
    char *text = mem_zero(size + 4);

    assert_int_equal(
        strspn(token, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"), size);
    for (char *at = base64; *at != '\0'; at++) {
        if (*at == '-') {
            *at = '+';
        } else if (*at == '_') {
            *at = '/';
        }
    }
    assert_true(
        EVP_DecodeBlock((unsigned char *)text, (unsigned char *)base64, (int)strlen(base64)) > 0);
    free(base64);
    return text;
}

static int compare_pieces(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The pieces between '?' and '&' in alphabetical order: AWS doesn't mind their order either. */
static void assert_same_address(const char *ours, const char *theirs)
{
    enum { PIECES_MAX = 16 };
    char *texts[2] = {mem_text(ours), mem_text(theirs)};
    char *pieces[2][PIECES_MAX] = {{0}};
    size_t counts[2] = {0};

    for (size_t i = 0; i < 2; i++) {
        char *rest = texts[i];

        for (char *piece; (piece = strsep(&rest, "?&")) != NULL;) {
            assert_true(counts[i] < PIECES_MAX);
            pieces[i][counts[i]++] = piece;
        }
        qsort(pieces[i], counts[i], sizeof(pieces[i][0]), compare_pieces);
    }
    assert_int_equal(counts[0], counts[1]);
    for (size_t i = 0; i < counts[0]; i++) {
        assert_string_equal(pieces[0][i], pieces[1][i]);
    }
    free(texts[0]);
    free(texts[1]);
}

static void a_token_is_the_same_as_that_of_amazons_own_signer(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(TOKENS) / sizeof(TOKENS[0]); i++) {
        struct aws_credentials credentials =
            credentials_of(TOKENS[i].key_id, TOKENS[i].secret, TOKENS[i].session, INT64_MAX);
        int64_t expires_ms;
        char *token =
            aws_token_new(TOKENS[i].region, &credentials, TOKENS[i].now_ms + 999, &expires_ms);
        char *address = open_token(token);
        char *agent = strstr(address, "&User-Agent=oncesink%2F");

        assert_non_null(agent);
        *agent = '\0';
        assert_same_address(address, TOKENS[i].address);
        assert_int_equal(expires_ms, TOKENS[i].now_ms + 900000);
        free(address);
        free(token);
        aws_credentials_deinit(&credentials);
    }
}

static void a_token_dies_with_its_credentials(void **state)
{
    const int64_t now_ms = INT64_C(1767225600000);
    struct aws_credentials credentials = credentials_of("MADEUPID", "x", "y", now_ms + 60000);
    int64_t expires_ms;

    (void)state;
    free(aws_token_new("eu-central-1", &credentials, now_ms, &expires_ms));
    assert_int_equal(expires_ms, now_ms + 60000);
    aws_credentials_deinit(&credentials);
}

/* What boto3 gives as the "presigned URL" of AssumeRole. */
static void a_question_to_aws_is_signed_as_amazons_own_library_does(void **state)
{
    struct aws_credentials credentials =
        credentials_of("MADEUPID", "a/made+up+secret", "made+up", INT64_MAX);
    char *id = config_address_encode("a b");
    char *role = config_address_encode("arn:aws:iam::123456789012:role/copy");
    char *query = mem_print(
        "Action=AssumeRole&ExternalId=%s&RoleArn=%s&RoleSessionName=oncesink&Version=2011-06-15",
        id, role);
    char *address = aws_sign(&(struct aws_question){.endpoint = "http://127.0.0.1:4566",
                                                    .service = "sts",
                                                    .region = "eu-west-1",
                                                    .query = query},
                             &credentials, INT64_C(1767225600000));

    (void)state;
    assert_same_address(
        address,
        "http://127.0.0.1:4566/?Action=AssumeRole&Version=2011-06-15"
        "&RoleArn=arn%3Aaws%3Aiam%3A%3A123456789012%3Arole%2Fcopy&RoleSessionName=oncesink"
        "&ExternalId=a%20b&X-Amz-Algorithm=AWS4-HMAC-SHA256"
        "&X-Amz-Credential=MADEUPID%2F20260101%2Feu-west-1%2Fsts%2Faws4_request"
        "&X-Amz-Date=20260101T000000Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host"
        "&X-Amz-Security-Token=made%2Bup"
        "&X-Amz-Signature=a8430709d8f1e1287eefbcc099818ca48a0435cc52436ad40e95e24cef847fd9");
    free(address);
    free(query);
    free(role);
    free(id);
    aws_credentials_deinit(&credentials);
}

static void the_region_is_in_the_names_of_the_brokers(void **state)
{
    static const struct {
        const char *brokers;
        const char *region; /* "" = none */
    } CASES[] = {
        {"b-1.a.abc123.c2.kafka.eu-central-1.amazonaws.com:9098,b-2.a", "eu-central-1"},
        {"boot-abc.c1.kafka-serverless.us-east-1.amazonaws.com:9098", "us-east-1"},
        {"b-1.a.abc123.c2.kafka.cn-north-1.amazonaws.com.cn:9098", "cn-north-1"},
        {"b-1.kafka.abc123.c2.kafka.eu-west-1.amazonaws.com:9098", "eu-west-1"},
        {"b-1.kafka.example.com:9098", ""},
        {"b-1.kafka.", ""},
        {"", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        char *region = aws_token_region(CASES[i].brokers);

        assert_string_equal(region != NULL ? region : "", CASES[i].region);
        free(region);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_is_the_same_as_that_of_amazons_own_signer),
        cmocka_unit_test(a_token_dies_with_its_credentials),
        cmocka_unit_test(the_region_is_in_the_names_of_the_brokers),
        cmocka_unit_test(a_question_to_aws_is_signed_as_amazons_own_library_does),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
