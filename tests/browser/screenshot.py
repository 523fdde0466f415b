"""Takes the README's screenshot: the page of the demo's merchant.

Run it with the Python that `cargo xtask pages` installs, which has Playwright:

    TRIBUTARY=target/release/tributary python -B tests/browser/screenshot.py
"""

from pathlib import Path

from playwright.sync_api import expect

from demo import Demo

PICTURE = Path(__file__).parents[2] / "docs/pictures/merchant.png"
ROWS_SHOWN = 5


def main() -> None:
    size = {"width": 1120, "height": 1000}
    with Demo() as demo, demo.visit(demo.key("merchant"), viewport=size) as page:
        # The demo's shops keep selling, and the page follows.
        expect(page.locator("tbody tr").nth(ROWS_SHOWN)).to_be_visible()
        page.screenshot(path=PICTURE, animations="disabled")


if __name__ == "__main__":
    main()
