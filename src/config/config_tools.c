#include "config/config_tools.h"

#include "base/mem.h"
#include "base/text.h"
#include "config/config_client.h"
#include "config/config_table.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* These say which job is meant, so another shell's environment must not decide them. */
static bool names_the_job(const char *name)
{
    static const char NAMES[] = "@(job.name|ledger.path|group.id|transactional.id|input.topics|"
                                "output.topic|output.table|output.table.match|error.topic|"
                                "pipeline.sql|bootstrap.servers|output.bootstrap.servers)";

    return fnmatch(NAMES, name, FNM_EXTMATCH) == 0;
}

static bool may_be_printed(const char *name, const struct config_row *row, const char *value)
{
    const char *address = strstr(value, "://");
    const char *host = strrchr(value, '@');
    const char *rest = value + strcspn(value, "}");

    if (strpbrk(value, "\t\n\r") != NULL) {
        return false; /* a log line would change it */
    }
    if (strncmp(value, "${file:${env:", strlen("${file:${env:")) == 0) {
        rest += 1 + strcspn(rest + 1, "}");
    }
    if (strncmp(value, "${", 2) == 0 && strcmp(rest, "}") == 0) {
        return true; /* it only says where the value is */
    }
    if (address != NULL && (strchr(value, '?') != NULL ||
                            (host != NULL && address + 1 + strcspn(address + 1, ":") < host))) {
        return false; /* a URL that may have a password */
    }
    if (strcmp(name, "output.database") == 0 || strcmp(name, "source.database") == 0) {
        return address != NULL;
    }
    return row != NULL ? !row->is_secret : !config_client_is_secret(name);
}

void config_tools_note(struct config *config, const char *name, const char *written,
                       const char *value, bool from_file)
{
    const char *plain =
        name + (strncmp(name, "kafka.", strlen("kafka.")) == 0 ? strlen("kafka.") : 0);
    const char *alias;
    const struct config_row *row = config_row_find(plain, &alias);
    const char *shown = names_the_job(row == NULL ? plain : row->name) ? value : written;
    char *before = config->options;
    char *setting;
    char *word;

    if (from_file && strcmp(shown, written) == 0) {
        return;
    }
    if (may_be_printed(plain, row, shown)) {
        setting = mem_print("%s=%s", name, shown);
    } else {
        setting = mem_print("%s=${env:ONCESINK_%s}", name, name);
        for (char *at = setting + strlen(name) + strlen("=${env:"); *at != '\0'; at++) {
            *at = (char)(*at == '.' ? '_' : toupper((unsigned char)*at));
        }
    }
    word = text_shell_word(setting);
    config->options = mem_print("%s --set %s", before == NULL ? "" : before, word);
    free(before);
    free(setting);
    free(word);
}

__attribute__((format(printf, 1, 2))) static struct tool_advice advice_print(const char *format,
                                                                             ...)
{
    struct tool_advice advice;
    va_list args;

    va_start(args, format);
    vsnprintf(advice.text, sizeof(advice.text), format, args);
    va_end(args);
    return advice;
}

struct tool_advice config_tools_reach(const struct config *config, enum side side)
{
    const char *servers = config_client_connection(config, side, "metadata.broker.list");
    const char *protocol = config_client_connection(config, side, "security.protocol");
    bool login = protocol != NULL && strcasecmp(protocol, "plaintext") != 0;
    char *server = text_shell_word(advice_print("%.*s", (int)strcspn(servers, ","), servers).text);
    const struct tool_advice reach =
        advice_print("--bootstrap-server %s%s", server, login ? " --command-config FILE" : "");

    free(server);
    return reach;
}

struct tool_advice config_tools_grant(const struct config *config, enum side side,
                                      const char *operation, const char *kind, const char *name)
{
    const char *user = config_client_connection(config, side, "sasl.username");
    bool is_prefix = config->group_share && strcmp(kind, "transactional-id") == 0;
    char *whom = text_shell_word(advice_print("User:%s", user == NULL ? "NAME" : user).text);
    char *what = text_shell_word(name);
    const struct tool_advice command =
        advice_print("kafka-acls.sh %s --add --allow-principal %s --operation %s --%s %s%s",
                     config_tools_reach(config, side).text, whom, operation, kind, what,
                     is_prefix ? " --resource-pattern-type prefixed" : "");

    free(what);
    free(whom);
    return command;
}

struct tool_advice config_tools_partitions(const struct config *config, enum side side,
                                           const char *topic, int32_t there, int32_t needed)
{
    const struct tool_advice command =
        advice_print("kafka-topics.sh %s --%s --topic %s", config_tools_reach(config, side).text,
                     there == 0 ? "create" : "alter", topic);

    return needed == 0 ? command : advice_print("%s --partitions %" PRId32, command.text, needed);
}

struct tool_advice config_tools_abort(const struct config *config, enum side side,
                                      const char *topic, int32_t partition, int64_t offset)
{
    return advice_print("kafka-transactions.sh %s abort --topic %s --partition %" PRId32
                        " --start-offset %" PRId64,
                        config_tools_reach(config, side).text, topic, partition, offset);
}

struct tool_advice config_tools_transaction(const struct config *config, enum side side,
                                            const char *topic, int32_t partition, int64_t offset)
{
    return advice_print("whose it is: kafka-transactions.sh %s describe-producers --topic %s "
                        "--partition %" PRId32 "; to end it, if its producer is gone: %s",
                        config_tools_reach(config, side).text, topic, partition,
                        config_tools_abort(config, side, topic, partition, offset).text);
}
