"""Sends the requests of `AsyncClient`, by aiohttp. No redirect is followed."""

import asyncio
import io
import json
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any, Self, TypeVar

from . import _transport as t
from ._batch import Batch, Result
from .errors import TributaryError

try:
    import aiohttp
    from yarl import URL
except ImportError as missing:
    raise ImportError("AsyncClient needs aiohttp: install tributary-api[async]") from missing

T = TypeVar("T")
CONNECTIONS_MAX = 512
# Above the longest event, which is one line.
LINE_BYTES_MAX = 1 << 20


async def repeat(attempts: t.Attempts, attempt: Callable[[], Awaitable[T]]) -> T:
    while True:
        try:
            return await attempt()
        except t.UndecidedError as last:
            await asyncio.sleep(attempts.pause_after(last))


class AsyncCalls:
    def __init__(
        self, url: str, api_key: str, *, deadline_seconds: float = 60, final: bool = False
    ) -> None:
        """The tasks of one event loop can share a client. A cancelled call may still pay."""
        self._url, self._api_key = t.checked_url(url), api_key.strip()
        self._seconds, self._final = deadline_seconds, final
        self._session: aiohttp.ClientSession | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    async def _send(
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

        async def attempt() -> Any:
            async with self._open(attempts, request, data) as reply:
                return parse(await reply.read())

        return await repeat(attempts, attempt)

    async def _send_batch(self, request: str, batch: Batch) -> list[Result]:
        attempts = t.Attempts(self._api_key, self._seconds)

        async def attempt() -> None:
            async with self._open(attempts, request, batch.body()) as reply:
                batch.take(t.decode(await reply.read()), attempts)

        try:
            if batch.left:
                await repeat(attempts, attempt)
        except TributaryError as error:
            batch.give_up(error)
        return batch.results()

    async def _list(self, request: str) -> AsyncGenerator[Any, None]:
        while True:
            page = await self._send(request)
            for entry in page["data"]:
                yield entry
            if not page.get("next"):
                return
            request = f"GET {page['next']}"

    async def _follow(self, request: str) -> AsyncGenerator[Any, None]:
        headers = {"Accept": "text/event-stream"}
        while True:
            with suppress(t.UndecidedError):
                async with AsyncExitStack() as stack:
                    frames = t.Frames(headers)
                    async for line in (await self._open_stream(stack, request, headers)).content:
                        for event in frames.events_after(line):
                            yield event
            await asyncio.sleep(t.RECONNECT_SECONDS)

    async def _open_stream(
        self, stack: AsyncExitStack, request: str, headers: dict[str, str]
    ) -> aiohttp.ClientResponse:
        attempts = t.Attempts(self._api_key, self._seconds)
        attempts.headers |= headers
        return await repeat(
            attempts, lambda: stack.enter_async_context(self._open(attempts, request, None))
        )

    @asynccontextmanager
    async def _open(
        self, attempts: t.Attempts, request: str, data: bytes | None
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """One attempt. It gives only a reply with status 2xx."""
        if self._session is None:
            connector = aiohttp.TCPConnector(limit=CONNECTIONS_MAX)
            self._session = aiohttp.ClientSession(connector=connector, read_bufsize=LINE_BYTES_MAX)
        method, path = request.split(" ", 1)
        attempts.headers |= {"Prefer": "final"} if self._final else {}
        silence = t.SILENCE_SECONDS_MAX if "Accept" in attempts.headers else attempts.timeout()
        try:
            async with asyncio.timeout(attempts.timeout()):
                reply = await self._session.request(
                    method,
                    URL(self._url + path, encoded=True),
                    data=None if data is None else io.BytesIO(data),
                    headers=attempts.headers,
                    allow_redirects=False,
                    timeout=aiohttp.ClientTimeout(sock_read=silence),
                )
            async with reply:
                if reply.status >= 300:
                    text = await reply.read() if reply.content_type == t.PROBLEM_TYPE else None
                    raise attempts.failure(reply.status, text, reply.headers.get("Retry-After", ""))
                yield reply
        except (OSError, aiohttp.ClientError, json.JSONDecodeError) as error:
            raise attempts.no_reply(method, error) from error
