#include "kafka/login/aws_credentials.h"

#include "base/command.h"
#include "base/mem.h"
#include "base/text.h"
#include "kafka/login/aws_answer.h"
#include "kafka/login/aws_files.h"
#include "kafka/login/aws_services.h"

#include <stdlib.h>
#include <string.h>

enum { PROGRAM_MS = 30000, PROFILES_MAX = 5 }; /* so many profiles in a chain of source_profile */

/* Each source below leaves key_id NULL if it has no credentials, which isn't an error. */
struct search {
    const char *region; /* whose STS is asked */
    struct aws_files files;
};

static bool take_variables(struct aws_credentials *credentials_out, struct err *err)
{
    const char *key_id = aws_variable("AWS_ACCESS_KEY_ID");
    const char *secret = aws_variable("AWS_SECRET_ACCESS_KEY");

    if ((key_id == NULL) != (secret == NULL)) {
        return err_set(err, ERR_SETTINGS, 0, "%s is set, but %s isn't",
                       key_id != NULL ? "AWS_ACCESS_KEY_ID" : "AWS_SECRET_ACCESS_KEY",
                       key_id != NULL ? "AWS_SECRET_ACCESS_KEY" : "AWS_ACCESS_KEY_ID");
    }
    if (key_id == NULL) {
        return true;
    }
    *credentials_out =
        (struct aws_credentials){.key_id = mem_text(key_id),
                                 .secret = mem_text(secret),
                                 .session = mem_text(aws_variable("AWS_SESSION_TOKEN")),
                                 .expires_ms = INT64_MAX};
    return true;
}

static bool take_web_identity(const struct search *search, struct aws_credentials *credentials_out,
                              struct err *err)
{
    const char *token_file = aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    const struct aws_role role = {.arn = aws_variable("AWS_ROLE_ARN"),
                                  .session_name = aws_variable("AWS_ROLE_SESSION_NAME"),
                                  .region = search->region};

    if (token_file == NULL) {
        return true;
    }
    if (role.arn == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN isn't");
    }
    return aws_services_web_identity(&role, token_file, credentials_out, err);
}

/* ── profiles ────────────────────────────────────────────────────────────────────────────────── */

static bool run_program(const char *command, struct aws_credentials *credentials_out,
                        struct err *err)
{
    char *printed;
    bool done = command_run(command, PROGRAM_MS, &printed, err);

    if (done) {
        done = aws_answer_json(printed, credentials_out, err);
        free(printed);
    }
    return done || err_wrap(err, "credential_process (%.80s)", command);
}

/* Keys, or a program that prints them. For who logs in with a browser, the AWS command line prints
 * them. */
static bool take_keys(const struct search *search, const char *profile,
                      struct aws_credentials *credentials_out, struct err *err)
{
    static const char *const BROWSERS[] = {"sso_session", "sso_start_url", "login_session"};
    const struct aws_files *files = &search->files;
    char *key_id = aws_files_value(files, profile, "aws_access_key_id");
    char *secret = aws_files_value(files, profile, "aws_secret_access_key");
    char *command;
    bool done = true;

    if (key_id != NULL && secret != NULL) {
        *credentials_out = (struct aws_credentials){
            .key_id = key_id,
            .secret = secret,
            .session = aws_files_value(files, profile, "aws_session_token"),
            .expires_ms = INT64_MAX};
        return true;
    }
    free(key_id);
    free(secret);
    command = aws_files_value(files, profile, "credential_process");
    for (size_t i = 0; command == NULL && i < sizeof(BROWSERS) / sizeof(BROWSERS[0]); i++) {
        char *browser = aws_files_value(files, profile, BROWSERS[i]);

        if (browser != NULL) {
            char *word = text_shell_word(profile);

            command = mem_print("aws configure export-credentials --profile %s", word);
            free(word);
        }
        free(browser);
    }
    if (command != NULL) {
        done = run_program(command, credentials_out, err);
    }
    free(command);
    return done;
}

static bool take_profile(const struct search *search, const char *profile, int depth,
                         struct aws_credentials *credentials_out, struct err *err);

/* The credentials with which a profile's role is asked for. */
static bool take_source(const struct search *search, const char *profile, int depth,
                        struct aws_credentials *credentials_out, struct err *err)
{
    char *other = aws_files_value(&search->files, profile, "source_profile");
    char *place = aws_files_value(&search->files, profile, "credential_source");
    bool done = true;

    if (other != NULL && strcmp(other, profile) == 0) {
        done = take_keys(search, profile, credentials_out, err);
    } else if (other != NULL) {
        done = take_profile(search, other, depth + 1, credentials_out, err);
    } else if (place != NULL && strcmp(place, "Environment") == 0) {
        done = take_variables(credentials_out, err);
    } else if (place != NULL && strcmp(place, "EcsContainer") == 0) {
        done = !aws_services_has_container() || aws_services_container(credentials_out, err);
    } else if (place != NULL && strcmp(place, "Ec2InstanceMetadata") == 0) {
        done = aws_services_instance(credentials_out, err);
    }
    if (done && credentials_out->key_id == NULL) {
        const char *source = other != NULL ? other : place;

        done = err_set(err, ERR_SETTINGS, 0,
                       "it has a role_arn, but its source_profile or credential_source (%s) has no "
                       "credentials",
                       source != NULL ? source : "neither is set");
    }
    free(other);
    free(place);
    return done;
}

/* Either with a token file or with other credentials. */
static bool take_role(const struct search *search, const char *profile, const char *arn, int depth,
                      struct aws_credentials *credentials_out, struct err *err)
{
    char *token_file = aws_files_value(&search->files, profile, "web_identity_token_file");
    char *name = aws_files_value(&search->files, profile, "role_session_name");
    char *id = aws_files_value(&search->files, profile, "external_id");
    const struct aws_role role = {
        .arn = arn, .session_name = name, .external_id = id, .region = search->region};
    struct aws_credentials source = {0};
    bool done;

    if (token_file != NULL) {
        done = aws_services_web_identity(&role, token_file, credentials_out, err);
    } else {
        done = take_source(search, profile, depth, &source, err) &&
               aws_services_role(&role, &source, credentials_out, err);
    }
    aws_credentials_deinit(&source);
    free(token_file);
    free(name);
    free(id);
    return done;
}

static bool take_profile(const struct search *search, const char *profile, int depth,
                         struct aws_credentials *credentials_out, struct err *err)
{
    char *arn = aws_files_value(&search->files, profile, "role_arn");
    bool done;

    if (depth == PROFILES_MAX) {
        done = err_set(err, ERR_SETTINGS, 0,
                       "source_profile leads in a circle, or through more than %d profiles",
                       PROFILES_MAX);
    } else if (arn != NULL) {
        done = take_role(search, profile, arn, depth, credentials_out, err);
    } else {
        done = take_keys(search, profile, credentials_out, err);
    }
    free(arn);
    return done || err_wrap(err, "the AWS profile '%s'", profile);
}

/* ── all places ──────────────────────────────────────────────────────────────────────────────── */

static const char *why_not(const struct aws_file *file)
{
    return file->text != NULL ? "has no such profile with credentials" : strerror(file->cause);
}

/* What was looked for, and how the last place answers. */
static bool refuse(const struct search *search, const char *profile, const char *last,
                   struct err *err)
{
    const struct aws_files *files = &search->files;

    /* NOLINTNEXTLINE(clang-analyzer-security.cert.env.InvalidPtr): glibc's texts are constant */
    return err_set(err, ERR_SETTINGS, 0,
                   "there are no AWS credentials. %sThe profile '%s': %s: %s; %s: %s%s%s",
                   last != NULL
                       ? "These variables are not set: AWS_ACCESS_KEY_ID, "
                         "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_CONTAINER_CREDENTIALS_FULL_URI. "
                       : "",
                   profile, files->credentials.path, why_not(&files->credentials),
                   files->config.path, why_not(&files->config),
                   last != NULL ? ". The EC2 instance's role: " : "", last != NULL ? last : "");
}

static bool find(const struct search *search, const char *wanted,
                 struct aws_credentials *credentials_out, struct err *err)
{
    const char *profile = wanted != NULL ? wanted : aws_variable("AWS_PROFILE");
    struct err last;

    if (wanted == NULL &&
        (!take_variables(credentials_out, err) ||
         (credentials_out->key_id == NULL && !take_web_identity(search, credentials_out, err)))) {
        return false;
    }
    if (credentials_out->key_id == NULL &&
        !take_profile(search, profile != NULL ? profile : "default", 0, credentials_out, err)) {
        return false;
    }
    if (credentials_out->key_id != NULL) {
        return true;
    }
    if (profile != NULL) {
        return refuse(search, profile, NULL, err);
    }
    if (aws_services_has_container()) {
        return aws_services_container(credentials_out, err);
    }
    if (aws_services_instance(credentials_out, &last)) {
        return true;
    }
    if (last.kind == ERR_TEMPORARY && last.cause != 0) {
        *err = last; /* it has answered, so there is one */
        return false;
    }
    return refuse(search, "default", last.text, err);
}

bool aws_credentials_find(const char *profile, const char *region,
                          struct aws_credentials *credentials_out, struct err *err)
{
    const char *near = aws_variable("AWS_REGION");
    struct search search = {.region = near != NULL ? near : region};
    struct aws_credentials found = {0};
    bool done = aws_files_read(&search.files, err) && find(&search, profile, &found, err);

    if (done) {
        *credentials_out = found;
    } else {
        aws_credentials_deinit(&found);
    }
    aws_files_deinit(&search.files);
    return done;
}
