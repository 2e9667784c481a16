/* retries.pml: a job that fills only a database retries records that it has set aside, while its ledger gets lost or old.
 *
 * The input has R records. A batch reads one, and writes its row or sets it aside. A batch is one step here: database.pml
 * has the inside. A person may want any record of the error topic retried, and the retry may set it aside again. The person
 * also backs the ledger up, puts the backup in place, loses the ledger, and goes back with a restored database.
 * Promises: no row twice. A record without a row is read again, or can be retried, or the ledger says that it isn't sure.
 * Removing a step: -DNO_RETRIED (the job's row doesn't tell of retries)  -DNO_REREAD (nor of batches that were read again)
 *   -DFOUND_IS_VOID (what the lost ledger has set aside counts as read again) */
#define R 2
#define B 5                                   /* batches; a set of them is a bit for each */
#ifndef FAULTS
#define FAULTS 2
#endif

typedef Ledger { byte batch, next, retried, reread, unsure, voids, wanted, done, lost_done };
typedef Database { byte batch, next, retried, reread, rows };
Ledger ledger, backup, none;
Database db, dump;
byte aside[B + 1];                            /* the error topic: the record that this batch has set aside; 0 = none */
byte last, faults, b, r;                      /* last: the highest batch that anything tells of */
bool found;

#define BIT(n) (1 << (n))
#define UP_TO(n) ((2 << (n)) - 1)
#define MAX(x, y) ((x) > (y) -> (x) : (y))
#define MAY_RETRY(n) (aside[n] != 0 && ((ledger.voids | ledger.done) & BIT(n)) == 0)
#define COPY_LEDGER(a, c) a.batch = c.batch; a.next = c.next; a.retried = c.retried; a.reread = c.reread; \
    a.unsure = c.unsure; a.voids = c.voids; a.wanted = c.wanted; a.done = c.done; a.lost_done = c.lost_done
#define COPY_DATABASE(a, c) a.batch = c.batch; a.next = c.next; a.retried = c.retried; a.reread = c.reread; a.rows = c.rows

inline write(record) {
    last++;
    if
    :: assert((db.rows & BIT(record)) == 0); db.rows = db.rows | BIT(record)
    :: aside[last] = record
    fi;
    ledger.batch = last; db.batch = last; db.next = ledger.next; db.retried = ledger.retried; db.reread = ledger.reread
}

inline go_on_behind_database() {
    if
    :: last > db.batch -> ledger.voids = ledger.voids | (UP_TO(last) & ~UP_TO(db.batch)); ledger.reread = last
    :: else
    fi;
    ledger.wanted = ledger.wanted & ~ledger.voids; ledger.batch = last; ledger.next = db.next
}

inline catch_up() {
    found = false;
#ifndef NO_RETRIED
    found = db.retried > ledger.batch;
#endif
#ifndef NO_REREAD
    found = found || db.reread > ledger.reread;
#endif
    if
    :: found -> ledger.unsure = MAX(ledger.unsure, MAX(db.retried - 1, db.reread));
           ledger.reread = MAX(ledger.reread, ledger.unsure); ledger.wanted = ledger.wanted & ~UP_TO(ledger.unsure)
    :: else
    fi;
#ifdef FOUND_IS_VOID
    ledger.voids = ledger.voids | (UP_TO(last) & ~UP_TO(ledger.batch));
#endif
    ledger.retried = MAX(ledger.retried, db.retried); ledger.lost_done = 0; found = false;
    go_on_behind_database()
}

active proctype job() {
end:
    do
    :: atomic { last < B && ledger.next < R -> ledger.next++; write(ledger.next) }
    :: atomic { select (b : 1 .. B);
           if
           :: MAY_RETRY(b) && b > ledger.unsure -> ledger.wanted = ledger.wanted | BIT(b)
           :: last < B && (ledger.wanted & BIT(b)) != 0 ->
                  ledger.wanted = ledger.wanted & ~BIT(b); ledger.done = ledger.done | BIT(b);
                  ledger.lost_done = ledger.lost_done | BIT(b); ledger.retried = last + 1; write(aside[b])
           :: else
           fi; b = 0 }
    :: atomic { faults < FAULTS -> COPY_LEDGER(backup, ledger) }
    :: atomic { faults == 0 -> COPY_DATABASE(dump, db); ledger.lost_done = 0 }
    :: atomic { faults < FAULTS && backup.batch < db.batch -> faults++; COPY_LEDGER(ledger, backup); catch_up() }
    :: atomic { faults < FAULTS && db.batch > 0 -> faults++; COPY_LEDGER(ledger, none); catch_up() }
    :: atomic { faults == 0 && dump.batch < db.batch ->       /* lost_done: retried by batches that the dump lacks */
           faults++; COPY_DATABASE(db, dump); COPY_LEDGER(backup, none);
           ledger.done = ledger.done & ~ledger.lost_done; go_on_behind_database() }
    :: atomic { for (r : 1 .. R) {
               found = r > ledger.next || (db.rows & BIT(r)) != 0;
               for (b : 1 .. B) { found = found || (aside[b] == r && MAY_RETRY(b)) };
               assert(found) };
           found = false; r = 0; b = 0 }
    od
}
