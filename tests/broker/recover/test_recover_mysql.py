"""`compare` with a source in MariaDB, and in the full size also in MySQL 8. test_mysql_guide.py has a real Debezium.

Here one hand-made event tells the job a table's columns. Then the test fills the copy itself."""

import re

import prometheus_text
import pytest
from comparing import Drift, counts
from full import in_full_size
from mysql import MariaDB
from mysql_tables import TYPES
from relay import relayed
from service import PRESET
from sql_case import encoded

PLAIN = "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'secret-a'), (2, 'secret-b'), (3, 'secret-c');"
DIGITS = "(" + " UNION ALL ".join(f"SELECT {digit} d" for digit in range(10)) + ")"


def numbers(digits):
    """SQL for a table of the numbers i below 10 ** digits."""
    return (f"(SELECT {' + '.join(f'{10 ** n} * d{n}.d' for n in range(digits))} i "
            f"FROM {', '.join(f'{DIGITS} d{n}' for n in range(digits))}) numbers")


class Shop(Drift):
    def __init__(self, topics, folder, name, source, copy):
        source.add_user(name, "secret")
        source.address = source.url(name, "secret")
        super().__init__(topics, folder, name, source, copy)
        self.is_mariadb = isinstance(source.server, MariaDB)
        self.set(source__exclude__columns="", output__create__tables="true")

    def fill(self, in_source, in_copy=None, masked=(), unsent=()):
        """SQL for both sides. The job gets an event of each of the source's tables."""
        self.source.run(f"SET sql_mode = ''; {in_source}")
        tables = {}
        for line in self.source.run("SELECT table_name, column_name FROM information_schema.columns "
                                    "WHERE table_schema = database() ORDER BY ordinal_position").splitlines():
            table, column = line.split("\t")
            tables.setdefault(table, []).extend({column} - set(unsent))
        self.publish({table: self.event(table, columns, masked) for table, columns in tables.items()})
        self.copy.run(f"DROP TABLE {', '.join(tables)}; {in_copy or in_source}")

    def event(self, table, columns, masked):
        fields = [{"field": column, "type": "string", "parameters": {"masked": "true"} if column in masked else {}} for column in columns]
        source = {"connector": "mysql", "db": self.name, "table": table, "ts_ms": 1000, "file": "log.000001", "pos": 4}
        return {columns[0]: "1"}, {"schema": {"type": "struct", "fields": [{"type": "struct", "fields": fields, "field": "after"}]},
                                   "payload": {"before": None, "after": dict.fromkeys(columns, "1"), "source": source, "op": "c"}}

    def publish(self, records):
        """{table: (key, value)}"""
        topics = {f"{self.name}.public.{table}": {"partitions": 1} for table in records}
        if topics.keys() - self.made:
            self.topics("create_topics", topics=topics)
            self.made |= topics.keys()
        self.topics("produce", records=[{"topic": topic, "partition": 0, "key": encoded(key), "value": encoded(value),
                                         "headers": [["__debezium.context.connectorName", encoded("mysql")]]}
                                        for topic, (key, value) in zip(topics, records.values(), strict=True)])
        self.run_job()

    def write_a_batch(self, **source):
        """So the test's own writes to the copy are older than the job's. `source`: members of the event's."""
        key, value = self.event("batches", ["id"], ())
        value["payload"]["source"].update(source)
        self.source.run("CREATE TABLE IF NOT EXISTS batches (id varchar(9) PRIMARY KEY); "
                        "INSERT IGNORE INTO batches VALUES ('1')")
        self.copy.run("CREATE TABLE IF NOT EXISTS batches (id text PRIMARY KEY)")
        self.publish({"batches": (key, value)})

    def compare(self, code):
        return {name.split(".")[1]: table for name, table in self.ask("compare", "--strict", code=code).items()}

    def assert_equal(self):
        answer = self.recover("compare", "--strict")
        assert answer.code == 0, f"{answer.text}{answer.complaint}"


@pytest.fixture
def shop(topics, own_topics, tmp_path, name, mysql_source, database):
    database.run("CREATE TABLE gate (id int PRIMARY KEY)")     # for start_held
    made = Shop(topics, tmp_path, name, mysql_source, database)
    yield made
    for command in made.commands:
        command.kill()
        command.communicate()
    made.service.close()


def test_it_tells_rows_and_cascades_but_no_values_and_watch_is_refused(shop, tmp_path):
    child = "CREATE TABLE c (id int PRIMARY KEY, p int {}); INSERT INTO c VALUES (1, 1), (2, 2);"
    shop.fill(PLAIN + child.format(", CONSTRAINT fk FOREIGN KEY (p) REFERENCES t (id) ON DELETE CASCADE"), PLAIN + child.format(""))
    shop.assert_equal()
    shop.copy.run("UPDATE c SET p = 3 WHERE id = 2")
    assert shop.compare(2)["c"]["cascades"] is None
    shop.source.run("DELETE FROM t WHERE id = 2; UPDATE t SET v = 'Secret-c' WHERE id = 3; INSERT INTO t VALUES (9, 'secret-y');"
                    "CREATE TABLE unsent AS SELECT 1 id; CREATE TABLE unused (id int);"
                    "CREATE TABLE gone (id int); CREATE VIEW broken AS SELECT id FROM gone; DROP TABLE gone")
    answer = shop.recover("compare", "--metrics", tmp_path / "compare.prom")
    assert answer.code == 2 and "ecret" not in answer.text and "replica" not in answer.text, answer
    for words in ("3  1 missing, 1 surplus, 1 differ in: v", "missing (9) surplus (2) differ (3)", "it has no topic", "come and go",
                  ".c: cascades may give no events, and the source has `fk` FOREIGN KEY (`p`)", "1 table is unproven"):
        assert words in answer.text, answer
    assert f"the source was {shop.name} at 127.0.0.1:" in answer.complaint
    samples = prometheus_text.parse((tmp_path / "compare.prom").read_text())
    assert prometheus_text.value(samples, "oncesink_compare_exit_code", job_name=shop.name) == 2
    answer = shop.recover("repair", "--yes", "--watch")
    assert answer.code == 78 and "blocking snapshot" in answer.complaint, answer
    try:
        shop.source.run("SET GLOBAL read_only = ON")
        assert shop.recover("compare", "--json").json()["replica"]
    finally:
        shop.source.run("SET GLOBAL read_only = OFF")
    shop.set(source__database=shop.source.server.create(f"{shop.name}_staging").url())
    assert shop.recover("compare").code == 77


def columns_of(types):
    return f"CREATE TABLE t (id int PRIMARY KEY, {', '.join(f'c{n} {kind}' for n, kind in enumerate(types))});"


def row_of(id, values):
    return f"INSERT INTO t VALUES ({id}, {', '.join(values)});"


def test_each_type_equals_its_fitting_type(shop):
    kinds = [(source, copy, [*values.items()]) for source, copy, values in TYPES.values() if not source.endswith("NOT NULL")]
    rows = [[values[n] if n < len(values) else ("NULL", None) for _, _, values in kinds] for n in range(5)]
    shop.fill(columns_of(kind[0] for kind in kinds) + "".join(row_of(n, (value for value, _ in row)) for n, row in enumerate(rows)),
              columns_of(kind[1] for kind in kinds) + "".join(
                  row_of(n, ("NULL" if text is None else f"$${text}$$" for _, text in row)) for n, row in enumerate(rows)))
    shop.assert_equal()


# The source's type, the copy's, a value in both, and the nearest other value of the source.
NEAREST = [
    ("bigint unsigned", "numeric", "18446744073709551615", "18446744073709551615", "18446744073709551614"),
    ("int(5) zerofill", "text", "7", "7", "8"),
    ("int", "int", "0", "0", "NULL"),
    ("year", "int", "0", "0", "2000"),
    ("decimal(65,30)", "numeric", "1.5", "1.5", f"1.5{'0' * 28}1"),
    ("float", "real", "52.520008", "52.520008", "52.520004"),
    ("float", "float8", "1.1", "1.1", "1.1000001"),
    ("float(7,2)", "float8", "1.1", "1.100000023841858", "1.11"),
    ("double", "float8", "0.1", "0.1", "0.10000000000000002"),
    ("double", "float8", "round(-0.04e0, 1)", "-0", "5e-324"),
    ("float", "real", "round(-0.04e0, 1)", "-0", "-1e-30"),
    ("date NOT NULL DEFAULT '2099-12-31'", "date", "0", "2099-12-31", "'1970-01-01'"),
    ("bit(64)", "varbit", "18446744073709551615", "1" * 64, "18446744073709551614"),
    ("bit(1)", "boolean", "1", "t", "0"),
    ("varchar(9)", "text", "'ann'", "ann", "'Ann'"),
    ("text", "text", "''", "", "NULL"),
    ("text CHARSET latin1", "text", "'€ö'", "€ö", "'€o'"),
    ("char(36)", "uuid", f"'{'a' * 8}-0000-0000-0000-{'0' * 12}'", "a" * 8 + "0" * 24, "'none'"),
    ("enum('a', 'b')", "text", "'a'", "a", "'b'"),
    ("set('a', 'b')", "text", "'b,a'", "a,b", "'a'"),
    ("blob", "bytea", "x'ff00'", r"\xff00", "x'ff'"),
    ("json", "jsonb", """'{"b": 10000000.0, "a": "1.0"}'""", '{"a":"1.0","b":10000000}', """'{"b": 10000000.0, "a": "1"}'"""),
    ("json", "json", "'[1.50, 10]'", "[1.5,10]", "'[1.50, 1]'"),
    ("json", "jsonb", "'null'", "null", "NULL"),
    ("date", "date", "'0001-01-01'", "0001-01-01", "'2001-01-01'"),
    ("time(6)", "interval", "'-00:00:00.000001'", "-00:00:00.000001", "'00:00:00.000001'"),
    ("timestamp(6) NULL", "timestamptz", "'2026-01-01'", "2026-01-01Z", "'2026-01-01 00:00:00.000001'"),
    ("point", "point", "point(0.1, 2)", "(0.1,2)", "point(0.10000000000000002, 2)"),
    # A cast to the copy's type would hide these differences.
    ("tinyint(1)", "boolean", "1", "t", "2"),
    ("decimal(9,3)", "numeric(9,2)", "1.5", "1.5", "1.501"),
    ("decimal(9,3)", "int", "1", "1", "1.001"),
    ("decimal(30,20)", "float8", "0.1", "0.1", "0.10000000000000000001"),
    ("bigint", "float8", "9007199254740992", "9007199254740992", "9007199254740993"),
    ("double", "real", "1.1", "1.1", "1.1000000001"),
    ("double", "numeric(5,2)", "0.1", "0.1", "0.10000000000000002"),
    ("varchar(9)", "varchar(3)", "'abc'", "abc", "'abcd'"),
    ("varchar(9)", "char(5)", "'ab'", "ab", "'ab '"),
    ("datetime(6)", "timestamp(0)", "'2026-01-01'", "2026-01-01", "'2026-01-01 00:00:00.000001'"),
    ("datetime", "date", "'2026-01-01'", "2026-01-01", "'2026-01-01 00:00:01'"),
    ("time", "time", "'01:00'", "01:00", "'25:00'"),
]


def test_the_least_difference_is_found_also_where_the_copy_would_round(shop):
    sources, copies, values, texts, nearest = zip(*NEAREST, strict=True)
    ids = range(len(NEAREST))
    shop.fill(columns_of(sources) + "".join(row_of(id, values) for id in ids),
              columns_of(copies) + "".join(row_of(id, (f"'{text}'" for text in texts)) for id in ids))
    shop.assert_equal()
    shop.source.run("".join(f"UPDATE t SET c{id} = {nearest[id]} WHERE id = {id};" for id in ids))
    table = shop.compare(2)["t"]
    assert (table["differ_in"], counts(table)) == ([f"c{id}" for id in ids], (0, 0, len(ids)))


def test_known_losses_are_counted_and_never_hide_a_key(shop):
    shop.fill(columns_of(["date", "datetime NOT NULL", "text", "json", "json"])
              + row_of(1, ["'2026-00-10'", "0", r"'a\0b'", r"""'["\\u0000"]'""", r"""'["\\\\u0000"]'"""])
              + "CREATE TABLE day (id date PRIMARY KEY); INSERT INTO day VALUES (0);"
              + r"CREATE TABLE word (id varchar(9) PRIMARY KEY); INSERT INTO word VALUES ('a\0');",
              columns_of(["date", "timestamp", "text", "jsonb", "jsonb"])
              + row_of(1, ["NULL", "'epoch'", "'a\ufffdb'", """'["\ufffd"]'""", r"""'["\\u0000"]'"""])
              + "CREATE TABLE day (id date PRIMARY KEY); CREATE TABLE word (id text PRIMARY KEY)")
    assert shop.compare(2)["t"]["differ_in"] == ["c2", "c3"]
    shop.set(output__table__nul="replace")
    tables = shop.compare(3)
    assert [tables["t"][name] for name in ("verdict", "zero_dates", "nul_values")] == ["equal", 2, 2]
    assert tables["day"]["verdict"] == tables["word"]["verdict"] == "unproven"
    assert "equal; 2 zero dates taken as NULL, the default or 1970; 2 values with U+0000" in shop.recover("compare").text


def test_only_jsonb_has_the_escape_replaced_and_a_lost_member_differs(shop):
    kept = r'["\u0000",1,"a, b"]'
    cases = [("json", r'["\u0000", 1, "a, b"]', kept), ("text", r'["\u0000", 1, "a, b"]', kept),
             ("jsonb", r'{"a\u0000": "\ufffd"}', r'{"a\ufffd": "\ufffd"}'),
             ("json", r'["\u0000", 1, "a,b"]', kept), ("json", r'["\u0000"]', r'["\ufffd"]'),
             ("jsonb", r'{"a\u0000": 1, "a\uFFFD" : 2}', r'{"a\ufffd": 2}'), ("jsonb", '{"a\\u0000": 1, "a\ufffd": 2}', r'{"a\ufffd": 2}')]
    copies, values, texts = zip(*cases, strict=True)
    shop.set(output__table__nul="replace")
    shop.fill("SET sql_mode = NO_BACKSLASH_ESCAPES;\n" + columns_of(["json"] * len(cases)) + row_of(1, (f"'{value}'" for value in values)),
              columns_of(copies) + row_of(1, (f"'{text}'" for text in texts)))
    assert shop.compare(2)["t"]["differ_in"] == ["c1"] * shop.is_mariadb + ["c3", "c4", "c5", "c6"]     # MariaDB's JSON is a text


def test_labels_that_the_collation_takes_as_equal_hide_no_row(shop):
    shop.fill("CREATE TABLE t (k enum('a', 'A') PRIMARY KEY); INSERT INTO t VALUES (2);"
              "CREATE TABLE twice (k enum('a', 'a') PRIMARY KEY); INSERT INTO twice VALUES (1), (2)",
              "CREATE TABLE t (k text PRIMARY KEY); CREATE TABLE twice (k text PRIMARY KEY); INSERT INTO twice VALUES ('a')")
    tables = shop.compare(2)
    assert tables["t"]["missing_examples"] == ["(A)"] and "ambiguous" in tables["twice"]["why"]


def test_repair_leaves_a_column_with_an_excluded_path_or_a_converted_time(shop):
    shop.fill("""CREATE TABLE t (id int PRIMARY KEY, v text, doc text, made int); INSERT INTO t VALUES (1, 'a', '[{"card": 7}]', 0)""",
              "CREATE TABLE t (id int PRIMARY KEY, v text, doc text, made text); INSERT INTO t VALUES (1, 'b', '[{}]', '1970-01-01T00:00:00Z')")
    shop.set(output__table__exclude="t.$.doc[*].card", output__table__types="made:unix-seconds")
    shop.write_a_batch()
    table = shop.ask("repair", "--yes", "--force", code=3)[f"{shop.name}.t"]
    assert table["columns_not_compared"] == "doc (partly excluded), made (output.table.types converts it)"
    assert shop.copy.rows("SELECT * FROM t") == [(1, "a", "[{}]", "1970-01-01T00:00:00Z")]


def test_a_mistyped_entry_of_include_gives_a_warning(shop):
    shop.set(output__table__include="id, vv")
    shop.fill(PLAIN)
    assert "in output.table.include, these match no column of a source table: vv\n" in shop.recover("compare").complaint


def test_what_postgresql_cannot_read_is_unproven(shop):
    shop.fill("SET sql_mode = ALLOW_INVALID_DATES; CREATE TABLE t (id int PRIMARY KEY, v date); INSERT INTO t VALUES (1, '1987-02-31');"
              f"CREATE TABLE u (id int PRIMARY KEY, v {'inet6' if shop.is_mariadb else 'blob'})",
              "CREATE TABLE t (id int PRIMARY KEY, v date); CREATE TABLE u (id int PRIMARY KEY, v text)")
    tables = shop.compare(77)
    assert tables["t"]["verdict"] == tables["u"]["verdict"] == "unproven" and "1987" not in tables["t"]["error"]


WORDS = ["", "a", "A", "a ", "ä", "B", "ß", "ss", "ch", "z", "NULL", '"{,}\\', "'", "10", "9"]
MOMENTS = ["1970-01-01 00:00:01", "2026-03-29 02:30:00", "2026-03-29 02:30:00.000001", "2026-03-29 02:30:00.1"]
KEYS = [
    ("bigint unsigned", "numeric", [0, 2 ** 63, 2 ** 64 - 2, 2 ** 64 - 1]),
    ("decimal(40,20)", "numeric", [-1, 0, 1, f"1.{'0' * 19}1"]),
    ("int(4) zerofill", "int", [0, 8, 9, 10]),
    ("year", "int", ["0000", 1901, 2000, 2155]),
    ("enum('z', '1', 'it''s, a', '', 'a')", "text", ["z", "1", "it's, a", "", "a"]),
    ("varbinary(4)", "bytea", [b"", b"\0", b"\0\0", b" ", b"\xff"]),
    ("binary(2)", "bytea", [b"\0\0", b"a\0", b"A ", b"\xff\xfe"]),
    ("date", "date", ["0001-01-01", "1969-12-31", "2026-01-01", "9999-12-31"]),
    ("datetime(6)", "timestamp", MOMENTS),
    ("timestamp(6) DEFAULT '2000-01-01'", "timestamptz", MOMENTS),
    ("time(1)", "interval", ["-838:59:59", "-00:00:00.5", "99:00:00", "100:00:00"]),
    ("char(5)", "text", [word.strip() for word in WORDS]),
    *((f"varchar(9) COLLATE {collation}", "text", WORDS + ["🙂", "🙁", "a\t"]) for collation in ("utf8mb4_general_ci", "utf8mb4_bin", "utf16_czech_ci")),
    *((f"varchar(9) COLLATE {collation}", "text", WORDS) for collation in ("latin1_german2_ci", "ucs2_general_ci", "utf8mb3_unicode_ci")),
]
MARIADB_KEYS = [("varchar(9) COLLATE utf8mb4_uca1400_nopad_ai_ci", "text", WORDS),
                ("uuid", "uuid", [f"{n}0000000-0000-1000-8000-{9 - n}00000000000" for n in range(4)])]
MYSQL_KEYS = [("varchar(9) COLLATE utf8mb4_0900_ai_ci", "text", WORDS)]


def test_pieces_and_looks_find_each_row_by_each_kind_of_key(shop):
    """The first pieces end after 16, 48 and 112 rows. The column n makes keys unique that the collation takes as equal."""
    keys = [*((*key, "k, n") for key in KEYS + (MARIADB_KEYS if shop.is_mariadb else MYSQL_KEYS)),
            (*KEYS[0], "k, n DESC"), (*KEYS[4], "k DESC, n")]

    def table(number, kind, values, key, binary):
        texts = [binary.format(value.hex()) if isinstance(value, bytes) else "'" + str(value).replace("'", "''") + "'" for value in values]
        return (f"CREATE TABLE k{number} (k {kind}, n int, v int, PRIMARY KEY ({key})); INSERT INTO k{number} VALUES "
                + ", ".join(f"({texts[n % len(texts)]}, {n}, 0)" for n in range(120)) + ";")

    shop.fill("SET sql_mode = NO_BACKSLASH_ESCAPES;\n" + "".join(table(n, kind, values, key, "x'{}'") for n, (kind, _, values, key) in enumerate(keys)),
              "".join(table(n, kind, values, "n, k", r"'\x{}'") for n, (_, kind, values, _) in enumerate(keys)))
    shop.copy.run("".join(f"UPDATE k{n} SET v = 1 WHERE n >= 90; UPDATE k{n} SET n = n + 500 WHERE n < 20;" for n in range(len(keys))))
    tables = shop.compare(2)
    assert [(key, tables[f"k{n}"]) for n, key in enumerate(keys)
            if (tables[f"k{n}"]["rows"], *counts(tables[f"k{n}"])) != (120, 20, 20, 30)] == []


def test_keys_match_by_their_bytes_and_the_copy_may_have_any(shop):
    table = "CREATE TABLE {} (k {} PRIMARY KEY); INSERT INTO {} VALUES ('{}');"
    cases = {"capital": ("varchar(9)", "Ann", "text", "ann"), "blank": ("varchar(9)", "a", "text", "a "),
             "word": ("int", "0", "text", "zero"), "endless": ("date", "2026-01-01", "date", "infinity"),
             "early": ("timestamp", "2026-01-01", "timestamptz", "1900-01-01"), "label": ("enum('a')", "a", "text", "b"),
             "emoji": ("varchar(9) CHARSET latin1", "?", "text", "🙂")}
    shop.fill(*("".join(table.format(name, case[at], name, case[at + 1]) for name, case in cases.items()) for at in (0, 2)))
    tables = shop.compare(2)
    assert tables.pop("emoji")["verdict"] != "equal"
    assert [table["error"] or counts(table) for table in tables.values()] == [(1, 1, 0)] * 6


def test_a_table_without_a_key_to_read_it_by_must_fit_into_one_piece(shop):
    tables = ("CREATE TABLE bag (n int); INSERT INTO bag VALUES (1), (1), (NULL); CREATE TABLE many (n int);"
              "CREATE TABLE rough (k float4 PRIMARY KEY); INSERT INTO rough VALUES (1.1);"
              "CREATE TABLE cut (k text, PRIMARY KEY ({})); INSERT INTO cut VALUES ('abc');")
    shop.fill(tables.format("k(2)"), tables.format("k"))
    shop.assert_equal()
    shop.source.run(f"UPDATE bag SET n = NULL WHERE n = 1 LIMIT 1; UPDATE rough SET k = 2; UPDATE cut SET k = 'abd';"
                    f"INSERT INTO many SELECT i FROM {numbers(5)} LIMIT 50001")
    found = shop.compare(2)
    assert "too large" in found.pop("many")["why"]
    assert [(table["key"], counts(table)) for table in found.values()] == [([], (1, 1, 0))] * 3


def wide_rows(shop, count):
    shop.fill(f"CREATE TABLE t (id int PRIMARY KEY, v longblob); INSERT INTO t SELECT i, '' FROM {numbers(2)};"
              f"UPDATE t SET v = repeat('x', 6000000) WHERE id >= {100 - count}",
              "CREATE TABLE t (id int PRIMARY KEY, v bytea); INSERT INTO t SELECT generate_series(0, 99), '';"
              "UPDATE t SET v = repeat('x', 6000000)::bytea WHERE id = 99")


@pytest.fixture
def no_time_limit(shop):
    """A loaded machine needs more than the 1.5 s of a SELECT for a wide row."""
    with relayed(shop.source.address, lambda chunk: chunk[:-4] + b"0000" if b"lock_wait_timeout" in chunk else chunk) as address:
        shop.set(source__database=address)
        yield


def test_pieces_shrink_for_wide_rows(shop, no_time_limit):
    wide_rows(shop, 3)
    assert counts(shop.compare(2)["t"]) == (0, 0, 2)
    shop.source.run("UPDATE t SET v = repeat('x', 7000000) WHERE id = 0")
    assert "a row is too large" in shop.compare(3)["t"]["why"]


@in_full_size
@pytest.mark.skipif(PRESET in ("asan", "tsan"), reason="a sanitizer needs memory of its own")
def test_wide_rows_take_less_than_64_mib(shop, no_time_limit):
    wide_rows(shop, 20)
    command = shop.start_held("compare")
    with open(f"/proc/{command.pid}/status") as status:
        assert int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) < 64 << 10


def test_a_table_needs_select_on_all_of_it(shop):
    shop.fill("".join(PLAIN.replace(" t ", f" {name} ") for name in ("whole", "part", "hidden", "denied")))
    user = f"{shop.name}_few"
    shop.source.add_user(user, "secret", None)
    shop.source.run(f"ALTER TABLE hidden MODIFY v text INVISIBLE; GRANT SELECT ON whole TO {user};"
                    f"GRANT SELECT (id) ON part TO {user}; GRANT SELECT (id) ON hidden TO {user}")
    shop.set(source__database=shop.source.url(user, "secret"))
    tables = shop.compare(3)
    assert tables.pop("whole")["verdict"] == "equal"
    assert [table["why"] for table in tables.values()] == ["the source's user lacks SELECT on the whole table"] * 3


def test_it_follows_the_mapping_and_never_selects_a_hidden_column(shop):
    long = "ö" * 40
    shop.set(source__exclude__columns=f"{shop.name}.T.hide_listed", output__table__exclude="hide_unmapped",
             output__table__rename="old:new", output__table__names="snake")
    shop.fill(f"CREATE TABLE t (Id int PRIMARY KEY, firstName int, old int, {long} int, hide_masked int, hide_listed int, "
              "hide_unmapped int, hide_unsent int); INSERT INTO t VALUES (1, 2, 3, 4, 5, 6, 7, 8)",
              f"CREATE TABLE t (id int PRIMARY KEY, first_name int, new int, {long} int, hide_masked int, hide_listed int, "
              "hide_unmapped int, hide_unsent int, kafka_deleted boolean); INSERT INTO t VALUES (1, 0, 0, 0);"
              "INSERT INTO t (id, kafka_deleted) VALUES (2, true)", masked=["hide_masked"], unsent=["hide_unsent"])
    try:
        shop.source.run("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = ON")
        table = shop.compare(2)["t"]
        shop.set(source__exclude__columns=f"{shop.name}.t.hide_lsited")
        assert shop.recover("compare").code == 77
        shop.set(source__exclude__columns=None)
        assert shop.recover("compare").code == 78
    finally:
        shop.source.run("SET GLOBAL general_log = OFF")
    assert (counts(table), table["differ_in"]) == ((0, 0, 1), ["firstName", "old", long])
    statements = shop.source.run("SELECT argument FROM mysql.general_log")
    assert "firstName" in statements and "hide_" not in statements


def test_a_change_between_the_looks_is_no_difference_and_a_migration_gives_75(shop):
    shop.fill(PLAIN + "ALTER TABLE t MODIFY id int AUTO_INCREMENT", PLAIN)
    shop.source.run("UPDATE t SET v = 'new'")
    command = shop.start_held("compare", "--json", "--table", "t")
    shop.copy.run("UPDATE t SET v = 'new' WHERE id = 1")
    shop.source.run("UPDATE t SET v = 'newer' WHERE id = 2; INSERT INTO t (v) VALUES ('late')")
    shop.run_job()
    table, = shop.finish(command).json()["tables"]
    assert (counts(table), table["differ_examples"], table["one_sided"]) == ((0, 0, 1), ["(3)"], 1)
    command = shop.start_held("compare")
    shop.source.run("ALTER TABLE t ADD w int")
    shop.run_job()
    answer = shop.finish(command)
    assert answer.code == 75 and "altered meanwhile" in answer.complaint, answer
    command = shop.start_held("compare")
    shop.source.run("SET GLOBAL server_id = @@server_id + 1")
    shop.run_job()
    answer = shop.finish(command)
    assert answer.code == 75 and "another server" in answer.complaint, answer


def test_flattened_events_work_with_the_printed_fields(shop):
    shop.source.run("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')")
    shop.copy.run("CREATE TABLE t (id int PRIMARY KEY, v text)")
    shop.set(output__table__types="debezium")
    row = {"id": 1, "v": "a", "__deleted": "false"}
    shop.publish({"t": ({"id": 1}, row)})
    answer = shop.recover("compare")
    assert answer.code == 78 and "add.fields=op,db,table,source.ts_ms" in answer.complaint, answer
    assert "missing or empty" in answer.complaint
    shop.publish({"t": ({"id": 1}, {**row, "__op": "u", "__db": shop.name, "__table": "t", "__source_ts_ms": 2 ** 42})})
    shop.assert_equal()


# ── UUIDs ──

UUID = "0190c1de-7a3b-4c5d-8e9f-a1b2c3d4e5f"     # without its last digit
SPELLINGS = {"bare": ("char(32)", "replace({}, '-', '')"), "big": ("char(36) COLLATE utf8mb4_bin", "upper({})"),
             "small": ("varchar(40)", "{}"), "bytes": ("binary(16)", "unhex(replace({}, '-', ''))")}


def test_a_uuid_is_found_and_repaired_in_each_spelling(shop):
    def rows(digits, spell="{}"):
        return ", ".join(f"({spell}, {spell})".format(*[f"'{UUID}{digit}'"] * 2) for digit in digits)
    shop.fill("".join(f"CREATE TABLE {name} (id {kind} PRIMARY KEY, v {kind}); INSERT INTO {name} VALUES {rows('abc', spell)};"
                      for name, (kind, spell) in SPELLINGS.items()),
              "".join(f"CREATE TABLE {name} (id uuid PRIMARY KEY, v uuid); INSERT INTO {name} VALUES {rows('abc')};" for name in SPELLINGS))
    shop.assert_equal()
    for name in SPELLINGS:
        shop.copy.run(f"UPDATE {name} SET id = '{UUID}d' WHERE id = '{UUID}a'; UPDATE {name} SET v = '{UUID}e' WHERE id = '{UUID}b'")
    assert {name: counts(table) for name, table in shop.compare(2).items()} == dict.fromkeys(SPELLINGS, (1, 1, 1))
    shop.write_a_batch()
    assert shop.recover("repair", "--yes", "--delete", "--force").code == 0
    for name in SPELLINGS:
        assert shop.copy.rows(f"SELECT id, v FROM {name} ORDER BY 1") == [(UUID + digit,) * 2 for digit in "abc"]


def test_keys_that_no_look_finds_or_that_share_a_uuid_are_unproven(shop):
    shop.fill(f"""CREATE TABLE odd (id varchar(40) PRIMARY KEY); INSERT INTO odd VALUES ('{{{UUID}a}}');
                  CREATE TABLE label (id enum('{UUID.upper()}A') PRIMARY KEY); INSERT INTO label VALUES (1);
                  CREATE TABLE two (id varchar(40) PRIMARY KEY, n int); INSERT INTO two VALUES ('{UUID}a', 1), (replace('{UUID}a', '-', ''), 2)""",
              f"CREATE TABLE odd (id uuid PRIMARY KEY); CREATE TABLE label (id uuid PRIMARY KEY);"
              f"CREATE TABLE two (id uuid PRIMARY KEY, n int); INSERT INTO two VALUES ('{UUID}a', 1)")
    tables = shop.compare(77)
    assert {table["verdict"] for table in tables.values()} == {"unproven"} and "spellings of one UUID" in tables["two"]["error"]


# ── repair ──

DRIFT = "DELETE FROM t WHERE id = 2; UPDATE t SET v = 'new' WHERE id = 3; INSERT INTO t VALUES (9, 'nine')"
BEFORE, AFTER = [(1, "secret-a"), (2, "secret-b"), (3, "secret-c")], [(1, "secret-a"), (3, "new"), (9, "nine")]


@pytest.fixture
def drifted(shop):
    shop.fill(PLAIN)
    shop.source.run(DRIFT)
    shop.write_a_batch()
    return shop


def rows_of(shop):
    return shop.copy.rows("SELECT id, v FROM t ORDER BY id")


def assert_refused(shop, code, words, *more):
    answer = shop.recover("repair", "--yes", "--delete", *more)
    assert answer.code == code and words in answer.complaint and rows_of(shop) == BEFORE, answer


def test_repair_shows_its_plan_and_ends_with_equal_tables(drifted):
    answer = drifted.recover("repair", "--force")
    assert answer.code == 0 and "1 to insert, 1 to update" in answer.text and "cut-over" in answer.text and rows_of(drifted) == BEFORE, answer
    answer = drifted.recover("repair", "--force", "--yes")
    assert answer.code == 2 and "after the repair, 1 still differs" in answer.text, answer
    answer = drifted.recover("repair", "--force", "--yes", "--delete")
    assert answer.code == 0 and "compare again" in answer.text and rows_of(drifted) == AFTER, answer
    drifted.assert_equal()


def test_repair_writes_each_type_as_it_is_compared(shop):
    names = [name for name, (_, fitting, _) in TYPES.items() if "geo" not in fitting]
    values = {name: list(TYPES[name][2]) for name in names}
    values["point"] += ["Point(0, 0.1)", "Point(5e-324, -1.7976931348623157e308)", "NULL"]
    shop.fill(f"CREATE TABLE t (id int PRIMARY KEY, {', '.join(f'c_{name} {TYPES[name][0]}' for name in names)}); INSERT INTO t VALUES " +
              ", ".join(f"({n}, {', '.join(values[name][n % len(values[name])] for name in names)})" for n in range(4)),
              f"CREATE TABLE t (id int PRIMARY KEY, {', '.join(f'c_{name} {TYPES[name][1]}' for name in names)}); INSERT INTO t VALUES (0), (1)")
    shop.write_a_batch()
    table = shop.ask("repair", "--yes", "--force", code=0)[f"{shop.name}.t"]
    assert (table["updated"], table["inserted"]) == (2, 2)
    shop.assert_equal()


def test_a_new_row_gets_the_job_s_position(shop):
    shop.fill(PLAIN, "CREATE TABLE t (id int PRIMARY KEY, v text, kafka_topic text NOT NULL, kafka_partition int NOT NULL, "
                     "kafka_offset bigint NOT NULL, kafka_timestamp bigint NOT NULL)")
    shop.ask("repair", "--yes", "--force", code=0)
    assert shop.copy.rows("SELECT kafka_topic, kafka_partition, kafka_offset, kafka_timestamp > 1e12 FROM t") == [
        (f"{shop.name}.public.t", 0, 0, True)] * 3


def test_a_new_row_gets_no_version_that_could_outdate_an_event(shop):
    shop.fill(PLAIN, "CREATE TABLE t (id int PRIMARY KEY, v text, kafka_offset bigint, kafka_timestamp bigint)")
    shop.set(output__table__version="kafka_timestamp")
    shop.ask("repair", "--yes", "--force", code=0)
    assert shop.copy.rows("SELECT kafka_offset, kafka_timestamp FROM t") == [(0, None)] * 3


def test_repair_needs_a_stopped_job_that_has_read_all(drifted):
    drifted.service.start()
    drifted.copy.await_rows(f"SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = '{drifted.name}'", [(True,)])
    assert_refused(drifted, 75, "the job is running", "--force")
    drifted.service.stop()
    drifted.copy.await_rows(f"SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = '{drifted.name}'", [(False,)])
    drifted.produce("t", [drifted.event("t", ["id", "v"], ())])
    assert_refused(drifted, 75, "stop the writes in the source, let the job catch up, stop the job, repair", "--force")


def test_a_job_cannot_start_during_a_repair_and_a_kill_frees_it(drifted):
    def waiting(name):
        return f"SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = '{name}' AND wait_event_type = 'Lock'"
    with drifted.copy.holding("LOCK TABLE t IN ROW EXCLUSIVE MODE"):
        repair = drifted.start("repair", "--wait", 0, "--yes", "--delete", "--force")
        drifted.copy.await_rows(waiting("oncesink-recover"), [(True,)])
        drifted.produce("batches", [drifted.event("batches", ["id"], ())])
        drifted.service.start("--until-end")
        drifted.copy.await_rows(waiting(drifted.name), [(True,)])
        repair.kill()
    assert drifted.service.wait() == 0 and rows_of(drifted) == BEFORE
    assert drifted.recover("repair", "--yes", "--delete", "--force").code == 0 and rows_of(drifted) == AFTER


def last_insert(shop):
    """Its file, position and server. From now on, `repair` may look for it in the binary log."""
    shop.source.run(f"GRANT {'BINLOG MONITOR' if shop.is_mariadb else 'REPLICATION SLAVE'} ON *.* TO {shop.name}")
    file = shop.source.run("SHOW BINARY LOGS").splitlines()[-1].split("\t")[0]
    _, position, _, server_id, *_ = [line.split("\t") for line in shop.source.run(f"SHOW BINLOG EVENTS IN '{file}'").splitlines()
                                     if "\tWrite_rows" in line][-1]
    return file, position, server_id


def test_only_the_server_of_the_events_is_taken_without_force(drifted):
    assert_refused(drifted, 77, "no event shows that Debezium reads")
    file, position, server_id = last_insert(drifted)
    drifted.write_a_batch(ts_ms=2000, file=file, pos=int(position), server_id=int(server_id) + 1)
    assert_refused(drifted, 77, "staging")
    drifted.write_a_batch(ts_ms=3000, file=file, pos=int(position) + 1, server_id=int(server_id))
    assert_refused(drifted, 77, "staging")
    drifted.write_a_batch(ts_ms=4000, file=file, pos=int(position), server_id=int(server_id))
    drifted.source.run("DELETE FROM t")
    drifted.copy.run("INSERT INTO t SELECT generate_series(100, 300)")
    drifted.write_a_batch()
    assert "would delete 204 of the table's 204 rows" in drifted.recover("repair", "--yes", "--delete").complaint
    drifted.copy.run("DELETE FROM t WHERE id >= 100")
    assert drifted.recover("repair", "--yes", "--delete").code == 0 and rows_of(drifted) == []


def test_repair_does_not_undo_the_application_s_writes(drifted):
    drifted.copy.run("INSERT INTO t VALUES (10, 'after the move')")
    answer = drifted.recover("repair", "--yes", "--delete", "--force")
    assert answer.code == 77 and "undo its writes" in answer.complaint and len(rows_of(drifted)) == 4, answer


def test_repair_does_not_bring_back_what_the_application_may_have_deleted(shop):
    tables = "lacking", "deleted", "truncated"
    shop.fill("".join(PLAIN.replace(" t ", f" {table} ") for table in tables))
    shop.source.run("INSERT INTO lacking VALUES (9, 'nine')")
    file, position, server_id = last_insert(shop)
    shop.write_a_batch(ts_ms=2000, file=file, pos=int(position), server_id=int(server_id))
    shop.copy.run("DELETE FROM deleted WHERE id = 1; TRUNCATE truncated")
    shop.copy.await_rows("SELECT n_live_tup FROM pg_stat_user_tables WHERE relname IN ('deleted', 'truncated') ORDER BY relname", [(2,), (0,)])
    sizes = "SELECT " + ", ".join(f"(SELECT count(*) FROM {table}) {table}" for table in tables)
    answer = shop.recover("repair", "--yes")
    assert answer.code == 77 and "rows that it has deleted" in answer.complaint and shop.copy.rows(sizes) == [(4, 2, 0)], answer
    assert shop.recover("repair", "--yes", "--force").code == 0 and shop.copy.rows(sizes) == [(4, 3, 3)]


def test_the_printed_statements_clear_an_old_channel_and_complete_the_log(drifted):
    drifted.source.run(f"GRANT {'SLAVE MONITOR' if drifted.is_mariadb else 'REPLICATION CLIENT'} ON *.* TO {drifted.name}")
    channel = "MASTER 'old' TO MASTER_HOST" if drifted.is_mariadb else "REPLICATION SOURCE TO SOURCE_HOST"
    drifted.source.run(f"CHANGE {channel} = '127.0.0.1'")      # never started
    answer = drifted.recover("repair", "--yes", "--delete", "--force")
    assert answer.code == 77 and rows_of(drifted) == BEFORE, answer
    drifted.source.run(re.search("RESET REPLICA .*", answer.complaint)[0])
    assert drifted.recover("repair", "--yes", "--delete", "--force").code == 0 and rows_of(drifted) == AFTER

    drifted.source.run("SET GLOBAL binlog_row_image = MINIMAL, GLOBAL "
                       + ("log_bin_compress = ON" if drifted.is_mariadb else "binlog_row_value_options = PARTIAL_JSON"))
    statements = re.search("SET GLOBAL .*", drifted.recover("compare").text)[0]
    drifted.source.run(statements)
    assert statements.count(";") == 2 and drifted.recover("compare", "--json").json()["log_statements"] is None


def test_a_read_only_source_must_show_that_it_is_no_replica(drifted):
    try:
        drifted.source.run("SET GLOBAL read_only = ON")
        assert_refused(drifted, 77, "is a replica or read-only", "--force")
        drifted.source.run(f"GRANT {'SLAVE MONITOR' if drifted.is_mariadb else 'REPLICATION CLIENT'} ON *.* TO {drifted.name}")
        assert drifted.recover("repair", "--yes", "--delete", "--force").code == 0 and rows_of(drifted) == AFTER
    finally:
        drifted.source.run("SET GLOBAL read_only = OFF")


def test_an_event_during_the_writes_fails_the_repair_in_its_answer_too(drifted):
    with drifted.copy.holding("LOCK TABLE t IN ROW EXCLUSIVE MODE"):
        repair = drifted.start("repair", "--wait", 0, "--yes", "--delete", "--force", "--json")
        drifted.copy.await_rows("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event_type = 'Lock'", [(True,)])
        drifted.produce("t", [drifted.event("t", ["id", "v"], ())])
    answer = drifted.finish(repair)
    assert answer.code == answer.json()["exit_code"] == 75 and '"unproven":"the repair has ended' in answer.text, answer


def test_a_mistyped_exclusion_stops_a_repair(drifted):
    drifted.set(source__exclude__columns=f"{drifted.name}.t.w")
    assert_refused(drifted, 77, "source.exclude.columns", "--force")


def test_repair_names_the_rows_and_tables_that_it_leaves(shop):
    tables = "CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE heap (id int);"
    shop.fill(tables + r"INSERT INTO t VALUES (1, 'a\0b'), (2, 'b'); INSERT INTO heap VALUES (1)", tables)
    shop.write_a_batch()
    answer = shop.recover("repair", "--yes", "--force")
    assert answer.code == 77 and "it has no key" in answer.text and "1 row refused, as (1): a value has U+0000" in answer.text, answer
    assert rows_of(shop) == [(2, "b")] and shop.copy.rows("SELECT count(*) FROM heap") == [(0,)]
