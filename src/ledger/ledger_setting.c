/* What a start needs to know of the ones before it: the settings, the clusters, the codec, what
 * they have learned, and what a schema registry has answered. */
#include "ledger/ledger_internal.h"

#include "base/strbuf.h"
#include "base/log.h"
#include "ledger/ledger_state.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- settings ---- */

bool ledger_last_setting(struct ledger *ledger, const char *name, char **value_out, struct err *err)
{
    return ledger_take_text(
        ledger, ledger_rows(ledger, err, "SELECT value FROM oncesink_setting WHERE name = ?", name),
        value_out, err);
}

bool ledger_setting_is_noted(struct ledger *ledger, const char *name, bool *noted_out,
                             struct err *err)
{
    return ledger_ask_if(ledger, noted_out, err, "SELECT 1 FROM oncesink_setting WHERE name = ?",
                         name);
}

/* Stores it if it is news, and adds it to `changes` if there was another value. */
static bool note_setting(struct ledger *ledger, const struct ledger_setting *setting,
                         struct buffer *changes, struct err *err)
{
    char *before;
    bool ok = ledger_last_setting(ledger, setting->name, &before, err);

    if (ok && (before == NULL || strcmp(before, setting->value) != 0)) {
        if (before != NULL) {
            strbuf_list(changes, "; ", "%s: %s → %s", setting->name, before, setting->value);
        }
        ok = ledger_run(ledger, err,
                        "INSERT OR REPLACE INTO oncesink_setting (name, value) VALUES (?, ?)",
                        setting->name, setting->value);
    }
    free(before);
    return ok;
}

bool ledger_note_settings(struct ledger *ledger, const struct ledger_setting *settings,
                          size_t count, int64_t wall_ms, struct err *err)
{
    struct buffer changes = {0};
    bool ok = ledger_begin(ledger, err);

    for (size_t i = 0; ok && i < count; i++) {
        ok = note_setting(ledger, &settings[i], &changes, err);
    }
    if (ok && changes.size > 0) {
        log_notice("settings have changed: %s", changes.at);
        ok = ledger_event(ledger, EVENT_TOPIC, 0, wall_ms, err, "settings have changed: %s",
                          changes.at);
    }
    buffer_deinit(&changes);
    return ledger_finish(ledger, ok, err);
}

/* ---- clusters ---- */

static const char *const SIDE_WORDS[SIDES] = {[SIDE_INPUTS] = "inputs", [SIDE_OUTPUTS] = "outputs"};

bool ledger_cluster_load(struct ledger *ledger, enum side side, char id_out[CLUSTER_ID_SIZE],
                         struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err, "SELECT id FROM oncesink_cluster WHERE side = ?",
                                    SIDE_WORDS[side]);
    bool ok = true;

    id_out[0] = '\0';
    while (ledger_next(ledger, row, &ok, err)) {
        ok = ledger_text_copy(row, 0, id_out, CLUSTER_ID_SIZE) ||
             ledger_damaged(ledger, err, "id in oncesink_cluster");
    }
    return ok;
}

bool ledger_cluster_put(struct ledger *ledger, enum side side, const char *id, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "INSERT OR REPLACE INTO oncesink_cluster (side, id) VALUES (?, ?)",
                      SIDE_WORDS[side], id);
}

/* ---- the codec ---- */

bool ledger_codec_put(struct ledger *ledger, const char *codec, struct err *err)
{
    assert(ledger->in_transaction);
    if (!ledger_run(ledger, err, "UPDATE oncesink_ledger SET codec = ?", codec)) {
        return false;
    }
    snprintf(ledger->identity.codec, sizeof(ledger->identity.codec), "%s", codec);
    return true;
}

/* ---- what the job has learned ---- */

bool ledger_state_find(struct ledger *ledger, const char *kind, const char *name, char **value_out,
                       struct err *err)
{
    static const char SQL[] = "SELECT value FROM oncesink_state WHERE kind = ? AND name = ?";

    return ledger_take_text(ledger, ledger_rows(ledger, err, SQL, kind, name), value_out, err);
}

bool ledger_state_each(struct ledger *ledger, const char *kind,
                       void (*each)(void *arg, const char *name, const char *value), void *arg,
                       struct err *err)
{
    sqlite3_stmt *row = ledger_rows(
        ledger, err, "SELECT name, value FROM oncesink_state WHERE kind = ? ORDER BY name", kind);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        each(arg, ledger_text(row, 0), ledger_text(row, 1));
    }
    return ok;
}

bool ledger_state_put(struct ledger *ledger, const char *kind, const char *name, const char *value,
                      int64_t wall_ms, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(
        ledger, err, "REPLACE INTO oncesink_state (kind, name, value, wall_ms) VALUES (?, ?, ?, ?)",
        kind, name, value, wall_ms);
}

bool ledger_state_stage(struct ledger *ledger, const char *kind, const char *name,
                        const char *value, int64_t wall_ms, struct err *err)
{
    return ledger_run(ledger, err,
                      "INSERT OR IGNORE INTO oncesink_state SELECT 'before ' || ?1, ?2, ifnull("
                      "(SELECT value FROM oncesink_state WHERE kind = ?1 AND name = ?2), ''), ?3",
                      kind, name, wall_ms) &&
           ledger_state_put(ledger, kind, name, value, wall_ms, err);
}

bool ledger_state_reset_routed(struct ledger *ledger, struct err *err)
{
    return ledger_run(ledger, err,
                      "REPLACE INTO oncesink_state SELECT ?1, name, value + 0, wall_ms "
                      "FROM oncesink_state WHERE kind = 'before ' || ?1",
                      STATE_ROUTED);
}

/* ---- the cache of schemas ---- */

bool ledger_schema_cache_find(struct ledger *ledger, const char *registry, const char *path,
                              char **answer_out, struct err *err)
{
    return ledger_take_text(ledger,
                            ledger_rows(ledger, err,
                                        "SELECT answer FROM oncesink_schema "
                                        "WHERE registry = ? AND path = ?",
                                        registry, path),
                            answer_out, err);
}

bool ledger_schema_cache_put(struct ledger *ledger, const char *registry, const char *path,
                             const char *answer, int64_t wall_ms, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "INSERT OR REPLACE INTO oncesink_schema (registry, path, answer, wall_ms) "
                      "VALUES (?, ?, ?, ?)",
                      registry, path, answer, wall_ms);
}
