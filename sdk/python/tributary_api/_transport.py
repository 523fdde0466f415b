"""What both clients decide: JSON with integer amounts, and when a request is repeated."""

import json
import random
import re
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any
from urllib.parse import quote, urlencode

from .errors import PendingError, UnknownError, error_of
from .models import AMOUNTS, Exchange, Payment, Problem, Route

# A stream has a heartbeat every ten seconds.
SILENCE_SECONDS_MAX = 30.0
PAUSE_SECONDS_MAX = 2.0
RECONNECT_SECONDS = 1.0
PROBLEM_TYPE = "application/problem+json"
# The gateway has already waited for headroom or a float. More cover can take hours, and a dealer's
# trouble needs a new quote.
NOT_REPEATED = ("no_headroom", "float_too_low", "dealer_unavailable")

Parse = Callable[[bytes], Any]


def decode(text: bytes | str) -> Any:
    return with_amounts(json.loads(text), lambda _, it: int(it) if it else it)


def encode(body: object) -> bytes | None:
    def as_text(field: str, amount: object) -> str:
        if type(amount) is not int:
            raise TypeError(f"`{field}` must be an int, in minor units")
        return str(amount)

    return None if body is None else json.dumps(with_amounts(body, as_text)).encode()


def with_amounts(value: Any, convert: Callable[[str, Any], object], field: str = "") -> Any:
    """Metadata has the caller's own keys, and no amounts."""
    if isinstance(value, dict) and field != "metadata":
        return {name: with_amounts(it, convert, name) for name, it in value.items()}
    if isinstance(value, list):
        return [with_amounts(it, convert) for it in value]
    return convert(field, value) if field in AMOUNTS and value is not None else value


def checked_key(key: str) -> str:
    # HTTP drops the spaces around a header, so a batch would use another key than one payment.
    if not isinstance(key, str) or not key or key != key.strip() or re.search("[\0-\37\177]", key):
        raise ValueError("a key is required, without control characters or spaces around it")
    return key


def target(route: Route, name: str = "", query: Mapping[str, object] | None = None) -> str:
    """`METHOD /path?query`, with `name` as the route's parameter."""
    if "{" in route and not name:
        raise ValueError("the name or id is empty")
    fields = {field: it for field, it in (query or {}).items() if it is not None}
    given = urlencode({k: str(it).lower() if type(it) is bool else it for k, it in fields.items()})
    return re.sub(r"\{\w+\}", quote(name, safe=""), route) + (f"?{given}" if given else "")


def is_undecided(status: int, problem: Problem | None) -> bool:
    if problem and problem["code"] in NOT_REPEATED:
        return False
    return status in (409, 429) or status >= 500


class UndecidedError(Exception):
    """One attempt has decided nothing."""

    def __init__(self, reason: str, problem: Problem | None = None, pause: float = 0) -> None:
        super().__init__(reason)
        self.problem, self.pause = problem, pause


def checked_url(url: str) -> str:
    if not url.startswith(("https://", "http://")):
        raise ValueError("the URL must begin with https:// or http://")
    return url.rstrip("/")


def moved(payment: Payment) -> Payment:
    if payment["status"] == "pending":
        raise PendingError(payment)
    return payment


def exchanged(exchange: Exchange) -> Exchange:
    """All legs have the status of their exchange."""
    moved(exchange["legs"][0])
    return exchange


class Attempts:
    """The attempts of one call, which share a deadline."""

    def __init__(self, api_key: str, seconds: float, is_repeatable: bool = True) -> None:
        self.headers = {"Authorization": f"Bearer {api_key}", "Content-Type": "application/json"}
        self.deadline, self.is_repeatable = time.monotonic() + seconds, is_repeatable
        self.may_have_executed, self.backoff = False, 0.1

    def timeout(self) -> float:
        return min(max(self.deadline - time.monotonic(), 1), SILENCE_SECONDS_MAX)

    def pause_after(self, last: UndecidedError) -> float:
        """Raises `UnknownError` if no further attempt is allowed."""
        pause = max(last.pause, self.backoff * random.uniform(0.5, 1))
        if not self.is_repeatable or time.monotonic() + pause >= self.deadline:
            raise UnknownError(f"outcome unknown: {last}", last.problem) from last
        self.backoff = min(2 * self.backoff, PAUSE_SECONDS_MAX)
        return pause

    def no_reply(self, method: str, error: Exception) -> UndecidedError:
        self.may_have_executed |= method != "GET"
        return UndecidedError(f"no reply: {type(error).__name__}: {error}")

    def failure(self, status: int, problem_text: bytes | None, retry_after: str) -> Exception:
        document: Any = {} if problem_text is None else decode(problem_text)
        problem: Problem | None = document if "outcome" in document else None
        if is_undecided(status, problem):
            self.may_have_executed |= status != 429
            pause = int(retry_after) if retry_after.isdecimal() else 0
            return UndecidedError(f"status {status}", problem, pause)
        if problem is None:
            return UnknownError(f"outcome unknown: status {status} is not from a gateway")
        return error_of(problem, self.may_have_executed)


class Frames:
    """The server-sent events of one connection. It keeps `Last-Event-ID` in the headers."""

    def __init__(self, headers: dict[str, str]) -> None:
        self.headers, self.frame = headers, dict[str, str]()

    def events_after(self, line: bytes) -> Iterator[Any]:
        if line != b"\n":
            name, _, value = line.decode(errors="replace").partition(":")
            self.frame[name] = value.strip()
            return
        if "data" in self.frame:
            yield decode(self.frame["data"])
        if "id" in self.frame:
            self.headers["Last-Event-ID"] = self.frame["id"]
        self.frame.clear()
