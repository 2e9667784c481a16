/* repair.pml: `oncesink-recover compare` and `repair`, beside a source, Debezium and the job.
 *
 * A row is absent, or has the value A or B. The copy begins with any rows. The source has TXNS transactions: each inserts,
 * updates or deletes a row, and may give no event. Debezium sends the events in order, however late. An update leaves out a TOAST
 * value (unless -DTOAST=0), so the job stops if the copy lacks that row. `repair` may be killed, and is then run again.
 * Its steps: 1 the scan, 2 the first look, 3 the wait for Debezium, 4 the wait for the job, 5 the second look; then it writes.
 * -DUNIQUE: two rows, and the value has a unique index. -DREPEAT: Debezium goes back once. -DSTANDBY: `compare` reads a standby.
 * -DPAUSE: the connector pauses, so step 3 may end before it has sent anything. -DHEARTBEAT: it has the guide's heartbeat.
 * -DNO_DELETES: the source deletes no row. A transaction's number is its xid and its position in the log.
 * Promises, which -DCHECK adds up: 1, only a row that has drifted is reported; 2, no right row is deleted or overwritten;
 * 4, the job stops only at a row that is still wrong; 8, in the end only drifted rows differ, and none after an undisturbed run.
 * They leave out what repeated events do, and two rows that have swapped their unique values. -DSTRICT leaves out nothing.
 * Removing a step: -DNO_COPY_XMIN  -DNO_SOURCE_XMIN  -DVALUES (values instead of xmin)  -DSCAN_DECIDES (no second comparison)
 *   -DSOURCE_FIRST=2 or 5 (in that step, the source is read before the copy)  -DNO_DEBEZIUM_WAIT  -DNO_JOB_WAIT
 *   -DNO_REPLAY_WAIT=2 or 5 (in that step)  -DNO_LOCK  -DNO_COPY_CHECK, -DNO_SOURCE_CHECK (under the lock)
 *   -DREAD_LATER (the row is read after its xmin)  -DNO_RETRY (a refused row isn't tried again)  -DFROM_STANDBY (`repair`, too)
 *   -DANY_EVENT (an older event counts as proof)  -DSILENCE_PASSES (a silent heartbeat stops nothing)
 *   -DNO_TXID (xmin isn't compared with the events' txId)  -DANY_UPDATE (a unique column is updated without proof) */
#ifdef UNIQUE
#define K 2
#else
#define K 1
#endif
#ifndef TXNS
#define TXNS (4 - K)
#endif
#ifndef TOAST
#define TOAST 1
#endif
#ifndef CHECK
#define CHECK 15
#endif
#ifndef PAUSE
#define PAUSE 0
#endif
#ifndef SOURCE_FIRST
#define SOURCE_FIRST 0
#endif
#ifndef NO_REPLAY_WAIT
#define NO_REPLAY_WAIT 0
#endif

typedef Row { byte value, xmin };             /* both are 0 if the row is absent */
typedef Change { byte key, value; bool has_placeholder, is_silent };
Row source[K], standby[K], copy[K];
Change wal[TXNS + 1];                         /* by transaction, from 1 */
chan topic = [2 * TXNS] of { byte };
byte txns, sent, replayed, applied, newest;   /* positions in wal; newest: the highest that the job has applied */
byte awaited;                                 /* step 4: so many events of the topic are still to be written */
byte highest;                                 /* -DPAUSE: the highest txId that the topic has got */
byte last_silent[K];
bool drifted[K], is_wrong[K];                 /* drifted: ever; is_wrong: now, and no applied event has healed it */
bool ready, locked, stopped, repeated, disturbed;

#define PROMISE(bit, holds) assert(!(CHECK & bit) || (holds))
#define SET(row, v, x) row.value = v; row.xmin = (v -> x : 0)
#define OTHER(k) (K - 1 - (k))
#define COLLIDES(v, other) (K == 2 && v && v == other)
#define EACH_KEY for (k : 0 .. K - 1)
#ifdef STRICT
#define EXCUSED(when) false
#else
#define EXCUSED(when) (when)
#endif
#ifdef STANDBY
#define READ standby
#else
#define READ source
#endif

inline pick(v) { if :: v = 0 :: v = 1 :: v = 2 fi }

active proctype application() {
    byte k, v;
    atomic {
        EACH_KEY {
            if :: v = 0 :: v = k + 1 fi;
            SET(source[k], v, 99); SET(standby[k], v, 99);
            pick(v);
            if :: COLLIDES(v, copy[OTHER(k)].value) -> v = 0 :: else fi;
            SET(copy[k], v, 99);
            drifted[k] = (v != source[k].value); is_wrong[k] = drifted[k] };
        k = 0; v = 0; ready = true };
end:
    do
    :: atomic { txns < TXNS ->
           if :: k = 0 :: k = K - 1 fi;
           pick(v);
           if
           :: v == source[k].value || COLLIDES(v, source[OTHER(k)].value)
#ifdef NO_DELETES
           :: v == 0
#endif
           :: else ->
               txns++; wal[txns].key = k; wal[txns].value = v; wal[txns].has_placeholder = (TOAST && v && source[k].value);
               SET(source[k], v, txns); disturbed = true;
               if                             /* under the lock, a silent change is like one just before or after it */
               :: !locked -> wal[txns].is_silent = true; last_silent[k] = txns; drifted[k] = true; is_wrong[k] = true
               :: true
               fi
           fi;
           k = 0; v = 0 }
    od
}

active proctype debezium() {
end:
    do
    :: d_step { sent < txns -> sent++; if :: !wal[sent].is_silent -> topic!sent; highest = (PAUSE -> sent : 0) :: else fi }
#ifdef REPEAT
    :: atomic { !repeated && sent > 0 -> repeated = true; sent--; do :: sent > 0 -> sent-- :: break od }
#endif
#ifdef STANDBY
    :: d_step { replayed < txns -> replayed++; SET(standby[wal[replayed].key], wal[replayed].value, replayed) }
#endif
    od
}

#define EVENT wal[applied]
#define STOP_AT(k) PROMISE(4, is_wrong[k] || EXCUSED(applied <= newest)); stopped = true
active proctype job() {
end:
    do
    :: d_step { nempty(topic) && !locked && !stopped ->
           topic?applied; disturbed = true;
           if
           :: EVENT.has_placeholder && !copy[EVENT.key].value -> STOP_AT(EVENT.key)
           :: COLLIDES(EVENT.value, copy[OTHER(EVENT.key)].value) -> STOP_AT(OTHER(EVENT.key))
           :: else ->
               SET(copy[EVENT.key], EVENT.value, applied + (applied <= newest -> TXNS : 0));
               is_wrong[EVENT.key] = (applied < last_silent[EVENT.key]);
               if :: applied > newest -> newest = applied :: else fi;
               if :: awaited -> awaited-- :: else fi
           fi }
    od
}

#ifdef VALUES
#define VERSION(row) row.value
#else
#define VERSION(row) row.xmin
#endif
#ifdef NO_COPY_XMIN
#define COPY_IS_SAME true
#else
#define COPY_IS_SAME (VERSION(copy[k]) == in_copy[k])
#endif
#ifdef NO_SOURCE_XMIN
#define SOURCE_IS_SAME true
#else
#define SOURCE_IS_SAME (VERSION(READ[k]) == in_source[k])
#endif
#define MAY_DIE if :: !killed -> killed = true; goto dead :: true fi
#define IS_SWAP (COLLIDES(source[0].value, copy[K - 1].value) && COLLIDES(source[K - 1].value, copy[0].value))

/* Step 2 notes a row's xmin. Step 5 reads it again, with the value. */
inline read_copy(step) {
    d_step {
        EACH_KEY {
            if
            :: step == 2 -> in_copy[k] = VERSION(copy[k])
            :: else -> differs[k] = differs[k] && COPY_IS_SAME; seen[k] = seen[k] ^ copy[k].value
            fi };
        k = 0;
#ifdef STANDBY
        position = (step == NO_REPLAY_WAIT -> 0 : newest)
#endif
    }
}

inline read_source(step) {
    d_step { replayed >= position ->
        EACH_KEY {
            if
            :: step == 2 -> in_source[k] = VERSION(READ[k]); first_look = txns
            :: else -> differs[k] = differs[k] && SOURCE_IS_SAME; seen[k] = seen[k] ^ READ[k].value
            fi };
        k = 0; position = 0 }
}

inline read_both(step) {
    if
    :: step == SOURCE_FIRST -> read_source(step); read_copy(step)
    :: else -> read_copy(step); read_source(step)
    fi
}

#ifdef ANY_EVENT
#define IS_PROVED (highest > 0)
#else
#define IS_PROVED (highest > position)
#endif
#ifdef ANY_UPDATE
#define IS_HARMLESS (in_copy[k] && in_source[k])
#else
#define IS_HARMLESS (in_copy[k] && in_source[k] && K == 1)
#endif

/* Step 3, when the time is over. */
inline ask_for_proof() {
    if
    :: IS_PROVED
#ifdef HEARTBEAT
    :: sent >= position                       /* a heartbeat from beyond that position may have come */
#endif
    :: !IS_PROVED ->
#if defined(HEARTBEAT) && !defined(SILENCE_PASSES)
        position = 0; goto fin;               /* exit code 75 */
#endif
#ifndef NO_TXID
        EACH_KEY { is_newer = is_newer || (differs[k] && in_source[k] != 99 && in_source[k] > highest) };
        EACH_KEY { differs[k] = differs[k] && (!is_newer || IS_HARMLESS) };
#endif
        disturbed = true; is_newer = false; k = 0
    fi;
    position = 0
}

active proctype recover() {
    byte k, position, first_look, turn, value, in_copy[K], in_source[K], seen[K];     /* seen: 0 if both values are equal */
    bool differs[K], killed, is_same, is_newer;
    ready;
scan:
    atomic { disturbed = (READ[0].xmin != source[0].xmin);
        EACH_KEY { differs[k] = (copy[k].value != READ[k].value) }; k = 0 };
    if :: !differs[0] && !differs[K - 1] -> goto done :: else fi;
    read_both(2);
#if PAUSE
    position = txns;
    atomic { ask_for_proof() };
#elif !defined(NO_DEBEZIUM_WAIT)
    position = txns;
    atomic { sent >= position -> position = 0 };
#endif
#ifndef NO_JOB_WAIT
    awaited = len(topic);
    if :: awaited == 0 && !stopped :: stopped -> goto fin fi;             /* exit code 75 */
#endif
    read_both(5);
    d_step {
        EACH_KEY {
#ifndef SCAN_DECIDES
            differs[k] = differs[k] && seen[k];
#endif
            PROMISE(1, !differs[k] || drifted[k] || EXCUSED(repeated && !in_copy[k]));
            seen[k] = 0 };
        k = 0 };
#if defined(STANDBY) && !defined(FROM_STANDBY)
    goto fin;
#endif
#ifdef NO_RETRY
#define TURNS K
#else
#define TURNS (2 * K - 1)
#endif
    do                                        /* a piece is one row */
    :: atomic { turn < TURNS && !differs[turn % K] -> turn++ }
    :: atomic { turn < TURNS && differs[turn % K] -> k = turn % K; turn++; MAY_DIE;
#ifndef NO_LOCK
           locked = true;
#endif
#ifdef NO_COPY_CHECK
           is_same = true
#else
           is_same = COPY_IS_SAME
#endif
       };
       atomic {
#ifndef NO_SOURCE_CHECK
           is_same = is_same && SOURCE_IS_SAME;
#endif
           value = READ[k].value };
#ifdef READ_LATER
       value = READ[k].value;
#endif
       atomic {
           MAY_DIE;
           if
           :: is_same && !COLLIDES(value, copy[OTHER(k)].value) ->
               PROMISE(2, is_wrong[k] || EXCUSED(repeated && !copy[k].value));
               SET(copy[k], value, 98); is_wrong[k] = (last_silent[k] > first_look); differs[k] = false
           :: else
           fi;
           locked = false; is_same = false; value = 0; k = 0 }
    :: turn == TURNS -> break
    od;
done:
    atomic { disturbed = (disturbed || sent < txns || len(topic));
        EACH_KEY { PROMISE(8, disturbed || copy[k].value == source[k].value || EXCUSED(IS_SWAP)) }; k = 0 };
fin:
    atomic { EACH_KEY { in_copy[k] = 0; in_source[k] = 0; differs[k] = false }; k = 0; turn = 0; first_look = 0; killed = false };
end:
    atomic { sent == txns && empty(topic) && !stopped ->
        EACH_KEY { PROMISE(8, is_wrong[k] || copy[k].value == source[k].value) }; k = 0 };
    goto end;
dead:                                         /* before the lock, a kill leaves nothing; with it, PostgreSQL rolls back */
    atomic { locked = false; is_same = false; value = 0; turn = 0; first_look = 0;
        EACH_KEY { in_copy[k] = 0; in_source[k] = 0; differs[k] = false }; k = 0 };
    goto scan
}
