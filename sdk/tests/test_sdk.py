"""The installed Python SDK and all examples, with a real gateway. `cargo xtask sdks` runs it."""

import csv
import io
import json
import os
import queue
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable
from contextlib import closing
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import islice
from pathlib import Path
from typing import Any

import pyarrow.parquet  # type: ignore[import-untyped]
import standardwebhooks
from tributary_api import (
    Client,
    NotAcceptedError,
    PendingError,
    RefusedError,
    SignatureError,
    UnknownError,
    fingerprint,
    new_salt,
    verify_webhook,
)
from tributary_api.models import NewHold, NewPayment, NewSignersOrder, NewSplit

API, API_KEY = os.environ["API"], os.environ["API_KEY"]
EXAMPLES = Path(__file__).parents[1] / "examples"
RETAIL = Path(os.environ["SHARED_DATA"]) / "retail"
api = Client(API, API_KEY)


class Request(BaseHTTPRequestHandler):
    """One request to a test's server, and what the server can do with it."""

    body: bytes

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def reply(self, status: int, body: bytes = b"", media_type: str = "application/json") -> None:
        self.send_response(status)
        self.send_header("Content-Type", media_type)
        self.send_header("Location", "/elsewhere")
        self.end_headers()
        self.wfile.write(body)

    def to_gateway(self) -> HTTPConnection:
        connection = HTTPConnection(API.removeprefix("http://"), timeout=30)
        connection.request(self.command, self.path, self.body, dict(self.headers))
        return connection

    def forward(self, change: Callable[[Any], object] = lambda _: None) -> None:
        with closing(self.to_gateway()) as connection:
            reply = connection.getresponse()
            document = json.load(reply)
        change(document)
        self.reply(reply.status, json.dumps(document).encode(), reply.headers["Content-Type"])

    def lose_reply(self) -> None:
        with closing(self.to_gateway()) as connection:
            connection.getresponse().read()

    def break_second_event(self) -> None:
        with closing(self.to_gateway()) as connection:
            lines, text = connection.getresponse(), b""
            while text.count(b"data:") < 2:
                text += lines.readline()
        self.reply(200, text[:-20], "text/event-stream")


def problem(status: int) -> dict[str, object]:
    outcome = "unknown" if status == 409 or status >= 500 else "not_accepted"
    return {"status": status, "code": "test", "detail": "test", "outcome": outcome}


def fail(status: int) -> Callable[[Request], None]:
    body = json.dumps(problem(status)).encode()
    return lambda it: it.reply(status, body, "application/problem+json")


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def rows(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(text.splitlines()))


class WithAccounts(unittest.TestCase):
    """Each test has a customer with 10,000 and a merchant, both with the test's name."""

    def setUp(self) -> None:
        self.name = "py/" + self._testMethodName[5:30]
        self.seen: list[Request] = []
        api.create_customer({"name": self.name, "currency": "GBP"})
        api.create_merchant({"name": self.name, "currency": "GBP"})
        self.top_up(10_000)

    def top_up(self, amount: int) -> None:
        issue = NewPayment(kind="issue", payee=self.name, amount=amount, currency="GBP")
        api.pay(f"{self.name} {amount}", issue)

    def order(self, amount: int) -> NewPayment:
        return {"payer": self.name, "payee": self.name, "amount": amount, "currency": "GBP"}

    def has(self, available: int) -> None:
        self.assertEqual(api.get_customer(self.name)["available"], available)

    def serve(self, *steps: Callable[[Request], object]) -> str:
        """A server that takes one step for each request. It repeats the last step."""
        seen, first = self.seen, len(self.seen)

        class Handler(Request):
            def do_POST(self) -> None:
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                seen.append(self)
                steps[min(len(seen) - first, len(steps)) - 1](self)

            do_GET = do_POST

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def through(self, *steps: Callable[[Request], object], seconds: float = 30) -> Client:
        return Client(self.serve(*steps), API_KEY, deadline_seconds=seconds)


class Market(WithAccounts):
    def test_documents_in_records_and_payments(self) -> None:
        by_sha256sum = "f0075e4dc2585a269417ab3a40eb2993b01a894a972a48daf53e4106a803f651"
        self.assertEqual(fingerprint(b"abc", "AB" * 32 + "\n"), by_sha256sum)
        self.assertTrue(fingerprint(b"abc").startswith("ba7816bf8f01cfea"))
        self.assertRaises(ValueError, fingerprint, b"abc", "")
        document = fingerprint(b"abc", new_salt())
        lossy = self.through(Request.lose_reply, Request.forward)
        added = lossy.add_document({"subject": "py?deal", "document": document})
        self.assertEqual(api.confirm_document(added["subject"], document), added)
        record = api.withdraw_document("py?deal", document)
        self.assertEqual([it["kind"] for it in record["entries"]], ["added", "withdrawn"])
        self.assertRaises(RefusedError, api.confirm_document, "py?deal", document)
        self.assertIn(api.get_record("py?deal"), list(api.records({"limit": 1})))
        self.assertIn(document.encode(), api.record_proof("py?deal"))
        paid = api.pay("invoice", {**self.order(5), "document": document})["id"]
        self.assertEqual(api.get_payment_document(paid), {"document": document})
        self.assertIn(document.encode(), api.payment_document_proof(paid))

    def test_signers_are_set_once(self) -> None:
        name = api.create_customer({"name": "py?signers", "currency": "GBP"})["name"]
        order: NewSignersOrder = {
            "action": "set",
            "version": 0,
            "signers": {"keys": ["58" + "66" * 31], "threshold": 1},
        }
        self.assertEqual(len(api.dry_run_signers(name, order)["signing_hash"]), 64)
        changed = self.through(Request.lose_reply, Request.forward).change_signers(name, order)
        self.assertEqual(changed, {"version": 1, "signers": order["signers"]})
        self.assertEqual(api.get_signers(name), changed)

    def test_outcomes_are_distinct(self) -> None:
        paid = api.pay("é €", self.order(250))
        self.assertEqual(api.get_payment(paid["id"])["amount"], 250)
        self.assertEqual(api.pay_all([("é €", self.order(250))]), [paid | {"replayed": True}])
        self.assertRaises(NotAcceptedError, api.pay, "é €", self.order(251))
        self.assertRaisesRegex(RefusedError, "insufficient_funds", api.pay, "b", self.order(10**6))
        self.assertRaises(ValueError, api.pay, "", self.order(1))
        self.assertRaises(TypeError, api.pay, "c", {**self.order(1), "amount": 2.5})
        pending = self.through(lambda it: it.reply(202, b'{"id": "1", "status": "pending"}'))
        self.assertRaises(PendingError, pending.pay, "d", self.order(1))
        self.top_up(2**53 + 1)
        self.has(2**53 + 9_751)

    def test_repetitions_pay_once(self) -> None:
        client = self.through(fail(429), Request.lose_reply, fail(409), fail(504), Request.forward)
        self.assertTrue(client.pay("a", self.order(250))["replayed"])
        self.assertEqual([it.headers["Idempotency-Key"] for it in self.seen], ["a"] * 5)
        self.has(9_750)

    def test_doubt_ends_as_unknown(self) -> None:
        for steps in [fail(503)], [lambda _: time.sleep(1.5)], [Request.lose_reply, fail(401)]:
            client = self.through(*steps, seconds=0.5)
            self.assertRaises(UnknownError, client.pay, "a", self.order(1))
            client = self.through(*steps, seconds=0.5)
            self.assertIsInstance(client.pay_all([("b", self.order(1))])[0], UnknownError)

    def test_no_redirect_is_followed(self) -> None:
        self.assertRaises(UnknownError, self.through(lambda it: it.reply(302)).get_customer, "a")
        self.assertEqual(len(self.seen), 1)

    def test_batch_repeats_only_undecided_payments(self) -> None:
        def hide(reply: Any) -> None:
            for index in 0, 3:
                reply["results"][index] = {"status": 504, "problem": problem(504)}

        client = self.through(lambda it: it.forward(hide), Request.forward)
        results = client.pay_all((str(it), self.order(it)) for it in [1, 10**6, 3, 4])
        shown = [it["amount"] if isinstance(it, dict) else type(it) for it in results]
        self.assertEqual(shown, [1, RefusedError, 3, 4])
        repeated = [it["idempotency_key"] for it in json.loads(self.seen[1].body)]
        self.assertEqual(repeated, ["1", "4"])
        self.has(9_992)

    def test_holds_splits_and_refunds(self) -> None:
        name, other = self.name, api.create_merchant({"name": "py-other", "currency": "GBP"})
        hold = NewHold(payer=name, payee=name, amount=800, currency="GBP", seconds=60)
        split: NewSplit = {
            "payer": name,
            "currency": "GBP",
            "legs": [{"payee": name, "amount": 90}, {"payee": other["id"], "amount": 10}],
        }
        self.assertIs(api.dry_run("a", self.order(10**6))["is_covered"], False)
        self.assertTrue(api.dry_run_hold("a", hold)["is_covered"])
        self.assertTrue(api.dry_run_split("d", split)["is_covered"])
        held = api.hold("a", hold)["id"]
        paid = api.capture("b", held, {"amount": 500, "currency": "GBP"})["id"]
        self.assertEqual(api.get_hold(held)["remaining"], 300)
        too_much = api.dry_run_capture("c", held, {"amount": 301, "currency": "GBP"})
        self.assertEqual(too_much["refusal"], "capture_exceeds_hold")
        void_id = api.dry_run_void("c", held)["id"]
        void = api.void("c", held, {"customer": name}, {"id": void_id})
        self.assertEqual(void["id"], void_id)
        self.assertEqual((void["status"], void["void_of"], void["released"]), ("voided", held, 300))
        again = api.hold("a", hold)
        self.assertEqual((again["is_open"], again["remaining"]), (False, 0))
        first, fee = api.split("d", split)["legs"]
        self.assertEqual([first["amount"], fee["amount"]], [90, 10])
        self.has(9_400)
        leg = api.refund("f", {"payment": first["id"], "amount": 90, "currency": "GBP"})
        self.assertEqual(leg["other_legs"], [{"id": fee["id"], "payee": other["id"], "amount": 10}])
        refund = api.refund("e", {"payment": paid, "amount": 100, "currency": "GBP"})
        self.assertEqual(refund["refund_of"], paid)

    def test_errors_name_field_and_first_payment(self) -> None:
        paid = api.pay("a", self.order(1))["id"]
        with self.assertRaisesRegex(NotAcceptedError, "field `payee`") as wrong:
            api.pay("b", self.order(1) | {"payee": "nobody"})
        self.assertEqual(wrong.exception.field, "payee")
        with self.assertRaisesRegex(NotAcceptedError, paid) as reused:
            api.pay("a", self.order(2))
        self.assertIsNone(reused.exception.field)
        self.assertEqual(api.get_idempotency_key({"key": "a", "payer": self.name})["id"], paid)

    def test_a_merchant_withdraws(self) -> None:
        name = self.name
        deposit = NewPayment(kind="issue", payee=name, amount=70, currency="GBP")
        api.pay(name, deposit | {"payee_type": "merchant"})
        merchant = api.get_merchant(name)
        self.assertEqual((merchant["available"], merchant["float"]), (70, 0))
        withdrawal = NewPayment(kind="redeem", payer=name, amount=70, currency="GBP")
        paid = api.pay("b", withdrawal | {"payer_type": "merchant"})
        self.assertEqual((paid["payer_type"], paid["movement"]), ("merchant", "withdrawal"))
        self.has(10_000)

    def test_lists_and_statements(self) -> None:
        api.pay_all((str(it), self.order(it) | {"reference": f"r{it}"}) for it in range(1, 6))
        listed = api.payments({"merchant": self.name, "limit": 2})
        self.assertEqual([it["amount"] for it in listed], [5, 4, 3, 2, 1])
        lines = rows(api.statement(self.name, {"format": "csv"}).decode())[1:-1]
        parquet = io.BytesIO(api.statement(self.name, {"format": "parquet"}))
        table = pyarrow.parquet.read_table(parquet).to_pylist()
        self.assertEqual(len(lines), 5)
        for line, row in zip(lines, table, strict=True):
            self.assertEqual(datetime.fromisoformat(line.pop("time")), row.pop("time"))
            empty = {"as_of_height": "", "exchange_amount": "", "gross": "", "fee": ""}
            self.assertEqual(line, {k: str(it) for k, it in row.items()} | empty)
        self.assertEqual(api.get_merchant(self.name)["balance"], table[-1]["balance"])
        self.assertIn(self.name, [it["name"] for it in api.merchants({"limit": 2})])

    def test_stream_goes_on_after_a_broken_event(self) -> None:
        start = api.event_page({"merchant": self.name, "from": "now"})["cursor"]
        api.pay_all((str(it), self.order(it)) for it in range(1, 4))
        client = self.through(Request.break_second_event, fail(503), Request.break_second_event)
        events = list(islice(client.stream_events({"merchant": self.name, "after": start}), 2))
        self.assertEqual(self.seen[-1].headers["Last-Event-ID"], events[0]["cursor"])
        events += islice(
            api.stream_events({"merchant": self.name, "after": events[1]["cursor"]}), 1
        )
        self.assertEqual([it["data"]["amount"] for it in events], [1, 2, 3])
        self.assertEqual(api.event_page({"merchant": self.name, "after": start})["data"], events)
        self.assertRaises(NotAcceptedError, next, api.stream_events({"merchant": "nobody"}))

    def test_webhooks_follow_the_standard(self) -> None:
        arrived = queue.Queue[Request]()

        def receive(request: Request) -> None:
            request.reply(204)
            arrived.put(request)

        webhook = api.create_webhook({"url": self.serve(receive), "merchant": self.name})
        secret, paid = webhook["secret"] or "", api.pay("a", self.order(250))
        got = arrived.get(timeout=30)
        standard, event = (
            standardwebhooks.Webhook(secret),
            verify_webhook(secret, got.headers, got.body),
        )
        self.assertEqual(standard.verify(got.body, dict(got.headers))["id"], event["id"])
        self.assertEqual((event["data"]["id"], event["data"]["amount"]), (paid["id"], 250))
        self.assertRaises(SignatureError, verify_webhook, secret, got.headers, got.body + b" ")
        self.assertRaises(SignatureError, verify_webhook, secret, {}, got.body)
        for minutes in -6, 6:
            then = datetime.now(UTC) + timedelta(minutes=minutes)
            headers = {
                "webhook-id": "a",
                "webhook-timestamp": str(int(then.timestamp())),
                "webhook-signature": "v1,other " + standard.sign("a", then, "{}"),
            }
            self.assertRaises(SignatureError, verify_webhook, secret, headers, b"{}")
            verify_webhook(secret, headers, b"{}", tolerance_seconds=600)
        api.replay_webhook(webhook["id"], {"after": webhook["cursor"]})
        self.assertEqual(arrived.get(timeout=30).headers["webhook-id"], event["id"])
        self.assertEqual(next(api.deliveries(webhook["id"]))["status"], 204)
        self.assertEqual([it["id"] for it in api.webhooks()], [webhook["id"]])
        api.delete_webhook(webhook["id"])
        self.assertRaises(NotAcceptedError, api.get_webhook, webhook["id"])


class Programs(unittest.TestCase):
    def test_each_example_pays_once(self) -> None:
        api.create_customer({"name": "c1", "currency": "GBP"})
        api.create_merchant({"name": "m1", "currency": "GBP"})
        programs = ["sh", sys.executable, "node", "php", "java"]
        files = ["pay.sh", "pay.py", "pay.mjs", "pay.php", "Pay.java"]
        for count, (program, file) in enumerate(zip(programs, files, strict=True), 1):
            with self.subTest(file):
                lines = run(program, EXAMPLES / file).splitlines()
                _, first, again, customer = (json.JSONDecoder().raw_decode(it)[0] for it in lines)
                self.assertEqual((again["id"], again["replayed"]), (first["id"], True))
                self.assertEqual(customer["balance"], str(750 * count))

    def test_file_is_paid_once(self) -> None:
        command = sys.executable, EXAMPLES / "import_file.py", EXAMPLES / "payments.csv"
        self.assertIn("rows: 3 paid, 0 replayed", run(*command))
        self.assertIn("rows: 0 paid, 3 replayed", run(*command))

    @unittest.skipUnless(RETAIL.exists(), f"there is no {RETAIL}")
    def test_retail_data_gives_its_totals(self) -> None:
        run(sys.executable, EXAMPLES / "import_file.py", RETAIL / "payments.csv.gz")
        totals = rows((RETAIL / "merchant-totals.csv").read_text())
        missing = {(it["merchant"], int(it["received"]), int(it["refunded"])) for it in totals}
        deadline = time.monotonic() + 60
        while missing and time.monotonic() < deadline:
            time.sleep(0.5)
            settled = api.merchants({"limit": 1000})
            missing -= {(it["name"], it["received"], it["refunded"]) for it in settled}
        self.assertEqual(missing, set())
