"""The client of MySQL against real servers, through mysql_client.c: the log-in, TLS, the session and its limits."""

import pathlib
import re
import subprocess

import pytest

from full import FULL
from kafka import cache_dir, free_ports
from machine import CHECKOUT
from mysql import MySQL
from relay import relayed
from service import environment_now, program, wait_until

PASSWORD, WRONG = "hush@/%1", "hush2"
CIPHER = "SHOW SESSION STATUS LIKE 'Ssl_cipher'"
DIGITS = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)"
ENDLESS = ", ".join(f"t {alias}" for alias in "abcdefghijklm")


def ask(address, *statements, password="", code=0, **environment):
    ran = subprocess.run([program("tests/broker/mysql_client"), address, password, *statements], capture_output=True,
                         encoding="latin-1", env={**environment_now(), **environment}, timeout=120)
    assert (ran.returncode, ran.stderr) == (code, "") and "hush" not in ran.stdout, ran
    return ran.stdout


def no_time_limit(shop):
    return "SET @@max_execution_time = 0" if isinstance(shop.server, MySQL) else "SET @@max_statement_time = 0"


@pytest.fixture
def shop(mysql_source, name):
    mysql_source.add_user(name, PASSWORD)
    mysql_source.run(DIGITS)
    return mysql_source


@pytest.fixture
def ca(mysql):
    return mysql.authority.path("ca.crt")


@pytest.fixture(params=["system", "archive"] if FULL else ["system"])
def library(request):
    """The environment that loads the system's libmariadb, or the one that tools/archive takes."""
    if request.param == "system":
        return {}
    folder = cache_dir() / "libmariadb"
    series, = re.findall(r'"mariadb-connector-c=(.*)"', (CHECKOUT / "tools/archive").read_text())
    assert (folder / f"series-{series}").exists(), "run tools/setup full"
    assert (folder / "lib/mariadb/libmariadb.so.3").exists()
    return {"LD_LIBRARY_PATH": f"{folder}/lib/mariadb:{folder}/lib"}


@pytest.fixture(scope="module")
def plain(mysql):
    with type(mysql)("--tls-version=" if isinstance(mysql, MySQL) else "--skip-ssl") as server:
        yield server


def by_name(address):
    """libmariadb 3.4 checks less for 127.0.0.1."""
    return address.replace("127.0.0.1", "localhost")


@pytest.mark.parametrize("query", ["ssl-ca={ca}", "ssl-mode=REQUIRED", "ssl-mode=DISABLED"])
def test_each_mode_logs_in_by_address_and_by_name_and_encrypts_as_it_says(shop, named_mysql, name, ca, library, query):
    other, query = named_mysql.create(name), query.format(ca=ca)
    other.add_user(name, PASSWORD)
    for address in shop.url(name, PASSWORD, query), by_name(other.url(name, PASSWORD, query)):
        said = ask(address, CIPHER, **library)
        assert said.startswith("Ssl_cipher|") and (said == "Ssl_cipher|\n") == ("DISABLED" in query)


def test_required_takes_a_certificate_of_another_name_and_an_unknown_authority(shop, name, library):
    said = ask(by_name(shop.url(name, PASSWORD, "ssl-mode=REQUIRED")), CIPHER, "KILL connection_id()", CIPHER, **library)
    assert said.count("Ssl_cipher|TLS") == 2


def test_the_systems_authorities_are_the_default(shop, name, ca, library):
    assert "|TLS" in ask(shop.url(name, PASSWORD, ""), CIPHER, SSL_CERT_FILE=str(ca), **library)


def test_the_passwords_setting_wins_and_no_option_file_is_read(shop, name, tmp_path):
    ask(shop.url(name, WRONG), CIPHER, password=PASSWORD)
    assert "source.database.password: MySQL: Access denied" in ask(shop.url(name, PASSWORD), CIPHER, password=WRONG, code=78)
    (tmp_path / ".my.cnf").write_text(f"[client]\npassword={PASSWORD}\n")
    assert "Access denied" in ask(shop.url(name), CIPHER, code=78, HOME=str(tmp_path))


def test_a_wrong_certificate_is_refused_before_the_password_is_sent(shop, named_mysql, name, ca, library):
    """A server that got this password would answer "Access denied"."""
    wrong_authorities = "", f"ssl-ca={ca.with_name('stranger.crt')}"
    for address in (*(shop.url(name, WRONG, query) for query in wrong_authorities),
                    *(by_name(named_mysql.admin.url(name, WRONG, query)) for query in wrong_authorities),
                    by_name(shop.url(name, WRONG, f"ssl-ca={ca}"))):
        assert "(error 2026). Name the host as its certificate does" in ask(address, CIPHER, code=78, **library)
    assert "ssl-ca: No such file" in ask(shop.url(name, WRONG, f"ssl-ca={ca}.gone"), CIPHER, code=78)


def test_a_server_without_tls_gets_no_password(plain, ca, library):
    for query in ("", f"ssl-ca={ca}", "ssl-mode=REQUIRED"):
        for address in plain.admin.url("root", WRONG, query), by_name(plain.admin.url("root", WRONG, query)):
            assert "Turn on the server's TLS" in ask(address, CIPHER, code=78, **library)
    assert "Access denied" in ask(plain.admin.url("root", WRONG), CIPHER, code=78, **library)


@pytest.mark.parametrize("query", ["ssl-ca={ca}", "ssl-mode=REQUIRED"])
def test_a_second_login_does_not_fall_back_to_plain_text(shop, plain, name, ca, library, query):
    with relayed(shop.url(name, PASSWORD, query.format(ca=ca)), bytes, later_port=plain.port) as address:
        first, _, second = ask(address, CIPHER, "KILL connection_id()", CIPHER, code=75, **library).splitlines()
    assert "|TLS" in first and "Turn on the server's TLS" in second


def test_a_wrong_database_is_a_wrong_setting_but_a_server_that_is_down_is_not(shop, name):
    assert "grant the user SELECT" in ask(shop.server.admin.url(name, PASSWORD), CIPHER, code=78)
    assert "Can't connect" in ask(f"mysql://u:hush@127.0.0.1:{free_ports(1)[0]}/shop", CIPHER, code=75)


def test_values_come_raw_whatever_the_server_presets(shop, name):
    shop.run("""SET GLOBAL init_connect = "SET NAMES latin1, time_zone = '+03:00', sql_select_limit = 1, autocommit = 0,
                sql_mode = 'ANSI_QUOTES', max_join_size = 1" """)
    try:
        said = ask(shop.url(name, PASSWORD), "SELECT x'00ff00', NULL", 'SELECT "", _utf8mb4 x\'f09f8db5\'',
                   "SELECT from_unixtime(1), @@autocommit", "SELECT id, id FROM t WHERE id < 2 ORDER BY 1")
    finally:
        shop.run("SET GLOBAL init_connect = ''")
    assert said == "\0\xff\0|null\n|\xf0\x9f\x8d\xb5\n1970-01-01 00:00:01|1\n0|0\n1|1\n"


@pytest.mark.parametrize("statement, begin, words", [
    ("DELETE FROM t", "77 none", "READ ONLY"),
    ("SELECT * FROM gone", "77 none", "error 1146"),
    ("SELECT 1, CAST('1x' AS signed)", "77 none", "warning 1292"),
    (f"SELECT 1, sum(a.id * m.id) FROM {ENDLESS}", "75 time", "time"),
    ("SELECT 1, repeat('x', 10000) FROM t a, t b, t c, t d", "75 size", "too large"),
    ("SELECT 1, repeat('x', 3000000)", "75 size", "too large"),
    ("KILL connection_id()", "75 none", "MySQL")])
def test_a_failed_statement_tells_its_kind_and_the_next_one_works(shop, ca, statement, begin, words):
    first = "DO 0" if begin == "75 time" else no_time_limit(shop)
    failure, row = ask(shop.url(query=f"ssl-ca={ca}"), first, statement, "SELECT count(*), 1 FROM t").splitlines()
    assert failure.startswith(begin) and words in failure and row == "10|1"


def test_it_does_not_wait_for_a_locked_table(shop):
    with subprocess.Popen([*shop.server.client(), shop.name], stdin=subprocess.PIPE, bufsize=0) as holder:
        holder.stdin.write(b"LOCK TABLES t WRITE;\n")
        wait_until(lambda: shop.run(f"SHOW OPEN TABLES FROM {shop.name} WHERE In_use > 0"))
        assert ask(shop.url(), no_time_limit(shop), "SELECT id, id FROM t").startswith("75 lock")


def test_no_program_is_linked_with_the_library_and_the_daemon_cannot_load_it():
    assert "mariadb" not in subprocess.check_output(["ldd", program("oncesink-recover")], text=True)
    assert b"libmariadb.so" not in pathlib.Path(program()).read_bytes()
