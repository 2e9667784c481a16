/* oncesink-recover compare: tells for each table of a job whether it equals its source. It only
 * reads. compare.h has the steps. */
#include "recover/commands/compare.h"

static bool run_compare(struct survey *survey, struct err *err)
{
    return compare_run(survey, false, err);
}

int cmd_compare(int argc, char **argv)
{
    static const struct command_line_usage USAGE = {
        .doc = "Tells for each table of the job whether it equals its source, source.database. "
               "Works while source and job run.\vFILE is the job's settings. Exit code 2: a table "
               "differs; 3, with --strict: one is unproven; 75: it can't be told now.",
        .takes = TAKES_TABLES,
        .ledger = USES_NO_LEDGER,
    };

    return survey_run(argc, argv, &USAGE, run_compare);
}
