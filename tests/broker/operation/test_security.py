"""Behind locked doors: TLS, SCRAM, client certificates and ACLs on a real Kafka. What can't work
ends in one line that names the thing, the place and the way out, with the right exit code; what may
come right is tried again; and no secret is anywhere."""

import os
import pathlib
import re
import resource
import shlex
import shutil
import signal
import subprocess
import tempfile
import time

import pytest

from full import FULL
from job import Job
from job_status import LISTEN, await_told
from kafka import die_with_parent
from manual import blocks
from members import SHARED
from provider import SECRET
from recover import recover
from secured import KEY_PASSWORD, PASSWORD, USER, SecuredKafka
from service import SLOWNESS, Service, program

COUNT = 200


@pytest.fixture(scope="module")
def secured():
    with SecuredKafka() as running, running.provider:
        yield running


@pytest.fixture
def at(secured, peer):
    """The peer's commands, by the door that is open to it."""
    return peer.at(secured.bootstrap)


@pytest.fixture
def new_job(at, secured, tmp_path, name):
    """A job that logs in at a listener, by default with a name and a password of its own."""
    jobs = []

    def make(listener="OPEN_SCRAM", settings=None, user=name, **how):
        if user == name and "SCRAM" in listener:
            at("password", user=name, password=f"secret-of-{name}")
            settings = {"sasl.username": name, "sasl.password": f"secret-of-{name}",
                        **(settings or {})}
        jobs.append(Job(at, tmp_path, name, settings=secured.login(listener, **(settings or {})),
                        **how))
        jobs[-1].feed(COUNT)
        return jobs[-1]
    yield make
    for job in jobs:
        job.close()


def rights(job):
    """What the job's user needs, as lists of resource, name and operation."""
    return ([["topic", topic, "read"] for topic in job.inputs]
            + [["topic", topic, operation] for topic in job.outputs
               for operation in ("read", "write")]
            + [["group", job.name, "read"], ["transactional_id", job.name, "write"],
               ["cluster", "kafka-cluster", "describe_configs"]]
            + [["topic", topic, "describe_configs"] for topic in (*job.inputs, *job.outputs)])


def lines(service, level):
    return [line for line in service.log().splitlines() if f"Z {level}: " in line]


def ends_with(service, code, *words):
    """Ends by itself, and says all of `words` in its only line of warning or error."""
    assert service.run(timeout_s=120 * SLOWNESS) == code, service.log_tail()
    said = lines(service, "error")
    slow = "until it works"     # of a machine with too much to do
    warned = [line for line in lines(service, "warning") if slow not in line]
    assert len(said) == 1 and not warned, service.log_tail()
    for word in words:
        assert word in said[0], said[0]


# ── a log-in that works ─────────────────────────────────────────────────────────────────────────

@pytest.mark.parametrize("how", ["key", "locked_key", "pem"])
def test_a_client_certificate_lets_in(secured, new_job, monkeypatch, how):
    path = secured.authority.path
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(secured.authority.folder))
    job = new_job("MTLS", {
        "key": {},
        "locked_key": {"ssl.key.location": path("client-locked.key"),
                       "ssl.key.password": KEY_PASSWORD},
        "pem": {"ssl.key.location": None, "ssl.certificate.location": None,
                "ssl.key.pem": "${file:${env:CREDENTIALS_DIRECTORY}/client.key}",
                "ssl.certificate.pem": "${file:${env:CREDENTIALS_DIRECTORY}/client.crt}"},
    }[how])
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert not lines(job.service, "warning"), job.service.log_tail()
    job.assert_exactly_once(COUNT)


def test_a_job_gets_in_and_stays_in_while_tokens_and_log_ins_expire(secured, new_job):
    """A log-in is good for 2 s, a token for 4 s. At first the provider is away."""
    provider = secured.provider
    provider.life_s = 4
    provider.stop()
    job = new_job("TOKEN", {"http.listen": LISTEN})
    job.service.start()
    await_told(job.service, provider.url, ready=False)
    job.service.await_log(f"warning: no token for authentication to Kafka: {provider.url}.*; trying again")
    provider.start()
    count = COUNT
    while provider.asked < 4:
        job.await_relayed(count)
        job.feed(COUNT, first=count)
        count += COUNT
    job.await_relayed(count)
    job.service.stop()
    job.assert_exactly_once(count)
    assert recover("audit", job.service.file).code == 0     # it logs in, too
    assert SECRET not in job.service.log()


@pytest.mark.parametrize("decodes", [False, True])
def test_a_secret_is_sent_in_the_form_that_the_provider_takes(secured, new_job, monkeypatch, decodes):
    monkeypatch.setattr(secured.provider, "secret", "a+b%2Fc")
    monkeypatch.setattr(secured.provider, "decodes", decodes)
    job = new_job("TOKEN", {"sasl.oauthbearer.client.secret": "a+b%2Fc"})
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(COUNT)


# ── one that can't ──────────────────────────────────────────────────────────────────────────────

REFUSED = {
    "wrong_password": ("SCRAM", {"sasl.password": "not-the-password"},
                       "sasl.username and sasl.password"),
    "unknown_user": ("SCRAM", {"sasl.username": "nobody"}, "sasl.username and sasl.password"),
    "other_mechanism": ("SCRAM", {"sasl.mechanisms": "PLAIN"}, "SCRAM-SHA-512"),
    "unknown_ca": ("SCRAM", {"ssl.ca.location": "stranger.crt"}, "ssl.ca.location"),
    "no_ca": ("SCRAM", {"ssl.ca.location": None}, "ssl.ca.location"),
    "expired_server_certificate": ("LATE", {}, "has expired"),
    "refused_token": ("TOKEN", {"sasl.oauthbearer.token.command": "echo not.a.token"},
                      "doesn't take the token"),
    "certificate_of_another_host": ("ELSEWHERE", {}, "another host"),
    "expired_client_certificate": ("MTLS", {"ssl.certificate.location": "client-expired.crt",
                                            "ssl.key.location": "client-expired.key"},
                                   "refused our certificate"),
    "no_client_certificate": ("MTLS", {"ssl.certificate.location": None, "ssl.key.location": None},
                              "wants a client certificate"),
    "client_certificate_of_a_stranger": ("MTLS", {"ssl.certificate.location": "stranger.crt",
                                                  "ssl.key.location": "stranger.key"},
                                         "wants a client certificate"),
}


def bare(secured, folder, listener, settings):
    """A service that won't come as far as needing topics."""
    settings = {name: secured.authority.path(value)
                if value and value.endswith((".crt", ".key")) else value
                for name, value in settings.items()}
    return Service(folder, {"job.name": "locked-out", "input.topics": "in",
                            **secured.login(listener, **settings)})


@pytest.mark.parametrize("how", REFUSED)
def test_a_log_in_that_cannot_work_ends_the_start(secured, tmp_path, how):
    listener, settings, words = REFUSED[how]
    service = bare(secured, tmp_path, listener, settings)
    ends_with(service, 78, "authentication to Kafka failed", secured.at(listener), words)
    assert PASSWORD not in service.log() and "not-the-password" not in service.log()


def test_a_refusal_by_the_outputs_cluster_tells_of_the_prefix(secured, new_job):
    job = new_job("MTLS", {"output.bootstrap.servers": secured.at("MTLS"), "output.security.protocol": "SSL"})
    ends_with(job.service, 78, "ssl.ca.location must hold", "need the prefix 'output.'")


def test_a_provider_that_gives_no_token_ends_the_start(secured, tmp_path):
    service = bare(secured, tmp_path, "TOKEN", {"sasl.oauthbearer.client.secret": "not-the-secret"})
    ends_with(service, 78, "authentication to Kafka failed", secured.provider.url,
              "(HTTP 401): invalid_client: The client's secret is wrong.")
    assert "not-the-secret" not in service.log()


def test_a_secret_that_the_provider_repeats_is_hidden(secured, tmp_path, monkeypatch):
    monkeypatch.setattr(secured.provider, "answer", lambda *_: (401, "q+z q%2Bz " * 100))
    service = bare(secured, tmp_path, "TOKEN", {"sasl.oauthbearer.client.secret": "q+z"})
    ends_with(service, 78, "(HTTP 401): [hidden] [hidden] [hidden]")
    assert "q+" not in service.log() and "q%" not in service.log()


def test_a_password_in_quotation_marks_is_named(secured, tmp_path):
    """Nobody can see them: the password is hidden."""
    service = bare(secured, tmp_path, "SCRAM", {"sasl.password": f'"{PASSWORD}"'})
    assert service.run(timeout_s=120 * SLOWNESS) == 78, service.log_tail()
    assert "sasl.password is in quotation marks" in lines(service, "error")[0], service.log_tail()
    assert PASSWORD not in service.log()


def test_a_log_in_where_none_is_wanted_ends_the_start(secured, tmp_path):
    service = bare(secured, tmp_path, "OPEN_SCRAM", {"bootstrap.servers": secured.bootstrap})
    ends_with(service, 78, secured.bootstrap, "security.protocol")


@pytest.mark.parametrize("how, words", [
    ({"ssl.key.location": "client-locked.key", "ssl.key.password": "not-the-password"},
     "ssl.key.password"),
    ({"ssl.ca.location": "nowhere.crt"}, "ssl.ca.location"),
    ({"ssl.certificate.location": "nowhere.crt"}, "ssl.certificate"),
])
def test_a_key_that_cannot_be_used_is_found_before_a_broker_is_asked(secured, tmp_path, how, words):
    service = bare(secured, tmp_path, "MTLS", how)
    ends_with(service, 78, words)
    assert "not-the-password" not in service.log()


@pytest.mark.parametrize("protocol, listener, words", [
    ("PLAINTEXT", "MTLS", "as a TLS listener does"),
    ("SSL", None, "as a listener without TLS does"),
    ("PLAINTEXT", "OPEN_SCRAM", "with SASL authentication"),
])
def test_a_wrong_port_is_named_and_tried_again(secured, tmp_path, protocol, listener, words):
    """A load balancer that has no broker looks the same: no reason to end."""
    where = secured.at(listener) if listener else secured.bootstrap
    service = Service(tmp_path, {
        "job.name": "misled", "input.topics": "in", "bootstrap.servers": where,
        "security.protocol": protocol, "ssl.ca.location": secured.authority.path("ca.crt")})
    service.start()
    said = service.await_log(f"warning: .*{re.escape(where)}.*{words}.*").group()
    assert "security.protocol may have to be" in said
    service.stop()


# ── a log-in that goes wrong while it runs ──────────────────────────────────────────────────────

def test_a_password_that_changes_under_a_running_service(at, new_job):
    """The broker asks for it anew every 2 s (connections.max.reauth.ms)."""
    job = new_job("SCRAM")
    at("acls", user=job.name, acls=rights(job))
    job.service.start()
    job.await_relayed(COUNT)
    at("password", user=job.name, password="another")
    job.service.await_log(r"warning: .*sasl.username and sasl.password; trying again", 60)
    time.sleep(3)       # by then every connection has been asked
    job.feed(COUNT, first=COUNT)
    time.sleep(1)
    assert job.service.running(), job.service.log_tail()
    assert job.tally()["records"] < 2 * COUNT
    # The new password lets it in again without a new start.
    job.service.file.write_text(job.service.file.read_text().replace(f"secret-of-{job.name}", "another"))
    job.service.signal(signal.SIGHUP)
    job.service.await_log(r"sasl.password = \[hidden\] from now on")
    job.await_relayed(2 * COUNT)
    job.service.stop()
    job.assert_exactly_once(2 * COUNT)


def test_a_refused_password_is_read_from_its_file_again(at, new_job, tmp_path, name):
    file = tmp_path / "password"
    file.write_text(f"secret-of-{name}")
    job = new_job("SCRAM", {"sasl.password": f"${{file:{file}}}"})
    at("acls", user=name, acls=rights(job))
    job.service.start()
    job.await_relayed(COUNT)
    at("password", user=name, password="another")
    job.service.await_log(r"warning: .*sasl.username and sasl.password; trying again", 60)
    file.write_text("another\n")
    job.service.await_log("sasl.password has changed in the file")
    job.feed(COUNT, first=COUNT)
    job.await_relayed(2 * COUNT)
    job.service.stop()
    job.assert_exactly_once(2 * COUNT)


def test_a_refused_client_secret_is_read_from_its_file_again(secured, new_job, tmp_path, monkeypatch):
    """The provider calls a token short-lived that the broker takes for long, so only the provider refuses."""
    file = tmp_path / "secret"
    file.write_text(SECRET)
    monkeypatch.setattr(secured.provider, "life_s", 3600)
    token = secured.provider.token()
    monkeypatch.setattr(secured.provider, "token", lambda: token)
    monkeypatch.setattr(secured.provider, "life_s", 1)
    job = new_job("TOKEN", {"sasl.oauthbearer.client.secret": f"${{file:{file}}}"})
    job.service.start()
    job.await_relayed(COUNT)
    monkeypatch.setattr(secured.provider, "secret", "another")
    job.service.await_log("warning: no token for authentication to Kafka: .*HTTP 401")
    file.write_text("another")
    job.service.await_log("there is a token for authentication to Kafka again")
    job.service.stop()


RENEWED = {     # the setting, its good file, and one with which the log-in fails
    "key": [("ssl.certificate.location", "client.crt", "client-expired.crt"),
            ("ssl.key.location", "client.key", "client-expired.key")],
    "pem": [("ssl.certificate.pem", "client.crt", "client-expired.crt"),
            ("ssl.key.pem", "client.key", "client-expired.key")],
    "ca_of_the_outputs": [("output.ssl.ca.location", "ca.crt", "stranger.crt")],
}


@pytest.mark.parametrize("how", RENEWED)
def test_keys_and_certificates_are_read_again_at_sighup_and_after_a_refusal(secured, new_job, tmp_path, how):
    """Quiet connections are closed, so each batch needs a new handshake."""
    settings = {"connections.max.idle.ms": 500}
    if how == "pem":
        settings |= {"ssl.certificate.location": None, "ssl.key.location": None}
    if how == "ca_of_the_outputs":
        settings |= {f"output.{name}": value for name, value in secured.login("MTLS").items()}
    for name, good, _ in RENEWED[how]:
        file = shutil.copy(secured.authority.path(good), tmp_path / name)
        settings[name] = f"${{file:{file}}}" if how == "pem" else file
    job = new_job("MTLS", settings)
    job.service.start()
    job.await_relayed(COUNT)
    job.service.await_log("batch 1 settled")    # until then it makes new clients, which read the files

    for name, _, _ in RENEWED[how]:
        (tmp_path / name).write_text("half a file")
    job.service.signal(signal.SIGHUP)
    job.service.await_log("stay as they were: .*ssl")

    for name, _, bad in RENEWED[how]:
        shutil.copy(secured.authority.path(bad), tmp_path / name)
    job.service.signal(signal.SIGHUP)
    job.service.await_log("the keys and certificates for Kafka were read again")
    count = COUNT
    while not re.search("refused our certificate|a CA that isn't known", job.service.log()):
        assert count < 30 * COUNT, job.service.log_tail()
        time.sleep(2)
        job.feed(COUNT, first=count)
        count += COUNT

    for name, good, _ in RENEWED[how]:
        shutil.copy(secured.authority.path(good), tmp_path / name)
    job.await_relayed(count)
    job.service.stop()
    job.assert_exactly_once(count)


# ── ACLs ────────────────────────────────────────────────────────────────────────────────────────

TRANSACTIONAL = {"delivery.mode": "transactional"}

MISSING_AT_START = {
    "input_read": ("in", ["read", "describe_configs"], "Read on its inputs", {}),
    "output_read": ("out", ["read"], "Read on topic '{}-out'", {}),
    "output_write": ("out", ["write"], "Write on", {}),
    "output_write_transactional": ("out", ["write"], "Write on", TRANSACTIONAL),
    "output_unseen": ("out", ["read", "write", "describe_configs"], "'{}-out'", {}),
    "group": (None, ["read"], "Read on this group", {}),
}


@pytest.mark.parametrize("which", MISSING_AT_START)
def test_a_missing_acl_ends_the_start(at, new_job, which):
    topic, operations, words, settings = MISSING_AT_START[which]
    job = new_job(settings=settings)
    name = f"{job.name}-{topic}" if topic else job.name
    at("acls", user=job.name, acls=[right for right in rights(job)
                                    if right[1] != name or right[2] not in operations])
    ends_with(job.service, 77, words.format(job.name), "ACL", name)
    assert job.tally()["records"] == 0
    at("acls", user=job.name, acls=rights(job))
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(COUNT)


def test_an_output_that_may_not_be_read_hides_no_stale_ledger(at, new_job, tmp_path):
    (tmp_path / "p.sql").write_text("INSERT INTO output (value) SELECT 'x' FROM batch")
    job = new_job(settings={**TRANSACTIONAL, "pipeline.sql": tmp_path / "p.sql"})
    service, output, backup = job.service, f"{job.name}-out", tmp_path / "backup.db"
    at("acls", user=job.name, acls=rights(job))
    assert service.run("--until-end") == 0, service.log_tail()
    assert recover("backup", service.file, backup).code == 0
    job.feed(COUNT, first=COUNT)
    assert service.run("--until-end") == 0, service.log_tail()
    at("acls", user=job.name, acls=[["topic", output, "read"]], remove=True)
    at("delete_group", group=job.name)
    assert service.run("--until-end") == 0, service.log_tail()      # the newest ledger knows all records
    ends = at("ends", topics=[output])
    at("delete_group", group=job.name)
    service.settings["ledger.path"] = backup
    assert service.run("--until-end") == 77 and "needs the ACL Read" in service.log(), service.log_tail()
    assert service.run("--check=brokers") == 77, service.log_tail()
    at("acls", user=job.name, acls=rights(job))
    assert service.run("--until-end") == 77 and "stale" in service.log(), service.log_tail()
    assert service.run("--check=brokers") == 77, service.log_tail()
    assert at("ends", topics=[output]) == ends


def test_a_transactional_id_that_may_not_be_used_ends_the_start(at, new_job):
    job = new_job(settings=TRANSACTIONAL)
    at("acls", user=job.name,
       acls=[right for right in rights(job) if right[0] != "transactional_id"])
    ends_with(job.service, 77, "the job's user needs the ACL Write on its transactional.id")
    at("acls", user=job.name, acls=rights(job))
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(COUNT)


def test_translate_asks_for_an_acl_on_the_group_that_moves(at, new_job):
    job = new_job()
    at("acls", user=job.name, acls=rights(job))
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    refused = recover("translate", job.service.file, "--group", "billing")
    assert refused.code == 77 and re.search("'billing'.*Read on this group", refused.complaint), refused


def test_the_group_of_input_start_needs_only_describe(at, new_job, name):
    job = new_job(settings={"input.start": f"group:before-{name}"})
    topic, = job.inputs
    at("alter_group", group=f"before-{name}", offsets={topic: {0: 1}})
    at("acls", user=name, acls=rights(job))
    ends_with(job.service, 77, f"--operation Describe --group before-{name}")
    at("acls", user=name, acls=[["group", f"before-{name}", "describe"]])
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(COUNT - 1, absent=[[topic, 0, 0]])


def test_a_last_transactional_id_that_may_not_be_used_any_more_is_done_without(at, new_job):
    job = new_job(settings=TRANSACTIONAL)
    at("acls", user=job.name, acls=rights(job))
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    at("acls", user=job.name, acls=[["transactional_id", job.name, "write"]], remove=True)
    at("acls", user=job.name, acls=[["transactional_id", f"{job.name}-2", "write"]])
    job.service.settings["transactional.id"] = f"{job.name}-2"
    job.feed(COUNT, first=COUNT)
    for is_told in (True, False):
        assert job.service.run("--until-end") == 0, job.service.log_tail()
        assert (f"the last start had transactional.id '{job.name}'" in job.service.log()) == is_told
    job.assert_exactly_once(2 * COUNT)


def test_the_check_finds_that_a_shared_job_may_not_use_all_its_ids(at, new_job):
    job = new_job(settings=SHARED)
    at("acls", user=job.name, acls=rights(job))
    assert job.service.run("--check=brokers") == 77, job.service.log_tail()
    assert f"--operation Write --transactional-id {job.name} --resource-pattern-type prefixed" in job.service.log()
    assert job.service.run() == 77 and "as a prefix" in job.service.log(), job.service.log_tail()
    at("acls", user=job.name, acls=[["transactional_id", job.name, "write", "prefixed"]])
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.service.ledger.unlink()     # as on another machine
    assert job.service.run("--check=brokers") == 0, job.service.log_tail()
    job.assert_exactly_once(COUNT)


def test_the_check_finds_that_a_topic_may_not_be_created_and_creates_none(at, new_job, name):
    job = new_job(settings={"output.topic": f"{name}-new", "output.create.topics": "true"})
    at("acls", user=name, acls=rights(job) + [["topic", f"{name}-new", each] for each in ("read", "write")])
    assert job.service.run("--check=brokers") == 77, job.service.log_tail()
    assert f"--operation Create --topic {name}-new" in job.service.log()
    at("acls", user=name, acls=[["topic", f"{name}-new", "create"]])
    assert job.service.run("--check=brokers", "-X", "output.replication.factor=9") == 77, job.service.log_tail()
    assert job.service.run("--check=brokers") == 0, job.service.log_tail()
    assert re.search("Read, Write +not tested", job.service.log()) and "was created" not in job.service.log()
    assert job.service.run("--until-end") == 0 and "was created" in job.service.log(), job.service.log_tail()


def test_the_check_warns_of_acls_that_only_some_rows_need(at, new_job, name, tmp_path):
    (tmp_path / "rows.sql").write_text("INSERT INTO output (value) SELECT value FROM batch;")
    job = new_job(settings={"pipeline.sql": str(tmp_path / "rows.sql"), "output.create.topics": "true"})
    at("acls", user=name, acls=[right for right in rights(job) if right[2] != "write"] + [["topic", f"{name}-new", "read"]])
    for topic, operation in (f"{name}-out", "Write"), (f"{name}-new", "Create"):
        assert job.service.run("--check=brokers", "-X", f"output.topic={topic}") == 0, job.service.log_tail()
        assert re.search(f" [?] .* --operation {operation} --topic {topic}", job.service.log()), job.service.log()


def test_a_rehearsal_needs_no_acl_for_the_jobs_own_group(at, new_job, name, database):
    job = new_job(settings={"output.table": "t", "output.database": database.address, "input.start": f"group:sink-{name}",
                            "output.table.key": "none", "output.table.exclude": "t.id, t.items"})
    database.run("CREATE TABLE t (kafka_partition int, kafka_offset bigint); INSERT INTO t VALUES (0, 0)")
    at("feed", topics={f"{name}-in": [0]}, count=1, style="json")
    at("alter_group", group=f"sink-{name}", offsets={f"{name}-in": {0: 1}})
    at("acls", user=name, acls=[["topic", f"{name}-in", "all"], ["group", f"sink-{name}", "describe"]])
    assert job.service.run("--check=rows") == 0, job.service.log()


def test_the_check_says_that_it_leaves_the_transactional_id_alone(at, new_job):
    job = new_job(settings=TRANSACTIONAL)
    at("acls", user=job.name, acls=[right for right in rights(job) if right[0] != "transactional_id"])
    assert job.service.run("--check=brokers") == 0, job.service.log_tail()
    assert f"not tested on the transactional id '{job.name}'" in job.service.log()


MISSING_LATER = {
    "input_read": ("in", ["read"], "-in", {}),
    "output_write": ("out", ["write"], "Write on its outputs", {}),
    "group": (None, ["read"], "group", {}),
    "output_write_transactional": ("out", ["write"], "--command-config FILE --add --allow-principal User:", TRANSACTIONAL),
    "group_transactional": (None, ["read"], "group", TRANSACTIONAL),
    "transactional_id": (None, ["write"], "transactional.id", TRANSACTIONAL),
}


@pytest.mark.parametrize("which", MISSING_LATER)
def test_an_acl_that_is_taken_away_ends_the_service(at, new_job, which):
    """And when it is given back the next start finishes what was begun."""
    topic, operations, words, settings = MISSING_LATER[which]
    job = new_job(settings=settings)
    at("acls", user=job.name, acls=rights(job))
    job.service.start()
    job.await_relayed(COUNT)
    name = f"{job.name}-{topic}" if topic else job.name
    taken = [right for right in rights(job) if right[1] == name and right[2] in operations]
    at("acls", user=job.name, acls=taken, remove=True)
    job.feed(COUNT, first=COUNT)
    assert job.service.wait() == 77, job.service.log_tail()
    (said,) = lines(job.service, "error")
    assert words in said and re.search("the job's user (needs the|lacks) ACL", said), said
    at("acls", user=job.name, acls=taken)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(2 * COUNT)


@pytest.mark.parametrize("which", ["input_read", "output_write"])
def test_a_topic_that_is_forbidden_stops_alone(at, new_job, which):
    """At the start, and while the job runs."""
    job = new_job(inputs={"in": 1, "more": 1}, outputs={"in_out": 1, "more_out": 1}, route="{topic}_out")
    topic, words = {"input_read": ("in", "Read on"), "output_write": ("in_out", "Write on")}[which]
    name = f"{job.name}-{topic}"
    taken = [right for right in rights(job) if right[:2] == ["topic", name] and right[2] == which.split("_")[1]]
    at("acls", user=job.name, acls=rights(job))
    at("acls", user=job.name, acls=taken, remove=True)
    job.service.start()
    job.service.await_log(f"input '{job.name}-in' is paused.*{words}")
    job.await_relayed(COUNT // 2)
    at("acls", user=job.name, acls=taken)
    time.sleep(1)       # until the broker knows
    job.service.signal(signal.SIGHUP)
    job.await_relayed(COUNT)

    at("acls", user=job.name, acls=taken, remove=True)
    job.feed(COUNT, first=COUNT)
    job.service.await_log(f"(?s)is read again.*input '{job.name}-in' is paused", 20)
    job.feed(COUNT, first=2 * COUNT, topics={f"{job.name}-more": [0]})
    job.await_relayed(COUNT + COUNT // 2 + COUNT)
    at("acls", user=job.name, acls=taken)
    job.service.stop()
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(3 * COUNT)


def test_an_output_that_may_not_be_made_stops_its_input_only(at, new_job):
    job = new_job(inputs={"in": 1, "more": 1}, outputs={"more_out": 1}, route="{topic}_out",
                  settings={"output.create.topics": "true"})
    at("acls", user=job.name, acls=[*rights(job), ["topic", f"{job.name}-in_out", "write"]])
    job.service.start()
    job.service.await_log(f"input '{job.name}-in' is paused.*ACL Create", 30)
    job.await_relayed(COUNT // 2)
    job.service.stop()


SLOW_SQL = """
CREATE TABLE IF NOT EXISTS slow (count INTEGER);
INSERT INTO slow WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 300000) SELECT count(*) FROM c;
CREATE TABLE IF NOT EXISTS seen (topic TEXT, offset INTEGER);
INSERT INTO seen SELECT topic, offset FROM batch;
INSERT INTO output (topic, value) SELECT iif(offset < 100, '{0}-out', '{0}-more'), value FROM batch;
"""


def test_an_input_that_comes_while_sql_runs_isnt_mixed_up_with_another(at, new_job):
    """The rows name an output that the job must ask for. By then the list of inputs has one more in front."""
    job = new_job(inputs={"a": 1, "z": 1}, outputs={"out": 1, "more": 1},
                  settings={"pipeline.sql": "slow.sql", "log.level": "debug"})
    (job.service.folder / "slow.sql").write_text(SLOW_SQL.format(job.name))
    a, z = job.inputs
    at("acls", user=job.name, acls=[right for right in rights(job) if right[1] != a])
    job.service.start(failpoint="plan-after-commit:pause")      # time for the signal
    job.service.await_log(f"input '{a}' is paused", 30)
    job.service.await_log("batch 1 settled", 60)
    at("acls", user=job.name, acls=rights(job))
    time.sleep(1)       # until the broker knows
    job.feed(COUNT, first=COUNT, topics={z: [0]})
    job.service.await_log("batch 2: 1 partitions to be read", 30)
    job.service.signal(signal.SIGHUP)
    job.service.await_log("batch 3 settled", 60)
    job.service.stop()
    assert re.search("(?s)SIGHUP.*batch 2: the plan was written", job.service.log())
    rows = job.service.rows("SELECT topic, count(*), count(DISTINCT offset) FROM seen GROUP BY topic ORDER BY topic")
    assert [tuple(row) for row in rows] == [(a, COUNT // 2, COUNT // 2), (z, 3 * COUNT // 2, 3 * COUNT // 2)]


@pytest.mark.parametrize("meanwhile", ["runs", "has read it all", "is killed", "is frozen"] if FULL else ["is killed"])
def test_a_topic_that_is_forbidden_between_two_transactions_of_a_batch(at, new_job, meanwhile):
    """Its offset in the group can't be read then, but its records can."""
    job = new_job(inputs={"in": 1, "more": 1}, outputs={"in_out": 1, "more_out": 1}, route="{topic}_out",
                  settings={"delivery.mode": "transactional", "producer.transaction.timeout.ms": 4000,
                            "batch.max.records": 100_000, "memory.max.bytes": "4MiB"})
    at("acls", user=job.name, acls=rights(job))
    size = 10 if meanwhile == "has read it all" else 8000       # else more than the process holds
    job.feed(10 * COUNT, first=COUNT, size=size, style="plain")
    taken = [["topic", f"{job.name}-in", "read"]]
    job.service.start(delay_us=3000)
    job.await_relayed(3 * COUNT)
    if meanwhile == "is frozen":
        job.service.signal(signal.SIGSTOP)
    at("acls", user=job.name, acls=taken, remove=True)
    if meanwhile == "is killed":
        job.service.kill()
        time.sleep(1)       # until the broker knows
        job.service.start()
    if meanwhile == "is frozen":
        time.sleep(8)       # its transaction expires: the new producer's reading of the marks is the first to be refused
        job.service.signal(signal.SIGCONT)
    job.service.await_log(f"input '{job.name}-in' is paused", 30)
    job.service.await_log("batch 1 settled", 30)
    at("acls", user=job.name, acls=taken)
    time.sleep(1)
    job.service.stop()
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_exactly_once(11 * COUNT)


def test_without_describe_configs_it_works_and_says_what_it_cannot_see(at, new_job):
    job = new_job()
    at("acls", user=job.name,
       acls=[right for right in rights(job) if right[2] != "describe_configs"])
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    (said,) = lines(job.service, "warning")
    assert "DescribeConfigs" in said
    job.assert_exactly_once(COUNT)


def test_a_job_that_keeps_its_bad_records_needs_only_to_read(at, new_job):
    job = new_job(settings={"output.table": "t", "output.create.tables": "true", "output.table.deletes": "ignore",
                            "on.bad.record": "keep"})
    service = job.service
    ends = {topic: {number: each["high"] for number, each in partitions.items()}
            for topic, partitions in at("ends", topics=list(job.inputs)).items()}
    # No value is JSON, but a tombstone is no bad record.
    bad = sum(record["value"] is not None for record in at("fetch", isolation="read_committed", to=ends)["records"])
    at("acls", user=job.name, acls=[["group", job.name, "read"], *(["topic", topic, "read"] for topic in job.inputs)])
    assert service.run("--until-end", "-X", "on.bad.record=set-aside") == 77
    assert "on.bad.record=keep" in service.log(), service.log_tail()
    assert service.run("--until-end", failpoint="stage-after-commit:kill") == -signal.SIGKILL, service.log_tail()
    for command in ["retry", "--yes"], ["restart-from-beginning", "--yes"], ["status"]:
        assert service.run("--until-end") == 0, service.log_tail()
        assert len(service.rows("SELECT * FROM set_aside_records")) == bad > 0
        answer = recover(command[0], service.file, *command[1:])
        assert answer.code == 0, answer
    assert subprocess.run([program(), "--check=brokers", service.file], timeout=120).returncode == 0


def manuals_rights(job, blocks):
    """The commands of oncesink-security(7) for the job `orders`, for this job."""
    found = []
    for line in "".join(blocks).splitlines():
        if not line.startswith("$grant "):
            continue
        words = shlex.split(line)
        pairs = list(zip(words, words[1:]))
        operations = [re.sub(r"(?<=[a-z])(?=[A-Z])", "_", value)
                      for option, value in pairs if option == "--operation"]
        for option, value in pairs:
            if option == "--topic":
                found += [["topic", f"{job.name}-{value}", operation] for operation in operations]
            elif option in ("--group", "--transactional-id"):
                assert value == "orders", line
                found += [[option[2:].replace("-", "_"), job.name, operation]
                          for operation in operations]
        if "--cluster" in words:
            found += [["cluster", "kafka-cluster", operation] for operation in operations]
    return found


@pytest.mark.parametrize("mode", ["idempotent", "transactional"])
def test_the_acls_of_the_manual_are_enough(at, new_job, mode):
    """Also for a recovery, which reads the outputs back."""
    job = new_job(settings={"delivery.mode": mode}, inputs={"orders": 2},
                  outputs={"orders-copy": 2}, route="{topic}-copy")
    always, transactional = blocks("oncesink-security.7", "Permissions in Kafka")
    granted = manuals_rights(job, [always] if mode == "idempotent" else [always, transactional])
    assert {right[0] for right in granted} == (
        {"topic", "group"} if mode == "idempotent"
        else {"topic", "group", "transactional_id", "cluster"})
    at("acls", user=job.name, acls=granted)
    job.service.start(failpoint="settle-before-commit:kill")
    assert job.service.wait() == -signal.SIGKILL
    assert job.service.in_doubt()
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert not lines(job.service, "warning"), job.service.log_tail()
    job.assert_exactly_once(COUNT)


# ── secrets ─────────────────────────────────────────────────────────────────────────────────────

def test_no_secret_is_in_any_log_ledger_or_answer(secured, at, new_job, monkeypatch):
    """With all that librdkafka can tell of itself, too."""
    path = secured.authority.path
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(secured.authority.folder))
    path("password").write_text(PASSWORD + "\n")
    job = new_job("SCRAM", user=USER, settings={
        "sasl.password": "${file:${env:CREDENTIALS_DIRECTORY}/password}",
        "ssl.certificate.location": path("client.crt"),
        "ssl.key.location": path("client-locked.key"), "ssl.key.password": KEY_PASSWORD,
        "debug": "all", "log.level": "debug"})
    at("acls", user=USER, acls=rights(job))
    job.service.start()
    job.await_relayed(COUNT)
    seen = {"command line": pathlib.Path(f"/proc/{job.service.pid}/cmdline").read_bytes()}
    job.service.stop()
    job.service.settings.update({"ssl.key.location": None, "ssl.key.password": None})
    job.service.settings = {key: value for key, value in job.service.settings.items() if value}
    job.service.settings["ssl.key.pem"] = "${file:${env:CREDENTIALS_DIRECTORY}/client.key}"
    assert job.service.run("--until-end") == 0
    seen["log"] = job.service.log_path.read_bytes()
    assert b"SCRAM" in seen["log"]      # librdkafka did tell
    for command in (["oncesinkd", "--check", job.service.file],
                    ["oncesinkd", "--status", job.service.file], ["oncesinkd", "--help"],
                    ["oncesink-recover", "status", job.service.ledger],
                    ["oncesink-recover", "verify", job.service.ledger]):
        ran = subprocess.run([program(command[0]), *map(str, command[1:])], capture_output=True,
                             timeout=120, check=True)
        seen[" ".join(map(str, command[:2]))] = ran.stdout + ran.stderr
    for file in job.service.folder.glob("ledger.db*"):
        seen[file.name] = file.read_bytes()
    key = secured.authority.text("client.key").splitlines()
    for secret in (PASSWORD, KEY_PASSWORD, key[1], key[2]):
        for where, content in seen.items():
            assert secret.encode() not in content, f"{secret} is in the {where}"
    assert b"[hidden]" in seen["oncesinkd --check"]


class Stray:
    """A process that lives for a second; its user is nobody when we are root."""

    def __init__(self, command, folder):
        user = os.getuid() or 65534

        def prepare():
            signal.signal(signal.SIGQUIT, signal.SIG_DFL)   # a background job may ignore it
            _, most = resource.getrlimit(resource.RLIMIT_CORE)
            resource.setrlimit(resource.RLIMIT_CORE, (most, most))
            if os.getuid() == 0:
                os.setgid(user)
                os.setuid(user)
            die_with_parent()
        process = subprocess.Popen(command, cwd=folder, preexec_fn=prepare,
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        time.sleep(1 * SLOWNESS)
        self.readable = pathlib.Path(f"/proc/{process.pid}/mem").stat().st_uid == user
        os.kill(process.pid, signal.SIGQUIT)
        _, status = os.waitpid(process.pid, 0)
        process.returncode = status
        assert os.WIFSIGNALED(status) and os.WTERMSIG(status) == signal.SIGQUIT, status
        self.left_core = os.WCOREDUMP(status)


def test_its_memory_is_for_nobody_and_it_leaves_no_core():
    """The kernel's own word, beside a process that hides nothing. A core is only looked for where
    the machine writes any."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        shutil.copy(program(), folder / "oncesinkd")
        (folder / "job.conf").write_text("job.name = core\ninput.topics = in\n"
                                         "bootstrap.servers = 127.0.0.1:1\n")
        folder.chmod(0o777)
        plain = Stray(["sleep", "60"], folder)
        assert plain.readable
        ours = Stray([str(folder / "oncesinkd"), "job.conf"], folder)
        assert not ours.readable
        assert not ours.left_core
        print(f"memory: plain process readable, ours not; cores: plain {plain.left_core}, ours no")
