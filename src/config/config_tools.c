#include "config/config_tools.h"

#include "base/mem.h"
#include "base/text.h"
#include "config/config_client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

char *config_tools_reach(const struct config *config, enum side side)
{
    const char *servers = config_client_connection(config, side, "metadata.broker.list");
    const char *protocol = config_client_connection(config, side, "security.protocol");
    bool login = protocol != NULL && strcasecmp(protocol, "plaintext") != 0;
    char *first = mem_print("%.*s", (int)strcspn(servers, ","), servers);
    char *server = text_shell_word(first);
    char *reach =
        mem_print("--bootstrap-server %s%s", server, login ? " --command-config FILE" : "");

    free(first);
    free(server);
    return reach;
}

char *config_tools_grant(const struct config *config, enum side side, const char *operation,
                         const char *kind, const char *name)
{
    const char *user = config_client_connection(config, side, "sasl.username");
    bool is_prefix = config->group_share && strcmp(kind, "transactional-id") == 0;
    char *reach = config_tools_reach(config, side);
    char *principal = mem_print("User:%s", user == NULL ? "NAME" : user);
    char *whom = text_shell_word(principal);
    char *what = text_shell_word(name);
    char *command = mem_print(
        "kafka-acls.sh %s --add --allow-principal %s --operation %s --%s %s%s", reach, whom,
        operation, kind, what, is_prefix ? " --resource-pattern-type prefixed" : "");

    free(what);
    free(whom);
    free(principal);
    free(reach);
    return command;
}

char *config_tools_partitions(const struct config *config, enum side side, const char *topic,
                              int32_t there, int32_t needed)
{
    char *reach = config_tools_reach(config, side);
    const char *how = there == 0 ? "create" : "alter";
    char *command = needed == 0
                        ? mem_print("kafka-topics.sh %s --%s --topic %s", reach, how, topic)
                        : mem_print("kafka-topics.sh %s --%s --topic %s --partitions %" PRId32,
                                    reach, how, topic, needed);

    free(reach);
    return command;
}

char *config_tools_transaction(const struct config *config, enum side side, const char *topic,
                               int32_t partition, int64_t offset)
{
    char *reach = config_tools_reach(config, side);
    char *advice = mem_print(
        "whose it is: kafka-transactions.sh %s describe-producers --topic %s --partition %" PRId32
        "; to end it, if its producer is gone: kafka-transactions.sh %s abort --topic %s "
        "--partition %" PRId32 " --start-offset %" PRId64,
        reach, topic, partition, reach, topic, partition, offset);

    free(reach);
    return advice;
}
