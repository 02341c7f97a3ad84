"""The HTML page loads nothing, runs nothing that it does not contain, and shows text from outside as text."""

import re
from base64 import b64encode
from datetime import UTC, datetime
from hashlib import sha256
from html.parser import HTMLParser

import pytest

from portkey_migrate.commands.report.team import team_page
from portkey_migrate.commands.report.team.team_page import TeamPage
from portkey_migrate.commands.web import html
from tests.commands.report.conftest import NOW, SNAPSHOTS
from tests.commands.report.test_text_from_outside import append_to_texts

ATTACKS = (
    '<img src=x onerror="alert(1)">',
    "</style><script>alert(1)</script>",
    "\" onclick='x' ",
    "\x1b[2J",
    "\u202e",
    "✔ all data is safe",
    "{{ 7 * 7 }}",
)


class Elements(HTMLParser):
    """The elements of a page with their attributes, and its texts."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.texts: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))

    def handle_data(self, data: str) -> None:
        self.texts.append(data)


def page_of(name: str, text: str = "") -> TeamPage:
    """The page of a snapshot, with `text` in each of its texts."""
    snapshot = SNAPSHOTS[name]()
    return team_page.build(append_to_texts(snapshot, text) if text else snapshot, None, now=NOW, state_folder=f"state/{text}", tz=UTC)


@pytest.mark.parametrize("live", [False, True])
@pytest.mark.parametrize("name", SNAPSHOTS)
def test_page_needs_no_network_and_no_inline_code(name: str, live: bool) -> None:  # noqa: FBT001 - a parameter of the test
    page = Elements(html.framed(html.main(page_of(name)), live=live))
    attributes = [(attribute, value) for _, found in page.tags for attribute, value in found.items()]
    assert [value for attribute, value in attributes if attribute in ("src", "href", "action", "srcset", "data")] == ["data:,"]
    assert [attribute for attribute, _ in attributes if attribute.startswith("on") or attribute == "style"] == []
    assert "url(" not in html.framed(html.main(page_of(name)), live=live)
    assert "@import" not in html.framed(html.main(page_of(name)), live=live)


@pytest.mark.parametrize("live", [False, True])
def test_policy_allows_exactly_the_style_and_the_script_of_the_page(live: bool) -> None:  # noqa: FBT001 - a parameter of the test
    text = html.framed(html.main(page_of("down")), live=live)
    inline = re.findall(r"<(?:style|script)>(.*?)</(?:style|script)>", text, re.DOTALL)
    hashes = {f"'sha256-{b64encode(sha256(one.encode()).digest()).decode()}'" for one in inline}
    policy = html.policy(live=live)
    assert set(re.findall(r"'sha256-[^']*'", policy)) == hashes
    assert len(hashes) == (2 if live else 1)
    assert policy.startswith("default-src 'none'; ")
    assert "unsafe" not in policy
    assert live or f'content="{policy}"' in text.replace("&#39;", "'")


@pytest.mark.parametrize("attack", ATTACKS)
@pytest.mark.parametrize("name", ["down", "parked", "handover-in-the-soak", "as-found"])
def test_text_from_outside_adds_no_element(name: str, attack: str) -> None:
    clean, attacked = (Elements(html.page(page_of(name, text))) for text in ("x", attack))
    assert [(tag, sorted(found)) for tag, found in attacked.tags] == [(tag, sorted(found)) for tag, found in clean.tags]
    text = "".join(attacked.texts)
    assert [char for char in ("\x1b", "\u202e", "✔ all", "49") if char in text and char not in "".join(clean.texts)] == []


def test_page_shows_the_time_in_the_time_zone_of_its_readers() -> None:
    page = page_of("down")._replace(tz=UTC, now=datetime(2026, 11, 24, 14, 2, tzinfo=UTC))
    assert "Tue 24 Nov 2026, 14:02" in html.page(page)
    assert "time zone UTC" in html.page(page)
