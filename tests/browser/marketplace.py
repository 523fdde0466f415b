"""Refunds, transactions, holds, customers and withdrawals. `test_pages` runs them on its demo."""

import base64
import copy
import csv
import hmac
import io
import re
import shutil
import time
import unittest
import uuid
from pathlib import Path
from typing import Any

from playwright.sync_api import Page, expect

from demo import Demo
from looking import look_at, rows, search

# Both requests are under way at once, as after a double click without the page's script.
POST_TWICE = """() => Promise.all([1, 2].map(async () => {
    const body = new URLSearchParams(new FormData(document.querySelector("main form")));
    return (await fetch(location.href, { method: "POST", body })).status;
}))"""
# The first public key of RFC 8032.
ARBITER = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"


def click(page: Page, *names: str) -> None:
    """Follows links and buttons, one after the other."""
    for name in names:
        main = page.get_by_role("main")
        link, button = (main.get_by_role(it, name=name, exact=True) for it in ("link", "button"))
        with page.expect_navigation():
            link.or_(button).last.click()


def expect_figures(page: Page, amount: str, refunded: str) -> None:
    expect(page.locator(".figures dd")).to_have_text([f"{it} GBP" for it in (amount, refunded)])


def one_time_code(secret: str) -> str:
    digest = hmac.digest(base64.b32decode(secret), int(time.time() // 30).to_bytes(8), "sha1")
    number = int.from_bytes(digest[digest[-1] % 16 :][:4]) % 2**31
    return f"{number % 10**6:06}"


class Tests(unittest.TestCase):
    demo: Demo

    def post(self, page: Page, path: str, **body: Any) -> str:
        key = self.demo.key("operator")
        headers = {"authorization": f"Bearer {key}", "idempotency-key": str(uuid.uuid4())}
        body["currency"] = "GBP"
        reply = page.request.post(f"/v1/{path}", data=body, headers=headers)
        self.assertTrue(reply.ok, reply.text())
        return str(reply.json()["id"])

    def sell(self, page: Page, shop: str, reference: str, **texts: Any) -> str:
        legs = [{"payee": shop, "amount": "3600"}, {"payee": "marketplace", "amount": "400"}]
        return self.post(page, "splits", payer="guest-11", legs=legs, reference=reference, **texts)

    def test_a_merchant_reads_an_order_and_refunds_it_once(self) -> None:
        demo, order = self.demo, "<i>order</i>-2026-12-100000"
        rights = ["--merchant", "bakery", "--refunds", "--limit", "GBP=30.00"]
        with demo.visit(demo.run("api", "keys", "create", "till", *rights).strip()) as page:
            paid = self.sell(page, "bakery", order, description="<b>Cake</b>", metadata={"a": "b"})
            search(page, order)
            listed = page.url
            expect(rows(page, "Payments").locator(".money")).to_contain_text(["+36."])
            click(page, order)
            shown = page.url
            expect_figures(page, "36.00", "0.00")
            expect(page.locator(".lead")).to_have_text("<b>Cake</b>")
            hidden = "block|chain|marketplace|Ben Rossi|Metadata"
            self.assertNotRegex(page.get_by_role("main").inner_text(), hidden)
            click(page, "Refund")
            for wrong, words in [("36.00", "30.00 GBP"), ("1,5", "like 12.50")]:
                page.get_by_label("Amount").fill(wrong)
                click(page, "Continue")
                expect(page.locator("p.bad")).to_contain_text(words)
            look_at(page, "refund")
            page.get_by_label("Amount").fill("10")
            click(page, "Continue")
            look_at(page, "refund-question")
            question = page.url
            self.assertEqual(page.request.post(question, form={"token": "no"}).status, 403)
            self.assertEqual(page.evaluate(POST_TWICE), [200, 200])
            click(page, "Refund 10.00 GBP")
            page.goto(re.sub("once=.{8}", "once=01600000", question))
            expect(page.get_by_text("This form is too old")).to_be_visible()
            # A colleague has decided on the same refund, in a form with another key.
            page.goto(re.sub("once=[^&]+", f"once={paid}", question))
            click(page, "Refund 10.00 GBP")
            expect(page.locator(".effects")).to_contain_text("Another refund was made meanwhile")
            page.goto(shown)
            expect_figures(page, "36.00", "10.00")
            expect(rows(page, "Refunds")).to_have_count(1)

            page.set_viewport_size({"width": 375, "height": 800})
            page.goto(listed)
            notes = page.locator(".note:visible")
            expect(notes).to_contain_text(["refund", "payment partly refunded"])
            row = list(csv.DictReader(io.StringIO(page.request.get(f"{listed}&format=csv").text())))
            columns = ["reference_text", "gross", "fee", "amount", "refunded"]
            self.assertEqual([row[1][it] for it in columns], [order, "", "", "36.00", "10.00"])
            page.goto(shown)
            click(page, "Refund", "Continue", "Refund 26.00 GBP")
            page.goto(shown)
            expect(page.locator("#outcome")).to_have_text(re.compile("^Refunded.*36.00 GBP"))
            expect(page.get_by_role("link", name="Refund", exact=True)).to_have_count(0)

    def test_a_transaction_shows_its_legs_and_is_reversed_once(self) -> None:
        demo = self.demo
        demo.run("merchants", "open", "taxi", "--currency", "GBP")
        legs = ["fare,guest-3,taxi,10.00", "toll,guest-3,cinema,2.00", "fee,taxi,bakery,2.60"]
        made = demo.json("transactions", "create", "guest-3", *(f"--leg={it}" for it in legs))
        demo.run("merchants", "--settled")
        key = demo.run("api", "keys", "create", "cab", "--merchant", "taxi").strip()
        with demo.visit(key, "/app/merchants/taxi/payments") as page:
            file = csv.DictReader(io.StringIO(page.request.get(f"{page.url}?format=csv").text()))
            figures = {it["label"]: f"{it['gross']} {it['fee']} {it['amount']}" for it in file}
            self.assertEqual(figures, {"fare": "10.00 0.00 10.00", "fee": "0.00 2.60 -2.60"})
            rows(page, "Payments").filter(has_text="(fare)").get_by_role("link").first.click()
            expect(rows(page, "Transaction").locator("td:first-child")).to_have_text(
                ["fare", "fee"]
            )
            expect(page.get_by_role("link", name="Reverse all")).to_have_count(0)
        with demo.visit(demo.key("operator"), f"/app/payments/{made['id']}") as page:
            look_at(page, "transaction")
            click(page, "Reverse all")
            expect(page.locator(".effects")).to_contain_text("bakery gives 2.60 GBP back to taxi")
            self.assertEqual(page.evaluate(POST_TWICE), [200, 200])
            click(page, "Reverse all")
            whole = [f"{it} GBP{it}" for it in ("10.00", "2.00", "2.60")]
            expect(rows(page, "Transaction")).to_contain_text(whole)
            expect(page.get_by_role("link", name="Reverse all")).to_have_count(0)
            page.goto("/app/merchants/taxi/payments")
            reversals = rows(page, "Payments").filter(has_text="reversal")
            expect(reversals).to_have_count(2)
            at = reversals.first.locator("time").get_attribute("datetime")
            page.goto(f"/app/merchants/taxi/statement?from=2020-01-01&at={at}")
            expect(rows(page, "Movements").last).to_contain_text("reversal (fare)")
            expect(page.locator("#past")).to_contain_text("Balance7.40 GBPDebt0.00 GBP")

    def test_a_customer_has_a_debt_and_a_past_balance(self) -> None:
        demo = self.demo
        demo.run("customers", "open", "debtor", "--currency", "GBP")
        demo.run("credit", "set", "debtor", "--lender", "promotions", "--limit", "5.00")
        with demo.visit(demo.key("operator"), "/app/accounts/debtor") as page:
            day = page.get_by_label("Balance at the end of")
            day.fill("2020-03-31")
            demo.run("transactions", "create", "debtor", "--leg=seat,debtor,cinema,3.00,credit")
            owes = "Owes 3.00 GBP to promotions, of a limit of 5.00 GBP."
            expect(page.locator("#debt")).to_have_text(owes)
            # The refresh has kept what was typed.
            expect(day).to_have_value("2020-03-31")
            click(page, "Look up")
            expect(page.locator("#past")).to_contain_text("Balance0.00 GBPDebt0.00 GBP")
            self.assertEqual(page.request.get("/app/accounts/debtor?at=2999-01-01").status, 400)

    def test_an_escrow_has_commands_instead_of_buttons(self) -> None:
        hold = {"payer": "guest-4", "payee": "cinema", "amount": "800", "seconds": 600}
        with self.demo.visit(self.demo.key("operator")) as page:
            held = self.post(page, "holds", escrow={"threshold": 1, "keys": [ARBITER]}, **hold)
            page.goto(f"/app/payments/{held}")
            expect(page.locator(".facts")).to_contain_text(f"1 of these keys: {ARBITER}")
            expect(page.locator(".command")).to_contain_text([f"capture {held}", f"void {held}"])
            expect(page.get_by_role("link", name="Capture")).to_have_count(0)
            look_at(page, "escrow")

    def test_an_act_needs_its_right(self) -> None:
        demo = self.demo
        reader = demo.run("api", "keys", "create", "desk", "--scopes", "read").strip()
        for key, foreign in [(reader, 403), (demo.key("merchant"), 404)]:
            with demo.visit(key) as page:
                own, other = (self.sell(page, it, "rights") for it in ("bookshop", "cinema"))
                form = {"token": page.locator("[name=token]").input_value()}
                for path, status in [
                    (f"payments/{other}/refund", foreign),
                    *[(f"payments/{own}/{it}", 403) for it in ("refund-all", "capture", "void")],
                    (f"payments/{own}/reverse", 403),
                    *[(f"accounts/guest-11/{it}", 403) for it in ("freeze", "erase", "withdraw")],
                ]:
                    reply = page.request.post(
                        f"/app/{path}?amount=1&before=0&once={own}", form=form
                    )
                    self.assertEqual(reply.status, status, path)
                for path in ["payments", "holds", "withdrawals", "customers", "merchants/m1/holds"]:
                    self.assertEqual(page.request.get(f"/app/{path}").ok, key == reader, path)
                page.goto(f"/app/payments/{own}")
                expect(page.get_by_role("link", name="Refund")).to_have_count(int(key != reader))

    def test_a_person_captures_voids_and_refunds_a_whole_order(self) -> None:
        with self.demo.visit(self.demo.key("merchant")) as page:
            page.goto(self.demo.invitation)
            for field in ["#password", "#again"]:
                page.locator(field).fill("rivers run to the sea")
            code = one_time_code(page.locator("[name=secret]").input_value())
            page.locator("[name=code]").fill(code)
            click(page, "Finish and sign in")
            expect(page.locator("footer")).to_contain_text("Signed in as ann")
            hold = {"payer": "guest-12", "payee": "cinema", "amount": "8000", "seconds": 600}
            self.post(page, "holds", reference="booking-2026-12-000017", **hold)
            page.goto("/app/holds?q=booking-2026-12-000017&state=open")
            click(page, "booking-2026-12-000017", "Capture")
            for name, value in [("amount", "50"), ("fee", "5"), ("payee", "marketplace")]:
                page.locator(f"#{name}").fill(value)
            look_at(page, "capture")
            click(page, "Continue", "Capture 50.00 GBP", "Void", "Void the hold")
            expect(page.locator("#outcome")).to_contain_text("Voided")
            expect(page.locator(".facts")).to_contain_text("Captured50.00 GBPReleased30.00 GBP")
            rows(page, "Captures").get_by_role("link").click()
            expect_figures(page, "45.00", "0.00")
            click(page, "Refund the whole order", "Refund 50.00 GBP")
            expect(rows(page, "Shares")).to_contain_text(["45.00 GBP45.00", "5.00 GBP5.00"])
            expect(rows(page, "Refunds")).to_have_count(1)
            look_at(page, "order")
        log = self.demo.run("people", "log")
        for act in ["capture 50.00 GBP", "void", "refund the whole split, 50.00 GBP"]:
            self.assertRegex(log, f"ann.*{act}")

    def test_a_customer_withdraws_and_is_frozen_and_erased(self) -> None:
        name, texts = str(uuid.uuid4()), {"description": "<b>Since May</b>", "metadata": {"a": "b"}}
        with self.demo.visit(self.demo.key("operator"), "/app/customers") as page:
            self.post(page, "customers", name=name, display_name="Quentin Vale", **texts)
            deposit = {"kind": "issue", "amount": "9000", "reference": "savings of Quentin Vale"}
            self.post(page, "payments", payee=name, **deposit)
            page.get_by_label("Name").fill("quentin")
            click(page, "Filter", "Quentin Vale", "Withdraw")
            page.get_by_label("Amount").fill("25")
            page.get_by_label("Reference").fill("to the bank, December 2026")
            click(page, "Continue")
            self.assertEqual(page.evaluate(POST_TWICE), [200, 200])
            click(page, "Withdraw 25.00 GBP")
            expect(page.get_by_role("heading", level=1)).to_contain_text("December 2026")
            expect(page.locator("#outcome")).to_contain_text("Requested")
            look_at(page, "withdrawal")
            click(page, "Mark as sent")
            page.get_by_label("Reference").fill("FPS-17")
            click(page, "Continue")
            question = page.url
            for warnings in [[], ["Ask the bank first"]]:
                page.goto(question)
                click(page, "Mark as sent")
                expect(page.locator(".alerts .state")).to_have_text(warnings)
            expect(page.get_by_role("main")).to_contain_text(re.compile("Sent It has.*FPS-17"))
            click(page, "Mark as returned", "Mark as returned", "Quentin Vale")
            expect(page.locator(".big")).to_have_text("90.00 GBP balance")
            expect(rows(page, "Payments")).to_contain_text(["25.00", "25.00", "savings of Quentin"])
            for act, state in [("Freeze", "frozen"), ("Unfreeze", "open")]:
                click(page, act, f"{act} the account")
                expect(page.locator(".facts").first).to_contain_text(f"State{state}")
            look_at(page, "customer")
            click(page, "Erase personal data", "Erase personal data")
            self.assertNotRegex(page.content(), f"Quentin|Since May|{name}")
            expect(rows(page, "Payments")).to_have_count(3)

    def test_the_demo_has_every_state(self) -> None:
        with self.demo.visit(self.demo.key("merchant")) as page:
            for tab, states in [
                ("Holds", ["open", "captured", "voided", "expired"]),
                ("Withdrawals", ["requested", "sent", "returned"]),
            ]:
                for state in states:
                    page.goto(f"/app/merchants/bookshop/{tab.lower()}?state={state}")
                    expect(rows(page, tab).first).to_contain_text(state)
                    expect(rows(page, tab).filter(has_not_text=state)).to_have_count(0)
            self.sell(page, "bookshop", "by name")
            search(page, "ben rossi")
            expect(rows(page, "Payments").filter(has_text="by name")).to_contain_text("Ben Rossi")

    def test_without_the_database_the_figures_stay(self) -> None:
        blind, root = copy.copy(self.demo), self.demo.folder / "blind"
        shutil.copytree(Path(blind.root) / "api-keys", root / "api-keys")
        for file in Path(blind.root).iterdir():
            if not file.name.startswith(("database", "api-keys", "webhooks")):
                (root / file.name).symlink_to(file)
        # No folder can be made below a file.
        (root / "database.toml").write_text('folder = "database.toml/nowhere"\n')
        blind.root, order = str(root), "order-2026-12-unseen"
        with self.demo.visit(self.demo.key("merchant")) as page:
            self.demo.run("refund", self.sell(page, "bookshop", order), "1.00", "--require-final")
        with blind.gateway("blind"), blind.visit(blind.key("merchant")) as page:
            search(page, order)
            expect(page.locator("#missing")).to_contain_text("The database does not answer")
            expect(rows(page, "Payments").last).to_contain_text("partly refunded+36.00 GBP")
            look_at(page, "no-database")
            rows(page, "Payments").last.get_by_role("link").first.click()
            expect_figures(page, "36.00", "1.00")
            for tab in ["holds", "withdrawals"]:
                page.goto(f"/app/merchants/bookshop/{tab}")
                expect(page.locator(".empty")).to_contain_text("cannot be shown just now")
            expect(rows(page, "Payments").first).to_contain_text("100.00")
