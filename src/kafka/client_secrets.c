/* A file may be renewed before the brokers take its content. So nothing is read while the log-in
 * works, unless a person asks for it. */
#include "kafka/client_secrets.h"

#include "base/clock.h"
#include "base/log.h"
#include "config/config_renew.h"
#include "kafka/client.h"
#include "kafka/login/login.h"
#include "kafka/login/login_tls.h"

enum { LOOK_EVERY_MS = 1000 };

static int64_t looked_ms;    /* 0 = never */
static uint32_t fingerprint; /* of the keys and certificates that were read last */

void client_secrets_read_tls(const struct config *config)
{
    const uint32_t now = login_tls_fingerprint(config);
    size_t count;
    struct err err;

    if (!client_renew_tls(config, false, &count, &err)) {
        log_warning(
            "cannot reload the keys and certificates for Kafka, so they stay as they were: %s",
            err.text);
        if (err.kind == ERR_TEMPORARY) { /* the files aren't why */
            return;
        }
    } else if (count > 0) {
        log_notice("the keys and certificates for Kafka were read again");
    }
    fingerprint = now;
}

void client_secrets_watch(const struct config *config)
{
    if (looked_ms == 0) {
        looked_ms = clock_monotonic_ms();
        fingerprint = login_tls_fingerprint(config);
    }
    if (!login_is_refused() || clock_monotonic_ms() - looked_ms < LOOK_EVERY_MS) {
        return;
    }
    looked_ms = clock_monotonic_ms();
    if (config_renew_secrets(config, CONFIG_TO_KAFKA)) {
        client_renew_login(config);
    }
    if (login_tls_fingerprint(config) != fingerprint) {
        client_secrets_read_tls(config);
    }
}
