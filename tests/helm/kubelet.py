"""Stands in for the scheduler and the kubelet: runs the containers of each pod as plain processes.

Volumes are folders, whose paths replace the mount paths in commands and variables. A pod's
address is on loopback. There is no image, no isolation, no preStop and no restart of a container.
"""

import base64
import re
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from control_plane import CORE, ControlPlane, request, run

PAUSE_SECONDS = 0.3


class Pod:
    def __init__(self, kubelet: "Kubelet", described: Any) -> None:
        self.kubelet, self.plane, self.spec = kubelet, kubelet.plane, described["spec"]
        self.name, self.uid = described["metadata"]["name"], described["metadata"]["uid"]
        self.path, self.address = f"{CORE}/pods/{self.name}", kubelet.address_of(self.name)
        self.folder = kubelet.folder / f"{self.name}-{self.uid}"
        self.folder.mkdir()
        self.volumes = {it["name"]: self.make_volume(it) for it in self.spec["volumes"]}
        self.mount_secrets()
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.is_ready, self.deleted = False, threading.Event()
        self.thread = threading.Thread(target=self.live)

    def make_volume(self, volume: Any) -> Path:
        claim = volume.get("persistentVolumeClaim")
        folder = self.folder / str(volume["name"])
        if claim:
            found = self.plane.call("GET", f"{CORE}/persistentvolumeclaims/{claim['claimName']}")
            folder = self.kubelet.folder / str(found["metadata"]["uid"])
        folder.mkdir(exist_ok=True)
        return folder

    def mount_secrets(self) -> None:
        """Adds the files of new keys, and removes those of deleted ones."""
        listed = self.plane.call("GET", f"{CORE}/secrets?labelSelector=owner!=helm")["items"]
        secrets = {it["metadata"]["name"]: it["data"] for it in listed}
        for volume in self.spec["volumes"]:
            folder, files = self.volumes[volume["name"]], {}
            sources = [it["secret"] for it in volume.get("projected", {}).get("sources", [])]
            sources += [volume["secret"]] if "secret" in volume else []
            for source in sources:
                name = source.get("name") or source["secretName"]
                data = secrets.get(name, {}) if source.get("optional") else secrets[name]
                for item in source.get("items") or [{"key": key, "path": key} for key in data]:
                    files[folder / item["path"]] = base64.b64decode(data[item["key"]])
            present = set(folder.iterdir() if sources else [])
            for file in present - set(files):
                file.unlink()
            for file in set(files) - present:
                file.write_bytes(files[file])
                # As with fsGroup, the group can read the file.
                file.chmod(0o440)

    def mapped(self, text: str) -> str:
        containers = self.spec.get("initContainers", []) + self.spec["containers"]
        mounts = [mount for container in containers for mount in container["volumeMounts"]]
        places = {it["mountPath"]: str(self.volumes[it["name"]]) for it in mounts}
        places["0.0.0.0"] = self.address
        if "machine-0" in self.volumes:
            places["/run/machines/"] = f"{self.folder}/machine-"
        return re.sub("|".join(map(re.escape, places)), lambda it: places[it[0]], text)

    def environment(self, container: Any) -> dict[str, str]:
        # The only variable without a value is the pod's name.
        given = {it["name"]: self.mapped(it.get("value", self.name)) for it in container["env"]}
        return {"PATH": str(self.kubelet.programs), **given}

    def start(self, container: Any) -> subprocess.Popen[bytes]:
        words = [self.mapped(word) for word in container["command"]]
        with (self.folder / f"{container['name']}.log").open("w") as log:
            process = subprocess.Popen(
                words, env=self.environment(container), cwd="/", stdout=log, stderr=log
            )
        self.processes[container["name"]] = process
        return process

    def prepare(self, container: Any) -> bool:
        process = self.start(container)
        while not self.deleted.wait(PAUSE_SECONDS) and process.poll() is None:
            self.mount_secrets()
        return process.returncode == 0

    def execute(self, line: str) -> str:
        """Like `kubectl exec`. Other commands of a pipe find the operator's files."""
        env = self.environment(self.spec["containers"][0])
        return run("sh", "-o", "pipefail", "-c", self.mapped(line), env=env, cwd=self.plane.folder)

    def log(self, container: str) -> str:
        return (self.folder / f"{container}.log").read_text()

    def passes(self, container: Any, kind: str) -> bool:
        if kind not in container:
            return True
        probe = container[kind].get("httpGet") or container[kind]["tcpSocket"]
        port = next(it["containerPort"] for it in container["ports"] if it["name"] == probe["port"])
        if "path" in probe:
            return request(f"http://{self.address}:{port}{probe['path']}")[0] == 200
        with socket.socket() as connection:
            return connection.connect_ex((self.address, port)) == 0

    def all_pass(self, *kinds: str) -> bool:
        return all(self.passes(it, kind) for it in self.spec["containers"] for kind in kinds)

    def report(self, phase: str) -> None:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        ready = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now}
        status = {"phase": phase, "conditions": [ready]}
        self.plane.ask("PATCH", f"{self.path}/status", {"status": status})

    def live(self) -> None:
        binding = {"metadata": {"name": self.name}, "target": {"name": self.name}}
        self.plane.ask("POST", f"{self.path}/binding", binding)
        try:
            if not all(map(self.prepare, self.spec.get("initContainers", []))):
                self.report("Pending")
            elif self.spec["restartPolicy"] == "Never":
                failed = any(self.start(it).wait() for it in self.spec["containers"])
                self.report("Failed" if failed else "Succeeded")
            else:
                self.serve()
            self.deleted.wait()
        finally:
            self.stop()
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}}
        self.plane.ask("DELETE", self.path, options)

    def serve(self) -> None:
        for container in self.spec["containers"]:
            self.start(container)
        self.report("Running")
        while not self.deleted.wait(PAUSE_SECONDS):
            # A pod stays ready, as a real one does over an election by its failureThreshold.
            if not self.is_ready and self.all_pass(
                "startupProbe", "livenessProbe", "readinessProbe"
            ):
                self.is_ready = True
                self.report("Running")

    def stop(self) -> None:
        self.is_ready = False
        deadline = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            try:
                process.wait(max(0, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()


class Kubelet:
    def __init__(
        self, plane: ControlPlane, folder: Path, programs: Path, address_of: Callable[[str], str]
    ) -> None:
        self.plane, self.folder, self.programs = plane, folder, programs
        self.address_of = address_of
        self.pods: list[Pod] = []
        self.closed = threading.Event()
        self.thread = threading.Thread(target=self.watch)
        self.thread.start()

    def watch(self) -> None:
        while not self.closed.wait(PAUSE_SECONDS):
            listed = self.plane.call("GET", f"{CORE}/pods")["items"]
            living = [it for it in listed if "deletionTimestamp" not in it["metadata"]]
            wanted = {it["metadata"]["uid"]: it for it in living}
            for pod in self.pods:
                if wanted.pop(pod.uid, None) is None:
                    pod.deleted.set()
            for described in wanted.values():
                self.pods.append(Pod(self, described))
                self.pods[-1].thread.start()

    def newest(self, prefix: str) -> Pod:
        return [pod for pod in self.pods if pod.name.startswith(prefix)][-1]

    def ready(self) -> list[Pod]:
        return [pod for pod in self.pods if pod.is_ready and not pod.deleted.is_set()]

    def close(self) -> None:
        self.closed.set()
        self.thread.join()
        for pod in self.pods:
            pod.deleted.set()
        for pod in self.pods:
            pod.thread.join()
