/* A member of a job's group, which does what its standard input says:
 *
 *     membership INSTANCE NAME=VALUE...           the settings
 *
 *     accept                                      the change that waits
 *     commit PARTITION OFFSET                     as a member, with a mark
 *     rejoin
 *     busy                                        serves nothing until the next line
 *
 * Its output: given, asked_back or lost with partitions of the first input, and what becomes of a
 * commit. It ends with its input, or with an error: then with the error's exit code. For
 * test_membership.py. */
#include "kafka/membership.h"

#include "base/log.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { TURN_MS = 100, PATIENCE_MS = 10000 };

static int end(const struct err *err)
{
    printf("ended %s\n", err->text);
    return err_exit_code(err->kind);
}

static enum membership_change waiting(const struct membership *membership)
{
    const struct membership_partition *partitions;
    size_t count;

    return membership_waiting(membership, &partitions, &count);
}

static void tell(const struct membership *membership)
{
    static const char *const NAMES[] = {"", "given", "asked_back", "lost"};
    const struct membership_partition *partitions;
    size_t count;

    printf("%s", NAMES[membership_waiting(membership, &partitions, &count)]);
    for (size_t i = 0; i < count; i++) {
        printf(" %" PRId32, partitions[i].partition);
    }
    printf("\n");
}

static void commit(struct membership *membership, const char *topic, const char *numbers)
{
    static const char *const NAMES[] = {"written", "refused", "unclear"};
    struct patience patience = {.timeout_ms = PATIENCE_MS};
    struct group_offset item = {.topic = topic,
                                .text = {.uuid = "0123456789abcdef0123456789abcdef",
                                         .incarnation = "01234567",
                                         .delivery = DELIVERY_TRANSACTIONAL,
                                         .hold = MARK_HELD}};
    struct err err = {.kind = ERR_NONE};
    char *rest;

    item.partition = (int32_t)strtol(numbers, &rest, 10);
    item.offset = strtoll(rest, NULL, 10);
    printf("%s %s\n", NAMES[membership_commit(membership, &item, 1, &patience, &err)], err.text);
}

static bool obey(struct membership *membership, const char *topic, const char *line,
                 struct err *err)
{
    if (strcmp(line, "accept\n") == 0) {
        return membership_accept(membership, err);
    }
    if (strcmp(line, "rejoin\n") == 0) {
        return membership_rejoin(membership, err);
    }
    if (strcmp(line, "busy\n") == 0) {
        printf("busy\n");
        poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1);
        return getchar() == '\n';
    }
    commit(membership, topic, line + strlen("commit "));
    return true;
}

static int serve(struct membership *membership, const char *topic)
{
    enum membership_change told = MEMBERSHIP_SAME;
    struct err err = {.kind = ERR_NONE};
    char line[64];

    while (true) {
        struct pollfd ready[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                                 {.fd = membership_fd(membership), .events = POLLIN}};

        poll(ready, 2, TURN_MS);
        if (ready[0].revents != 0) {
            if (fgets(line, sizeof(line), stdin) == NULL) {
                return 0;
            }
            if (!obey(membership, topic, line, &err)) {
                return end(&err);
            }
        }
        if (waiting(membership) == MEMBERSHIP_SAME) {
            told = MEMBERSHIP_SAME;
        }
        if (!membership_step(membership, &err)) {
            return end(&err);
        }
        if (waiting(membership) != told) {
            told = waiting(membership);
            tell(membership);
        }
    }
}

int main(int argc, char **argv)
{
    struct config *config = config_new();
    struct membership *membership = NULL;
    struct err err = {.kind = ERR_NONE};
    int code;

    setvbuf(stdin, NULL, _IONBF, 0); /* poll sees what isn't read yet */
    setvbuf(stdout, NULL, _IOLBF, 0);
    log_set_level(LOG_DEBUG);
    for (int i = 2; i < argc; i++) {
        char *value = strchr(argv[i], '=');

        *value++ = '\0';
        if (!config_set(config, argv[i], value, argv[i], &err)) {
            return end(&err);
        }
    }
    if (!config_finish(config, 0, &err)) {
        return end(&err);
    }
    const struct membership_options options = {
        .group = config->group_id, .topics = &config->input_topics, .instance = argv[1]};

    if (!membership_new(config, &options, &membership, &err) ||
        !membership_subscribe(membership, &err)) {
        return end(&err);
    }
    code = serve(membership, config->input_topics.items[0]);
    membership_free(membership);
    config_free(config);
    return code;
}
