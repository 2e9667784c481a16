/* A scene is a table of the ledger, some records for output.table, and what must come of them. It
 * is played with all records in one batch, the same in key order, and with a batch for each. Each
 * time the rows and the log must be as the scene says.
 *
 * In records and in what is expected, ' stands for ". */
#ifndef SUPPORT_SCENE_H
#define SUPPORT_SCENE_H

#include "support_started.h"
#include "support_user_sql.h"

enum { SCENE_RECORDS_MAX = 8, SCENE_WARNINGS_MAX = 3 };

struct scene {
    const char *table;  /* what follows CREATE TABLE t; NULL = the table is missing */
    const char *before; /* more SQL, before the job starts */
    int schema;         /* of the ledger that has it then, played once; 0 = today's */
    const char *noted;  /* more SQL, before that ledger's upgrade */
    struct table_settings settings;
    bool is_retry;
    bool is_one_millisecond;          /* all records have the timestamp SQL_TIME_MS */
    bool is_one_batch, is_one_by_one; /* it is played only so */
    bool has_partitions;              /* several fill the table; else only one does */

    /* "KEY VALUE", where - is null. Behind them may stand headers as NAME=VALUE, and @1 for the
     * second partition. Only these blanks are allowed. Offsets begin at 10, in partition 1 at 0. */
    const char *records[SCENE_RECORDS_MAX];

    const char *rows;    /* sorted, as in "1|'a'; 2|NULL" */
    const char *query;   /* that gives them; NULL = all of t */
    const char *refused; /* words of the one record that is set aside, or of the job's complaint */
    const char *warnings[SCENE_WARNINGS_MAX]; /* words of each; there is no other one */
};

/* Kafka Connect's envelope around a row. */
#define TYPED(fields, row) "{'schema':{'type':'struct','fields':[" fields "]},'payload':" row "}"
#define FIELD(name, type)  "{'field':'" name "','type':'" type "'}"
#define DAY_FIELD(name)    "{'field':'" name "','type':'int32','name':'io.debezium.time.Date'}"
#define CENTS_FIELD(name)                                                                          \
    "{'field':'" name "','type':'bytes','name':'org.apache.kafka.connect.data.Decimal',"           \
    "'parameters':{'scale':'2'}}"

/* Debezium's events. */
#define INSERT(row)      "{'op':'c','before':null,'after':" row "}"
#define UPDATE(old, row) "{'op':'u','before':" old ",'after':" row "}"
#define DELETE(old)      "{'op':'d','before':" old ",'after':null}"
#define TRUNCATE         "{'op':'t','before':null,'after':null}"

/* Plays the scene with this table and these other members. A failure names the line. */
#define PLAY(...) scene_play(&(struct scene){.table = __VA_ARGS__}, __FILE__, __LINE__)
void scene_play(const struct scene *scene, const char *file, int line);

#endif
