/* rows_modes.pml: a job that fills only PostgreSQL gets its first row in oncesink_offset, and changes between alone and shared
 * (M8, M9).
 *
 * The input has one partition of R records. PostgreSQL may refuse each. Sets of records are bits. A person starts a lone
 * process or one of two members at any time, whoever runs already. The lone process and member 0 have the same ledger. Each
 * process may be killed between any two steps, or be slow. `auto.offset.reset` gives each process its own answer. A
 * transaction of either server is one step: rows.pml and sharing.pml have their insides.
 *
 * Promises: no record has its effect twice, and there is no hole. No dead letter comes twice, and no process goes on while
 * one is missing that it can't send. Or the process stops.
 *
 * What else may happen, or may not:
 *   -DMEMBERS   there is no lone process. Nobody may stop
 *   -DMANUAL    the person follows the manual: one process at a time, and a killed one is started again. Nobody may stop
 *   -DOTHER     with -DMEMBERS: while nobody runs, the settings get another database, which is empty. A member may stop
 * Removing a rule:
 *   M8 -DNO_LOCK (the job's row isn't locked while the first rows are chosen)  -DKAFKA_LAST (the group is asked after the database)
 *      -DNO_OTHER (offsets in the group alone don't stop the job)  -DNO_SETTLED (the lone process' offsets needn't be the group's)
 *      -DANY_MARK (they may be ahead of the group's, if a member has marked those)  -DNO_WORD (the job's row doesn't say `shared`)
 *   M9 -DNO_LEVEL (the ledger's offset needn't be the database's)  -DKEEP_ROWS (the rows in oncesink_offset stay) */
#define R 3
#ifndef STARTS
#define STARTS 4
#endif
#define NONE 9
#define LONE 2                                /* the members are 0 and 1 */
#define BIT(offset) (1 << (offset))

mtype = { EMPTY, ALONE, SHARED };
mtype job = EMPTY;                            /* its row in oncesink_job, */
byte job_next;                                /* … with this offset if it says ALONE */
byte next = NONE, owner = NONE, unsent;       /* oncesink_offset, oncesink_set_aside */

byte group = NONE, mark = NONE;               /* the group's offset, and who has marked it */
byte producer = NONE;                         /* the others are fenced */
byte letters;

byte ledger_next = NONE;
bool staged, staged_bad, was_member;

byte done, refused;                           /* only the promises use them */
byte starts, running, last = NONE;            /* running: a set of processes */
bool killed, replaced;

#define HAS_LEDGER(who) ((who) != 1)
#ifdef MANUAL
#define MAY_START(who) (running == 0 && (last == (who) || (!killed && ((who) != LONE || last != 1))))
#else
#define MAY_START(who) (!HAS_LEDGER(who) || (running & (BIT(0) | BIT(LONE))) == 0)
#endif
#define START(who) atomic { starts < STARTS && MAY_START(who) -> starts++; running = running | BIT(who); last = who; killed = true }
#define MAY_DIE if :: goto ended :: true fi
#if defined(MANUAL) || defined(MEMBERS)
#define STOP assert(replaced); goto ended
#else
#define STOP goto ended
#endif
#define RESET(offset) if :: offset = 0 :: offset = 1 fi

inline write(offset, bad) {
    assert((done & BIT(offset)) == 0);                                /* twice */
    assert(done == 0 || (offset > 0 && (done & BIT(offset - 1))));    /* a hole */
    done = done | BIT(offset);
    refused = refused | (bad << offset)
}

inline send(set, offset, who) {
    assert((letters & (set)) == 0);
    letters = letters | (set); group = offset; mark = who
}

#ifndef MEMBERS
active proctype lone() {
end:
    START(LONE);
    atomic {                                                          /* T5, G7 */
        if :: mark == 1 -> STOP :: else fi;
        producer = LONE;
        if
        :: was_member && group != NONE -> ledger_next = group
        :: else -> if :: ledger_next == NONE -> RESET(ledger_next) :: else fi
        fi };
    MAY_DIE;
    atomic {                                                          /* M9 */
        if
        :: was_member && job == SHARED ->
#ifndef NO_LEVEL
            if :: ledger_next != next || unsent -> STOP :: else fi;
#endif
#ifndef KEEP_ROWS
            next = NONE; owner = NONE;
#endif
            job = ALONE; job_next = ledger_next
        :: else
        fi };
    MAY_DIE;
    atomic {                                                          /* T7 */
        if :: producer != LONE -> STOP :: else fi;
        if :: !staged -> send(0, ledger_next, LONE) :: else fi;
        was_member = false };
batch:
    MAY_DIE;
    atomic {                                                          /* S1 */
        if
        :: staged
        :: !staged && ledger_next < R -> staged = true; if :: staged_bad = true :: true fi
        :: !staged -> killed = false; goto ended
        fi };
    MAY_DIE;
    atomic {                                                          /* D1, D3 */
        if
        :: job == ALONE && job_next == ledger_next + 1
        :: job == EMPTY || (job == ALONE && job_next == ledger_next) ->
            assert((refused & ~letters) == 0);
            write(ledger_next, staged_bad); job = ALONE; job_next = ledger_next + 1
        :: else -> STOP
        fi };
    MAY_DIE;
    atomic {                                                          /* T1 */
        if :: producer != LONE -> STOP :: else fi;
        if :: group == ledger_next -> send(staged_bad << ledger_next, ledger_next + 1, LONE) :: else fi };
    MAY_DIE;
    atomic { ledger_next++; staged = false; staged_bad = false; goto batch };
ended:
    atomic { running = running & ~BIT(LONE); goto end }
}
#endif

/* shared_offset_begin. Leaves `at` at NONE if the partition has its row. */
inline choose() {
    if
    :: next != NONE
    :: next == NONE && job == ALONE ->
#ifndef NO_SETTLED
        if
        :: seen_mark == LONE && seen == job_next
#ifdef ANY_MARK
        :: seen_mark < LONE
#else
        :: seen_mark < LONE && seen >= job_next
#endif
        :: else -> STOP
        fi;
#endif
        at = job_next
    :: next == NONE && job != ALONE ->
        if
        :: seen_mark == LONE -> at = seen
#ifndef NO_OTHER
        :: seen_mark < LONE -> STOP
#endif
        :: else -> RESET(at)
        fi
    fi
}

inline put() {
    if :: at != NONE -> next = at; owner = NONE :: else fi;
#ifndef NO_WORD
    job = SHARED;
#endif
    at = NONE; seen = 0; seen_mark = 0
}

proctype member(byte me) {
    byte seen, seen_mark, at = NONE, sent;
    bool bad;

end:
    START(me);
    atomic {
        if
        :: HAS_LEDGER(me) && staged && mark == LONE -> STOP           /* it must be finished alone */
        :: else -> if :: HAS_LEDGER(me) -> staged = false; staged_bad = false; was_member = true :: else fi
        fi };
    if                                                                /* M8 */
    :: next != NONE
    :: next == NONE ->
#ifdef KAFKA_LAST
        atomic { if :: mark < LONE -> STOP :: else fi };
#endif
        atomic { seen = group; seen_mark = mark };
#ifdef NO_LOCK
        atomic { choose() };
        atomic { put() }
#else
        atomic { choose(); put() }
#endif
    fi;
    MAY_DIE;
    atomic { producer = me; sent = group; if :: mark == LONE -> mark = me :: else fi };       /* G2, G3 */
    MAY_DIE;
    atomic { if :: next == NONE -> goto ended :: else -> owner = me; at = next fi };          /* M2 */
    MAY_DIE;
    atomic {                                                          /* G4 */
        if :: producer != me -> goto ended :: else fi;
        assert((refused & ~letters & ~unsent) == 0 || job != SHARED);
        if :: sent > at -> sent = at :: else fi;
        send(0, sent, me) };
follow:
    MAY_DIE;
    atomic {                                                          /* M4 */
        if :: producer != me -> goto ended :: else fi;
        send(unsent & (BIT(at) - BIT(sent)), at, me); sent = at };
    MAY_DIE;
    atomic { if :: owner == me && next == at -> unsent = 0 :: else -> goto ended fi };        /* M5 */
    atomic {                                                          /* M1, M3 */
        if
        :: at < R && owner == me && next == at ->
            if :: bad = true :: true fi;
            write(at, bad); unsent = unsent | (bad << at); bad = false; at++; next = at; goto follow
        :: killed = false
        fi };
ended:
    atomic { running = running & ~BIT(me); seen = 0; seen_mark = 0; at = NONE; sent = 0; goto end }
}

init {
    atomic { run member(0); run member(1) };
#ifdef OTHER
end:
    atomic { running == 0 -> replaced = true; job = EMPTY; next = NONE; owner = NONE; unsent = 0; refused = 0 }
#endif
}
