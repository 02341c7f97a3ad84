"""The status page on phones and large screens, light and dark. The pictures are in .venv/pictures: look at them after a change."""

import contextlib
import os
from collections.abc import Callable
from importlib.resources import files
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page

from portkey_migrate.commands.cli.run_command import SharedOptions
from portkey_migrate.commands.cli.team_status import TeamStatus
from portkey_migrate.commands.web import html
from tests.commands.web.test_server import Served
from tests.support.migration_journals import REPOSITORY, SITUATIONS, Journals, Migration

PICTURES = REPOSITORY / ".venv" / "pictures"
PICTURE_OF_THE_MANUAL = REPOSITORY / "docs" / "status.png"
SIZES = {390: 844, 1280: 900, 1920: 1080}
AXE = (files("axe_playwright_python") / "axe.min.js").read_text(encoding="utf-8")
#: What a reader must see on a phone without scrolling.
FIRST_SCREEN = {
    "outage": ("vaultwarden is not available", "14:02", "by 14:06", "You can read passwords in the phone app", "home-automation", "Mon 1 Feb, 10:00"),
    "rolled-back": ("No app is down", "vaultwarden was down from 14:02 to 14:05", "You can read passwords in the phone app"),
    "soak": ("No app is down", "home-automation", "Not before Mon 8 Feb, 10:00", "Wall switches keep working"),
    "finished": ("All apps have moved, and none is down",),
}
#: Elements whose text is wider than they are.
CUT_OFF = """() => [...document.querySelectorAll("main *")]
    .filter((one) => one.clientWidth && one.scrollWidth > one.clientWidth + 1 && !one.closest("svg")).map((one) => one.outerHTML.slice(0, 200))"""


@pytest.fixture
def page_file(journals: Journals, tmp_path: Path) -> Callable[[str], Path]:
    """The page of a situation, as `migrate report -o html` writes it."""

    def write(situation: str) -> Path:
        status = TeamStatus(SharedOptions(str(REPOSITORY), str(journals.state(situation))))
        file = tmp_path / "status.html"
        file.write_text(html.page(status.page()), encoding="utf-8")
        return file

    return write


def serious_problems(page: Page) -> list[str]:
    """What axe-core finds, with the first element of each problem."""
    page.evaluate(AXE)
    found = page.evaluate("axe.run({resultTypes: ['violations']})")["violations"]
    return [f"{one['id']}: {one['nodes'][0]['html'][:200]}" for one in found if one["impact"] in ("serious", "critical")]


@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("situation", SITUATIONS)
def test_page_is_readable_on_every_screen(chromium: Any, page_file: Callable[[str], Path], situation: str, scheme: str) -> None:
    """It loads nothing, nothing is cut off, and the most important part is on the first screen of a phone."""
    address = page_file(situation).as_uri()
    PICTURES.mkdir(parents=True, exist_ok=True)
    for width, height in SIZES.items():
        with contextlib.closing(chromium.new_context(viewport={"width": width, "height": height}, color_scheme=scheme)) as context:
            page = context.new_page()
            requests: list[str] = []
            messages: list[str] = []
            page.on("request", lambda request, seen=requests: seen.append(request.url))
            page.on("console", lambda message, seen=messages: seen.append(message.text))
            page.goto(address)
            page.screenshot(path=PICTURES / f"{situation}-{width}-{scheme}.png")
            if os.environ.get("PKM_UPDATE_GOLDEN") and (situation, width, scheme) == ("outage", 1280, "light"):
                page.screenshot(path=PICTURE_OF_THE_MANUAL)
            assert [url for url in requests if not url.startswith("data:")] == [address]
            assert messages == []  # among others, everything that the Content-Security-Policy has refused
            assert page.evaluate("document.documentElement.scrollWidth") <= width
            assert page.evaluate(CUT_OFF) == []
            if width == min(SIZES):
                for text in FIRST_SCREEN[situation]:
                    box = page.get_by_text(text).first.bounding_box()
                    assert box is not None, text
                    assert box["y"] + box["height"] <= height, text
            if width == min(SIZES) or (situation, width) == ("outage", 1280):  # axe takes seconds, and the wide page differs only in its tables
                assert serious_problems(page) == []


def test_accessibility_check_finds_problems(chromium: Any) -> None:
    """Otherwise the other tests would check nothing."""
    with contextlib.closing(chromium.new_context()) as context:
        page = context.new_page()
        page.set_content("<p style='color: #eee; background: #fff'>pale</p><img src='data:,'>")
        assert {one.partition(":")[0] for one in serious_problems(page)} >= {"color-contrast", "image-alt"}


def test_printed_page_contains_what_is_folded_on_the_screen(chromium: Any, page_file: Callable[[str], Path]) -> None:
    with contextlib.closing(chromium.new_context(color_scheme="dark")) as context:
        page = context.new_page()
        page.goto(page_file("soak").as_uri())
        folded = page.locator("#later li").first
        assert not folded.is_visible()
        page.emulate_media(media="print")
        assert folded.is_visible()
        assert page.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(255, 255, 255)"


def test_served_page_updates_itself_and_reports_a_lost_connection(chromium: Any, serve: Callable[..., Served], tmp_path: Path) -> None:
    migration = Migration(tmp_path / "state")
    served = serve("--lan", "--address", "127.0.0.1", state=tmp_path / "state")
    with contextlib.closing(chromium.new_context(viewport={"width": 390, "height": 844})) as context:
        page = context.new_page()
        page.clock.install()
        requests: list[str] = []
        messages: list[str] = []
        page.on("request", lambda request: requests.append(request.url))
        page.on("console", lambda message: messages.append(message.text))
        page.goto(served.link)
        page.locator("#later summary").click()
        migration.advance("grocy", "routed", stop_at="scale-up:target")
        page.get_by_role("heading", name="grocy is not available").wait_for()
        assert page.title() == "grocy is not available"
        assert page.locator("#later").get_attribute("open") is not None
        assert {url for url in requests if not url.startswith("data:")} == {served.link, f"{served.link}events"}
        assert messages == []
        assert serious_problems(page) == []

        assert page.locator("#connection").inner_text() == ""
        served.process.terminate()
        served.process.wait(60)
        page.clock.fast_forward(60_000)
        page.get_by_text("This page may be out of date").wait_for()
    migration.journal.close()


@pytest.mark.parametrize("situation", ["soak", "finished"])
def test_phone_folds_what_is_finished(chromium: Any, page_file: Callable[[str], Path], situation: str) -> None:
    address = page_file(situation).as_uri()
    for width, is_open in ((390, False), (1280, True)):
        with contextlib.closing(chromium.new_context(viewport={"width": width, "height": SIZES[width]})) as context:
            page = context.new_page()
            page.goto(address)
            PICTURES.mkdir(parents=True, exist_ok=True)
            page.screenshot(path=PICTURES / f"{situation}-{width}-whole.png", full_page=True)
            moved_app = page.locator("#finished-apps tbody tr").first
            assert moved_app.is_visible() == is_open
            if not is_open:
                assert page.evaluate("document.documentElement.scrollHeight") <= 4 * SIZES[width]
                page.locator("#finished-apps summary").click()
                assert moved_app.is_visible()
