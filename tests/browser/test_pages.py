"""The pages in a browser. All tests share one demo, in the order of their classes.

With SCREENSHOTS=FOLDER, every page is stored there: wide and narrow, light and dark.
"""

import csv
import io
import os
import re
import signal
import statistics
import unittest
import uuid
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path

from playwright.sync_api import Locator, Page, expect

import marketplace
import people
from demo import Demo
from looking import look_at, rows, search

FIRST_VIEW_BYTES_MAX = 100_000
# A killed node replays its log and catches up, at a lower priority than the browser.
RECOVERY_WAIT_MS = 180_000
POLICY = "content-security-policy"
ODD_NAME = '<b>"x"&=1'
DISPLAY_NAME = "Zoë <i>Müller</i> " + "of the long name " * 9 + "Ltd"
# The first public key of RFC 8032.
ABSENT_VALIDATOR = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
BUY = {"payer": "guest-1", "payee": "cinema"}
demo: Demo


def setUpModule() -> None:
    global demo
    demo = CTheMarketplace.demo = CThePeople.demo = unittest.enterModuleContext(Demo())
    # Nothing else pays it.
    demo.run("merchants", "open", "kiosk", "--currency", "GBP")
    demo.run("names", "set", "guest-60", DISPLAY_NAME)


def pay(reference: str, amount: str = "1.00", shop: str = "kiosk", payer: str = "guest-1") -> str:
    return str(demo.json("pay", payer, shop, amount, f"--reference={reference}")["id"])


def on_another_chain(customer: str) -> str:
    guests = (f"guest-{number}" for number in range(1, 61))
    own = demo.json("account", customer)["chain"]
    return next(it for it in guests if demo.json("account", it)["chain"] != own)


def merchant_key(name: str) -> str:
    return demo.run("api", "keys", "create", "test", "--merchant", name).strip()


def download(page: Page, link: Locator, name: str = ".*") -> str:
    with page.expect_download() as started:
        link.click()
    assert re.fullmatch(name, started.value.suggested_filename), started.value.suggested_filename
    started.value.save_as(demo.folder / started.value.suggested_filename)
    return (demo.folder / started.value.suggested_filename).read_text()


def unfold(page: Page) -> None:
    page.wait_for_load_state()
    for summary in page.locator("details:not([open]) summary").all():
        summary.click()


def verify(page: Page) -> str:
    """Does what the page says."""
    unfold(page)
    for name in ["Download the proof", "genesis file"]:
        download(page, page.get_by_role("link", name=name))
    return demo.run(*page.locator(".proof code").inner_text().split()[1:])


class AMerchant(unittest.TestCase):
    def test_a_payment_appears_by_itself_and_tells_its_story(self) -> None:
        with demo.visit(merchant_key("kiosk"), timezone_id="Asia/Kathmandu") as page:
            expect(page.get_by_text("No payment yet")).to_be_visible()
            look_at(page, "empty")
            with page.expect_response(re.compile("/v1/events")) as events:
                page.reload()
            self.assertEqual(events.value.status, 200)
            page.evaluate("window.isSamePage = true")
            payment = pay("order-77", "15.30")
            expect(page.locator(".big")).to_have_text("15.30 GBP available")
            expect(page.get_by_role("link", name="Today")).to_contain_text("15.30 GBP1 payment")
            self.assertTrue(page.evaluate("window.isSamePage"))
            time = rows(page, "Payments").locator("time")
            minute = int(str(time.get_attribute("title"))[14:16])
            self.assertEqual(int(time.inner_text()[-5:-3]), (minute + 45) % 60)

            page.get_by_role("link", name="order-77").click()
            stages = ["Made", "by the router", "Committed", "statement", "merchant.s balance"]
            expect(page.locator(".timeline li")).to_have_text([re.compile(it) for it in stages])
            expect(page.locator(".timeline")).to_be_hidden()
            unfold(page)
            self.assertRegex(page.locator(".timeline").inner_text(), r"signed by shard-\d, shard")
            self.assertIn(payment, verify(page))
            page.goto("/app/merchants/kiosk/statement")
            expect(page.get_by_label("Time zone")).to_have_value(re.compile("Asia/Kath?mandu"))
            self.assertIn("+05:45,payment", page.request.get(f"{page.url}?format=csv").text())
            page.goto("/app/merchants/kiosk/proof")
            self.assertIn('"received":"1530"', verify(page))

    def test_search_filters_and_statement_agree_with_the_command_line(self) -> None:
        demo.run("merchants", "open", "florist", "--currency", "GBP")
        roses, _ = pay("roses", "40.00", "florist"), pay("tulips", "7.50", "florist")
        demo.run("refund", roses, "12.00")
        demo.run("merchants", "--settled")
        pay("friday", "5.00", "issuer", "florist")
        with demo.visit(demo.key("operator")) as page:
            listed = page.request.get("/app/merchants?format=csv").text()
            shops = csv.DictReader(io.StringIO(listed))
            self.assertEqual([it["payments"] for it in shops if it["merchant"] == "florist"], ["2"])
        # Reading needs no script.
        with demo.visit(merchant_key("florist"), java_script_enabled=False) as page:
            for query, amounts in [
                ("payments?q=TULIP", ["+7.50"]),
                ("payments?q=40.00", ["+40.00"]),
                ("payments?kind=payment", ["+7.50", "+40.00"]),
                ("payments?to=2020-01-01", []),
                ("payments?q=guest-1", []),
                ("refunds", ["\u221212.00"]),
                ("payouts", []),
                ("withdrawals", ["\u22125.00"]),
            ]:
                page.goto(f"/app/merchants/florist/{query}")
                expect(rows(page, "Payments").locator(".money")).to_contain_text(amounts)
                expect(rows(page, "Payments")).to_have_count(len(amounts))
            page.goto("/app/merchants/florist/payments?from=2020-01-01&to=2099-12-31")
            name = "florist-payments-2020-01-01-to-2099-12-31.csv"
            listed = download(page, page.get_by_role("link", name="Download as CSV"), name)
            amounts = [it["amount"] for it in csv.DictReader(io.StringIO(listed))]
            self.assertEqual(sum(map(Decimal, amounts)), Decimal("30.50"))

            page.get_by_role("link", name="Statement").click()
            page.get_by_label("First day").fill("2020-01-01")
            name = r"florist-statement-2020-01-01-to-\d{4}-\d\d-\d\d"
            file = download(page, page.get_by_role("button", name="Download CSV"), f"{name}.csv")
            served = page.request.get("/v1/merchants/florist/statement?format=csv").text()
            own = demo.run("--output", "csv", "statement", "florist")
            balances = [
                " ".join(it["balance"] for it in csv.DictReader(io.StringIO(text)))
                for text in (file, served, own)
            ]
            minor = "0 4000 4750 3550 3050 3050"
            self.assertEqual(balances, ["0.00 40.00 47.50 35.50 30.50 30.50", minor, minor])
            amounts = [it["amount"] for it in csv.DictReader(io.StringIO(file))]
            self.assertEqual(amounts, ["", "40.00", "7.50", "-12.00", "-5.00", ""])
            button = page.get_by_role("button", name="Download camt.053")
            self.assertIn(">30.50<", download(page, button, f"{name}.xml"))
            page.get_by_role("button", name="Show").click()
            expect(page.locator(".facts div").last).to_have_text("Closing balance30.50 GBP")
            page.emulate_media(media="print")
            expect(page.get_by_role("navigation", name="Pages")).to_be_hidden()
            path = Path(os.environ.get("SCREENSHOTS", demo.folder)) / "statement.pdf"
            self.assertTrue(page.pdf(path=path).startswith(b"%PDF"))

    def test_tabs_and_statement_have_the_same_words_and_sums(self) -> None:
        demo.run("merchants", "open", "tailor", "--currency", "GBP")
        demo.run("pay", "issuer", "tailor", "300.00")
        demo.run("refund", pay("suit", "40.00", "tailor"), "12.00", "--require-final")
        for payee, amount in [("guest-1", "5.00"), ("issuer", "200.00"), ("bakery", "9.99")]:
            demo.run("pay", "tailor", payee, amount, "--require-final")
        demo.run("merchants", "--settled")
        demo.run("merchants", "float", "tailor", "10.00", "--low-mark", "10.00")
        sums = {
            "refunds": "Refunds12.00",
            "payouts": "Payouts5.00",
            "withdrawals": "Withdrawals200.00",
            "payments?kind=payment": "Received40.00",
            "payments?kind=transfer": "Transfers out9.99",
            "payments?kind=deposit": "Deposits300.00",
            "payments?kind=paid+in": "Deposits300.00",
        }
        with demo.visit(merchant_key("tailor")) as page:
            expect(page.locator(".big")).to_have_text("83.01 GBP available")
            expect(page.locator("#float")).to_have_text(re.compile("is 113.01 GBP.*, 30.00 GBP"))
            for query, total in sums.items():
                page.goto(f"/app/merchants/tailor/{query}")
                expect(page.locator(".facts div")).to_have_text([f"{total} GBP"])
                expect(rows(page, "Payments")).to_have_count(1)
            page.goto("/app/merchants/tailor/statement?from=2020-01-01")
            for total in sums.values():
                expect(page.locator(".facts")).to_contain_text(f"{total} GBP")
            look_at(page, "sums")

    def test_a_users_text_stays_text(self) -> None:
        demo.run("merchants", "open", ODD_NAME, "--currency", "GBP")
        for reference in ["<img src=x>", "=1+cmd|x"]:
            pay(reference, shop=ODD_NAME)
        with demo.visit(merchant_key(ODD_NAME)) as page:
            expect(page.get_by_role("heading", level=1)).to_have_text(ODD_NAME)
            search(page, "<img src=x>")
            expect(rows(page, "Payments")).to_contain_text(["<img src=x>"])
            expect(page.locator("main img, main b")).to_have_count(0)
            page.get_by_role("link", name="Payments", exact=True).click()
            name = r"b-x-1-payments-until-[\d-]+\.csv"
            file = download(page, page.get_by_role("link", name="Download as CSV"), name)
            self.assertIn(",'=1+cmd|x,", file)


class BRights(unittest.TestCase):
    def test_a_merchants_key_shows_that_merchant_alone(self) -> None:
        foreign = pay("secret", shop="bakery")
        bakery = next(it["account"] for it in demo.json("merchants") if it["name"] == "bakery")
        with demo.visit(demo.key("merchant")) as page:
            self.assertNotIn("guest-", page.content())
            for path, status in [
                *[(f"/app/merchants/{it}", 403) for it in ["bakery", "nobody", f"{bakery}/float"]],
                *[(f"/app/cluster{it}", 403) for it in ["", "/history", "/access", "/abort"]],
                *[(f"/app/chains/1{it}", 403) for it in ["", "/blocks/1", "/statements/1"]],
                *[(f"/app/{it}", 403) for it in ["merchants", "explorer", "accounts/guest-1"]],
                (f"/app/proofs/accounts/{bakery}", 403),
                ("/app/proofs/chains/1/blocks/1", 403),
                (f"/app/payments/{foreign}", 404),
                (f"/app/search?q={foreign}", 404),
                (f"/v1/payments/{foreign}/proof", 404),
                ("/v1/merchants/bakery/statement", 403),
            ]:
                self.assertEqual(page.request.get(path).status, status, path)
            search(page, "secret")
            expect(page.get_by_text("Nothing fits")).to_be_visible()

    def test_a_session_only_reads_and_ends_with_its_key(self) -> None:
        key = demo.run("api", "keys", "create", "desk", "--scopes", "read,pay").strip()
        with demo.visit(key, "/app/merchants") as page:
            cookie = next(it for it in page.context.cookies() if it["name"] == "tributary")
            self.assertEqual((cookie["httpOnly"], cookie["sameSite"]), (True, "Lax"))
            self.assertIn("default-src 'none'", page.request.get("/app").headers[POLICY])
            post, token = page.request.post, page.locator("[name=token]").input_value()
            body = {"payer": "guest-1", "payee": "kiosk", "amount": "1", "currency": "GBP"}
            paid = post("/v1/payments", data=body, headers={"idempotency-key": "a"})
            abort = {"token": token, "kind": "move", "number": "1"}
            elsewhere = {"origin": "https://other.example"}
            for status, reply in [
                (401, paid),
                (403, post("/app/cluster/abort", form={**abort})),
                (403, post("/app/sign-out", form={"token": "wrong"})),
                (403, post("/app/sign-out", form={"token": token}, headers=elsewhere)),
                (403, post("/app/sign-in", form={"key": key}, headers=elsewhere)),
                (403, post("/app/sign-in", form={"key": key[:-1]})),
            ]:
                self.assertEqual(reply.status, status, reply.url)
            demo.run("api", "keys", "revoke", key)
            expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
        with demo.visit(demo.key("operator")) as page:
            cookies = "; ".join(f"{it['name']}={it['value']}" for it in page.context.cookies())
            page.get_by_role("button", name="Sign out").click()
            expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
            kept = page.request.get("/v1/merchants", headers={"cookie": cookies})
            self.assertEqual(kept.status, 401)

    def test_a_wrong_address_gets_a_clear_page(self) -> None:
        huge, old = "9" * 20, uuid.UUID("01600000-0000-7000-8000-000000000000")
        with demo.visit(demo.key("operator")) as page:
            for path, status, text in [
                ("nothing", 404, "no such page"),
                ("merchants/nobody", 404, "No merchant is named nobody"),
                ("merchants/%ff", 400, "not UTF-8"),
                ("merchants/m1/payments?from=tomorrow", 400, "no day like"),
                ("merchants/m1/payments?cursor=x", 400, "no cursor"),
                ("merchants/m1/statement?from=2026-02-02&to=2026-02-01", 400, "before the first"),
                ("chains/99", 404, "no active chain 99"),
                ("chains/1/blocks/0", 404, "no block 0"),
                (f"chains/1/blocks/{huge}", 404, "names no height"),
                (f"chains/1/blocks/{huge[1:]}", 404, "no block"),
                ("chains/1/blocks/1?from=4294967295", 200, "no payment"),
                (f"chains/1/statements/{huge[1:]}", 404, "No statement"),
                ("chains/1/statements/0", 404, "No statement"),
                (f"payments/{old}", 200, "Never executed"),
                (f"search?q={'é' * 256}", 400, "255 characters"),
                ("cluster/abort?kind=move&number=9", 404, "has ended"),
            ]:
                reply = page.request.get(f"/app/{path}")
                self.assertEqual((reply.status, text in reply.text()), (status, True), path)


class CTheExplorer(unittest.TestCase):
    def test_a_record_and_a_payment_prove_their_document(self) -> None:
        (demo.folder / "deal.txt").write_text("a deal")
        record = demo.json("records", "add", ODD_NAME, "deal.txt")
        fingerprint = record["documents"][0]["fingerprint"]
        paid = demo.json("pay", "guest-1", "cinema", "1.00", "--document", "deal.txt")["id"]
        with demo.visit(demo.key("explorer"), "/app/explorer") as page:
            page.get_by_role("link", name="Records of documents").click()
            expect(rows(page, "Records")).to_contain_text([f"{ODD_NAME}confirmed"])
            look_at(page, "records")
            demo.run("records", "withdraw", ODD_NAME, "deal.txt")
            for text in [ODD_NAME, fingerprint]:
                search(page, text)
                page.get_by_role("link", name=record["subject"]).click()
                expect(rows(page, "Entries")).to_contain_text(["added", "withdrawn"])
                page.wait_for_load_state()
            look_at(page, "record")
            self.assertIn(f"{fingerprint} withdrawn", verify(page))
            page.goto(f"/app/payments/{paid}")
            expect(page.locator(".facts").first).to_contain_text(fingerprint)
            look_at(page, "payment-with-document")
            self.assertIn(f"carries the fingerprint {fingerprint}", verify(page))
        with demo.visit(merchant_key("kiosk")) as page:
            for path in ["/app/records", "/app/records/deal"]:
                self.assertEqual(page.request.get(path).status, 403)

    def test_search_finds_what_the_tables_print(self) -> None:
        payment = pay("needle", "3.21", "cinema")
        with demo.visit(demo.key("explorer"), "/app/explorer") as page:
            search(page, payment)
            expect(page.locator("#outcome")).to_contain_text("Paid")
            unfold(page)
            statement = page.locator(".timeline a").nth(1).inner_text()
            page.locator(".timeline a").first.click()
            block = page.get_by_role("heading", level=1).inner_text()
            expect(rows(page, "Payments").filter(has_text="needle")).to_have_count(1)
            self.assertIn("verified", verify(page))
            proof = demo.folder / "proof.json"
            proof.write_text(re.sub(r'"time": \d+', '"time": 1', proof.read_text(), count=1))
            with self.assertRaisesRegex(AssertionError, "does not hold"):
                demo.run("verify", "proof.json")
            block_hash = page.locator(".facts code").inner_text()
            for text, name in [
                (block_hash, block),
                (block.split()[1], block),
                ("chain 2", "Chain 2"),
                ("guest-1", "guest-1"),
                ("müller", DISPLAY_NAME),
                ("cinema", "cinema"),
                ("relay-1", "relay-1"),
                ("needle", "needle"),
                ("3.21 GBP", "needle"),
                (payment[-12:], "needle"),
                (statement, f"Statement {statement}"),
            ]:
                search(page, text)
                link = page.get_by_role("link", name=name, exact=True).first
                expect(link, text).to_be_visible(timeout=1_000)
            link.click()
            expect(rows(page, "Merchants").filter(has_text="cinema")).to_have_count(1)

    def test_each_outcome_is_told_in_words(self) -> None:
        gbp, key = {"currency": "GBP"}, demo.key("operator")
        transfer = {"kind": "transfer", "payer": "guest-1", "payee": on_another_chain("guest-1")}
        with demo.visit(key) as page:
            for path, body, words, stages in [
                ("payments", {**transfer, "amount": "5"}, "Paid", "Committed in block"),
                ("payments", {**BUY, "amount": "9" * 12}, "Refused.*No money", "Insufficient"),
                ("holds", {**BUY, "amount": "5", "seconds": 60}, "Held.*capture", "hold in block"),
            ]:
                headers = {"authorization": f"Bearer {key}", "idempotency-key": words}
                made = page.request.post(f"/v1/{path}", data=body | gbp, headers=headers).json()
                page.goto(f"/app/payments/{made['id']}")
                expect(page.locator("#outcome")).to_have_text(re.compile(words))
                expect(page.locator(".timeline")).to_have_text(re.compile(stages))
                self.assertIn("verified", verify(page))

    def test_a_hold_tells_whether_it_is_open(self) -> None:
        hold = demo.json("hold", "guest-2", "cinema", "80.00", "--reference=room")["id"]
        demo.run("capture", hold, "25.00")
        with demo.visit(demo.key("operator"), f"/app/payments/{hold}") as page:
            expect(page.locator("#outcome")).to_have_text(re.compile("^Held.*reserves 55.00 GBP"))
            look_at(page, "hold")
            void = demo.json("void", hold)["id"]
            expect(page.locator("#outcome")).to_have_text(re.compile("^Voided"))
            expect(page.locator(".facts")).to_contain_text("Remaining0.00 GBP")
            page.goto(f"/app/payments/{void}")
            expect(page.locator(".big")).to_have_text("55.00 GBP")
            expect(page.locator(".facts")).to_contain_text(f"Void of{hold}")
            look_at(page, "void")
            search(page, "room")
            listed = ["void.*voided.*55.00", "capture.*committed.*25.00", "hold.*ended.*80.00"]
            expect(rows(page, "Payments")).to_have_text([re.compile(it) for it in listed])

    def test_a_payment_that_waited_has_one_row_in_every_list(self) -> None:
        demo.run("merchants", "open", "barber", "--currency", "GBP")
        paid = pay("haircut", "9.00", "barber")
        demo.run("merchants", "--settled")
        demo.run("refund", paid, "--reference=waited", "--require-final")
        demo.run("accounts", "open", "sender", "--currency", "GBP")
        demo.run("pay", "issuer", "sender", "1.00")
        far = on_another_chain("sender")
        demo.run("pay", "sender", far, "0.11", "--reference=waited", "--require-final")
        with demo.visit(demo.key("operator")) as page:
            transfer, refund = re.compile("transfer.*committed"), re.compile("refund.*committed")
            search(page, "waited")
            expect(rows(page, "Payments")).to_have_text([transfer, refund])
            look_at(page, "waited")
            rows(page, "Payments").last.locator("a[href*=blocks]").click()
            expect(rows(page, "Payments").filter(has_text="waited")).to_have_text([refund])
            page.goto("/app/accounts/sender")
            expect(rows(page, "Payments")).to_contain_text(["transfer paid", "deposit"])
            expect(rows(page, "Payments")).to_have_count(2)

    def test_every_page_is_accessible_and_small(self) -> None:
        with demo.page() as page:
            page.goto(demo.addresses["merchant"])
            look_at(page, "sign-in")
            page.keyboard.press("Enter")
            expect(page).to_have_url(f"{demo.url}/app/merchants/bookshop")
        for role in ["merchant", "operator"]:
            with demo.visit(demo.key(role)) as page:
                assets = ["app.css", "app.js", "icon.svg"]
                fixed = sum(len(page.request.get(f"/app/assets/{it}").body()) for it in assets)
                for name in tour(page, role):
                    size = len(page.request.get(page.url).body()) + fixed
                    # A statement is as long as it is.
                    if name != "statement-shown":
                        self.assertLess(size, FIRST_VIEW_BYTES_MAX, name)
                    if "SCREENSHOTS" in os.environ:
                        print(f"{name}: {size} bytes, {load_ms(page):.0f} ms")
                    look_at(page, name)


class CTheMarketplace(marketplace.Tests):
    """A class of this module, so that it shares the demo."""


class CThePeople(people.Tests):
    """It shares the demo too."""


def tour(page: Page, role: str) -> Iterator[str]:
    """Opens each page, and yields its name."""
    lists = ["Payments", "Refunds", "Holds", "Payouts", "Withdrawals"]
    merchant = ["Balance", *lists, "Float", "Proof", "Statement"]
    operator = ["Now", "History", "Access", "Merchants", "Payments", "Holds", "Withdrawals"]
    operator += ["Customers", "Explorer", "Chain 4"]
    for name in merchant if role == "merchant" else operator:
        with page.expect_navigation():
            page.get_by_role("link", name=name, exact=True).first.click()
        yield f"{role} {name}".lower().replace(" ", "-")
    if role == "merchant":
        with page.expect_navigation():
            page.get_by_role("button", name="Show").click()
        yield "statement-shown"
        return
    for name, link in [
        ("settlement", "td a[href*=statements]"),
        ("block", ".facts a"),
        ("payment", "td a[href*=payments]"),
        ("account", ".facts a[href*=accounts]"),
    ]:
        if name == "payment":
            page.goto("/app/search?q=order-100")
            yield "search"
        with page.expect_navigation():
            page.locator(link).first.click()
        yield name


def load_ms(page: Page) -> float:
    """The median until the page has loaded, with nothing in the browser's cache."""
    session, times = page.context.new_cdp_session(page), []
    for _ in range(5):
        session.send("Network.clearBrowserCache")
        page.reload()
        times.append(page.evaluate("performance.getEntriesByType('navigation')[0].domComplete"))
    return float(statistics.median(times))


def expect_health(page: Page) -> None:
    """This machine's disk may be nearly full, and the page then says so."""
    expect(rows(page, "Chains")).to_contain_text(["commits"] * 4, timeout=RECOVERY_WAIT_MS)
    # A failed request is reported for a while after its chain has recovered.
    problems = rows(page, "Problems").filter(has_not_text="The disk of")
    expect(problems).to_have_count(0, timeout=RECOVERY_WAIT_MS)


class DTheOperator(unittest.TestCase):
    def test_1_a_pending_payment_says_why(self) -> None:
        with demo.visit(demo.key("operator"), "/app/merchants/kiosk") as page:
            with demo.hung(demo.pids("relay")):
                late = pay("late", "2.00")
                expect(page.locator("#on-its-way")).to_contain_text("+2.00 GBP on its way")
                # Its own chain has none of the merchant's money.
                other = on_another_chain("guest-1")
                payout = demo.json("pay", "kiosk", other, "1.00", "--timeout=3s")["id"]
                expect(page.get_by_label("Alerts")).to_contain_text(
                    "1.00 GBP in refunds and payouts"
                )
                expect(page.get_by_label("Alerts")).to_contain_text("Late")
                look_at(page, "late")
                for payment, word in [(late, "On its way"), (payout, "Pending")]:
                    page.goto(f"/app/payments/{payment}")
                    expect(page.locator("#outcome")).to_have_text(re.compile(f"{word}.*No relay"))
                look_at(page, "pending")
            expect(page.locator("#outcome")).to_contain_text("Paid")

    def test_2_the_console_follows_a_killed_leader(self) -> None:
        with demo.visit(demo.key("operator")) as page:
            expect_health(page)
            expect(page.locator(".load")).to_have_text(re.compile(r"[1-9].*second.*≤ \d"))
            chain = rows(page, "Chains").first
            leader = chain.locator("td").nth(3).inner_text()
            with demo.hung(demo.pids(leader), end=signal.SIGKILL):
                expect(rows(page, "Problems").filter(has_text="does not answer")).to_contain_text(
                    [leader]
                )
                expect(chain).to_have_text(re.compile(f"degraded(?!{leader})shard.*2 of 3"))
                self.assertIn(f"{leader} does not answer", demo.run("top"))
                look_at(page, "leader-down")
            expect_health(page)
            page.get_by_role("link", name="History").click()
            expect(page.get_by_text(f"{leader} does not answer").first).to_be_visible()

    def test_3_a_chain_that_is_down_hides_no_more_than_it_must(self) -> None:
        with demo.visit(demo.key("operator"), "/app/merchants/kiosk") as page:
            with demo.hung(demo.pids("hf")):
                expect(page.get_by_role("status")).to_contain_text("No answer just now")
                expect(page.locator(".big")).to_contain_text("GBP available")
            expect(page.get_by_role("status")).to_be_empty()
            paid = pay("before")
            with demo.hung(demo.pids("shard")):
                page.reload()
                expect(page.locator(".hero")).to_have_text(re.compile("available.*does not answer"))
                page.goto(f"/app/payments/{paid}")
                expect(page.locator("#outcome")).to_have_text(
                    re.compile("Unknown.*Do not pay again")
                )
            expect(page.locator("#outcome")).to_contain_text("Paid")

    def test_4_the_console_follows_an_added_chain_and_aborts_its_move(self) -> None:
        with demo.visit(demo.key("operator")) as page:
            demo.run("chain", "add", "--nodes", "1")
            expect(rows(page, "Chains").last).to_have_text(re.compile("Chain 5.*commits.*1 of 1"))
            demo.run("chain", "split", "1", "--into", "5", "--rate", "1", "--no-wait")
            expect(rows(page, "Under way")).to_contain_text(["Move 1 of slots"])
            expect(rows(page, "Under way")).not_to_contain_text([re.compile(r"%0 of")])
            look_at(page, "moving")
            page.get_by_role("link", name="Abort").click()
            look_at(page, "abort")
            page.get_by_role("button", name="Abort it").click()
            expect(page.get_by_role("heading", name="Chains", exact=True)).to_be_visible()
            expect(rows(page, "Under way")).to_have_count(0)
            self.assertEqual(demo.json("operations"), [])
            page.goto("/app/chains/5/blocks/1")
            self.assertIn("quorum of chain 5", verify(page))

    def test_5_a_join_and_a_change_of_validators_can_be_aborted(self) -> None:
        with demo.visit(demo.key("operator")) as page:
            for order, name in [
                (["chain", "add", "--validators"], "Chain 6 joins"),
                (["validator", "add", "--chain", "2", "--key"], "Chain 2 changes validators"),
            ]:
                demo.run(*order, ABSENT_VALIDATOR, "--no-wait")
                expect(rows(page, "Under way")).to_contain_text([name])
                page.get_by_role("link", name="Abort").click()
                page.get_by_role("button", name="Abort it").click()
                expect(page.get_by_role("heading", name="Chains", exact=True)).to_be_visible()
                expect(rows(page, "Under way")).to_have_count(0)
                self.assertEqual(demo.json("operations"), [])
