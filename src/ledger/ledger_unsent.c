#include "ledger/ledger_unsent.h"

#include "base/mem.h"
#include "formats/json_writer.h"
#include "formats/proto_wire.h"
#include "ledger/ledger_internal.h"
#include "ledger/ledger_retry.h"

#include <assert.h>
#include <lz4.h>
#include <stdlib.h>
#include <string.h>

enum { TOPIC, PARTITION, OFFSET, TIMESTAMP, REASON, ROW, TEXTS };

enum { SHRINKS_MAX = 255 }; /* lz4 can't do better */

static bool unsent_put_texts(struct ledger *ledger, sqlite3_stmt *row, struct buffer *texts,
                             struct err *err)
{
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        for (int column = 0; column < TEXTS; column++) {
            const char *text = ledger_text(row, column);

            buffer_put(texts, text, strlen(text) + 1);
        }
    }
    return ok;
}

static char *unsent_encode(const struct buffer *texts)
{
    const int room = LZ4_compressBound((int)texts->size);
    char *block = mem_grow(NULL, PROTO_VARINT_BYTES_MAX + (size_t)room, 1);
    char *end = proto_write_varint(block, texts->size);
    struct buffer quoted = {0};

    end += LZ4_compress_default(texts->at, end, (int)texts->size, room);
    json_put_base64(&quoted, block, (size_t)(end - block));
    free(block);
    quoted.at[quoted.size - 1] = '\0';
    return memmove(quoted.at, quoted.at + 1, quoted.size - 1);
}

bool ledger_unsent_pack(struct ledger *ledger, int64_t batch, char **list_out, struct err *err)
{
    static const char ROWS[] =
        "SELECT error_topic, error_partition, -1, wall_ms, reason, value FROM oncesink_refused_row "
        "WHERE batch = ? AND error_topic <> ''";
    static const char RECORDS[] =
        "SELECT topic, partition, offset, timestamp_ms, reason, '' FROM oncesink_set_aside "
        "WHERE batch = ? AND error_topic <> '' ORDER BY topic, partition, offset";
    struct buffer texts = {0};
    bool is_retry = false;
    bool ok = ledger_retry_has(ledger, batch, &is_retry, err);

    if (ok && !is_retry) {
        ok = unsent_put_texts(ledger, ledger_rows(ledger, err, ROWS, batch), &texts, err) &&
             unsent_put_texts(ledger, ledger_rows(ledger, err, RECORDS, batch), &texts, err);
    }
    assert(texts.size <= LZ4_MAX_INPUT_SIZE); /* the outbox has more, in one blob of SQLite */
    *list_out = ok && texts.size > 0 ? unsent_encode(&texts) : NULL;
    buffer_deinit(&texts);
    return ok;
}

/* Fills unsent->texts, and returns their size; 0 = the list is damaged. */
static size_t unsent_decode(const char *list, struct ledger_unsent *unsent)
{
    struct buffer block = {0};
    uint64_t size = 0;
    bool ok = json_read_base64(&block, list, strlen(list), true) && block.size > 0;

    if (ok) {
        struct proto_bytes rest = {.at = (const uint8_t *)block.at,
                                   .end = (const uint8_t *)block.at + block.size};

        ok = proto_take_varint(&rest, &size) && size > 0 && size <= LZ4_MAX_INPUT_SIZE &&
             size / SHRINKS_MAX <= block.size;
        unsent->texts = ok ? mem_zero(size) : NULL;
        ok = ok && LZ4_decompress_safe((const char *)rest.at, unsent->texts,
                                       (int)(rest.end - rest.at), (int)size) == (int)size;
    }
    buffer_deinit(&block);
    return ok && unsent->texts[size - 1] == '\0' ? size : 0;
}

bool ledger_unsent_unpack(const char *list, struct ledger_unsent *unsent)
{
    const size_t size = unsent_decode(list, unsent);
    size_t count = 0;

    for (size_t i = 0; i < size; i++) {
        count += unsent->texts[i] == '\0';
    }
    if (count == 0 || count % TEXTS != 0) {
        return false;
    }
    unsent->items = mem_array(count / TEXTS, sizeof(*unsent->items));
    for (const char *at = unsent->texts; unsent->count < count / TEXTS;) {
        const char *texts[TEXTS];

        for (int i = 0; i < TEXTS; i++) {
            texts[i] = at;
            at += strlen(at) + 1;
        }
        unsent->items[unsent->count++] = (struct unsent_letter){
            .topic = texts[TOPIC],
            .partition = (int32_t)strtol(texts[PARTITION], NULL, 10),
            .offset = strtoll(texts[OFFSET], NULL, 10),
            .timestamp_ms = strtoll(texts[TIMESTAMP], NULL, 10),
            .reason = texts[REASON],
            .row = texts[ROW],
        };
    }
    return true;
}

void ledger_unsent_deinit(struct ledger_unsent *unsent)
{
    free(unsent->items);
    free(unsent->texts);
}

bool ledger_unsent_make_due(struct ledger *ledger, int64_t batch, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "INSERT OR IGNORE INTO oncesink_void_batches VALUES (?1 - 1, ?1)", batch);
}

bool ledger_unsent_is_due(struct ledger *ledger, bool *is_out, struct err *err)
{
    return ledger_ask_if(ledger, is_out, err,
                         "SELECT 1 FROM oncesink_database, oncesink_void_batches "
                         "WHERE batch = followed AND batch > after_batch AND batch <= until_batch");
}
