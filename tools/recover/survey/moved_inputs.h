/* Input partitions that go on at another offset than the ledger says: a person wants that, or their
 * records are others now. The calls are about all inputs that the survey has kept. */
#ifndef MOVED_INPUTS_H
#define MOVED_INPUTS_H

#include "recover/survey/survey.h"

/* ERR_DECISION: a batch is in doubt. */
MUST_CHECK bool moved_inputs_check_settled(const struct survey *survey, struct err *err);

/* Keeps those that both the settings and the ledger have. ERR_DECISION: one is gone, or is another
 * topic now. */
MUST_CHECK bool moved_inputs_keep_read(struct survey *survey, struct err *err);

/* Sets each `to` as --to or --to-time says, else to the job's next offset. ERR_USAGE: --to names
 * another partition. */
MUST_CHECK bool moved_inputs_choose(struct survey *survey, struct err *err);

/* An unclean leader election may have cut their logs. Sets each `to` to the first offset where the
 * log has another record than the job has read there; to the job's next offset if there is none.
 * The ledger knows all of them. */
MUST_CHECK bool moved_inputs_find_cut(struct survey *survey, struct err *err);

/* [txn] The job goes on with them at `to`. The batch in doubt doesn't read them any more: what it
 * has delivered of them stays, and isn't counted. A batch that read nothing else is settled. A
 * partition that isn't there is retired. */
MUST_CHECK bool moved_inputs_put(const struct survey *survey, struct err *err);

enum move_marks {
    MARKS_KEPT,
    MARKS_SETTLED,       /* survey_mark */
    MARKS_TRANSACTIONAL, /* the same, whatever the mode of the ledger's last batch */
    MARKS_FREE,          /* shared_marks_write */
};

/* What a command changes. Zero leaves everything as it is. */
struct move {
    enum move_marks marks;
    enum { ROW_KEPT, ROW_MOVED, ROW_DELETED } row; /* of a lone job, if its database has one */
    struct shared_offsets offsets;                 /* of a shared job's database, */
    const char *forgotten;                         /* … as in database_admin_move */
    bool (*put)(struct survey *survey, const void *arg, struct err *err); /* [txn] the ledger */
    const void *arg;
};

/* Writes the marks, then the database, then the ledger (I7, the jump). The ledger comes last, so
 * that the same command finds the rest to do after a kill. Marks and row get each input's `to`. */
MUST_CHECK bool moved_inputs_write(struct survey *survey, const struct move *move, struct err *err);

#endif
