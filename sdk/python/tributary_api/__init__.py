"""Client for the HTTP API of Tributary. The types of requests and replies are in `models`."""

from .client import Client
from .errors import NotAcceptedError, PendingError, RefusedError, TributaryError, UnknownError
from .webhooks import SignatureError, verify_webhook

__all__ = [
    "Client",
    "NotAcceptedError",
    "PendingError",
    "RefusedError",
    "SignatureError",
    "TributaryError",
    "UnknownError",
    "verify_webhook",
]
