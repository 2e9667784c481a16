/* What a batch is. Plain data, with functions that free, compare and search it. Main thread.
 *
 *     definition   how records are delivered, and to which topics; once stored it never changes
 *                  (R0, the stored definition)
 *     ranges       for each input partition: which offsets the batch reads */
#ifndef BATCH_H
#define BATCH_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum {
    TOPIC_NAME_MAX = 249,
    TOPIC_ID_SIZE = 40, /* a topic id as text, zero byte included; "" = unknown */
    CLUSTER_ID_SIZE = 128,
    UUID_SIZE = 33,       /* the ledger's id: 32 hex digits and a zero byte */
    INCARNATION_SIZE = 9, /* names a start, or a new producer: 8 hex digits and a zero byte */
    TOPICS_MAX = 10000,   /* of a job, inputs and outputs together; error topics come on top */
    PARTITIONS_MAX = 100000,
};

enum delivery_mode { DELIVERY_IDEMPOTENT, DELIVERY_TRANSACTIONAL };
enum provenance_kind { PROVENANCE_HEADERS, PROVENANCE_POSITIONS, PROVENANCE_NONE };
enum partitioner { PARTITIONER_SAME, PARTITIONER_KEY };
enum isolation { ISOLATION_READ_COMMITTED, ISOLATION_READ_UNCOMMITTED };
enum on_data_loss { ON_DATA_LOSS_STOP, ON_DATA_LOSS_CONTINUE };
/* KEEP sets a record aside, too, but sends no dead letter. A stored definition has SET_ASIDE for
 * both: recovery takes this policy from the settings (R0, the stored definition). */
enum on_bad_record { ON_BAD_RECORD_STOP, ON_BAD_RECORD_SET_ASIDE, ON_BAD_RECORD_KEEP };

/* What brokers know an idempotent producer by (R10, the stored id). */
struct producer_id {
    int64_t id; /* −1 = none */
    int16_t epoch;
};
#define PRODUCER_ID_NONE ((struct producer_id){.id = -1})

/* In definition_input.output: the records go where the user's SQL sends them. */
#define DEFINITION_SQL UINT32_MAX

/* An input topic and where its records go. */
struct definition_input {
    char *topic;
    char topic_id[TOPIC_ID_SIZE];
    uint32_t output; /* index into the definition's outputs, or DEFINITION_SQL */
    /* where records go that a broker refuses, with on.bad.record=set-aside; never NULL */
    char *error_topic;
};

struct definition_output {
    char *topic;
    char topic_id[TOPIC_ID_SIZE];
    int32_t partitions; /* > 0 */
};

struct definition {
    int64_t id; /* its row in the ledger; 0 = not stored yet */
    enum delivery_mode delivery;
    enum provenance_kind provenance;
    enum partitioner partitioner;
    enum isolation isolation;
    enum on_data_loss on_data_loss;
    enum on_bad_record on_bad_record;
    struct definition_input *inputs; /* by topic name, ascending */
    size_t input_count;
    struct definition_output *outputs; /* by topic name, ascending; no topic twice */
    size_t output_count;
};

/* Leaves the struct zero. Accepts a zero struct. */
void definition_deinit(struct definition *definition);

void definition_copy(const struct definition *definition, struct definition *copy_out);

/* Compares everything but the id. Where only one of the two knows a topic's id, the topics count as
 * the same. */
bool definition_same(const struct definition *a, const struct definition *b);

/* The records go through a SQL pipeline. */
bool definition_stages_batches(const struct definition *definition);

/* Each partition of an output has the records of one partition of its input at most. Both have
 * partitions. */
bool partitioner_keeps_apart(enum partitioner partitioner, int32_t input_partitions,
                             int32_t output_partitions);

/* Of a SQL pipeline: it has the outputs of `now` from here on. Its inputs stay, as ranges name them
 * by their place. */
void definition_take_outputs(struct definition *definition, const struct definition *now);

/* Of the inputs' names, in their order. */
uint32_t definition_hash_inputs(const struct definition *definition);

/* Where the input's dead letters go; "" = there are none (on.bad.record = keep). */
const char *definition_error_topic(const struct definition *definition, size_t input);

/* Index of the topic, or -1. */
int definition_find_input(const struct definition *definition, const char *topic);
int definition_find_output(const struct definition *definition, const char *topic);

/* The offsets of one input partition that a batch reads. */
struct range {
    uint32_t input; /* index into the definition's inputs */
    int32_t partition;
    int64_t from;  /* first offset */
    int64_t until; /* first offset that isn't in it; ≥ from */
    int64_t end;   /* the log's end at planning, for the view `lag`; below `until` = unknown */
    /* of the last record before `from`, −1 = unknown (I1, the leader epoch) */
    int32_t leader_epoch;
    /* the leader's when it told `end`, −1 = unknown; not stored (I2, the lower end) */
    int32_t end_epoch;
};

/* In place of a partition's cap: it has none, even beside partitions that have one. With Spark's 0
 * it gives only the minimum there. */
#define RATE_UNCAPPED INT64_MIN

/* Why the batch didn't take more records. The ledger stores the words. */
enum limited_by {
    LIMITED_NONE,
    LIMITED_CAP,
    LIMITED_INITIAL,
    LIMITED_ESTIMATOR,
    LIMITED_MINIMUM,
    LIMITED_RECORDS,
    LIMITED_MEMORY,
};
enum { LIMITED_COUNT = LIMITED_MEMORY + 1 };
extern const char *const LIMITED_WORDS[LIMITED_COUNT];

/* How far a range is delivered to one output partition. A long batch stores this now and then, as a
 * checkpoint (R8, an output that lost records). */
struct progress {
    uint32_t range; /* index into the batch's ranges; of a staged batch 0, its outbox */
    char *topic;    /* the output's; owned */
    int32_t partition;
    int64_t offset;  /* highest input offset delivered; of a staged batch the position */
    int64_t records; /* how many records that is */
};

/* A record that was set aside, and where it goes instead. */
struct set_aside_record {
    uint32_t range; /* index into the batch's ranges */
    int64_t offset;
    char *error_topic; /* owned */
    int32_t error_partition;
};

/* What the SQL of a batch did. */
struct batch_sql {
    int64_t records; /* input records, those set aside included */
    int64_t set_aside;
    int64_t rows_changed; /* in the user's tables */
    int64_t run_ms;
};

struct batch {
    int64_t number;       /* ≥ 1; never used twice */
    bool is_staged;       /* its SQL has run: the outbox is what is delivered */
    struct batch_sql sql; /* with is_staged */
    struct definition definition;
    uint32_t inputs_hash; /* of the inputs that the ranges were planned for */
    struct range *ranges; /* by topic, partition; non-empty ones only */
    size_t range_count;
    struct progress *progress; /* as of the last checkpoint; empty in a fresh plan */
    size_t progress_count;
    struct set_aside_record *set_aside; /* by range, offset */
    size_t set_aside_count;

    int64_t tick_ms;      /* job clock */
    int64_t started_ms;   /* job clock: planning began */
    int64_t missed_ticks; /* earlier ones that this batch stands for; stored as an event */
    int64_t planned_wall_ms;
    double rate; /* records/s in force: the estimator's, or the initial one; 0 = none */
    enum limited_by limited_by;
};

/* Leaves the struct zero. Accepts a zero struct. */
void batch_deinit(struct batch *batch);

/* Index of the input partition's range, or −1. A binary search: ranges are sorted by topic (strcmp)
 * and partition. */
int64_t batch_find_range(const struct batch *batch, const char *topic, int32_t partition);

/* A record was set aside: it goes to that partition instead. */
void batch_add_set_aside(struct batch *batch, size_t range, int64_t offset, const char *error_topic,
                         int32_t error_partition);

/* The range ends at `until` now: what was set aside behind that isn't any more. */
void batch_cut_set_aside(struct batch *batch, size_t range, int64_t until);

/* The mark of a record that was set aside; NULL when it wasn't. */
const struct set_aside_record *batch_find_set_aside(const struct batch *batch, size_t range,
                                                    int64_t offset);

/* Each range ends where it begins. */
void batch_empty(struct batch *batch);

/* Σ (until − from) */
int64_t batch_planned(const struct batch *batch);

/* Half of the records in a staged batch's ranges. Half of its offsets may have all of them. */
int64_t batch_half(const struct batch *batch);

/* How many records of the range lie below `offset`, by the last checkpoint. Behind that each offset
 * counts as a record. */
int64_t batch_records_below(const struct batch *batch, size_t range, int64_t offset);

/* Kafka accepts it as a topic's name. */
bool topic_name_is_valid(const char *text, size_t size);

/* The order of all sorted lists of partitions, as strcmp tells it. */
static inline int partition_compare(const char *topic, int32_t partition, const char *other,
                                    int32_t other_partition)
{
    int order = strcmp(topic, other);

    return order != 0 ? order : (partition > other_partition) - (partition < other_partition);
}

#endif
