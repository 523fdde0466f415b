"""A running `tributary demo`, and Chromium to look at it.

`cargo xtask pages` sets the variables: TRIBUTARY is the program, AXE the script of axe-core.
"""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from playwright.sync_api import Browser, Page, Response, expect, sync_playwright

PROGRAM = os.environ["TRIBUTARY"]
WAIT_MS = 30_000
LISTENING = r"listening at (http://[\d.]+:\d+)\D"


class Demo:
    """Use it in a `with`, which stops everything."""

    def __enter__(self) -> "Demo":
        with contextlib.ExitStack() as stack:
            self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            self._start(stack)
            playwright = stack.enter_context(sync_playwright())
            self.browser: Browser = playwright.chromium.launch(
                executable_path=shutil.which("chromium"), args=["--no-proxy-server"]
            )
            stack.callback(self.browser.close)
            self._stack = stack.pop_all()
        expect.set_options(timeout=WAIT_MS)
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _start(self, stack: contextlib.ExitStack) -> None:
        demo = stack.enter_context(
            subprocess.Popen([PROGRAM, "demo"], stdout=subprocess.PIPE, text=True)
        )
        stack.callback(demo.send_signal, signal.SIGINT)
        printed = ""
        for line in demo.stdout or []:
            printed += line
            if found := re.match(r"Configuration, keys and logs are in (.*)\.$", line):
                self.root = found[1]
                break
        self.addresses = dict(re.findall(r"^  (\w+) +(http://\S+#key=\S+)$", printed, re.M))
        assert list(self.addresses) == ["merchant", "operator", "explorer"], printed
        self.url = self.addresses["operator"].split("/app/")[0]
        (self.invitation,) = re.findall(r"http://\S+invitation=\S+", printed)

    @contextlib.contextmanager
    def gateway(self, name: str, *options: str) -> Iterator[None]:
        """Starts a gateway for `root`. Later visits go to it."""
        command = [PROGRAM, "--cluster", self.root, "api", "serve", "--listen=127.0.0.1:0"]
        log, deadline = self.folder / f"{name}.log", time.monotonic() + WAIT_MS / 1000
        with log.open("w") as file, subprocess.Popen([*command, *options], stderr=file) as gateway:
            try:
                while not (found := re.search(LISTENING, log.read_text())):
                    assert gateway.poll() is None and time.monotonic() < deadline, log.read_text()
                    time.sleep(0.05)
                self.url = found[1]
                yield
            finally:
                gateway.terminate()

    def run(self, *arguments: str, code: int = 0) -> str:
        command = [PROGRAM, "--cluster", self.root, *arguments]
        done = subprocess.run(command, capture_output=True, text=True, cwd=self.folder, timeout=120)
        assert done.returncode == code, f"{arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def json(self, *arguments: str) -> Any:
        return json.loads(self.run("--output", "json", *arguments))

    def key(self, role: str) -> str:
        return self.addresses[role].split("#key=")[1]

    def pids(self, prefix: str) -> list[int]:
        processes = self.json("cluster", "status")["processes"]
        return [it["pid"] for it in processes if it["name"].startswith(prefix)]

    @contextlib.contextmanager
    def hung(self, pids: list[int], end: signal.Signals = signal.SIGCONT) -> Iterator[None]:
        """A killed process would be started again at once."""
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            for pid in pids:
                os.kill(pid, end)

    @contextlib.contextmanager
    def page(self, **options: Any) -> Iterator[Page]:
        """Fails if a script fails, or a page asks another server or breaks its policy."""
        faults: list[str] = []
        with self.browser.new_context(base_url=self.url, **options) as context:
            page = context.new_page()
            page.set_default_timeout(WAIT_MS)
            page.on("pageerror", lambda error: faults.append(str(error)))
            page.on("dialog", lambda dialog: faults.append(dialog.message))
            page.on("console", lambda it: faults.extend([it.text] * ("Policy" in it.text)))
            page.on("request", lambda it: faults.extend([it.url] * (self.url not in it.url)))
            page.on("response", lambda it: faults.extend([it.url] * is_missing_asset(it)))
            yield page
        assert not faults, faults

    @contextlib.contextmanager
    def visit(self, key: str, path: str = "/app", **options: Any) -> Iterator[Page]:
        """A page that has signed in."""
        with self.page(**options) as page:
            page.goto(path)
            page.get_by_label("API key").fill(key)
            page.get_by_role("button", name="Sign in").click()
            page.wait_for_url(lambda url: "sign-in" not in url)
            yield page


def is_missing_asset(reply: Response) -> bool:
    return reply.status >= 400 and reply.request.resource_type in ("script", "stylesheet")
