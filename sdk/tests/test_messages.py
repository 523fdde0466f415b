"""Messages with the Python SDK. The institution sends them to itself."""

import os
import time
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

from tributary_api import Client, NotAcceptedError, verify_message_webhook
from tributary_api.models import NewMessage, NewPayment

api = Client(os.environ["API"], os.environ["API_KEY"])


class Messages(unittest.TestCase):
    def test_a_webhook_replies(self) -> None:
        class Shouter(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"]))
                event = verify_message_webhook(webhook["secret"] or "", self.headers, body)
                self.send_response(200)
                self.end_headers()
                self.wfile.write((event["data"]["text"] or "").upper().encode())

        message = NewMessage(to="1", topic="py", text="hello")
        self.assertRaisesRegex(NotAcceptedError, "subscribes", api.send_message, message)
        server = HTTPServer(("127.0.0.1", 0), Shouter)
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        Thread(target=server.serve_forever).start()
        url = f"http://127.0.0.1:{server.server_port}"
        webhook = api.create_webhook({"url": url, "topics": ["py"]})
        self.addCleanup(api.delete_webhook, webhook["id"])
        deadline = time.monotonic() + 60
        while True:
            try:
                replied = api.send_message(message)
                break
            except NotAcceptedError:
                if time.monotonic() > deadline:
                    raise
        self.assertEqual((replied["reply"]["text"], len(replied["message"]["id"])), ("HELLO", 32))

    def test_only_a_matching_name_is_paid(self) -> None:
        api.create_customer({"name": "py-ann", "currency": "GBP"})
        api.create_customer({"name": "py-bob", "currency": "GBP", "display_name": "Roberta Miller"})
        api.pay("py-ann", {"kind": "issue", "payee": "py-ann", "amount": 9, "currency": "GBP"})
        check = api.check_payee({"to": "py-bob*1", "payee_name": "Robert Miller"})
        self.assertEqual((check["result"], check["name"]), ("close_match", "Roberta Miller"))
        payment = NewPayment(payer="py-ann", to="py-bob*1", amount=9, currency="GBP")
        with self.assertRaisesRegex(NotAcceptedError, "no match"):
            api.pay("a", {**payment, "payee_name": "Jo Smith"})
        self.assertEqual(api.pay("a", {**payment, "payee_name": "Roberta Miller"})["amount"], 9)
