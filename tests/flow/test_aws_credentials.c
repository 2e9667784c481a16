/* Credentials are found where Amazon's own tools find them. Every service is this test's own, on
 * 127.0.0.1: no test may ask a real one, so set_up gives each an address that is ours. */
#include "kafka/login/aws_credentials.h"

#include "base/command.h"
#include "base/mem.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { ASKED_BYTES_MAX = 16 * 1024 };

#define JSON(id)                                                                                   \
    "{\"AccessKeyId\": \"" id "\", \"SecretAccessKey\": \"s\", \"Token\": \"t\", "                 \
    "\"Expiration\": \"2026-01-01T00:00:00Z\"}"
#define XML(id)                                                                                    \
    "<Credentials><AccessKeyId>" id "</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"           \
    "<SessionToken>t</SessionToken><Expiration>2026-01-01T00:00:00Z</Expiration></Credentials>"

static const struct {
    const char *asked[3]; /* a request with all of these … */
    int status;
    const char *answer; /* … gets this one */
} ANSWERS[] = {
    {{"PUT /latest/api/token ", "X-aws-ec2-metadata-token-ttl-seconds: "}, 200, "near"},
    {{"GET /latest/meta-data/iam/security-credentials/ ", "X-aws-ec2-metadata-token: near\r\n"},
     200,
     "copy-role\n"},
    {{"/latest/meta-data/iam/security-credentials/copy-role ",
      "X-aws-ec2-metadata-token: near\r\n"},
     200,
     JSON("INSTANCE")},
    {{"PUT /busy/latest/api/token "}, 503, "later"},
    {{"GET /container ", "Authorization: in-file\r\n"}, 200, JSON("CONTAINER")},
    {{"POST / ", "Action=AssumeRoleWithWebIdentity&", "&WebIdentityToken=a%2Ftoken"},
     200,
     XML("POD")},
    {{"GET /?Action=AssumeRole&ExternalId=x%20y&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fcopy&",
      "&X-Amz-Credential=SOURCE%2F", "%2Feu-north-1%2Fsts%2Faws4_request&"},
     200,
     XML("ROLE")},
    {{"RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fforbidden"},
     403,
     "<Error><Code>AccessDenied</Code><Message>not for you</Message></Error>"},
};

static struct {
    int fd;
    pthread_t thread;
    char address[64];
    int silent_fd;
    char silent[64]; /* an address of ours at which nobody answers */
    char folder[32];
} world;

/* ── the server, and a home ──────────────────────────────────────────────────────────────────── */

static void read_request(int fd, char asked[ASKED_BYTES_MAX])
{
    size_t size = 0;
    size_t wanted = ASKED_BYTES_MAX - 1;

    while (size < wanted) {
        ssize_t got = read(fd, asked + size, ASKED_BYTES_MAX - 1 - size);
        const char *end;

        if (got <= 0) {
            break;
        }
        size += (size_t)got;
        asked[size] = '\0';
        end = strstr(asked, "\r\n\r\n");
        if (end != NULL) {
            const char *length = strcasestr(asked, "\r\nContent-Length:");

            wanted =
                (size_t)(end + 4 - asked) + (length != NULL ? strtoul(length + 17, NULL, 10) : 0);
        }
    }
}

static void *serve(void *arg)
{
    char asked[ASKED_BYTES_MAX];

    (void)arg;
    for (int fd; (fd = accept(world.fd, NULL, NULL)) >= 0; close(fd)) {
        int status = 404;
        const char *answer = "not here";

        asked[0] = '\0';
        read_request(fd, asked);
        for (size_t i = 0; i < sizeof(ANSWERS) / sizeof(ANSWERS[0]); i++) {
            size_t found = 0;

            while (found < 3 && ANSWERS[i].asked[found] != NULL &&
                   strstr(asked, ANSWERS[i].asked[found]) != NULL) {
                found++;
            }
            if (found == 3 || ANSWERS[i].asked[found] == NULL) {
                status = ANSWERS[i].status;
                answer = ANSWERS[i].answer;
            }
        }
        dprintf(fd, "HTTP/1.0 %d x\r\nContent-Length: %zu\r\n\r\n%s", status, strlen(answer),
                answer);
    }
    return NULL;
}

/* A port that nobody else can get while we have it. */
static int bind_somewhere(char address[64])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    snprintf(address, 64, "http://127.0.0.1:%d", ntohs(at.sin_port));
    return fd;
}

static int set_up_world(void **state)
{
    (void)state;
    snprintf(world.folder, sizeof(world.folder), "/tmp/aws-XXXXXX");
    assert_non_null(mkdtemp(world.folder));
    world.fd = bind_somewhere(world.address);
    assert_int_equal(listen(world.fd, 16), 0);
    world.silent_fd = bind_somewhere(world.silent); /* never listens */
    return pthread_create(&world.thread, NULL, serve, NULL);
}

static int tear_down_world(void **state)
{
    char *command = mem_print("rm -r %s", world.folder);
    char *printed;
    struct err err;
    bool removed = command_run(command, 60000, &printed, &err);

    (void)state;
    free(command);
    if (removed) {
        free(printed);
    }
    shutdown(world.fd, SHUT_RDWR);
    pthread_join(world.thread, NULL);
    close(world.fd);
    close(world.silent_fd);
    return removed ? 0 : 1;
}

static void write_file(const char *name, const char *text, mode_t mode)
{
    char *path = mem_print("%s/%s", world.folder, name);
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    fputs(text, file);
    fclose(file);
    chmod(path, mode);
    free(path);
}

/* No credentials anywhere, and each service at an address of ours. */
static int set_up(void **state)
{
    static const char *const NOT_SET[] = {"AWS_ACCESS_KEY_ID",
                                          "AWS_SECRET_ACCESS_KEY",
                                          "AWS_SESSION_TOKEN",
                                          "AWS_PROFILE",
                                          "AWS_REGION",
                                          "AWS_SHARED_CREDENTIALS_FILE",
                                          "AWS_CONFIG_FILE",
                                          "AWS_ROLE_ARN",
                                          "AWS_WEB_IDENTITY_TOKEN_FILE",
                                          "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                                          "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
                                          "AWS_CONTAINER_AUTHORIZATION_TOKEN",
                                          "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"};

    (void)state;
    for (size_t i = 0; i < sizeof(NOT_SET) / sizeof(NOT_SET[0]); i++) {
        unsetenv(NOT_SET[i]);
    }
    setenv("AWS_EC2_METADATA_DISABLED", "true", 1);
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", world.address, 1);
    setenv("AWS_ENDPOINT_URL_STS", world.address, 1);
    setenv("HOME", world.folder, 1);
    setenv("no_proxy", "*", 1); /* a proxy would be somebody else's */
    return chdir(world.folder);
}

static void assert_found(const char *profile, const char *key_id)
{
    struct aws_credentials credentials = {0};
    struct err err;

    if (!aws_credentials_find(profile, "eu-north-1", &credentials, &err)) {
        fail_msg("%s: %s", key_id, err.text);
    }
    assert_string_equal(credentials.key_id, key_id);
    aws_credentials_deinit(&credentials);
}

static void assert_refused(const char *profile, enum err_kind kind, const char *words)
{
    struct aws_credentials credentials;
    struct err err;

    assert_false(aws_credentials_find(profile, "eu-north-1", &credentials, &err));
    if (err.kind != kind || strstr(err.text, words) == NULL) {
        fail_msg("kind %d: %s", (int)err.kind, err.text);
    }
}

/* ── the tests ───────────────────────────────────────────────────────────────────────────────── */

/* Each place is filled before the ones that it wins over are emptied. */
static void the_first_place_that_has_credentials_wins(void **state)
{
    char *uri = mem_print("%s/container", world.address);

    (void)state;
    assert_refused(NULL, ERR_SETTINGS, "AWS_EC2_METADATA_DISABLED");
    unsetenv("AWS_EC2_METADATA_DISABLED");
    assert_found(NULL, "INSTANCE");
    write_file("token", "in-file\n", 0600);
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", uri, 1);
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "older", 1);
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "token", 1);
    assert_found(NULL, "CONTAINER");
    write_file("keys", "[default]\naws_access_key_id = FILE\naws_secret_access_key = s\n", 0600);
    setenv("AWS_SHARED_CREDENTIALS_FILE", "keys", 1);
    assert_found(NULL, "FILE");
    write_file("identity", "a/token\n", 0600);
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "identity", 1);
    assert_refused(NULL, ERR_SETTINGS, "AWS_ROLE_ARN isn't");
    setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/copy", 1);
    assert_found(NULL, "POD");
    setenv("AWS_ACCESS_KEY_ID", "VARIABLE", 1);
    assert_refused(NULL, ERR_SETTINGS, "AWS_SECRET_ACCESS_KEY isn't");
    setenv("AWS_SECRET_ACCESS_KEY", "s", 1);
    assert_found(NULL, "VARIABLE");
    assert_found("default", "FILE"); /* one that is named wins over all */
    free(uri);
}

static void a_profile_gives_keys_a_program_or_a_role(void **state)
{
    (void)state;
    mkdir(".aws", 0700);
    mkdir("bin", 0700);
    write_file("bin/aws",
               "#!/bin/sh\necho \"$*\" >&2\n[ \"$*\" = \"configure export-credentials "
               "--profile laptop\" ] && echo '" JSON("BROWSER") "'\n",
               0700);
    write_file(".aws/credentials",
               "[source]\naws_access_key_id = SOURCE\naws_secret_access_key = s\n", 0600);
    write_file(
        ".aws/config",
        "[profile program]\ncredential_process = echo '" JSON(
            "PROGRAM") "'\n"
                       "[profile broken]\ncredential_process = echo 'no card' >&2; exit 1\n"
                       "[profile laptop]\nsso_session = office\n"
                       "[profile role]\nrole_arn = arn:aws:iam::1:role/copy\nexternal_id = x y\n"
                       "source_profile = source\n"
                       "[profile forbidden]\nrole_arn = arn:aws:iam::1:role/forbidden\n"
                       "source_profile = source\n"
                       "[profile instance]\nrole_arn = arn:aws:iam::1:role/copy\n"
                       "credential_source = Ec2InstanceMetadata\n"
                       "[profile ring]\nrole_arn = a\nsource_profile = ring2\n"
                       "[profile ring2]\nrole_arn = a\nsource_profile = ring\n"
                       "[profile empty]\nregion = eu-north-1\n",
        0600);
    setenv("AWS_PROFILE", "source", 1);
    assert_found(NULL, "SOURCE");
    assert_found("program", "PROGRAM");
    assert_found("role", "ROLE");
    assert_refused("broken", ERR_TEMPORARY,
                   "'broken': credential_process (echo 'no card' >&2; exit 1)");
    assert_refused("broken", ERR_TEMPORARY, "exit code 1: no card");
    assert_refused("forbidden", ERR_SETTINGS, "AccessDenied: not for you");
    assert_refused("instance", ERR_SETTINGS, "AWS_EC2_METADATA_DISABLED");
    assert_refused("ring", ERR_SETTINGS, "in a circle");
    assert_refused("empty", ERR_SETTINGS, ".aws/config: has no such profile");
    assert_refused("nobody", ERR_SETTINGS, "'nobody'");
    setenv("PATH", "bin:/usr/bin:/bin", 1);
    assert_found("laptop", "BROWSER");
}

static void what_is_away_or_busy_is_told_from_what_is_wrong(void **state)
{
    char *busy = mem_print("%s/busy", world.address);

    (void)state;
    unsetenv("AWS_EC2_METADATA_DISABLED");
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", busy, 1);
    assert_refused(NULL, ERR_TEMPORARY, "status 503: later");
    /* Nobody answers there: this is no instance. */
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", world.silent, 1);
    assert_refused(NULL, ERR_SETTINGS, "there are no AWS credentials");
    write_file("identity", "a/token", 0600);
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "identity", 1);
    setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/copy", 1);
    setenv("AWS_ENDPOINT_URL_STS", world.silent, 1);
    assert_refused(NULL, ERR_TEMPORARY, world.silent);
    free(busy);
}

static void what_the_environment_says_is_checked_before_it_is_used(void **state)
{
    const char *const ADDRESSES[] = {world.address + strlen("http://"), "http://", "https:///"};
    char *uri = mem_print("%s/container", world.address);

    (void)state;
    write_file("keys",
               "[own]\naws_access_key_id = SOURCE\naws_secret_access_key = s\n"
               "role_arn = arn:aws:iam::1:role/copy\nsource_profile = own\n"
               "[pod]\nrole_arn = a\nweb_identity_token_file = identity\n",
               0600);
    write_file("identity", "a/token", 0600);
    setenv("AWS_SHARED_CREDENTIALS_FILE", "keys", 1);
    setenv("AWS_REGION", "eu north", 1);
    assert_refused("own", ERR_SETTINGS, "AWS_REGION must be the name of a region");
    unsetenv("AWS_REGION");
    for (size_t i = 0; i < sizeof(ADDRESSES) / sizeof(ADDRESSES[0]); i++) {
        setenv("AWS_ENDPOINT_URL_STS", ADDRESSES[i], 1);
        assert_refused("own", ERR_SETTINGS, "AWS_ENDPOINT_URL_STS must be as https://HOST");
        assert_refused("pod", ERR_SETTINGS, "AWS_ENDPOINT_URL_STS must be as https://HOST");
    }
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", uri, 1);
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "in-file\nmore", 1);
    assert_refused(NULL, ERR_SETTINGS, "has several lines");
    free(uri);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_first_place_that_has_credentials_wins, set_up),
        cmocka_unit_test_setup(a_profile_gives_keys_a_program_or_a_role, set_up),
        cmocka_unit_test_setup(what_is_away_or_busy_is_told_from_what_is_wrong, set_up),
        cmocka_unit_test_setup(what_the_environment_says_is_checked_before_it_is_used, set_up),
    };

    return cmocka_run_group_tests(tests, set_up_world, tear_down_world);
}
