/* What reconcile and rebuild share. They collect what the ledger, the group's marks and the outputs
 * say about each input partition, let evidence_conclude decide (protocol/evidence.h), and store its
 * result. */
#ifndef RECONSTRUCT_H
#define RECONSTRUCT_H

#include "protocol/evidence.h"
#include "recover/survey/evidence_scan.h"

struct reconstruct {
    struct survey *survey; /* its ledger is NULL if that is lost */
    bool is_lost;
    bool replaces_file;           /* as in run_rebuild */
    struct definition definition; /* by today's settings */
    struct evidence_scan scan;
    bool lacks_headers;            /* some of the job's records may */
    struct evidence_input *inputs; /* beside the survey's inputs: those that the job reads */
    struct mark_text mark; /* the one with the highest batch; its batch −1 = there is none */
    char uuid[UUID_SIZE];  /* the ledger's, also if only a mark tells; "" = unknown */

    /* The command concludes: */
    struct evidence_result result;
    const char *verdict;   /* a word for machines */
    bool is_right;         /* there is nothing to do */
    bool must_decide;      /* what is done can double records */
    bool writes_marks;     /* `mark` is written beside each input's `next` */
    bool follows_database; /* the inputs go on where the database is, and SQL has nothing to keep */
    int64_t unsure_until;  /* for ledger_database_catch_up */
    char words[768];       /* for people: the case, and what is done about it */
};

/* Asks, reads, lets the command conclude, and with --yes act. Prints what was found. ERR_DECISION:
 * there are marks of another ledger, or a lost one had a SQL pipeline's tables. ERR_TEMPORARY:
 * another process is at work. */
MUST_CHECK bool reconstruct_run(struct reconstruct *it,
                                bool (*conclude)(struct reconstruct *it, struct err *err),
                                bool (*act)(struct reconstruct *it, struct err *err),
                                struct err *err);

/* ERR_USAGE: there is a file at the ledger's path. */
MUST_CHECK bool reconstruct_check_lost(const struct survey *survey, struct err *err);

/* *is_out: the open ledger is unused, and the job has run with another one. A refused start has
 * left it, so the job's ledger counts as lost. */
MUST_CHECK bool reconstruct_is_left_over(struct survey *survey, bool *is_out, struct err *err);

/* Writes to stderr. mend runs a command twice, and shows only its preview's warnings. */
void reconstruct_warn(const struct reconstruct *it, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Lets the evidence decide, and checks that it fits the settings. `settled`: the ledger's last
 * settled batch; 0 = there is no ledger. */
MUST_CHECK bool reconstruct_conclude(struct reconstruct *it, int64_t settled, struct err *err);

/* The highest batch that anything tells of. */
int64_t reconstruct_last_batch(const struct reconstruct *it);

/* The offset of the last record of a settled batch that was found in that output; −1 = none. */
int64_t reconstruct_last_settled(const struct reconstruct *it, size_t output);

/* ---- reconstruct_topics.c ---- */

/* Judges the concluded offsets (I4, this topic's offset). An input's `is_other` then says that its
 * offset is one of a deleted topic. A person must decide about offsets that nothing proves. */
MUST_CHECK bool reconstruct_prove_inputs(struct reconstruct *it, struct err *err);

/* Warns that the ledger's offset of this input is one of a deleted topic. */
void reconstruct_tell_deleted(const struct reconstruct *it, size_t index);

/* True: the output was recreated, and nobody has decided about its loss. Its rows stay as they
 * are, so the job meets that loss. */
bool reconstruct_leaves_loss(const struct reconstruct *it, const struct survey_partition *output);

/* Counts each other loss that an output may have. A person must decide about those. */
void reconstruct_tell_outputs(struct reconstruct *it);

/* ---- reconstruct_print.c ---- */

/* `refusal`: why it can't be decided; NULL = it can. */
void reconstruct_print(const struct reconstruct *it, const struct err *refusal);

/* ---- reconstruct_apply.c ---- */

/* Stores the result in the survey's ledger, in one transaction, with the words as an event. With a
 * SQL pipeline its offsets stay, as its tables belong to them; a batch in doubt stays, too, under a
 * new number. */
MUST_CHECK bool reconstruct_apply(struct reconstruct *it, struct err *err);

/* ---- reconstruct_database.c ---- */

/* The conclusion for a job that fills only its database: it goes on behind the batch that is
 * there. */
MUST_CHECK bool reconstruct_follow_database(struct reconstruct *it, struct err *err);

/* [txn] Stores what that conclusion has beside numbers and offsets, which are stored already.
 * `settled`: the ledger's last settled batch before. */
MUST_CHECK bool reconstruct_put_database(const struct reconstruct *it, int64_t settled,
                                         struct err *err);

#endif
