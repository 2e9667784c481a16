/* A new, started ledger in `place`, for one test or a group of them. */
#ifndef SUPPORT_STARTED_H
#define SUPPORT_STARTED_H

extern struct ledger *ledger;

int started_setup(void **state);
int started_teardown(void **state);

#endif
