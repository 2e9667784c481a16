/* output.table.route and its list, as texts. table/target/routes.h says what they mean. Main
 * thread. */
#ifndef CONFIG_ROUTE_H
#define CONFIG_ROUTE_H

#include "config/config.h"

#define ROUTE_PLACE  "{route}" /* in output.table */
#define ROUTE_PATH   "$."      /* output.table.route begins so, */
#define ROUTE_HEADER "header:" /* … or so, */
#define ROUTE_SCHEMA "schema"  /* … or is this word */

/* What replaces {route} for a value: order_placed for "order.placed" or "OrderPlaced". NULL: the
 * value has a byte that no such name may have. The caller frees it. */
char *config_route_name(const char *value);

/* Cuts an entry of output.table.route.values down to its VALUE, and returns the name that replaces
 * {route}, as config_route_name does. */
char *config_route_cut(char *entry);

/* For config_finish. */
MUST_CHECK bool config_route_check(const struct config *config, struct err *err);

#endif
