/* sharing.pml: several processes (members) share a job's input partitions through Kafka's group coordinator; delivery mode
 * `transactional`. Who is given a dead or paused member's partition goes on behind what that member committed.
 *
 * N members, 2 input partitions of R records, one output record each. Each member has a transactional.id of its own. A batch is the next
 * record of one partition or of both, in one transaction: the records, the offsets with the mark, EndTxn.
 *
 * Transaction coordinator, per transactional.id x: state st, records of the open transaction opn, offsets pending in it pd. EndTxn answers
 * after PREP; the markers follow as a step of their own. cur[x]: the process of that id holds the current epoch. The outputs' leaders,
 * sequences and late Produce requests are in transactional.pml: here a Produce is taken when its epoch is the current one.
 * Group coordinator: own; in[m]: m is a member; tok[m]: what m took for (member id, generation) after the last rebalance is still so.
 * A rebalance comes at any time: a dead member's session ends; a living one's may too (PAUSES: the process stood still, and goes on
 * afterwards as if nothing had happened); a partition is asked back from a living member (MOVES).
 * Offsets of the group: off (next record); who wrote the mark; rel: the mark says that its writer has given the partition up.
 *
 * Promise 1: no record is committed twice, and none before an earlier one of its partition (assertions in `decide`).
 * Promise 2: when nothing can move any more, all records are there and no transaction holds up the outputs' readers (`reader`). No
 *            transaction ever waits for its time-out, unless -DEXPIRES.
 *
 * Rules, each taken away by its flag (src/protocol/README.md has them in words):
 *   G2 -DNO_FENCE       who takes over doesn't end the last owner's transaction   -DFENCE_UNSTABLE: only when offsets are pending
 *      -DFENCE_HASTY    sends InitProducerId, but doesn't wait until it has succeeded
 *      -DOLD_PRODUCER   who takes over from a copy of its own ledger (-DTWIN) keeps the producer that it has
 *   G3 -DNO_STABLE      who takes over doesn't wait for pending offsets           -DREAD_FIRST: reads the offsets, then does G2
 *   G4 -DNO_CLAIM       who takes over writes no mark before its first batch      -DTXN_CLAIM: writes it in a transaction
 *      -DCLAIM_ANYBODY  the mark is written without member id and generation
 *      -DCLAIM_ONCE     a new producer's first batch begins without it where the mark is ours already
 *   G5 -DNO_REJOIN      stays in the group though the mark (an ordinary OffsetCommit) had no clean answer
 *   G6 -DANYBODY        takes no rule away, but Kafka's check: as built, a batch's offsets have no member id and generation
 *   G7 -DKEEP_PLACE     after trouble a member goes on from its own memory, not from the group's offsets
 *   G8 -DNO_RELEASE     who gives a partition up doesn't say so in the mark (-DCHECK_ALIVE: is a living member fenced for nothing?)
 *   T2 -DNO_TAINT       an unclean answer doesn't replace the producer
 * Faults: -DCRASHES -DPAUSES -DMOVES -DGHOSTS=n (late copies of EndTxn, TxnOffsetCommit, OffsetCommit, a taker's InitProducerId; one
 *         at a time), -DSTATIC (a process that starts again takes its membership back at once),
 *         -DNO_RESTART, -DLOSE_MARK, -DBOTH (member 0 begins with both),
 *         -DTWIN (member 1 starts with a copy of member 0's ledger: both have one transactional.id, and one place in the group. Who
 *         joins takes that place, and the other one ends when it notices. With N=2 and CRASHES=0.) */
#ifndef N
#define N 2
#endif
#ifndef R
#define R 2
#endif
#ifndef CRASHES
#define CRASHES 1
#endif
#ifndef PAUSES
#define PAUSES 1
#endif
#ifndef MOVES
#define MOVES 0
#endif
#ifndef GHOSTS
#define GHOSTS 0
#endif
#define NOBODY N
#define IDLE 0
#define OPEN 1
#define PREP_C 2
#define PREP_A 3
#define ALL ((1 << (2*R)) - 1)
#define BIT(p, r) (1 << ((p)*R + (r)))
#define BELOW(p, r) (((1 << (r)) - 1) << ((p)*R))     /* the records of p before r */
#define PEND(d, p) (((d) >> (2*(p))) & 3)             /* offsets in one byte: 0 none, else offset + 1 */
#define REL 16                                        /* and: given up */
#define NONE 0
#define ENDC 1                                        /* kinds of late copies */
#define TOC 2
#define INIT 3
#define PLAIN 4                                       /* an ordinary OffsetCommit, without a transaction */
#ifndef LATES
#define LATES 30                                      /* which kinds can be late: 2 ENDC + 4 TOC + 8 INIT + 16 PLAIN */
#endif

bool in[N], tok[N], lost[N], down[N];                 /* lost: thrown out, and hasn't noticed; down: no heartbeats come */
byte own[2]; bool rvk[2];                             /* rvk: the owner is asked to give it up */
byte off[2], who[2]; bool rel[2];
bool cur[N], early[N]; byte st[N], opn[N], pd[N];
byte vis;                                             /* records whose commit is decided */
byte crashes, pauses, moves, ghosts, up = N; bool forgot;
byte gk, gx, gd; bool gcur, gtok;                     /* the late copy: kind, whose, offsets; epoch and token are still current */

#if N > 2
#define STABLE(p) (PEND(pd[0], p) == 0 && PEND(pd[1], p) == 0 && PEND(pd[2], p) == 0)
#define OTHER(m) (in[((m)+1)%N] || in[((m)+2)%N])
#define HELD (opn[0] != 0 || opn[1] != 0 || opn[2] != 0)
#else
#define STABLE(p) (PEND(pd[0], p) == 0 && PEND(pd[1], p) == 0)
#define OTHER(m) (in[((m)+1)%N])
#define HELD (opn[0] != 0 || opn[1] != 0)
#endif
#define DONE (off[0] == R && off[1] == R)
#define LATE(kind) (ghosts < GHOSTS && gk == NONE && ((LATES >> (kind)) & 1))

inline leave(kind, x, d) { ghosts++; gk = kind; gx = x; gcur = cur[x]; gtok = tok[x]; gd = d }
inline decide(x) {                                    /* EndTxn(commit) is logged: the markers will follow, whatever happens */
    assert((vis & opn[x]) == 0);                      /* twice */
    assert(!early[x]);                                /* out of order, or a hole */
    vis = vis | opn[x]; opn[x] = 0; early[x] = 0; st[x] = PREP_C
}
inline bump(x) {                                      /* InitProducerId; the caller sees to it that no markers are under way */
    if :: st[x] == OPEN -> opn[x] = 0; early[x] = 0; st[x] = PREP_A :: else fi;
    cur[x] = 0; if :: gx == x -> gcur = 0 :: else fi
}
inline plain(x, d) {                                  /* of one partition; member and generation are good */
    if
    :: PEND(d, 0) != 0 -> off[0] = PEND(d, 0) - 1; who[0] = x; rel[0] = ((d & REL) != 0)
    :: else -> off[1] = PEND(d, 1) - 1; who[1] = x; rel[1] = ((d & REL) != 0)
    fi
}
inline newgen() {                                     /* a rebalance has ended; partitions without an owner are given to any member */
    tok[0] = 0; tok[1] = 0; tok[N-1] = 0; gtok = 0;
    k = 0;
    do
    :: k < 2 ->
        if
        :: own[k] == NOBODY && in[0] -> own[k] = 0
        :: own[k] == NOBODY && in[1] -> own[k] = 1
#if N > 2
        :: own[k] == NOBODY && in[2] -> own[k] = 2
#endif
        :: else
        fi; k++
    :: else -> break
    od; k = 0
}
inline throw_out(m) {
    in[m] = 0; lost[m] = 1;
    if :: own[0] == m -> own[0] = NOBODY; rvk[0] = 0 :: else fi;
    if :: own[1] == m -> own[1] = NOBODY; rvk[1] = 0 :: else fi;
    newgen()
}
inline markers(x) {
    if :: st[x] == PREP_C && PEND(pd[x], 0) != 0 -> off[0] = PEND(pd[x], 0) - 1; who[0] = x; rel[0] = 0 :: else fi;
    if :: st[x] == PREP_C && PEND(pd[x], 1) != 0 -> off[1] = PEND(pd[x], 1) - 1; who[1] = x; rel[1] = 0 :: else fi;
    pd[x] = 0; st[x] = IDLE
}

active proctype broker() {
    byte k;
end:
    do
    :: atomic { st[0] >= PREP_C -> markers(0) }
    :: atomic { st[1] >= PREP_C -> markers(1) }
#if N > 2
    :: atomic { st[2] >= PREP_C -> markers(2) }
#endif
#ifdef EXPIRES                                        /* transaction.timeout.ms of a dead member */
    :: atomic { st[0] == OPEN && down[0] -> bump(0) }
    :: atomic { st[1] == OPEN && down[1] -> bump(1) }
#if N > 2
    :: atomic { st[2] == OPEN && down[2] -> bump(2) }
#endif
#endif
#if GHOSTS > 0
    :: atomic { gk != NONE && !(gk == INIT && st[gx] >= PREP_C) ->     /* it arrives; a run in which it never does is one that ends before */
        if
        :: gk == ENDC && gcur && st[gx] == OPEN -> decide(gx)
        :: gk == TOC && gcur && gtok && st[gx] == OPEN -> pd[gx] = gd
        :: gk == INIT -> bump(gx)
        :: gk == PLAIN && gtok -> plain(gx, gd)
        :: else
        fi; gk = NONE; gx = 0; gd = 0; gcur = 0; gtok = 0 }
#endif
    od
}

active proctype coordinator() {
    byte k;
end:
    do
    :: atomic { in[0] && (down[0] || pauses < PAUSES) -> if :: down[0] :: else -> pauses++ fi; throw_out(0) }
    :: atomic { in[1] && (down[1] || pauses < PAUSES) -> if :: down[1] :: else -> pauses++ fi; throw_out(1) }
#if N > 2
    :: atomic { in[2] && (down[2] || pauses < PAUSES) -> if :: down[2] :: else -> pauses++ fi; throw_out(2) }
#endif
#ifdef LOSE_MARK                                      /* the group's offsets keep their place, but not their text */
    :: atomic { !forgot -> forgot = 1; who[0] = NOBODY }
#endif
#if MOVES > 0
    :: atomic { moves < MOVES && own[0] != NOBODY && !rvk[0] && OTHER(own[0]) -> moves++; rvk[0] = 1; newgen() }
    :: atomic { moves < MOVES && own[1] != NOBODY && !rvk[1] && OTHER(own[1]) -> moves++; rvk[1] = 1; newgen() }
#endif
    od
}

inline told() {                                       /* the group's last event is served */
    tok[m] = 1; asg = (own[0] == m && !rvk[0] -> 1 : 0) + (own[1] == m && !rvk[1] -> 2 : 0)
}
#define DIE :: atomic { crashes < CRASHES -> crashes++ } goto dead
#define MEMBER (in[m] && !down[m])

proctype member(byte m) {
    byte asg, mine, b, d, k, w, nx[2]; bool taint, alone, claim;      /* asg: partitions as last told; mine: taken over */
#ifdef TWIN
    byte fresh;                                       /* partitions that were ours before the producer was made */
#endif
start:                                                /* a new producer: ends what the one before left open */
    if
    :: atomic { st[m] == OPEN -> bump(m) } goto start
#ifdef TWIN
    :: atomic { st[1-m] == OPEN -> bump(1-m) } goto start
    :: atomic { st[m] == IDLE && st[1-m] == IDLE -> bump(1-m); fresh = asg;
#else
    :: atomic { st[m] == IDLE ->
#endif
        bump(m); cur[m] = 1; taint = 0;
        if :: alone -> alone = 0 :: else -> mine = 0; nx[0] = 0; nx[1] = 0 fi } goto idle
    DIE
    fi;
idle:                                                 /* between batches: the group's events, then work */
    if
#ifdef TWIN
    :: atomic { lost[m] -> lost[m] = 0; mine = 0; fresh = 0; in[m] = 1; in[1-m] = 0; own[0] = m; own[1] = m; newgen(); told() } goto idle
    :: !in[m] && !lost[m] -> goto fin
#else
    :: atomic { lost[m] -> lost[m] = 0; down[m] = 0; mine = 0; in[m] = 1; newgen(); told() } goto idle
#endif
#ifdef STATIC
    :: atomic { in[m] && down[m] -> down[m] = 0; told(); if :: gx == m -> gtok = 0 :: else fi } goto idle
#endif
    :: atomic { MEMBER && !tok[m] -> told() } goto idle
    :: atomic { (asg & 1) && !(mine & 1) -> k = 0 } goto take
    :: atomic { (asg & 2) && !(mine & 2) -> k = 1 } goto take
    :: atomic { MEMBER && tok[m] && own[0] == m && rvk[0] -> k = 0 } goto release
    :: atomic { MEMBER && tok[m] && own[1] == m && rvk[1] -> k = 1 } goto release
    :: atomic { (mine & 1) && nx[0] < R -> b = 1 } goto batch
    :: atomic { (mine & 2) && nx[1] < R -> b = 2 } goto batch
    :: atomic { mine == 3 && nx[0] < R && nx[1] < R -> b = 3 } goto batch
    :: DONE && st[m] == IDLE -> goto fin
    DIE
    fi;

take:                                                 /* partition k is new here */
#ifdef READ_FIRST
    nx[k] = off[k];
#endif
#ifndef NO_FENCE
    w = who[k];                                       /* read without waiting for pending offsets */
    if
    :: atomic { w == NOBODY || w == m || rel[k] }
#ifdef FENCE_UNSTABLE
    :: atomic { STABLE(k) }
#endif
#if defined(TWIN) && defined(OLD_PRODUCER)
    :: atomic { w == 1-m }
#elif defined(TWIN)
    :: atomic { w == 1-m && (fresh & (1 << k)) }
    :: atomic { w == 1-m && !(fresh & (1 << k)) -> w = 0; k = 0 } goto start
#else
    :: atomic { w != NOBODY && w != m && !rel[k] && st[w] < PREP_C -> bump(w);
#ifdef CHECK_ALIVE
        assert(down[w] || lost[w]);                   /* else a living member's batch is thrown away */
#endif
#if GHOSTS > 0
        if :: LATE(INIT) -> leave(INIT, w, 0) :: true fi
#endif
        }
#endif
#ifdef FENCE_HASTY
    :: atomic { w != NOBODY && w != m && !rel[k] && st[w] >= PREP_C }
#endif
    DIE
    fi;
#endif
    w = 0;
    if
#ifdef NO_STABLE
    :: atomic { true ->
#else
    :: atomic { STABLE(k) ->
#endif
#ifndef READ_FIRST
        nx[k] = off[k];
#endif
        d = (nx[k]+1) << (2*k);
        if
#ifdef CLAIM_ONCE
        :: who[k] == m && !rel[k] -> mine = mine | (1 << k); d = 0; k = 0; goto idle
#endif
#ifdef NO_CLAIM
        :: else -> mine = mine | (1 << k); d = 0; k = 0; goto idle
#elif defined(TXN_CLAIM)
        :: else -> claim = 1; b = 0; goto offsets
#else
        :: else
#endif
        fi }
    :: atomic { !tok[m] -> asg = asg & (3 - (1 << k)); k = 0 } goto idle      /* the group has news */
    DIE
    fi;
    if                                                /* the claim: an OffsetCommit of the same offset with our mark */
#ifdef CLAIM_ANYBODY
    :: atomic { plain(m, d); mine = mine | (1 << k); d = 0; k = 0 } goto idle
#endif
    :: atomic { tok[m] -> plain(m, d); mine = mine | (1 << k); d = 0; k = 0 } goto idle
    :: atomic { !tok[m] -> asg = asg & (3 - (1 << k)); d = 0; k = 0 } goto idle       /* refused: the group will tell */
#if GHOSTS > 0
    :: atomic { LATE(PLAIN) && tok[m] -> leave(PLAIN, m, d);               /* no clean answer */
#ifdef NO_REJOIN
        plain(m, d); mine = mine | (1 << k);
#else
        if :: plain(m, d) :: true fi; throw_out(m);
#endif
        d = 0; k = 0 } goto idle
    :: atomic { crashes < CRASHES && LATE(PLAIN) && tok[m] -> crashes++; leave(PLAIN, m, d) } goto dead
#endif
    DIE
    fi;

release:                                              /* partition k is asked back; no batch is under way */
    if
    :: atomic { st[m] == IDLE && tok[m] ->
#ifndef NO_RELEASE
        if
        :: who[k] == m -> d = ((off[k]+1) << (2*k)) + REL; plain(m, d);
#if GHOSTS > 0
            if :: LATE(PLAIN) -> leave(PLAIN, m, d) :: true fi;
#endif
            d = 0
        :: else
        fi;
#endif
        mine = mine & (3 - (1 << k)); own[k] = NOBODY; rvk[k] = 0; k = 0; newgen() } goto idle
    :: atomic { !tok[m] -> k = 0 } goto idle
    DIE
    fi;

batch:                                                /* its records, one by one */
    do
    :: atomic { k < 2 && (b & (1 << k)) && st[m] < PREP_C ->
        if
        :: !cur[m] -> goto broken
        :: else -> st[m] = OPEN; opn[m] = opn[m] | BIT(k, nx[k]);
            if :: (BELOW(k, nx[k]) & (255 - (vis | opn[m]))) != 0 -> early[m] = 1 :: else fi;
            d = d + ((nx[k]+2) << (2*k)); k++; if :: k < 2 && !(b & (1 << k)) -> k++ :: else fi
        fi }
    :: atomic { k < 2 && !(b & (1 << k)) -> k++ }
    :: atomic { k == 2 -> k = 0; break }
    DIE
    od;
offsets:                                              /* TxnOffsetCommit */
    if
    :: atomic { st[m] < PREP_C ->
        if
        :: !cur[m] -> goto broken
#ifdef ANYBODY
        :: cur[m] -> st[m] = OPEN; pd[m] = d
#else
        :: cur[m] && !tok[m] -> goto broken           /* not a member, or of an old generation */
        :: cur[m] && in[m] -> st[m] = OPEN; pd[m] = d /* the library has the new generation, though its event isn't served yet */
#endif
        fi;
#if GHOSTS > 0
        if :: LATE(TOC) -> leave(TOC, m, d); taint = 1 :: true fi
#endif
        }
    DIE
    fi;
    if                                                /* EndTxn(commit) */
    :: atomic { !cur[m] || st[m] == IDLE } goto broken                    /* IDLE: a late copy was quicker */
    :: atomic { cur[m] && st[m] == OPEN -> decide(m);
#if GHOSTS > 0
        if :: LATE(ENDC) -> leave(ENDC, m, 0); taint = 1 :: true fi
#endif
        }
#if GHOSTS > 0
    :: atomic { LATE(ENDC) && cur[m] -> leave(ENDC, m, 0) } goto broken   /* no answer at all, and it may still arrive */
#endif
    DIE
    fi;
    atomic {
        if
        :: claim -> mine = mine | (1 << k); claim = 0
        :: else -> if :: b & 1 -> nx[0]++ :: else fi; if :: b & 2 -> nx[1]++ :: else fi
        fi; k = 0; b = 0; d = 0;
#ifndef NO_TAINT
        if
        :: taint ->
#ifdef KEEP_PLACE
            alone = 1;
#endif
            goto start
        :: else
        fi
#endif
        taint = 0
    }
    goto idle;

broken:                                               /* refused, fenced or unknown: a new producer, and the partitions as if they were new */
    atomic { k = 0; b = 0; d = 0; claim = 0; taint = 0;
#ifdef KEEP_PLACE
        alone = 1
#endif
    } goto start;
dead:
    atomic { asg = 0; mine = 0; b = 0; d = 0; k = 0; w = 0; nx[0] = 0; nx[1] = 0; taint = 0; alone = 0; claim = 0; down[m] = 1; tok[m] = 0;
        if
        :: up > 1 -> up--; goto end_dead              /* for ever */
#ifndef NO_RESTART
        :: true -> goto start
#endif
        fi }
fin:
    atomic { asg = 0; mine = 0; nx[0] = 0; nx[1] = 0 }
end_dead:
    skip
}

active proctype reader() {                            /* nothing moves any more */
    atomic { timeout -> assert(vis == ALL); assert(DONE); assert(!HELD) }
}

init {
    atomic {
        own[0] = 0; own[1] = 1; who[0] = NOBODY; who[1] = NOBODY; in[0] = 1; in[1] = 1; in[N-1] = 1;
#ifdef BOTH
        own[1] = 0;
#endif
#ifdef TWIN
        own[1] = 0; in[1] = 0; lost[1] = 1;
#endif
        run member(0); run member(1);
#if N > 2
        run member(2)
#endif
    }
}
