/* What compare and repair ask a server about itself and its tables. These calls read only the
 * catalog, and wait for no lock. Main thread. */
#ifndef RELATION_H
#define RELATION_H

#include "postgres/postgres.h"
#include "compare/comparison.h"

enum { SERVER_TEXT_SIZE = 256 };

struct server_facts {
    char database[SERVER_TEXT_SIZE];
    char identity[SERVER_TEXT_SIZE]; /* the same only for the same database of the same server */
    char probe[SERVER_TEXT_SIZE];    /* the same for two servers that give texts the same hashes */
    bool is_standby;
    bool has_active_slot; /* a logical one, of this database */
    int64_t now_ms;       /* its clock */
    /* Of a standby: how far it has replayed, and when the last transaction there has committed. */
    int64_t replay_lsn, replay_ms;
};

MUST_CHECK bool server_facts_ask(struct postgres *postgres, struct server_facts *server_out,
                                 struct err *err);

void relation_deinit(struct relation *relation); /* accepts zero */

/* Fills a zero relation for each name, with one query. `names`: as PostgreSQL reads them. */
MUST_CHECK bool relations_ask(struct postgres *postgres, char *const *names, size_t count,
                              struct relation *relations_out, struct err *err);

/* All names are without quotes. */
struct other_tables {
    struct strlist schemas, names; /* an item in both for each table */
    struct strlist *ordinary; /* those that are neither partitioned nor unlogged, as SCHEMA.TABLE */
};

/* Adds each user's table, unless it is among `ids`, or is a partition or the root of one that is.
 * `ids`: a list with commas. */
MUST_CHECK bool relations_list_others(struct postgres *postgres, const char *ids,
                                      struct other_tables *others, struct err *err);

#endif
