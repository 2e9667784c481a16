/* The answer of reconcile and rebuild: the verdict, and then the offsets that it follows from. */
#include "recover/commands/reconstruct.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* With a SQL pipeline the ledger's offsets stay, so the others don't matter. */
static void print_input(const struct reconstruct *it, const struct evidence_input *input, bool json)
{
    const struct evidence_source *source =
        evidence_find(&it->scan.evidence, input->topic, input->partition);
    const struct {
        const char *name;
        int64_t value;
    } columns[] = {
        {"ledger", input->ledger},
        {"group", input->group},
        {"mark_batch", input->mark_batch},
        {"found_earlier", source == NULL ? -1 : source->earlier},
        {"found_last", source == NULL ? -1 : source->highest},
        {"next", input->next},
        {"until", input->until},
    };
    enum { COLUMNS = sizeof(columns) / sizeof(columns[0]), SQL_COLUMNS = 3 };
    size_t count = json || !it->survey->stages_batches ? COLUMNS : SQL_COLUMNS;
    char name[TOPIC_NAME_MAX + 16];

    if (json) {
        printf("{\"topic\":\"%s\",\"partition\":%d", input->topic, (int)input->partition);
    } else {
        snprintf(name, sizeof(name), "%s[%d]", input->topic, (int)input->partition);
        printf("%-24s", name);
    }
    for (size_t i = 0; i < count; i++) {
        char value[NUMBER_SIZE];

        snprintf(value, sizeof(value), "%" PRId64, columns[i].value);
        if (json) {
            printf(",\"%s\":%s", columns[i].name, columns[i].value < 0 ? "null" : value);
        } else {
            printf("%12s", columns[i].value < 0 ? "-" : value);
        }
    }
    putchar(json ? '}' : '\n');
}

static void print_legend(bool is_sql)
{
    puts(is_sql
             ? "\nledger: its next offset; group: the committed offset and the batch of its mark"
             : "\nledger: its next offset; group: the committed offset and the batch of its mark; "
               "earlier, last batch: the highest\ninput offset that the outputs hold of the "
               "batches before the last one, and of that; next: everything below is\ndelivered; "
               "in doubt: up to there the last batch is read back and finished by the next "
               "start");
}

static void print_facts(const struct reconstruct *it, bool json)
{
    const struct evidence *evidence = &it->scan.evidence;

    if (json) {
        printf("\"found\":{\"records\":%" PRId64 ",\"batch\":%" PRId64 "},\"partitions\":[",
               evidence->records, evidence->batch);
    } else {
        printf("\nin the outputs, since the ledger's end: %" PRId64
               " records of this ledger, the last batch is %" PRId64 "\n\n%-24s%12s%12s%12s",
               evidence->records, evidence->batch, "input", "ledger", "group", "its batch");
        if (!it->survey->stages_batches) {
            printf("%12s%12s%12s%12s", "earlier", "last batch", "next", "in doubt");
        }
        putchar('\n');
    }
    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        if (json && i > 0) {
            putchar(',');
        }
        print_input(it, &it->inputs[i], json);
    }
    if (json) {
        putchar(']');
    } else {
        print_legend(it->survey->stages_batches);
    }
}

void reconstruct_print(const struct reconstruct *it, const struct err *refusal)
{
    const struct command_line *line = &it->survey->line;
    bool done = line->yes && refusal == NULL;
    char *sum;

    if (line->json) {
        printf("{\"verdict\":\"%s\",\"done\":%s,\"text\":",
               refusal != NULL ? "refused" : it->verdict, done ? "true" : "false");
        answer_print_json_text(stdout, refusal != NULL ? refusal->text : it->words);
        putchar(',');
        print_facts(it, true);
        answer_print_job(it->survey->config, true);
        answer_print_counts(stdout, &it->survey->answer);
        puts("}");
        return;
    }
    if (refusal != NULL) {
        print_facts(it, false);
        return;
    }
    if (!it->is_right) {
        fputs(done ? "done: " : "would do: ", stdout);
    }
    sum = answer_sum(&it->survey->answer);
    printf("%s\n%s", it->words, sum);
    free(sum);
    if (it->is_lost || (!done && !it->is_right)) {
        answer_print_job(it->survey->config, false);
    }
    if (!done && !it->is_right) {
        printf("nothing was %s; --yes does it\n", it->is_lost ? "made" : "changed");
    }
    print_facts(it, false);
}
