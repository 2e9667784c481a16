/* alone.pml: a transactional copy whose process runs alone. The Kafka group's offsets say where it goes on.
 *
 * After a start, and after any trouble: a new producer, init, the group's stable offset, and on from there. N records of one input
 * partition, one output record each. A transaction has 1 to R of them: each start cuts the records anew, and a batch may have several
 * transactions. Coordinator, epochs, markers, sequence numbers and late copies of requests ("ghosts") are those of transactional.pml, but
 * here a committed offset can be read only a step after its marker. A crash stands for every trouble: both end in a new producer.
 *
 * Promise 1: readers with read_committed see no record twice (`markers`), and have all of them when a process believes that it is done (`fin`).
 * Promise 2: no needless stop (`look`). A job goes on after an orderly end, and while nobody else has touched the group's offset.
 *
 * Rules, each taken away by its flag:
 *   A1 After a start and any trouble: a new producer, init, then the stable offset. Never the memory.
 *      -DREAD_FIRST   the offset is read before init             -DNO_STABLE   after it, but without waiting for pending offsets
 *      -DKEEP_PLACE   after trouble a process goes on from its memory
 *   A2 An unclean answer or an abort replaces the producer before the next transaction (T2, T3).
 *      -DNO_TAINT     an unclean answer doesn't                  -DABORT_KEEPS an abort doesn't
 *   A3 A transaction commits the offset behind its last acknowledged record. Marks are written in transactions only.
 *      -DBATCH_END    it commits the end of its batch            -DNO_ACKS     it is committed though a record has no answer
 *      -DPLAIN_MARK   an idle job renews its mark by an ordinary OffsetCommit
 *   A4 An offset counts only if its mark names this very offset, and the ledger isn't further.
 *      -DANY_OFFSET   an offset without a mark counts            -DNO_NAME     the mark doesn't name its offset
 *      -DBELOW        an offset below the ledger's counts
 *   A5 Else the outputs tell: committed records only, read after init.
 *      -DNO_OUTPUTS   the ledger alone decides                   -DREAD_ALL    aborted records are read, too
 *   A6 If they can't, the ledger's offset counts, unless the ledger says "something may be on its way". Then the job stops.
 *      -DNO_WORD      it doesn't say so                          -DLATE_WORD   that isn't synced before the first commit of a start
 *   A7 The mark of another ledger, or of an incarnation that this ledger never had, stops the start. The ledger knows an incarnation before
 *      that one's first mark.
 *      -DANY_OWNER    no mark stops it                           -DLATE_NAME   the incarnation isn't synced before its first mark
 *   A8 If the group has no valid mark, a transaction writes one before the first record.
 *      -DNO_FIRST     it doesn't
 *   A9 The ledger keeps the last transactional.id. If the setting has changed, a producer with the old id writes this process' mark. Only then
 *      the new id is stored and used.
 *      -DNO_END       the old id is left alone                   -DONLY_END    its producer is ended, but writes no mark
 * Faults: -DCRASHES=n -DEXPIRIES=n -DGHOSTS=n, of the kinds in -DLATES=mask: 1 Produce, 2 AddPartitionsToTxn, 4 AddOffsetsToTxn,
 *         8 TxnOffsetCommit, 16 EndTxn(commit), 32 EndTxn(abort), 64 InitProducerId, 128 OffsetCommit
 *         -DFORGETS=n: the group's offset is deleted   -DMOVES=n: somebody sets it; -DKEEPS_TEXT: and leaves the text beside it
 *         -DOLD_PAIR: somebody puts back an old offset with its text, while the ledger is up to date
 *         -DBLIND: the outputs can't tell (no headers; records deleted, or buried under those of others)
 *         -DOLD: a crash may take the diary back to its beginning; -DLOST: or the whole ledger
 *         -DTWO: a second process, with a new ledger or a copy made at any time; -DOTHER_ID: with another transactional.id
 *         -DNEW_ID: the transactional.id is changed after a crash   -DMARKED: the job has run before, and the group has its mark
 *         -DLATEST: who knows nothing begins at 0 or 1, as with auto.offset.reset=latest
 *         -DSTOPS: the job ends once while nothing is on its way */
#ifndef N
#define N 3
#endif
#ifndef R
#define R 2
#endif
#ifndef CRASHES
#define CRASHES 1
#endif
#ifndef EXPIRIES
#define EXPIRIES 0
#endif
#ifndef GHOSTS
#define GHOSTS 0
#endif
#ifndef LATES
#define LATES 127
#endif
#ifndef FORGETS
#define FORGETS 0
#endif
#ifndef MOVES
#define MOVES 0
#endif
#ifndef TRIES
#define TRIES 3                         /* how often a process goes on after it was fenced (T6) */
#endif
#if defined(OTHER_ID) || defined(NEW_ID)
#define IDS 2
#define STABLE (!oopen[0] && !oopen[1])
#define DECIDED (!PREP(0) && !PREP(1))
#else
#define IDS 1
#define STABLE (!oopen[0])
#define DECIDED (!PREP(0))
#endif
#define NONE 15
#ifdef LATEST
#define NEW NONE                        /* the diary of a new ledger */
#else
#define NEW 0
#endif
#define PROD 0                          /* requests */
#define ADDP 1
#define ADDO 2
#define TOC 3
#define ENDC 4
#define ENDA 5
#define INIT 6
#define PLAIN 7
#define EMPTY 0                         /* states of a transaction */
#define ONGOING 1
#define DONE_C 2
#define DONE_A 3
#define PREP_C 4
#define PREP_A 5
#define PREP(x) (cst[x] >= PREP_C)
#define LATE(k) (ghosts < GHOSTS && ((LATES >> (k)) & 1))

byte cst[IDS], cep[IDS]; bool inP[IDS], inO[IDS];                 /* coordinator, for each transactional.id */
byte lep[IDS], lseq[IDS], opn[IDS]; bool lopen[IDS], twice[IDS];  /* output's leader: epoch, next sequence, records of the open transaction */
byte oep[IDS], pend[IDS], pby[IDS], oopen[IDS];                   /* offsets: epoch, the pending one, its mark's writer; 1 open, 2 committed */
byte vis, sent;                                                   /* records that can be read; all that were ever written */
byte off = NONE, named = NONE, by;                                /* the group's offset; its mark names an offset and a writer */
byte diary[2]; bool busy[2];                                      /* the ledgers: next offset; "something may be on its way"; */
byte knows[2], last[2] = NONE;                                    /* writers of marks that they know; the last transactional.id */
byte me[2], writers; bool anew[2];                                /* incarnations that the same ledgers know are one writer; anew: the next isn't */
byte born = NONE, crashes, expiries, ghosts, forgets, moves;      /* born: where the job has begun */
bool gone, halted;                                                /* gone: nobody uses id 0 any more */
chan ghost = [GHOSTS+1] of { byte, byte, byte, byte, byte };      /* kind, id, epoch, record or offset, sequence or writer */

#ifdef ANY_OFFSET
#define VALID (off != NONE)
#elif defined(NO_NAME)
#define VALID (off != NONE && named != NONE)
#elif defined(BELOW)
#define VALID (off != NONE && named == off)
#else
#define VALID (off != NONE && named == off && (off >= diary[p] || diary[p] == NEW))
#endif

inline put(a, w) { off = a; named = a; by = w }
inline apply(x) { if :: oopen[x] == 2 && pend[x] != NONE -> put(pend[x], pby[x]) :: else fi; oopen[x] = 0; pend[x] = 0; pby[x] = 0 }
inline srv(x, k, e, a, s) {             /* a broker executes a request; bad: it refuses */
    bad = 0;
    if
    :: k == INIT ->
        if
        :: PREP(x) -> bad = 1
        :: cst[x] == ONGOING -> cep[x]++; cst[x] = PREP_A; bad = 1
        :: else -> cep[x]++; cst[x] = EMPTY
        fi
    :: k == PLAIN -> put(a, s)
    :: (k == ADDP || k == ADDO) && e == cep[x] && !PREP(x) ->
        if :: cst[x] != ONGOING -> cst[x] = ONGOING; inP[x] = 0; inO[x] = 0 :: else fi;
        if :: k == ADDP -> inP[x] = 1 :: else -> inO[x] = 1 fi
    :: (k == ENDC || k == ENDA) && e == cep[x] && cst[x] == ONGOING -> cst[x] = (k == ENDC -> PREP_C : PREP_A)
    :: e == cep[x] && ((k == ENDC && cst[x] == DONE_C) || (k == ENDA && cst[x] == DONE_A))
    :: k == PROD && e >= lep[x] && (lopen[x] || (e == cep[x] && cst[x] == ONGOING && inP[x])) ->
        if
        :: (e == lep[x] && s == lseq[x]) || (e > lep[x] && s == 0) ->
            lep[x] = e; lseq[x] = s+1; lopen[x] = 1; if :: opn[x] & (1 << a) -> twice[x] = 1 :: else fi; opn[x] = opn[x] | (1 << a);
#ifdef READ_ALL
            sent = sent | (1 << a)
#endif
        :: e == lep[x] && s < lseq[x]                             /* known: answered as success */
        :: else -> bad = 1
        fi
    :: k == TOC && e >= oep[x] && (oopen[x] == 1 || (e == cep[x] && cst[x] == ONGOING && inO[x])) ->
        if :: oopen[x] == 2 -> apply(x) :: else fi; oep[x] = e; oopen[x] = 1; pend[x] = a; pby[x] = s
    :: else -> bad = 1
    fi
}
inline markers(x) {                     /* one a step */
    if
    :: inP[x] -> inP[x] = 0;
        if :: cst[x] == PREP_C -> assert(!twice[x] && !(vis & opn[x])); vis = vis | opn[x] :: else fi;
        opn[x] = 0; twice[x] = 0; lopen[x] = 0; if :: cep[x] > lep[x] -> lep[x] = cep[x]; lseq[x] = 0 :: else fi
    :: inO[x] -> inO[x] = 0; if :: cep[x] > oep[x] -> oep[x] = cep[x] :: else fi;
        if :: oopen[x] == 2 -> apply(x) :: else fi;               /* in the markers' order */
        if :: cst[x] == PREP_C && oopen[x] -> oopen[x] = 2 :: else -> oopen[x] = 0; pend[x] = 0; pby[x] = 0 fi
    :: !inP[x] && !inO[x] -> cst[x] = (cst[x] == PREP_C -> DONE_C : DONE_A)
    fi
}

active proctype broker() {
    byte k, x, e, a, s; bool bad;
end:
    do
    :: atomic { PREP(0) -> markers(0) }
    :: atomic { oopen[0] == 2 -> apply(0) }
    :: atomic { cst[0] == ONGOING && (gone || expiries < EXPIRIES) -> if :: gone :: else -> expiries++ fi; cep[0]++; cst[0] = PREP_A }
#if IDS > 1
    :: atomic { PREP(1) -> markers(1) }
    :: atomic { oopen[1] == 2 -> apply(1) }
#endif
#if GHOSTS > 0
    :: atomic { ghost?k,x,e,a,s -> if :: srv(x, k, e, a, s) :: len(ghost) > 0 -> ghost!k,x,e,a,s fi; k = 0; x = 0; e = 0; a = 0; s = 0; bad = 0 }
#endif
#if FORGETS > 0
    :: atomic { forgets < FORGETS && off != NONE && STABLE -> forgets++; off = NONE; named = NONE; by = 0 }
#endif
#if MOVES > 0
    :: atomic { moves < MOVES -> moves++; if :: oopen[0] -> pend[0] = NONE :: else fi;        /* the later of two commits counts */
        if :: off = 0 :: off = 1 :: off = N fi;
#ifdef KEEPS_TEXT
        if :: off != named :: else -> named = NONE fi }
#else
        named = NONE }
#endif
#endif
#ifdef OLD_PAIR
    :: atomic { STABLE && DECIDED && off != NONE && off > 0 && diary[0] == off -> off = 0; named = 0 }
#endif
    od
}

inline leave(k, a, s) { ghosts++; ghost!k,x,ep,a,s }

inline look() {                         /* where to go on */
#ifndef ANY_OWNER
    if
    :: named != NONE && !(knows[p] & (1 << by)) ->
#if !defined(TWO) && !defined(LOST)
        assert(false);                  /* nobody else was there */
#endif
        goto stop
    :: else
    fi;
#endif
    if
    :: VALID -> nx = off
    :: else ->                          /* new, forgotten or moved */
        nx = diary[p];
#ifdef LATEST
        if :: nx == NONE -> if :: nx = 0 :: nx = 1 fi :: else fi;
#endif
#ifndef NO_FIRST
        first = 1;
#endif
#ifdef BLIND
#ifndef NO_WORD
        if :: busy[p] -> assert(!clean && forgets+moves > 0); goto stop :: else fi;
#endif
#elif !defined(NO_OUTPUTS)
        do :: (vis | sent) >> nx -> nx++ :: else -> break od;     /* behind the last one that the outputs have */
#endif
        diary[p] = nx
    fi
}

/* What a request carries: a record and its sequence number, or an offset and who writes its mark. */
inline fill() {
    if
    :: k == PROD -> a = i; s = sq
#ifdef BATCH_END
    :: k == TOC -> a = i + (!first && i < N); s = me[p]
#else
    :: k == TOC -> a = i; s = me[p]
#endif
    :: else
    fi
}

proctype job(byte p) {
    byte set, x, k, a, s, ep, sq, nx, i, tries; bool bad, unclean, first, keep, clean;  /* the settings' transactional.id, the one in use, a request */
    if
    :: atomic { p == 1 -> anew[1] = 1;                            /* a copy, or a new ledger */
        if :: diary[1] = diary[0]; busy[1] = busy[0]; knows[1] = knows[0]; last[1] = last[0]; anew[0] = 1 :: true fi }
    :: p == 0
    fi;
#ifdef OTHER_ID
    set = p;
#endif
start:
    atomic {
        if :: anew[p] -> anew[p] = 0; writers++; me[p] = writers; knows[p] = knows[p] | (1 << writers) :: else fi;
#ifdef NO_END
        x = set;
#else
        x = (last[p] == NONE -> set : last[p]);
#endif
#ifdef READ_FIRST
        look();
#endif
        k = INIT };
request:
    do
    :: atomic {                         /* One call of the client library. A late copy may stay behind: then the answer isn't clean. */
        !PREP(x) -> fill(); srv(x, k, ep, a, s); if :: LATE(k) -> leave(k, a, s); unclean = 1 :: true fi; a = 0; s = 0;
        if                              /* What comes next? */
        :: bad && k == INIT -> bad = 0
        :: bad && k != INIT -> goto fenced
        :: !bad && k == INIT -> ep = cep[x]; unclean = 0; last[p] = x; goto place
        :: !bad && (k == ADDP || k == PROD) ->
            if :: k == PROD -> sq++; i++ :: else -> k = PROD fi;
records:
            if
            :: i < N && i < nx+R
            :: i > nx -> k = ADDO;
#ifndef LATE_WORD
                busy[p] = 1; clean = 0  /* synced by now: the records haven't waited for that */
#endif
            :: crashes < CRASHES -> crashes++; k = ENDA           /* asked to stop, or a record failed */
#ifdef ABORT_KEEPS
            :: i < N && i < nx+R && LATE(PROD) -> leave(PROD, i, sq); k = ENDA
#endif
#ifdef NO_ACKS
            :: i < N && i < nx+R && LATE(PROD) -> leave(PROD, i, sq); sq++; i++; goto records
#endif
            fi
        :: !bad && k == ADDO -> k = TOC
        :: !bad && k == TOC -> k = ENDC
        :: !bad && k == ENDC -> goto committed
        :: !bad && k == ENDA -> goto aborted
        fi }
    :: atomic {                         /* Or the process dies, or gives up, in it. */
        k != INIT && crashes < CRASHES -> crashes++; if :: LATE(k) -> fill(); leave(k, a, s); a = 0; s = 0 :: true fi } goto dead
    od;
place:
#ifdef ONLY_END
    if :: x != set -> last[p] = set; goto again :: else fi;
#endif
#ifndef READ_FIRST
    atomic {
#ifndef NO_STABLE
        STABLE ->
#endif
        if :: keep -> keep = 0 :: else -> look() fi };
#endif
    if :: first || x != set -> i = nx; k = ADDO; goto request :: else fi;         /* only the mark */
work:
    atomic { if :: born == NONE -> born = nx :: else fi; if :: nx >= N -> goto fin :: else fi;
        i = nx; k = ADDP; goto request };
committed:
    if :: atomic { crashes < CRASHES -> crashes++ } goto dead :: true fi;
    atomic { nx = i; i = 0; diary[p] = nx;                        /* the diary: synced some time */
#ifdef LATE_WORD
        busy[p] = !first;
#endif
        first = 0 };
    if :: x != set -> last[p] = set; goto again :: else fi;       /* now the new id */
#ifdef PLAIN_MARK
    if :: atomic { STABLE && DECIDED -> srv(x, PLAIN, 0, nx, me[p]); if :: LATE(PLAIN) -> leave(PLAIN, nx, me[p]) :: true fi } :: true fi;
#endif
    if
#ifdef NO_TAINT
    :: unclean -> unclean = 0; goto work
#else
    :: unclean -> goto again
#endif
    :: !unclean -> goto work
#ifdef STOPS
    :: atomic { !unclean && !halted -> halted = 1; clean = 1; busy[p] = 0 } goto again        /* the diary is synced, and the word taken back */
#endif
    fi;
aborted:
#ifdef ABORT_KEEPS
    atomic { unclean = 0 } goto work;
#endif
    goto again;
fenced:
    if :: tries == TRIES -> goto stop :: else -> tries++ fi;
dead:
#ifdef KEEP_PLACE
    if :: keep = 1 :: true fi;
#endif
#ifdef OLD
    if :: busy[p] -> diary[p] = 0 :: true fi;                     /* it is synced together with the word */
#endif
#ifdef LATE_NAME
    if :: atomic { knows[p] = 0; anew[p] = 1 } :: true fi;
#endif
#ifdef LOST
    if :: atomic { diary[p] = NEW; busy[p] = 0; knows[p] = 0; last[p] = NONE; anew[p] = 1 } :: true fi;
#endif
#ifdef NEW_ID
    set = 1;
#ifdef NO_END
    gone = 1;                           /* only its time-out ends the old id's transaction */
#endif
#endif
again:
    atomic { x = 0; ep = 0; sq = 0; i = 0; bad = 0; unclean = 0; first = 0; if :: !keep -> nx = 0 :: else fi } goto start;
fin:
    atomic { DECIDED -> assert((vis | ((1 << born)-1)) == (1 << N)-1); busy[p] = 0 };        /* nothing is missing */
stop:
    skip
}

init {
    atomic {
#ifdef MARKED
        off = 0; named = 0; last[0] = 0;
#endif
        diary[0] = NEW; diary[1] = NEW; knows[0] = 1;
        run job(0);
#ifdef TWO
        run job(1)
#endif
    }
}
