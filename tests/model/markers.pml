/* markers.pml: brokers skip any of the markers of one output partition (T10).
 *
 * The input has R records, and a transaction has one. The job may be killed after each step. A person may abort what hangs
 * while the job is stopped, whatever it is, and replays what the job calls lost.
 * Promises: no record is committed twice. The job sends nothing after a loss, and tells of none that didn't happen. It asks
 *   for an abort only if aborted records hang.
 * Removing a step: -DNO_HANGING  -DNO_READING  -DNO_NOTE (after a commit)  -DNO_LATE_NOTE (of a hanging transaction)
 * Outside the assumptions: -DHIDDEN (another producer's open transaction may hide everything)
 *   -DEARLY_ABORT (the person aborts before the ledger has heard of the commit) */
#define R 3
#define N 6                                   /* room in the log */

mtype = { OPEN, COMMITTED, ABORTED };
mtype state[N];
byte record[N];
bool counted[N];                              /* its transaction was committed */
byte log_end, group;
byte noted;                                   /* the ledger's committed_offset */
bool added;                                   /* the coordinator has the partition in a transaction */
byte visible;                                 /* a bit for each record */
bool lost;
byte i;

#define MAY_DIE if :: goto stopped :: skip fi
#define HANGS (log_end > 0 && state[log_end - 1] == OPEN)
#ifdef EARLY_ABORT
#define MAY_ABORT HANGS
#else
#define MAY_ABORT (HANGS && !added && (!counted[log_end - 1] || noted == log_end))
#endif

inline write_marker(how) {
    for (i : 0 .. N - 1) {
        if
        :: state[i] == OPEN && how == COMMITTED ->
               assert((visible & (1 << record[i])) == 0);
               visible = visible | (1 << record[i]); state[i] = how
        :: state[i] == OPEN && how == ABORTED -> lost = lost || counted[i]; state[i] = how
        :: else
        fi
    }
}

inline end_transaction(how) {
    if :: added -> write_marker(how) :: skip fi;
    added = false
}

inline check() {
    if
    :: HANGS && record[log_end - 1] < group ->
#ifndef NO_LATE_NOTE
           noted = log_end;
#endif
           skip
#ifndef NO_HANGING
    :: HANGS && record[log_end - 1] >= group -> assert(!counted[log_end - 1]); goto stopped
#endif
    :: else
    fi;
    MAY_DIE;
    if
    :: noted > 0 && state[noted - 1] == COMMITTED -> noted = 0
#ifndef NO_READING
    :: noted > 0 && state[noted - 1] == ABORTED ->                                      /* exit 77, and replay */
           assert(lost);
           assert((visible & (visible + 1)) == 0);                                      /* it needs a loss at the end */
           visible = (1 << group) - 1; lost = false; noted = 0; goto stopped
#endif
    :: else
    fi
}

active proctype job() {
stopped:
    if :: MAY_ABORT -> write_marker(ABORTED) :: skip fi;
    end_transaction(ABORTED); MAY_DIE;
    if
    :: check()
#ifdef HIDDEN
    :: skip
#endif
    fi;
    do
    :: assert(!lost); goto stopped
    :: group < R && log_end < N ->
           added = true; MAY_DIE;
           record[log_end] = group; state[log_end] = OPEN; log_end++; MAY_DIE;
           group++; counted[log_end - 1] = true; end_transaction(COMMITTED); MAY_DIE;
#ifndef NO_NOTE
           noted = log_end
#endif
    od
}
