/* Each question is a child process's (web/fetch.h). While it is under way the job's tasks are
 * alive, as with a question to brokers.
 *
 *     kept in the ledger? ─► asked ─┬─► 200: kept
 *                                   ├─► 404: asked once more, as another node of the registry may
 *                                   │   not know it yet; then it isn't there
 *                                   ├─► the log-in is refused: at the start this ends the process
 *                                   └─► away: the next address, until one answers */
#include "parts/sql/registry.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "web/fetch.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum {
    ASK_MS = 10000,
    TELL_MS = 1500,
    PAUSE_MS = 500,
    RENEW_MS = 3000, /* so long it is asked for what was kept */
    SAID_SIZE = 200,
};

struct registry {
    const struct config_registry *settings;
    struct ledger *ledger;
    struct runtime *runtime;
    size_t turn;       /* which of the addresses is asked */
    bool has_answered; /* so the settings are right */
};

struct registry *registry_new(const struct config *config, struct ledger *ledger,
                              struct runtime *runtime)
{
    struct registry *registry = mem_zero(sizeof(*registry));

    *registry =
        (struct registry){.settings = &config->registry, .ledger = ledger, .runtime = runtime};
    return registry;
}

void registry_free(struct registry *registry)
{
    free(registry);
}

/* ---- one question ---- */

/* The address whose turn it is, without blanks and '/' at its end. */
static struct bytes address_of(const struct registry *registry)
{
    static const char BETWEEN[] = ", ";
    const char *list = registry->settings->url;
    struct bytes address = {0};
    size_t count = 0;

    for (const char *at = list + strspn(list, BETWEEN); *at != '\0'; at += strspn(at, BETWEEN)) {
        size_t size = strcspn(at, BETWEEN);

        if (count++ == 0 || count <= registry->turn + 1) {
            address = (struct bytes){.at = at, .size = (int64_t)size};
        }
        at += size;
    }
    while (address.size > 0 && address.at[address.size - 1] == '/') {
        address.size--;
    }
    return address;
}

static void next_address(struct registry *registry)
{
    struct bytes before = address_of(registry);

    registry->turn++;
    if (address_of(registry).at == before.at) {
        registry->turn = 0; /* that was the last one */
    }
}

static bool ask(struct registry *registry, const char *path, const struct patience *patience,
                struct fetch_answer *answer_out, struct err *err)
{
    const struct config_registry *settings = registry->settings;
    struct bytes address = address_of(registry);
    char *url = mem_print("%.*s/%s", (int)address.size, address.at, path);
    struct fetch_request request = {
        .url = url,
        .user_password = settings->user_info,
        .accept = "application/vnd.schemaregistry.v1+json, application/json",
        .timeout_ms = ASK_MS,
        .tls = {.ca_file = settings->ca_file,
                .certificate_file = settings->certificate_file,
                .key_file = settings->key_file,
                .key_password = settings->key_password,
                .unverified = !settings->is_verified},
    };
    int64_t began_ms = wait_now_ms();
    struct fetch *fetch = fetch_start(&request, err);
    bool ended = false;
    bool ok = fetch != NULL;
    struct wait wait;

    wait_init(&wait, patience);
    while (ok && !ended) {
        struct pollfd fd = {.fd = fetch_fd(fetch), .events = POLLIN};

        if (wait_now_ms() - began_ms >= TELL_MS) {
            wait_tell("waiting for the schema registry %.*s", (int)address.size, address.at);
        }
        poll(&fd, 1, WAIT_STEP_MS);
        ok = wait_check(&wait, err) && fetch_take(fetch, &ended, answer_out, err);
    }
    fetch_end(fetch);
    free(url);
    return ok || (err->kind == ERR_STOPPED ? false : err_wrap(err, "the schema registry"));
}

/* What the registry says about a question that it doesn't answer: {"error_code":40403, "message":
 * "Schema 7 not found"}. Returns that code; 0 = that isn't a registry's answer. */
static int64_t read_refusal(const struct fetch_answer *answer, char said[SAID_SIZE])
{
    yyjson_doc *doc = yyjson_read(answer->body, answer->size, YYJSON_READ_NOFLAG);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const char *message = yyjson_get_str(yyjson_obj_get(root, "message"));
    int64_t code = yyjson_get_sint(yyjson_obj_get(root, "error_code"));

    snprintf(said, SAID_SIZE, "%ld%s%.150s", answer->status, message == NULL ? "" : ": ",
             message == NULL ? "" : message);
    said[err_fit(said, SAID_SIZE)] = '\0';
    yyjson_doc_free(doc);
    return code;
}

/* The registry has answered something. */
static bool judge(struct registry *registry, const char *path, const struct fetch_answer *answer,
                  struct err *err)
{
    enum { OK = 200, NO_LOGIN = 401, FORBIDDEN = 403, NOT_FOUND = 404, SLOWER = 429, FAULT = 500 };
    struct bytes address = address_of(registry);
    /* While the job runs, somebody may mend it at the registry. */
    enum err_kind refused = registry->has_answered ? ERR_TEMPORARY : ERR_SETTINGS;
    char said[SAID_SIZE];
    int64_t code;

    if (answer->status == OK) {
        registry->has_answered = true;
        return true;
    }
    code = read_refusal(answer, said);
    if (answer->status == NO_LOGIN || answer->status == FORBIDDEN) {
        return err_set(err, refused, 0,
                       "the schema registry %.*s refuses the log-in for %s (%s): look at "
                       "schema.registry.basic.auth.user.info",
                       (int)address.size, address.at, path, said);
    }
    if (answer->status == NOT_FOUND && code != 0) {
        return err_set(err, ERR_CONTENT, 0, "the schema registry doesn't have %s (%s)", path, said);
    }
    if (answer->status == SLOWER || answer->status >= FAULT) {
        return err_set(err, ERR_TEMPORARY, 0, "the schema registry %.*s can't answer %s now (%s)",
                       (int)address.size, address.at, path, said);
    }
    return err_set(err, refused, 0,
                   "%.*s doesn't answer as a schema registry does (%s to %s): look at "
                   "schema.registry.url",
                   (int)address.size, address.at, said, path);
}

/* ---- until it is answered ---- */

static bool ask_until_answered(struct registry *registry, const char *path,
                               const struct patience *patience, char **answer_out, struct err *err)
{
    bool was_missing = false;
    struct wait wait;

    wait_init(&wait, patience);
    for (;;) {
        struct fetch_answer answer = {0};

        if (ask(registry, path, patience, &answer, err) && judge(registry, path, &answer, err)) {
            wait_succeeded(&wait, "the schema registry");
            *answer_out = answer.body;
            return true;
        }
        free(answer.body);
        if (err->kind != ERR_TEMPORARY && (err->kind != ERR_CONTENT || was_missing)) {
            wait_over();
            return false;
        }
        was_missing = err->kind == ERR_CONTENT;
        next_address(registry);
        if (!wait_pause(&wait, PAUSE_MS, err)) {
            return false;
        }
    }
}

struct keeping {
    struct registry *registry;
    const char *path, *answer;
};

static bool keep(void *arg, struct err *err)
{
    const struct keeping *keeping = arg;
    struct runtime *runtime = keeping->registry->runtime;

    return ledger_answer_put(runtime->ledger, keeping->registry->settings->url, keeping->path,
                             keeping->answer, clock_wall_ms(&runtime->clock), err);
}

static bool ask_and_keep(struct registry *registry, const char *path,
                         const struct patience *patience, char **answer_out, struct err *err)
{
    struct keeping keeping = {.registry = registry, .path = path};
    char *answer;

    if (!ask_until_answered(registry, path, patience, &answer, err)) {
        return false;
    }
    keeping.answer = answer;
    if (registry->runtime != NULL && !runtime_transaction(registry->runtime, keep, &keeping, err)) {
        free(answer);
        return false;
    }
    *answer_out = answer;
    return true;
}

bool registry_get(struct registry *registry, const char *path, enum registry_age age,
                  const struct patience *patience, char **answer_out, struct err *err)
{
    char *kept = NULL;
    struct patience short_one;

    if (registry->ledger != NULL &&
        !ledger_answer_find(registry->ledger, registry->settings->url, path, &kept, err)) {
        return false;
    }
    if (kept != NULL && (age == REGISTRY_KEPT || patience == NULL)) {
        *answer_out = kept;
        return true;
    }
    if (patience == NULL) {
        return err_set(err, ERR_TEMPORARY, 0, "the schema registry must be asked for %s", path);
    }
    if (kept == NULL) {
        return ask_and_keep(registry, path, patience, answer_out, err);
    }
    short_one = *patience;
    short_one.timeout_ms = RENEW_MS;
    if (ask_and_keep(registry, path, &short_one, answer_out, err)) {
        free(kept);
        return true;
    }
    if (err->kind != ERR_TEMPORARY) {
        free(kept);
        return false;
    }
    log_notice("%s; going on with its answer of an earlier time to %s", err->text, path);
    *answer_out = kept;
    return true;
}

bool registry_check(struct registry *registry, const struct patience *patience, struct err *err)
{
    char *answer;

    if (!ask_until_answered(registry, "schemas/types", patience, &answer, err)) {
        return err->kind == ERR_CONTENT; /* an older one: it has answered */
    }
    free(answer);
    return true;
}
