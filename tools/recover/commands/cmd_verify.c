/* oncesink-recover verify FILE checks whether the ledger is sound, and prints a line for each
 * finding. */
#include "recover/command_line.h"

#include "ledger/ledger.h"
#include "ledger/ledger_verify.h"

#include <stdio.h>

struct output {
    bool json;
    int64_t printed;
};

static void print_finding(void *arg, const char *check, const char *finding, const char *json)
{
    struct output *output = arg;

    if (output->json) {
        printf("%s%s", output->printed > 0 ? "," : "", json);
    } else {
        printf("%s: %s\n", check, finding);
    }
    output->printed++;
}

static const struct command_line_usage USAGE = {
    .doc =
        "Checks the file and what must hold in it. Prints one line for each finding and exits "
        "with 2 when there are any, with 0 when the ledger is consistent, with 65 when it can't be "
        "looked at.",
};

static bool verify_ledger(const struct command_line *line, struct config *,
                          const struct ledger_view *view, int64_t *count_out, struct err *err)
{
    const bool json = line->json;
    struct output output = {.json = json};
    struct ledger *ledger = NULL;
    bool good;

    if (!ledger_open_to_read(view->path, &ledger, err)) {
        return false;
    }
    if (json) {
        printf("{\"findings\":[");
    }
    good = ledger_verify(ledger, print_finding, &output, count_out, err);
    if (json) {
        printf("],\"sound\":%s}\n", good && *count_out == 0 ? "true" : "false");
    } else if (good && *count_out == 0) {
        printf("sound\n");
    }
    ledger_close(ledger);
    return good;
}

int cmd_verify(int argc, char **argv)
{
    return command_line_run(argc, argv, &USAGE, verify_ledger);
}
