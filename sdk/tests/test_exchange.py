"""Exchange with both Python clients. The cluster has a dealer for pounds and euros."""

import time
import unittest

from test_sdk import API, API_KEY, api
from tributary_api import NotAcceptedError
from tributary_api.aio import AsyncClient
from tributary_api.models import NewQuote


def order(name: str) -> NewQuote:
    """Opens a customer with pounds and a shop with euros, and waits for the dealer."""
    api.create_customer({"name": name, "currency": "GBP"})
    api.create_merchant({"name": name, "currency": "EUR"})
    api.pay(name, {"kind": "issue", "payee": name, "amount": 2_000, "currency": "GBP"})
    deadline = time.monotonic() + 120
    while not api.rates()["data"] and time.monotonic() < deadline:
        time.sleep(0.1)
    return {"payer": name, "payee": name, "receive_amount": 2_000}


class Exchange(unittest.IsolatedAsyncioTestCase):
    def test_a_key_pays_one_quote(self) -> None:
        asked = order("py-fx")
        [price] = api.rates({"from": "GBP", "to": "EUR"})["data"]
        self.assertEqual((price["rate"], price["receive_max"]), ("1.245", 10_000))
        quote = api.quote(asked)["quote"]
        self.assertTrue(api.dry_run_exchange("a", {"quote": quote})["is_covered"])
        paid = api.exchange("a", {"quote": quote})
        self.assertEqual((paid["send_amount"], paid["receive_amount"]), (1_607, 2_000))
        with self.assertRaises(NotAcceptedError) as reused:
            api.exchange("a", {"quote": api.quote(asked)["quote"]})
        problem = reused.exception.problem
        self.assertEqual(problem and problem["first_exchange"]["id"], paid["id"])
        self.assertEqual(api.get_exchange(paid["legs"][1]["id"])["amount_refunded"], 0)
        self.assertEqual(api.get_customer("py-fx")["balance"], 393)

    async def test_the_async_client_pays_a_quote(self) -> None:
        asked = order("aio-fx")
        async with AsyncClient(API, API_KEY) as client:
            self.assertEqual(len((await client.rates())["data"]), 2)
            paid = await client.exchange("a", {"quote": (await client.quote(asked))["quote"]})
            self.assertEqual((await client.get_exchange(paid["id"]))["send_amount"], 1_607)
