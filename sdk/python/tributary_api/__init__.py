"""Client for the HTTP API of Tributary. The types of requests and replies are in `models`."""

from .client import Client
from .documents import fingerprint, new_salt
from .errors import NotAcceptedError, PendingError, RefusedError, TributaryError, UnknownError
from .webhooks import (
    SignatureError,
    verify_clearing_webhook,
    verify_message_webhook,
    verify_webhook,
    verify_webhook_batch,
)

__all__ = [
    "Client",
    "NotAcceptedError",
    "PendingError",
    "RefusedError",
    "SignatureError",
    "TributaryError",
    "UnknownError",
    "fingerprint",
    "new_salt",
    "verify_clearing_webhook",
    "verify_message_webhook",
    "verify_webhook",
    "verify_webhook_batch",
]
