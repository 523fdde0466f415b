"""The treasurer's pages, for a member, for the agent alpha, and for a merchant."""

import time
import unittest
from pathlib import Path

from playwright.sync_api import Page, expect

from consortium import Consortium
from demo import WAIT_MS
from looking import look_at, rows, search

FRANC = "/app/clearing/CHF"
WIRE = "=<script>alert(881)</script>"


def post(page: Page, member: Consortium, path: str, **body: str) -> str:
    """Repeats while the headroom is on its way to the chain. Returns the id."""
    headers = {"Authorization": f"Bearer {member.api_key('pay,admin')}"}
    headers |= {"Idempotency-Key": body["amount"]} if "amount" in body else {}
    url, data = f"{member.url}/v1/{path}", body | {"currency": "CHF"}
    deadline = time.monotonic() + WAIT_MS / 1000
    while (reply := page.request.post(url, data=data, headers=headers)).status != 201:
        assert reply.status >= 429 and time.monotonic() < deadline, reply.text()
    return str(reply.json()["id"])


def download(page: Page, name: str) -> Path:
    with page.expect_download() as started:
        page.get_by_role("link", name=name, exact=True).click()
    return started.value.path()


class Treasurer(unittest.TestCase):
    def test_a_member_sees_its_own_figures_and_the_agent_all(self) -> None:
        cluster = self.enterContext(Consortium())
        alpha, charlie = (cluster.member(name, signs=False) for name in ["alpha", "charlie"])
        with charlie.visit(charlie.api_key("read"), "/app/cluster") as page:
            link = page.get_by_role("link", name="Clearing")
            expect(link).to_have_count(0)
            self.assertEqual(page.request.get("/app/clearing").status, 404)
            alpha.run("assets", "add", "CHF", "--agent=alpha")
            link.click()
            expect(page.locator(".big")).to_have_text("0.00 CHF headroom of charlie")
            alpha.run("clearing", "cover", "charlie", "--add=50000.00", "--key", WIRE)
            alpha.run("clearing", "cover", "alpha", "--add=80000.00", "--key=wire 882")
            shop = post(page, alpha, "merchants", name="shop")
            post(page, charlie, "customers", name="ann")
            post(page, charlie, "payments", kind="issue", payee="ann", amount="9000000")
            post(page, charlie, "payments", payer="ann", payee=shop, amount="3765050")
            expect(page.locator(".big")).to_contain_text("12,349.50 CHF")
            alpha.run("clearing", "close")
            self.look_as_member(page, charlie)
        alpha.run("assets", "add", "SEK", "--issuer=bravo", "--supply=10000")
        with alpha.visit(alpha.api_key("read"), FRANC) as page:
            expect(rows(page, "Members")).to_contain_text(["80,000.00", "bravo", "\u221237,650.50"])
            expect(rows(page, "Open transfers")).to_have_count(2)
            look_at(page, "clearing-agent")
            rows(page, "Members").get_by_role("link", name="charlie").click()
            alpha.run("clearing", "settle", "1", "charlie", "--key=wire 883", "--currency=CHF")
            expect(page.locator(".big")).to_have_text("50,000.00 CHF headroom of charlie")
            page.get_by_role("link", name="SEK").click()
            expect(page.locator("main")).to_contain_text("Only bravo issues SEK")
            look_at(page, "clearing-supply")
        key = alpha.run("api", "keys", "create", "shop", "--merchant=shop").strip()
        with alpha.visit(key) as page:
            for path in ["", "/windows", "/windows/1", "/wires"]:
                self.assertEqual(page.request.get(FRANC + path).status, 403)

    def look_as_member(self, page: Page, member: Consortium) -> None:
        expect(page.locator(".alerts")).to_contain_text("The headroom of charlie is down to")
        expect(page.locator(".bars .low").last).to_contain_text("12,349.50 CHF")
        expect(rows(page, "Open transfers")).to_contain_text("to the agent\u221237,650.50 CHF")
        expect(rows(page, "Members")).to_have_count(0)
        self.assertEqual(page.request.get(f"{FRANC}?member=alpha").status, 403)
        look_at(page, "clearing-member")
        page.get_by_role("link", name="All windows").click()
        expect(rows(page, "Windows")).to_contain_text("1 open")
        look_at(page, "clearing-windows")
        page.get_by_role("link", name="Window 1").click()
        expect(rows(page, "Lines")).to_have_count(1)
        look_at(page, "clearing-window")
        self.assertIn(",charlie,3765050,", download(page, "CSV").read_text())
        self.assertIn(">37650.50<", download(page, "pacs.009").read_text())
        member.run("proofs", "verify", str(download(page, "Download the proof")))
        page.get_by_role("link", name="Wires").click()
        expect(rows(page, "Wires")).to_contain_text(["Headroom is low", WIRE])
        self.assertIn(f"'{WIRE}", download(page, "Download as CSV").read_text())
        look_at(page, "clearing-wires")
        search(page, WIRE)
        expect(rows(page, "Places")).to_contain_text("50,000.00 CHF of cover added")
        search(page, "wire 882")
        expect(rows(page, "Places")).to_have_count(0)
