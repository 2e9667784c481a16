#include "kafka/login/login.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/threads.h"
#include "config/config_client.h"
#include "config/config_login.h"
#include "config/config_names.h"
#include "kafka/login/login_aws.h"
#include "kafka/login/login_oauth.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    PAUSE_MS_MIN = 500, /* after a failure; doubled with each */
    PAUSE_MS_MAX = 8000,
    REFUSED_PAUSE_MS = 10000, /* a token that is refused isn't replaced sooner */
    REFUSAL_MS = 45000,       /* librdkafka tells of the same refusal only every 30 s */
};

/* librdkafka would ask for a new token itself, when its client is polled. It never has to. */
static const int64_t FOR_EVER_MS = INT64_C(4102444800000);

static const struct {
    const char *mechanism;
    login_source *get;
} SOURCES[] = {
    {"OAUTHBEARER", login_oauth},
    {"AWS_MSK_IAM", login_aws},
};

struct login_settings {
    size_t count;
    struct {
        char *name;
        char *value;
    } items[];
};

struct login {
    struct login_settings *settings; /* the thread's; NULL = no token is needed */
    struct login_settings *fresh;    /* to be taken by the thread; NULL = none */
    char *token;                     /* NULL = there is none yet */
    int64_t got_ms;                  /* the last time that a token was asked for */
    int64_t due_ms;                  /* the next time */
    int64_t pause_ms;
    login_listener *listener; /* set before the first token is asked for, and never changed */
};

struct member {
    rd_kafka_t *client;
    enum side side;
};

/* `lock` guards all of them. It is never held while a token is got. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed; /* while the thread runs */
static struct login logins[SIDES];
static struct member *members;
static size_t member_count;
static bool is_running;

static atomic_int_least64_t refused_until_ms; /* clock_monotonic_ms */

/* ---- settings ---- */

const char *login_setting(const struct login_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->count; i++) {
        if (strcmp(settings->items[i].name, name) == 0) {
            return settings->items[i].value;
        }
    }
    return NULL;
}

static struct login_settings *copy_settings(const struct config *config, enum side side)
{
    struct login_settings *settings =
        mem_zero(sizeof(*settings) + config->kafka_count * sizeof(settings->items[0]));

    for (size_t i = 0; i < config->kafka_count; i++) {
        const struct config_kafka *setting = &config->kafka[i];
        const char *name = config_names_canonical(config->names, setting->name);

        /* The value is the one that counts, and not another client's or side's. */
        if (config_client_connects(setting->name) &&
            config_client_connection(config, side, name) == setting->value) {
            settings->items[settings->count].name = mem_text(name);
            settings->items[settings->count++].value = mem_text(setting->value);
        }
    }
    return settings;
}

static void free_settings(struct login_settings *settings)
{
    for (size_t i = 0; settings != NULL && i < settings->count; i++) {
        free(settings->items[i].name);
        free(settings->items[i].value);
    }
    free(settings);
}

/* ---- clients ---- */

/* Names and values of sasl.oauthbearer.extensions, which config_login.c has checked. They belong to
 * `copy`. */
static size_t split_extensions(char *copy, const char **parts_out)
{
    size_t count = 0;

    for (char *part; (part = strsep(&copy, ",")) != NULL;) {
        char *value = strchr(part, '=');

        if (value != NULL) {
            *value = '\0';
            parts_out[count++] = part;
            parts_out[count++] = value + 1;
        }
    }
    return count;
}

/* Under the lock. `text` gets librdkafka's reason if it doesn't take the token. */
static bool give_token(const struct login *login, rd_kafka_t *client, char *text, size_t size)
{
    const char *extensions = login_setting(login->settings, "sasl.oauthbearer.extensions");
    char *copy = mem_text(extensions);
    const char **parts = mem_array(copy == NULL ? 1 : strlen(copy) + 1, sizeof(*parts));
    size_t count = split_extensions(copy, parts);
    rd_kafka_resp_err_t code = rd_kafka_oauthbearer_set_token(client, login->token, FOR_EVER_MS,
                                                              "oncesink", parts, count, text, size);

    free(parts);
    free(copy);
    return code == RD_KAFKA_RESP_ERR_NO_ERROR;
}

void login_join(rd_kafka_t *client, enum side side)
{
    struct login *login = &logins[side];
    char text[256];

    pthread_mutex_lock(&lock);
    if (login->settings != NULL || login->fresh != NULL) {
        members = mem_grow(members, member_count + 1, sizeof(*members));
        members[member_count++] = (struct member){.client = client, .side = side};
        if (login->token != NULL) {
            (void)give_token(login, client, text, sizeof(text)); /* others have taken it */
        }
    }
    pthread_mutex_unlock(&lock);
}

void login_leave(const rd_kafka_t *client)
{
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < member_count; i++) {
        if (members[i].client == client) {
            members[i] = members[--member_count];
            break;
        }
    }
    pthread_mutex_unlock(&lock);
}

/* ---- the thread ---- */

static bool get_token(const struct login_settings *settings, struct login_token *token_out,
                      struct err *err)
{
    const char *mechanism = login_setting(settings, "sasl.mechanisms");

    assert(mechanism != NULL); /* login_begin has looked */
    for (size_t i = 0; i < sizeof(SOURCES) / sizeof(SOURCES[0]); i++) {
        if (strcmp(SOURCES[i].mechanism, mechanism) == 0) {
            return SOURCES[i].get(settings, token_out, err);
        }
    }
    return err_set(err, ERR_SETTINGS, 0, "sasl.mechanisms = %s has no tokens", mechanism);
}

/* Under the lock. */
static bool share_token(enum side side, const struct login_token *token, struct err *err)
{
    struct login *login = &logins[side];
    int64_t use_ms = token->life_ms * 3 / 4; /* for the last quarter the next one may be late */
    char text[256];

    free(login->token);
    login->token = token->text;
    login->pause_ms = PAUSE_MS_MIN;
    login->due_ms = clock_monotonic_ms() + (use_ms > PAUSE_MS_MIN ? use_ms : PAUSE_MS_MIN);
    for (size_t i = 0; i < member_count; i++) {
        if (members[i].side == side && !give_token(login, members[i].client, text, sizeof(text))) {
            free(login->token);
            login->token = NULL;
            return err_set(err, ERR_SETTINGS, 0, "librdkafka doesn't take the token: %s", text);
        }
    }
    return true;
}

/* Under the lock, which is free while the token is got. */
static void renew_token(enum side side)
{
    struct login *login = &logins[side];
    struct login_token token = {.text = NULL};
    struct err err;
    bool done;

    if (login->fresh != NULL) {
        free_settings(login->settings);
        login->settings = login->fresh;
        login->fresh = NULL;
    }
    login->got_ms = clock_monotonic_ms();
    pthread_mutex_unlock(&lock);
    done = get_token(login->settings, &token, &err);
    pthread_mutex_lock(&lock);
    if (login->fresh != NULL) { /* they may be for another user */
        free(token.text);
        return;
    }
    done = done && share_token(side, &token, &err);
    if (!done) {
        atomic_store(&refused_until_ms, clock_monotonic_ms() + REFUSAL_MS);
        login->due_ms = clock_monotonic_ms() + login->pause_ms;
        login->pause_ms =
            2 * login->pause_ms < PAUSE_MS_MAX ? 2 * login->pause_ms : (int64_t)PAUSE_MS_MAX;
    }
    pthread_mutex_unlock(&lock);
    login->listener(side, done ? NULL : &err);
    pthread_mutex_lock(&lock);
}

/* clock_monotonic_ms */
static int64_t due_of(const struct login *login)
{
    if (login->fresh != NULL) {
        return 0;
    }
    return login->settings != NULL ? login->due_ms : INT64_MAX;
}

static void *run(void *arg)
{
    (void)arg;
    pthread_mutex_lock(&lock);
    for (;;) {
        enum side side = due_of(&logins[SIDE_OUTPUTS]) < due_of(&logins[SIDE_INPUTS]) ? SIDE_OUTPUTS
                                                                                      : SIDE_INPUTS;
        int64_t due_ms = due_of(&logins[side]);
        struct timespec due = {.tv_sec = due_ms / 1000, .tv_nsec = due_ms % 1000 * 1000000};

        if (due_ms <= clock_monotonic_ms()) {
            renew_token(side);
        } else {
            pthread_cond_timedwait(&changed, &lock, &due);
        }
    }
    return NULL;
}

/* ---- what the main thread says ---- */

/* Under the lock. */
static void take_settings(const struct config *config, enum side side)
{
    free_settings(logins[side].fresh);
    logins[side].fresh = copy_settings(config, side);
    logins[side].pause_ms = PAUSE_MS_MIN;
    pthread_cond_signal(&changed);
}

bool login_begin(const struct config *config, enum side side, login_listener *listener,
                 struct err *err)
{
    int failed = 0;

    if (!config_login_by_token(config, side)) {
        return true;
    }
    pthread_mutex_lock(&lock);
    if (!is_running) {
        pthread_t thread;

        threads_condition_init(&changed);
        failed = threads_start(&thread, NULL, run, NULL);
        is_running = failed == 0;
        if (is_running) {
            pthread_detach(thread); /* it lasts as long as the process */
        }
    }
    if (is_running && logins[side].settings == NULL && logins[side].fresh == NULL) {
        logins[side].listener = listener;
        take_settings(config, side);
    }
    pthread_mutex_unlock(&lock);
    return failed == 0 || err_set(err, ERR_TEMPORARY, failed, "no thread for authentication: %s",
                                  strerror(failed));
}

void login_renew(const struct config *config)
{
    pthread_mutex_lock(&lock);
    for (enum side side = 0; side < SIDES; side++) {
        if (logins[side].settings != NULL || logins[side].fresh != NULL) {
            take_settings(config, side);
        }
    }
    pthread_mutex_unlock(&lock);
}

void login_refused(enum side side)
{
    struct login *login = &logins[side];

    atomic_store(&refused_until_ms, clock_monotonic_ms() + REFUSAL_MS);
    pthread_mutex_lock(&lock);
    if (login->token != NULL && login->due_ms > login->got_ms + REFUSED_PAUSE_MS) {
        login->due_ms = login->got_ms + REFUSED_PAUSE_MS;
        pthread_cond_signal(&changed);
    }
    pthread_mutex_unlock(&lock);
}

bool login_is_refused(void)
{
    return clock_monotonic_ms() < atomic_load(&refused_until_ms);
}
