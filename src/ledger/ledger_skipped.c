/* A skipped range is a row of oncesink_jump that leads forwards and has `rewound` set. Other jumps
 * forwards pass records that are lost, or that another process has delivered. Jumps are never
 * pruned. */
#include "ledger/ledger_skipped.h"

#include "base/mem.h"
#include "base/text.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool ledger_skipped_put(struct ledger *ledger, const struct ledger_input *input, const char *reason,
                        int64_t wall_ms, struct err *err)
{
    char text[ERR_TEXT_MAX];
    int64_t from = 0;

    snprintf(text, sizeof(text), "%s", reason);
    text_clean(text, sizeof(text));
    return ledger_input_move(ledger, input, err) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_jump SET reason = ? "
                      "WHERE jump = (SELECT max(jump) FROM oncesink_jump)",
                      text) &&
           ledger_ask(ledger, &from, err,
                      "SELECT from_offset FROM oncesink_jump ORDER BY jump DESC LIMIT 1") &&
           ledger_event(ledger, EVENT_OPERATOR, 0, wall_ms, err,
                        "skipped %s[%d] offsets %" PRId64 " to %" PRId64 ": %s", input->topic,
                        (int)input->partition, from, input->next_offset - 1, text);
}

bool ledger_skipped_forget(struct ledger *ledger, const struct ledger_input *input, struct err *err)
{
    return ledger_run(ledger, err,
                      "UPDATE oncesink_jump SET rewound = 0 "
                      "WHERE topic = ? AND partition = ? AND to_offset > from_offset",
                      input->topic, input->partition);
}

static const char LOAD_SQL[] =
    "SELECT topic, partition, from_offset, until, batch, reason "
    "FROM (SELECT *, min(to_offset, ifnull("
    "(SELECT min(iif(back.rewound, back.to_offset, 0)) FROM oncesink_jump back "
    "WHERE back.jump > j.jump AND back.topic = j.topic AND back.partition = j.partition "
    "AND back.to_offset < back.from_offset), to_offset)) AS until "
    "FROM oncesink_jump j WHERE rewound AND to_offset > from_offset) "
    "WHERE until > from_offset ORDER BY 1, 2, 3";

bool ledger_skipped_load(struct ledger *ledger, struct ledger_skipped *skipped, struct err *err)
{
    enum { TOPIC, PARTITION, FROM, UNTIL, BATCH, REASON };
    sqlite3_stmt *row = ledger_rows(ledger, err, LOAD_SQL);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        skipped->items = mem_grow(skipped->items, skipped->count + 1, sizeof(*skipped->items));
        skipped->items[skipped->count++] = (struct skipped_range){
            .topic = mem_text(ledger_text(row, TOPIC)),
            .partition = sqlite3_column_int(row, PARTITION),
            .from = sqlite3_column_int64(row, FROM),
            .until = sqlite3_column_int64(row, UNTIL),
            .after_batch = sqlite3_column_int64(row, BATCH),
            .reason = mem_text(ledger_text(row, REASON)),
        };
    }
    return ok;
}

void ledger_skipped_deinit(struct ledger_skipped *skipped)
{
    for (size_t i = 0; i < skipped->count; i++) {
        free(skipped->items[i].topic);
        free(skipped->items[i].reason);
    }
    free(skipped->items);
    *skipped = (struct ledger_skipped){0};
}

bool ledger_skipped_each_aside(struct ledger *ledger, const struct ledger_record *from,
                               void (*each)(void *arg, int64_t offset), void *arg, struct err *err)
{
    static const char SQL[] =
        "SELECT offset FROM (SELECT topic, partition, offset FROM oncesink_set_aside "
        "UNION ALL SELECT topic, partition, offset FROM oncesink_refused_row "
        "UNION ALL SELECT topic, partition, offset FROM oncesink_skip) "
        "WHERE topic = ? AND partition = ? AND offset >= ?";
    sqlite3_stmt *row = ledger_rows(ledger, err, SQL, from->topic, from->partition, from->offset);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        each(arg, sqlite3_column_int64(row, 0));
    }
    return ok;
}

int64_t ledger_skipped_pass(const struct ledger_skipped *skipped, const char *topic,
                            int32_t partition, int64_t offset)
{
    for (size_t i = 0; i < skipped->count; i++) {
        const struct skipped_range *range = &skipped->items[i];

        if (range->partition == partition && offset >= range->from && offset < range->until &&
            strcmp(range->topic, topic) == 0) {
            offset = range->until;
        }
    }
    return offset;
}

/* A ledger that has followed another one doesn't count that one's records. */
bool ledger_skipped_has_read(struct ledger *ledger, const struct ledger_input *input, bool *has_out,
                             struct err *err)
{
    int64_t followed_ms = 0;
    int64_t records = 0;
    bool ok = input->next_offset == input->began_offset ||
              (ledger_followed_when(ledger, &followed_ms, err) &&
               ledger_ask(ledger, &records, err,
                          "SELECT records FROM oncesink_input WHERE topic = ? AND partition = ?",
                          input->topic, input->partition));

    *has_out = records > 0 || followed_ms > 0;
    return ok;
}
