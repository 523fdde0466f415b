"""A local cluster of three institutions, each with its gateway."""

import contextlib
import copy
import re
import subprocess
import time

from demo import PROGRAM, WAIT_MS, Demo

NAMES = ["alpha", "bravo", "charlie"]


class Consortium(Demo):
    """It begins without a charter."""

    voting_key: str

    def _start(self, stack: contextlib.ExitStack) -> None:
        self.root = str(self.folder / "cluster")
        stack.callback(self.run, "cluster", "down")
        self.run("cluster", "up", "--chains=2", "--relays=1", "--institutions", ",".join(NAMES))

    def member(self, name: str, *, signs: bool) -> "Consortium":
        """Starts a gateway. Commands and visits of the result are those of this member."""
        member = copy.copy(self)
        member.root = f"{self.root}/institutions/{name}"
        command = [PROGRAM, "--cluster", member.root, "api", "serve", "--listen=127.0.0.1:0"]
        command += [f"--governing-key={member.root}/governing.key"] * signs
        log = self.folder / f"{name}.log"
        with log.open("w") as file:
            gateway = self._stack.enter_context(subprocess.Popen(command, stderr=file))
        self._stack.callback(gateway.terminate)
        deadline = time.monotonic() + WAIT_MS / 1000
        while not (found := re.search(r"listening at (http://[\d.]+:\d+)\D", log.read_text())):
            assert gateway.poll() is None and time.monotonic() < deadline, log.read_text()
            time.sleep(0.05)
        member.url = found[1]
        member.voting_key = member.api_key("read,govern")
        return member

    def api_key(self, scopes: str) -> str:
        return self.run("api", "keys", "create", "test", "--scopes", scopes).strip()
