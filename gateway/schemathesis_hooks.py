"""Hooks for schemathesis on the demo cluster: see docs/internals/testing.md.

Random names find no account, so every second request gets real ones and reaches the ledger. The
address of a webhook is always that of a receiver in this process.
"""

import http.server
import random
import threading

import schemathesis

RANDOM = random.Random(1)
REAL = {"payer": "c1", "customer": "c1", "payee": "m1", "merchant": "m1", "currency": "GBP"}
REAL |= {"lender": "m2", "at": "2020-03-31"}
TYPED = {"account": {"customer": "c1"}, "payer": {"customer": "c1"}, "payee": {"merchant": "m1"}}
# The ids that replies have shown, by the part of the path after /v1/.
IDS = {"payments": [], "holds": [], "webhooks": [], "splits": [], "transactions": [], "withdrawals": []}
MERCHANT_KEYS = []


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(410)
        self.end_headers()

    def log_message(self, *_):
        pass


RECEIVER = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
threading.Thread(target=RECEIVER.serve_forever, daemon=True).start()


def make_real(value):
    if isinstance(value, list):
        for item in value:
            make_real(item)
    if not isinstance(value, dict):
        return
    for name in ["id", "owner_signature", "idempotency_key", "after", "cursor", "from", "to", "chain"]:
        value.pop(name, None)
    for name in value:
        # Transactions and credit lines give an account together with its type.
        if name in TYPED and isinstance(value[name], dict):
            value[name] = dict(TYPED[name])
        elif name in REAL:
            value[name] = REAL[name]
    if "amount" in value and RANDOM.random() < 0.8:
        value["amount"] = str(RANDOM.randrange(500))
    if "payment" in value and IDS["payments"]:
        value["payment"] = RANDOM.choice(IDS["payments"])
    make_real(value.get("legs"))


@schemathesis.hook
def before_call(context, case, kwargs):
    if isinstance(case.body, dict) and "url" in case.body:
        case.body["url"] = f"http://127.0.0.1:{RECEIVER.server_port}/"
    # The other requests need their accounts open, and their key valid.
    if case.path.endswith(("/freeze", "/close")):
        spare = {"customer": "c9", "merchant": "m3"}
        case.path_parameters = {name: spare[name] for name in case.path_parameters}
        return
    if case.path == "/v1/api-keys/{id}":
        case.path_parameters = {"id": RANDOM.choice(MERCHANT_KEYS or ["none"])}
        return
    if RANDOM.random() < 0.5:
        return
    has_id = "id" in (case.path_parameters or {})
    for part in [case.body, case.query, case.path_parameters]:
        make_real(part)
    if has_id:
        case.path_parameters["id"] = RANDOM.choice(IDS.get(case.path.split("/")[2]) or ["none"])
    if case.path == "/v1/payments" and isinstance(case.body, dict):
        case.body.update(kind="payment", payer="c1", payee="m1")
    case.headers = {"Idempotency-Key": str(RANDOM.randrange(2_000))}


@schemathesis.hook
def after_call(context, case, response):
    kind = case.path.removeprefix("/v1/")
    if response.status_code == 201 and kind in IDS:
        IDS[kind].append(response.json()["id"])
    if response.status_code == 201 and kind.endswith("/keys"):
        MERCHANT_KEYS.append(response.json()["id"])
