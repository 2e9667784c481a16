/* Fuzzes the reader of ledger.topic. Each line is a record, "KEY=VALUE"; without "=" it is a
 * tombstone. A value "*N X" stands for N bytes X. As in a start, the records are read twice.
 * Whatever they are,
 *
 *   - each is taken, or refused as foreign or newer;
 *   - a head that is taken is written again as the same text;
 *   - a page that would be restored lies within the head's file, and has its size;
 *   - the sum is that of the pages' hashes, and a whole image lacks no page. */
#include "protocol/ledger_image.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { VALUE_BYTES_MAX = 70000, OFFSETS = 1000 };

static struct bytes expand_value(struct bytes value)
{
    static char page[VALUE_BYTES_MAX];
    int64_t size = 0;

    if (value.size < 2 || value.at[0] != '*') {
        return value;
    }
    for (int64_t i = 1; i < value.size && value.at[i] >= '0' && value.at[i] <= '9'; i++) {
        size = (size * 10 + (value.at[i] - '0')) % VALUE_BYTES_MAX;
    }
    memset(page, value.at[value.size - 1], (size_t)size);
    return (struct bytes){page, size};
}

static bool take_line(struct ledger_image *image, const char *line, size_t size)
{
    const char *equals = memchr(line, '=', size);
    const struct bytes key = {line, equals == NULL ? (int64_t)size : equals - line};
    const struct bytes value =
        equals == NULL ? (struct bytes){NULL, -1}
                       : expand_value((struct bytes){equals + 1, (int64_t)size - key.size - 1});
    char text[LEDGER_HEAD_TEXT_SIZE];
    struct err err;
    uint32_t page;

    if (!ledger_image_take(image, key, value, &page, &err)) {
        assert(err.kind == ERR_SETTINGS || err.kind == ERR_LEDGER);
        return false;
    }
    assert(page == 0 || (page <= image->pages && value.size == image->page_size));
    if (bytes_are_equal(&key, &(struct bytes){"head", 4})) {
        ledger_head_format(&image->head, text);
        assert(bytes_are_equal(&value, &(struct bytes){text, (int64_t)strlen(text)}));
    }
    return true;
}

static bool take_lines(struct ledger_image *image, const char *at, const char *end)
{
    bool ok = true;

    while (ok && at < end) {
        const char *line_end = memchr(at, '\n', (size_t)(end - at));

        ok = take_line(image, at, (size_t)((line_end == NULL ? end : line_end) - at));
        at = line_end == NULL ? end : line_end + 1;
    }
    return ok;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = (const char *)data;
    struct ledger_image tail = {0};
    struct ledger_image image;
    uint64_t sum = 0;
    bool lacks_page = false;
    bool ok;

    if (size == 0 || !take_lines(&tail, text, text + size)) {
        return 0;
    }
    assert(tail.hashes == NULL);
    ledger_image_init(&image, &tail.head, OFFSETS);
    ok = take_lines(&image, text, text + size);
    assert(ok);
    for (uint32_t page = 1; page <= image.pages; page++) {
        sum += ledger_image_get(&image, page);
        lacks_page |= ledger_image_get(&image, page) == 0;
    }
    assert(sum == image.sum);
    assert(!ledger_image_is_whole(&image) || (!lacks_page && sum == tail.head.sum));
    ledger_image_deinit(&image);
    return 0;
}
