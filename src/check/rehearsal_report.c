#include "check/rehearsal_internal.h"

#include "base/strbuf.h"
#include "base/text.h"

#include <inttypes.h>

enum { LINE_SIZE = 2048 };

void rehearsal_note(struct rehearsal *rehearsal, struct place place, const char *details,
                    char *text)
{
    size_t at = 0;

    while (at < rehearsal->finding_count && strcmp(rehearsal->findings[at].text, text) != 0) {
        at++;
    }
    if (at < rehearsal->finding_count) {
        rehearsal->findings[at].count++;
    } else if (at < FINDINGS_MAX) {
        rehearsal->findings[rehearsal->finding_count++] = (struct finding){
            .text = mem_text(text),
            .example = mem_print("'%s'[%" PRId32 "] offset %" PRId64 "%s", place.topic,
                                 place.partition, place.offset, details),
            .count = 1};
    }
    free(text);
}

/* If fields are excluded, the table's values aren't shown: the old sink may have written such a
 * field into any column. */
static void rehearsal_add_values(const struct rehearsal *rehearsal, const struct lookup_cell *cell,
                                 struct buffer *details)
{
    bool hides = rehearsal->settings->exclude != NULL || rehearsal->settings->include != NULL ||
                 rehearsal->settings->hash != NULL;

    strbuf_add(details, ": the job has %s, the table %s",
               cell->want == LOOKUP_NOT_NULL ? "the default" : TEXT_SHOWN(cell->wanted),
               hides ? "something else" : TEXT_SHOWN(cell->found));
}

/* `key`: the row's, for people. */
static void rehearsal_note_cell(struct rehearsal *rehearsal, const struct expected *expected,
                                size_t column, const char *key)
{
    const struct lookup_cell *cell = &expected->row.cells[column];
    const char *name = rehearsal->def->columns[column].name;
    struct buffer details = {0};

    strbuf_add(&details, "%s", key);
    rehearsal_add_values(rehearsal, cell, &details);
    rehearsal_note(rehearsal, expected->place, details.at,
                   cell->want == LOOKUP_NULL
                       ? mem_print("the job would leave the filled column %s NULL", name)
                       : mem_print("the column %s differs", name));
    buffer_deinit(&details);
}

/* The finding for a row without a key that wasn't found. The caller frees it. */
static char *rehearsal_name_nearest(const struct rehearsal *rehearsal, const struct lookup_row *row,
                                    struct buffer *details)
{
    struct buffer names = {0};
    char *text;

    for (size_t c = 0; c < rehearsal->def->count; c++) {
        if (row->cells[c].differs) {
            strbuf_list(&names, ", ", "%s", rehearsal->def->columns[c].name);
            strbuf_add(details, "; %s", rehearsal->def->columns[c].name);
            rehearsal_add_values(rehearsal, &row->cells[c], details);
        }
    }
    text = mem_print("no row equals the job's%s%s",
                     names.size > 0 ? ": the nearest differs in " : "", strbuf_text(&names));
    buffer_deinit(&names);
    return text;
}

/* True: the table is as the job would have left it. Otherwise notes why not. */
static bool rehearsal_judge(struct rehearsal *rehearsal, const struct expected *expected)
{
    const struct lookup_row *row = &expected->row;
    struct buffer details = {0};
    char *fault = NULL;
    bool is_equal = true;

    for (size_t c = 0; c < rehearsal->def->count; c++) {
        if (table_key_has(row->key, c) && row->cells[c].want == LOOKUP_VALUE) {
            strbuf_add(&details, ", %s = %s", rehearsal->def->columns[c].name,
                       TEXT_SHOWN(row->cells[c].text.at));
        }
    }
    if (row->refuser != NULL) {
        strbuf_add(&details, ": %s", row->refusal);
        fault = mem_print("the column %s refuses a value", row->refuser->name);
    } else if (row->found == 0 && expected->presence == MUST_EXIST) {
        fault = row->key != NULL ? mem_text("a row is missing")
                                 : rehearsal_name_nearest(rehearsal, row, &details);
    } else if (row->found > 0 && expected->presence == MUST_BE_GONE) {
        fault = mem_text("the table has a row that the job would have deleted");
    } else if (row->found > 1) {
        fault = mem_text("several rows have the job's key");
    }
    for (size_t c = 0; fault == NULL && c < rehearsal->def->count; c++) {
        if (row->cells[c].differs) {
            rehearsal_note_cell(rehearsal, expected, c, strbuf_text(&details));
            is_equal = false;
        }
    }
    if (fault != NULL) {
        rehearsal_note(rehearsal, expected->place, strbuf_text(&details), fault);
        is_equal = false;
    }
    buffer_deinit(&details);
    return is_equal;
}

/* A row without any value of its record would be found in many a wrong table. */
static bool expected_has_value(const struct expected *expected, const struct table_def *def)
{
    for (size_t c = 0; c < def->count; c++) {
        if (expected->row.cells[c].want == LOOKUP_VALUE) {
            return true;
        }
    }
    return false;
}

static void rehearsal_tell_columns(const struct rehearsal *rehearsal, struct check *check)
{
    struct buffer names = {0};

    for (size_t c = 0; c < rehearsal->def->count; c++) {
        size_t count = 0;

        for (size_t i = 0; i < rehearsal->count; i++) {
            const struct expected *each = &rehearsal->rows[i];
            enum lookup_want want = each->row.cells[c].want;

            if (!each->is_discarded && each->presence == MUST_EXIST &&
                (want == LOOKUP_ANY || want == LOOKUP_NOT_NULL)) {
                count++;
            }
        }
        if (count > 0) {
            strbuf_list(&names, ", ", "%s (%zu)", rehearsal->def->columns[c].name, count);
        }
    }
    if (names.size > 0) {
        check_warn(check, "not checked: default, generated or kept values of %s", names.at);
    }
    buffer_deinit(&names);
}

/* A finding has names and values from outside. Returns `line`. */
static const char *finding_clean(const char *text, char line[LINE_SIZE])
{
    snprintf(line, LINE_SIZE, "%s", text);
    text_clean(line, LINE_SIZE);
    return line;
}

/* If a doubted row differs, the sink may have been killed. Then none of them counts. Returns the
 * first finding, which the caller frees; NULL = there is none. */
static char *rehearsal_settle_doubts(struct rehearsal *rehearsal)
{
    struct rehearsal *trial = rehearsal_new(rehearsal->def, rehearsal->settings);
    char *finding = NULL;

    for (size_t i = 0; finding == NULL && i < rehearsal->count; i++) {
        const struct expected *row = &rehearsal->rows[i];

        if (row->is_doubted && !row->is_discarded && !rehearsal_judge(trial, row)) {
            finding = mem_print("%s, at %s", trial->findings[0].text, trial->findings[0].example);
        }
    }
    for (size_t i = 0; finding != NULL && i < rehearsal->count; i++) {
        rehearsal->rows[i].is_discarded |= rehearsal->rows[i].is_doubted;
    }
    rehearsal_free(trial);
    return finding;
}

size_t rehearsal_report(struct rehearsal *rehearsal, struct check *check)
{
    char *doubt = rehearsal_settle_doubts(rehearsal);
    char line[LINE_SIZE];
    size_t equal = 0;
    size_t deleted = 0;
    size_t different = 0;
    size_t discarded = 0;
    bool has_inserts = false;

    for (size_t i = 0; i < rehearsal->count; i++) {
        const struct expected *expected = &rehearsal->rows[i];

        has_inserts |= expected->row.key == NULL;
        if (expected->is_discarded && expected->row.refuser == NULL) {
            discarded++;
        } else if (!rehearsal_judge(rehearsal, expected)) {
            different++;
        } else if (expected->presence != MUST_EXIST) {
            deleted++;
        } else if (expected_has_value(expected, rehearsal->def)) {
            equal++;
        } else {
            rehearsal->unchecked++;
        }
    }
    check_say(check, "table", rehearsal->def->name,
              "records: %zu; rows equal: %zu, deleted: %zu, different: %zu", rehearsal->records,
              equal, deleted, different);
    for (size_t i = 0; i < rehearsal->finding_count; i++) {
        const struct finding *finding = &rehearsal->findings[i];

        check_fault(check, "%s (%zu)", finding_clean(finding->text, line), finding->count);
        fprintf(check->out, "         %s\n", finding_clean(finding->example, line));
    }
    if (doubt != NULL) {
        check_warn(check,
                   "%s. If the old sink has failed or was killed, its rows may be newer than its "
                   "offsets: let it run, stop it, and check again",
                   finding_clean(doubt, line));
        free(doubt);
    }
    if (has_inserts && rehearsal->def->key_count > 0) {
        check_warn(check, "the job only inserts, so the table refuses a key that comes again. If "
                          "the old sink updates rows, set output.table.key");
    }
    if (rehearsal->ignores_deletes) {
        check_warn(check, "not checked: whether the old sink ignores deletes, as the job would");
    }
    if (discarded > 0) {
        check_warn(check, "not checked: rows that later records change (%zu)", discarded);
    }
    if (rehearsal->unchecked > 0) {
        check_warn(check, "not checked: records that leave no value to look up (%zu)",
                   rehearsal->unchecked);
    }
    if (equal > 0) {
        rehearsal_tell_columns(rehearsal, check);
    } else if (rehearsal->finding_count == 0) {
        check_warn(check, "not checked: any value of this table");
    }
    return equal;
}
