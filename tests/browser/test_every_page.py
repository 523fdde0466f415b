"""Opens every page that the source declares. `Demo.page` fails on any error of a script."""

import contextlib
import re
import unittest
from pathlib import Path
from urllib.parse import urlsplit

from playwright.sync_api import expect

from demo import Demo
from looking import look_at, rows, search

SOURCE = Path(__file__).parents[2] / "pages/src"
ALERT_WAIT_MS = 120_000
NO_PAGES = ("/app/assets/", "/app/proofs/", "/app/sign-out", "/app/{*other}")
# These need a cluster in another state: see test_charter, test_clearing, test_restore, and
# the tests of the operator and the marketplace in test_pages.
ELSEWHERE = ("/app/charter", "/app/clearing", "/app/withdrawals/{withdrawal}/rebook")
ELSEWHERE += ("/app/cluster/abort", "/app/payments/{id}/refund-all", "/app/payments/{id}/reverse")
FILES = {
    "limit.toml": '[[rule]]\nname = "n"\nwhen = { payer_level = "3.." }\nthen = "refuse"\n',
    "sdn.csv": '7,"KOVALENKO, Boris","individual","TEST"' + ",-0- " * 8 + "\r\n\x1a",
}
# The payments between ann, bob and cat are a cycle, which raises an alert.
COMMANDS = """merchants open shop --currency GBP
    accounts open ann --currency GBP
    accounts open bob --currency GBP
    accounts open cat --currency GBP
    pay issuer ann 100.00
    pay ann bob 100.00
    pay bob cat 100.00
    pay cat ann 100.00
    withdrawals create --customer ann 1.00 --key out
    records add deal limit.toml
    policy publish limit.toml
    names set bob Boris-Kovalenko
    accounts freeze cat"""


class Bank(Demo):
    """A small cluster that has something to show on each page."""

    def _start(self, stack: contextlib.ExitStack) -> None:
        self.root = str(self.folder / "cluster")
        stack.callback(self.run, "cluster", "down")
        self.run("cluster", "up", "--chains=1", "--replicas=1", "--relays=1", "--alerts")
        for name, text in FILES.items():
            (self.folder / name).write_text(text)
        for line in COMMANDS.splitlines():
            self.run(*line.split())
        self.run("screen", "--customers", "--list=sdn.csv", code=1)
        scopes = "--scopes=pay,refund,read,accounts,admin,compliance,alerts"
        self.api_key = self.run("api", "keys", "create", "test", scopes).strip()
        stack.enter_context(self.gateway("bank"))

    def starts(self) -> list[str]:
        """Addresses from which links lead to all other pages with a parameter."""
        paid, held = (self.json(it, "ann", "shop", "1.00")["id"] for it in ("pay", "hold"))
        self.run("merchants", "--settled")
        invitation = self.run("people", "invite", "eve", "--role=viewer")
        return [
            *re.findall(r"/app/enrol\S+", invitation),
            *(f"/app/payments/{it}" for it in (paid, f"{held}/capture", f"{held}/void")),
            "/app/accounts/cat/unfreeze",
            "/app/search?q=ann",
        ]


def declared_routes() -> list[str]:
    source = "".join(it.read_text() for it in SOURCE.rglob("*.rs"))
    routes = re.findall(r'(?:\.route\(\s*|const URL: &str = )"(/[^"]*)"', source)
    return sorted({it for it in routes if not it.startswith(NO_PAGES + ELSEWHERE)})


class EveryPage(unittest.TestCase):
    bank: Bank

    @classmethod
    def setUpClass(cls) -> None:
        cls.bank = cls.enterClassContext(Bank())

    def test_the_api_page_has_a_form_for_every_request(self) -> None:
        with self.bank.page() as page:
            page.goto("/v1/docs")
            paths = page.request.get("/v1/openapi.json").json()["paths"]
            expect(page.locator("form")).to_have_count(sum(map(len, paths.values())))
            page.get_by_label("API key", exact=True).fill(self.bank.api_key)
            for path, body, media_type, status in [
                ("/v1/customers", '{"name": "dan", "currency": "GBP"}', "json", "201"),
                ("/v1/iso20022", "<Document/>", "xml", "403"),  # The key lacks that scope.
            ]:
                form = page.locator("#" + paths[path]["post"]["operationId"])
                form.locator("summary").click()
                form.locator("textarea").fill(body)
                with page.expect_request(re.compile(path)) as sent:
                    form.get_by_role("button", name="Send").click()
                self.assertEqual(sent.value.headers["content-type"], f"application/{media_type}")
                expect(form.locator("pre")).to_have_text(re.compile(f"^{status} "))

    def test_the_menu_is_short_and_a_phone_finds_and_shows_payments(self) -> None:
        self.bank.run("pay", "ann", "shop", "1.00")
        phone = {"width": 375, "height": 667}
        with self.bank.visit(self.bank.api_key, "/app/merchants", viewport=phone) as page:
            expect(page.get_by_label("Not in use").get_by_role("link")).to_have_text(["Charter"])
            expect(page.locator("header nav")).to_contain_text("ScreeningAlertsExplorerPolicies")
            page.get_by_role("link", name="Charter").click()
            expect(page.locator("main .command").first).to_contain_text("tributary")
            for text, name in [("SHO", "shop"), ("nn", "ann")]:
                page.wait_for_load_state()
                search(page, text)
                expect(rows(page, "Places").first).to_contain_text(name)
            for path in ["merchants", "customers", "payments", "merchants/shop/payments"]:
                page.goto(f"/app/{path}")
                box = page.locator(".facts, .table, .empty").first.bounding_box()
                self.assertTrue(box and box["y"] < phone["height"] / 2, (path, box))
            look_at(page, "short-menu")

    def test_each_route_opens_without_an_error(self) -> None:
        left = {it: re.sub(r"{\w+}", "[^/]+", it) for it in declared_routes()}
        self.assertIn("/app/people", left)
        links = self.bank.starts()
        plain = [it for it in left if "{" not in it]
        with self.bank.visit(self.bank.api_key, "/app/alerts") as page:
            expect(page.locator("td a[href*=alerts]").first).to_be_visible(timeout=ALERT_WAIT_MS)
            while links or plain:
                link = (links or plain).pop(0)
                path = urlsplit(link).path
                if route := next((it for it in left if re.fullmatch(left[it], path)), None):
                    del left[route]
                    reply = page.goto(link)
                    with self.subTest(link):
                        self.assertEqual(reply and reply.status, 200, page.inner_text("main"))
                    found = page.evaluate("[...document.links].map(it => it.href)")
                    links += [it for it in found if "format=" not in it]
        self.assertEqual(list(left), [], "no link has led to these pages")
