"""Texts, objects with a state, onboarding and the async client, with a real gateway."""

import asyncio
import queue
import time
import unittest
from collections.abc import Callable
from contextlib import aclosing

from test_sdk import API, API_KEY, Request, WithAccounts, api, fail
from tributary_api import Client, NotAcceptedError, RefusedError, UnknownError, verify_webhook_batch
from tributary_api.aio import AsyncClient
from tributary_api.models import NewHold, NewReversal, NewTransaction, NewWithdrawal, TypedAccount


class Marketplace(WithAccounts):
    def wait_for(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 120
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.1)

    def test_metadata_stays_text_until_it_is_erased(self) -> None:
        metadata, reference = {"net": "007", "paid": "yes"}, "order-2026-12-100000"
        paid = api.pay("a", self.order(5) | {"metadata": metadata, "reference": reference})["id"]
        found = api.get_payment(paid)
        self.assertEqual((found["metadata"], found["reference_text"]), (metadata, reference))
        self.wait_for(lambda: [it["id"] for it in api.payments({"metadata": "net:007"})] == [paid])
        self.assertIn("index", api.payment_page({"reference": reference}))
        self.assertIn(reference.encode(), api.customer_statement(self.name))
        api.erase_payment_texts(paid)
        self.assertNotIn("metadata", api.get_payment(paid))

    def test_a_capture_with_a_fee_is_refunded_whole(self) -> None:
        name, fees = self.name, api.create_merchant({"name": "py-fees", "currency": "GBP"})["id"]
        held = api.hold(
            "a", NewHold(payer=name, payee=name, amount=80, currency="GBP", seconds=600)
        )["id"]
        paid = api.capture(
            "b", held, {"amount": 72, "currency": "GBP", "legs": [{"payee": fees, "amount": 8}]}
        )["id"]
        hold = api.get_hold(held)
        self.assertEqual((hold["state"], hold["captured"]), ("captured", 80))
        lossy = self.through(Request.lose_reply, Request.forward)
        self.assertEqual(lossy.refund_split(paid)["status"], "refunded")
        self.assertEqual(api.get_split(paid)["amount_refunded"], 80)
        self.has(10_000)
        self.wait_for(lambda: [it["amount"] for it in api.get_refunds(paid)["data"]] == [72])
        self.assertEqual([it["state"] for it in api.holds({"merchant": name})], ["captured"])

    def test_a_tip_on_credit_is_reversed_once(self) -> None:
        ann, dan = TypedAccount(customer=self.name), TypedAccount(merchant=self.name)
        api.set_credit_line({"account": ann, "lender": self.name, "limit": 500, "currency": "GBP"})
        ride: NewTransaction = {
            "account": ann,
            "currency": "GBP",
            "legs": [
                {"label": "fare", "payer": ann, "payee": dan, "amount": 10_000},
                {"label": "tip", "payer": ann, "payee": dan, "amount": 300, "credit": True},
            ],
        }
        self.assertNotIn("refusal", api.dry_run_transaction("a", ride))
        paid = self.through(Request.lose_reply, Request.forward).transact("a", ride)
        line = self.through(Request.lose_reply, Request.forward).write_off(
            {"account": ann, "amount": 100, "written_off_before": 0, "currency": "GBP"}
        )
        self.assertEqual((line["limit"], line["debt"], line["written_off"]), (500, 200, 100))
        tip = NewReversal(legs=[{"label": "tip"}])
        self.assertNotIn("refusal", api.dry_run_reversal("b", paid["id"], tip))
        self.through(Request.lose_reply, Request.forward).reverse("b", paid["id"], tip)
        legs = api.get_transaction(paid["id"])["legs"]
        self.assertEqual([it["amount_refunded"] for it in legs], [0, 300])
        self.has(100)
        before = api.get_customer_balance(self.name, {"at": paid["time"]})
        self.assertEqual((before["balance"], before["debt"]), (10_000, 0))
        self.assertEqual(api.get_merchant_balance(self.name, {"at": "2020-03-31"})["balance"], 0)

    def test_a_withdrawal_returns_once(self) -> None:
        order = NewWithdrawal(customer=self.name, amount=70, currency="GBP")
        self.assertTrue(api.dry_run_withdrawal("a", order)["is_covered"])
        made = api.withdraw("a", order)["id"]
        self.assertEqual(api.mark_withdrawal_sent(made, {"bank_reference": "1"})["state"], "sent")
        self.assertEqual(list(api.withdrawals({"lost": True})), [])
        self.has(9_930)
        self.through(Request.lose_reply, Request.forward).return_withdrawal(made)
        self.assertEqual(api.get_withdrawal(made)["state"], "returned")
        self.has(10_000)

    def test_onboarding_and_keys(self) -> None:
        name = "Zoë / py?"
        opened = api.create_customer({"name": name, "currency": "GBP"})["id"]
        api.update_customer(name, {"metadata": {"plan": "py"}})
        self.assertEqual([it["id"] for it in api.customers({"metadata": "plan:py"})], [opened])
        steps = api.freeze_customer, api.unfreeze_customer, api.close_customer
        self.assertEqual([it(name)["status"] for it in steps], ["frozen", "open", "closed"])
        api.erase_customer_texts(name)
        self.assertNotIn("metadata", api.get_customer(name))
        api.set_float(self.name, {"float_target": 20, "float_low_mark": 10})
        self.assertEqual(api.get_merchant(self.name)["float_target"], 20)
        key = api.create_merchant_key(self.name, {"name": "till", "refunds": True})
        self.assertEqual([it["id"] for it in api.merchant_keys(self.name)], [key["id"]])
        till, paid = Client(API, key["key"] or ""), api.pay("a", self.order(9))["id"]
        self.assertEqual(till.refund("b", {"payment": paid})["amount"], 9)
        api.revoke_api_key(key["id"], {"end_webhooks": True})
        self.assertRaises(NotAcceptedError, till.get_payment, paid)

    def test_batches_of_a_webhook_fit_both_secrets(self) -> None:
        arrived = queue.Queue[Request]()

        def receive(request: Request) -> None:
            request.reply(204)
            arrived.put(request)

        hook = api.create_webhook(
            {"url": self.serve(receive), "merchant": self.name, "batch_size": 9}
        )
        self.addCleanup(api.delete_webhook, hook["id"])
        api.pay("a", self.order(7))
        got = arrived.get(timeout=60)
        [event] = verify_webhook_batch(hook["secret"] or "", got.headers, got.body)
        self.assertEqual(event["data"]["amount"], 7)
        rotated = api.rotate_webhook_secret(hook["id"])
        self.assertEqual(api.test_webhook(hook["id"])["status"], 204)
        got = arrived.get(timeout=60)
        for secret in hook["secret"], rotated["secret"]:
            [event] = verify_webhook_batch(secret or "", got.headers, got.body)
            self.assertEqual(event["type"], "webhook.test")


class Async(WithAccounts, unittest.IsolatedAsyncioTestCase):
    async def test_tasks_share_a_client(self) -> None:
        async with AsyncClient(API, API_KEY) as client:
            await asyncio.gather(*(client.pay(f"é {it}", self.order(it)) for it in range(1, 21)))
            again, refused = await client.pay_all(
                [("é 1", self.order(1)), ("b", self.order(10**6))]
            )
            self.assertTrue(isinstance(again, dict) and again["replayed"])
            self.assertIsInstance(refused, RefusedError)
            listed = client.payments({"merchant": self.name, "limit": 7})
            self.assertEqual(sorted([it["amount"] async for it in listed]), list(range(1, 21)))
            self.assertEqual((await client.get_customer(self.name))["balance"], 9_790)

    async def test_async_repetitions_pay_once(self) -> None:
        url = self.serve(fail(429), Request.lose_reply, fail(504), Request.forward)
        async with AsyncClient(url, API_KEY) as client:
            self.assertTrue((await client.pay("a", self.order(250)))["replayed"])
        self.has(9_750)

    async def test_async_doubt_ends_as_unknown(self) -> None:
        for url in [
            self.serve(lambda it: it.reply(302)),
            self.serve(lambda _: time.sleep(1.5)),
        ]:
            async with AsyncClient(url, API_KEY, deadline_seconds=0.5) as client:
                with self.assertRaises(UnknownError):
                    await client.pay("a", self.order(1))
        self.assertNotIn("/elsewhere", [it.path for it in self.seen])

    async def test_async_stream_goes_on_after_a_broken_event(self) -> None:
        start = api.event_page({"merchant": self.name, "from": "now"})["cursor"]
        api.pay_all((str(it), self.order(it)) for it in range(1, 4))
        async with (
            AsyncClient(self.serve(Request.break_second_event), API_KEY) as client,
            aclosing(client.stream_events({"merchant": self.name, "after": start})) as events,
        ):
            self.assertEqual([(await anext(events))["data"]["amount"] for _ in range(2)], [1, 2])
