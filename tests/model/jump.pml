/* jump.pml: a person makes a stopped job jump to the offset TO (oncesink-recover skip --to).
 *
 * The input has R records, and a batch reads one. The job may stop after each step. The command may be killed after each
 * step, any number of times. Then it is repeated, or the job starts, or the ledger is lost or replaced by a backup.
 * Promises: no record arrives twice. Only records that the person has given up are missing. Once the command has ended
 *   well, none of these arrives and no start stops, unless a backup is restored.
 * The job: idempotent, or -DTRANSACTIONAL; -DDATABASE (it fills only a database)
 * Removing a step: -DNO_MARKS  -DNO_ROW  -DLEDGER_FIRST  -DIN_DOUBT (a batch may be in doubt)
 *   -DANY_LEDGER (the ledger may be outdated) */
#define R 4
#define TO 2

typedef Position { byte batch, next };
Position ledger, backup, mark, row;
byte until;                                   /* where the batch in doubt ends; 0 = there is none */
bool sent;                                    /* that batch has arrived */
byte arrived, given_up;                       /* a bit for each record */
bool jumped;                                  /* the command has ended well */

#define BELOW(n) ((1 << (n)) - 1)
#define COPY(a, b) a.batch = b.batch; a.next = b.next

#ifdef DATABASE
#define WITNESS row                           /* what rebuild and reconcile follow */
#else
#define WITNESS mark
#endif
#define OUTDATED (WITNESS.batch > ledger.batch + sent)
#ifdef TRANSACTIONAL
#define MOVED (mark.next != ledger.next)
#else
#define MOVED false
#endif

#ifdef IN_DOUBT
#define MAY_JUMP (!OUTDATED)
#elif defined(ANY_LEDGER)
#define MAY_JUMP (until == 0)
#else
#define MAY_JUMP (until == 0 && !OUTDATED)
#endif

#define MAY_DIE if :: goto end :: skip fi

inline jump() {
    given_up = given_up | (BELOW(TO) & ~BELOW(ledger.next));
#ifdef LEDGER_FIRST
    ledger.next = TO; MAY_DIE;
#endif
#ifndef NO_MARKS
    mark.batch = ledger.batch; mark.next = TO; MAY_DIE;
#endif
#ifndef NO_ROW
    row.next = (row.batch > 0 -> TO : row.next); MAY_DIE;
#endif
    ledger.next = TO; MAY_DIE
}

inline deliver() {
    assert((arrived & (1 << (until - 1))) == 0);
    assert(!jumped || until > TO);
    arrived = arrived | (1 << (until - 1));
    assert(((arrived | given_up) & BELOW(until)) == BELOW(until));
    mark.batch = ledger.batch + 1; mark.next = until; COPY(row, mark); sent = true
}

active proctype job() {
end:
    do
    :: until == 0 && !OUTDATED && !MOVED && ledger.next < R -> until = ledger.next + 1
    :: until > 0 && !sent -> deliver()
    :: sent -> ledger.batch++; ledger.next = until; until = 0; sent = false
    :: MAY_JUMP ->
           if
           :: ledger.next < TO -> jump()
           :: else
           fi;
           jumped = true
    :: until == 0 && !OUTDATED && MOVED -> assert(!jumped); COPY(mark, ledger)          /* exit 77, and reconcile */
    :: until == 0 && WITNESS.batch > 0 -> COPY(ledger, WITNESS); COPY(mark, ledger)     /* rebuild, or reconcile */
    :: until == 0 && given_up == 0 -> COPY(backup, ledger)
    :: until == 0 -> COPY(ledger, backup); jumped = false
    od
}
