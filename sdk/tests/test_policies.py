"""Policies with the Python SDK. Their rules apply only to customers with this file's tag."""

import os
import unittest

from tributary_api import Client, NotAcceptedError, RefusedError
from tributary_api.models import NewOrder, NewPayment

api = Client(os.environ["API"], os.environ["API_KEY"])
NAME = "py-wallet"
POLICY = """[[rule]]
name = "basic"
when = { payer_tags = "py", payer_level = 0, currency = "GBP", paid_today_above = "5.00" }
then = "refuse"

[[rule]]
name = "fee"
when = { payer_tags = "py", currency = "GBP" }
then.fee = { to = "py-wallet", fixed = "0.10" }
"""


class Policies(unittest.TestCase):
    def test_a_policy_refuses_and_charges(self) -> None:
        account = api.create_customer({"name": NAME, "currency": "GBP"})["id"]
        api.create_merchant({"name": NAME, "currency": "GBP"})
        api.pay(NAME, {"kind": "issue", "payee": NAME, "amount": 1000, "currency": "GBP"})
        with self.assertRaises(NotAcceptedError) as wrong:
            api.publish_policy(NAME, POLICY.replace("payer_level", "level"))
        assert wrong.exception.problem
        self.assertEqual([it["line"] for it in wrong.exception.problem["mistakes"] or []], [3])
        self.assertEqual([api.publish_policy(NAME, POLICY)], list(api.policy_versions(NAME)))
        self.assertEqual(api.release_policy(NAME, {"version": 1})["release"], {"version": 1})
        self.assertEqual(api.change_tags(NAME, {"add": ["py"]})["tags"], ["py"])

        payment = NewPayment(payer=NAME, payee=NAME, amount=600, currency="GBP", fee_max=10)
        with self.assertRaises(RefusedError) as refused:
            api.pay("a", payment)
        assert refused.exception.problem
        self.assertEqual(refused.exception.problem["rule"]["name"], "basic")
        self.assertEqual(api.set_level(NAME, {"level": 1})["level"], 1)
        self.assertEqual([it["amount"] for it in api.dry_run("b", payment)["fees"] or []], [10])
        paid = api.pay("b", payment)
        self.assertEqual([it["amount"] for it in paid["fees"] or []], [10])
        customer = api.get_customer_compliance(NAME)
        self.assertEqual((customer["totals"]["paid_today"], customer["blocked_amount"]), (610, 0))
        self.assertEqual(api.get_payment_policies(paid["id"])["payer"], customer["policies"])
        self.assertEqual(api.dry_run_refund("c", {"payment": paid["id"]})["payee"], account)
        self.assertIn(api.withdraw_policy(NAME), list(api.policies()))
        self.assertEqual([it.get("version") for it in api.policy_releases(NAME)], [None, 1])

        order = NewOrder(
            regulator="none", id="1", customer=NAME, measure="block", document="ab" * 32
        )
        self.assertRaisesRegex(NotAcceptedError, "no regulator", api.dry_run_order, order)
        order["expires_ms"] = 1
        self.assertRaisesRegex(NotAcceptedError, "no regulator", api.submit_order, order)
        self.assertEqual(list(api.orders({"customer": NAME})), [])
        self.assertRaisesRegex(NotAcceptedError, "no such", api.order_proof, paid["id"], account)
