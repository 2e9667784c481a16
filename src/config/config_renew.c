#include "config/config_renew.h"

#include "base/log.h"
#include "config/config_client.h"
#include "config/config_login.h"
#include "config/config_table.h"
#include "config/config_value.h"

#include <stdlib.h>
#include <string.h>

static void renew_swap(void *a, void *b, size_t size)
{
    char *left = a;
    char *right = b;

    for (size_t i = 0; i < size; i++) {
        char byte = left[i];

        left[i] = right[i];
        right[i] = byte;
    }
}

static void renew_say(const char *name, const char *value, bool hidden, bool is_live)
{
    if (is_live) {
        log_notice("%s = %s from now on", name, hidden ? "[hidden]" : value);
    } else {
        log_warning("%s has changed, which takes effect at the next start", name);
    }
}

static void renew_row(struct config *config, struct config *fresh, const struct config_row *row)
{
    struct config_given *given = config_row_given(config, row);
    struct config_given *now = config_row_given(fresh, row);
    char *before = config_value_text(config, row);
    char *after = config_value_text(fresh, row);

    if (strcmp(before == NULL ? "" : before, after == NULL ? "" : after) != 0) {
        renew_say(row->name, after == NULL ? config_row_default(row) : after, now->hidden,
                  row->is_live);
    }
    if (row->is_live) { /* some defaults yield where the same value, written out, doesn't */
        renew_swap((char *)config + row->offset, (char *)fresh + row->offset, row->size);
        renew_swap(given, now, sizeof(*given));
        if (row->type == CONFIG_TYPE_CAPS) {
            renew_swap(&config->cap_count, &fresh->cap_count, sizeof(config->cap_count));
        }
    }
    free(before);
    free(after);
}

/* ---- settings of librdkafka ---- */

static bool is_login(const struct config_kafka *setting)
{
    return strcmp(setting->name, "sasl.username") == 0 ||
           strcmp(setting->name, "sasl.password") == 0 || config_login_has(setting->name);
}

static void renew_clients(struct config *config, struct config *fresh, bool *login_out)
{
    for (size_t i = 0; i < fresh->kafka_count; i++) {
        struct config_kafka *now = &fresh->kafka[i];
        struct config_kafka *setting = config_client_find(config, now->client, now->name);

        if (setting == NULL || strcmp(setting->value, now->value) != 0) {
            bool is_live = setting != NULL && is_login(now);

            renew_say(now->written, now->value, now->hidden, is_live);
            if (is_live) {
                renew_swap(&setting->value, &now->value, sizeof(setting->value));
                *login_out = true;
            }
        }
    }
    for (size_t i = 0; i < config->kafka_count; i++) {
        if (config_client_find(fresh, config->kafka[i].client, config->kafka[i].name) == NULL) {
            renew_say(config->kafka[i].written, "", false, false);
        }
    }
}

void config_renew(struct config *config, struct config *fresh, bool *login_out)
{
    *login_out = false;
    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        renew_row(config, fresh, &CONFIG_ROWS[i]);
    }
    renew_clients(config, fresh, login_out);
    if (!*login_out && getenv("CREDENTIALS_DIRECTORY") != NULL &&
        config_client_value(config, "sasl.password") != NULL) {
        log_notice("a password that systemd gives to the service is read at its start: restart the "
                   "service for a new one");
    }
}
