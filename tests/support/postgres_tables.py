"""A source in PostgreSQL for Debezium: a table for each type, and one for each kind of event. All data are invented.

tests/debezium/record has to run again after a change here.
"""

from source_tables import Table, literal, type_table

COMMON = """CREATE EXTENSION hstore; CREATE EXTENSION citext;
CREATE TYPE mood AS ENUM ('calm', 'very cross'); CREATE DOMAIN price AS numeric(8,2);
"""

# name: (type, values)
TYPES = {
    "int2": ("smallint", ["-32768", "7"]),
    "int4": ("integer", ["2147483647", "0"]),
    "int8": ("bigint", ["9223372036854775807", "-9007199254740993"]),
    "numeric_12_2": ("numeric(12,2)", ["19.99", "0.00", "-26588.24"]),
    "numeric_10_0": ("numeric(10,0)", ["42", "-2658824"]),
    "numeric_38_10": ("numeric(38,10)", ["1234567890123456789012345678.0123456789"]),
    "numeric_free": ("numeric", ["3.14159", "100"]),
    "numeric_nan": ("numeric", ["NaN"]),
    "domain": ("price", ["19.99"]),
    "money": ("money", ["12.34", "-26588.24"]),
    "float4": ("real", ["1.1", "-3.4e38"]),
    "float8": ("double precision", ["0.1", "1.7976931348623157e308", "5e-324"]),
    "float_nan": ("double precision", ["NaN", "Infinity", "-Infinity"]),
    "bool": ("boolean", ["true", "false"]),
    "text": ("text", ["Tromsø 東京 🙂", "", 'a\tb\nc\\d "e"', "\\N", "null"]),
    "varchar": ("varchar(20)", ["Porto", "007"]),
    "char": ("char(5)", ["ab"]),
    "citext": ("citext", ["MiXed"]),
    "bytea": ("bytea", ["\\x00ff10", "\\x"]),
    "date": ("date", ["2026-12-24", "1969-07-20", "1997-08-28", "2299-01-01"]),
    "date_infinity": ("date", ["infinity", "-infinity"]),
    "time": ("time", ["13:45:00.123456", "00:00:00"]),
    "time_3": ("time(3)", ["13:45:00.123", "00:02:00"]),
    "timetz": ("timetz", ["13:45:00+00"]),
    "timetz_zone": ("timetz", ["13:45:00.5+02"]),
    "timestamp": ("timestamp", ["2026-12-24 13:45:00.123456", "1969-07-20 20:17:40"]),
    "timestamp_6": ("timestamp(6)", ["2026-12-24 13:45:00.123456"]),
    "timestamp_3": ("timestamp(3)", ["2026-12-24 13:45:00.123", "1969-07-20 20:17:40.5"]),
    "timestamp_0": ("timestamp(0)", ["2026-12-24 13:45:00", "9999-12-31 23:59:59"]),
    "timestamp_infinity": ("timestamp", ["infinity", "-infinity"]),
    "timestamptz": ("timestamptz", ["2026-12-24 13:45:00.123456+02", "1969-07-20 20:17:40+00"]),
    "timestamptz_infinity": ("timestamptz", ["infinity", "-infinity"]),
    "interval": ("interval", ["01:30:00", "00:00:01"]),
    "interval_months": ("interval", ["1 year 2 months 3 days 04:05:06.789"]),
    "uuid": ("uuid", ["6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e5"]),
    "json": ("json", ['{"a": [1, 2.50]}', '"word"', "7"]),
    "jsonb": ("jsonb", ['{"a": [1, 2.50], "b": null}', "[]", "null"]),
    "xml": ("xml", ['<a b="1">c</a>']),
    "enum": ("mood", ["very cross"]),
    "int_array": ("integer[]", ["{1,NULL,3}", "{}"]),
    "int_matrix": ("integer[]", ["{{1,2},{3,4}}"]),
    "text_array": ("text[]", ['{"a,b","c\\"d",NULL,"NULL",""}']),
    "uuid_array": ("uuid[]", ["{6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e5}"]),
    "enum_array": ("mood[]", ['{calm,"very cross"}']),
    "numeric_array": ("numeric(6,2)[]", ["{1.50,2.25}"]),
    "date_array": ("date[]", ["{2026-12-24}"]),
    "timestamp_array": ("timestamp[]", ['{"2026-12-24 13:45:00.123456"}']),
    "jsonb_array": ("jsonb[]", ['{"{\\"a\\": 1}"}']),
    "inet": ("inet", ["192.0.2.7/24", "2001:db8::1"]),
    "cidr": ("cidr", ["192.0.2.0/24"]),
    "macaddr": ("macaddr", ["02:00:5e:10:00:01"]),
    "hstore": ("hstore", ["a=>1, b=>NULL"]),
    "bit_1": ("bit(1)", ["1", "0"]),
    "bit_10": ("bit(10)", ["1000000011"]),
    "varbit": ("bit varying(16)", ["00101"]),
    "point": ("point", ["(1.5,-2)"]),
    "int4range": ("int4range", ["[1,10)", "empty"]),
    "numrange": ("numrange", ["[1.5,2.5]"]),
    "daterange": ("daterange", ["[2026-01-01,2026-02-01)"]),
    "tstzrange": ("tstzrange", ['["2026-01-01 10:00+00",)']),
    "tsvector": ("tsvector", ["green:1 tea:2"]),
}


def event(name, columns, before, after, more="", follow=""):
    """@ stands for the table."""
    scripts = (f"CREATE TABLE @ ({columns}); {more}", before, after, follow)
    return Table(f"public.{name}", *(script.replace("@", name) for script in scripts))


def keyed_by(name, kind, first, second, third):
    return event(name, f"id {kind} PRIMARY KEY, v text", f"INSERT INTO @ VALUES ('{first}', 'a'), ('{second}', 'b');",
                 f"UPDATE @ SET v = 'A' WHERE id = '{first}'; DELETE FROM @ WHERE id = '{second}'; "
                 f"INSERT INTO @ VALUES ('{third}', 'c');")


def toasted(name, kind, value, after="UPDATE @ SET n = 1;", more=""):
    return event(name, f"id int PRIMARY KEY, n int, big {kind}", f"INSERT INTO @ VALUES (1, 0, {value});", after, more)


PLAIN = "id int PRIMARY KEY, v text"
THREE = "INSERT INTO @ VALUES (1, 'a'), (2, 'b'), (3, 'c');"
CHANGES = "UPDATE @ SET v = 'A' WHERE id = 1; DELETE FROM @ WHERE id = 2; INSERT INTO @ VALUES (4, 'd');"
LONG = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 80) i)"    # PostgreSQL stores it out of line
FULL = "ALTER TABLE @ REPLICA IDENTITY FULL;"
TRUNCATE = "TRUNCATE @; INSERT INTO @ VALUES (4, 'd');"
ADD, RENAME, SET_W = "ALTER TABLE @ ADD w text;", "ALTER TABLE @ RENAME v TO w;", "UPDATE @ SET w = 'w' WHERE id = 1;"

EVENTS = [
    event("plain", PLAIN, THREE, CHANGES + "DELETE FROM @ WHERE id = 3; INSERT INTO @ VALUES (3, 'again'); "
          "INSERT INTO @ VALUES (5, 'e'); DELETE FROM @ WHERE id = 5;"),
    event("composite", "shop text, id int, v text, PRIMARY KEY (id, shop)",
          "INSERT INTO @ VALUES ('x', 1, 'a'), ('y', 1, 'b'), ('x', 2, 'c');",
          "UPDATE @ SET v = 'B' WHERE shop = 'y'; DELETE FROM @ WHERE id = 2;"),
    event("only_key", "a int, b int, PRIMARY KEY (a, b)", "INSERT INTO @ VALUES (1, 1), (1, 2);",
          "DELETE FROM @ WHERE b = 1; INSERT INTO @ VALUES (2, 2);"),
    event("key_change", PLAIN, THREE, "UPDATE @ SET id = 10 WHERE id = 1; UPDATE @ SET id = 1 WHERE id = 2;"),
    keyed_by("key_text", "text", 'a "b"', "007", ""),
    keyed_by("key_uuid", "uuid", *(f"6f1c2d3e-4a5b-4c6d-8e7f-90a1b2c3d4e{digit}" for digit in range(3))),
    keyed_by("key_numeric", "numeric(10,0)", 1, 2, 3),
    keyed_by("key_date", "date", "2026-12-24", "2026-12-25", "2026-12-26"),
    keyed_by("key_timestamp", "timestamp", "2026-12-24 10:00", "2026-12-24 11:00", "2026-12-24 12:00"),
    keyed_by("key_bytea", "bytea", "\\x01ff", "\\x02ff", "\\x03ff"),
    event("key_serial", "id serial PRIMARY KEY, v text", THREE, CHANGES),
    event("key_identity", "id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v text",
          "INSERT INTO @ (v) VALUES ('a'), ('b'), ('c');", "UPDATE @ SET v = 'A' WHERE id = 1; DELETE FROM @ WHERE id = 2;"),
    event("identity_column", PLAIN + ", n int GENERATED BY DEFAULT AS IDENTITY (START 500)",
          "INSERT INTO @ VALUES (1, 'a', 71), (2, 'b', 72);", CHANGES),
    event("generated", PLAIN + ", up text GENERATED ALWAYS AS (upper(v)) STORED", THREE, CHANGES),
    event("keyless_inserts", "id int, v text", THREE, "INSERT INTO @ VALUES (3, 'c'), (4, 'd');"),
    event("keyless_changes", "id int, v text", THREE, CHANGES, more=FULL),
    event("unique_as_key", "id int NOT NULL UNIQUE, v text", THREE, CHANGES,
          more="ALTER TABLE @ REPLICA IDENTITY USING INDEX @_id_key;"),
    toasted("toast_text", "text", LONG),
    toasted("toast_jsonb", "jsonb", f"jsonb_build_object('a', {LONG})"),
    toasted("toast_bytea", "bytea", f"convert_to({LONG}, 'UTF8')"),
    toasted("toast_array", "text[]", f"ARRAY[{LONG}]"),
    toasted("toast_key_change", "text", LONG, "UPDATE @ SET id = 2;"),
    toasted("toast_full", "text", LONG, more=FULL),
    event("truncated", PLAIN, THREE, TRUNCATE),
    event("truncated_keyless", "id int, v text", THREE, TRUNCATE),
    event("null_default", PLAIN + " DEFAULT 'new'", "INSERT INTO @ VALUES (1, NULL), (2, 'b');",
          "UPDATE @ SET v = NULL WHERE id = 2;"),
    event("null_default_now", "id int PRIMARY KEY, v timestamptz DEFAULT now()", "INSERT INTO @ VALUES (1, NULL);",
          "INSERT INTO @ VALUES (2, NULL);"),
    event("column_added", PLAIN, THREE, ADD + SET_W),
    event("column_added_both", PLAIN, THREE, ADD + SET_W, follow=ADD),
    event("column_dropped", PLAIN + ", n int", THREE, "ALTER TABLE @ DROP v; UPDATE @ SET n = 1 WHERE id = 1;"),
    event("column_renamed", PLAIN, THREE, RENAME + SET_W),
    event("column_renamed_both", PLAIN, THREE, "UPDATE @ SET v = 'B' WHERE id = 2;" + RENAME + SET_W, follow=RENAME),
    event("unique_swap", PLAIN + " UNIQUE", THREE, "BEGIN; UPDATE @ SET v = 'spare' WHERE id = 1; "
          "UPDATE @ SET v = 'a' WHERE id = 2; UPDATE @ SET v = 'b' WHERE id = 1; COMMIT;"),
    event("unique_swap_deferred", PLAIN + " UNIQUE DEFERRABLE INITIALLY DEFERRED", THREE,
          "UPDATE @ SET v = CASE id WHEN 1 THEN 'b' ELSE 'a' END WHERE id < 3;"),
    event("unique_reused", PLAIN + " UNIQUE", THREE, "DELETE FROM @ WHERE id = 3; INSERT INTO @ VALUES (0, 'c'); "
          "UPDATE @ SET v = 'x' WHERE id = 2; UPDATE @ SET v = 'b' WHERE id = 1;"),
    event("unique_handed_on", PLAIN + " UNIQUE, n int", THREE,
          "UPDATE @ SET v = 'x' WHERE id = 2; UPDATE @ SET v = 'b' WHERE id = 1; UPDATE @ SET n = 1 WHERE id = 2;"),
    event("self_reference", "id int PRIMARY KEY, boss int REFERENCES @", "INSERT INTO @ VALUES (1, NULL), (2, 1), (3, 2);",
          "BEGIN; INSERT INTO @ VALUES (9, 1); UPDATE @ SET boss = 9 WHERE id = 3; DELETE FROM @ WHERE id = 2; COMMIT;"),
    event("envelope_names", "id int PRIMARY KEY, op text, before text, after text",
          "INSERT INTO @ VALUES (1, 'u', 'x', 'y');", "INSERT INTO @ VALUES (2, 'd', 'x', NULL);"),
    event("outbox_names", "id int PRIMARY KEY, schema text, payload text", "INSERT INTO @ VALUES (1, 'v1', 'x');",
          "INSERT INTO @ VALUES (2, NULL, NULL);"),
    Table("Sales.OrderLines",
          """CREATE SCHEMA "Sales";
          CREATE TABLE "Sales"."OrderLines" ("lineId" int PRIMARY KEY, "shopName" text, "order" int);""",
          """INSERT INTO "Sales"."OrderLines" VALUES (1, 'a', 1), (2, 'b', 2);""",
          """UPDATE "Sales"."OrderLines" SET "shopName" = 'A' WHERE "lineId" = 1;
          DELETE FROM "Sales"."OrderLines" WHERE "lineId" = 2;"""),
]

TABLES = [*(type_table("public", name, kind, [literal(value) for value in values])
            for name, (kind, values) in TYPES.items()), *EVENTS]

# The tables that no sink can make equal, since Debezium doesn't send all that it takes.
LOST_ALWAYS = {
    "public.t_timetz_zone": "the time comes in UTC, without its zone",
    "public.t_int_matrix": "each inner array comes as null",
    "public.t_varbit": "the value comes without its length, so its leading zeros are lost",
    "public.column_renamed": "no event tells a column's old name",
    "public.column_renamed_both": "no event tells a column's old name",
}
LOST_BY_DEFAULT = {
    "public.t_numeric_nan": "NaN comes as null, unless decimal.handling.mode is string",
    "public.t_interval_months": "months come as microseconds, unless interval.handling.mode is string",
    "public.truncated": "a truncate is left out, unless skipped.operations is none",
    "public.truncated_keyless": "a truncate is left out, unless skipped.operations is none",
    "public.null_default": "null comes as the column's default, unless replace.null.with.default is false",
    "public.null_default_now": "null comes as the year 1970, unless replace.null.with.default is false",
}
LOST_WHEN_FLATTENED = {"public.keyless_changes": "an update has neither a key nor the old row"}
LOST_WHEN_CREATED = {"public.generated": "the log has no generated columns, and no event has their expressions"}


def lost(form, created=False):
    """{table: the reason why its copy differs}. created: the job has created the copy's tables."""
    return {**LOST_ALWAYS, **(LOST_BY_DEFAULT if form != "tuned" else {}),
            **(LOST_WHEN_FLATTENED if form in ("flat", "rewrite") else {}), **(LOST_WHEN_CREATED if created else {})}
