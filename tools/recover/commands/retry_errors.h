/* What `retry` has found, and its look at the dead-letter topics. Main thread. */
#ifndef RETRY_ERRORS_H
#define RETRY_ERRORS_H

#include "ledger/ledger_refused.h"
#include "recover/survey/survey.h"

enum { RETRY_ERRORS_MAX = 10000 };

struct retrying {
    struct survey *survey;
    int64_t records; /* that the ledger has */
    int64_t rows;    /* the same, of refused rows; also those that an error topic names */
    int64_t unfit;   /* refused rows that the ledger has, but not whole */
    int64_t reasons;
    int64_t unsure_until; /* what the batches up to this one have set aside is left out; */
    int64_t unsure;       /* … so many records and rows, of the ledger and of error topics */
    int64_t *old_until;   /* beside the ledger's inputs, at each topic's first partition; */
    int64_t old;          /* … so many records and rows are left out for that */
    bool *in_errors;      /* beside the offsets of the command line: an error topic has them */
    bool wants;           /* [txn] the ledger gets what is found there; else it is only counted */

    /* What the error topics have: */
    int64_t found;      /* at the last of the command line's offsets */
    int64_t wanted;     /* go through the SQL; RETRY_ERRORS_MAX at most */
    bool is_full;       /* there are more */
    int64_t tried;      /* did that already, or will */
    int64_t read_again; /* the job reads them again by itself, or has */
    int64_t unnamed;    /* don't say which input record they are */
    int64_t rows_gone;  /* are rows that the ledger lacks */
    int64_t others;     /* weren't set aside by this job */
};

/* What the batches up to this one have set aside of the topic is of a deleted one. */
int64_t retry_old_until(const struct retrying *it, const char *topic);

/* Reads the offsets of the command line that are `in_errors`, and counts what is there. With
 * `wants` it is a [txn]. ERR_USAGE: there is no such record. */
MUST_CHECK bool retry_look_in_errors(struct retrying *it, struct err *err);

#endif
