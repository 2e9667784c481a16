/* inherited.pml: a producer continues with the id and the sequence numbers of a dead one (R10 to R14).
 *
 * Input 0 has A records, and input 1 has B. Input i goes to output partition i % P: -DB=1 merges two inputs, and -DB=1 -DP=2 keeps
 * them apart. A batch takes up to K records of each input. A request has one or two records, and each partition has one request in
 * flight (R1). A request that its producer gives up stays in `net`, and arrives at any later time or never.
 *
 * The assertions are named: no `duplicate`, no `loss`, no `needless_stop`, and the job isn't `stuck` in reading back.
 * -DDUPLICATES allows duplicates and stops, but no loss. With -DWAITS=n, more than n settle waits are a `needless_wait`.
 *
 * FAULTS times the process dies, its producer is replaced (R2), or a request is retried. These flags add other faults:
 *   -DPAUSE      input 0 is paused for the rest of the batch (C5)    -DFAILURES   a request is refused, but not for its number
 *   -DCLONE      a copy of the ledger starts beside its owner        -DTOOL       the recovery tool moves the places
 *   -DFORGETS    the broker forgets all ids of a partition
 * The cluster:
 *   -DLATE       requests outlast any settle wait; with -DLATE=2 only those of partition 1 do
 *   -DREPLICAS   a record is hidden until it is replicated           -DCUTS=n     n failovers truncate hidden records
 *   -DNO_SIGN    a duplicate's success looks like a write's, as on a LogAppendTime topic
 *   -DREFUSES    it refuses each inherited id                        -DNO_IDS     readers see no ids
 *   -DUNCHECKED  it checks no sequence numbers                       -DCOMPACTED  only the first producer sees record 1 of input 0
 * The job:
 *   -DCHECKPOINT (R6)   -DPOSITIONS (R7)   -DOLD: its first process stores no id   -DWRAP: its first number is the highest one
 * Changing a rule (`cases` says what each flag does):
 *   R10  -DID_UNSYNCED -DNO_NUMBER -DANY_NUMBER -DTOOL_KEEPS_ID -DSTART_KEEPS_ID
 *   R11  -DNO_HEIR -DHIGHEST -DSTORED_ONLY -DUNCOUNTED -DWATERMARK -DANY_MEMORY
 *   R12  -DNO_PROOF -DNOT_ALONE -DLARGE_FIRST -DSAME_INCARNATION
 *   R13  -DSIGN_IGNORED -DENDS_LATE -DCHANGES_ID -DANY_TOPIC
 *   R14  -DNO_WAIT -DNO_READING -DANY_RECORD -DTIMES=n -DONE_COUNT -DONLY_REFUSALS -DANY_FAILURE
 *        -DPAUSE_NO_WAIT -DPAUSE_OWN_ONLY -DPAUSE_NEW_ID
 */
#ifndef A
#define A 3
#endif
#ifndef B
#define B 0
#endif
#ifndef K
#define K 2
#endif
#ifndef P
#define P 1
#endif
#ifndef FAULTS
#define FAULTS 2
#endif
#ifndef CUTS
#define CUTS 0
#endif
#ifndef TIMES
#define TIMES 2                             /* so many first records in vain lead to a new id; 0: none do */
#endif

#define ROOM (2*(A+B) + 2*FAULTS)           /* of a log */
#define SLOTS (P*FAULTS)                    /* of the network */
#define EACH(i, n) for (i : 0 .. (n)-1)
#define NEXT(number, n) (((number) + (n)) % 256)
#define WHEN(condition) if :: condition ->  /* WHEN(condition) ... END is an `if` that doesn't block */
#define END :: else fi

#if defined(NO_SIGN) && !defined(ANY_TOPIC) && (B > 0 && P == 1 || defined(COMPACTED))
#define NAMED(id) 0                         /* R13: the ledger names no id */
#elif defined(OLD)
#define NAMED(id) (id == 2 -> 0 : id)
#else
#define NAMED(id) id
#endif
#ifdef COMPACTED
#define GONE(i, n) (i == 0 && n == 1)
#else
#define GONE(i, n) false
#endif
#ifdef NO_IDS
#define HAS_ID(record) false
#else
#define HAS_ID(record) (record.id == id)
#endif
#ifdef LATE
#define OUTLASTS(request) (request.part >= LATE-1)
#else
#define OUTLASTS(request) false
#endif

/* `born` is an incarnation: even for the ledger's owner, and odd for the clone. An id is the incarnation that took it. */
typedef Record  { byte input, n, batch, born, id, number, size }    /* size: of the request that begins with this record, or 0 */
typedef Request { byte size, part, batch, born, id, number; byte input[2]; byte n[2] }
typedef Ledger  { byte id, batch; bool in_doubt; byte done[2]; byte until[2]; byte place[P]; byte place_id[P]; byte number[P] }

mtype = { WRITTEN, KNOWN, REFUSED };                                /* the broker's answers */
mtype = { START, READ, WAIT, SHORTEN, SEND, ENDING, STOPPED };      /* a process's steps */

Record logs[P*ROOM];
byte leader_end[P], watermark[P], forgotten[P];
Request net[SLOTS]; byte on_way;
Ledger ledgers[2];
byte faults, cuts, waits, cloned_at;
byte readings[2];                           /* of each process, since a log changed or a fault happened */
#define LOG(p, o) logs[(p)*ROOM + (o)]
#define REPLICATED (watermark[0] == leader_end[0] && watermark[P-1] == leader_end[P-1])

/* These are no part of a state. Each value lives within one d_step. */
hidden byte i, j, k, p, o, at, answer, expected, copies, before, highest, counts, needs_id;
hidden byte duplicate, loss, needless_stop, needless_wait, stuck;
hidden Request none;

inline copy(to, from) {
    to.size = from.size; to.part = from.part; to.batch = from.batch; to.born = from.born; to.id = from.id; to.number = from.number;
    to.input[0] = from.input[0]; to.n[0] = from.n[0]; to.input[1] = from.input[1]; to.n[1] = from.n[1]
}

inline progress() { readings[0] = 0; readings[1] = 0 }
inline fault() { faults++; progress() }

/* `copies`: how often a record stands below an offset of its output partition. */
inline count(which, nth, below) {
    copies = 0;
    EACH(o, below) { copies = copies + (LOG(which % P, o).input == which && LOG(which % P, o).n == nth) }
}

/* ---- the cluster ---- */

/* The broker executes a request. It sets `answer`, and `at` to the offset that it acknowledges. */
inline execute(r) {
    p = r.part; answer = WRITTEN; at = leader_end[p];
    expected = r.number;                    /* an unknown id may begin with any number */
#ifndef UNCHECKED
    for (o : forgotten[p] .. leader_end[p]-1) {
        WHEN(LOG(p,o).id == r.id)
            expected = NEXT(LOG(p,o).number, 1);
            WHEN(LOG(p,o).number == r.number && LOG(p,o).size == r.size) answer = KNOWN; at = o END
        END
    }
#endif
    WHEN(answer == WRITTEN && r.number != expected) answer = REFUSED END;
#ifdef REFUSES
    WHEN(r.id != r.born) answer = REFUSED END;
#endif
    EACH(k, (answer == WRITTEN -> r.size : 0)) {
#ifndef DUPLICATES
        count(r.input[k], r.n[k], leader_end[p]);
        duplicate = copies > 0; assert(!duplicate);
#endif
        count(r.input[k], r.n[k]-1, leader_end[p]);
        loss = r.n[k] > 0 && copies == 0 && !GONE(r.input[k], r.n[k]-1); assert(!loss);    /* no reading would find this hole */
        o = leader_end[p]; leader_end[p]++; progress();
        LOG(p,o).input = r.input[k]; LOG(p,o).n = r.n[k]; LOG(p,o).batch = r.batch; LOG(p,o).born = r.born;
        LOG(p,o).id = r.id; LOG(p,o).number = NEXT(r.number, k); LOG(p,o).size = (k == 0 -> r.size : 0)
    }
#ifdef REPLICAS
    skip
#else
    watermark[p] = leader_end[p]
#endif
}

inline truncate(part) {
    for (o : watermark[part] .. leader_end[part]-1) {
        LOG(part,o).input = 0; LOG(part,o).n = 0; LOG(part,o).batch = 0; LOG(part,o).born = 0;
        LOG(part,o).id = 0; LOG(part,o).number = 0; LOG(part,o).size = 0
    }
    leader_end[part] = watermark[part]
}

active proctype cluster() {
    byte q;
end:
    do
    :: atomic { on_way > 0 -> select(q : 0 .. SLOTS-1);
        d_step { WHEN(net[q].size > 0) execute(net[q]); copy(net[q], none); on_way-- END; q = 0 } }
#ifdef REPLICAS
    :: atomic { !REPLICATED -> select(q : 0 .. P-1); watermark[q] = leader_end[q]; q = 0 }
    :: atomic { !REPLICATED && cuts < CUTS -> select(q : 0 .. P-1); d_step { cuts++; progress(); truncate(q); q = 0 } }
    :: d_step { !REPLICATED && cuts < CUTS -> cuts++; progress(); truncate(0); truncate(P-1) }
#endif
#ifdef FORGETS
    :: atomic { faults < FAULTS && REPLICATED -> fault(); select(q : 0 .. P-1); forgotten[q] = leader_end[q]; q = 0 }
#endif
    od
}

/* ---- the job ---- */

#define ledger ledgers[g]
#define IDLE (sent[0].size == 0 && sent[P-1].size == 0)
#define SEEN(i, n) (GONE(i, n) && born > 2 -> n+1 : n)      /* the first record from n on that this producer sees */
#define LEFT(i) (SEEN(i, done[i]) < ledger.until[i])

inline stop() {
#ifndef DUPLICATES
    needless_stop = true; assert(!needless_stop);
#endif
    step = STOPPED
}

/* A request stays on its way, though nobody will hear its answer. */
inline leave(r) {
    WHEN(r.size > 0) j = 0; do :: net[j].size > 0 -> j++ :: else -> break od; copy(net[j], r); on_way++; unsure = true END
}

/* A new producer has a new incarnation, and no proof yet (R12). */
inline new_producer() {
    EACH(p, P) { leave(sent[p]); copy(sent[p], none); proven[p] = false }
#ifdef SAME_INCARNATION
    born = born + (step == START -> 2 : 0)
#else
    born = born + 2
#endif
}

inline forget_memory() {
    EACH(p, P) { number[p] = 0; tip[p] = 0; vain[p] = 0; tried[p] = false; proven[p] = false }
    id = 0; done[0] = 0; done[1] = 0; unsure = false; step = START
}

/* A checkpoint or a settlement (R6, R10). A place that hasn't moved keeps its id and its number. */
inline store() {
    EACH(i, 2) {
        count(i, done[i]-1, watermark[i % P]);
        loss = done[i] > 0 && copies == 0 && !GONE(i, done[i]-1); assert(!loss);
        ledger.done[i] = done[i]
    }
    EACH(p, P) { WHEN(tip[p] != ledger.place[p]) ledger.place[p] = tip[p]; ledger.place_id[p] = id; ledger.number[p] = number[p] END }
    skip
}

inline new_id() {
    id = born;
    EACH(p, P) { number[p] = 0; proven[p] = true; vain[p] = 0; tried[p] = false }
#ifdef WRAP
    WHEN(id == 2) number[0] = 255; ledger.number[0] = 255; ledger.place_id[0] = id END;
#endif
#ifndef ID_UNSYNCED
    ledger.id = NAMED(id);
#endif
    skip
}

/* R3, the settle wait: each request has arrived, or never will. The caller has waited for the replicas. */
inline settle_wait() {
    EACH(j, SLOTS) { WHEN(net[j].size > 0 && !OUTLASTS(net[j])) copy(net[j], none); on_way-- END }
#ifdef WAITS
    waits++; needless_wait = waits > WAITS; assert(!needless_wait);
#endif
    unsure = false
}

/* What a reading learns from the record at offset o of partition p. */
inline read_record() {
    i = LOG(p,o).input;
#ifdef POSITIONS
#define OF_BATCH (o == tip[p]-1)
    done[i]++; counts = true;               /* R7: the records are counted, and the last one is compared */
    WHEN(OF_BATCH && LOG(p,o).n != done[i]-1) stop() END;
#else
#define OF_BATCH (LOG(p,o).batch == ledger.batch)
    counts = OF_BATCH && LOG(p,o).n >= done[i];
    WHEN(counts) done[i] = LOG(p,o).n + 1 END;
    /* O3: the ledger doesn't know the record's batch or incarnation */
    WHEN(LOG(p,o).batch > ledger.batch || LOG(p,o).born % 2 != g && LOG(p,o).born > cloned_at) stop() END;
#endif
    WHEN(done[i] > ledger.until[i]) stop() END;
#if defined(HIGHEST)
    WHEN(HAS_ID(LOG(p,o)) && LOG(p,o).number >= highest) highest = LOG(p,o).number; number[p] = NEXT(highest, 1) END;
#elif defined(UNCOUNTED)
    WHEN(HAS_ID(LOG(p,o))) number[p] = NEXT(LOG(p,o).number, 1) END;
#elif !defined(STORED_ONLY)
    WHEN(HAS_ID(LOG(p,o)) && counts) number[p] = NEXT(LOG(p,o).number, 1) END;
#endif
#ifndef ANY_RECORD
    needs_id = needs_id || OF_BATCH && !HAS_ID(LOG(p,o))
#endif
}

/* Reading back, up to the high watermark (R4, R11). It sets `needs_id` if R14 asks for a new id. */
inline read_back() {
    id = ledger.id; needs_id = id == 0;
    done[0] = ledger.done[0]; done[1] = ledger.done[1];
    EACH(p, P) {
        before = number[p]; highest = 0; tip[p] = watermark[p];
#if defined(NO_NUMBER)
        number[p] = 0;
#elif defined(ANY_NUMBER)
        number[p] = ledger.number[p];
#else
        number[p] = (ledger.place_id[p] == id -> ledger.number[p] : 0);
#endif
        for (o : ledger.place[p] .. tip[p]-1) { read_record() }
        vain[p] = (number[p] == before -> vain[p] + tried[p] : 0); tried[p] = false;
        needs_id = needs_id || TIMES > 0 && vain[p] >= TIMES
    }
#if defined(ONE_COUNT)
    needs_id = needs_id || vain[0] + vain[1] >= TIMES;
#elif defined(NO_HEIR)
    needs_id = true;
#endif
    readings[g]++; stuck = readings[g] > 2*P + 3; assert(!stuck)
}

/* The request gets the next record of input 0 or 1. Its second record is optional. */
inline add(r) {
#define NTH(i) SEEN(i, (r.size > 0 && r.input[0] == i -> r.n[0]+1 : done[i]))
    if
    :: q == 0 && NTH(0) < ledger.until[0] -> r.n[r.size] = NTH(0); r.input[r.size] = 0; r.size++
    :: q == 1 % P && NTH(1) < ledger.until[1] -> r.n[r.size] = NTH(1); r.input[r.size] = 1; r.size++
    :: r.size > 0
    fi
}

inline send(r) {
    r.part = q; r.batch = ledger.batch; r.born = born; r.id = id; r.number = number[q];
    add(r);
#ifdef LARGE_FIRST
    add(r)
#else
    WHEN(proven[q]) add(r) END
#endif
}

/* The broker executes the request in flight, and the producer hears the answer. A success waits for the replicas. */
inline hear(r) {
    execute(r);
    WHEN(answer != REFUSED && watermark[p] < at + r.size) watermark[p] = at + r.size END;
#if defined(NO_SIGN) || defined(SIGN_IGNORED)
    counts = answer != REFUSED;
#else
    counts = answer == WRITTEN;                                     /* R13 */
#endif
#if !defined(NO_PROOF) && !defined(POSITIONS)
    counts = counts && (proven[p] || LOG(p,at).born == born);       /* R12 */
#endif
#if defined(NOT_ALONE) || defined(ENDS_LATE)
#define MAY_SEND (step == SEND || step == ENDING)                   /* the next request leaves before the producer ends */
#define PASSED (answer != REFUSED)
#else
#define MAY_SEND (step == SEND)
#define PASSED counts
#endif
    WHEN(PASSED)
        EACH(k, r.size) { done[r.input[k]] = r.n[k] + 1 }
        number[p] = NEXT(r.number, r.size); tip[p] = at + r.size
    END;
    if
    :: counts -> proven[p] = true; vain[p] = 0
#ifdef CHANGES_ID
    :: !counts && answer == REFUSED -> born = born + 2; new_id()
#endif
#ifdef ONLY_REFUSALS
    :: else -> step = ENDING; tried[p] = !proven[p] && answer == REFUSED
#else
    :: else -> step = ENDING; tried[p] = !proven[p]
#endif
    fi;
    copy(r, none)
}

proctype job(byte g; byte born) {
    mtype step = START;
    byte id, q;
    byte done[2];                           /* of each input: so many records are counted */
    byte tip[P], number[P];                 /* the offset and the sequence number after the last counted record */
    bool proven[P];                         /* R12: the first record has counted, or the id is new */
    bool tried[P]; byte vain[P];            /* R14: a first record was answered; so many in a row brought nothing new */
    bool unsure;                            /* a request may be on its way */
    Request sent[P];
    do
    :: step == STOPPED -> break

    /* Starting and recovering */
    :: d_step { step == START && !ledger.in_doubt ->
        new_producer(); step = SEND;
#ifdef START_KEEPS_ID
        read_back(); WHEN(needs_id) new_id() END
#else
        done[0] = ledger.done[0]; done[1] = ledger.done[1];
        EACH(p, P) { tip[p] = ledger.place[p] }
        ledger.id = 0; new_id()
#endif
        }
    :: d_step { step == START && ledger.in_doubt ->
        new_producer(); step = SEND;
#ifndef PAUSE_OWN_ONLY
        unsure = true;
#endif
        read_back(); WHEN(needs_id && step == SEND) step = WAIT END }
    :: d_step { step == ENDING && IDLE -> new_producer(); step = READ }
#ifdef WATERMARK
    :: d_step { step == READ ->
#else
    :: d_step { step == READ && REPLICATED ->
#endif
        step = SEND; read_back(); WHEN(needs_id && step == SEND) step = WAIT END }
    :: d_step { step == WAIT && REPLICATED ->
        step = SEND;
#ifndef NO_WAIT
        settle_wait();
#endif
#ifndef NO_READING
        read_back();
#endif
        new_id() }
#ifdef ID_UNSYNCED
    :: d_step { step == SEND && ledger.id != id -> ledger.id = id }
#endif

    /* Planning, delivering and settling */
    :: d_step { step == SEND && !ledger.in_doubt ->
        if
        :: done[0] == A && done[1] == B -> step = STOPPED
        :: else ->
            ledger.batch++; ledger.in_doubt = true;
            ledger.until[0] = (done[0]+K < A -> done[0]+K : A); ledger.until[1] = (done[1]+K < B -> done[1]+K : B)
        fi }
    :: atomic { MAY_SEND && sent[0].size == 0 && (LEFT(0) || P == 1 && LEFT(1)) -> send(sent[0]) }
#if P == 2
    :: atomic { MAY_SEND && sent[1].size == 0 && LEFT(1) -> q = 1; send(sent[1]); q = 0 }
    :: d_step { sent[1].size > 0 -> hear(sent[1]) }
#endif
    :: d_step { sent[0].size > 0 -> hear(sent[0]) }
#ifdef CHECKPOINT
    :: d_step { step == SEND && ledger.in_doubt && (tip[0] != ledger.place[0] || tip[P-1] != ledger.place[P-1]) -> store() }
#endif
    :: d_step { step == SEND && ledger.in_doubt && !LEFT(0) && !LEFT(1) -> store(); ledger.in_doubt = false }

    /* Faults: a death, a retry, R2 with a reading, and R2 with all answers known */
    :: d_step { faults < FAULTS && step != START && step != STOPPED ->
        fault(); EACH(p, P) { leave(sent[p]); copy(sent[p], none) }; forget_memory() }
    :: atomic { faults < FAULTS && !IDLE -> select(q : 0 .. P-1); d_step { fault(); leave(sent[q]); q = 0 } }
    :: d_step { faults < FAULTS && !IDLE -> fault(); new_producer(); step = READ }
#ifdef ANY_MEMORY
    :: d_step { faults < FAULTS && step == SEND -> EACH(p, P) { number[p] = NEXT(number[p], sent[p].size) }
#else
    :: d_step { faults < FAULTS && step == SEND && IDLE ->
#endif
        fault(); new_producer(); WHEN(ledger.id == 0) new_id() END }
#ifdef FAILURES
    :: d_step { faults < FAULTS && sent[0].size > 0 -> fault(); copy(sent[0], none);
#ifdef ANY_FAILURE
        tried[0] = !proven[0];
#endif
        step = ENDING }
#endif
#ifdef PAUSE
    :: d_step { faults < FAULTS && step == SEND && LEFT(0) -> fault(); new_producer(); step = SHORTEN }
    :: d_step { step == SHORTEN && (REPLICATED || !unsure) ->
        step = SEND; needs_id = ledger.id == 0;
#if defined(NO_READING)
        WHEN(unsure) settle_wait() END;
#elif !defined(PAUSE_NO_WAIT)
        WHEN(unsure) settle_wait(); read_back() END;
#endif
#ifdef PAUSE_NEW_ID
        needs_id = true;
#endif
        WHEN(needs_id) new_id() END;
        ledger.until[0] = done[0] }
#endif
#ifdef TOOL                                 /* it waits and reads, and moves the places without their numbers */
    :: d_step { faults < FAULTS && step == START && ledger.in_doubt && REPLICATED ->
        fault(); settle_wait(); read_back();
        ledger.done[0] = done[0]; ledger.done[1] = done[1];
        EACH(p, P) { ledger.place[p] = tip[p] }
#ifndef TOOL_KEEPS_ID
        ledger.id = 0;
#endif
        forget_memory() }
#endif
#ifdef CLONE                                /* either process may be frozen for any time */
    :: atomic { faults < FAULTS && cloned_at == 0 && step == SEND ->
#define CLONED(field) ledgers[1].field = ledgers[0].field
        d_step {
            fault(); cloned_at = born; CLONED(id); CLONED(batch); CLONED(in_doubt);
            EACH(i, 2) { CLONED(done[i]); CLONED(until[i]) }
            EACH(p, P) { CLONED(place[p]); CLONED(place_id[p]); CLONED(number[p]) }
            skip }
        run job(1, born+1) }
#endif
    od
}

init { run job(0, 0) }
