"""The procedures of oncesink-debezium(7) work after migrations, behind a real Debezium.

The commands come from the guide's text. The copy has the tables of pg_dump. Neither `loader` nor `reader` is a superuser.
"""

import os
import pathlib
import re
import subprocess

import pytest

import sanitizers
from copies import GUIDE, differences, guide_connector, guide_reader, guide_settings
from manual import EXAMPLES, blocks
from postgres import postgres_program
from postgres_tables import LONG
from recover import recover

SHOP = f"""
CREATE TABLE customers (id serial PRIMARY KEY, email text UNIQUE, terms text);
CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customers ON DELETE CASCADE,
                     state text NOT NULL DEFAULT 'open', placed timestamp(0), paid timestamptz(0));
CREATE TABLE visits (page text);
ALTER TABLE visits REPLICA IDENTITY FULL;
CREATE SEQUENCE "Invoice's %s";
INSERT INTO customers (email, terms) SELECT email, {LONG} FROM unnest('{{a,b,c,d}}'::text[]) email;
INSERT INTO orders (customer) VALUES (1), (2), (3);
INSERT INTO visits VALUES ('/'), ('/');
"""


class Shop:
    def __init__(self, name, source, copy, job, new_capture):
        self.name, self.source, self.copy, self.job = name, source, copy, job
        self.loader = copy.address_for(f"{name}:p")
        copy.run(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; ALTER DATABASE {copy.name} OWNER TO {name};"
                 f"GRANT SET ON PARAMETER session_replication_role TO {name}")
        source.run(SHOP)
        self.capture = new_capture(source, settings={**guide_connector(name, source), "slot.name": name})
        self.reader, = guide_reader(name, source).values()
        source.run(f"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO {name}_reader")
        dump, = blocks(GUIDE, "Tables of your own")
        self.shell(dump.replace("sudo -u postgres ", "").replace(" shop ", f" {self.reader} "))
        job.settings.update(guide_settings("Migrations"))
        job.settings["output.database"] = self.localized(guide_settings("Foreign keys and triggers")["output.database"])
        self.change("")
        job.settings["source.database"] = self.reader       # a job may get it after its first run
        self.run_job()

    def localized(self, text):
        return (text.replace("postgresql://loader@localhost/copy", self.loader).replace("examples/", f"{EXAMPLES}/")
                .replace("postgresql://reader@localhost/shop", self.reader).replace("'shop'", f"'{self.name}'"))

    def shell(self, commands, code=0):
        path = f"{pathlib.Path(postgres_program('psql')).parent}:{os.environ['PATH']}"
        done = subprocess.run(["bash", "-c", self.localized(commands)], cwd=self.job.folder,
                              env={"PATH": path, **sanitizers.options()},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    def in_copy(self, sql):
        return self.shell(f"psql -XqAt -v ON_ERROR_STOP=1 '{self.job.settings['output.database']}' <<'END'\n{sql}\nEND")

    def recover(self, line, code=0):
        """The source is at rest and Debezium has caught up, so nothing has to be waited for."""
        program, command, *options, file = line.split()
        assert (program, file) == ("oncesink-recover", "shop.conf")
        answer = recover(command, self.job.file, *options, "--wait", 0)
        assert answer.code == code, answer
        return answer.text + answer.complaint

    def run_job(self, code=0):
        assert self.job.run("--until-end") == code, self.job.log_tail()

    def change(self, sql, code=0):
        self.source.run(sql)
        self.capture.catch_up()
        self.run_job(code)

    def ask_connector(self, method, what):
        connect = self.capture.connect
        connect.await_true(lambda: connect.ask(method, f"/connectors/{self.name}/{what}")[0] < 300, what)

    def assert_equal(self):
        assert differences(self.source.texts(), self.copy.texts()) == {}


@pytest.fixture
def shop(name, source, database, whole_database_job, new_capture):
    return Shop(name, source, database, whole_database_job, new_capture)


def test_the_application_goes_on_in_the_copy_after_a_cut_over(shop):
    grant, diff, compare, sequences = blocks(GUIDE, "Cut-over")
    _, repair = blocks(GUIDE, "Repair")[0].splitlines()

    # No event has come since the job got source.database.
    shop.in_copy("DELETE FROM orders WHERE id = 1")
    shop.recover(repair)
    shop.assert_equal()

    shop.change("""ALTER TABLE orders ALTER state DROP NOT NULL, ALTER placed TYPE timestamp, ALTER paid TYPE timestamptz;
                   INSERT INTO orders VALUES (DEFAULT, 1, NULL, '2026-12-24 13:45:00.6', '2026-12-24 13:45:00.000001Z')""")
    shop.assert_equal()
    assert not re.search("became the default|rounded", shop.job.log())

    shop.change("""ALTER TABLE orders ADD is_gift boolean NOT NULL DEFAULT false; INSERT INTO orders DEFAULT VALUES;
                   CREATE TABLE refunds (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY); INSERT INTO refunds DEFAULT VALUES;
                   ALTER SEQUENCE "Invoice's %s" RESTART WITH 5000; ALTER TABLE customers ENABLE ROW LEVEL SECURITY""")
    shop.source.run(grant.replace("reader", f"{shop.name}_reader"))
    assert re.search(r"^-.*is_gift boolean DEFAULT false.*^-[^\n]*AS IDENTITY", shop.shell(diff, code=1), re.M | re.S)
    shop.shell(sequences, code=3)       # the rehearsal finds the missing sequence, too
    shop.source.run(re.search(r"ALTER ROLE \S+ BYPASSRLS", shop.recover(compare, code=77))[0])
    shop.recover(repair)
    shop.in_copy("""ALTER TABLE orders ALTER is_gift SET DEFAULT false, ALTER is_gift SET NOT NULL;
                    ALTER TABLE refunds ALTER id ADD GENERATED ALWAYS AS IDENTITY; ALTER TABLE customers ENABLE ROW LEVEL SECURITY""")
    shop.shell(sequences)

    # No event has shown these.
    unseen = """ALTER TABLE customers ADD level int DEFAULT 1, ADD upper text GENERATED ALWAYS AS (upper(email)) STORED;
                CREATE UNLOGGED TABLE carts AS SELECT 1 AS id"""
    shop.source.run(unseen)
    shop.in_copy(unseen)
    shop.recover(compare, code=3)
    shop.job.settings.update({"input.topics.exclude": f"{shop.name}.public.carts",
                              "source.exclude.columns": "public.customers.upper"})
    shop.change("""UPDATE customers SET level = level WHERE id = 1;
                   INSERT INTO orders DEFAULT VALUES; INSERT INTO refunds DEFAULT VALUES""")
    shop.shell(diff)
    shop.recover(compare)
    shop.shell(sequences)
    application = """INSERT INTO orders DEFAULT VALUES RETURNING *; INSERT INTO refunds DEFAULT VALUES RETURNING *;
                     SELECT nextval('"Invoice''s %s"')"""
    assert shop.in_copy(application) == shop.source.run(application) == "7||open|||f\n3\n5000\n"


def test_the_copy_is_equal_again_after_a_lost_slot(shop):
    commands, tables = blocks(GUIDE, "After a lost slot")
    plan, delete = commands.splitlines()
    shop.ask_connector("PUT", "stop")
    shop.source.await_rows(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{shop.name}'", [(False,)])
    # One email is used again, and two change places.
    shop.source.run(f"""SELECT pg_drop_replication_slot('{shop.name}');
        DELETE FROM customers WHERE id = 1; INSERT INTO customers (email) VALUES ('a');
        UPDATE customers SET email = NULL WHERE id = 2; UPDATE customers SET email = 'b' WHERE id = 3;
        UPDATE customers SET email = 'c' WHERE id = 2; ALTER TABLE orders ADD is_gift boolean DEFAULT false, ALTER id TYPE bigint""")

    shop.in_copy(shop.in_copy(tables))
    assert shop.copy.rows("SELECT count(*) FROM orders") == [(3,)]
    shop.capture.add_mark()
    shop.capture.has_snapshot = False
    shop.ask_connector("DELETE", "offsets")
    shop.ask_connector("PUT", "resume")
    shop.change("")
    assert "1 surplus" in shop.recover(plan)
    shop.recover(delete)
    shop.assert_equal()


def test_the_job_goes_on_after_a_changed_key(shop):
    fill, rekey, settings, repair = blocks(GUIDE, "A changed key")
    shop.change("""UPDATE orders SET state = 'paid';
                   ALTER TABLE orders ADD tenant int DEFAULT 1, DROP CONSTRAINT orders_pkey, ADD PRIMARY KEY (tenant, id);
                   ALTER TABLE orders ALTER tenant DROP DEFAULT;
                   DELETE FROM orders WHERE id = 2; INSERT INTO orders (id, tenant) VALUES (1, 2)""", code=77)
    assert 'SET "tenant" = VALUE WHERE "tenant" IS NULL' in shop.job.log()
    shop.in_copy(fill)
    shop.run_job()
    shop.assert_equal()

    # The updates leave a large value alone, so their events can't make a row.
    foreign_key = "ALTER TABLE orders DROP CONSTRAINT orders_customer_fkey;"
    shop.change(f"""{foreign_key} UPDATE customers SET email = 'x' WHERE id = 1; DELETE FROM customers WHERE id = 4;
        INSERT INTO customers (email) VALUES ('e');
        ALTER TABLE customers ADD code uuid DEFAULT gen_random_uuid(), DROP CONSTRAINT customers_pkey, ADD PRIMARY KEY (code);
        UPDATE customers SET email = 'y' WHERE id = 2; INSERT INTO customers (id, email) VALUES (1, 'a')""", code=77)
    shop.in_copy(foreign_key + rekey)
    usual = dict(shop.job.settings)
    shop.job.settings.update(re.findall(r"(\S+) += (\S+)", settings.replace("shop", shop.name)))
    shop.run_job()
    shop.recover(repair)
    shop.job.settings = usual
    shop.change("UPDATE customers SET email = 'z' WHERE id = 3")
    shop.assert_equal()
