"""A local cluster of three institutions, each with its gateway."""

import contextlib
import copy
import os
import subprocess
from pathlib import Path

from demo import Demo

NAMES = ["alpha", "bravo", "charlie"]
SOFTHSM = Path("/usr/lib/softhsm/libsofthsm2.so")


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
        if name == "bravo" and SOFTHSM.exists():
            member.run("charter", "init", "--out", str(self.folder / "unused.json"))
            member.move_governing_key_into_device()
        options = [f"--governing-key={member.root}/governing.key"] * signs
        self._stack.enter_context(member.gateway(name, *options))
        member.voting_key = member.api_key("read,govern")
        return member

    def move_governing_key_into_device(self) -> None:
        """Makes a SoftHSM token, which all programs that start afterwards find."""
        tokens, settings, pin = (self.folder / name for name in ("tokens", "softhsm2.conf", "pin"))
        tokens.mkdir()
        settings.write_text(f"directories.tokendir = {tokens}\n")
        pin.touch(0o600)
        pin.write_text("123456")
        os.environ["SOFTHSM2_CONF"] = str(settings)
        making = "softhsm2-util --init-token --free --label bank --pin 123456 --so-pin 654321"
        subprocess.run(making.split(), check=True, capture_output=True)
        uri = f"pkcs11:token=bank;object=votes?module-path={SOFTHSM}&pin-source={pin}"
        self.run("keys", "move", f"{self.root}/governing.key", "--device", uri)

    def api_key(self, scopes: str) -> str:
        return self.run("api", "keys", "create", "test", "--scopes", scopes).strip()
