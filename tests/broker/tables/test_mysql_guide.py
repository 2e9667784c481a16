"""oncesink-mysql(7) works as it stands, behind a real Debezium, and `compare` answers each wrong use truly.

Settings, SQL and commands come from the guide's text, and the users have only its grants.
The tests run with MariaDB. ONCESINK_FULL=1 adds MySQL 8.
The Django project is in support/django_shop.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import shlex
import subprocess
import threading
import time
import zlib

import pytest

import sanitizers
from comparing import counts
from debezium import MARK, Capture
from kafka import cache_dir
from manual import EXAMPLES, TOP, blocks, resembles, text
from mysql import MariaDB
from postgres import postgres_program
from recover import recover
from relay import relayed
from service import BUILD, Service, wait_until

GUIDE = "oncesink-mysql.7"
DIGITS = " UNION ".join(f"SELECT {digit} AS n" for digit in range(10))


def numbers(digits):
    """A table with the column n, from 1 to 10 ** digits."""
    places = range(digits)
    return (f"(SELECT 1 + {' + '.join(f'd{place}.n * {10 ** place}' for place in places)} AS n "
            f"FROM {', '.join(f'({DIGITS}) d{place}' for place in places)}) numbers")


SHOP = f"""
CREATE TABLE customers (id int AUTO_INCREMENT PRIMARY KEY, email varchar(99) UNIQUE, born datetime, notes text);
CREATE TABLE orders (id bigint unsigned AUTO_INCREMENT PRIMARY KEY, customer int, state varchar(9) DEFAULT 'open',
                     total decimal(12,2), token bigint unsigned,
                     CONSTRAINT orders_customer FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE);
CREATE TABLE places (id int PRIMARY KEY, latitude float);
INSERT INTO customers (id, email) SELECT n, concat(n, '@example.org') FROM {numbers(2)};
INSERT INTO orders (id, customer, total) SELECT n, 1 + n % 100, n / 4 FROM {numbers(3)};
INSERT INTO places VALUES (1, 52.520042);
"""


class Shop:
    """The guide's first three steps. Its databases, users and topics get names that begin with `name`."""

    def __init__(self, name, mysql, postgres, connect, folder, fill=None):
        """fill: a function that gives the source its tables, in place of SHOP."""
        self.name, self.mysql, self.postgres, self.connect, self.folder = name, mysql, postgres, connect, folder
        self.source = mysql.create(f"{name}_shop")
        _, users, role, passwords = self.blocks("1. The servers")
        if fill:
            fill(self)
        else:
            self.source.run(SHOP)
        self.source.run(users)
        postgres.admin.run(role)
        self.copy = type(postgres.admin)(postgres, f"{name}_copy")
        self.job = Service(folder, {**self.settings("3. The job"), "batch.interval.ms": 0})
        self.shell(passwords)
        self.job.settings["output.database.password"] = "secret"    # ~/.pgpass isn't that of the tests' user

        connector = {**self.settings("2. The connector"), **({} if fill else self.settings("Floats")), "name": f"{name}_cdc",
                     "database.server.id": zlib.crc32(name.encode()), "poll.interval.ms": 50, "signal.poll.interval.ms": 50}
        if isinstance(mysql, MariaDB):
            connector.update(self.settings("2. The connector", 1))
        self.capture = Capture(connect, f"{name}_cdc", self.source, settings=connector)
        self.capture.catch_up()

    def close(self):
        self.job.close()
        self.capture.close()
        self.connect.topics("delete_topics", topics=list(self.capture.ends()))

    def blocks(self, heading):
        def localized(text):
            text = re.sub(r"(?<!io\.)\b(shop|copy|cdc|debezium|reader|loader)\b", rf"{self.name}_\1", text)
            text = text.replace("${file:./", f"${{file:{self.folder}/")
            text = re.sub("localhost:9092|localhost/|localhost|3306", lambda found: addresses[found[0]], text)
            return text.replace("examples/", f"{EXAMPLES}/")
        addresses = {"localhost:9092": self.connect.topics.bootstrap, "localhost/": f"127.0.0.1:{self.postgres.port}/",
                     "localhost": "127.0.0.1", "3306": str(self.mysql.port)}
        return [localized(block) for block in blocks(GUIDE, heading)]

    def settings(self, heading, number=0):
        return dict(re.findall(r"^(\S+) += ?(.*)$", self.blocks(heading)[number], re.M))

    def shell(self, commands, code=0):
        client = f'mysql() {{ {self.mysql.CLIENT} --no-defaults -P {self.mysql.port} "${{@/#-p/-psecret}}"; }}\n'
        path = f"{BUILD}:{pathlib.Path(postgres_program('psql')).parent}:{os.environ['PATH']}"
        done = subprocess.run(["bash", "-c", client + commands], cwd=self.folder, stdin=subprocess.DEVNULL,
                              env={"PATH": path, "HOME": self.folder, **sanitizers.options()},
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    def psql(self, sql, code=0):
        return self.shell(f"psql -XqAt -v ON_ERROR_STOP=1 {self.job.settings['output.database']} <<<{shlex.quote(sql)}", code)

    def in_copy(self, sql):
        return self.psql(f"SET search_path = {self.source.name};\n{sql}")

    def with_job_file(self, command):
        """Runs a command of the guide that names shop.conf."""
        return self.shell(command.replace(f"{self.source.name}.conf", self.job.file.name))

    def repair(self, commands):
        """The guide's two commands. The first must change nothing."""
        preview, write = commands.splitlines()
        before = self.copy.texts()
        assert "--yes" in self.with_job_file(preview)
        assert self.copy.texts() == before
        self.with_job_file(write)

    def change(self, sql):
        self.source.run(sql)
        self.capture.catch_up()

    def snapshot(self, table, request=None):
        topic = f"{self.capture.prefix}.{self.source.name}.{table}"

        def end():
            self.connect.assert_healthy(self.capture.prefix)
            return sum(self.capture.ends()[topic].values())
        wanted = end() + int(self.source.run(f"SELECT count(*) FROM {table}"))
        self.source.run(request or self.blocks("A new snapshot")[0])
        self.connect.await_true(lambda: end() >= wanted, f"the snapshot of {table}")
        self.capture.catch_up()

    def set_connector(self, verb, state):
        path = f"/connectors/{self.capture.prefix}"
        assert self.connect.ask("PUT", f"{path}/{verb}")[0] < 300
        self.connect.await_true(lambda: self.connect.ask("GET", f"{path}/status")[1]["tasks"][0]["state"] == state, state)

    def compare(self, *more, code, wait=0, settings=None):
        """The guide's command. After catch_up() nothing has to be waited for. settings: those that differ from the job's."""
        _, command, *options, _ = blocks(GUIDE, "4. Compare")[0].split()
        file = self.folder / "compare.conf"
        file.write_text("".join(f"{name} = {value}\n" for name, value in {**self.job.settings, **(settings or {})}.items()))
        answer = recover(command, file, *options, "--wait", wait, *more, timeout_s=400)
        assert answer.code == code, answer
        return answer

    def wrong_rows(self, **how):
        """{table: (missing, surplus, differ)} of the tables that aren't equal."""
        return {table["table"].partition(".")[2]: counts(table)
                for table in self.compare("--json", code=2, **how).json()["tables"] if table["verdict"] != "equal"}

    def assert_shows(self, sample, code):
        answer = self.compare(code=code)
        assert resembles(sample, answer.text), answer


@pytest.fixture
def new_shop(name, mysql, postgres, connect, tmp_path):
    with contextlib.closing(Shop(name, mysql, postgres, connect, tmp_path)) as made:
        yield made


@pytest.fixture(scope="module")
def shop(mysql, postgres, connect, tmp_path_factory):
    """Its job runs, and each test leaves its copy equal."""
    with contextlib.closing(Shop(f"at{mysql.port}", mysql, postgres, connect, tmp_path_factory.mktemp("shop"))) as made:
        assert made.job.run("--until-end") == 0, made.job.log()
        made.job.start()
        yield made


def test_the_guide_leads_from_the_grants_to_the_cut_over(new_shop):
    shop = new_shop
    # Debezium's defaults would lose the year, the NULL, the token and the truncate.
    shop.change(r"""
        UPDATE customers SET born = '0001-01-01', notes = 'a\0b' WHERE id = 1;
        UPDATE customers SET born = '0000-00-00' WHERE id = 2;
        UPDATE orders SET state = NULL, token = 18446744073709551615 WHERE id = 1;
        CREATE TABLE carts (id int PRIMARY KEY); INSERT INTO carts VALUES (1); TRUNCATE carts;
        CREATE TABLE _places_gho LIKE places; INSERT INTO _places_gho SELECT * FROM places;
        RENAME TABLE places TO _places_del, _places_gho TO places; INSERT INTO places VALUES (2, 69.649208);
        CREATE TABLE _places_new LIKE places; INSERT INTO _places_new SELECT * FROM places""")
    assert shop.job.run("--check=brokers") == 0, shop.job.log()
    assert shop.job.run("--until-end") == 0, shop.job.log()
    shop.job.start()
    shop.assert_shows(shop.blocks("4. Compare")[1], code=0)
    assert {table.partition(".")[2] for table in shop.copy.types() if table.startswith(shop.source.name)} == {
        "carts", "customers", "orders", "places", MARK}
    assert shop.in_copy("SELECT born, notes, state, token, latitude FROM customers JOIN orders USING (id) "
                        "JOIN places USING (id) WHERE id = 1") == "0001-01-01 00:00:00|a\ufffdb||18446744073709551615|52.520042\n"

    # A snapshot brings the default. Only the truncate removes the orders of a deleted customer.
    sample, repeat_cascade = shop.blocks("Cascades")
    shop.change("DELETE FROM customers WHERE id = 50")
    shop.assert_shows(sample, code=2)
    shop.change("ALTER TABLE orders ADD is_gift boolean DEFAULT false; UPDATE orders SET is_gift = true WHERE id = 1")
    assert shop.wrong_rows() == {"orders": (0, 10, 989)}
    shop.snapshot("orders")
    assert shop.wrong_rows() == {"orders": (0, 10, 0)}
    shop.in_copy(shop.blocks("A new snapshot")[1])
    shop.snapshot("orders")
    shop.compare(code=0)

    shop.change("DELETE FROM customers WHERE id = 51")
    shop.job.stop()
    assert shop.job.run("--until-end") == 0, shop.job.log()
    shop.repair(shop.blocks("Repair")[0].replace("\n", " --wait 1\n"))
    shop.job.start()
    shop.compare(code=0)

    _, compare, sequences, _, constraints, _ = shop.blocks("Cut-over")
    assert compare == shop.blocks("4. Compare")[0]
    shop.shell(sequences, code=3)
    shop.in_copy(shop.blocks("Tables that the job has created")[0])
    shop.change("INSERT INTO customers (email) VALUES ('gone'); DELETE FROM customers WHERE id >= 100")
    assert shop.wrong_rows() == {"orders": (0, 10, 0)}
    shop.in_copy(repeat_cascade)
    shop.compare(code=0)
    shop.job.stop()
    shop.shell(sequences)
    shop.in_copy(constraints)
    application = """INSERT INTO customers (email) VALUES ('new'); INSERT INTO orders (customer) SELECT max(id) FROM customers;
                     DELETE FROM customers WHERE id = 7; SELECT count(*) FROM orders;
                     SELECT concat_ws(' ', id, customer, state) FROM orders WHERE id > 1000"""
    assert shop.in_copy(application) == shop.source.run(application)


def django(shop, database, release, *arguments):
    """Runs manage.py of support/django_shop on the source or the copy. Nothing tells it the copy's schema."""
    python = cache_dir() / "django/bin/python"
    assert python.exists(), f"no {python}: run tools/setup full"
    address = shop.source.url() if database == "source" else shop.copy.address_for(f"{shop.name}_loader:secret")
    done = subprocess.run([python, "-B", TOP / "tests/support/django_shop/manage.py", *arguments],
                          env={"SHOP_DATABASE": address, "SHOP_RELEASE": str(release)},
                          capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def definitions(shop):
    """All that pg_dump knows of the copy's tables, but for the table of the test's marks."""
    dump = shop.shell(f"pg_dump --schema-only -n {shop.source.name} -T '*.{MARK}' -T '*.oncesink_*' {shop.copy.address}")
    return [line for line in dump.splitlines() if not line.startswith("\\")]    # \restrict has a random key


@pytest.fixture
def mysql_in_winter(mysql, monkeypatch):
    """A server whose machine is in a zone like New York's. It is winter there today, and was summer half a year ago."""
    day = time.gmtime().tm_yday
    with contextlib.ExitStack() as stack:
        with monkeypatch.context() as patch:
            patch.setenv("TZ", f"EST5EDT,J{(day + 90) % 365 + 1},J{(day + 270) % 365 + 1}")
            server = stack.enter_context(type(mysql)("--default-time-zone=SYSTEM"))
        assert server.admin.run("SELECT timestampdiff(HOUR, now(), utc_timestamp())") == "5\n"
        yield server


def test_a_django_project_moves_by_the_guide(name, mysql_in_winter, postgres, connect, tmp_path):
    """Django's own view of all rows is the judge, beside `compare`."""
    def install(shop):
        django(shop, "source", 1, "install")
        django(shop, "source", 1, "history")

    with contextlib.closing(Shop(name, mysql_in_winter, postgres, connect, tmp_path, install)) as shop:
        schema, drop, empty, retype = shop.blocks("The definitions")
        to_source_type, to_own_type = retype.replace(".orders", ".store_order").splitlines()
        repair, compare, sequences, restore, _, forget_source = shop.blocks("Cut-over")
        del shop.job.settings[re.search(r"1\. Remove `(\S+)` from `shop.conf`", text(GUIDE))[1]]
        shop.psql(schema)
        django(shop, "copy", 1, "install")
        shop.psql(to_source_type)
        migrated = definitions(shop)
        shop.psql(drop)
        shop.psql(empty)
        assert shop.job.run("--check=brokers") == 0, shop.job.log()
        assert shop.job.run("--until-end") == 0, shop.job.log()
        # No repair has run yet that could hide a wrong snapshot, or a seeded row.
        assert django(shop, "copy", 1, "rows", "handling") == django(shop, "source", 1, "rows", "handling")
        shop.compare(code=0)
        shop.psql(restore)
        assert definitions(shop) == migrated
        shop.psql(drop)

        # The migration draws another token on each side, and gives no event for the rows that get it.
        shop.shell(sequences)
        django(shop, "source", 2, "install")
        django(shop, "copy", 2, "install")
        shop.psql(drop)
        django(shop, "source", 2, "trade", "grace")
        django(shop, "source", 2, "cancel", "customer3")
        shop.capture.catch_up()
        assert shop.job.run("--until-end") == 0, shop.job.log()
        assert shop.wrong_rows() == {"store_order": (0, 0, 27), "store_line": (0, 6, 0)}
        shop.psql(restore, code=3)      # the surplus lines have no order

        shop.repair(repair)
        shop.with_job_file(compare)
        shop.shell(sequences)
        shop.psql(restore)
        shop.psql(to_own_type)
        shop.with_job_file(forget_source)
        assert django(shop, "copy", 2, "rows") == django(shop, "source", 2, "rows")
        django(shop, "copy", 2, "migrate", "--check")

        # Both databases give the same numbers to new rows, refuse the same rows, and cascade alike.
        for step in ("trade", "linus"), ("cancel", "customer4"), ("mistakes",):
            assert django(shop, "copy", 2, *step) == django(shop, "source", 2, *step) != ""
        rows = django(shop, "copy", 2, "rows")
        refusal = recover("repair", shop.job.file, "--delete", "--yes", "--force")
        assert refusal.code == 78 and "source.database" in refusal.complaint, refusal
        assert django(shop, "copy", 2, "rows") == rows


def test_the_guide_drops_and_restores_each_kind_of_constraint(shop):
    """Only a table's sole key stays. The schema is another one than the job's."""
    def in_other_schema(sql):
        return shop.psql(f"SET search_path = other;\n{sql.replace(shop.source.name, 'other')}")

    def dump():
        return re.sub(r"(?m)^\\.*", "", shop.shell(f"pg_dump --schema-only -n other {shop.copy.address}"))
    in_other_schema("""
        CREATE SCHEMA other;
        CREATE TABLE "Parent" (id int PRIMARY KEY, code int, mail text UNIQUE, span int4range, EXCLUDE USING gist (span WITH &&));
        CREATE UNIQUE INDEX "By code" ON "Parent" (code);
        CREATE UNIQUE INDEX ON "Parent" (lower(mail)) WHERE code > 0;
        CREATE TABLE child (id int PRIMARY KEY, code int REFERENCES "Parent" (code) DEFERRABLE) PARTITION BY HASH (id);
        CREATE TABLE child_0 PARTITION OF child FOR VALUES WITH (MODULUS 1, REMAINDER 0);
        CREATE UNIQUE INDEX ON child (code, id);
        CREATE TABLE keyless (code int NOT NULL UNIQUE, child int REFERENCES child);
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
        CREATE TRIGGER refuses BEFORE INSERT ON child FOR EACH ROW EXECUTE FUNCTION refuse();
        CREATE TRIGGER sleeps BEFORE INSERT ON keyless FOR EACH ROW EXECUTE FUNCTION refuse();
        ALTER TABLE keyless DISABLE TRIGGER sleeps""")
    before = dump()
    _, drop, empty, _ = shop.blocks("The definitions")
    in_other_schema(drop + drop)
    in_other_schema("""INSERT INTO "Parent" VALUES (1, 1, 'a', '[1,2]'), (2, 1, 'a', '[1,2]'); INSERT INTO child VALUES (1, 7);
                       INSERT INTO keyless VALUES (1, 7) ON CONFLICT (code) DO NOTHING""")
    in_other_schema(empty + shop.blocks("Cut-over")[3])
    assert dump() == before


def test_a_paused_connector_is_named_beside_the_difference(shop):
    shop.set_connector("pause", "PAUSED")
    try:
        shop.source.run("UPDATE orders SET total = total + 1 WHERE id = 1")
        answer = shop.compare(code=2, wait=1)
    finally:
        shop.set_connector("resume", "RUNNING")
        shop.capture.catch_up()
    assert "the connector is behind" in answer.text
    shop.compare(code=0)


def test_a_stopped_job_is_no_difference(shop):
    shop.job.stop()
    try:
        shop.change("UPDATE orders SET total = total + 1 WHERE id = 1")
        assert "job" in shop.compare(code=75).complaint
    finally:
        shop.job.start()
    shop.compare(code=0)


def test_a_staging_database_is_refused_and_a_staging_server_differs(shop, mysql_source):
    mysql_source.run(SHOP)
    mysql_source.add_user("tester", "secret")
    shop.compare(code=77, settings={"source.database": mysql_source.url("tester")})

    with MariaDB("--server-id=2") as server:
        staging = server.create(shop.source.name)
        staging.run(f"{SHOP} DELETE FROM orders WHERE id > 10")
        staging.add_user("tester", "secret")
        answer = shop.compare(code=2, settings={"source.database": staging.url("tester")})
    assert "another server" in answer.text


def test_a_wrong_password_is_refused_and_never_shown(shop):
    answer = shop.compare(code=78, settings={"source.database.password": "last-year"})
    assert "Access denied" in answer.complaint and "last-year" not in repr(answer)


def test_a_mistyped_exclusion_is_refused(shop):
    column = f"{shop.source.name}.customers.email"
    for typed in column.replace("email", "emial"), column.replace("customers", "customer"), "public.customers.email":
        assert typed in shop.compare(code=77, settings={"source.exclude.columns": typed}).complaint
    assert "not compared: email" in shop.compare(code=0, settings={"source.exclude.columns": column}).text


def test_a_table_with_rows_but_no_topic_is_unproven(shop):
    shop.source.run("SET sql_log_bin = 0; CREATE TABLE unlogged (id int PRIMARY KEY)")
    try:
        shop.compare(code=0)
        shop.source.run("SET sql_log_bin = 0; INSERT INTO unlogged VALUES (1)")
        assert re.search("unlogged.*topic", shop.compare(code=3).text)
    finally:
        shop.source.run("SET sql_log_bin = 0; DROP TABLE unlogged")


def test_an_alter_goes_through_while_the_scan_waits_for_the_copy(shop):
    altered = []

    def alter_at_the_first_piece(chunk):
        if b"unnest($1::text[])" in chunk and not altered:
            altered.append(shop.source.run("SET lock_wait_timeout = 60; ALTER TABLE orders MODIFY total decimal(14,2)"))
        return chunk
    with relayed(shop.job.settings["output.database"], alter_at_the_first_piece) as address:
        answer = shop.compare("--table", f"{shop.source.name}.orders", code=75, settings={"output.database": address})
    assert altered and "altered meanwhile" in answer.complaint, answer
    shop.compare(code=0)


@contextlib.contextmanager
def repeating(step):
    """Calls `step` again and again in a thread. Gives the list of its results."""
    has_ended, results = threading.Event(), []

    def repeat():
        while not has_ended.wait(0.05):
            results.append(step())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            wait_until(lambda: results or running.done())
            yield results
        finally:
            has_ended.set()
        running.result()


def test_exactly_the_planted_faults_are_found_under_load(shop):
    shop.in_copy("""DELETE FROM orders WHERE id BETWEEN 501 AND 507; INSERT INTO orders (id) SELECT generate_series(2001, 2005);
                    UPDATE orders SET total = total + 0.01 WHERE id > 989""")
    load = """UPDATE orders SET total = total + 1 WHERE id <= 20; UPDATE customers SET notes = uuid() ORDER BY rand() LIMIT 1;
              INSERT INTO places SELECT max(id) + 1, 0 FROM places; DELETE FROM orders WHERE id BETWEEN 21 AND 500 LIMIT 1"""
    with repeating(lambda: shop.source.run(load)):
        assert shop.wrong_rows(wait=20) == {"orders": (7, 5, 11)}
    shop.in_copy("DELETE FROM orders WHERE id > 2000")
    shop.change("UPDATE orders SET total = total + 1")
    shop.compare(code=0)


def test_a_new_snapshot_keeps_floats_only_with_the_longer_request(shop):
    shop.snapshot("places", shop.blocks("A new snapshot")[0].replace("orders", "places"))
    assert shop.wrong_rows() == {"places": (0, 0, 1)}
    shop.snapshot("places", shop.blocks("Floats")[1])
    shop.compare(code=0)


def test_the_copy_is_equal_again_after_a_lost_binary_log(name, mysql, postgres, connect, tmp_path):
    with type(mysql)() as server, contextlib.closing(Shop(name, server, postgres, connect, tmp_path)) as shop:
        commands = shop.blocks("After a lost binary log")[0].replace(
            f"http://127.0.0.1:8083/connectors/{shop.source.name}", f"{connect.url}/connectors/{shop.capture.prefix}")
        assert commands.count(connect.url) == len(commands.splitlines())
        shop.shell(commands.splitlines()[0])
        assert shop.job.run("--until-end") == 0
        shop.source.run("DELETE FROM customers WHERE id = 1; UPDATE orders SET total = 0")

        def is_purged():
            last = shop.source.run("FLUSH LOGS; SHOW BINARY LOGS").splitlines()[-1].split()[0]
            return last not in shop.source.run("FLUSH LOGS; DO sleep(2); PURGE BINARY LOGS BEFORE now(); SHOW BINARY LOGS")
        wait_until(is_purged)
        shop.in_copy(f"TRUNCATE customers, orders, places, {MARK}")
        shop.capture.add_mark()
        shop.shell(f"set -e; {commands}")
        shop.capture.await_marks()
        shop.capture.catch_up()
        assert shop.job.run("--until-end") == 0
        shop.compare(code=0)
