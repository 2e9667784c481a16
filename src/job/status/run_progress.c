#include "job/status/run_progress.h"

#include "base/strbuf.h"
#include "base/text.h"

#include <assert.h>

constexpr int MINUTE_S = 60;
constexpr int HOUR_S = 3600;

static void add_records(struct buffer *text, int64_t count)
{
    strbuf_add(text, "%s record%s", TEXT_NUMBER(count), count == 1 ? "" : "s");
}

static void add_duration(struct buffer *text, double seconds)
{
    if (seconds < 2 * MINUTE_S) {
        strbuf_add(text, "%.*f s", seconds < 1 ? 1 : 0, seconds);
    } else if (seconds < 2 * HOUR_S) {
        strbuf_add(text, "%.0f min", seconds / MINUTE_S);
    } else {
        strbuf_add(text, "%.1f h", seconds / HOUR_S);
    }
}

char *run_progress_text(const struct run_progress *progress)
{
    const double seconds = (double)progress->ms / 1000;
    const double done = (double)progress->offsets;
    const double left = (double)progress->left;
    struct buffer text = {0};

    assert(progress->left > 0);
    strbuf_add(&text, "%d%% done: ", (int)(100 * done / (done + left)));
    add_records(&text, progress->records);
    if (progress->offsets > 0 && progress->ms > 0) {
        strbuf_add(&text, ", %s a second, about ",
                   TEXT_NUMBER(progress->records * 1000 / progress->ms));
        add_duration(&text, seconds * left / done);
        strbuf_add(&text, " left");
    }
    return strbuf_take(&text);
}

char *run_progress_last_text(const struct run_progress *progress)
{
    struct buffer text = {0};

    strbuf_add(&text, "%s: ", progress->left == 0 ? "reached the end" : "interrupted");
    add_records(&text, progress->records);
    strbuf_add(&text, " in ");
    add_duration(&text, (double)progress->ms / 1000);
    if (progress->set_aside > 0) {
        strbuf_add(&text, ", %s set aside", TEXT_NUMBER(progress->set_aside));
    }
    if (progress->left > 0) {
        strbuf_add(&text, "; up to %s left for the next run", TEXT_NUMBER(progress->left));
    } else if (progress->left < 0) {
        strbuf_add(&text, "; how many are left for the next run isn't known");
    }
    return strbuf_take(&text);
}
