/* The settings of Confluent's and Debezium's JDBC sinks, for connect.c. The first pattern that
 * matches counts; it may have several rows. */
#ifndef CONNECT_NAMES_H
#define CONNECT_NAMES_H

#include "config/connect/sink.h"

enum connect_rule {
    RULE_VALUE,  /* the value is copied, or looked up in `words` */
    RULE_SECRET, /* the user is asked to set it */
    RULE_NOTE,   /* `words` is a comment for the user */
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

    /* A wrong login changes no row: the job doesn't start. */
    {"consumer.override.security.protocol", "security.protocol",
     .words = " PLAINTEXT=PLAINTEXT SSL=SSL SASL_PLAINTEXT=SASL_PLAINTEXT SASL_SSL=SASL_SSL"},
    {"consumer.override.sasl.mechanism", "sasl.mechanism",
     .words = " PLAIN=PLAIN SCRAM-SHA-256=SCRAM-SHA-256 SCRAM-SHA-512=SCRAM-SHA-512"},
    {"consumer.override.sasl.jaas.config", "sasl.username", .rule = RULE_SECRET},
    {"consumer.override.sasl.jaas.config", "sasl.password", .rule = RULE_SECRET},
    {"consumer.override.ssl.truststore.*", .rule = RULE_NOTE,
     .words = "Export the truststore as PEM, and set ssl.ca.location"},
    {"consumer.override.ssl.key?(store).*", .rule = RULE_NOTE,
     .words = "Export the keystore as PEM, and set ssl.certificate.location and ssl.key.location"},
    {"@(producer|admin).override.*", .rule = RULE_NOTE,
     .words = "producer.override.* and admin.override.* are left out: the job writes dead letters "
              "with the brokers and the login of its input"},

    /* With these values, the sink does what the job does. */
    {"db.timezone", .words = " UTC= Etc/UTC= GMT=", .sink = SINK_CONFLUENT},
    {"use.time.zone", .words = " UTC= Etc/UTC= GMT=", .sink = SINK_DEBEZIUM},
    {"database.time_zone", .words = " UTC= Etc/UTC= GMT=", .sink = SINK_DEBEZIUM},
    {"dialect.name", .words = " PostgreSqlDatabaseDialect=", .sink = SINK_CONFLUENT},
    {"hibernate.dialect",
     .words = " org.hibernate.dialect.PostgreSQLDialect=", .sink = SINK_DEBEZIUM},
    {"dialect.postgres.postgis.schema", .words = " public=", .sink = SINK_DEBEZIUM},
    {.theirs = "?(*.converter.)replace.null.with.default", .words = " false="},
    {.theirs = "*.converter.use.latest.version", .words = " false="},
    {.theirs = "*.converter.connect.meta.data", .words = " true="},
    {.theirs = "consumer.override.ssl.endpoint.identification.algorithm", .words = " https="},
    {.theirs = "*.converter.basic.auth.credentials.source", .words = " USER_INFO="},
    {.theirs = "consumer.override.auto.offset.reset", .words = " earliest="},
    {.theirs = "column.naming.strategy",
     .words = " io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy=",
     .sink = SINK_DEBEZIUM},
    {.theirs = "collection.naming.strategy",
     .words = " io.debezium.sink.naming.DefaultCollectionNamingStrategy=",
     .sink = SINK_DEBEZIUM},
    {.theirs = "table.naming.strategy",
     .words = " io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy=",
     .sink = SINK_DEBEZIUM},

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
    {.theirs = "*.converter.schema?(s).enable?(d)"},
    {.theirs = "*.converter.@(auto.register.schemas|normalize.schemas|*.subject.name.strategy)"},
    {.theirs = "*.converter.@(decimal.format|schemas.cache.*|enhanced.avro.schema.support)"},
    {.theirs = "header.converter*"},
    {.theirs = "*.plugin.version"},
    {.theirs = "connection.provider"},
    {.theirs = "hibernate.@(c3p0.*|show_sql|format_sql)"},
    {.theirs = "openlineage.*"},
    {.theirs = "consumer.override.@(*.ms|client.id|partition.assignment.strategy|group.protocol)"},
    {.theirs = "consumer.override.max.poll.*"},
    {.theirs = "consumer.override.*fetch.*"},

    /* These matter only beside a setting that is refused. */
    {.theirs = "predicates*"},
    {.theirs = "date.timezone"},
    {.theirs = "timestamp.precision.mode"},
};

#endif
