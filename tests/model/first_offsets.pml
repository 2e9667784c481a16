/* I6, another group's offsets: two members begin a shared job that has no database. Each has one
 * partition (sharing.pml has the rebalances), and may be killed before any step.
 *
 *   -DOWN      a member commits the first offset only of its own partition
 *   -DNOREAD   it doesn't read the job's group again after init_transactions
 *   -DNOFENCE  each member uses its own transactional.id
 */
#define NONE  255
#define FIRST 1 /* the other group's offset; the logs start at 0 */
#define END   3
#define IS_NEW (group[0] == NONE && group[1] == NONE)

byte group[2] = NONE;
byte wanted[2] = FIRST; /* the next record that the output lacks */
byte epoch;
byte kills;

#define MAY_DIE if :: atomic { kills < 2 -> kills++ }; goto start :: skip fi

active [2] proctype member()
{
    byte mine, next;

start:
    if :: IS_NEW :: else -> goto claim fi;
fence:
    atomic { epoch = _pid + 1; mine = epoch };
    MAY_DIE;
#ifndef NOREAD
    if :: IS_NEW :: else -> goto claim fi;
#endif
    MAY_DIE;
    atomic {
#ifndef NOFENCE
        if :: mine != epoch -> goto fence :: else fi;
#endif
        group[_pid] = FIRST;
#ifndef OWN
        group[1 - _pid] = FIRST
#endif
    };
claim:
    MAY_DIE;
    next = (group[_pid] == NONE -> 0 : group[_pid]);
    group[_pid] = next;
    do
    :: next < END ->
        atomic { assert(next == wanted[_pid]); next++; wanted[_pid] = next; group[_pid] = next };
        MAY_DIE
    :: else -> break
    od
}
