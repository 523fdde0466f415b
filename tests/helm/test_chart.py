"""The life of a release of deploy/helm. `cargo xtask helm` runs it, and sets TRIBUTARY."""

import base64
import json
import os
import random
import re
import shutil
import signal
import socket
import tempfile
import threading
import time
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

from control_plane import CORE, NAMESPACE, ControlPlane, certificate, free_port, request, run, wait
from kubelet import Kubelet, Pod

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
CHART = DEPLOY / "helm"
MACHINES = ["alpha", "bravo", "charlie"]
PODS = ["tributary-0", "tributary-1", "tributary-2", "tributary-gateway-0"]
DELTA, OBSERVER, BACKUP = "tributary-3", "tributary-observer-0", "tributary-backup-0"
ALL_PODS = [*PODS, DELTA, OBSERVER, BACKUP]
GROWN = "addedMachines=1,observer.secret=observer,backup.secret=auditor,backup.claim=backup"
PORT_DISTANCES = [0, 1, 100, 300, 1000, 1001, 1100, 1108, 1200, 1300, 1400]
MONITORING = "monitoring.coreos.com"
LOG_LINES_SHOWN = 4


def address_of(pod: str) -> str:
    """Stands for the pod's name in DNS."""
    return f"127.0.0.{11 + ALL_PODS.index(pod)}" if pod in ALL_PODS else "127.0.0.1"


def free_first_port() -> int:
    """Below the range from which the system takes ports for connections."""
    for first in random.sample(range(10_000, 18_000), 100):
        try:
            for address in map(address_of, ALL_PODS):
                for distance in PORT_DISTANCES:
                    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                        with socket.socket(type=kind) as probe:
                            probe.bind((address, first + distance))
        except OSError:
            continue
        return first
    raise RuntimeError("no free ports")


class Chart(unittest.TestCase):
    def test_a_release_keeps_its_payments_and_never_starts_anew(self) -> None:
        # unittest runs no cleanups after an interrupt, so the test has a stack of its own.
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        with ExitStack() as stack:
            self.start(stack)
            self.run_steps()

    def start(self, stack: ExitStack) -> None:
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="helm-")))
        # The pods have only the programs of the image.
        programs = self.folder / "bin"
        programs.mkdir()
        run(shutil.which("busybox"), "--install", "-s", programs)
        shutil.copy(DEPLOY / "container/tributary-with-files", programs)
        self.tributary = programs / "tributary"
        shutil.copy(os.environ["TRIBUTARY"], self.tributary)
        self.first_port, self.api_port, self.paid = free_first_port(), free_port(), 0
        self.plane = ControlPlane(self.folder, stack)
        self.kubelet = Kubelet(self.plane, self.folder, programs, address_of)
        stack.callback(self.kubelet.close)

    def run_steps(self) -> None:
        for step in (
            self.make_secrets,
            self.lint_and_refuse_bad_values,
            self.install,
            self.upgrade_under_payments,
            self.lose_a_volume,
            self.refuse_an_upgrade_while_a_node_is_down,
            self.install_again,
            self.grow_under_payments,
            self.hold_the_added_machine,
            self.install_again_without_volumes,
        ):
            print(step.__name__.replace("_", " "), flush=True)
            try:
                step()
            except Exception:
                for log in sorted(self.folder.glob("tributary-*/*.log"), key=os.path.getmtime):
                    print(log, *log.read_text().splitlines()[-LOG_LINES_SHOWN:], sep="\n  ")
                raise

    def secret(self, name: str, files: dict[str, Path]) -> None:
        data = {key: base64.b64encode(file.read_bytes()).decode() for key, file in files.items()}
        self.plane.call("POST", f"{CORE}/secrets", {"metadata": {"name": name}, "data": data})

    def secret_of_folder(self, name: str, folder: str) -> None:
        self.secret(name, {it.name: it for it in (self.folder / folder).iterdir() if it.is_file()})

    def init(self, name: str, pod: str, options: str = "") -> None:
        place = f"--address {address_of(pod)} --port {self.first_port}"
        self.command(f"deploy init {name} {place} {options}", name)

    def join(self, name: str, secret: str) -> None:
        (self.folder / "unused" / name).mkdir(parents=True)
        self.command(f"deploy join bundle.json --data unused/{name}", name)
        self.secret_of_folder(secret, name)

    def make_secrets(self) -> None:
        for name, pod in zip(MACHINES, PODS, strict=False):
            self.init(name, pod)
        self.command("deploy create alpha.json bravo.json charlie.json --currency GBP --ca ca")
        for name in MACHINES:
            self.join(name, f"tributary-{name}")
        self.https, key = certificate(self.folder / "https", address_of(PODS[3]))
        self.secret("https", {"tls.crt": self.https, "tls.key": key})
        values = {
            "machines": MACHINES,
            "image": "localhost/tributary",
            "firstPort": self.first_port,
            "gateway": {"replicas": 1, "tlsSecret": "https", "port": self.api_port},
            "external": {"enabled": True, "sourceRanges": ["192.0.2.0/24"]},
            "monitoring": {"podMonitor": True, "rules": True},
        }
        self.values = self.folder / "values.json"
        self.values.write_text(json.dumps(values))
        for kind in ("PodMonitor", "PrometheusRule"):
            self.define(kind)

    def define(self, kind: str) -> None:
        """The Prometheus Operator's own definitions are not at hand. These accept any fields."""
        plural = f"{kind.lower()}s"
        schema = {
            "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        }
        spec = {
            "group": MONITORING,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        }
        definition = {"metadata": {"name": f"{plural}.{MONITORING}"}, "spec": spec}
        self.plane.call(
            "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition
        )
        wait(kind, lambda: plural in self.plane.ask("GET", f"/apis/{MONITORING}/v1")[1])

    def helm(self, verb: str, *settings: str) -> str:
        sets = [f"--set={it}" for it in settings]
        return self.plane.helm(verb, "tributary", CHART, "--values", self.values, *sets)

    def refused(self, reason: str, verb: str, *settings: str) -> None:
        with self.assertRaisesRegex(RuntimeError, f"(?s)Error: .*{reason}"):
            self.helm(verb, *settings)

    def apply(self, manifest: str, query: str = "") -> None:
        """Like `kubectl apply --server-side --validate=strict`."""
        for text in manifest.split("\n---\n"):
            found = re.search(r"^apiVersion: (.+)\nkind: (.+)\nmetadata:\n  name: (.+)", text, re.M)
            assert found, text
            version, kind, name = found.groups()
            group = "api" if version == "v1" else "apis"
            path = f"/{group}/{version}/namespaces/{NAMESPACE}/{kind.lower()}s/{name}"
            options = f"fieldManager=test&force=true&fieldValidation=Strict{query}"
            self.plane.call("PATCH", f"{path}?{options}", text)

    def lint_and_refuse_bad_values(self) -> None:
        self.plane.helm("lint", "--strict", CHART, "--values", self.values)
        cloud = [
            f"{GROWN},backup.claim=,backup.bucket=s3://b,backup.options={{--no-checkpoints}}",
            "gateway.replicas=2,gateway.databaseSecret=url,env.TMPDIR=/dev/shm",
            "serviceAccountName=buckets,external.loadBalancerClass=example.net/mixed",
        ]
        for settings in ([GROWN], [new_data()], cloud):
            self.apply(self.helm("template", *settings), "&dryRun=All")
        running = self.helm("template")
        self.assertNotIn("--create-data new", running)
        self.assertNotIn(
            "kind: StatefulSet", self.helm("template", GROWN, "addedMachines=0", new_data())
        )
        with self.assertRaisesRegex(RuntimeError, "replikas"):
            self.apply(running.replace("replicas: 3", "replikas: 3"), "&dryRun=All")
        self.refused("firstPrt", "template", "firstPrt=1")
        self.refused("share PostgreSQL", "template", "gateway.replicas=2")
        self.refused("needs gateway.tlsSecret", "template", "gateway.tlsSecret=")
        self.refused("at most 16", "template", "addedMachines=14")
        self.refused("is not new", "template", GROWN, new_data())
        self.refused("either backup.bucket", "template", GROWN, "backup.claim=")

    def jobs_end(self, outcome: str) -> None:
        def have_ended() -> bool:
            jobs = self.plane.call("GET", f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs")["items"]
            return sum(job["status"].get(outcome, 0) for job in jobs) == len(MACHINES)

        wait(f"jobs that have {outcome}", have_ended)

    def all_ready(self, but: list[Pod] | None = None) -> None:
        wait("ready pods", lambda: len(set(self.kubelet.ready()) - set(but or [])) == len(PODS))

    def install(self) -> None:
        self.helm("install", new_data())
        self.jobs_end("succeeded")
        self.refused("first installation only", "upgrade", new_data())
        self.helm("upgrade")
        self.all_ready()
        first, gateway = self.kubelet.newest(PODS[0]), self.kubelet.newest(PODS[3])
        self.assertNotIn("replacement", first.log("prepare"))
        service = self.plane.call("GET", f"{CORE}/services/{first.spec['subdomain']}")["spec"]
        self.assertEqual(
            (service["clusterIP"], service["publishNotReadyAddresses"]), ("None", True)
        )
        topology = (self.folder / "alpha/topology.toml").read_text()
        for key, protocol in (("address", "UDP"), ("http", "TCP")):
            ports = {str(it["port"]) for it in service["ports"] if it["protocol"] == protocol}
            self.assertEqual(ports, set(re.findall(rf'{key} = ".*:(\d+)"', topology)))
        rules = f"/apis/{MONITORING}/v1/namespaces/{NAMESPACE}/prometheusrules/tributary"
        groups = self.plane.call("GET", rules)["spec"]["groups"]
        self.assertEqual(
            [rule["alert"] for group in groups for rule in group["rules"] if "alert" in rule],
            re.findall(r"- alert: (\w+)", (DEPLOY / "monitoring/alerts.yml").read_text()),
        )
        first.execute("tributary rules upgrade")
        first.execute("tributary accounts open ann --currency GBP")
        created = gateway.execute("tributary api keys create shop --scopes admin,pay --output json")
        self.api_key = json.loads(created)["key"]
        self.assertEqual(Path(gateway.execute("mktemp")).parent, gateway.volumes["data"])
        self.pay_by_gateway()

    def pay_by_gateway(self) -> None:
        headers = {"Authorization": f"Bearer {self.api_key}", "Idempotency-Key": str(self.paid)}
        url = f"https://{address_of(PODS[3])}:{self.api_port}/v1/payments"
        payment = {"kind": "issue", "payee": "ann", "amount": "1", "currency": "GBP"}
        _, answer = request(url, "POST", payment, headers, self.https)
        self.assertEqual(json.loads(answer).get("status"), "committed", answer)
        self.paid += 1

    def command(self, line: str, machine: str = "alpha") -> str:
        """As a front-end outside of the pods."""
        return run(self.tributary, "--cluster", machine, *line.split(), cwd=self.folder)

    def pay(self) -> None:
        self.command("pay issuer ann 0.01 --timeout 200s")
        self.paid += 1

    def check_books(self) -> None:
        self.pay()
        account = json.loads(self.command("accounts show ann --output json"))
        self.assertEqual(int(account["balance"]), self.paid)
        self.command("books")

    @contextmanager
    def payments(self) -> Iterator[None]:
        done = threading.Event()

        def pay_on() -> None:
            while not done.is_set():
                self.pay()

        with ThreadPoolExecutor() as pool:
            paying = pool.submit(pay_on)
            try:
                yield
            finally:
                done.set()
            paying.result()

    def upgrade_under_payments(self) -> None:
        old = self.kubelet.ready()

        def is_replaced() -> bool:
            ready = self.kubelet.ready()
            self.assertGreaterEqual(len([it for it in ready if it.name in PODS[:3]]), 2)
            return len(set(ready) - set(old)) == len(PODS)

        with self.payments():
            self.helm("upgrade", "env.RUST_LOG=info")
            wait("the rolling update", is_replaced)
        for pod in old:
            self.assertEqual({it.returncode for it in pod.processes.values()}, {0}, pod.name)
            self.assertNotIn("replacement", self.kubelet.newest(pod.name).log("prepare"))
        self.check_books()
        # The API key has outlived the gateway's pod.
        self.pay_by_gateway()
        print(f"  {self.paid} payments, each executed once")

    def evict(self, name: str) -> int:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return self.plane.ask("POST", f"{CORE}/pods/{name}/eviction", eviction)[0]

    def lose_a_volume(self) -> None:
        old = self.kubelet.newest(PODS[1])
        for process in old.processes.values():
            process.kill()
            process.wait()
        run("find", old.volumes["data"], "-mindepth", "1", "-delete")
        # Someone applies the manifest of a first installation, which Helm's checks do not see.
        self.apply(self.helm("template", new_data()))
        self.jobs_end("failed")
        self.assertIn("is not new", self.kubelet.newest("tributary-new-data-1").log("new-data"))
        self.assertIn("has data", self.kubelet.newest("tributary-new-data-0").log("new-data"))
        self.delete_jobs()
        wait("an eviction", lambda: self.evict(PODS[1]) == 201)
        self.assertEqual(self.evict(PODS[2]), 429)
        self.all_ready(but=[old])
        self.assertEqual(self.kubelet.newest(PODS[1]).log("prepare").count("as a replacement"), 2)
        self.assertEqual(list(old.volumes["data"].glob("*/returning/chain-*")), [])
        self.check_books()

    def delete_jobs(self) -> None:
        jobs = f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs"
        self.plane.call("DELETE", f"{jobs}?propagationPolicy=Background")

    def refuse_an_upgrade_while_a_node_is_down(self) -> None:
        before = self.kubelet.ready()
        self.kubelet.newest(PODS[1]).processes["shard-node"].kill()
        self.refused("pre-upgrade", "upgrade", "env.RUST_LOG=warn", "upgradeWaitSeconds=1")
        self.assertIn(
            "error: bravo-shard", self.kubelet.newest("tributary-upgrade-check").log("status")
        )
        self.assertEqual(self.kubelet.ready(), before)
        self.delete_jobs()

    def uninstall(self) -> None:
        self.plane.helm("uninstall", "tributary")
        wait("the end of all pods", lambda: not self.plane.call("GET", f"{CORE}/pods")["items"])

    def install_again(self) -> None:
        self.uninstall()
        self.refused("not the first installation", "install", new_data())
        self.helm("install")
        self.all_ready()
        self.check_books()

    def with_ca(self, line: str, files: str = "") -> None:
        pipe = f"tar -c ca {files} | tributary-with-files {line} --ca ca | tar -x"
        self.kubelet.newest(PODS[0]).execute(pipe)

    def admit(self) -> None:
        issued = set(self.folder.glob("ca/issued/*"))
        key = self.folder / "ca/ca.key.pem"
        written = key.stat().st_ctime_ns
        self.init("delta", DELTA, "--join")
        with self.assertRaisesRegex(RuntimeError, "No such file"):
            self.with_ca("deploy admit delta.json")
        self.with_ca("deploy admit delta.json", "delta.json")
        self.join("delta", "tributary-machine-3")
        self.init("golf", OBSERVER, "--join")
        self.with_ca("deploy admit golf.json --roles observer", "golf.json")
        self.join("golf", "observer")
        self.with_ca("certificates issue auditor backup --out auditor")
        self.command("backup new-key auditor/backup.key")
        self.secret_of_folder("auditor", "auditor")
        self.assertLess(issued, set(self.folder.glob("ca/issued/*")))
        self.assertEqual(key.stat().st_ctime_ns, written)

    def grow_under_payments(self) -> None:
        old, first = set(self.kubelet.ready()), self.kubelet.newest(PODS[0])
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        claim = {"metadata": {"name": "backup"}, "spec": spec}
        self.plane.call("POST", f"{CORE}/persistentvolumeclaims", claim)
        with self.payments():
            self.admit()
            self.helm("upgrade", GROWN)
            wait("the added pods", lambda: len(self.kubelet.ready()) == len(ALL_PODS))
            first.execute("tributary machines spread")
            first.execute("tributary chains add --on bravo,charlie,delta --take-share")
        self.assertLess(old, set(self.kubelet.ready()))
        self.assertRegex(first.execute("tributary machines list"), r"delta +shard-node .*\d,5/2")
        self.check_books()
        backup = self.kubelet.newest(BACKUP)
        ready = f"http://{backup.address}:{self.first_port + 1400}/readyz"
        wait("the backup's first run", lambda: request(ready)[0] == 200)
        verify = "tributary backup verify /srv/backup --key-file /etc/tributary/backup.key"
        wait("a backup of chain 5", lambda: re.search(r"(?m)^ *5 ", backup.execute(verify)))
        first.execute("tributary --observer books")
        self.assertTrue((self.kubelet.newest(OBSERVER).volumes["data"] / "observer").is_dir())
        self.refused("would stop 2 machines", "upgrade", "machines={alpha,bravo}")

    def hold_the_added_machine(self) -> None:
        old = self.kubelet.newest(DELTA)
        self.secret("tributary-hold", {DELTA: Path(os.devnull)})
        self.plane.call("DELETE", old.path)
        wait("a new pod", lambda: self.kubelet.newest(DELTA) is not old)
        held = self.kubelet.newest(DELTA)
        wait("the hold", lambda: held.processes and "is held" in held.log("prepare"))
        self.refused("pre-upgrade", "upgrade", GROWN, "env.RUST_LOG=warn", "upgradeWaitSeconds=1")
        self.assertIn(
            "error: delta-shard", self.kubelet.newest("tributary-upgrade-check").log("status")
        )
        self.delete_jobs()
        self.assertEqual(list(held.processes), ["prepare"])
        # Its Secret is older than all of its validators.
        run("find", held.volumes["data"], "-mindepth", "1", "-delete")
        self.plane.call("DELETE", f"{CORE}/secrets/tributary-hold")
        wait("the released pod", lambda: held.is_ready)
        self.kubelet.newest(PODS[0]).execute("tributary status --before-restart --wait 100s")
        self.check_books()

    def install_again_without_volumes(self) -> None:
        self.uninstall()
        claims = f"{CORE}/persistentvolumeclaims"
        self.plane.call("DELETE", claims)
        wait("the end of all volumes", lambda: not self.plane.call("GET", claims)["items"])
        self.apply(self.helm("template", new_data(seconds=-1)))
        self.jobs_end("failed")
        self.assertIn("has passed", self.kubelet.newest("tributary-new-data").log("new-data"))
        known = len(self.kubelet.pods)
        self.apply(self.helm("template", "gateway.replicas=0"))
        wait("new pods", lambda: len(self.kubelet.pods) == known + len(MACHINES))
        pods = self.kubelet.pods[known:]
        wait("their processes", lambda: all(it.all_pass("livenessProbe") for it in pods))
        with self.assertRaisesRegex(RuntimeError, "has lost 3 of its 3 disks"):
            self.command("status --wait 10s")
        for pod in pods:
            self.assertEqual(len(list(pod.volumes["data"].glob("*/returning/chain-*"))), 4)
            self.assertFalse(pod.is_ready)


def new_data(seconds: int = 3600) -> str:
    return f"newDataUntil={int(time.time()) + seconds}"
