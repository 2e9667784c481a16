/* What would show only when a token is asked for is checked here, before the start. */
#include "config/config_login.h"

#include "config/config_client.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define OAUTH         "sasl.oauthbearer."
#define ENDPOINT      OAUTH "token.endpoint.url"
#define COMMAND       OAUTH "token.command"
#define CLIENT_ID     OAUTH "client.id"
#define CLIENT_SECRET OAUTH "client.secret"
#define EXTENSIONS    OAUTH "extensions"

#define OAUTHBEARER "OAUTHBEARER"
#define AWS_MSK_IAM "AWS_MSK_IAM" /* Java's name; brokers know it as OAUTHBEARER */

const struct config_login_name CONFIG_LOGIN_NAMES[] = {
    {OAUTH "method", NULL},
    {OAUTH "grant.type", NULL},
    {ENDPOINT, NULL},
    {CLIENT_ID, NULL},
    {CLIENT_SECRET, NULL},
    {OAUTH "scope", NULL},
    {EXTENSIONS, NULL},
    {COMMAND, NULL},
    {"https.ca.location", NULL},
    {"aws.region", NULL},
    {"aws.profile", NULL},
    /* Java's, since Kafka 4.1 */
    {OAUTH "client.credentials.client.id", CLIENT_ID},
    {OAUTH "client.credentials.client.secret", CLIENT_SECRET},
    {NULL, NULL},
};

bool config_login_has(const char *name)
{
    for (const struct config_login_name *row = CONFIG_LOGIN_NAMES; row->name != NULL; row++) {
        if (strcmp(row->name, name) == 0) {
            return true;
        }
    }
    return false;
}

bool config_login_is_tls(const char *name)
{
    return fnmatch("ssl.@(ca|certificate|crl|key|keystore).*", name, FNM_EXTMATCH) == 0;
}

const char *config_login_value(const struct config_kafka *setting)
{
    bool is_aws = strcmp(setting->value, AWS_MSK_IAM) == 0 &&
                  strncmp(setting->name, "sasl.mechanism", strlen("sasl.mechanism")) == 0;

    return is_aws ? OAUTHBEARER : setting->value;
}

/* ---- whether tokens can be had ---- */

static bool is_aws(const struct config *config, enum side side)
{
    const char *mechanism = config_client_connection(config, side, "sasl.mechanisms");

    return mechanism != NULL && strcmp(mechanism, AWS_MSK_IAM) == 0;
}

bool config_login_derive(struct config *config, struct err *err)
{
    for (enum side side = 0; side < (config->two_clusters ? SIDES : SIDE_OUTPUTS); side++) {
        if (is_aws(config, side) &&
            config_client_connection(config, side, "security.protocol") == NULL &&
            !config_client_set(
                config, side == SIDE_OUTPUTS ? "output.security.protocol" : "security.protocol",
                "SASL_SSL", NULL, false, "default with " AWS_MSK_IAM, err)) {
            return false;
        }
    }
    return true;
}

static bool is_true(const char *value)
{
    return value != NULL && (strcasecmp(value, "true") == 0 || strcasecmp(value, "t") == 0 ||
                             strcmp(value, "1") == 0);
}

bool config_login_by_token(const struct config *config, enum side side)
{
    const char *protocol = config_client_connection(config, side, "security.protocol");
    const char *mechanism = config_client_connection(config, side, "sasl.mechanisms");

    return protocol != NULL && strncasecmp(protocol, "sasl", 4) == 0 && mechanism != NULL &&
           (is_aws(config, side) || (strcmp(mechanism, OAUTHBEARER) == 0 &&
                                     /* librdkafka makes such tokens itself */
                                     !is_true(config_client_connection(
                                         config, side, "enable.sasl.oauthbearer.unsecure.jwt"))));
}

/* NAME=VALUE,…, as librdkafka takes them. */
static bool is_list_of_extensions(const char *text)
{
    while (*text != '\0') {
        size_t name = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");

        if (name == 0 || text[name] != '=' || strncmp(text, "auth=", 5) == 0) {
            return false;
        }
        text += strcspn(text, ",");
        text += *text == ',';
    }
    return true;
}

struct side_login {
    const struct config *config;
    enum side side;
    const char *prefix;
};

static const char *login_value(const struct side_login *login, const char *name)
{
    return config_client_connection(login->config, login->side, name);
}

/* "FILE:LINE: output.NAME: what" about a setting that is there. */
static bool login_refuse(const struct side_login *login, const char *name, const char *what,
                         struct err *err)
{
    const struct config_kafka *setting = config_client_find(
        login->config, login->side == SIDE_OUTPUTS ? CONFIG_OUTPUTS : CONFIG_BOTH, name);

    return err_set(err, ERR_SETTINGS, 0, "%s: %s%s %s", setting == NULL ? "" : setting->origin,
                   login->prefix, name, what);
}

static bool check_endpoint(const struct side_login *login, struct err *err)
{
    const char *endpoint = login_value(login, ENDPOINT);
    static const char *const NEEDED[] = {CLIENT_ID, CLIENT_SECRET};

    if (endpoint == NULL) {
        return login_refuse(login, "sasl.mechanisms",
                            "is OAUTHBEARER: where does the token come from? Set " ENDPOINT
                            ", " CLIENT_ID " and " CLIENT_SECRET ", or " COMMAND,
                            err);
    }
    if (strncasecmp(endpoint, "https://", 8) != 0 && strncasecmp(endpoint, "http://", 7) != 0) {
        return login_refuse(login, ENDPOINT, "must begin with https:// (or http://)", err);
    }
    for (size_t i = 0; i < sizeof(NEEDED) / sizeof(NEEDED[0]); i++) {
        if (login_value(login, NEEDED[i]) == NULL) {
            char what[128];

            snprintf(what, sizeof(what), "needs %s%s, which isn't set", login->prefix, NEEDED[i]);
            return login_refuse(login, ENDPOINT, what, err);
        }
    }
    return true;
}

/* Whether there are credentials is seen at the start: they may be those of another machine. */
static bool check_aws(const struct side_login *login, struct err *err)
{
    const char *region = login_value(login, "aws.region");

    if (strcasecmp(login_value(login, "security.protocol"), "SASL_SSL") != 0) {
        return login_refuse(login, "security.protocol",
                            "must be SASL_SSL with " AWS_MSK_IAM ": who sees a token can use it",
                            err);
    }
    if (region != NULL &&
        (*region == '\0' ||
         region[strspn(region, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0')) {
        return login_refuse(login, "aws.region", "must be the name of a region, as in eu-central-1",
                            err);
    }
    return true;
}

static bool check_side(const struct side_login *login, struct err *err)
{
    const char *method = login_value(login, OAUTH "method");
    const char *grant = login_value(login, OAUTH "grant.type");
    const char *extensions = login_value(login, EXTENSIONS);

    if (is_aws(login->config, login->side)) {
        return check_aws(login, err);
    }
    if (method != NULL && strcmp(method, "oidc") != 0 && strcmp(method, "default") != 0) {
        return login_refuse(login, OAUTH "method", "must be oidc", err);
    }
    if (grant != NULL && strcmp(grant, "client_credentials") != 0) {
        return login_refuse(login, OAUTH "grant.type",
                            "must be client_credentials; for another kind of grant, " COMMAND
                            " can run a program that gets the token",
                            err);
    }
    if (extensions != NULL && !is_list_of_extensions(extensions)) {
        return login_refuse(login, EXTENSIONS,
                            "must be NAME=VALUE, with commas between several, and letters as names",
                            err);
    }
    return login_value(login, COMMAND) != NULL || check_endpoint(login, err);
}

bool config_login_check(const struct config *config, struct err *err)
{
    for (enum side side = 0; side < SIDES; side++) {
        const struct side_login login = {
            .config = config, .side = side, .prefix = side == SIDE_OUTPUTS ? "output." : ""};

        if ((side == SIDE_INPUTS || config->two_clusters) && config_login_by_token(config, side) &&
            !check_side(&login, err)) {
            return false;
        }
    }
    return true;
}
