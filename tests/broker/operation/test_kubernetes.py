"""oncesink-production(7) without Kubernetes: its kubectl commands as they stand, and the manifests with no other edit
than the brokers' address, on a real Kafka with TLS, a password and ACLs. pods.py stands in for kubelet and kubectl."""

import contextlib
import re
import shutil
import socket
import sqlite3

import pytest

from comparing import Drift
from manual import blocks
from peer import PeerError
from pods import MANIFESTS, PAGE, Node, manifest
from secured import SecuredKafka
from sql_case import encoded
from trouble import await_true

COUNT = 300
PASSWORD = "correct horse ${battery}"
TOPICS = {"orders": {"partitions": 3}, "orders-copy": {"partitions": 3}}

_, START, RESTART = blocks(PAGE, "Starting a job")
SECRET = START.splitlines()[0]
TAKE_VOLUME, MEND, GIVE_BACK = blocks(PAGE, "When a pod restarts with 77")
BACK_UP, RESTORE = blocks(PAGE, "Backups of a pod")
START_SHARED, TO_POSTGRES, STOP_SHARED = blocks(PAGE, "A shared job")
START_FAILOVER, = blocks(PAGE, "A job with a standby")
FROM_SOURCE, START_REPAIR = blocks(PAGE, "Repairing a copy of a database")


@pytest.fixture(scope="module")
def secured(peer):
    with SecuredKafka() as running, running.provider:
        at = peer.at(running.bootstrap)
        at("password", user="orders", password=PASSWORD)
        at("acls", user="orders", acls=[
            *(["topic", topic, right] for topic in TOPICS for right in ("read", "describe_configs")),
            ["topic", "orders-copy", "write"], ["group", "orders", "read"],
            ["transactional_id", "orders", "write", "prefixed"], ["cluster", "kafka-cluster", "describe_configs"]])
        yield running


@pytest.fixture
def at(secured, peer):
    at = peer.at(secured.bootstrap)
    at("create_topics", topics=TOPICS)
    yield at
    at("delete_topics", topics=list(TOPICS))        # and with them the group's offsets


@pytest.fixture
def node(secured, tmp_path):
    (tmp_path / "password").write_text(PASSWORD + "\n")
    (tmp_path / "ca.crt").write_text(secured.authority.text("ca.crt"))
    with Node(tmp_path, {"bootstrap.servers": secured.at("SCRAM")}) as node:
        yield node


def feed(at):
    first = sum(each["high"] for each in at("ends", topics=["orders"])["orders"].values())
    at("feed", topics={"orders": [0, 1, 2]}, count=COUNT, seed=3, first=first)


def await_copied(at, node):
    """Every record is in the copy once, says the checker."""
    def is_copied():
        for pod in node.pods.values():
            assert pod.process.poll() is None, pod.log()
        found = at("check", routes={"orders": "orders-copy"}, partitioner="same", provenance="headers",
                   isolation_out="read_committed")
        assert found["clean"] or found["missing"], found
        return found["clean"]
    await_true("all is copied", is_copied)


def refused(node, line):
    """What a command in the recovery pod says when it ends with 77."""
    ran = node.pods["orders-recover"].run(*line.split(" -- ")[1].split())
    assert ran.returncode == 77, ran
    return ran.stdout.decode()


def test_all_pods_have_the_same_image_user_and_files():
    job, shared = manifest("job.yaml")["StatefulSet"], manifest("shared.yaml")["Deployment"]
    pods = [job["spec"]["template"], shared["spec"]["template"], manifest("failover.yaml")["Deployment"]["spec"]["template"],
            manifest("recover.yaml")["Pod"], manifest("recover-shared.yaml")["Pod"]]
    assert len(list(MANIFESTS.iterdir())) == len(pods) + 1      # repair.yaml has the next test
    first, *others = [pod["spec"] for pod in pods]
    assert others[0]["containers"] == first["containers"]
    for other in others:
        assert other["securityContext"] == first["securityContext"]
        for field in ("image", "workingDir", "securityContext", "volumeMounts"):
            assert other["containers"][0][field] == first["containers"][0][field]
    assert f" -t {first['containers'][0]['image']} " in blocks(PAGE, "Starting a job")[0]


def test_the_repair_pod_is_confined_like_the_job_has_no_ledger_and_never_deletes():
    job = manifest("job.yaml")["StatefulSet"]["spec"]["template"]
    repair = manifest("repair.yaml")["Deployment"]["spec"]["template"]
    (theirs,), (ours,) = job["spec"]["containers"], repair["spec"]["containers"]
    assert ours["command"] == ["oncesink-recover", "repair", "--watch", "--yes", *theirs["args"]] and "args" not in ours
    for field in ("securityContext", "automountServiceAccountToken"):
        assert repair["spec"][field] == job["spec"][field]
    for field in ("image", "securityContext"):
        assert ours[field] == theirs[field]
    assert [each for each in ours["volumeMounts"] if each not in theirs["volumeMounts"]] == [
        {"name": "keys", "mountPath": "/tmp"}]
    assert {each["name"] for each in ours["volumeMounts"]} == {"settings", "secrets", "keys"}
    assert [each for each in repair["spec"]["volumes"] if each not in job["spec"]["volumes"]] == [
        {"name": "keys", "emptyDir": {}}]
    # The job's Service, and the manual's `kubectl wait`, select by this label.
    assert repair["metadata"]["labels"]["app"] != job["metadata"]["labels"]["app"]


def test_a_start_that_waits_for_brokers_is_not_ready_and_is_not_killed(node):
    with socket.socket() as nobody:     # bound, so that no other test's server gets the port
        nobody.bind(("127.0.0.1", 0))
        node.settings["bootstrap.servers"] = f"127.0.0.1:{nobody.getsockname()[1]}"
        node.kubectl(f"{SECRET}\nkubectl apply -f job.yaml")
        pod = node.pods["orders-0"]
        pod.await_probe("startupProbe")
        assert pod.probe("livenessProbe")[0] == 200
        assert pod.probe("readinessProbe")[0] == 503
        node.kubectl("kubectl delete pod orders-0")


def test_a_job_is_backed_up_and_recovered_after_77(at, node):
    feed(at)
    node.kubectl(START)
    await_copied(at, node)
    assert "sound" in node.kubectl(BACK_UP)
    feed(at)
    await_copied(at, node)
    assert " warning: " not in node.pods["orders-0"].log()

    # The volume is lost: the pod gets an empty one.
    node.kubectl("kubectl scale statefulset orders --replicas=0")
    shutil.rmtree(node.folder / "ledger-orders-0")
    feed(at)
    node.kubectl("kubectl scale statefulset orders --replicas=1")
    assert node.pods["orders-0"].wait() == 77
    node.kubectl(RESTART)
    assert node.pods["orders-0"].wait() == 77

    assert "oncesink-recover " in node.kubectl(TAKE_VOLUME)
    node.kubectl(RESTORE)
    show, do = MEND.splitlines()
    assert "the ledger is stale" in refused(node, show)
    node.kubectl(do)
    node.kubectl(GIVE_BACK)
    await_copied(at, node)
    node.kubectl("kubectl delete pod orders-0")


def test_a_shared_copy_is_recovered_after_77(at, node):
    feed(at)
    node.kubectl(f"{SECRET}\n{START_SHARED}")
    await_copied(at, node)
    node.kubectl("kubectl scale deployment orders --replicas=0")

    def set_offsets():      # as a consumer would that uses the job's group by mistake
        try:
            at("alter_group", group="orders", offsets={"orders": {0: 20}}, metadata="")
            return True
        except PeerError:
            return False
    await_true("the group is empty", set_offsets)
    feed(at)
    node.kubectl("kubectl scale deployment orders --replicas=1")
    assert node.pods["orders-0"].wait() == 77

    node.kubectl(STOP_SHARED)
    command, = [line[line.index("oncesink-recover "):] for line in refused(node, MEND.splitlines()[-1]).splitlines()
                if "--to-last-copied" in line]
    node.kubectl(f"kubectl exec orders-recover -- {command} --yes")
    node.kubectl("kubectl delete pod orders-recover\nkubectl scale deployment orders --replicas=1")
    await_copied(at, node)


def test_a_standby_keeps_the_table_through_a_lost_pod_an_update_and_77(at, node):
    grants = blocks("oncesink-availability.7", "Setting it up")[0].splitlines()[1:]
    at("acls", user="orders", acls=[
        [line.split()[-2][2:].replace("-", "_"), line.split()[-1], right.replace("Configs", "_configs")]
        for line in grants for right in re.findall(r"--operation (\w+)", line)])
    at("create_topics", topics={"orders-bad": {"partitions": 1}})
    at("acls", user="orders", acls=[["topic", "orders-bad", right] for right in ("read", "write", "describe_configs")])
    node.settings["error.topic"] = "orders-bad"
    fed = 0

    def sell(*more):
        nonlocal fed
        values = [*more, *(encoded({"shop": "north", "cents": fed + number}) for number in range(COUNT))]
        at("produce", records=[{"topic": "orders", "partition": number % 3, "key": None, "value": value}
                               for number, value in enumerate(values)])
        fed += COUNT

    def await_total():
        """The name of the pod that works."""
        def working():
            return [name for name, pod in node.pods.items() if re.search(r"\bready\b", pod.log())]

        def is_right():
            ledger = node.pods[working()[0]].folder / "ledger/orders.db"
            with contextlib.closing(sqlite3.connect(f"file:{ledger}?mode=ro", uri=True)) as connection:
                return connection.execute("SELECT * FROM revenue").fetchall() == [("north", sum(range(fed)))]
        await_true("one pod works, and has the total", lambda: len(working()) == 1 and is_right())
        return working()[0]

    sell()
    node.kubectl(f"{SECRET}\n{START_FAILOVER}")
    lost = node.pods.pop(await_total())
    standby, = node.pods.values()
    assert "standby" in standby.probe("readinessProbe")[1] and standby.probe("livenessProbe")[0] == 200
    lost.process.kill()
    lost.process.wait()
    sell()
    await_total()

    node.kubectl("kubectl rollout restart deployment orders\nkubectl rollout status deployment orders")
    sell()
    await_total()

    sell(encoded("no JSON"))
    assert [pod.wait() for pod in node.pods.values()] == [77, 77]
    node.kubectl(STOP_SHARED)
    command, = [line[line.index("oncesink-recover "):] for line in refused(node, MEND.splitlines()[0]).splitlines()
                if "oncesink-recover skip" in line]
    node.kubectl(f"kubectl exec orders-recover -- {command} --yes")
    node.kubectl("kubectl delete pod orders-recover\nkubectl scale deployment orders --replicas=2")
    await_total()


def test_pods_without_volumes_fill_postgres_and_retry(at, node, database):
    database.run("CREATE ROLE pod LOGIN PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO pod;"
                 "CREATE TABLE orders (id int CONSTRAINT small CHECK (id < 299)); GRANT INSERT ON orders TO pod")
    at("create_topics", topics={"orders_error": {"partitions": 1}})
    at("acls", user="orders", acls=[["topic", "orders_error", right] for right in ("read", "write", "describe_configs")])
    at("produce", records=[{"topic": "orders", "partition": number % 3, "key": None, "value": encoded({"id": number})}
                           for number in range(COUNT)])
    node.settings.update(re.findall(r"(?m)^(\S+) += (\S+)$", TO_POSTGRES))
    node.settings.update({"output.database": database.address_for("pod"), "output.topic": "", "on.bad.record": "set-aside"})
    (node.folder / "database.password").write_text("secret\n")
    node.kubectl(f"{SECRET} --from-file=database.password\n{START_SHARED}")
    database.await_rows("SELECT count(*) FROM orders", [(COUNT - 1,)])
    database.await_rows("SELECT state FROM oncesink_set_aside", [("kept",)])
    node.kubectl("kubectl rollout restart deployment orders\nkubectl rollout status deployment orders")
    database.run("ALTER TABLE orders DROP CONSTRAINT small")
    node.kubectl("kubectl exec orders-1 -- oncesink-recover retry /etc/oncesink/job/job.conf --yes")
    database.await_rows("SELECT count(*), count(DISTINCT id) ids FROM orders", [(COUNT, COUNT)])


def test_the_repair_pod_mends_a_copy_without_the_ledger(at, node, source, database):
    at("acls", user="orders", acls=[["topic", "shop.", right, "prefixed"] for right in ("read", "describe_configs")])
    source.run("CREATE ROLE reader LOGIN PASSWORD 'read' IN ROLE pg_read_all_data")
    database.run("CREATE ROLE filler LOGIN PASSWORD 'fill'; GRANT CREATE ON SCHEMA public TO filler;"
                 "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO filler")
    (node.folder / "source.password").write_text("read\n")
    (node.folder / "database.password").write_text("fill\n")
    node.settings.update(re.findall(r"(?m)^(\S+) += (\S+)$", TO_POSTGRES + FROM_SOURCE))
    node.settings.update({"input.topics": "shop.public.orders", "output.topic": "", "output.table.key": "key",
                          "output.database": database.address_for("filler"), "source.database": source.address_for("reader")})
    with Drift(at, node.folder, "shop", source, database) as drift:
        drift.create("orders", "id int PRIMARY KEY, city text", "(1, 'Oslo')")
        node.kubectl(f"{SECRET} --from-file=database.password --from-file=source.password\nkubectl apply -f job.yaml")
        database.await_rows("SELECT * FROM orders", [(1, "Oslo")])
        database.run("UPDATE orders SET city = 'Porto'; INSERT INTO orders VALUES (2, 'surplus')")
        node.kubectl(START_REPAIR)
        database.await_rows("SELECT * FROM orders ORDER BY id", [(1, "Oslo"), (2, "surplus")])
