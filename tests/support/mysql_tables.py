"""A source in MySQL or MariaDB for Debezium: a table for each type, and one for each kind of event. All data are
invented. Each table also has fitting types in PostgreSQL, and each value is written down as PostgreSQL shows it.

tests/debezium/record has to run again after a change of the source.
"""

from source_tables import FIRST_IDS, Table, type_table

SCHEMA = "shop"


def numbers(*values):
    return {str(value): str(value) for value in values}


def texts(*values):
    return {f"'{value}'": value for value in values}


def signed(bits):
    return numbers(-2 ** (bits - 1), 2 ** (bits - 1) - 1, 0)


def unsigned(bits):
    return numbers(0, 2 ** (bits - 1), 2 ** bits - 1)


def datetimes(digits):
    def fraction(of):
        return f".{of[:digits]}" if digits else ""
    return texts(f"2026-12-24 13:45:00{fraction('123456')}", f"1969-07-20 20:17:40{fraction('555555')}",
                 f"9999-12-31 23:59:59{fraction('999999')}")


ONE, TWO, ZERO = "000000000000f03f", "0000000000000040", "0000000000000000"     # as doubles in WKB

# name: (the source's type, the fitting type, {a value in the source's SQL: the same as PostgreSQL shows it})
TYPES = {
    "tinyint": ("tinyint", "smallint", signed(8)),
    "tinyint_unsigned": ("tinyint unsigned", "smallint", unsigned(8)),
    "smallint": ("smallint", "smallint", signed(16)),
    "smallint_unsigned": ("smallint unsigned", "integer", unsigned(16)),
    "mediumint": ("mediumint", "integer", signed(24)),
    "mediumint_unsigned": ("mediumint unsigned", "integer", unsigned(24)),
    "int": ("int", "integer", signed(32)),
    "int_unsigned": ("int unsigned", "bigint", unsigned(32)),
    "bigint": ("bigint", "bigint", signed(64)),
    "bigint_unsigned": ("bigint unsigned", "numeric(20,0)", numbers(0, 1234, 2 ** 63 - 1)),
    "bigint_unsigned_high": ("bigint unsigned", "numeric(20,0)", numbers(2 ** 63, 2 ** 64 - 1)),
    "decimal_12_2": ("decimal(12,2)", "numeric(12,2)", numbers("19.99", "0.00", "-26588.24")),
    "decimal_10_0": ("decimal(10,0)", "numeric(10,0)", numbers(42, -2658824)),
    "decimal_65_30": ("decimal(65,30)", "numeric(65,30)", numbers(f"-{'9' * 35}.{'9' * 30}", f"0.{'0' * 29}1")),
    "float": ("float", "real", numbers("1.1", "-3.4e+38")),
    "double": ("double", "double precision", numbers("0.1", "1.7976931348623157e+308", "5e-324")),
    "bit_1": ("bit(1)", "bit(1)", {"b'1'": "1", "b'0'": "0"}),
    "bit_1_as_boolean": ("bit(1)", "boolean", {"b'1'": "true", "b'0'": "false"}),
    "bit_10": ("bit(10)", "bit(10)", {"b'1000000011'": "1000000011", "b'101'": "0000000101"}),
    "bit_64": ("bit(64)", "bit(64)", {f"b'1{'0' * 61}11'": f"1{'0' * 61}11", "b'1'": f"{'0' * 63}1"}),
    "bool": ("bool", "boolean", {"true": "true", "false": "false"}),
    "tinyint_1": ("tinyint(1)", "smallint", numbers(0, 1, 7)),
    "char": ("char(5)", "character(5)", texts("ab")),
    "varchar": ("varchar(20)", "character varying(20)", texts("Porto", "007")),
    "latin1": ("varchar(20) CHARACTER SET latin1", "text", texts("Tromsø")),
    "tinytext": ("tinytext", "text", texts("Porto")),
    "text": ("text", "text", {**texts("Tromsø 東京 🙂", "", "null"), r"""'a\tb\nc\\d "e"'""": 'a\tb\nc\\d "e"'}),
    "mediumtext": ("mediumtext", "text", texts("Porto")),
    "longtext": ("longtext", "text", {"repeat('tea ', 1000)": "tea " * 1000}),
    "binary": ("binary(4)", "bytea", {"x'00ff1020'": r"\x00ff1020", "x'01'": r"\x01000000"}),
    "varbinary": ("varbinary(8)", "bytea", {"x'00ff1000'": r"\x00ff1000", "x''": r"\x"}),
    **{kind: (kind, "bytea", {"x'00ff10'": r"\x00ff10", "x''": r"\x"})
       for kind in ("tinyblob", "blob", "mediumblob", "longblob")},
    "date": ("date", "date", texts("2026-12-24", "1969-07-20", "1000-01-01", "9999-12-31")),
    "time": ("time", "time", texts("13:45:00", "00:00:00")),
    "time_3": ("time(3)", "time", texts("13:45:00.123", "00:02:00")),
    "time_6": ("time(6)", "time", texts("13:45:00.123456", "23:59:59.999999")),
    "time_long": ("time", "interval", texts("25:00:00", "838:59:59")),
    "time_negative": ("time(6)", "interval", texts("-01:30:00", "-838:59:59", "-00:00:01.5")),
    **{f"datetime_{digits}": (f"datetime({digits})", f"timestamp({digits})", datetimes(digits)) for digits in range(7)},
    "timestamp": ("timestamp NULL", "timestamptz", {"'2026-12-24 13:45:00'": "2026-12-24 13:45:00+00",
                                                    "'1970-01-01 00:00:01'": "1970-01-01 00:00:01+00"}),
    "timestamp_6": ("timestamp(6) NULL", "timestamptz", {"'2038-01-19 03:14:07.999999'": "2038-01-19 03:14:07.999999+00"}),
    "year": ("year", "smallint", numbers(1901, 2026, 2155)),
    "enum": ("enum('calm', 'very cross')", "text", texts("calm", "very cross")),
    "set": ("set('tea', 'milk', 'sugar')", "text", texts("tea,sugar", "milk", "")),
    "json": ("json", "jsonb", texts('{"a": [1, 2.5], "b": null}', "[]", '"word"', "7")),
    "point": ("point", "point", {"Point(1.5, -2)": "(1.5,-2)"}),
    "geometry": ("geometry", "bytea", {"Point(1, 2)": rf"\x0101000000{ONE}{TWO}"}),
    "linestring": ("linestring", "bytea", {"ST_GeomFromText('LINESTRING(0 0, 1 2)')":
                                           rf"\x010200000002000000{ZERO}{ZERO}{ONE}{TWO}"}),
    # PostgreSQL has no zero date. NULL is the nearest value.
    "zero_date": ("date", "date", {"'0000-00-00'": None}),
    "zero_datetime": ("datetime", "timestamp(0)", {"'0000-00-00 00:00:00'": None}),
    "zero_timestamp": ("timestamp NULL", "timestamptz", {"'0000-00-00 00:00:00'": None}),
    "zero_date_not_null": ("date NOT NULL", "date", {"'0000-00-00'": None}),
}

PLAIN = "id int PRIMARY KEY, v varchar(20)"
THREE = "INSERT INTO @ VALUES (1, 'a'), (2, 'b'), (3, 'c');"
CHANGES = "UPDATE @ SET v = 'A' WHERE id = 1; DELETE FROM @ WHERE id = 2; INSERT INTO @ VALUES (4, 'd');"

# name: (columns, before, after). Both servers understand these columns, and show their values alike.
EVENTS = {
    "plain": (PLAIN, THREE, CHANGES + "DELETE FROM @ WHERE id = 3; REPLACE INTO @ VALUES (3, 'again'), (4, 'D');"),
    "composite": ("shop varchar(9), id int, v text, PRIMARY KEY (id, shop)",
                  "INSERT INTO @ VALUES ('x', 1, 'a'), ('y', 1, 'b'), ('x', 2, 'c');",
                  "UPDATE @ SET v = 'B' WHERE shop = 'y'; DELETE FROM @ WHERE id = 2;"),
    "key_change": (PLAIN, THREE, "UPDATE @ SET id = 10 WHERE id = 1; UPDATE @ SET id = 1 WHERE id = 2;"),
    "key_decimal": ("id decimal(6,2) PRIMARY KEY, v text", THREE, CHANGES),
    "key_date": ("id date PRIMARY KEY, v text", "INSERT INTO @ VALUES ('2026-12-24', 'a'), ('2026-12-25', 'b');",
                 "UPDATE @ SET v = 'A' WHERE v = 'a'; DELETE FROM @ WHERE v = 'b';"),
    "keyless_changes": ("id int, v text", THREE, "INSERT INTO @ VALUES (3, 'c'); DELETE FROM @ WHERE id = 3 LIMIT 1;" + CHANGES),
    "truncated": (PLAIN, THREE, "TRUNCATE @; INSERT INTO @ VALUES (4, 'd');"),
    "null_default": (PLAIN + " DEFAULT 'new'", "INSERT INTO @ VALUES (1, NULL), (2, 'b');", "UPDATE @ SET v = NULL WHERE id = 2;"),
    "column_added": (PLAIN, THREE, "ALTER TABLE @ ADD w text; UPDATE @ SET w = 'w' WHERE id = 1;"),
}

TABLES = [*(type_table(SCHEMA, name, kind, list(values)) for name, (kind, _, values) in TYPES.items()),
          *(Table(f"{SCHEMA}.{name}", f"CREATE TABLE {name} ({columns});", before.replace("@", name), after.replace("@", name))
            for name, (columns, before, after) in EVENTS.items())]

FITTING_DDL = "\n".join([
    f"CREATE SCHEMA {SCHEMA};",
    *(f"CREATE TABLE {SCHEMA}.t_{name} (id int PRIMARY KEY, v {fitting});" for name, (_, fitting, _) in TYPES.items()),
    *(f"CREATE TABLE {SCHEMA}.{name} ({columns});" for name, (columns, _, _) in EVENTS.items())])

# {table: {column: type}}, where PostgreSQL shows a value right only in this type.
FITTING_TYPES = {f"{SCHEMA}.t_{name}": {"v": fitting} for name, (_, fitting, _) in TYPES.items()}


def right_rows(source_rows):
    """What a copy in PostgreSQL must show: for the types what is written down here, for the events the source's rows."""
    rows = {table.name: source_rows[table.name] for table in TABLES}
    for name, (kind, _, values) in TYPES.items():
        shown = [*values.values()] if kind.endswith("NOT NULL") else [*values.values(), None]
        rows[f"{SCHEMA}.t_{name}"] = [{"id": str(id), "v": text} for first in FIRST_IDS for id, text in enumerate(shown, first)]
    return rows


# The tables that no sink can make equal, since Debezium doesn't send all that it takes.
LOST_ALWAYS = {"shop.t_zero_date_not_null": "a zero date comes as 1970-01-01 where the column can't be NULL"}
LOST_BY_DEFAULT = {
    "shop.t_bigint_unsigned_high": "a number from 2^63 on comes below 0, unless bigint.unsigned.handling.mode is precise",
    "shop.truncated": "a truncate is left out, unless skipped.operations is none",
    "shop.null_default": "null comes as the column's default, unless replace.null.with.default is false",
}


def lost(form):
    """{table: the reason why its copy differs}"""
    return {**LOST_ALWAYS, **(LOST_BY_DEFAULT if form != "tuned" else {})}
