/* What a change event tells of its origin: Debezium's `source`, as typed values. A flattened event
 * (ExtractNewRecordState) has what add.fields has copied, such as `__table` or `__source_table`.
 * change_source() in change.h gives them. */
#ifndef CHANGE_SOURCE_H
#define CHANGE_SOURCE_H

#include "protocol/records.h"
#include "table/change/source_table.h"

enum change_snapshot {
    SNAPSHOT_NONE,
    SNAPSHOT_INCREMENTAL,
    SNAPSHOT_FIRST, /* a table's first row in a full snapshot */
    SNAPSHOT_LATER, /* any other row of one */
};

/* NULL or 0 = the record doesn't tell. The texts are valid as long as the change is, and needn't be
 * UTF-8. */
struct change_source {
    const char *prefix; /* the connector's topic.prefix */
    const char *db, *schema, *table;
    enum change_snapshot snapshot;
    int64_t time_ms;   /* when the source made the change */
    uint32_t xid;      /* PostgreSQL's txId, without its epoch */
    const char *file;  /* MySQL's binary log */
    int64_t server_id; /* MySQL's */
    struct log_position position;

    /* A flattened event has none of these. */
    struct bytes connector;
    struct bytes lsn_text; /* as it is written: not each connector's is a number */
    int64_t lsn;
    bool has_sequence;       /* PostgreSQL's */
    int64_t last_commit_lsn; /* the end of the transaction before; 0 in the connector's first */
};

#endif
