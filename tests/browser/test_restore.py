"""A restore of the cluster loses withdrawals, and the pages book them again."""

import contextlib
import shutil
import unittest
from pathlib import Path

from playwright.sync_api import expect

from demo import Demo
from looking import look_at, rows
from marketplace import click


class Restored(Demo):
    """Ann had 100.00. The return of 1.00, a sent 20.00 and a requested 4.00 are lost."""

    def _start(self, stack: contextlib.ExitStack) -> None:
        self.root = str(self.folder / "cluster")
        up = f"cluster up --dir {self.root} --chains 1 --replicas 1 --relays 1"
        stack.callback(self.lines, "cluster down")
        self.lines(up, "accounts open ann --currency GBP", "pay issuer ann 100.00")
        returned = self.withdraw("1.00")
        self.lines("certificates issue auditor backup --out auditor", "backup new-key key")
        backup = self.json("backup", "create", "backup", "--key=key", "--cluster=auditor")["id"]
        self.lines(f"withdrawals return {returned}", f"withdrawals sent {self.withdraw('20.00')}")
        self.withdraw("4.00")
        self.lines("cluster down")
        for data in Path(self.root).glob("*/data"):
            shutil.rmtree(data)
        self.lines(f"backup restore backup --key key --id {backup}", up)
        stack.enter_context(self.gateway("restored"))

    def lines(self, *lines: str) -> None:
        for line in lines:
            self.run(*line.split())

    def withdraw(self, amount: str) -> str:
        line = f"withdrawals create --customer ann {amount} --key {amount} --reference out-{amount}"
        return str(self.json(*line.split())["id"])


class LostWithdrawals(unittest.TestCase):
    def test_each_says_what_is_lost_and_where_the_money_goes(self) -> None:
        cluster = self.enterContext(Restored())
        key = cluster.run("api", "keys", "create", "desk", "--scopes", "read,admin").strip()
        with cluster.visit(key, "/app/withdrawals") as page:
            page.get_by_label("State").select_option("not booked")
            click(page, "Filter")
            lost = page.url
            look_at(page, "lost-withdrawals")
            for amount, before, effect, after in [
                ("20.00", "Sent, not booked", "leaves", "Sent It has"),
                ("1.00", "Return not booked", "goes back into", "Returned"),
                ("4.00", "Not booked", "leaves", "Requested"),
            ]:
                click(page, f"out-{amount}")
                expect(page.locator("#outcome")).to_contain_text(before)
                if amount == "20.00":
                    look_at(page, "lost-withdrawal")
                click(page, "Book it again")
                expect(page.get_by_role("main")).to_contain_text(f"{amount} GBP {effect} the")
                if amount == "20.00":
                    look_at(page, "lost-withdrawal-question")
                click(page, "Book it again")
                expect(page.locator("#outcome")).to_contain_text(after)
                page.goto(lost)
            expect(rows(page, "Withdrawals")).to_have_count(0)
            page.goto("/app/accounts/ann")
            expect(page.locator(".big")).to_have_text("76.00 GBP balance")
