"""What tools/archive builds, in a root that has only glibc 2.28, /proc and certificates.

An ordinary user unpacks it into a folder with blanks, and starts it through symbolic links. Entering the root needs root.
"""

import os
import pathlib
import runpy
import shutil
import ssl
import subprocess

import pytest

from hardening import assert_compiled_hardened, assert_linked_hardened
from machine import CHECKOUT
from one_row import one_row_copied
from postgres import Postgres
from secured import USER, SecuredKafka
from sql_case import Case

TOOL = runpy.run_path(str(CHECKOUT / "tools/archive"))
NOBODY = 65534
CA_FILES = {"debian": "/etc/ssl/certs/ca-certificates.crt", "red_hat": "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
            "older_red_hat": "/etc/pki/tls/certs/ca-bundle.crt", "suse": "/etc/ssl/ca-bundle.pem"}
ROWS = [("a", "Oslo"), ("b", "Porto")]
QUERY = "SELECT kafka_key, kafka_value FROM seen ORDER BY 1"


class OldRoot:
    def __init__(self, folder, archive):
        assert os.getuid() == 0, "only root can enter another root"
        self.folder, self.added = folder, []
        folder.chmod(0o755)
        shutil.copytree(TOOL["SYSROOT"] / "lib64", folder / "lib64")
        for name in ("proc", "tmp", "home", "home/my programs"):
            (folder / name).mkdir()
            os.chown(folder / name, NOBODY, NOBODY)
        with archive.open("rb") as packed:
            subprocess.run(["tar", "-xz"], stdin=packed, cwd=folder / "home/my programs", user=NOBODY, group=NOBODY, check=True)
        self.tree, = (folder / "home/my programs").iterdir()
        for program in self.tree.glob("bin/*"):
            (folder / "home" / program.name).symlink_to(program.relative_to(folder / "home"))

    def add(self, path, text):
        file = self.folder / str(path).lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        self.added.append(file)

    def run(self, program, *arguments, code=0, **environment):
        ran = subprocess.run(
            ["unshare", "--mount", f"--root={self.folder}", "--mount-proc", "--wd=/home", f"--setuid={NOBODY}",
             f"--setgid={NOBODY}", f"./{program}", *arguments], env={"HOME": "/home", **environment},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
        assert ran.returncode == code, ran.stdout
        return ran.stdout

    def add_job(self, settings):
        self.add("/home/job.conf", "".join(f"{name} = {value}\n" for name, value in settings.items()))

    def run_job(self, settings, option="--until-end", **how):
        self.add_job(settings)
        return self.run("oncesinkd", option, "job.conf", **how)


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    made = subprocess.run([CHECKOUT / "tools/archive"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert made.returncode == 0, made.stdout
    archive, = TOOL["BUILD"].glob("*.tar.gz")
    root = OldRoot(tmp_path_factory.mktemp("root"), archive)
    yield root
    shutil.rmtree(root.folder)


@pytest.fixture
def root(unpacked):
    """Without certificates."""
    yield unpacked
    while unpacked.added:
        unpacked.added.pop().unlink(missing_ok=True)


@pytest.fixture(scope="module")
def secured():
    """Its OAuth provider speaks TLS, too."""
    with SecuredKafka() as kafka, kafka.provider as provider:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(kafka.authority.path("server.pem"))
        provider.server.get_request = lambda: (tls.wrap_socket(provider.server.socket.accept()[0], server_side=True), None)
        yield kafka


@pytest.fixture(scope="module")
def postgres(secured):
    server = Postgres(ssl="on", ssl_cert_file="../server.pem", ssl_key_file="../server.pem")
    pem = pathlib.Path(shutil.copy(secured.authority.path("server.pem"), server.dir))
    pem.chmod(0o600)
    shutil.chown(pem, "postgres")
    with server:
        server.admin.run("CREATE ROLE loader LOGIN SUPERUSER PASSWORD 'sesame'")
        yield server


@pytest.fixture
def jobs(secured, peer, database, tmp_path, name):
    """The settings of jobs that name no certificate, by the library that they put to the test."""
    topics = peer.at(secured.bootstrap)
    Case(topics, tmp_path, name, {"in": 1}).feed(*ROWS)
    topics("acls", user=USER, acls=[["topic", name, "all", "prefixed"], ["group", name, "all", "prefixed"],
                                    ["cluster", "kafka-cluster", "describe_configs"]])
    database.run("CREATE TABLE seen (kafka_key text, kafka_value text)")
    scram = secured.login("SCRAM", **{"ssl.ca.location": None})
    logins = {
        "librdkafka": scram,
        "libpq": {**scram, "output.database.password": "sesame", "output.database":
                  database.address_for("loader") + "?sslrootcert=system&require_auth=scram-sha-256"},
        "libcurl": secured.login("TOKEN", **{"sasl.oauthbearer.token.endpoint.url":
                                             secured.provider.url.replace("http:", "https:")})}
    return {library: {"job.name": f"{name}-{library}", "input.topics": f"{name}-in", "output.table": "seen", **login}
            for library, login in logins.items()}


@pytest.mark.parametrize("system", CA_FILES)
def test_it_fills_tables_over_tls_with_the_hosts_certificates(root, secured, jobs, database, name, system):
    root.add(CA_FILES[system], secured.authority.text("ca.crt"))
    for settings in jobs.values():
        assert "HTTP at" in root.run_job({**settings, "http.listen": "127.0.0.1:0"})
        root.run("oncesink-recover", "status", "job.conf")
    assert database.rows(QUERY) == ROWS
    for library in ("librdkafka", "libcurl"):
        assert root.run("sqlite3", f"{name}-{library}.db", QUERY).split() == ["|".join(row) for row in ROWS]


@pytest.mark.parametrize("host_has", ["stranger.crt", None])
@pytest.mark.parametrize("library, code, words", [("librdkafka", 78, "a CA that isn't known here"),
                                                  ("libpq", 77, "certificate verify failed"),
                                                  ("libcurl", 78, "unable to get local issuer certificate")])
def test_an_unknown_ca_is_refused_though_the_builds_folder_has_it(root, secured, jobs, library, code, words, host_has):
    if host_has:
        root.add(CA_FILES["debian"], secured.authority.text(host_has))
    for path in (TOOL["CONDA"] / "ssl/cert.pem", TOOL["CONDA"] / "ssl/cacert.pem", "/home/ca.crt"):
        root.add(path, secured.authority.text("ca.crt"))
    jobs["libpq"]["ssl.ca.location"] = "/home/ca.crt"
    assert words in root.run_job(jobs[library], "--check=brokers", code=code)
    root.run_job(jobs[library], SSL_CERT_FILE="/home/ca.crt")


def test_compare_logs_in_to_mysql_over_tls(root, secured, peer, mysql, mysql_source, database, tmp_path, name):
    """MySQL 8 needs the plug-in caching_sha2_password."""
    root.add_job(one_row_copied(peer.at(secured.bootstrap), tmp_path, name, mysql_source, database))
    compare = "oncesink-recover", "compare", "--strict", "--wait=0", "job.conf"
    assert "?ssl-ca=FILE" in root.run(*compare, code=78)
    root.add(CA_FILES["red_hat"], mysql.authority.text("ca.crt"))
    root.run(*compare)


def test_compare_logs_in_by_a_hosts_name_in_each_tls_mode(root, secured, peer, mysql, named_mysql, database, tmp_path, name):
    source = named_mysql.create(name)
    settings = one_row_copied(peer.at(secured.bootstrap), tmp_path, name, source, database)
    root.add("/etc/hosts", "127.0.0.1 localhost\n")
    root.add("/home/ca.crt", mysql.authority.text("ca.crt"))

    def compare(query, code=0):
        root.add_job(settings | {"source.database": source.url(name, "sesame", query).replace("127.0.0.1", "localhost")})
        root.run("oncesink-recover", "compare", "--strict", "--wait=0", "job.conf", code=code)

    compare("ssl-mode=REQUIRED")
    compare("ssl-mode=VERIFY_IDENTITY&ssl-ca=/home/ca.crt")
    compare("ssl-mode=VERIFY_IDENTITY", code=78)
    compare("ssl-mode=DISABLED", code=78)
    source.run(f"ALTER USER {name} REQUIRE NONE")
    compare("ssl-mode=DISABLED")


def test_kerberos_gets_the_archives_plug_in(root, secured):
    """The broker offers no Kerberos, so only the loader can tell."""
    said = root.run_job({"job.name": "kerberos", "input.topics": "in", "bootstrap.servers": secured.at("OPEN_SCRAM"),
                         "security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.keytab": "none",
                         "sasl.kerberos.min.time.before.relogin": 0}, code=78, LD_DEBUG="files")
    assert f"calling init: /home/my programs/{root.tree.name}/sbin/../lib/oncesink/sasl2/libgssapiv2.so" in said


def test_a_child_gets_none_of_the_jobs_files(root, secured, tmp_path):
    """glibc 2.28 has no call for that. The job runs on this machine, which has a shell."""
    with open(tmp_path / "job.conf", "w") as inherited:
        inherited.write(f"job.name = j\ninput.topics = in\nbootstrap.servers = {secured.at('TOKEN')}\n"
                        "security.protocol = SASL_PLAINTEXT\nsasl.mechanisms = OAUTHBEARER\n"
                        "sasl.oauthbearer.token.command = ls -l /proc/self/fd >files && exit 127\n")
        inherited.flush()
        subprocess.run([root.tree / "bin/oncesinkd", "job.conf"], cwd=tmp_path, pass_fds=[inherited.fileno()], timeout=120)
    assert "job.conf" not in (tmp_path / "files").read_text()


def test_its_programs_are_hardened(root):
    assert_linked_hardened(root.tree / "bin")
    assert_compiled_hardened(TOOL["BUILD"])


def test_no_file_names_the_builds_folders(root):
    assert [file for file in root.tree.rglob("*") if file.is_file()
            and any(bytes(TOOL[folder]) in file.read_bytes() for folder in ("CACHE", "BUILD"))] == []


def test_it_has_our_librdkafka_a_sound_sqlite_manuals_and_licences(root):
    said = root.run("oncesinkd", "--version", MALLOC_CONF="confirm_conf:true")
    assert "narenas:1" in said
    assert tuple(map(int, root.run("sqlite3", "--version").split()[0].split("."))) >= (3, 51, 3)
    root.run("oncesink-simulate", "--help")
    for pattern in ("oncesinkd.8*", "librdkafka/LICENSES.txt", "yyjson/LICENSE", "openssl/LICENSE*", "gnutls/recipe",
                    "mariadb-connector-c/COPYING.LIB", "mariadb/caching_sha2_password.so"):
        assert list(root.tree.rglob(pattern)), pattern
    assert not list(root.tree.rglob("*readline*"))


def test_the_build_refuses_a_newer_glibc_a_missing_library_and_the_gpl(root, tmp_path):
    for file, words in (("/bin/true", "GLIBC_2.34. not found"), (root.tree / "bin/sqlite3", "libsqlite3")):
        with pytest.raises(SystemExit, match=words):
            TOOL["check_loading"](pathlib.Path(shutil.copy(file, tmp_path)), tmp_path)
    with pytest.raises(SystemExit, match="readline is under GPL"):
        TOOL["add_licence"]({"name": "readline", "license": "GPL-3.0-only", "extracted_package_dir": tmp_path}, tmp_path)
