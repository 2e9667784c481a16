"""src/mysql against real servers, through mysql_client.c: the log-in, TLS, the session and its limits."""

import pathlib
import subprocess

import pytest

from kafka import free_ports
from mysql import MySQL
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


@pytest.mark.parametrize("query", ["ssl-ca={ca}", "ssl-mode=REQUIRED", "ssl-mode=DISABLED"])
def test_each_mode_logs_in_and_encrypts_as_it_says(shop, name, ca, query):
    said = ask(shop.url(name, PASSWORD, query.format(ca=ca)), CIPHER)
    assert said.startswith("Ssl_cipher|") and (said == "Ssl_cipher|\n") == ("DISABLED" in query)


def test_the_systems_authorities_are_the_default(shop, name, ca):
    assert "|TLS" in ask(shop.url(name, PASSWORD, ""), CIPHER, SSL_CERT_FILE=str(ca))


def test_the_passwords_setting_wins_and_no_option_file_is_read(shop, name, tmp_path):
    ask(shop.url(name, WRONG), CIPHER, password=PASSWORD)
    assert "source.database.password: MySQL: Access denied" in ask(shop.url(name, PASSWORD), CIPHER, password=WRONG, code=78)
    (tmp_path / ".my.cnf").write_text(f"[client]\npassword={PASSWORD}\n")
    assert "Access denied" in ask(shop.url(name), CIPHER, code=78, HOME=str(tmp_path))


def test_a_wrong_certificate_is_refused_before_the_password_is_sent(shop, name, ca):
    """A server that got this password would answer "Access denied"."""
    for address in (shop.url(name, WRONG, ""), shop.url(name, WRONG, f"ssl-ca={ca.with_name('stranger.crt')}"),
                    shop.url(name, WRONG, f"ssl-ca={ca}").replace("127.0.0.1", "localhost")):
        assert "(error 2026). Name the host as its certificate does" in ask(address, CIPHER, code=78)
    assert "ssl-ca: No such file" in ask(shop.url(name, WRONG, f"ssl-ca={ca}.gone"), CIPHER, code=78)


def test_a_server_without_tls_gets_no_password(mysql, ca):
    with type(mysql)("--tls-version=" if isinstance(mysql, MySQL) else "--skip-ssl") as plain:
        for query in ("", f"ssl-ca={ca}", "ssl-mode=REQUIRED"):
            assert "Turn on the server's TLS" in ask(plain.admin.url("root", WRONG, query), CIPHER, code=78)
        assert "Access denied" in ask(plain.admin.url("root", WRONG), CIPHER, code=78)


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
