"""A person is invited, enrols, signs in and is removed."""

import base64
import hmac
import time
import unittest

from playwright.sync_api import Page, expect

from demo import Demo
from looking import look_at, rows

NAME = "margaret.okafor@bookshop.example"
PASSWORD = "correct horse battery"


def code(secret: str, ahead: int) -> str:
    step = int(time.time()) // 30 + ahead
    tag = hmac.digest(base64.b32decode(secret), step.to_bytes(8, "big"), "sha1")
    number = int.from_bytes(tag[tag[-1] & 15 :][:4], "big") & 0x7FFFFFFF
    return f"{number % 1_000_000:06}"


def enrol_and_sign_in(page: Page, link: str) -> None:
    page.goto(link)
    look_at(page, "people-enrol")
    secret = page.locator(".command code").inner_text().strip()
    page.get_by_label("New password").fill(PASSWORD)
    page.get_by_label("The same once more").fill(PASSWORD)
    page.get_by_label("Code from").fill(code(secret, 0))
    page.get_by_role("button", name="Finish").click()
    page.get_by_role("button", name="Sign out").click()
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
    page.get_by_label("Name").fill(NAME)
    for password in ["wrong", PASSWORD]:
        page.get_by_label("Password").fill(password)
        page.get_by_label("Code from").fill(code(secret, 1))
        page.get_by_role("button", name="Continue").click()
        if password != PASSWORD:
            expect(page.get_by_role("alert")).to_contain_text("name, password or code")
            look_at(page, "people-sign-in")
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()


class Tests(unittest.TestCase):
    """They run on the demo of test_pages.py."""

    demo: Demo

    def test_a_person_from_invitation_to_removal(self) -> None:
        demo = self.demo
        with demo.visit(demo.key("operator"), "/app/people/invite") as page:
            page.get_by_label("Name or e-mail").fill(NAME)
            page.get_by_label("Role").select_option("support")
            page.get_by_label("Only for this merchant").fill("m1")
            page.get_by_label("once more").fill(demo.key("operator"))
            look_at(page, "people-invite")
            page.get_by_role("button", name="Create").click()
            link = page.locator(".command code").inner_text().strip()
            own = self.enterContext(demo.page())
            enrol_and_sign_in(own, link)

            page.goto("/app/people")
            look_at(page, "people")
            rows(page, "People").filter(has_text=NAME).get_by_text("Remove").click()
            page.get_by_label("once more").fill(demo.key("operator"))
            page.get_by_role("button", name="Remove").click()
            expect(own.get_by_role("heading", name="Sign in")).to_be_visible()
            page.goto("/app/people/log")
            expect(rows(page, "Acts").filter(has_text=NAME)).to_have_count(4)
            expect(page.get_by_text("invite as support of m1")).to_be_visible()
            look_at(page, "people-log")
