/* What ledger.topic has, by its committed records (K1, the topic):
 *
 *     key     value
 *     17      page 17 of the ledger; a tombstone once the file is shorter
 *     head    ends each sync (ledger_head.h)
 *     owner   the timeline of a process that has fenced the others
 *     first   the uuid of the ledger that --init has made; counts until there is a head
 *
 * The topic is compacted, so each key's last record counts. Of the pages only their hashes are kept
 * here. They show which pages a sync must send, and whether the topic is whole.
 *
 *     ledger_image_init → ledger_image_take… → ledger_image_is_whole → ledger_image_put…
 *
 * Pure; one thread at a time. */
#ifndef LEDGER_IMAGE_H
#define LEDGER_IMAGE_H

#include "base/err.h"
#include "protocol/ledger_head.h"

#include <openssl/evp.h>

#define LEDGER_KEY_HEAD  "head"
#define LEDGER_KEY_OWNER "owner"
#define LEDGER_KEY_FIRST "first"

struct ledger_image {
    struct ledger_head head; /* the last one */
    char writer[UUID_SIZE];  /* the timeline of the last head or owner; "" = there is none */
    char first[UUID_SIZE];   /* "" = there is none */
    bool has_pages;          /* there was a record of some page */

    uint32_t pages, page_size; /* other pages count as missing */
    uint64_t *hashes;          /* by the page's number; 0 = it is missing */
    size_t hash_count;
    uint64_t sum;
    OSSL_LIB_CTX *library;
    EVP_MAC_CTX *siphash;
};

/* `expected`: the head whose pages count; NULL = no page does. `offsets`: the topic has had so many
 * records at most, which bounds the memory that a damaged head can take. */
void ledger_image_init(struct ledger_image *image, const struct ledger_head *expected,
                       int64_t offsets);
void ledger_image_deinit(struct ledger_image *image); /* accepts zero, and leaves it */

/* Takes the topic's next record. *page_out: its value is this page of the expected head, unless a
 * later record replaces it; 0 = it is none. ERR_SETTINGS: no ledger has such a record. ERR_LEDGER:
 * a newer version has written it. */
MUST_CHECK bool ledger_image_take(struct ledger_image *image, struct bytes key, struct bytes value,
                                  uint32_t *page_out, struct err *err);

/* The pages that were taken are exactly those of the last head. */
bool ledger_image_is_whole(const struct ledger_image *image);

/* SipHash-2-4, with the page's number as its key; never 0. */
uint64_t ledger_image_hash(struct ledger_image *image, uint32_t page, struct bytes value);

/* The hash of the topic's page; 0 = it has none. */
uint64_t ledger_image_get(const struct ledger_image *image, uint32_t page);
void ledger_image_put(struct ledger_image *image, uint32_t page, uint64_t hash);

#endif
