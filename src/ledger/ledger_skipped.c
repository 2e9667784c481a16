/* A skipped range is a row of oncesink_jump that leads forwards and has `rewound` set. Other jumps
 * forwards pass records that are lost, or that another process has delivered. An event has the
 * reason. Neither is ever pruned. */
#include "ledger/ledger_skipped.h"

#include "base/mem.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_internal.h"

#include <stdlib.h>
#include <string.h>

/* How a jump's event begins. Ledgers have these words, so they must stay. */
#define EVENT_SQL                                                                                  \
    "printf('skipped %s[%d] offsets %d to %d: ', topic, partition, from_offset, to_offset - 1)"

bool ledger_skipped_put(struct ledger *ledger, const struct ledger_input *input, const char *reason,
                        int64_t wall_ms, struct err *err)
{
    static const char LAST_SQL[] =
        "SELECT " EVENT_SQL " FROM oncesink_jump ORDER BY jump DESC LIMIT 1";
    char *head = NULL;
    bool ok = ledger_rewind(ledger, input, err) &&
              ledger_take_text(ledger, ledger_rows(ledger, err, LAST_SQL), &head, err) &&
              ledger_event(ledger, EVENT_OPERATOR, 0, wall_ms, err, "%s%s", head, reason);

    free(head);
    return ok;
}

static const char LOAD_SQL[] =
    "SELECT topic, partition, from_offset, until, batch, "
    "ifnull((SELECT substr(text, length(head) + 1) FROM oncesink_event "
    "WHERE kind = 'operator' AND instr(text, head) = 1 ORDER BY event DESC LIMIT 1), '') "
    "FROM (SELECT *, " EVENT_SQL " AS head, min(to_offset, ifnull("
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
