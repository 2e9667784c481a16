/* What compare and repair ask a server about itself and its tables. These calls read only the
 * catalog, and wait for no lock. Main thread. */
#ifndef RELATION_H
#define RELATION_H

#include "postgres/postgres.h"
#include "recover/compare/comparison.h"

enum { SERVER_TEXT_SIZE = 256 };

struct server_facts {
    char database[SERVER_TEXT_SIZE];
    char identity[SERVER_TEXT_SIZE]; /* the same only for the same database of the same server */
    char probe[SERVER_TEXT_SIZE];    /* the same for two servers that give texts the same hashes */
    char name[SERVER_TEXT_SIZE];     /* for people */
    bool is_standby;
    bool is_replica;      /* of MySQL, or it is read-only. Nothing tells how far it has got */
    bool has_active_slot; /* a logical one, of this database */
    int64_t now_ms;       /* its clock */
    int64_t lsn;          /* the end of its log; of a standby, how far it has replayed */
    int64_t replay_ms;    /* of a standby: when the last transaction there has committed */
    uint32_t next_xid;    /* above each finished transaction's, without its epoch */
    char job_tables[SERVER_TEXT_SIZE]; /* the catalog's rows for oncesink_job; "" = it has none */
};

MUST_CHECK bool server_facts_ask(struct postgres *postgres, struct server_facts *server_out,
                                 struct err *err);

/* It is the copy's database, on the same server or on a standby. */
bool server_is_copy(const struct server_facts *server, const struct server_facts *copy);

/* Ids wrap around, and a frozen row keeps its xmin. So one beyond `next_xid` counts as very old. */
bool xid_is_newer(const struct server_facts *server, uint32_t xid, uint32_t than);

void relation_deinit(struct relation *relation); /* accepts zero */

/* Fills a zero relation for each name, with one query. `names`: as PostgreSQL reads them. */
MUST_CHECK bool relations_ask(struct postgres *postgres, char *const *names, size_t count,
                              struct relation *relations_out, struct err *err);

/* All names are without quotes. */
struct other_tables {
    struct strlist schemas, names; /* an item in both for each table */
    struct strlist *ordinary;      /* those that aren't partitioned, as SCHEMA.TABLE */
};

void other_tables_deinit(struct other_tables *others); /* leaves `ordinary` alone */

/* Adds each user's table, unless it is among `ids`, or is a partition or the root of one that is.
 * `ids`: a list with commas. */
MUST_CHECK bool relations_list_others(struct postgres *postgres, const char *ids,
                                      struct other_tables *others, struct err *err);

#endif
