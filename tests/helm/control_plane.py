"""A real etcd, kube-apiserver and kube-controller-manager on loopback, and Helm as their client."""

import json
import os
import secrets
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

WAIT_SECONDS = 240
NAMESPACE = "payments"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
CONTROLLERS = "statefulset,job,disruption,garbagecollector,serviceaccount,pvc-protection"


def wait(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {WAIT_SECONDS} s for {what}")
        time.sleep(0.2)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def run(*words: object, env: dict[str, str] | None = None, cwd: Path | None = None) -> str:
    """Returns the output. A failure raises RuntimeError with the program's message."""
    line = [str(word) for word in words]
    done = subprocess.run(
        line, env=env, cwd=cwd, capture_output=True, text=True, timeout=2 * WAIT_SECONDS
    )
    if done.returncode:
        raise RuntimeError(f"{' '.join(line)}: {done.stdout}{done.stderr}")
    return done.stdout


def request(
    url: str,
    method: str = "GET",
    body: object = None,
    headers: dict[str, str] | None = None,
    ca: Path | None = None,
) -> tuple[int, str]:
    """Returns the status and the body. The status is 0 if there is no answer."""
    text = body if isinstance(body, str) else json.dumps(body)
    data = None if body is None else text.encode()
    headers = {"Content-Type": "application/json", **(headers or {})}
    try:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if ca:
            context.load_verify_locations(ca)
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        with opener.open(urllib.request.Request(url, data, headers, method=method), None, 30) as it:
            return it.status, it.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def certificate(stem: Path, address: str) -> tuple[Path, Path]:
    """Makes a self-signed certificate, and returns its file and that of its key."""
    public, key = stem.with_suffix(".crt"), stem.with_suffix(".key")
    options = (
        f"req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:{address}"
    )
    run("openssl", *options.split(), "-keyout", key, "-out", public)
    return public, key


class ControlPlane:
    """Its processes end with the stack."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self.stack, self.token = folder, stack, secrets.token_hex()
        self.ca, key = certificate(folder / "apiserver", "127.0.0.1")
        port, store, peers = free_port(), *(f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.url, self.config = f"https://127.0.0.1:{port}", folder / "kubeconfig"
        self.write_credentials()
        self.start(
            f"etcd --data-dir={folder}/etcd --listen-client-urls={store}"
            f" --advertise-client-urls={store} --listen-peer-urls={peers}"
            f" --initial-advertise-peer-urls={peers} --initial-cluster=default={peers}"
        )
        self.start(
            f"kube-apiserver --etcd-servers={store} --bind-address=127.0.0.1 --secure-port={port}"
            " --advertise-address=127.0.0.1 --endpoint-reconciler-type=none"
            f" --tls-cert-file={self.ca} --tls-private-key-file={key}"
            f" --token-auth-file={folder}/tokens --authorization-mode=RBAC"
            f" --service-account-key-file={key} --service-account-signing-key-file={key}"
            f" --service-account-issuer={self.url} --service-cluster-ip-range=10.96.0.0/24"
        )
        wait("kube-apiserver", lambda: self.ask("GET", "/readyz")[0] == 200)
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
        self.start(
            f"kube-controller-manager --kubeconfig={self.config} --secure-port=0"
            f" --leader-elect=false --controllers={CONTROLLERS}"
        )
        wait("the controllers", lambda: self.call("GET", f"{CORE}/serviceaccounts")["items"])

    def write_credentials(self) -> None:
        (self.folder / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        cluster = {"server": self.url, "certificate-authority": str(self.ca)}
        context = {"cluster": "test", "user": "test", "namespace": NAMESPACE}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": context}],
        }
        self.config.touch(0o600)
        self.config.write_text(json.dumps(config))

    def environment(self) -> dict[str, str]:
        """Has nothing that could name a cluster of the user."""
        return {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "KUBECONFIG": str(self.config),
        }

    def start(self, line: str) -> None:
        words = line.split()
        with (self.folder / f"{words[0]}.log").open("w") as log:
            process = subprocess.Popen(words, env=self.environment(), stdout=log, stderr=log)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)

    def ask(self, method: str, path: str, body: object = None) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {self.token}"}
        if method == "PATCH":
            kind = "apply-patch+yaml" if isinstance(body, str) else "merge-patch+json"
            headers["Content-Type"] = f"application/{kind}"
        return request(self.url + path, method, body, headers, self.ca)

    def call(self, method: str, path: str, body: object = None) -> Any:
        status, text = self.ask(method, path, body)
        if not 200 <= status < 300:
            raise RuntimeError(f"{method} {path}: {status} {text}")
        return json.loads(text)

    def helm(self, *words: object) -> str:
        return run("helm", *words, env=self.environment())
