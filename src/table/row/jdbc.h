/* output.table.rules = jdbc: where the JDBC sinks of Kafka Connect write other rows than the
 * default rules do, the job follows the sinks. oncesink-jdbc(7) lists these cases. Some of them are
 * only a test of def->is_jdbc in the default rule. Main thread. */
#ifndef JDBC_H
#define JDBC_H

#include "table/row/row.h"

/* Sets def->is_jdbc, and gives the columns of the sinks' pk.mode = kafka their sources. */
void jdbc_define(struct table_def *def, const struct table_settings *settings);

/* True: it is such a column outside the primary key, so a record's own field fills it first. */
bool jdbc_prefers_field(const struct table_def *def, const struct column *column);

/* ---- only under these rules ---- */

/* After change_read. If a delete becomes a marked row of its own, its old values become the
 * change's `row`. `def`: NULL = the table is missing. */
void jdbc_rewrite_delete(struct change *change, const struct table_def *def,
                         const struct table_settings *settings);

/* True: the schema in Connect's envelope lacks this field of the part, so no sink sees it. */
bool jdbc_drops_field(const struct change *change, const struct change_part *part,
                      const char *name);

/* After the part's fields have found their columns: removes the dropped ones from `row`, and adds
 * each one that only the schema has, with its default or a null. */
void jdbc_follow_schema(struct row *row, const struct table_def *def, const struct change *change,
                        const struct change_part *part);

#endif
