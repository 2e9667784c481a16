#include "config/config_renew.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_address.h"
#include "config/config_client.h"
#include "config/config_expand.h"
#include "config/config_login.h"
#include "config/config_mapping.h"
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
    bool is_live = row->is_live;

    /* A job can follow its database to another address, but neither gain nor lose one. */
    if (row == config_row("output.database") && (before == NULL || after == NULL)) {
        is_live = false;
    }
    if (strcmp(before == NULL ? "" : before, after == NULL ? "" : after) != 0) {
        renew_say(row->name, after == NULL ? config_row_default(row) : after,
                  now->hidden || given->hidden, is_live);
    }
    if (is_live) { /* some defaults yield where the same value, written out, doesn't */
        renew_swap((char *)config + row->offset, (char *)fresh + row->offset, row->size);
        renew_swap(given, now, sizeof(*given));
        config_mapping_derive(config);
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

bool config_renew_has_tls(const struct config *config, const struct config *fresh)
{
    bool is_new = false;

    for (size_t i = 0; i < config->kafka_count; i++) {
        const struct config_kafka *setting = &config->kafka[i];

        if (config_login_is_tls(setting->name) &&
            config_client_find(fresh, setting->client, setting->name) == NULL) {
            return false;
        }
    }
    for (size_t i = 0; i < fresh->kafka_count; i++) {
        const struct config_kafka *now = &fresh->kafka[i];
        const char *before = config_client_own(config, now->client, now->name);

        if (!config_login_is_tls(now->name)) {
            continue;
        }
        if (before == NULL) {
            return false;
        }
        is_new |= strcmp(before, now->value) != 0;
    }
    return is_new;
}

static void renew_clients(struct config *config, struct config *fresh, bool *login_out)
{
    const bool has_tls = config_renew_has_tls(config, fresh);

    for (size_t i = 0; i < fresh->kafka_count; i++) {
        struct config_kafka *now = &fresh->kafka[i];
        struct config_kafka *setting = config_client_find(config, now->client, now->name);
        bool is_live =
            setting != NULL && (is_login(now) || (has_tls && config_login_is_tls(now->name)));

        if (is_live) { /* another file may have the same secret today */
            renew_swap(&setting->source, &now->source, sizeof(setting->source));
        }
        if (setting == NULL || strcmp(setting->value, now->value) != 0) {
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
        (config_client_value(config, "sasl.password") != NULL ||
         config->database_password != NULL || config->registry.user_info != NULL)) {
        log_notice("a password that systemd gives to the service is read only when the service "
                   "starts. If you have changed that password, restart the service");
    }
}

/* ---- after a refusal ---- */

/* Several files may fail for several attempts: each reason is told once. */
static void renew_warn(struct config *config, const char *name, const char *why)
{
    char *line = mem_print("%s stays as it was: %s", name, why);

    if (config->unread == NULL || strstr(config->unread, line) == NULL) {
        char *all = mem_print("%s%s\n", config->unread == NULL ? "" : config->unread, line);

        log_warning("%s", line);
        free(config->unread);
        config->unread = all;
    }
    free(line);
}

/* The caller frees the value; NULL = the old one stays. */
static char *renew_read(struct config *config, const char *name, const char *source)
{
    char *value;
    struct err err;

    if (!config_expand_again(source, &value, &err)) {
        renew_warn(config, name, err.text);
        return NULL;
    }
    if (*value == '\0') { /* as in the moment when it is written */
        renew_warn(config, name, "its file is empty");
        free(value);
        return NULL;
    }
    return value;
}

static bool renew_row_secret(struct config *config, const char *name)
{
    const struct config_row *row = config_row(name);
    struct config_given *given = config_row_given(config, row);
    char *value = given->source == NULL ? NULL : renew_read(config, name, given->source);
    const char *fault = NULL;
    struct err err;

    if (value == NULL || strcmp(value, given->value) == 0) {
        free(value);
        return false;
    }
    if (strcmp(name, "output.database") == 0 || strcmp(name, "source.database") == 0) {
        fault = config_address_database_fault(value);
    }
    if (fault == NULL && !config_value_set(config, row, NULL, value, &err)) {
        fault = err.text;
    }
    if (fault != NULL) {
        char *why = mem_print("its new value %s", fault);

        renew_warn(config, name, why);
        free(why);
        free(value);
        return false;
    }
    free(given->value);
    given->value = value;
    log_notice("%s has changed in the file that this setting refers to: the job logs in with the "
               "new value",
               name);
    return true;
}

static bool renew_client_secret(struct config *config, struct config_kafka *setting)
{
    char *read = renew_read(config, setting->written, setting->source);
    char *value = read == NULL ? NULL : config_client_plain(config, setting->name, read);
    bool is_new = value != NULL && strcmp(value, setting->value) != 0;

    if (is_new) {
        char *old = setting->value;

        setting->value = value;
        value = old;
        log_notice("%s has changed in the file that this setting refers to: the job logs in with "
                   "the new value",
                   setting->written);
    }
    free(value);
    free(read);
    return is_new;
}

bool config_renew_secrets(const struct config *config, enum config_login_to to)
{
    struct config *own = (struct config *)config; /* config_new has made it */
    bool is_new = false;

    switch (to) {
    case CONFIG_TO_KAFKA:
        for (size_t i = 0; i < own->kafka_count; i++) {
            struct config_kafka *setting = &own->kafka[i];

            if (setting->source != NULL &&
                (is_login(setting) || config_login_is_tls(setting->name))) {
                is_new |= renew_client_secret(own, setting);
            }
        }
        break;
    case CONFIG_TO_DATABASE:
        is_new |= renew_row_secret(own, "output.database");
        is_new |= renew_row_secret(own, "output.database.password");
        break;
    case CONFIG_TO_SOURCE:
        is_new |= renew_row_secret(own, "source.database");
        is_new |= renew_row_secret(own, "source.database.password");
        break;
    case CONFIG_TO_REGISTRY: /* each question reads the files of its certificates */
        is_new |= renew_row_secret(own, "schema.registry.basic.auth.user.info");
        is_new |= renew_row_secret(own, "schema.registry.ssl.key.password");
        break;
    }
    if (is_new) {
        free(own->unread);
        own->unread = NULL;
    }
    return is_new;
}
