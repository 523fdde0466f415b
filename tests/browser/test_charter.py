"""Members propose and vote in a browser. The tests share one cluster, in the order of their names.

The gateways of alpha and bravo have a governing key, and that of charlie has none.
Where SoftHSM is installed, bravo's key is in a device.
"""

import contextlib
import re
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from playwright.sync_api import APIResponse, Page, expect

from consortium import NAMES, Consortium
from looking import look_at, rows, search

PROPOSALS = "/app/charter/proposals"
PROPOSE = "/app/charter/propose"
alpha: Consortium
bravo: Consortium
charlie: Consortium


def setUpModule() -> None:
    global alpha, bravo, charlie
    cluster = Consortium()
    unittest.enterModuleContext(cluster)
    alpha, bravo, charlie = (cluster.member(name, signs=name != "charlie") for name in NAMES)


@contextlib.contextmanager
def voting(member: Consortium, path: str, **options: Any) -> Iterator[Page]:
    with member.visit(member.voting_key, path, **options) as page:
        yield page


def draft(page: Page, title: str, **fields: str) -> None:
    page.goto(PROPOSE)
    form = page.get_by_role("form", name=title)
    for name, value in fields.items():
        field = form.locator(f"[name={name}]")
        is_choice = form.locator(f"select[name={name}]").count()
        (field.select_option if is_choice else field.fill)(value)
    form.get_by_role("button").click()


def sign(page: Page, member: Consortium) -> str:
    """Returns the proposal's id."""
    page.get_by_label("Your API key").fill(member.voting_key)
    page.get_by_role("button", name="Sign the").click()
    expect(page.locator("main")).to_contain_text("All proposals")
    return page.url.rsplit("/", 1)[1]


def hidden(page: Page) -> dict[str, str]:
    fields = page.locator("input[type=hidden]").all()
    return {str(it.get_attribute("name")): it.input_value() for it in fields}


def post(page: Page, path: str, form: dict[str, str], **headers: str) -> APIResponse:
    return page.request.post(path, form=dict(form), headers=headers)


def says(page: Page, text: str) -> None:
    expect(page.locator("main")).to_contain_text(text)


def run_shown_command(page: Page, member: Consortium) -> Any:
    return member.json(*page.locator(".command code").inner_text().split()[1:])


class Members(unittest.TestCase):
    def refused(self, reply: APIResponse, status: int, reason: str) -> None:
        self.assertIn(reason, reply.text())
        self.assertEqual(reply.status, status)

    def test_1_an_adoption_is_shown_and_approved_only_by_the_command(self) -> None:
        with voting(bravo, "/app/charter") as page:
            says(page, "Its operator alone can change the rules")
            self.refused(page.request.get(f"{PROPOSE}/asset?code=CHF"), 400, "has no charter")
            for member in [alpha, bravo, charlie]:
                member.run("charter", "init")
            files = [f"{name}.member.json" for name in NAMES]
            adoption = alpha.json("charter", "adopt", *files, "--threshold=2")["id"]
            page.goto(f"{PROPOSALS}/{adoption}/approve")
            says(page, "charlie is institution 3, with the governing key")
            look_at(page, "adoption")
            reply = post(page, page.url, hidden(page) | {"key": bravo.voting_key})
            self.refused(reply, 403, "Only the command line approves an adoption")
            for member in [bravo, charlie]:
                run_shown_command(page, member)
            page.goto("/app/charter")
            expect(rows(page, "Members")).to_contain_text(NAMES)
            expect(rows(page, "Classes").last).to_have_text(re.compile("recovery.*2 of 37d"))
            expect(page.locator(".alerts li")).to_have_count(0)
            look_at(page, "charter")

    def test_2_one_member_proposes_and_another_approves(self) -> None:
        effect = "Add CHF with 2 decimals, as asset 4."
        with voting(alpha, PROPOSE) as page:
            look_at(page, "propose")
            draft(page, "Add an asset", code="chf")
            expect(page.locator(".effects")).to_have_text(effect)
            look_at(page, "draft")
            proposal = sign(page, alpha)
            expect(page.get_by_role("link", name="Approve")).to_have_count(0)
            self.assertNotIn("CHF", alpha.run("assets", "list"))
            with voting(bravo, PROPOSALS, java_script_enabled=False) as other:
                other.get_by_role("link", name=effect).click()
                other.get_by_role("link", name="Approve").click()
                expect(other.locator(".effects")).to_have_text(effect)
                sign(other, bravo)
            says(page, "It is carried out.")
            self.assertIn("CHF", alpha.run("assets", "list"))
            search(page, proposal)
            expect(rows(page, "Places")).to_contain_text(["a proposal"])
            page.goto("/app/charter/log")
            expect(rows(page, "Acts")).to_contain_text([effect, "alpha, bravo, charlie"])
            look_at(page, "log")
            table = page.request.get("/app/charter/log?format=csv").text()
            self.assertIn(f'"alpha, bravo","{effect}",{proposal}', table)

    def test_3_only_the_right_key_signs_and_only_what_it_was_shown(self) -> None:
        proposal = bravo.json("propose", "--", "assets", "add", "SEK")["id"]
        approve, before = f"{PROPOSALS}/{proposal}/approve", bravo.json("proposals")
        admin = alpha.api_key("pay,refund,read,admin")
        with voting(alpha, approve) as page:
            form = hidden(page) | {"key": alpha.voting_key}
            self.refused(post(page, approve, form, origin="null"), 403, "another site")
            self.refused(post(page, approve, form | {"token": "0"}), 403, "out of date")
            self.refused(post(page, approve, form | {"key": admin}), 403, "not the API key")
            self.refused(post(page, f"{PROPOSALS}/{proposal}/object", form), 409, "were shown")
            key = Path(alpha.root, "governing.key")
            away = key.rename(key.with_suffix(".away"))
            self.refused(post(page, approve, form), 500, "cannot open its governing key")
            key.hardlink_to(Path(charlie.root, "governing.key"))
            self.refused(post(page, approve, form), 409, "another member")
            away.replace(key)
            for member, api_key, reason in [
                (alpha, admin, "scope govern"),
                (charlie, charlie.voting_key, "governing_key is not set"),
            ]:
                with member.visit(api_key, approve) as other:
                    says(other, f"tributary approve {proposal}")
                    own = form | hidden(other) | {"key": api_key}
                    self.refused(post(other, approve, own), 403, reason)
            self.assertEqual(bravo.json("proposals"), before)

            draft(page, "Add an asset", code="NOK")
            says(page, "as asset 6")
            charlie.run("approve", proposal)
            # Another asset takes that number.
            charlie.run("approve", bravo.json("propose", "--", "assets", "add", "PLN")["id"])
            reply = post(page, page.url, hidden(page) | {"key": alpha.voting_key})
            self.refused(reply, 409, "were shown")
            self.assertNotIn("NOK", bravo.run("proposals"))

    def test_4_a_form_refuses_and_proposes_what_its_command_does(self) -> None:
        with charlie.visit(charlie.api_key("read")) as page:
            for query, status, reason in [
                ("asset?code=GPB", 400, "did you mean GBP"),
                ("asset?code=GBP", 400, "has GBP already"),
                ("asset?code=X-A&decimals=19", 400, "at most 18"),
                ("asset?code=<b>", 400, "&lt;B&gt;"),
                ("limit?limit=key-period-max&value=1h", 400, "at least 24h"),
                ("amendment?class=members&approvals=4", 400, "from 1 to 3, not 4"),
                ("validators?chain=1&leaves=9", 409, "has no validator 9"),
                ("upgrade", 400, "nothing to propose"),
            ]:
                self.refused(page.request.get(f"{PROPOSE}/{query}"), status, reason)
            for query in [
                "asset?code=X-MILES&decimals=1",
                "limit?limit=refund-period&value=30d",
                "amendment?class=slots&approvals=2&delay=1h",
                "validators?chain=2&leaves=1",
            ]:
                page.goto(f"{PROPOSE}/{query}")
                proposal = run_shown_command(page, charlie)["id"]
                page.reload()
                expect(page).to_have_url(f"{PROPOSALS}/{proposal}")
            self.refused(post(page, f"{page.url}/enact", hidden(page)), 403, "scope admin")

    def test_5_an_abort_is_a_proposal_unless_one_member_is_enough(self) -> None:
        absent = alpha.json("institutions", "new-key", "absent.key")["key"]
        with voting(alpha, PROPOSE) as page:
            draft(page, "validator", chain="1", joins=absent)
            charlie.run("approve", sign(page, alpha))
            page.goto("/app/cluster")
            page.get_by_role("link", name="Abort").click()
            says(page, "On chain 1, abort the change of validator 3.")
            proposal = sign(page, alpha)
            self.assertEqual(len(alpha.json("operations")), 1)
            charlie.run("approve", proposal)

            for number in range(60):
                alpha.run("accounts", "open", f"guest-{number}", "--currency=GBP")
            alpha.run("chain", "drain", "1", "--rate=1", "--no-wait")
            alpha.run("operations", "pause", "1")
            page.goto("/app/cluster")
            expect(rows(page, "Under way")).to_have_text([re.compile("Move 1 of slots")])
            page.get_by_role("link", name="Abort").click()
            says(page, "It needs no other member")
            sign(page, alpha)
            says(page, "It is carried out.")
            page.goto("/app/cluster")
            expect(rows(page, "Under way")).to_have_count(0)

    def test_6_objections_end_a_proposal_and_a_delayed_one_is_enacted(self) -> None:
        with voting(alpha, PROPOSE) as page:
            draft(page, "Add an asset", code="DKK")
            charlie.run("proposals", "object", sign(page, alpha))
            page.get_by_role("link", name="Object").click()
            sign(page, alpha)
            says(page, "It can no longer pass.")
            page.goto(PROPOSALS)
            look_at(page, "proposals")

            draft(page, "who must agree", approvals="2", delay="3s")
            says(page, "The class rules needs 2 members and a delay of 3s.")
            charlie.run("approve", sign(page, alpha))
            draft(page, "limit", limit="holds-max", value="77")
            expect(page.locator(".effects p")).to_contain_text(["77 holds"] * 3)
            # On a slow machine, the delay can be over before `approve` ends.
            if charlie.json("approve", sign(page, alpha))["status"] != "done":
                page.get_by_role("button", name="Carry it out").click()
            says(page, "It is carried out.")
            limits = [it["limits"]["holds_max"] for it in alpha.json("rules", "show")]
            self.assertEqual(limits, [77] * 3)

    def test_7_a_needed_member_stays_and_another_approves_its_own_removal(self) -> None:
        remove = ["propose", "--", "charter", "remove", "--successor=charlie"]
        harmful = charlie.json(*remove, "alpha", "--despite-dependencies")["id"]
        with voting(bravo, f"{PROPOSALS}/{harmful}") as page:
            says(page, "alpha runs every relay")
            self.refused(page.request.get(f"{page.url}/approve"), 409, "alpha runs every relay")
            page.goto(f"{PROPOSALS}/{charlie.json(*remove, 'bravo')['id']}/approve")
            page.get_by_label("Your API key").fill(bravo.voting_key)
            page.get_by_role("button", name="Sign the").click()
            says(page, "Your institution has left")
