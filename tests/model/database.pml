/* database.pml: rows of a staged batch go to PostgreSQL, in one transaction with the job's row there (`oncesink_job`).
 *
 * The input has R records, and a batch takes one or two. Each record makes a row. PostgreSQL may refuse the row of record 1,
 * each time that it is asked: then the ledger notes that, and the row goes to the error topic. What is sent to Kafka is one
 * step here: staged.pml has it. The process may die anywhere, and the power may fail. A COMMIT that was sent may be executed
 * long after the process has died or has lost its connection, or never.
 * The database may also refuse a whole batch: then the job takes it back, and stages its records again under the same number.
 * -DTWO: a copy of the ledger is made at any time, and runs beside it. -DRESTORE: the database goes back to an earlier state.
 * -DLOST: the ledger is lost, or replaced by an earlier backup. Where it differs from the database, a person makes it follow.
 * Then a dead letter may come twice.
 * Promises: no row twice, and none before an earlier one; in the end each is in the table or in the error topic, not in both;
 * the job stops only after -DTWO or -DRESTORE.
 * Removing a step: -DSPLIT (the rows are committed before the job's row)  -DPLAIN_READ (the job's row is read without its lock)
 *   -DNO_SYNC (COMMIT before the ledger's disk has the batch)  -DASYNC (synchronous_commit stays off)
 *   -DNOTE_LATE (COMMIT before the ledger has the refusal)  -DASK_AGAIN (a refused row is written again)
 *   -DKAFKA_FIRST (Kafka gets the outbox before PostgreSQL has the rows)  -DNO_COMPARE (any lower batch will do)
 *   -DNO_STAMP (batches are told apart by their numbers)
 *   -DGIVE_UP_EARLY (a person gives the staged batch up without waiting for the lock)
 *   -DTAKE_BACK_EARLY (the job takes the staged batch back before it has the lock)
 *   -DNO_LIST (the job's row doesn't list the dead letter)  -DACK_EARLY (the list is deleted before Kafka has the dead letter)
 *   -DLIST_ONCE (the batch that sends it again doesn't list it)  -DSAME_STAMP (a refusal doesn't change the batch's stamp) */
#define R 3
#ifndef FAULTS
#define FAULTS 2
#endif
#ifdef TWO
#define N 2
#else
#define N 1
#endif

typedef Ledger { byte next, until, batch, stamp, written, written_stamp; bool staged, synced, noted, sent, due };
typedef Database { byte batch, stamp, rows; bool has_first, listed };     /* rows: records 1 to this are done; has_first: not refused */
Ledger ledger[N], backup;
Database db, before, change;                  /* change: of the transaction that has the lock */
bool locked, committing, is_awaited;          /* is_awaited: a client waits for the answer to COMMIT */
byte faults, stamps, errors, change_from;     /* change_from: its rows are those behind this record */
bool odd, may_run[N];

#define L ledger[me]
#define COPY(a, b) a.batch = b.batch; a.stamp = b.stamp; a.rows = b.rows; a.has_first = b.has_first; a.listed = b.listed
#define COPY_LEDGER(a, b) a.next = b.next; a.until = b.until; a.batch = b.batch; a.stamp = b.stamp; a.written = b.written; \
    a.written_stamp = b.written_stamp; a.staged = b.staged; a.synced = true; a.noted = b.noted; a.sent = b.sent; a.due = b.due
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

#ifdef LOST
active proctype archiver() {                  /* before it runs, the backup is a new ledger */
end:
    atomic { !ledger[0].staged || ledger[0].synced -> COPY_LEDGER(backup, ledger[0]) }
}
#endif

inline follow_database() {                    /* rebuild and reconcile */
    L.next = db.rows; L.batch = db.batch; L.written = db.batch; L.written_stamp = db.stamp;
    L.staged = false; L.noted = false; L.due = db.listed
}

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
    :: !L.staged && !L.due && L.next == R -> goto fin
    :: atomic { !L.staged && (L.due || L.next < R) ->
           if :: L.due -> L.until = L.next :: !L.due -> L.until = L.next + 1 :: !L.due && L.next + 2 <= R -> L.until = L.next + 2 fi;
           stamps++; L.stamp = stamps; L.batch++; L.staged = true; L.synced = false; L.noted = L.due; L.sent = false }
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
#ifdef LOST
    :: else -> atomic { follow_database(); locked = false; mine = false }; goto start
#else
    :: else -> atomic { locked = false; mine = false; assert(odd) }; goto fin
#endif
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
#if defined(LIST_ONCE)
        change.listed = refused && !L.due;
#elif defined(LOST) && !defined(NO_LIST)
        change.listed = refused;
#endif
        change.has_first = (L.next == 0 -> !refused : db.has_first) };
#ifdef SPLIT
    atomic { assert(db.rows == L.next); db.rows = L.until; change_from = L.until };
#endif
    MAY_DIE;
#ifndef NO_SYNC
    L.synced = true;
#endif
#ifdef SAME_STAMP
    if :: refused -> L.noted = true :: else fi;
#elif !defined(NOTE_LATE)
    if :: atomic { refused && !L.noted -> L.noted = true; stamps++; L.stamp = stamps; change.stamp = stamps } :: else fi;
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
#ifdef ACK_EARLY
    db.listed = false;
#endif
    MAY_DIE;
    send_to_kafka();
    MAY_DIE;
    atomic { L.staged = false; L.next = L.until; L.written = L.batch; L.written_stamp = L.stamp; L.due = false };
#ifdef LOST
    if :: atomic { !locked && db.stamp == L.written_stamp -> db.listed = false } :: true fi;
#endif
    goto start;
dead:
    atomic {
        if :: mine -> locked = false :: else fi;
        if :: L.staged && !L.synced -> L.staged = false; L.batch--; L.noted = false :: true fi;     /* the power fails */
        mine = false; refused = false; batch = 0; stamp = 0 };
#ifdef LOST
    if :: atomic { COPY_LEDGER(L, backup) } :: true fi;
#endif
    if                                        /* a person gives the staged batch up; its number stays used */
    :: atomic { L.staged && db.stamp == L.written_stamp && HAS_WAITED -> L.staged = false; L.noted = false }
    :: true
    fi;
    goto start;
fin:
#ifdef LOST
    if :: atomic { db.stamp != L.written_stamp -> follow_database() }; goto start :: else fi;      /* D3, at a start */
    assert(db.rows == R && db.has_first == (errors == 0))
#else
    assert(odd || (db.rows == R && db.has_first + errors == 1))
#endif
}

init {
    atomic {
        may_run[0] = true; run daemon(0);
#ifdef TWO
        run daemon(1)
#endif
    }
}
