"""The requests of a compliance officer with the Python SDK. Both queues are empty."""

import os
import unittest

from tributary_api import Client, NotAcceptedError

api = Client(os.environ["API"], os.environ["API_KEY"])
HIT, ALERT = "hit_" + "0" * 24, "alert_" + "0" * 24


class Compliance(unittest.TestCase):
    def test_each_request_reaches_its_queue(self) -> None:
        self.assertEqual(list(api.screening_hits({"state": "open"})), [])
        self.assertEqual(list(api.alerts({"after": "alerts_0"})), [])
        self.assertRaisesRegex(NotAcceptedError, "no hit", api.get_screening_hit, HIT)
        self.assertRaisesRegex(NotAcceptedError, "no alert", api.get_alert, ALERT)
        with self.assertRaisesRegex(NotAcceptedError, "no hit"):
            api.decide_screening_hit(HIT, {"state": "dismissed", "reason": "another person"})
        with self.assertRaisesRegex(NotAcceptedError, "no alert"):
            api.close_alert(ALERT, {"reason": "a mule", "block": True})
