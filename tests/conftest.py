"""What broker and crash tests share: one real Kafka and one peer a run, topics with unique names.

ONCESINK_PRESET chooses the build (default debug); support/full.py has the sizes.
"""

import itertools
import os
import pathlib
import signal
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "support"))
# These have assertions without a message: pytest shall print their values.
pytest.register_assert_rewrite("fidelity", "recover")

import resume       # noqa: E402
import sanitizers   # noqa: E402
from comparing import Drift     # noqa: E402
from copies import Copy, whole_database     # noqa: E402
from debezium import LOGICAL, Capture, Connect  # noqa: E402
from full import FULL, SOAK     # noqa: E402
from job import Job         # noqa: E402
from kafka import SHORT_LIVED, Kafka, jvm_options      # noqa: E402
from members import Members  # noqa: E402
from mysql import MariaDB, MySQL    # noqa: E402
from orders import OrdersJob  # noqa: E402
from peer import Peer       # noqa: E402
from postgres import Postgres  # noqa: E402
from proxy import Proxy     # noqa: E402
from secured import Authority   # noqa: E402
from service import Service  # noqa: E402
from sql_case import Case   # noqa: E402

jvm_options.append(SHORT_LIVED)

_numbers = itertools.count(1)

# CI leaves these out, so that it ends in time on a slow machine. tests/README.md says how they are chosen.
collect_ignore = [] if FULL else pathlib.Path(__file__).with_name("full_only.txt").read_text().split()


def pytest_configure(config):
    config.pluginmanager.register(sanitizers)
    if "ONCESINK_SNAPSHOT" in os.environ:
        config.pluginmanager.register(resume)


def delete_all_topics(at):
    """A broker updates the meters of each topic that was ever used, which would slow the later tests."""
    at("delete_topics", topics=at("list_topics")["topics"])


@pytest.fixture(scope="session")
def kafka():
    with Kafka() as running:
        yield running


@pytest.fixture
def broker(kafka):
    """The run's broker, for a test that kills, stops or freezes it. It runs again after the test."""
    yield kafka
    kafka.process.send_signal(signal.SIGCONT)
    if kafka.process.poll() is not None:
        kafka.start()


@pytest.fixture(scope="session")
def second_kafka():
    # With a short session a busy machine fences the broker, which then skips markers (KAFKA-20734).
    with Kafka(proxied=True, broker_session_timeout_ms=9000) as kafka, Proxy([kafka]) as proxy:
        yield kafka, proxy


@pytest.fixture(scope="module")
def proxied_kafka(second_kafka, peer):
    yield second_kafka
    delete_all_topics(peer.at(second_kafka[0].bootstrap))


@pytest.fixture
def proxied(proxied_kafka):
    """A second broker and the proxy before it, which begins each test without rules."""
    proxied_kafka[1].clear()
    yield proxied_kafka
    proxied_kafka[1].clear()


@pytest.fixture(scope="session")
def peer():
    running = Peer().start()
    yield running
    running.close()


@pytest.fixture(scope="module")
def topics(kafka, peer):
    """The peer's commands at the run's broker. Its topics end with the tests of one file."""
    at = peer.at(kafka.bootstrap)
    yield at
    delete_all_topics(at)


@pytest.fixture
def name():
    """A word that no other test uses, for topics and jobs."""
    return f"t{next(_numbers)}"


@pytest.fixture
def new_members(topics, tmp_path, name):
    """Makes a shared job (Members' arguments)."""
    made = []

    def make(at=topics, **how):
        made.append(Members(at, tmp_path, f"{name}-{len(made)}", **how))
        return made[-1]
    yield make
    for members in made:
        members.close()


@pytest.fixture
def new_job(topics, tmp_path, name):
    """Makes jobs (Job's arguments); the first is called `name`, and all are ended with the test."""
    jobs = []

    def make(at=topics, **how):
        suffix = f"-{len(jobs)}" if jobs else ""
        jobs.append(Job(at, tmp_path, name + suffix, **how))
        return jobs[-1]
    yield make
    for job in jobs:
        job.close()


@pytest.fixture
def new_orders(topics, tmp_path, name):
    """Makes jobs with a SQL pipeline over orders (OrdersJob's arguments); all are ended with the test."""
    jobs = []

    def make(**how):
        jobs.append(OrdersJob(topics, tmp_path, f"{name}-{len(jobs)}", **how))
        return jobs[-1]
    yield make
    for job in jobs:
        job.service.close()


@pytest.fixture
def new_case(topics, tmp_path, name):
    cases = []

    def make(inputs, **how):
        cases.append(Case(topics, tmp_path, f"{name}-{len(cases)}", inputs, **how))
        return cases[-1]
    yield make
    for case in cases:
        case.service.close()


@pytest.fixture(scope="session")
def postgres_server():
    # Each minute, autovacuum visits the databases of all tests that have ended.
    with Postgres(autovacuum="on" if SOAK else "off") as running:
        yield running


@pytest.fixture(scope="module")
def postgres(postgres_server):
    """The run's PostgreSQL. Its files may be in memory, which the databases of --full would fill."""
    yield postgres_server
    if FULL:
        admin = postgres_server.admin
        for name, in admin.rows("SELECT datname FROM pg_database WHERE NOT datistemplate AND datname <> current_database()"):
            admin.run('DROP DATABASE "%s" WITH (FORCE)' % name.replace('"', '""'))


@pytest.fixture
def database(postgres, name):
    """An empty database at the run's PostgreSQL."""
    return postgres.create(name)


@pytest.fixture(scope="module")
def logical_postgres():
    """A second PostgreSQL, whose log Debezium can read."""
    with Postgres(**LOGICAL) as running:
        yield running


@pytest.fixture
def source(logical_postgres, name):
    """An empty database there."""
    return logical_postgres.create(name)


@pytest.fixture(scope="module", params=[MariaDB, MySQL] if FULL else [MariaDB])
def mysql(request, tmp_path_factory):
    """MariaDB, and in the full size also MySQL 8. It offers TLS: a client trusts mysql.authority.path("ca.crt")."""
    with request.param(authority=Authority(tmp_path_factory.mktemp("mysql") / "certificates")) as running:
        yield running


@pytest.fixture(scope="module")
def named_mysql(mysql):
    """A server whose certificate is for localhost. That of `mysql` is for 127.0.0.1."""
    authority = mysql.authority
    authority.issue("named", "localhost", "DNS:localhost")
    with type(mysql)(f"--ssl-key={authority.path('named.key')}", f"--ssl-cert={authority.path('named.crt')}") as server:
        yield server


@pytest.fixture
def mysql_source(mysql, name):
    """An empty database there."""
    return mysql.create(name)


@pytest.fixture(scope="module")
def connect(topics):
    """Kafka Connect with Debezium. It is large, so it ends with the tests of one file."""
    with Connect(topics, ["postgres", "mariadb", "mysql", "avro"] if FULL else ["postgres", "mariadb"]) as running:
        yield running


@pytest.fixture
def own_topics(topics, name):
    """Deletes the topics NAME.… when the test ends: hundreds of them would slow the later tests."""
    yield
    topics("delete_topics", topics=[topic for topic in topics("list_topics")["topics"] if topic.startswith(f"{name}.")])


@pytest.fixture
def new_capture(connect, own_topics, name):
    """Lets Debezium read a source into the topics NAME.… (Capture's arguments), until the test ends."""
    captures = []

    def make(*arguments, **how):
        captures.append(Capture(connect, name, *arguments, **how))
        return captures[-1]
    yield make
    for capture in captures:
        capture.close()


@pytest.fixture
def new_copy(topics, own_topics, tmp_path, name, database):
    """Makes a job that copies the topics NAME.… into `database` (settings); it is ended with the test."""
    copies = []

    def make(**settings):
        copies.append(Copy(topics, tmp_path, name, database, **settings))
        return copies[-1]
    yield make
    for copy in copies:
        copy.service.close()


@pytest.fixture
def whole_database_job(topics, tmp_path, name, database):
    """The job that the guide begins with, from the topics NAME.public.… into `database`."""
    service = Service(tmp_path / name, whole_database(topics.bootstrap, name, database))
    yield service
    service.close()


@pytest.fixture
def drift(topics, own_topics, tmp_path, name, source, database):
    """A job that copies `source` into `database`, from events that the test makes."""
    database.run("CREATE TABLE gate (id int PRIMARY KEY)")     # for Drift.start_held
    with Drift(topics, tmp_path, name, source, database) as running:
        yield running


@pytest.fixture
def new_service(topics, tmp_path, name):
    """Services on one input topic, each with an output topic of its own; ended with the test."""
    services = []

    def make(topic, settings):
        number = len(services)
        output = f"{name}-out{number}"
        topics("create_topics", topics={output: {"partitions": 3}})
        services.append(Service(tmp_path / f"{name}-{number}", {
            "job.name": f"{name}-{number}", "bootstrap.servers": topics.bootstrap,
            "input.topics": topic, "output.topic": output, **settings}))
        return services[-1]
    yield make
    for service in services:
        service.close()
