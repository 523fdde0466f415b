"""Tops up c1, pays m1, repeats the payment, and reads the balance. Set API and API_KEY first."""

import json
import os
import sys
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from urllib.parse import urlsplit

API = urlsplit(os.environ["API"])


def call(path: str, key: str = "", body: dict[str, str] | None = None) -> str:
    headers = {"Authorization": f"Bearer {os.environ['API_KEY']}"}
    if body:
        headers |= {"Idempotency-Key": key, "Content-Type": "application/json"}
    method, data = ("POST", json.dumps(body)) if body else ("GET", None)
    connect = HTTPSConnection if API.scheme == "https" else HTTPConnection
    for _ in range(10):
        # Without a reply the outcome is unknown, as after 409 and 5xx: repeat with the same key.
        with suppress(OSError, HTTPException), closing(connect(API.netloc, timeout=30)) as http:
            http.request(method, API.path + path, data, headers)
            reply = http.getresponse()
            text = reply.read().decode()
            if reply.status in (200, 201):
                return text
            if reply.status not in (202, 409, 429) and reply.status < 500:
                sys.exit(f"{reply.status} {text}")
        time.sleep(1)
    sys.exit("pending or unknown: repeat later with the same key")


top_up = {"kind": "issue", "payee": "c1", "amount": "1000", "currency": "GBP"}
order = {"payer": "c1", "payee": "m1", "amount": "250", "currency": "GBP"}
print(call("/v1/payments", "python top-up 1", top_up))
print(call("/v1/payments", "python order 1", order))
# For 24 hours the same key gets the first answer, and pays nothing.
print(call("/v1/payments", "python order 1", order))
print(call("/v1/customers/c1"))
