"""JSON with integer amounts, single requests, and their repetition. No redirect is followed."""

import json
import random
import re
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, TypeVar
from urllib.parse import quote, urlencode, urlsplit

from .errors import UnknownError, error_of
from .models import AMOUNTS, Problem, Route

T = TypeVar("T")
# A stream has a heartbeat every ten seconds.
SILENCE_SECONDS_MAX = 30.0
PAUSE_SECONDS_MAX = 2.0


def decode(text: bytes | str) -> Any:
    def with_integers(fields: dict[str, Any]) -> dict[str, Any]:
        return fields | {it: int(fields[it]) for it in AMOUNTS & fields.keys() if fields[it]}

    return json.loads(text, object_hook=with_integers)


def with_strings(value: Any, field: str = "") -> Any:
    if isinstance(value, dict):
        return {name: with_strings(it, name) for name, it in value.items()}
    if isinstance(value, list):
        return [with_strings(it) for it in value]
    if field not in AMOUNTS or value is None:
        return value
    if type(value) is not int:
        raise TypeError(f"`{field}` must be an int, in minor units")
    return str(value)


def checked_key(key: str) -> str:
    # HTTP drops the spaces around a header, so a batch would use another key than one payment.
    if not isinstance(key, str) or not key or key != key.strip() or re.search("[\0-\37\177]", key):
        raise ValueError("a key is required, without control characters or spaces around it")
    return key


def target(route: Route, name: str = "", query: Mapping[str, object] | None = None) -> str:
    """`METHOD /path?query`, with `name` as the route's parameter."""
    if "{" in route and not name:
        raise ValueError("the name or id is empty")
    given = urlencode({field: it for field, it in (query or {}).items() if it is not None})
    return re.sub(r"\{\w+\}", quote(name, safe=""), route) + (f"?{given}" if given else "")


def is_undecided(status: int, problem: Problem | None) -> bool:
    # The gateway has already waited for headroom. More cover can take hours.
    if problem and problem["code"] == "no_headroom":
        return False
    return status in (409, 429) or status >= 500


class UndecidedError(Exception):
    """One attempt has decided nothing."""

    def __init__(self, reason: str, problem: Problem | None = None, pause: float = 0) -> None:
        super().__init__(reason)
        self.problem, self.pause = problem, pause


class Call:
    """The attempts of one call, which share a deadline."""

    def __init__(self, url: str, api_key: str, seconds: float) -> None:
        self.url, self.api_key = urlsplit(url), api_key
        self.deadline = time.monotonic() + seconds
        self.may_have_executed = False

    def repeat(self, attempt: Callable[[], T]) -> T:
        backoff = 0.1
        while True:
            try:
                return attempt()
            except UndecidedError as last:
                pause = max(last.pause, backoff * random.uniform(0.5, 1))
                if time.monotonic() + pause >= self.deadline:
                    raise UnknownError(f"outcome unknown: {last}", last.problem) from last
            time.sleep(pause)
            backoff = min(2 * backoff, PAUSE_SECONDS_MAX)

    def once(self, attempt: Callable[[], T]) -> T:
        try:
            return attempt()
        except UndecidedError as error:
            raise UnknownError(f"outcome unknown: {error}", error.problem) from error

    def read(
        self, request: str, body: object, headers: Mapping[str, str], parse: Callable[[bytes], T]
    ) -> T:
        with self.open(request, body, headers) as reply:
            return parse(reply.read())

    @contextmanager
    def open(
        self, request: str, body: object, headers: Mapping[str, str]
    ) -> Iterator[HTTPResponse]:
        """One attempt. It gives only a reply with status 2xx."""
        method, path = request.split(" ", 1)
        data = None if body is None else json.dumps(with_strings(body)).encode()
        usual = {"Authorization": f"Bearer {self.api_key}", "Content-Type": "application/json"}
        encoded = {name: it.encode() for name, it in {**usual, **headers}.items()}
        left = self.deadline - time.monotonic()
        timeout = min(max(left, 1), SILENCE_SECONDS_MAX)
        connect = HTTPConnection if self.url.scheme == "http" else HTTPSConnection
        with closing(connect(self.url.netloc, timeout=timeout)) as connection:
            try:
                connection.request(method, self.url.path.rstrip("/") + path, data, encoded)
                socket = connection.sock
                with connection.getresponse() as reply:
                    if reply.status >= 300:
                        raise self._failure(reply)
                    if "Accept" in headers:
                        socket.settimeout(SILENCE_SECONDS_MAX)
                    yield reply
            except (OSError, HTTPException, json.JSONDecodeError) as error:
                self.may_have_executed |= method != "GET"
                raise UndecidedError(f"no reply: {error!r}") from error

    def _failure(self, reply: HTTPResponse) -> Exception:
        is_problem = reply.headers.get_content_type() == "application/problem+json"
        document: Any = decode(reply.read()) if is_problem else {}
        problem: Problem | None = document if "outcome" in document else None
        if is_undecided(reply.status, problem):
            self.may_have_executed |= reply.status != 429
            after = reply.headers.get("Retry-After", "")
            pause = int(after) if after.isdecimal() else 0
            return UndecidedError(f"status {reply.status}", problem, pause)
        if problem is None:
            return UnknownError(f"outcome unknown: status {reply.status} is not from a gateway")
        return error_of(problem, self.may_have_executed)
