"""Sends the requests of `Client`, by the standard library. No redirect is followed."""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, TypeVar
from urllib.parse import urlsplit

from . import _transport as t
from ._batch import Batch, Result
from .errors import TributaryError

T = TypeVar("T")


def repeat(attempts: t.Attempts, attempt: Callable[[], T]) -> T:
    while True:
        try:
            return attempt()
        except t.UndecidedError as last:
            time.sleep(attempts.pause_after(last))


class Calls:
    def __init__(
        self, url: str, api_key: str, *, deadline_seconds: float = 60, final: bool = False
    ) -> None:
        """Threads can share a client."""
        self._url, self._api_key = urlsplit(t.checked_url(url)), api_key.strip()
        self._seconds, self._final = deadline_seconds, final

    def _send(
        self,
        request: str,
        body: object = None,
        key: str | None = None,
        *,
        parse: t.Parse = t.decode,
        is_repeatable: bool = True,
    ) -> Any:
        attempts, data = t.Attempts(self._api_key, self._seconds, is_repeatable), t.encode(body)
        attempts.headers |= {"Idempotency-Key": key} if key else {}

        def attempt() -> Any:
            with self._open(attempts, request, data) as reply:
                return parse(reply.read())

        return repeat(attempts, attempt)

    def _send_batch(self, request: str, batch: Batch) -> list[Result]:
        attempts = t.Attempts(self._api_key, self._seconds)

        def attempt() -> None:
            with self._open(attempts, request, batch.body()) as reply:
                batch.take(t.decode(reply.read()), attempts)

        try:
            if batch.left:
                repeat(attempts, attempt)
        except TributaryError as error:
            batch.give_up(error)
        return batch.results()

    def _list(self, request: str) -> Iterator[Any]:
        while True:
            page = self._send(request)
            yield from page["data"]
            if not page.get("next"):
                return
            request = f"GET {page['next']}"

    def _follow(self, request: str) -> Iterator[Any]:
        headers = {"Accept": "text/event-stream"}
        while True:
            with suppress(t.UndecidedError), ExitStack() as stack:
                frames = t.Frames(headers)
                for line in self._open_stream(stack, request, headers):
                    yield from frames.events_after(line)
            time.sleep(t.RECONNECT_SECONDS)

    def _open_stream(self, stack: ExitStack, request: str, headers: dict[str, str]) -> HTTPResponse:
        attempts = t.Attempts(self._api_key, self._seconds)
        attempts.headers |= headers
        return repeat(attempts, lambda: stack.enter_context(self._open(attempts, request, None)))

    @contextmanager
    def _open(
        self, attempts: t.Attempts, request: str, data: bytes | None
    ) -> Iterator[HTTPResponse]:
        """One attempt. It gives only a reply with status 2xx."""
        method, path = request.split(" ", 1)
        attempts.headers |= {"Prefer": "final"} if self._final else {}
        headers = {name: it.encode() for name, it in attempts.headers.items()}
        connect = HTTPConnection if self._url.scheme == "http" else HTTPSConnection
        with closing(connect(self._url.netloc, timeout=attempts.timeout())) as connection:
            try:
                connection.request(method, self._url.path + path, data, headers)
                socket = connection.sock
                with connection.getresponse() as reply:
                    if reply.status >= 300:
                        is_problem = reply.headers.get_content_type() == t.PROBLEM_TYPE
                        text = reply.read() if is_problem else None
                        after = reply.headers.get("Retry-After", "")
                        raise attempts.failure(reply.status, text, after)
                    if "Accept" in headers:
                        socket.settimeout(t.SILENCE_SECONDS_MAX)
                    yield reply
            except (OSError, HTTPException, json.JSONDecodeError) as error:
                raise attempts.no_reply(method, error) from error
