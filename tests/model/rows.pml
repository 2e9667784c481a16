/* rows.pml: two members share a job that fills only PostgreSQL. src/protocol/README.md has the rules M1 to M7.
 *
 * The input has P partitions of R records. PostgreSQL may refuse each record, each time that it is asked. Sets of records are
 * bits. A member may be killed between any two steps, and may be slow for any time: then it is a zombie. The group may move a
 * partition at any time. A COMMIT without an answer may be executed much later, or never. G2, G3, G4 and a Kafka transaction
 * are one step each: sharing.pml has their insides.
 *
 * Promises: no row twice, and no hole. In the end each record is a row or waits in oncesink_set_aside, never both. The
 * dead-letter topic has each record that was set aside once, and no other. The group's offsets are the database's.
 *
 * What else may happen:
 *   -DRETRY=n  a person asks for a retry, n times
 *   -DHANG     a member stands still for ever, with its row locks
 *   -DFORGETS  the group loses its offsets. Dead letters that are `unsent` then may come twice
 *   -DANEW     the input is made anew, and a person calls `forget`
 *   -DSURVIVOR with these two: a zombie's producer outlives that. Implies -DLAX
 *   -DRESTORE  the database goes back to any earlier state. Dead letters may come twice
 *   -DSTANDBY  a commit can be read before the synchronous standby has it, and the standby takes over
 *   -DKEYS     all partitions have the same key, so batches wait for each other
 *   -DLAX      only rows and table are judged
 * Removing a rule:
 *   M1 -DSPLIT (rows are committed before the offsets)  -DASIDE_LATE (refused records are stored after COMMIT)
 *   M2 -DGROUP_LEADS (a member goes on at the group's offset, if that is higher)  -DTAKE_READS (acquiring waits for no standby)
 *      -DNO_END (the holder of the lock isn't ended)
 *   M3 -DNO_OWNER  -DNO_OFFSET (that half of the check is missing)  -DONE_ROW (only the first partition is checked)
 *      -DNO_COUNT (a retry doesn't look whether its entries are still wanted)
 *   M4 -DKAFKA_FIRST  -DCLAIM_AHEAD (the claim has the database's offset)  -DSEND_ALL (also those below the group's offset)
 *      -DNO_FENCE (no G2)  -DNO_GENERATION (a commit without a transaction needs no membership)
 *   M5 -DNOTE_FIRST (`kept` before Kafka's commit)  -DNO_NOTE (never `kept`)  -DNOTE_ANY (without M3's check)
 *      -DSKIP_UNSENT (without a group offset, the claim has the database's)  -DRETRY_UNSENT (`retry` takes `unsent` ones, too)
 *   M6 -DASSUME (a COMMIT without an answer counts as written)  -DNO_TIMEOUT (a lock is waited for without end)
 *   M7 -DNO_LOOK (an idle member doesn't poll its rows) */
#ifndef P
#define P 1
#endif
#ifndef R
#define R 3
#endif
#ifndef FAULTS
#define FAULTS 2                              /* kills and lost answers */
#endif
#ifndef MOVES
#define MOVES 2
#endif
#define NONE 9
#define ALL ((1 << (P * R)) - 1)
#define SPAN(p, from, until) (((1 << (until)) - (1 << (from))) << ((p) * R))
#define HAS(set, p) (((set) >> (p)) & 1)
#define RECORDS(set) (HAS(set, 0) * SPAN(0, 0, R) | HAS(set, 1) * SPAN(1, 0, R))
#define EACH(set, what) p = 0; do :: p < P -> if :: HAS(set, p) -> what :: else fi; p++ :: else -> p = 0; break od

/* `aside`: was set aside at some time. Only the promises use it. */
typedef Database { byte next[2], owner[2] = NONE, rows, unsent, kept, wanted, aside };
typedef Transaction { byte locks, until[2], rows, refused, retried, era; bool committing, awaited, answered };
Database db, old;                             /* old: the backup, or the standby */
Transaction txn[2];

byte group[2] = NONE, mark[2] = NONE;         /* the group's offset, and who holds it */
byte given[2], lost[2];                       /* of each member: sets of partitions */
bool stale[2] = true, fenced[2], hung[2];     /* stale: it hasn't heard of the last rebalance */
byte letters, may_double;                     /* the dead-letter topic */
byte faults, moves, era, wishes;              /* era: the topic's id */
bool happened, saved;
#if defined(LAX) || defined(SURVIVOR)
#define JUDGED 0
#else
#define JUDGED ALL
#endif

#define T txn[me]
#define COPY(a, b) a.next[0] = b.next[0]; a.next[1] = b.next[1]; a.owner[0] = b.owner[0]; a.owner[1] = b.owner[1]; \
    a.rows = b.rows; a.unsent = b.unsent; a.kept = b.kept; a.wanted = b.wanted; a.aside = b.aside
#define END(t) t.locks = 0; t.until[0] = 0; t.until[1] = 0; t.rows = 0; t.refused = 0; t.retried = 0; t.era = 0; \
    t.committing = false
#define FREE(set) (((txn[0].locks | txn[1].locks) & (set)) == 0)
#ifdef STANDBY
#define REPLICATE COPY(old, db)
#else
#define REPLICATE skip
#endif

/* M3, the check */
#ifdef NO_OWNER
#define OWNER_FITS(p) true
#else
#define OWNER_FITS(p) (db.owner[p] == me)
#endif
#ifdef NO_OFFSET
#define OFFSET_FITS(p) true
#else
#define OFFSET_FITS(p) (db.next[p] == next[p])
#endif
#define FITS(set, p) (!HAS(set, p) || (OWNER_FITS(p) && OFFSET_FITS(p)))
#ifdef ONE_ROW
#define CHECK(set) (FITS(set, 0) && (HAS(set, 0) || FITS(set, 1)))
#else
#define CHECK(set) (FITS(set, 0) && FITS(set, 1))
#endif

#ifdef NO_COUNT
#define ALL_WANTED true
#else
#define ALL_WANTED ((retried & ~db.wanted) == 0)
#endif

#define FOLLOWS (sent[0] == next[0] && sent[1] == next[1])
#ifdef NO_GENERATION
#define IS_MEMBER true
#else
#define IS_MEMBER (!stale[me])
#endif

#define MAY_DIE if :: atomic { faults < FAULTS -> faults++; goto trouble } :: true fi

inline execute(t) {
    assert(t.era == era);                     /* offsets of another topic */
    assert(((t.rows | t.refused) & (db.rows | db.unsent | db.kept | (db.wanted & ~t.retried))) == 0);     /* twice */
    db.rows = db.rows | t.rows;
    db.wanted = db.wanted & ~t.retried;
    db.kept = db.kept | (t.refused & t.retried);
    db.unsent = db.unsent | (t.refused & ~t.retried);
    db.aside = db.aside | (t.refused & JUDGED);
    EACH(t.locks, db.next[p] = t.until[p];
         assert((SPAN(p, 0, db.next[p]) & ~(db.rows | db.unsent | db.kept | db.wanted)) == 0));     /* a hole */
    END(t)
}

active [2] proctype server() {                /* a member's connection */
    byte me = _pid, p;
end:
    do
    :: d_step { T.committing -> execute(T); REPLICATE; T.answered = T.awaited }
    :: d_step { T.committing && !T.awaited -> END(T) }
#ifdef STANDBY
    :: d_step { T.committing && faults < FAULTS -> faults++; execute(T) }
#endif
    od
}

inline send(set) {                            /* a Kafka transaction: dead letters and offsets (T1) */
    assert((letters & (set) & ~may_double) == 0);
    letters = letters | ((set) & JUDGED);
    EACH(held, group[p] = next[p]; sent[p] = next[p]; mark[p] = me)
}

inline note() {
    db.kept = db.kept | (db.unsent & RECORDS(held));
    db.unsent = db.unsent & ~RECORDS(held);
    REPLICATE
}

active [2] proctype member() {
    byte me = _pid - 2, p;
    byte mine, held, taking;                  /* partitions: given by the group, acquired, being acquired */
    byte sent[2], next[2], until[2], my_era;  /* sent: the group's offset. next: the database's */
    byte batch, refused, retried, unsent;

idle:
end:
    if
    :: atomic { stale[me] ->                  /* it hears of a rebalance */
           stale[me] = false; mine = given[me]; held = held & ~lost[me]; lost[me] = 0; my_era = era;
           EACH(~held, sent[p] = 0; next[p] = 0) }; goto idle
    :: atomic { mine != held -> taking = mine & ~held }; goto take
    :: atomic { (HAS(held, 0) && next[0] < R) || (HAS(held, 1) && next[1] < R) ->
           EACH(held, until[p] = next[p];
                if :: next[p] < R -> until[p]++ :: next[p] + 2 <= R -> until[p] = until[p] + 2 :: else fi;
                batch = batch | SPAN(p, next[p], until[p]);
                if :: next[p] < R -> refused = refused | (1 << (p * R + until[p] - 1)) :: true fi) }; goto write
    :: atomic { db.wanted & RECORDS(held) ->
           retried = db.wanted & RECORDS(held); batch = retried; EACH(held, until[p] = next[p]);
           if :: refused = retried :: true fi }; goto write
#ifndef NO_LOOK
    :: !CHECK(held) -> goto trouble           /* M7 */
#endif
    :: atomic { held && faults < FAULTS -> faults++ }; goto trouble
    fi;

take:
    atomic {
        if :: held == 0 -> fenced[me] = false :: else fi;                                  /* a new producer */
#ifndef NO_FENCE
        EACH(taking, if :: mark[p] == 1 - me -> fenced[1 - me] = true :: else fi)          /* G2 */
#endif
    };
    atomic { EACH(taking, sent[p] = group[p]) };                                           /* G3 */
    do                                                                                     /* M2 */
    :: atomic { FREE(taking) && !T.locks && my_era == era ->
           EACH(taking, db.owner[p] = me; next[p] = db.next[p];
                if :: old.owner[p] == me -> old.owner[p] = NONE :: else fi;                /* each acquire draws a new one */
#ifdef GROUP_LEADS
                if :: sent[p] != NONE && sent[p] > next[p] -> next[p] = sent[p]; db.next[p] = sent[p] :: else fi;
#endif
                if
                :: sent[p] > next[p] ->                                                    /* or NONE */
                    sent[p] = 0;
#ifdef SKIP_UNSENT
                    sent[p] = next[p];
#endif
                    do :: sent[p] < next[p] && !HAS(db.unsent, p * R + sent[p]) -> sent[p]++ :: else -> break od
                :: else
                fi);
#ifndef TAKE_READS
           REPLICATE;
#endif
           break }
    :: my_era != era -> goto trouble          /* the row has another topic id */
#ifndef NO_END
    :: atomic { txn[1 - me].locks & taking -> END(txn[1 - me]) }
#endif
    od;
    MAY_DIE;
    atomic {                                                                               /* G4 */
        if
        :: stale[me] -> EACH(taking, sent[p] = 0; next[p] = 0); mine = held; taking = 0; goto idle
        :: else ->
#ifdef CLAIM_AHEAD
            EACH(taking, group[p] = next[p]; mark[p] = me);
#else
            EACH(taking, group[p] = sent[p]; mark[p] = me);
#endif
            held = held | taking; taking = 0
        fi };
    goto follow;

write:
#ifdef KAFKA_FIRST
    atomic { if :: fenced[me] -> goto trouble :: else -> send(refused & ~retried); EACH(held, group[p] = until[p]) fi };
#endif
#ifdef KEYS
    if
    :: !txn[1 - me].locks
#ifndef NO_TIMEOUT
    :: txn[1 - me].locks -> goto trouble      /* M6 */
#endif
    fi;
#endif
    atomic { (FREE(held) && !T.locks) || !CHECK(held) ->     /* M1, M3; an UPDATE waits only for rows that fit */
        if
        :: CHECK(held) && ALL_WANTED ->
            T.locks = held; T.until[0] = until[0]; T.until[1] = until[1]; T.era = my_era;
            T.rows = batch & ~refused; T.refused = refused; T.retried = retried;
#ifdef SPLIT
            assert((db.rows & T.rows) == 0); db.rows = db.rows | T.rows; T.rows = 0;
#endif
#ifdef ASIDE_LATE
            T.refused = 0;
#endif
        :: else -> goto trouble
        fi };
    if
    :: atomic { faults < FAULTS -> faults++; END(T); goto trouble }
#ifdef HANG
    :: atomic { !happened -> happened = true; hung[me] = true;
           given[1 - me] = (1 << P) - 1; given[me] = 0; stale[1 - me] = true };
end_hung:
       false
#endif
    :: atomic { T.committing = (T.locks != 0); T.awaited = true }
    fi;
    atomic {
        if
        :: T.answered -> T.answered = false; T.awaited = false
        :: !T.answered && !T.locks -> T.awaited = false; goto trouble                      /* the connection was ended */
        :: faults < FAULTS -> faults++; T.answered = false; T.awaited = false;             /* a kill, or a lost answer */
#ifndef ASSUME
            goto trouble                                                                   /* M6 */
#endif
        fi;
        EACH(held, next[p] = until[p]; until[p] = 0);
        batch = 0; refused = 0; retried = 0 };

follow:                                       /* M4 */
    atomic {
        unsent = db.unsent & RECORDS(held); batch = unsent;
#ifndef SEND_ALL
        EACH(held, batch = batch & ~SPAN(p, 0, sent[p]));
#endif
#ifdef NOTE_FIRST
        note();
#endif
    };
    MAY_DIE;
    atomic {
        if
        :: batch == 0 && FOLLOWS
        :: batch == 0 && !FOLLOWS && IS_MEMBER -> send(0)                                  /* without a transaction */
        :: batch != 0 || !FOLLOWS -> if :: fenced[me] -> goto trouble :: else -> send(batch) fi
        fi;
        batch = 0 };
    MAY_DIE;
#ifndef NO_NOTE
    atomic {                                  /* M5 */
        if
        :: !unsent
        :: unsent && (FREE(held) || !CHECK(held)) ->
#ifdef NOTE_ANY
            note()
#else
            if :: CHECK(held) -> note() :: else -> goto trouble fi
#endif
        fi };
#endif
    atomic { unsent = 0; goto idle };

trouble:                                      /* M6: the same as a new process */
    atomic {
        mine = 0; held = 0; taking = 0; batch = 0; refused = 0; retried = 0; unsent = 0; my_era = 0;
        EACH(3, sent[p] = 0; next[p] = 0; until[p] = 0);
        stale[me] = true; goto idle }
}

inline empty_group() {
    EACH(3, group[p] = NONE; mark[p] = NONE);
    lost[0] = 3; lost[1] = 3; stale[0] = true; stale[1] = true;
#ifndef SURVIVOR
    fenced[0] = true; fenced[1] = true
#endif
}

inline move(part) {
    moves++; p = (HAS(given[0], part) -> 0 : 1);
    given[p] = given[p] & ~(1 << part); lost[p] = lost[p] | (1 << part); given[1 - p] = given[1 - p] | (1 << part);
    stale[0] = true; stale[1] = true; p = 0
}

active proctype world() {
    byte p;
    atomic { given[0] = (1 << P) - 1; stale[0] = true };
end:
    do
    :: d_step { moves < MOVES && !hung[0] && !hung[1] -> move(0) }
    :: d_step { P == 2 && moves < MOVES && !hung[0] && !hung[1] -> move(1) }
#ifdef RETRY
    :: d_step { wishes < RETRY && db.kept -> wishes++; db.wanted = db.wanted | db.kept; db.kept = 0; REPLICATE }
#endif
#ifdef RETRY_UNSENT
    :: d_step { wishes < RETRY && db.unsent -> wishes++; db.wanted = db.wanted | db.unsent; db.unsent = 0 }
#endif
#ifdef FORGETS
    :: d_step { !happened -> happened = true; empty_group();
#ifndef NO_NOTE
           may_double = db.unsent
#endif
       }
#endif
#ifdef ANEW
    :: d_step { !happened && FREE(3) -> happened = true; era++; empty_group(); COPY(db, old); letters = 0 }
#endif
#ifdef RESTORE
    :: d_step { !saved -> saved = true; COPY(old, db) }
    :: d_step { saved && !happened -> happened = true; END(txn[0]); END(txn[1]); COPY(db, old); may_double = JUDGED }
#endif
#ifdef STANDBY
    :: d_step { !happened -> happened = true; END(txn[0]); END(txn[1]); COPY(db, old) }
#endif
    :: timeout -> break
    od;
    assert((db.rows | db.kept | db.unsent) == ALL && (db.rows & (db.kept | db.unsent)) == 0 && db.wanted == 0);
    assert((db.aside & ~letters) == 0 && (letters & ~db.aside & ~may_double) == 0);
    assert(!JUDGED || (group[0] == R && (P == 1 || group[1] == R)))
}
