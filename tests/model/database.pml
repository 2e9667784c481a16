/* database.pml: rows of a staged batch go to PostgreSQL, in one transaction with the job's row there (`oncesink_job`).
 *
 * The input has R records, and a batch takes one or two. Each record makes a row. PostgreSQL may refuse the row of record 1,
 * each time that it is asked: then the ledger notes that, and the row goes to the error topic. What is sent to Kafka is one
 * step here: staged.pml has it. The process may die anywhere, and the power may fail. A COMMIT that was sent may be executed
 * long after the process has died or has lost its connection, or never.
 * The database may also refuse a whole batch: then the job takes it back, and stages its records again under the same number.
 * -DTWO: a copy of the ledger is made at any time, and runs beside it. -DRESTORE: the database goes back to an earlier state.
 * Promises: no row twice, and none before an earlier one; in the end each is in the table or in the error topic, not in both;
 * the job stops only after -DTWO or -DRESTORE.
 * Removing a step: -DSPLIT (the rows are committed before the job's row)  -DPLAIN_READ (the job's row is read without its lock)
 *   -DNO_SYNC (COMMIT before the ledger's disk has the batch)  -DASYNC (synchronous_commit stays off)
 *   -DNOTE_LATE (COMMIT before the ledger has the refusal)  -DASK_AGAIN (a refused row is written again)
 *   -DKAFKA_FIRST (Kafka gets the outbox before PostgreSQL has the rows)  -DNO_COMPARE (any lower batch will do)
 *   -DNO_STAMP (batches are told apart by their numbers)
 *   -DGIVE_UP_EARLY (a person gives the staged batch up without waiting for the lock)
 *   -DTAKE_BACK_EARLY (the job takes the staged batch back before it has the lock) */
#define R 3
#ifndef FAULTS
#define FAULTS 2
#endif
#ifdef TWO
#define N 2
#else
#define N 1
#endif

typedef Ledger { byte next, until, batch, stamp, written, written_stamp; bool staged, synced, noted, sent };
typedef Database { byte batch, stamp, rows; bool has_first };     /* rows: records 1 to this are done; has_first: not refused */
Ledger ledger[N];
Database db, before, change;                  /* change: of the transaction that has the lock */
bool locked, committing, is_awaited;          /* is_awaited: a client waits for the answer to COMMIT */
byte faults, stamps, errors, change_from;     /* change_from: its rows are those behind this record */
bool odd, may_run[N];

#define L ledger[me]
#define COPY(a, b) a.batch = b.batch; a.stamp = b.stamp; a.rows = b.rows; a.has_first = b.has_first
#ifdef NO_STAMP
#define IS_THERE (batch == L.batch)
#define IS_LAST (batch == L.written)
#elif defined(NO_COMPARE)
#define IS_THERE (stamp == L.stamp)
#define IS_LAST (batch < L.batch)
#else
#define IS_THERE (stamp == L.stamp)
#define IS_LAST (stamp == L.written_stamp)
#endif
#ifdef GIVE_UP_EARLY
#define HAS_WAITED true
#else
#define HAS_WAITED (!locked)
#endif
#define MAY_DIE if :: atomic { faults < FAULTS -> faults++; goto dead } :: true fi

active proctype server() {
end:
    do
    :: atomic { committing ->
           assert(db.rows == change_from);    /* nothing twice, no hole */
           COPY(before, db); COPY(db, change); committing = false; locked = false }
    :: atomic { committing && !is_awaited -> committing = false; locked = false }
#if defined(RESTORE) || defined(ASYNC)
    :: atomic { !locked && faults < FAULTS && db.stamp != before.stamp -> faults++; COPY(db, before);
#ifdef RESTORE
           odd = true
#endif
       }
#endif
    od
}

#ifdef TWO
active proctype copier() {
    atomic { !ledger[0].staged || ledger[0].synced ->
        ledger[1].next = ledger[0].next; ledger[1].until = ledger[0].until; ledger[1].batch = ledger[0].batch;
        ledger[1].stamp = ledger[0].stamp; ledger[1].written = ledger[0].written; ledger[1].staged = ledger[0].staged;
        ledger[1].written_stamp = ledger[0].written_stamp; ledger[1].synced = true; odd = true; may_run[1] = true }
}
#endif

inline send_to_kafka() {                      /* what is added to the outbox afterwards is never sent */
    atomic { if :: !L.sent && L.noted -> errors++ :: else fi; L.sent = true }
}

inline may_take_back() {                      /* after a refusal, which ends the database's transaction */
    if
    :: atomic { faults < FAULTS -> faults++; L.synced = true; if :: mine -> locked = false :: else fi; mine = false };
       MAY_DIE;
       atomic { L.staged = false; L.noted = false; L.batch-- };
       goto start
    :: true
    fi
}

proctype daemon(byte me) {
    byte batch, stamp;
    bool mine, refused;                       /* mine: our connection has the lock */
    may_run[me];
start:
    if
    :: L.staged
    :: !L.staged && L.next == R -> goto fin
    :: atomic { !L.staged && L.next < R ->
           if :: L.until = L.next + 1 :: L.next + 2 <= R -> L.until = L.next + 2 fi;
           stamps++; L.stamp = stamps; L.batch++; L.staged = true; L.synced = false; L.noted = false; L.sent = false }
    fi;
    MAY_DIE;
#ifdef KAFKA_FIRST
    L.synced = true; send_to_kafka();
#endif
#ifdef TAKE_BACK_EARLY
    if :: db.stamp == L.written_stamp -> may_take_back() :: else fi;
#endif
#ifdef PLAIN_READ
    atomic { batch = db.batch; stamp = db.stamp };
    atomic { !locked -> locked = true; mine = true };
#else
    atomic { !locked -> locked = true; mine = true; batch = db.batch; stamp = db.stamp };
#endif
    if
    :: IS_THERE -> atomic { locked = false; mine = false }; goto deliver
    :: !IS_THERE && IS_LAST
    :: else -> atomic { locked = false; mine = false; assert(odd) }; goto fin
    fi;
    may_take_back();
    atomic {
        refused = L.noted;
#ifdef ASK_AGAIN
        refused = false;
#endif
#ifndef TWO
        if :: L.next == 0 -> refused = true :: true fi;
#endif
        change.batch = L.batch; change.stamp = L.stamp; change.rows = L.until; change_from = L.next;
        change.has_first = (L.next == 0 -> !refused : db.has_first) };
#ifdef SPLIT
    atomic { assert(db.rows == L.next); db.rows = L.until; change_from = L.until };
#endif
    MAY_DIE;
#ifndef NO_SYNC
    L.synced = true;
#endif
#ifndef NOTE_LATE
    if :: refused -> L.noted = true :: else fi;
#endif
    MAY_DIE;
    atomic { committing = true; is_awaited = true; mine = false };
    if
    :: atomic { faults < FAULTS -> faults++; is_awaited = false; goto dead }      /* dies, or only the answer is lost */
    :: atomic { !committing || change.stamp != L.stamp -> is_awaited = (is_awaited && committing) }
    fi;
#ifdef NOTE_LATE
    if :: refused -> L.noted = true :: else fi;
#endif
deliver:
    L.synced = true;
    MAY_DIE;
    send_to_kafka();
    MAY_DIE;
    atomic { L.staged = false; L.next = L.until; L.written = L.batch; L.written_stamp = L.stamp };
    goto start;
dead:
    atomic {
        if :: mine -> locked = false :: else fi;
        if :: L.staged && !L.synced -> L.staged = false; L.batch--; L.noted = false :: true fi;     /* the power fails */
        mine = false; refused = false; batch = 0; stamp = 0 };
    if                                        /* a person gives the staged batch up; its number stays used */
    :: atomic { L.staged && db.stamp == L.written_stamp && HAS_WAITED -> L.staged = false; L.noted = false }
    :: true
    fi;
    goto start;
fin:
    assert(odd || (db.rows == R && db.has_first + errors == 1))
}

init {
    atomic {
        may_run[0] = true; run daemon(0);
#ifdef TWO
        run daemon(1)
#endif
    }
}
