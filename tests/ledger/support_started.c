#include "support_started.h"

#include "support_ledger.h"

struct ledger *ledger;

int started_setup(void **state)
{
    (void)state;
    place_make(&place);
    ledger = must_open(&place);
    must_start(ledger, "0000000a");
    return 0;
}

int started_teardown(void **state)
{
    (void)state;
    ledger_close(ledger);
    place_remove(&place);
    return 0;
}
