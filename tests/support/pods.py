"""The pods of tools/kubernetes without Kubernetes: the real programs, started as the manifests say.

    with Node(folder, {"bootstrap.servers": kafka.bootstrap}) as node:
        node.kubectl("kubectl apply -f job.yaml")       # a stand-in for the manual's commands
        node.pods["orders-0"].probe("readinessProbe")   # (status, text)

A container is a process 1 in mount and PID namespaces of its own. It has the manifest's user, working directory,
arguments and volumes, no capabilities, and a root that it can't write to. It has this machine's network, so
http.listen becomes a free port of 127.0.0.1. Nothing restarts it. It needs root.
"""

import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import time

import yaml

from kafka import die_with_parent, free_ports
from service import SLOWNESS, program

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
MANIFESTS = TOOLS / "kubernetes"
PAGE = "oncesink-production.7"
WAIT_S_MAX = 120 * SLOWNESS
ENVIRONMENT = ["PATH=/opt:/usr/sbin:/usr/bin", "HOME=/"]


def manifest(file):
    """{kind: object}"""
    return {each["kind"]: each for each in yaml.safe_load_all((MANIFESTS / file).read_text())}


def built_image(root):
    """This machine's /usr with the programs of the build, in place of the Dockerfile's image."""
    for folder in ("usr", "opt", "proc", "dev"):
        (root / folder).mkdir(parents=True)
    for folder in ("bin", "lib", "lib64"):
        (root / folder).symlink_to(f"usr/{folder}")
    for file in (program(), program("oncesink-recover")):
        shutil.copy(file, root / "opt")
    return root


class Pod:
    def __init__(self, node, name, spec, claims):
        """claims: {volume: the name of its claim}, of a StatefulSet's templates."""
        self.spec = spec
        self.container, = spec["containers"]
        self.folder = node.folder / f"{name}-{time.monotonic_ns()}"
        self.port, = free_ports(1)
        self.listens_at = None      # the port in the manifest's http.listen
        self.user = spec["securityContext"]
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        volumes.update({volume: {"persistentVolumeClaim": {"claimName": claim}} for volume, claim in claims.items()})
        self.claims = {volume["persistentVolumeClaim"]["claimName"] for volume in volumes.values()
                       if "persistentVolumeClaim" in volume}
        for other in node.pods.values():
            assert not self.claims & other.claims, "another pod holds the volume"

        root = node.image
        script = [f"mount --bind {root} {root}"]
        if not (root / "usr/bin").exists():
            script += [f"mount --bind -o ro /usr {root}/usr"]
        script += [f"mount -t proc proc {root}/proc", f"mount -t tmpfs -o mode=755 tmpfs {root}/dev"]
        script += [f": >{root}/dev/{device}; mount --bind /dev/{device} {root}/dev/{device}"
                   for device in ("null", "urandom")]
        for mount in self.container["volumeMounts"]:
            source, access = self._volume(node, mount["name"], volumes[mount["name"]])
            pathlib.Path(f"{root}{mount['mountPath']}").mkdir(parents=True, exist_ok=True)
            script += [f"mount --bind -o {access} {source} {root}{mount['mountPath']}"]
        assert self.container["securityContext"]["readOnlyRootFilesystem"]
        entrypoint = json.loads(re.search(r"^ENTRYPOINT (.*)", (TOOLS / "docker/Dockerfile").read_text(), re.M)[1])
        command = [*self.container.get("command", entrypoint), *self.container.get("args", [])]
        script += [f"mount -o remount,bind,ro {root}",
                   "exec " + shlex.join(["chroot", str(root), *self._as_user(command)])]
        self.folder.mkdir(exist_ok=True)
        with (self.folder / "log").open("wb") as log:
            self.process = subprocess.Popen(
                [*node.under, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", "\n".join(script)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self._await(lambda: self.process.poll() is not None or self._is_running(command[0]))

    def _volume(self, node, name, volume):
        """(its folder, "ro" or "rw")"""
        folder, files, mode = self.folder / name, None, 0o644
        if "persistentVolumeClaim" in volume:
            folder = node.folder / volume["persistentVolumeClaim"]["claimName"]
        elif "secret" in volume:
            files, mode = node.secrets[volume["secret"]["secretName"]], volume["secret"]["defaultMode"]
        elif "configMap" in volume:
            files = dict(node.config_maps[volume["configMap"]["name"]])
            self.listens_at = int(re.search(r"^http.listen *= 0.0.0.0:(\d+)$", files["job.conf"], re.M)[1])
            for setting, value in {**node.settings, "http.listen": f"127.0.0.1:{self.port}"}.items():
                files["job.conf"] = re.sub(rf"(?m)^{setting} .*\n", "", files["job.conf"])
                files["job.conf"] += f"{setting} = {value}\n" if value else ""
        else:
            assert "emptyDir" in volume
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, self.user["fsGroup"])
        folder.chmod(0o2775)
        for file, text in (files or {}).items():
            (folder / file).write_text(text)
            (folder / file).chmod(mode)
        return folder, "rw" if files is None else "ro"

    def _as_user(self, command):
        return ["setpriv", f"--reuid={self.user['runAsUser']}", f"--regid={self.user['runAsGroup']}",
                f"--groups={self.user['fsGroup']}", "--no-new-privs", "--bounding-set=-all", "--pdeathsig=KILL",
                "env", "-i", f"--chdir={self.container['workingDir']}", *ENVIRONMENT, *command]

    def _pid(self):
        """Of its process 1, as seen from here."""
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
        return int(children) if children else None

    def _is_running(self, name):
        try:
            return pathlib.Path(f"/proc/{self._pid()}/comm").read_text() == f"{name[:15]}\n"      # Linux cuts it
        except (FileNotFoundError, ProcessLookupError):
            return False

    def _await(self, holds):
        deadline = time.monotonic() + WAIT_S_MAX
        while not holds():
            assert time.monotonic() < deadline, self.log()
            time.sleep(0.02)

    def log(self):
        return (self.folder / "log").read_text()

    def probe(self, name):
        """(status, text); (None, "") while nobody listens."""
        asked = self.container[name]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        assert ports[asked["port"]] == self.listens_at
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_S_MAX)
        try:
            connection.request("GET", asked["path"])
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except ConnectionError:
            return None, ""
        finally:
            connection.close()

    def await_probe(self, name):
        def passes():
            assert self.process.poll() is None, self.log()
            return name not in self.container or self.probe(name)[0] == 200
        self._await(passes)

    def run(self, *command, typed=b""):
        """As `kubectl exec` does."""
        assert self.process.poll() is None, f"the container has ended:\n{self.log()}"
        return subprocess.run(["nsenter", f"--target={self._pid()}", "--mount", "--pid", "--root", "--wd",
                               *self._as_user(command)],
                              input=typed, capture_output=True, timeout=WAIT_S_MAX, preexec_fn=die_with_parent)

    def wait(self):
        return self.process.wait(WAIT_S_MAX)

    def delete(self):
        """SIGTERM, and SIGKILL after the grace period. A job must end in order before that."""
        if self.process.poll() is not None:
            return
        is_job = "command" not in self.container
        os.kill(self._pid(), signal.SIGTERM if is_job else signal.SIGKILL)
        code = self.process.wait(self.spec["terminationGracePeriodSeconds"] if is_job else WAIT_S_MAX)
        assert code == 0 or not is_job, f"exit {code}:\n{self.log()}"


class Node:
    def __init__(self, folder, settings, image=None, under=()):
        """folder: where kubectl is called. settings: what a user changes in the ConfigMap. image: a root folder.
        under: what each container's command line begins with."""
        assert os.getuid() == 0, "namespaces are made as root: sudo tools/test broker"
        self.folder, self.settings, self.under = pathlib.Path(folder), settings, under
        self.image = image or built_image(self.folder / "image")
        self.secrets, self.config_maps, self.workloads, self.pods = {}, {}, {}, {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for pod in self.pods.values():
            pod.process.kill()
            pod.process.wait()

    def _scale(self, kind, name, replicas):
        spec = self.workloads[kind, name]
        spec["replicas"] = replicas
        wanted = [f"{name}-{number}" for number in range(replicas)]
        for pod in [pod for pod in self._pods_of(name) if pod not in wanted]:
            self.pods.pop(pod).delete()
        for pod in [pod for pod in wanted if pod not in self.pods]:
            volumes = [claim["metadata"]["name"] for claim in spec.get("volumeClaimTemplates", [])]
            self.pods[pod] = Pod(self, pod, spec["template"]["spec"], {volume: f"{volume}-{pod}" for volume in volumes})

    def _pods_of(self, name):
        return [pod for pod in self.pods if re.fullmatch(rf"{name}-\d+", pod)]

    def _apply(self, file):
        for kind, each in manifest(file).items():
            name = each["metadata"]["name"]
            if kind == "ConfigMap":
                self.config_maps[name] = each["data"]
            elif kind == "Pod":
                self.pods[name] = Pod(self, name, each["spec"], {})
            elif kind != "Service":
                self.workloads[kind.lower(), name] = each["spec"]
                self._scale(kind.lower(), name, each["spec"]["replicas"])

    def _exec(self, pod, *command, typed=b""):
        ran = self.pods[pod].run(*command, typed=typed)
        assert ran.returncode == 0, f"{command}: exit {ran.returncode}:\n{(ran.stdout + ran.stderr).decode()}"
        return ran.stdout

    def kubectl(self, block):
        """The manual's lines, one after another; what they print."""
        return "".join(self._kubectl(shlex.split(line.removeprefix("kubectl "))) or "" for line in block.splitlines())

    def _kubectl(self, words):
        match words:
            case ["create", "secret", "generic", name, *options]:
                files = [option.removeprefix("--from-file=") for option in options]
                self.secrets[name] = {file: (self.folder / file).read_text() for file in files}
            case ["apply", "-f", file]:
                self._apply(file)
            case ["scale", kind, name, replicas]:
                self._scale(kind, name, int(replicas.removeprefix("--replicas=")))
            case ["rollout", "restart", kind, name]:
                for replicas in (0, self.workloads[kind, name]["replicas"]):
                    self._scale(kind, name, replicas)
            case ["rollout", "status", kind, name] if (kind, name) in self.workloads:
                for pod in self._pods_of(name):
                    for probe in ("startupProbe", "readinessProbe", "livenessProbe"):
                        self.pods[pod].await_probe(probe)
            case ["wait", "--for=condition=Ready", "pod", pod, _]:
                self.pods[pod].await_probe("readinessProbe")
            case ["wait", "--for=delete", "pod", "-l", label, _]:
                assert not self._pods_of(label.removeprefix("app="))
            case ["delete", "pod", pod]:
                self.pods.pop(pod).delete()
            case ["logs", pod, tail]:
                return "".join(self.pods[pod].log().splitlines(True)[-int(tail.removeprefix("--tail=")):])
            case ["exec", pod, "--", *command]:
                return self._exec(pod, *command).decode()
            case ["cp", source, target] if ":" in source:
                pod, file = source.split(":")
                (self.folder / target).write_bytes(self._exec(pod, "cat", file))
            case ["cp", source, target]:
                pod, file = target.split(":")
                self._exec(pod, "dd", f"of={file}", typed=(self.folder / source).read_bytes())
            case _:
                raise AssertionError(f"the stand-in doesn't know: kubectl {shlex.join(words)}")
        return None
