/* A page beyond the head's count is ignored, like its tombstone. So it does no harm that compaction
 * drops tombstones while the topic is read. Should the file grow again, that page is sent. */
#include "protocol/ledger_image.h"

#include "base/mem.h"

#include <assert.h>
#include <openssl/core_names.h>
#include <stdlib.h>
#include <string.h>

enum { HASH_KEY_BYTES = 16, HASH_BYTES = 8, PAGE_DIGITS_MAX = 10 };

void ledger_image_init(struct ledger_image *image, const struct ledger_head *expected,
                       int64_t offsets)
{
    *image = (struct ledger_image){0};
    if (expected != NULL) {
        image->pages = expected->pages < offsets ? expected->pages : (uint32_t)offsets;
        image->page_size = expected->page_size;
    }
}

void ledger_image_deinit(struct ledger_image *image)
{
    EVP_MAC_CTX_free(image->siphash);
    OSSL_LIB_CTX_free(image->library);
    free(image->hashes);
    *image = (struct ledger_image){0};
}

/* ---- hashes ---- */

/* The library context is our own, because a system's FIPS mode has no SipHash. */
static void image_open_siphash(struct ledger_image *image)
{
    EVP_MAC *mac;

    image->library = OSSL_LIB_CTX_new();
    mac = EVP_MAC_fetch(image->library, OSSL_MAC_NAME_SIPHASH, NULL);
    assert(mac != NULL);
    image->siphash = EVP_MAC_CTX_new(mac);
    assert(image->siphash != NULL);
    EVP_MAC_free(mac);
}

uint64_t ledger_image_hash(struct ledger_image *image, uint32_t page, struct bytes value)
{
    const uint8_t key[HASH_KEY_BYTES] = {(uint8_t)page, (uint8_t)(page >> 8), (uint8_t)(page >> 16),
                                         (uint8_t)(page >> 24)};
    size_t size = HASH_BYTES;
    const OSSL_PARAM settings[] = {OSSL_PARAM_size_t(OSSL_MAC_PARAM_SIZE, &size), OSSL_PARAM_END};
    uint8_t bytes[HASH_BYTES];
    uint64_t hash = 0;
    bool ok;

    if (image->siphash == NULL) {
        image_open_siphash(image);
    }
    ok = EVP_MAC_init(image->siphash, key, sizeof(key), settings) == 1 &&
         EVP_MAC_update(image->siphash, (const uint8_t *)value.at, (size_t)value.size) == 1 &&
         EVP_MAC_final(image->siphash, bytes, &size, sizeof(bytes)) == 1;
    assert(ok);
    for (size_t i = 0; i < HASH_BYTES; i++) {
        hash |= (uint64_t)bytes[i] << (8 * i);
    }
    return hash | 1;
}

uint64_t ledger_image_get(const struct ledger_image *image, uint32_t page)
{
    return page < image->hash_count ? image->hashes[page] : 0;
}

void ledger_image_put(struct ledger_image *image, uint32_t page, uint64_t hash)
{
    if (page >= image->hash_count) {
        const size_t count = (size_t)page + page / 4 + 1;

        image->hashes = mem_grow(image->hashes, count, sizeof(hash));
        memset(image->hashes + image->hash_count, 0, (count - image->hash_count) * sizeof(hash));
        image->hash_count = count;
    }
    image->sum += hash - image->hashes[page];
    image->hashes[page] = hash;
}

/* ---- records ---- */

static bool key_is(struct bytes key, const char *text)
{
    return key.size == (int64_t)strlen(text) && memcmp(key.at, text, strlen(text)) == 0;
}

/* 0 = the key is no page's number. */
static uint32_t key_page(struct bytes key)
{
    uint64_t page = 0;

    if (key.size <= 0 || key.size > PAGE_DIGITS_MAX || key.at[0] == '0') {
        return 0;
    }
    for (int64_t i = 0; i < key.size; i++) {
        if (key.at[i] < '0' || key.at[i] > '9') {
            return 0;
        }
        page = page * 10 + (uint64_t)(key.at[i] - '0');
    }
    return page < UINT32_MAX ? (uint32_t)page : 0;
}

bool ledger_image_take(struct ledger_image *image, struct bytes key, struct bytes value,
                       uint32_t *page_out, struct err *err)
{
    const uint32_t page = key_page(key);
    enum ledger_head_text text = HEAD_TEXT_FOREIGN;

    *page_out = 0;
    if (page > 0 && (value.size < 0 || ledger_head_is_page_size(value.size))) {
        image->has_pages = true;
        if (page <= image->pages) {
            *page_out = value.size == image->page_size ? page : 0;
            ledger_image_put(image, page,
                             *page_out > 0 ? ledger_image_hash(image, page, value) : 0);
        }
        return true;
    }
    if (key_is(key, LEDGER_KEY_OWNER) && ledger_head_is_id(value)) {
        memcpy(image->writer, value.at, UUID_SIZE - 1);
        return true;
    }
    if (key_is(key, LEDGER_KEY_FIRST) && ledger_head_is_id(value)) {
        memcpy(image->first, value.at, UUID_SIZE - 1);
        return true;
    }
    if (key_is(key, LEDGER_KEY_HEAD)) {
        text = ledger_head_parse(value, &image->head);
    }
    if (text == HEAD_TEXT_NEWER) {
        return err_set(err, ERR_LEDGER, 0, "was written by a newer version; run that version");
    }
    if (text == HEAD_TEXT_FOREIGN) {
        return err_set(err, ERR_SETTINGS, 0, "is no part of a ledger");
    }
    memcpy(image->writer, image->head.timeline.id, UUID_SIZE);
    return true;
}

bool ledger_image_is_whole(const struct ledger_image *image)
{
    const struct ledger_head *head = &image->head;
    bool is = head->timeline.id[0] != '\0' && head->pages == image->pages &&
              head->page_size == image->page_size && head->sum == image->sum;

    for (uint32_t page = 1; is && page <= image->pages; page++) {
        is = ledger_image_get(image, page) != 0;
    }
    return is;
}
