"""Clearing with the Python SDK. The one institution is the agent of CHF, and issues SEK."""

import json
import os
import unittest

from tributary_api import Client, NotAcceptedError
from tributary_api.models import NewPayment, Wire

api = Client(os.environ["API"], os.environ["API_KEY"])


class Clearing(unittest.TestCase):
    def test_wires_and_windows(self) -> None:
        start = api.clearing_event_page({"from": "now"})["cursor"]
        wire = Wire(key="881", currency="CHF", member="1", purpose="add_cover", amount=500)
        booked = api.confirm_wire(wire)["wire"]
        self.assertEqual(api.confirm_wire(wire), {"wire": booked, "replayed": True})
        self.assertEqual(next(api.stream_clearing_events({"after": start}))["data"]["wire"], booked)
        self.assertEqual([it["cover"] for it in api.positions({"currency": "CHF"})], [500])
        self.assertEqual(api.get_headroom({"currency": "CHF"})["headroom"], 500)
        for number in [1, 2, 2]:
            self.assertEqual(api.close_window("CHF", number)["lines"][0]["net"], 0)
        self.assertEqual(next(api.schemes())["open_window"], 3)
        windows = list(api.windows({"currency": "CHF", "limit": 1}))
        self.assertEqual(windows, [api.release_window("CHF", 2), api.get_window("CHF", 1)])
        self.assertIn(b"\n1,CHF,", api.window_file("CHF", 1, "csv"))
        self.assertIn("clearing", json.loads(api.window_proof("CHF", 1)))

    def test_an_issue_beyond_the_supply_is_not_accepted(self) -> None:
        self.assertEqual(api.get_supply("SEK")["supply_max"], 1000)
        self.assertIn("clearing", json.loads(api.supply_proof("SEK")))
        api.create_customer({"name": "py/crowns", "currency": "SEK"})
        issue = NewPayment(kind="issue", payee="py/crowns", amount=1001, currency="SEK")
        self.assertRaisesRegex(NotAcceptedError, "no_headroom", api.pay, "crowns", issue)
        self.assertIsInstance(api.pay_all([("crowns", issue)])[0], NotAcceptedError)
