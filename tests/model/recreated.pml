/* recreated.pml: the input topic of a copy is deleted and recreated. Kafka deletes the group's offset with it, but the
 * output keeps the old copies, whose headers name only a topic's name and an offset.
 *
 * One input partition. Lives follow each other, on one machine or (-DSHARED) on two. Between lives a ledger may be lost
 * (-DLOST) or replaced by its backup (-DBACKUP), and the group may forget its offset. A lone job then runs `rebuild` or
 * `reconcile`. -DDATABASE: PostgreSQL has the offset and the topic's id. A job that stops gets `forget`, on all machines.
 * A record is the same as its copy only if both are of the same topic. A check of the id and its commit are one step.
 *
 * Promise: no record of today's topic is skipped or copied twice.
 * Removing a part of I4, this topic's offset:
 *   -DNO_LEDGER_ID, -DNO_DATABASE_ID   the stored id isn't compared
 *   -DANY_COPY      the last copy isn't compared with the input      -DEND_ONLY   only with the input's end offset
 *   -DHIGHEST       the highest copy counts instead of the last      -DANY_GOODBYE  a goodbye doesn't compare the id */
#define K 2                                   /* records in a topic */
#define LIVES 4

typedef offset { byte id; byte next };        /* id 0 = there is none */
offset ledger[2], backup, database, last;     /* last.id: of which topic that copy is; no header tells */
byte topic = 1, size, copied, group;
bool marked;

#ifdef ANY_COPY
#define IS_ORIGINAL true
#elif defined(END_ONLY)
#define IS_ORIGINAL (last.next <= size)
#else
#define IS_ORIGINAL (last.id == topic)
#endif
#ifdef NO_LEDGER_ID
#define LEDGER_FITS true
#else
#define LEDGER_FITS (ledger[m].id == topic)
#endif
#ifdef NO_DATABASE_ID
#define DATABASE_FITS true
#else
#define DATABASE_FITS (database.id == topic)
#endif

inline put(to, an_id, a_next) { to.id = an_id; to.next = a_next }
inline commit() { marked = true; group = ledger[m].next }

inline copy() {
    assert(ledger[m].next == copied);
    copied++; ledger[m].next++; commit();
#ifdef DATABASE
    put(database, topic, copied)
#elif defined(HIGHEST)
    if :: copied >= last.next -> put(last, topic, copied) :: else fi
#else
    put(last, topic, copied)
#endif
}

/* A member's takeover, `rebuild` and `reconcile`: the offset comes from outside the ledger. */
inline follow() {
    if
    :: database.id != 0 -> if :: DATABASE_FITS -> put(ledger[m], topic, database.next) :: else -> goto stopped fi
    :: database.id == 0 && marked -> put(ledger[m], topic, group)
    :: !marked && last.id != 0 -> if :: IS_ORIGINAL -> put(ledger[m], topic, last.next) :: else -> goto stopped fi
    :: else -> put(ledger[m], topic, 0)
    fi
}

active proctype kafka() {
end: do
    :: atomic { size < K -> size++ }
    :: atomic { topic == 1 -> topic = 2; size = 0; copied = 0; marked = false; group = 0 }
    od
}

active proctype starts() {
    byte lives, m;
    bool is_stale;
    do
    :: lives == LIVES -> break
    :: lives < LIVES ->
        atomic {
            lives++; is_stale = false;
#ifdef SHARED
            if :: m = 0 :: m = 1 fi;
#endif
            if :: marked = false; group = 0 :: true fi;
            if
#ifdef LOST
            :: put(ledger[m], 0, 0)
#endif
#ifdef BACKUP
            :: put(backup, ledger[m].id, ledger[m].next)
            :: backup.id != 0 -> put(ledger[m], backup.id, backup.next); is_stale = true
#endif
            :: true
            fi;
#ifdef SHARED
            if :: ledger[m].id != 0 && !LEDGER_FITS -> goto stopped :: else fi;
            follow(); commit()
#else
            if :: ledger[m].id == 0 || is_stale -> follow() :: else fi
#endif
        }
        do
        :: atomic { LEDGER_FITS && ledger[m].next < size -> copy() }
        :: !LEDGER_FITS -> goto stopped
#if defined(SHARED) && defined(ANY_GOODBYE)
        :: atomic { commit(); goto dead }
#elif defined(SHARED)
        :: atomic { LEDGER_FITS -> commit(); goto dead }
#endif
        :: goto dead
        od;

stopped: atomic {                             /* `forget` */
            if :: ledger[1 - m].id != 0 -> put(ledger[1 - m], topic, 0) :: else fi;
            if :: database.id != 0 && database.id != topic -> put(database, topic, 0) :: else fi;
#ifdef SHARED
            /* A member with a new ledger may have begun the new topic, if nothing of the old one was copied. */
            if :: ledger[m].id != 0 && ledger[m].id != topic && copied > 0 -> put(ledger[m], topic, 0); goto dead :: else fi;
#endif
            put(ledger[m], topic, 0); commit()
        }
dead:   skip
    od
}
