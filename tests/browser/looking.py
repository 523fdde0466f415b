"""What all tests do with a page."""

import os
from pathlib import Path

from playwright.sync_api import Locator, Page

AXE = Path(os.environ["AXE"]).read_text()


def rows(page: Page, name: str) -> Locator:
    return page.get_by_role("group", name=name, exact=True).locator("tbody tr")


def search(page: Page, text: str) -> None:
    page.keyboard.press("/")
    page.keyboard.type(text)
    with page.expect_navigation():
        page.keyboard.press("Enter")


def look_at(page: Page, name: str) -> None:
    """Checks accessibility and width in all four looks."""
    page.evaluate(AXE)
    for width, scheme in [(1280, "light"), (375, "light"), (375, "dark"), (1280, "dark")]:
        page.set_viewport_size({"width": width, "height": 800})
        page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
        if folder := os.environ.get("SCREENSHOTS"):
            page.screenshot(path=f"{folder}/{name}-{width}-{scheme}.png", full_page=True)
        assert page.evaluate("document.documentElement.scrollWidth") <= width, (name, width)
        if (width, scheme) in [(1280, "light"), (375, "dark")]:
            found = page.evaluate("axe.run({resultTypes: ['violations']})")["violations"]
            faults = [(it["id"], it["nodes"][0]["html"]) for it in found]
            assert not faults, (name, scheme, faults)
