"""Checks the signature of a delivery, by Standard Webhooks 1.0."""

import base64
import hmac
import re
import time
from collections.abc import Iterable
from typing import Any, Protocol, cast

from ._transport import decode
from .models import ClearingEvent, Event, MessageEvent


class Headers(Protocol):
    def items(self) -> Iterable[tuple[str, str]]: ...


class SignatureError(Exception):
    """The delivery is not from the gateway, was changed, or is too old."""


def verify_webhook(
    secret: str, headers: Headers, body: bytes, *, tolerance_seconds: float = 300
) -> Event:
    """`body` is the bytes as they arrived. An event can arrive twice: remember its `id`.

    Look at its `type` first: `cluster.restored` and `webhook.test` have no `data`.
    """
    key = base64.b64decode(secret.removeprefix("whsec_"), validate=True)
    if not key:
        raise ValueError("the secret is empty")
    given = {name.lower(): value for name, value in headers.items()}
    seconds = given.get("webhook-timestamp", "")
    if not re.fullmatch("[0-9]{1,12}", seconds):
        raise SignatureError("the timestamp is missing")
    if abs(time.time() - int(seconds)) > tolerance_seconds:
        raise SignatureError("the timestamp is too far from now")
    signed = f"{given.get('webhook-id', '')}.{seconds}.".encode(errors="replace") + body
    expected = b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256"))
    signatures = given.get("webhook-signature", "").encode(errors="replace").split()
    if not any(hmac.compare_digest(it, expected) for it in signatures):
        raise SignatureError("no signature matches")
    return cast(Event, decode(body))


def verify_clearing_webhook(
    secret: str, headers: Headers, body: bytes, *, tolerance_seconds: float = 300
) -> ClearingEvent:
    """As `verify_webhook`, for a webhook that was created with `clearing`."""
    event = verify_webhook(secret, headers, body, tolerance_seconds=tolerance_seconds)
    return cast(ClearingEvent, event)


def verify_message_webhook(
    secret: str, headers: Headers, body: bytes, *, tolerance_seconds: float = 300
) -> MessageEvent:
    """As `verify_webhook`, for a webhook with `topics`. The body of your response is the reply."""
    event = verify_webhook(secret, headers, body, tolerance_seconds=tolerance_seconds)
    return cast(MessageEvent, event)


def verify_webhook_batch(
    secret: str, headers: Headers, body: bytes, *, tolerance_seconds: float = 300
) -> list[Event]:
    """As `verify_webhook`, for a webhook with a `batch_size`. The events are in order."""
    delivery: Any = verify_webhook(secret, headers, body, tolerance_seconds=tolerance_seconds)
    return cast(list[Event], delivery.get("events", [delivery]))
