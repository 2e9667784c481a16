/* ledger_topic.pml: two machines run one transactional job with SQL, and `ledger.topic` keeps a copy of the ledger.
 *
 * A machine may start a process at any time, STARTS times in all. That kills its last process. Any process may freeze for any time.
 * The job has NB batches of one record. Staging draws a token, which goes into the table and the output (S1).
 * The ledger has two pages. `meta` has the job's own rows, and each commit changes it. Only staging changes `table`.
 * The head's sum is a copy of both pages, so two ledgers never have the same sum.
 *
 * A start:  JUDGE -> FENCE -> owner record -> RESTORE -> GUARD -> sync -> FENCE_OUTPUTS -> READ_MARK -> WORK
 * A batch:  WORK (stage) -> sync -> WORK (deliver) -> SETTLE -> WORK
 * A sync:   SEND -> COMMIT; after trouble: BEFORE -> FENCE_AGAIN -> AFTER -> SEND
 * Trouble with the outputs: FENCED -> sync -> FENCE_OUTPUTS -> READ_MARK -> WORK
 *
 * The topic is *harmed* once it was deleted, has lost its end, or a marker was skipped. The promises, chosen by -DCHECK=mask:
 *   1 Each record is in the output once, with the token that the table has. This holds after harm, too.
 *   2 A restored ledger is a state that a process has committed. This holds after harm, too.
 *   4 The newest ledger isn't lost: without harm, each head has all that the head before it had.
 *   8 No process ends with 77, "a person decides", without harm. A sum is wrong only if no sync has come after the harm.
 *     With -DIN_TURN the marks never refuse the disk that wrote the last mark, even after harm.
 *     -DSTRICT=1 asks for that without -DIN_TURN. -DSTRICT=2: the marks refuse no start while the topic has a ledger that they accept.
 *
 * Rules, each taken away by its flag:
 *   K2, the sync         -DEFFECT_FIRST    a staged batch is delivered before its sync
 *   K5, the timeline     -DANY_FILE        any file is kept                -DANY_COUNT       so is any file of the head's timeline
 *                        -DNO_ACKNOWLEDGED only a file of the head's timeline is kept
 *   K6, the start        -DNO_FENCE        the topic's producers don't fence each other
 *                        -DJUDGE_ONCE      the judgement before the fence decides
 *                        -DNO_OWNER        no owner record is written      -DNO_SUM          the sum isn't checked
 *   K7, the guard first  -DSYNC_FIRST      no mark is read before the first sync
 *                        -DALWAYS_77       a refusal doesn't read the last writer
 *   K8, the last writer  -DNO_BEFORE       no reading before the fence     -DNO_AFTER        none after it
 *                        -DANY_HEAD        the head may lack the last acknowledged commit
 *                        -DNO_HANGING      a transaction that hangs stops nothing
 *                        -DANY_INCARNATION the mark of the batch in doubt may be older than its staging
 *   K9, the lost topic   -DANY_OFFSET      offsets may go back
 *   K10, the pause       -DNO_SYNC         a new producer's incarnation is stored, but not synced
 *                        -DNO_COMMIT       a new producer keeps the incarnation, so nothing is committed
 *   K12, the mode        -DIDEMPOTENT      the outputs have no fence and no mark; recovery reads them back
 * Faults: -DERRORS=n   a transaction fails or has an unclean answer, in the ledger's topic or in the outputs
 *         -DLOST       a machine comes back without its disk      -DOLD   or with any earlier state of its file
 *         -DDELETED    the topic is deleted and recreated     -DCUT   it loses its end, back to any earlier transaction
 *         -DSKIPPED    a marker is skipped, and the next one decides about both transactions (T10)
 *         -DHARMS=n    how often these three happen
 *         -DIN_TURN    a start kills the other machine's process, too, so nothing wakes up later */
#ifndef STARTS
#define STARTS 3
#endif
#ifndef NB
#define NB 2
#endif
#ifndef ERRORS
#define ERRORS 0
#endif
#ifndef HARMS
#define HARMS 1
#endif
#ifndef CHECK
#define CHECK 15
#endif
#ifndef STRICT
#ifdef IN_TURN
#define STRICT 1
#else
#define STRICT 0
#endif
#endif
#define PROMISE(n, holds) assert(!(CHECK & n) || (holds))

#define UUID(m) ((m) & 7)               /* the fields of the page `meta`; 0 is no page, or no file */
#define TIMELINE(m) ((m) >> 3 & 7)
#define COMMITS(m) ((m) >> 6 & 31)
#define ACKNOWLEDGED(m) ((m) >> 11 & 31)
#define STAGED(m) ((m) >> 16 & 3)
#define SETTLED(m) ((m) >> 18 & 3)
#define KNOWN(m) ((m) >> 20)            /* a bit for each incarnation */
#define ONE_STAGED (1 << 16)
#define ONE_SETTLED (1 << 18)
#define INCARNATION(i) (1 << (19 + (i)))
#define EMPTY_TABLE 1                   /* the page `table`: this bit, and four bits for each batch's token */
#define TOKEN(t, n) ((t) >> (4 * (n) - 3) & 15)

mtype = { OFF, JUDGE, FENCE, RESTORE, GUARD, FENCE_OUTPUTS, READ_MARK, WORK, SETTLE, FENCED, REFUSE,
          SEND, COMMIT, BEFORE, FENCE_AGAIN, AFTER };

typedef Records { int meta, head; short table, head_table; byte writer };        /* the newest record of each key; 0 is none */
typedef Process {
    mtype at, then;                     /* the next step; the step after the sync */
    byte id, incarnation, commits, acknowledged;
    short believed;                     /* the page `table` that the topic is believed to have */
    bool keeps, has_offset, goes_back   /* goes_back: its next record gets an offset that it has seen before */
};

Records topic, pending;                 /* what is committed; what waits for a marker */
bool is_open;                           /* the coordinator has an open transaction */
byte topic_producer, output_producer;   /* the process with the newest epoch */
int meta[2]; short table[2];            /* each machine's file */
Process process[2];
byte mark_uuid, mark_incarnation, mark_batch;
byte output[NB + 1];                    /* each batch's token, for readers with read_committed */
byte starts, incarnations, errors, harms;
bool torn;                              /* no sync has come after the last harm */
byte newest = 2;                        /* the machine whose file wrote the last mark; 2 is none */
#ifdef OLD
int old_meta; short old_table; byte old_machine;
#endif
#ifdef CUT
Records earlier; bool has_earlier, wrote_since[2];
#endif

#define ME process[p]
#define HANGS (!is_open && (pending.meta || pending.writer))
#define SUM_IS_RIGHT (topic.meta == topic.head && topic.table == topic.head_table)
#ifdef NO_FENCE
#define MAY_WRITE true
#else
#define MAY_WRITE (topic_producer == ME.id)
#endif

/* K5, the timeline: does the file continue the head? */
#define SAME_TIMELINE(m) (TIMELINE(m) == TIMELINE(topic.head))
#if defined(ANY_FILE)
#define CONTINUES(m) true
#elif defined(ANY_COUNT)
#define CONTINUES(m) (SAME_TIMELINE(m) || (UUID(m) == UUID(topic.head) && ACKNOWLEDGED(m) >= COMMITS(topic.head)))
#elif defined(NO_ACKNOWLEDGED)
#define CONTINUES(m) (SAME_TIMELINE(m) && COMMITS(m) >= COMMITS(topic.head))
#else
#define CONTINUES(m) ((SAME_TIMELINE(m) && COMMITS(m) >= COMMITS(topic.head)) || \
                      (UUID(m) == UUID(topic.head) && ACKNOWLEDGED(m) >= COMMITS(topic.head)))
#endif
#define KEEPS (meta[p] && (!topic.head || CONTINUES(meta[p])))

/* T5, two readings of the mark: does the mark accept this ledger? Another ledger's first mark (T7) says nothing. */
#ifdef ANY_INCARNATION
#define FITS(m, t) (mark_batch == SETTLED(m) || mark_batch == STAGED(m))
#else
#define FITS(m, t) (mark_batch == SETTLED(m) || (mark_batch == STAGED(m) && mark_incarnation >= TOKEN(t, mark_batch)))
#endif
#define ACCEPTS(m, t) (mark_uuid == UUID(m) -> ((m) & INCARNATION(mark_incarnation)) && FITS(m, t) : mark_batch == 0)

/* ---- the topic ---- */

inline clear(r) { r.meta = 0; r.head = 0; r.table = 0; r.head_table = 0; r.writer = 0 }
inline append(to, from) {
    if :: from.meta -> to.meta = from.meta :: else fi;
    if :: from.table -> to.table = from.table :: else fi;
    if :: from.head -> to.head = from.head; to.head_table = from.head_table :: else fi;
    if :: from.writer -> to.writer = from.writer :: else fi
}
inline harm() { harms++; torn = true }

inline marker(is_commit) {
    is_open = false;
    if
#ifdef SKIPPED
    :: harms < HARMS -> harm()
#endif
    :: is_commit ->
        if
        :: pending.head ->
            PROMISE(4, harms || !topic.head ||
                    (UUID(pending.head) == UUID(topic.head) && SETTLED(pending.head) >= SETTLED(topic.head) &&
                     (KNOWN(topic.head) & ~KNOWN(pending.head)) == 0 &&
                     (pending.head_table & ((2 << 4 * STAGED(topic.head)) - 1)) == topic.head_table))
        :: else
        fi;
        if :: pending.head && pending.writer == ME.id && ME.then != RESTORE -> torn = false :: else fi;
#ifdef CUT
        if                              /* a later loss may go back to here */
        :: !has_earlier && harms < HARMS -> has_earlier = true; append(earlier, topic)
        :: true
        fi;
        wrote_since[p] = has_earlier;
#endif
        append(topic, pending); clear(pending)
    :: !is_commit -> clear(pending)
    fi
}

inline fence() {
    if :: is_open -> marker(false) :: else fi;
#ifndef NO_FENCE
    topic_producer = ME.id
#endif
}

#if defined(DELETED) || defined(CUT)
inline lose(q, has_lost) {              /* the topic loses records; those of an open transaction, too */
    if
    :: (has_lost) || process[q].at == COMMIT -> process[q].goes_back = (process[q].at != OFF)
    :: else
    fi
}

active proctype broker() {
end:
    do
#ifdef DELETED
    :: atomic { harms < HARMS && topic.writer -> harm(); clear(topic); clear(pending);
        lose(0, process[0].has_offset); lose(1, process[1].has_offset) }
#endif
#ifdef CUT
    :: atomic { harms < HARMS && has_earlier -> harm(); clear(topic); clear(pending); append(topic, earlier); clear(earlier);
        lose(0, wrote_since[0]); lose(1, wrote_since[1]); has_earlier = false; wrote_since[0] = false; wrote_since[1] = false }
#endif
    od
}
#endif

/* ---- a process ---- */

inline quit(q) {                        /* a kill, or an exit with 75 or 77 */
    if :: topic_producer == process[q].id -> topic_producer = 0 :: else fi;
    if :: output_producer == process[q].id -> output_producer = 0 :: else fi;
#ifdef CUT
    wrote_since[q] = false;
#endif
    process[q].at = OFF; process[q].then = 0; process[q].id = 0; process[q].incarnation = 0; process[q].commits = 0;
    process[q].acknowledged = 0; process[q].believed = 0; process[q].keeps = false; process[q].has_offset = false;
    process[q].goes_back = false
}

inline keep_old_disk() {                /* the machine may later come back with the file as it is now */
#ifdef OLD
    if :: !old_meta && meta[p] && starts < STARTS -> old_meta = meta[p]; old_table = table[p]; old_machine = p :: true fi
#else
    skip
#endif
}

inline commit(change) {                 /* K5, the timeline */
    keep_old_disk();
    ME.commits++; assert(ME.commits < 32);
    meta[p] = ((meta[p] + (change)) & ~(8191 << 3)) | ME.id << 3 | ME.commits << 6 | ME.acknowledged << 11
}
inline sync(next) { ME.then = next; ME.at = SEND }
inline draw() { incarnations++; assert(incarnations < 12); ME.incarnation = incarnations }

inline send_pages() {
    pending.meta = meta[p];
    if :: table[p] != ME.believed -> pending.table = table[p] :: else fi
}

inline trouble() {                      /* a start whose owner record fails just ends */
    if :: ME.then == RESTORE -> quit(p) :: else -> ME.at = BEFORE fi
}

inline end_transaction() {
    if
    :: MAY_WRITE ->
        marker(true); ME.has_offset = true;
        if
        :: if :: ME.then != RESTORE -> ME.acknowledged = ME.commits; ME.believed = table[p] :: else fi;
            ME.at = ME.then; ME.then = 0
        :: errors < ERRORS -> errors++; trouble()                 /* committed, but the answer is unclean */
        fi
    :: !MAY_WRITE -> trouble()
    fi
}

inline write_mark(batch) {
    mark_uuid = UUID(meta[p]); mark_incarnation = ME.incarnation; mark_batch = batch;
#if STRICT == 1
    newest = p
#endif
}

inline deliver() {
    PROMISE(1, output[STAGED(meta[p])] == 0);
    output[STAGED(meta[p])] = TOKEN(table[p], STAGED(meta[p]))
}

inline check_table() {
    PROMISE(1, SETTLED(meta[p]) < 1 || output[1] == TOKEN(table[p], 1));
    PROMISE(1, SETTLED(meta[p]) < NB || output[NB] == TOKEN(table[p], NB))
}

inline read_mark() {
    if
    :: ACCEPTS(meta[p], table[p])
    :: else ->
#if STRICT == 2
        PROMISE(8, topic.writer != ME.id || !topic.head || !SUM_IS_RIGHT || !ACCEPTS(topic.head, topic.head_table));
#endif
        ME.at = REFUSE
    fi
}

inline first_sync() { commit(0); sync(FENCE_OUTPUTS) }
inline new_producer() {                 /* K10, the pause */
#if defined(NO_COMMIT)
    ME.at = FENCE_OUTPUTS
#elif defined(NO_SYNC)
    draw(); commit(INCARNATION(incarnations)); ME.at = FENCE_OUTPUTS
#else
    draw(); commit(INCARNATION(incarnations)); sync(FENCE_OUTPUTS)
#endif
}
inline resume() {
    check_table();
#ifdef IDEMPOTENT
    ME.at = (STAGED(meta[p]) > SETTLED(meta[p]) && output[STAGED(meta[p])] -> SETTLE : WORK)
#else
    ME.at = (mark_batch > SETTLED(meta[p]) -> SETTLE : WORK)
#endif
}

active [2] proctype machine() {
    byte p = _pid % 2;
end:
    do
    :: atomic { starts < STARTS && (starts > 0 || p == 0) ->      /* the machines are alike, so machine 0 begins */
        quit(p);
#ifdef IN_TURN
        quit(1 - p);
#endif
        if
        :: true
#ifdef LOST
        :: meta[p] -> meta[p] = 0; table[p] = 0; if :: newest == p -> newest = 2 :: else fi
#endif
#ifdef OLD
        :: old_meta && old_machine == p -> meta[p] = old_meta; table[p] = old_table; old_meta = 0; old_table = 0; old_machine = 0;
            if :: newest == p -> newest = 2 :: else fi
#endif
        fi;
        starts++; ME.id = starts;
#ifdef OLD
        if :: starts == STARTS -> old_meta = 0; old_table = 0; old_machine = 0 :: else fi;
#endif
#ifdef JUDGE_ONCE
        ME.at = JUDGE }
#else
        ME.at = FENCE }                 /* the first judgement only refuses wrong settings, and the model has none */
#endif

    /* K6, the start */
    :: atomic { ME.at == JUDGE -> ME.keeps = KEEPS; ME.at = FENCE }
#ifdef NO_OWNER
    :: atomic { ME.at == FENCE -> fence(); ME.at = RESTORE }
#else
    :: atomic { ME.at == FENCE -> fence(); sync(RESTORE) }
#endif
    :: atomic { ME.at == RESTORE ->
#ifndef JUDGE_ONCE
        ME.keeps = KEEPS;
#endif
        if
#ifndef NO_OWNER
        :: HANGS -> quit(p)             /* the reading doesn't get past the owner record */
#endif
        :: else ->
            if
            :: ME.keeps
            :: !ME.keeps && !topic.head -> meta[p] = ME.id; table[p] = EMPTY_TABLE
#ifndef NO_SUM
            :: !ME.keeps && topic.head && !SUM_IS_RIGHT -> PROMISE(8, torn); quit(p)
#endif
            :: else -> PROMISE(2, SUM_IS_RIGHT); keep_old_disk(); meta[p] = topic.meta; table[p] = topic.table
            fi
        fi;
        if
        :: ME.at == RESTORE ->
            ME.keeps = false; ME.believed = topic.table; ME.acknowledged = COMMITS(topic.head);
            ME.commits = (COMMITS(meta[p]) > ME.acknowledged -> COMMITS(meta[p]) : ME.acknowledged);
            draw(); meta[p] = meta[p] | INCARNATION(incarnations);                /* before the guard: the timeline stays */
            ME.at = GUARD
        :: else
        fi }

    /* K7, the guard first */
#ifdef SYNC_FIRST
    :: atomic { ME.at == GUARD -> first_sync() }
#else
    :: atomic { ME.at == GUARD -> read_mark(); if :: ME.at != REFUSE -> first_sync() :: else fi }
#endif
    :: atomic { ME.at == FENCE_OUTPUTS -> output_producer = ME.id; ME.at = READ_MARK }
    :: atomic { ME.at == READ_MARK -> read_mark(); if :: ME.at != REFUSE -> resume() :: else fi }
    :: atomic { ME.at == REFUSE ->
#ifdef ALWAYS_77
        PROMISE(8, harms);
#else
        PROMISE(8, (topic.writer && topic.writer != ME.id) || (harms && newest != p));
#endif
        quit(p) }

    /* A batch */
#ifdef IDEMPOTENT
#define HAS_MARK true
    :: atomic { ME.at == WORK && STAGED(meta[p]) > SETTLED(meta[p]) -> deliver(); ME.at = SETTLE }
#else
#define HAS_MARK (mark_uuid == UUID(meta[p]))
    :: atomic { ME.at == WORK && (!HAS_MARK || STAGED(meta[p]) > SETTLED(meta[p])) ->
        if
        :: output_producer == ME.id ->
            if
            :: HAS_MARK -> deliver(); write_mark(STAGED(meta[p])); ME.at = SETTLE
            :: else -> write_mark(0)    /* T7, the first mark */
            fi;
            if :: true :: errors < ERRORS -> errors++; ME.at = FENCED fi          /* an unclean answer (T2) */
        :: output_producer == ME.id && errors < ERRORS -> errors++; ME.at = FENCED        /* T6, fenced by ourselves */
        :: else -> ME.at = FENCED
        fi }
    :: atomic { ME.at == FENCED -> read_mark(); if :: ME.at != REFUSE -> new_producer() :: else fi }
#endif
    :: atomic { ME.at == WORK && HAS_MARK && STAGED(meta[p]) == SETTLED(meta[p]) && SETTLED(meta[p]) < NB ->
        commit(ONE_STAGED);
        table[p] = table[p] | ME.incarnation << (4 * STAGED(meta[p]) - 3);       /* no incarnation stages a batch twice */
#ifdef EFFECT_FIRST
        ME.at = WORK }
#else
        sync(WORK) }
#endif
    :: atomic { ME.at == SETTLE ->      /* the next staging's sync takes this commit along */
        commit(ONE_SETTLED); check_table();
        if :: SETTLED(meta[p]) == NB -> sync(WORK) :: else -> ME.at = WORK fi }

    /* K2, the sync; or the owner record */
    :: atomic { ME.at == SEND ->
        if
        :: !MAY_WRITE -> trouble()
        :: MAY_WRITE && errors < ERRORS ->                        /* it fails after no record, the pages, or all records */
            errors++;
#ifdef SKIPPED
            if
            :: true
            :: ME.then != RESTORE -> is_open = true; send_pages()
            :: ME.then != RESTORE -> is_open = true; send_pages();
                pending.head = meta[p]; pending.head_table = table[p]; pending.writer = ME.id
            fi;
#endif
            ME.goes_back = false;       /* its records may fill the offsets that were lost */
            trouble()
#ifndef ANY_OFFSET
        :: MAY_WRITE && ME.goes_back -> quit(p)                   /* K9, the lost topic */
        :: MAY_WRITE && !ME.goes_back ->
#else
        :: MAY_WRITE ->
#endif
            is_open = true; pending.writer = ME.id;
            if :: ME.then != RESTORE -> send_pages(); pending.head = meta[p]; pending.head_table = table[p] :: else fi;
#ifdef SKIPPED
            ME.at = COMMIT
#else
            end_transaction()           /* while no marker is skipped, an aborted transaction leaves nothing */
#endif
        fi }
#ifdef SKIPPED
    :: atomic { ME.at == COMMIT -> end_transaction() }
#endif

    /* K8, the last writer */
    :: atomic { ME.at == BEFORE ->
#ifdef NO_BEFORE
        ME.at = FENCE_AGAIN }
#else
        if :: topic.writer == ME.id -> ME.at = FENCE_AGAIN :: else -> quit(p) fi }
#endif
    :: atomic { ME.at == FENCE_AGAIN -> fence(); ME.at = AFTER }
    :: atomic { ME.at == AFTER ->
        if
#ifndef NO_AFTER
        :: topic.writer != ME.id -> quit(p)
#ifndef NO_HANGING
        :: HANGS -> quit(p)
#endif
#ifndef ANY_HEAD
        :: COMMITS(topic.head) < ME.acknowledged -> quit(p)
#endif
#endif
        :: else -> ME.at = SEND
        fi }
    od
}
