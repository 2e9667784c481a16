"""Kubernetes without nodes: conda-forge's etcd, API server and controller manager, on free ports of 127.0.0.1.

    with ControlPlane(folder) as plane:
        plane.kubectl("apply", "-f", "job.yaml")        # in that folder, with a kubeconfig of its own

Objects are validated and admitted, and controllers create pods and claims. No pod starts.
"""

import json
import pathlib
import secrets
import subprocess
import time

from kafka import cache_dir, die_with_parent, free_ports
from secured import Authority

READY_S_MAX = 180
CONTROLLERS = "statefulset,deployment,replicaset,serviceaccount,garbagecollector"


def kubernetes_program(name):
    path = cache_dir() / ("etcd" if name == "etcd" else "kubernetes") / "bin" / name
    assert path.exists(), f"no {path}: run tools/setup full"
    return str(path)


class ControlPlane:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.kubeconfig = self.folder / "kubeconfig"
        self.processes = []

    def __enter__(self):
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def _spawn(self, name, *arguments):
        with (self.folder / f"{name}.log").open("wb") as log:
            self.processes.append(subprocess.Popen(
                [kubernetes_program(name), *arguments], cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, preexec_fn=die_with_parent))

    def _start(self):
        etcd, peers, api = free_ports(3)
        etcd, peers = f"http://127.0.0.1:{etcd}", f"http://127.0.0.1:{peers}"
        authority = Authority(self.folder / "certificates")
        authority.issue("server", "kube-apiserver")
        token = secrets.token_hex(16)
        (self.folder / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{api}",
                                                      "certificate-authority": str(authority.path("ca.crt"))}}],
            "users": [{"name": "admin", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))
        self._spawn("etcd", "--data-dir=etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}",
                    f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
                    f"--initial-cluster=default={peers}")
        key = authority.path("server.key")
        self._spawn("kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", f"--secure-port={api}",
                    "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
                    f"--tls-cert-file={authority.path('server.crt')}", f"--tls-private-key-file={key}",
                    "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
                    "--service-cluster-ip-range=10.96.0.0/24", "--service-account-issuer=test",
                    f"--service-account-key-file={authority.path('server.crt')}",
                    f"--service-account-signing-key-file={key}")
        self.await_answer("get", "--raw=/readyz", wanted="ok")
        self._spawn("kube-controller-manager", f"--kubeconfig={self.kubeconfig}", "--secure-port=0",
                    "--leader-elect=false", f"--controllers={CONTROLLERS}")
        self.await_answer("get", "serviceaccounts", "-o=name", wanted="serviceaccount/default\n")

    def kubectl(self, *arguments, check=True):
        ran = subprocess.run(
            [kubernetes_program("kubectl"), f"--kubeconfig={self.kubeconfig}", "--cache-dir=cache", *arguments],
            cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=READY_S_MAX)
        assert not check or ran.returncode == 0, ran
        return ran

    def await_answer(self, *arguments, wanted):
        deadline = time.monotonic() + READY_S_MAX
        while (ran := self.kubectl(*arguments, check=False)).stdout != wanted:
            for process in self.processes:
                log = self.folder / f"{pathlib.Path(process.args[0]).name}.log"
                assert process.poll() is None, log.read_text()[-4000:]
            assert time.monotonic() < deadline, ran
            time.sleep(0.2)
