#include "protocol/ledger_head.h"

#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE_BYTES_MIN = 512, PAGE_BYTES_MAX = 65536, DIGEST_WORD_SIZE = 18 };

/* ---- its text ---- */

void ledger_head_format(const struct ledger_head *head, char text[LEDGER_HEAD_TEXT_SIZE])
{
    char digest[DIGEST_WORD_SIZE] = "";

    if (head->digest != 0) {
        snprintf(digest, sizeof(digest), " %016" PRIx64, head->digest);
    }
    snprintf(text, LEDGER_HEAD_TEXT_SIZE,
             "%d %s %" PRId64 " %s %" PRId64 " %" PRIu32 " %" PRIu32 " %016" PRIx64 "%s %s",
             head->digest != 0 ? LEDGER_HEAD_FORMAT : 1, head->timeline.id, head->timeline.commits,
             head->uuid, head->batch, head->page_size, head->pages, head->sum, digest, head->job);
}

bool ledger_head_is_id(struct bytes text)
{
    return text.size == UUID_SIZE - 1 && text_is_hex(text.at, UUID_SIZE - 1);
}

bool ledger_head_is_page_size(int64_t size)
{
    return size >= PAGE_BYTES_MIN && size <= PAGE_BYTES_MAX && (size & (size - 1)) == 0;
}

/* Each of these two takes a word and the blank behind it. They may take what is none: the caller
 * writes the head again, and compares. */
static uint64_t head_take_number(char **at, int base, uint64_t most)
{
    const uint64_t number = strtoull(*at, at, base);

    *at += **at == ' ';
    return number < most ? number : most;
}

static bool head_take_id(char **at, char id[UUID_SIZE])
{
    const struct bytes word = {.at = *at, .size = (int64_t)strcspn(*at, " ")};

    snprintf(id, UUID_SIZE, "%.*s", (int)word.size, word.at);
    *at += word.size;
    *at += **at == ' ';
    return ledger_head_is_id(word);
}

enum ledger_head_text ledger_head_parse(struct bytes text, struct ledger_head *head_out)
{
    struct ledger_head head = {0};
    char copy[LEDGER_HEAD_TEXT_SIZE] = "";
    char *at = copy;
    uint64_t format;
    bool is_good;

    if (text.size <= 0) {
        return HEAD_TEXT_FOREIGN;
    }
    memcpy(copy, text.at, text.size < LEDGER_HEAD_TEXT_SIZE ? (size_t)text.size : sizeof(copy) - 1);
    format = head_take_number(&at, 10, INT32_MAX);
    if (!head_take_id(&at, head.timeline.id)) {
        return HEAD_TEXT_FOREIGN;
    }
    if (format > LEDGER_HEAD_FORMAT) {
        return HEAD_TEXT_NEWER;
    }
    head.timeline.commits = (int64_t)head_take_number(&at, 10, INT64_MAX / 2);
    is_good = head_take_id(&at, head.uuid);
    head.batch = (int64_t)head_take_number(&at, 10, INT64_MAX);
    head.page_size = (uint32_t)head_take_number(&at, 10, UINT32_MAX);
    head.pages = (uint32_t)head_take_number(&at, 10, UINT32_MAX - 1);
    head.sum = head_take_number(&at, 16, UINT64_MAX);
    head.digest = format > 1 ? head_take_number(&at, 16, UINT64_MAX) : 0;
    snprintf(head.job, sizeof(head.job), "%.*s", (int)sizeof(head.job) - 1, at);
    ledger_head_format(&head, copy);
    if (!is_good || (int64_t)strlen(copy) != text.size ||
        memcmp(copy, text.at, (size_t)text.size) != 0 ||
        !ledger_head_is_page_size(head.page_size) || head.pages == 0 || head.job[0] == '\0') {
        return HEAD_TEXT_FOREIGN;
    }
    *head_out = head;
    return HEAD_TEXT_GOOD;
}

/* ---- the verdict ---- */

/* The file has the head's commit. Either it is of the same timeline, or its process has seen that
 * head in the topic. If it has seen a later one, the topic has lost its end. */
static bool head_is_continued(const struct ledger_head *head, const struct local_ledger *local,
                              const char *topic)
{
    if (strcmp(local->timeline.id, head->timeline.id) == 0) {
        return local->timeline.commits >= head->timeline.commits;
    }
    return strcmp(local->topic, topic) == 0 && local->acknowledged >= head->timeline.commits &&
           local->batch >= head->batch;
}

enum head_verdict ledger_head_judge(const struct ledger_head *head,
                                    const struct local_ledger *local, const char *job,
                                    const char *topic)
{
    if (head->timeline.id[0] == '\0') {
        return local->state == LOCAL_DAMAGED ? HEAD_NO_LEDGER : HEAD_KEEP;
    }
    if (strcmp(head->job, job) != 0) {
        return HEAD_OTHER_JOB;
    }
    if (local->state != LOCAL_SOUND) {
        return HEAD_RESTORE;
    }
    if (strcmp(local->uuid, head->uuid) != 0) {
        return local->batch > 0 ? HEAD_CONFLICT : HEAD_RESTORE;
    }
    if (head_is_continued(head, local, topic)) {
        return HEAD_KEEP;
    }
    /* After a run with a mistyped topic, only the file has the edits since. */
    if (local->batch == head->batch && local->timeline.commits > head->timeline.commits &&
        strncmp(local->topic, topic, strcspn(topic, "/") + 1) != 0) {
        return HEAD_CONFLICT;
    }
    /* An old disk may have one batch more: it has died before the topic had that one. */
    if (local->batch > local->timeline_batch || strcmp(local->topic, topic) != 0) {
        return local->batch > head->batch ? HEAD_CONFLICT : HEAD_RESTORE;
    }
    return HEAD_RESTORE;
}
