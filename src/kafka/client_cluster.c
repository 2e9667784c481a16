/* The log shows a trouble when it begins, and again after half a minute. The rest is kept for who
 * asks: status lines, a start that can't log in, a call that waits. */
#include "kafka/client_cluster.h"

#include "base/clock.h"
#include "base/log.h"
#include "config/config_quotes.h"
#include "kafka/client_trouble.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LOG_EVERY_MS = 30000,
    RECENT_MS = 40000, /* librdkafka repeats an error after 30 s */
};

static pthread_mutex_t trouble_lock = PTHREAD_MUTEX_INITIALIZER;
static struct trouble {
    char text[CLIENT_CLUSTER_TEXT_SIZE]; /* the latest trouble, */
    int64_t came_ms;                     /* … when it came, */
    bool answered;                       /* … whether a broker has answered since, */
    bool no_token;                       /* … and whether it was that there is no token */
    bool login_failed;
    char login[CLIENT_CLUSTER_TEXT_SIZE]; /* why the log-in failed */
    char *login_quotes;                   /* of config_quotes_login; NULL = none */
    bool served;                          /* a broker has answered since the process began */
    rd_kafka_resp_err_t code;             /* of the trouble logged last, */
    int64_t logged_ms;                    /* … and when that was */
} troubles[SIDES];

/* The broker whose certificate was refused last, and why; NULL = we have no words for it. */
static struct {
    char broker[CLIENT_CLUSTER_TEXT_SIZE];
    const char *certificate;
} untrusted;

/* Returns whether the log shall have it. Under the lock. */
static bool keep(struct trouble *trouble, rd_kafka_resp_err_t code, const char *text, bool login)
{
    bool news;

    if (login) {
        trouble->login_failed = true;
        snprintf(trouble->login, sizeof(trouble->login), "%s", text);
    }
    /* Not logged: a failed log-in before any broker has answered, which ends the process with an
     * error of its own. */
    news = (!login || trouble->served) &&
           (code != trouble->code || clock_monotonic_ms() - trouble->logged_ms >= LOG_EVERY_MS);
    if (news) {
        trouble->logged_ms = clock_monotonic_ms();
        trouble->code = code;
    }
    snprintf(trouble->text, sizeof(trouble->text), "%s", text);
    trouble->came_ms = clock_monotonic_ms();
    trouble->answered = false;
    trouble->no_token = false;
    return news;
}

void client_cluster_trouble(enum side side, rd_kafka_resp_err_t code, const char *reason,
                            char text_out[CLIENT_CLUSTER_TEXT_SIZE], bool *news_out,
                            bool *login_out)
{
    struct trouble *trouble = &troubles[side];
    bool same;

    pthread_mutex_lock(&trouble_lock);
    same = untrusted.broker[0] != '\0' && strstr(reason, untrusted.broker) != NULL;
    *login_out = client_trouble_describe(code, reason, same ? untrusted.certificate : NULL,
                                         trouble->served, text_out, CLIENT_CLUSTER_TEXT_SIZE);
    *news_out = keep(trouble, code, text_out, *login_out);
    pthread_mutex_unlock(&trouble_lock);
}

void client_cluster_token(enum side side, const struct err *err)
{
    const char *name = side == SIDE_INPUTS ? "Kafka" : "the outputs' cluster";
    struct trouble *trouble = &troubles[side];
    bool news = false;

    pthread_mutex_lock(&trouble_lock);
    if (err != NULL) {
        news =
            keep(trouble, RD_KAFKA_RESP_ERR__AUTHENTICATION, err->text, err->kind == ERR_SETTINGS);
        trouble->no_token = true;
    } else if (trouble->no_token) {
        news = trouble->code == RD_KAFKA_RESP_ERR__AUTHENTICATION;
        trouble->no_token = false;
        trouble->answered = true;
        trouble->came_ms = clock_monotonic_ms() - RECENT_MS;
        trouble->code = RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    pthread_mutex_unlock(&trouble_lock);
    if (news && err != NULL) {
        log_warning("no token for authentication to %s: %s; trying again", name, err->text);
    } else if (news) {
        log_notice("there is a token for authentication to %s again", name);
    }
}

void client_cluster_untrusted(const char *broker, int x509_error)
{
    pthread_mutex_lock(&trouble_lock);
    snprintf(untrusted.broker, sizeof(untrusted.broker), "%s", broker);
    untrusted.certificate = client_trouble_certificate(x509_error);
    pthread_mutex_unlock(&trouble_lock);
}

void client_cluster_note_login(const struct config *config, enum side side)
{
    char *quotes = config_quotes_login(config, side);

    pthread_mutex_lock(&trouble_lock);
    free(troubles[side].login_quotes);
    troubles[side].login_quotes = quotes;
    pthread_mutex_unlock(&trouble_lock);
}

void client_cluster_answered(enum side side)
{
    pthread_mutex_lock(&trouble_lock);
    troubles[side].served = true;
    troubles[side].answered = true;
    pthread_mutex_unlock(&trouble_lock);
}

bool client_check_login(struct err *err)
{
    bool fine = true;

    pthread_mutex_lock(&trouble_lock);
    for (enum side side = 0; side < SIDES && fine; side++) {
        const struct trouble *trouble = &troubles[side];

        fine = trouble->served || !trouble->login_failed;
        if (!fine) {
            bool has_quotes =
                trouble->login_quotes != NULL && strstr(trouble->login, "sasl.password") != NULL;

            err_set(err, ERR_SETTINGS, (int)trouble->code, "authentication to %s failed: %s%s%s%s",
                    side == SIDE_INPUTS ? "Kafka" : "the outputs' cluster (output.*)",
                    trouble->login, has_quotes ? "; " : "", has_quotes ? trouble->login_quotes : "",
                    side == SIDE_INPUTS
                        ? ""
                        : "; for this cluster, such settings need the prefix 'output.'");
        }
    }
    pthread_mutex_unlock(&trouble_lock);
    return fine;
}

void client_cluster_last_trouble(enum side side, char *text, size_t size)
{
    const struct trouble *trouble = &troubles[side];

    assert(size > 0);
    pthread_mutex_lock(&trouble_lock);
    snprintf(text, size, "%s", trouble->answered ? "" : trouble->text);
    pthread_mutex_unlock(&trouble_lock);
}

void client_recent_trouble(char *text, size_t size)
{
    const struct trouble *trouble = &troubles[SIDE_INPUTS];

    assert(size > 0);
    pthread_mutex_lock(&trouble_lock);
    if (troubles[SIDE_OUTPUTS].came_ms > trouble->came_ms) {
        trouble = &troubles[SIDE_OUTPUTS];
    }
    snprintf(text, size, "%s",
             clock_monotonic_ms() - trouble->came_ms < RECENT_MS ? trouble->text : "");
    pthread_mutex_unlock(&trouble_lock);
}

void client_cluster_ask(rd_kafka_t *client, char id_out[CLUSTER_ID_SIZE])
{
    char *id = rd_kafka_clusterid(client, 0);

    snprintf(id_out, CLUSTER_ID_SIZE, "%s", id == NULL ? "" : id);
    if (id != NULL) {
        rd_kafka_mem_free(client, id);
    }
}
