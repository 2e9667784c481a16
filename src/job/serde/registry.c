/* While a request is under way the job's tasks are alive, as with a request to brokers. Each
 * request reads certificates and keys anew.
 *
 *     asked ─┬─► 200, and what a registry answers
 *            ├─► 404 with a registry's own code: asked once more, as another node of the registry
 *            │   may not know it yet; then it isn't there
 *            ├─► refused, or no registry's answer: at the start this ends the process. Later the
 *            │   secrets are read again, and it is waited for.
 *            └─► away: the next address, until one answers */
#include "job/serde/registry.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_renew.h"
#include "base/fetch.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    ASK_MS = 10000,
    TELL_MS = 1500,
    PAUSE_MS = 500,
    SAID_SIZE = 200,
};

enum {
    HTTP_OK = 200,
    HTTP_REFUSED = 400, /* and higher */
    HTTP_NO_LOGIN = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_NOT_FOUND = 404,
    HTTP_TIMEOUT = 408,
    HTTP_SLOWER = 429,
    HTTP_FAULT = 500, /* and higher */
};

struct asking {
    const char *path;
    enum registry_question question;
    bool is_list; /* its answer; else that is a schema */
    const struct patience *patience;
};

struct registry {
    const struct config *config;
    struct ledger *ledger;
    struct runtime *runtime;
    size_t turn;       /* which of the addresses is asked */
    bool has_answered; /* so the settings are right */
};

struct registry *registry_new(const struct config *config, struct ledger *ledger,
                              struct runtime *runtime)
{
    struct registry *registry = mem_zero(sizeof(*registry));

    *registry = (struct registry){.config = config, .ledger = ledger, .runtime = runtime};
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
    const char *list = registry->config->registry.url;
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

struct request_wait {
    struct wait wait;
    struct bytes address;
};

static bool request_may_wait(void *arg, struct err *err)
{
    const struct request_wait *it = arg;

    if (clock_monotonic_ms() - it->wait.begun_ms >= TELL_MS) {
        wait_tell("waiting for the schema registry %.*s", (int)it->address.size, it->address.at);
    }
    return wait_check(&it->wait, err);
}

static bool ask(struct registry *registry, const char *path, const struct patience *patience,
                struct fetch_answer *answer_out, struct err *err)
{
    const struct config_registry *settings = &registry->config->registry;
    struct bytes address = address_of(registry);
    char *url = mem_print("%.*s/%s", (int)address.size, address.at, path);
    struct request_wait waiting = {.address = address};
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
        .may_wait = request_may_wait,
        .arg = &waiting,
    };
    bool ok;

    wait_init(&waiting.wait, patience);
    ok = fetch(&request, answer_out, err);
    free(url);
    if (!ok && err->kind != ERR_STOPPED) {
        err_wrap(err, "the schema registry");
    }
    return ok;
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

/* ERR_CONTENT: the registry doesn't have it. ERR_SETTINGS: somebody has to mend something. */
static bool refusal_judge(const struct registry *registry, const struct asking *asking,
                          const struct fetch_answer *answer, struct err *err)
{
    struct bytes address = address_of(registry);
    long status = answer->status;
    char said[SAID_SIZE];
    int64_t code = read_refusal(answer, said);
    bool is_missing;

    if (status == HTTP_SLOWER || status == HTTP_TIMEOUT || status >= HTTP_FAULT) {
        return err_set(err, ERR_TEMPORARY, 0, "the schema registry %.*s can't answer %s now (%s)",
                       (int)address.size, address.at, asking->path, said);
    }
    /* A registry's own codes are 40401, 40403, …. A wrong path gets 404, or no code. */
    is_missing = status == HTTP_NOT_FOUND && code / 100 == HTTP_NOT_FOUND;
    /* A registry may refuse a question that it doesn't know in any way. */
    if (asking->question == REGISTRY_OPTIONAL && status >= HTTP_REFUSED &&
        status != HTTP_NO_LOGIN) {
        is_missing = true;
    }
    if (is_missing) {
        return err_set(err, ERR_CONTENT, (int)status, "the schema registry doesn't have %s (%s)",
                       asking->path, said);
    }
    if (status == HTTP_NO_LOGIN || status == HTTP_FORBIDDEN) {
        return err_set(err, ERR_SETTINGS, 0,
                       "the schema registry %.*s refuses the credentials for %s (%s): look at "
                       "schema.registry.basic.auth.user.info",
                       (int)address.size, address.at, asking->path, said);
    }
    return err_set(err, ERR_SETTINGS, 0,
                   "%.*s doesn't answer as a schema registry does: it has returned the HTTP status "
                   "%s for the path %s. Check schema.registry.url",
                   (int)address.size, address.at, said, asking->path);
}

/* NULL: it isn't what a registry answers, but a proxy's page, for example. */
static yyjson_doc *answer_read(const char *text, size_t size, bool is_list)
{
    yyjson_doc *doc = yyjson_read(text, size, YYJSON_READ_NOFLAG);
    yyjson_val *root = yyjson_doc_get_root(doc);

    if (is_list ? yyjson_is_arr(root) : yyjson_is_str(yyjson_obj_get(root, "schema"))) {
        return doc;
    }
    yyjson_doc_free(doc);
    return NULL;
}

static yyjson_doc *asking_try(struct registry *registry, const struct asking *asking,
                              struct err *err)
{
    struct fetch_answer answer = {0};
    yyjson_doc *doc = NULL;

    if (!ask(registry, asking->path, asking->patience, &answer, err)) {
        /* Asking again doesn't make a schema smaller. */
        if (err->kind == ERR_SETTINGS && !asking->is_list &&
            strstr(err->text, "the answer is larger than") != NULL) {
            err->kind = ERR_CONTENT;
        }
        return NULL;
    }
    if (answer.status == HTTP_OK) {
        doc = answer_read(answer.body, answer.size, asking->is_list);
    }
    if (doc == NULL) {
        refusal_judge(registry, asking, &answer, err);
    }
    free(answer.body);
    return doc;
}

/* ---- until it is answered ---- */

static yyjson_doc *asking_run(struct registry *registry, const struct asking *asking,
                              struct err *err)
{
    bool was_missing = false;
    struct wait wait;

    wait_init(&wait, asking->patience);
    for (;;) {
        yyjson_doc *doc = asking_try(registry, asking, err);
        bool may_come;

        if (doc != NULL) {
            registry->has_answered = true;
            wait_succeeded(&wait, "the schema registry");
            return doc;
        }
        if (err->kind == ERR_SETTINGS) {
            bool is_renewed = config_renew_secrets(registry->config, CONFIG_TO_REGISTRY);

            /* The settings were right, so somebody may mend it: here, or at the registry. */
            if (is_renewed || registry->has_answered) {
                err->kind = ERR_TEMPORARY;
            }
        }
        may_come = err->kind == ERR_CONTENT && err->cause == HTTP_NOT_FOUND && !was_missing;
        if (err->kind != ERR_TEMPORARY && !may_come) {
            wait_over();
            return NULL;
        }
        was_missing |= may_come;
        next_address(registry);
        if (!wait_pause(&wait, PAUSE_MS, err)) {
            return NULL;
        }
    }
}

bool registry_ask(struct registry *registry, const char *path, enum registry_question question,
                  const struct patience *patience, yyjson_doc **answer_out, struct err *err)
{
    struct asking asking = {.path = path, .question = question, .patience = patience};

    *answer_out = asking_run(registry, &asking, err);
    return *answer_out != NULL;
}

bool registry_check(struct registry *registry, const struct patience *patience, struct err *err)
{
    struct asking types = {.path = "schemas/types",
                           .question = REGISTRY_OPTIONAL,
                           .is_list = true,
                           .patience = patience};
    /* An old registry doesn't know that question. It shows itself by its code for "not found". */
    struct asking none = {.path = "schemas/ids/0", .patience = patience};
    yyjson_doc *doc = asking_run(registry, &types, err);

    if (doc == NULL && err->kind == ERR_CONTENT) {
        doc = asking_run(registry, &none, err);
    }
    if (doc == NULL && err->kind != ERR_CONTENT) {
        return false;
    }
    yyjson_doc_free(doc);
    registry->has_answered = true;
    return true;
}

/* ---- in the ledger ---- */

struct keeping {
    const struct registry *registry;
    const struct registry_answer *answers;
    size_t count;
};

static bool keeping_put(void *arg, struct err *err)
{
    const struct keeping *keeping = arg;
    const struct registry *registry = keeping->registry;
    bool ok = true;

    for (size_t i = 0; ok && i < keeping->count; i++) {
        char *text = yyjson_write(keeping->answers[i].doc, YYJSON_WRITE_NOFLAG, NULL);

        assert(text != NULL);
        ok = ledger_schema_cache_put(registry->runtime->ledger, registry->config->registry.url,
                                     keeping->answers[i].key, text,
                                     clock_wall_ms(&registry->runtime->clock), err);
        free(text);
    }
    return ok;
}

bool registry_keep(struct registry *registry, const struct registry_answer *answers, size_t count,
                   struct err *err)
{
    struct keeping keeping = {.registry = registry, .answers = answers, .count = count};

    return registry->runtime == NULL ||
           runtime_transaction(registry->runtime, keeping_put, &keeping, err);
}

bool registry_recall(struct registry *registry, const char *key, yyjson_doc **answer_out,
                     struct err *err)
{
    char *text = NULL;

    if (registry->ledger != NULL &&
        !ledger_schema_cache_find(registry->ledger, registry->config->registry.url, key, &text,
                                  err)) {
        return false;
    }
    *answer_out = text == NULL ? NULL : answer_read(text, strlen(text), false);
    free(text);
    return true;
}

char *registry_forget_command(const struct registry *registry)
{
    char *path = advice_path(registry->config->ledger_path);
    /* The table has the columns of PostgreSQL's tables, too. */
    char *command =
        mem_print("sqlite3 %s \"DELETE FROM oncesink_schema WHERE registry LIKE 'http%%'\"", path);

    free(path);
    return command;
}
