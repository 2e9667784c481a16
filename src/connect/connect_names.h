/* The settings of Confluent's and Debezium's JDBC sinks, for connect.c. */
#ifndef CONNECT_NAMES_H
#define CONNECT_NAMES_H

#include "connect/sink.h"

enum connect_rule {
    RULE_VALUE,  /* the value is copied, or looked up in `words` */
    RULE_SECRET, /* the user is asked to set it */
    RULE_CODE,   /* it depends on other settings: connect.c takes it */
};

static const struct connect_name {
    const char *theirs; /* a pattern of fnmatch */
    const char *ours;   /* NULL = the job needs no setting for it */
    const char *words;  /* " THEIRS=OURS" for each value that has a translation; NULL = all have */
    enum sink_kind sink;
    enum connect_rule rule;
} CONNECT_NAMES[] = {
    {"name", "job.name", .rule = RULE_CODE},
    {"topics", "input.topics", .rule = RULE_CODE},
    {"topics.regex", "input.topics", .rule = RULE_CODE},
    {"consumer.override.group.id", "input.start", .rule = RULE_CODE},
    {"connection.url", "output.database", .rule = RULE_CODE},
    {"connection.user", "output.database", .sink = SINK_CONFLUENT, .rule = RULE_CODE},
    {"connection.username", "output.database", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"table.name.format", "output.table", .rule = RULE_CODE},
    {"collection.name.format", "output.table", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"quote.sql.identifiers", "output.table.names", .sink = SINK_CONFLUENT, .rule = RULE_CODE},
    {"quote.identifiers", "output.table.names", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"insert.mode", "output.table.upsert", .rule = RULE_CODE},
    {"pk.mode", "output.table.key", .sink = SINK_CONFLUENT, .rule = RULE_CODE},
    {"primary.key.mode", "output.table.key", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"pk.fields", "output.table.key.fields", .sink = SINK_CONFLUENT, .rule = RULE_CODE},
    {"primary.key.fields", "output.table.key.fields", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"delete.enabled", "output.table.deletes", .rule = RULE_CODE},
    {"truncate.enabled", "output.table.deletes", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"fields.whitelist", "output.table.include", .sink = SINK_CONFLUENT, .rule = RULE_CODE},
    {"field.include.list", "output.table.include", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},
    {"field.exclude.list", "output.table.exclude", .sink = SINK_DEBEZIUM, .rule = RULE_CODE},

    {"connection.password", "output.database.password", .rule = RULE_SECRET},
    {"*.converter.*basic.auth.user.info", "schema.registry.basic.auth.user.info",
     .rule = RULE_SECRET},

    {"auto.create", "output.create.tables", .words = " true=true false=", .sink = SINK_CONFLUENT},
    {"auto.evolve", "output.create.columns", .words = " true=true false=", .sink = SINK_CONFLUENT},
    {"schema.evolution", "output.create.tables",
     .words = " basic=true none=", .sink = SINK_DEBEZIUM},
    {"schema.evolution", "output.create.columns",
     .words = " basic=true none=", .sink = SINK_DEBEZIUM},
    {"errors.tolerance", "on.bad.record", .words = " all=set-aside none="},
    {"errors.tolerance", "output.create.topics", .words = " all=true none="},
    {"errors.deadletterqueue.topic.name", .ours = "error.topic"},
    {"key.converter", .ours = "key.format"},
    {"value.converter", .ours = "value.format"},
    {"*.converter.schema.registry.url", .ours = "schema.registry.url"},
    {"consumer.override.bootstrap.servers", .ours = "bootstrap.servers"},
    {"consumer.override.isolation.level", .ours = "isolation.level"},

    /* With these values, the sink does what the job does. */
    {.theirs = "db.timezone", .words = " UTC= Etc/UTC= GMT="},
    {.theirs = "use.time.zone", .words = " UTC= Etc/UTC= GMT="},
    {.theirs = "database.time_zone", .words = " UTC= Etc/UTC= GMT="},
    {.theirs = "dialect.name", .words = " PostgreSqlDatabaseDialect="},
    {.theirs = "dialect.postgres.postgis.schema", .words = " public="},
    {.theirs = "*replace.null.with.default", .words = " false="},
    {.theirs = "*.converter.basic.auth.credentials.source", .words = " USER_INFO="},
    {.theirs = "consumer.override.auto.offset.reset", .words = " earliest="},
    {.theirs = "column.naming.strategy",
     .words = " io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy="},
    {.theirs = "collection.naming.strategy",
     .words = " io.debezium.sink.naming.DefaultCollectionNamingStrategy="},

    /* These change no row. */
    {.theirs = "tasks.max*"},
    {.theirs = "batch.size"},
    {.theirs = "*max.retries"},
    {.theirs = "retry.backoff.ms"},
    {.theirs = "flush.retry.delay.ms"},
    {.theirs = "connection.attempts"},
    {.theirs = "connection.backoff.ms"},
    {.theirs = "connection.pool.*"},
    {.theirs = "connection.restart.on.errors"},
    {.theirs = "use.reduction.buffer"},
    {.theirs = "dialect.postgres.unnest.insert.enabled"},
    {.theirs = "dialect.sqlserver.*"},
    {.theirs = "mssql.*"},
    {.theirs = "table.types"},
    {.theirs = "trim.sensitive.log"},
    {.theirs = "config.action.reload"},
    {.theirs = "errors.log.*"},
    {.theirs = "errors.retry.*"},
    {.theirs = "errors.deadletterqueue.context.headers.enable"},
    {.theirs = "errors.deadletterqueue.topic.replication.factor"},
    {.theirs = "*.converter.schemas.enable"},
    {.theirs = "header.converter"},
    {.theirs = "consumer.override.max.poll.*"},
    {.theirs = "consumer.override.*fetch.*"},
    {.theirs = "transforms.*.add.headers*"},
};

#endif
