"""The manifests and the kubectl commands of oncesink-production(7), at a real API server with its controllers. The
namespace enforces the Pod Security level `restricted`. There is no node, so pods stay pending and never get ready."""

import json
import shlex
import shutil

import pytest

from control_plane import ControlPlane
from manual import blocks
from pods import MANIFESTS, PAGE, manifest

# What a command that needs a running pod ends with here. So kubectl has taken its words, and found its objects.
NEEDS_A_NODE = {"exec": "does not have a host assigned", "cp": "does not have a host assigned",
                "rollout status": "timed out waiting", "wait --for=condition=Ready": "timed out waiting"}
STRICT = ["--validate=strict", "--warnings-as-errors"]


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    folder = tmp_path_factory.mktemp("kubernetes")
    shutil.copytree(MANIFESTS, folder, dirs_exist_ok=True)
    for file in ("password", "ca.crt", "backup.db"):
        (folder / file).write_text("any\n")
    with ControlPlane(folder) as running:
        running.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted",
                        "pod-security.kubernetes.io/warn=restricted")
        yield running


def follow(plane, block):
    for line in block.splitlines():
        words = shlex.split(line)[1:]
        stops_at = NEEDS_A_NODE.get(words[0]) or NEEDS_A_NODE.get(" ".join(words[:2]))
        more = STRICT if words[0] == "apply" else ["--timeout=2s"] if stops_at == "timed out waiting" else []
        ran = plane.kubectl(*words, *more, check=not stops_at)
        assert not stops_at or stops_at in ran.stderr, ran


def await_pods(plane, field, *values):
    plane.await_answer("get", "pods", f"-o=jsonpath={{.items[*].{field}}}", wanted=" ".join(values))


def test_the_job_hands_its_volume_to_the_recovery_pod_and_gets_it_back(plane):
    claim = "spec.volumes[*].persistentVolumeClaim.claimName"
    _, start, restart = blocks(PAGE, "Starting a job")
    take_volume, mend, give_back = blocks(PAGE, "When a pod restarts with 77")
    back_up, restore = blocks(PAGE, "Backups of a pod")
    follow(plane, start)
    await_pods(plane, "metadata.name", "orders-0")
    await_pods(plane, claim, "ledger-orders-0")
    follow(plane, back_up)

    # A pod that isn't ready is replaced all the same.
    follow(plane, restart)
    restarted = r"metadata.annotations.kubectl\.kubernetes\.io/restartedAt"
    await_pods(plane, restarted,
               plane.kubectl("get", "statefulset", "orders", f"-o=jsonpath={{.spec.template.{restarted}}}").stdout)

    follow(plane, take_volume + restore + mend)
    await_pods(plane, "metadata.name", "orders-recover")
    await_pods(plane, claim, "ledger-orders-0")
    follow(plane, give_back)
    await_pods(plane, "metadata.name", "orders-0")

    # Several pods that aren't ready come and go, too.
    plane.kubectl("scale", "statefulset", "orders", "--replicas=3")
    await_pods(plane, "metadata.name", "orders-0", "orders-1", "orders-2")
    plane.kubectl("scale", "statefulset", "orders", "--replicas=0")
    await_pods(plane, "metadata.name")
    plane.kubectl("delete", "-f", "job.yaml")


def test_the_shared_copy_gets_its_pods(plane):
    start, _, stop = blocks(PAGE, "A shared job")
    follow(plane, start)
    await_pods(plane, "metadata.labels.app", "orders", "orders", "orders")
    follow(plane, stop)
    await_pods(plane, "metadata.name", "orders-recover")
    plane.kubectl("delete", "-f", "shared.yaml", "-f", "recover-shared.yaml")


def test_the_job_with_a_standby_gets_its_pods_and_keeps_them_until_new_ones_are_ready(plane):
    start, = blocks(PAGE, "A job with a standby")
    follow(plane, start)
    await_pods(plane, "metadata.labels.app", *["orders"] * 2)
    plane.kubectl("rollout", "restart", "deployment", "orders")
    await_pods(plane, "metadata.labels.app", *["orders"] * 4)
    plane.kubectl("scale", "deployment", "orders", "--replicas=0")
    await_pods(plane, "metadata.name")
    plane.kubectl("delete", "-f", "failover.yaml")


def test_the_repair_gets_its_pod(plane):
    _, start = blocks(PAGE, "Repairing a copy of a database")
    follow(plane, start)
    await_pods(plane, "metadata.labels.app", "orders-repair")
    plane.kubectl("delete", "-f", "repair.yaml")


@pytest.mark.parametrize("field, refusal", [("runAsNonRot", "unknown field"), ("runAsNonRoot", "violates PodSecurity")])
def test_the_server_refuses_a_spoiled_manifest(plane, field, refusal):
    pod = manifest("recover.yaml")["Pod"]
    pod["spec"]["securityContext"][field] = False
    (plane.folder / "spoiled.json").write_text(json.dumps(pod))
    ran = plane.kubectl("apply", "-f", "spoiled.json", *STRICT, check=False)
    assert ran.returncode != 0 and refusal in ran.stderr, ran
