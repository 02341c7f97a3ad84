"""Fits a page with any number of findings on one screen. What is left out is counted, and `-o wide` shows it."""

from collections.abc import Callable, Sequence
from enum import Enum, auto
from textwrap import shorten

from portkey_migrate.commands.report.drawing import layout
from portkey_migrate.commands.report.drawing.pages import Block, Command, escaped
from portkey_migrate.commands.report.drawing.terminal import Terminal

LINES = 40
_SCREEN = Terminal(width=80)
_BRIEF = 130  # characters, which take two lines below a row


class Detail(Enum):
    """How much of a finding is shown."""

    HIDDEN = auto()
    BRIEF = auto()
    FULL = auto()


def brief(text: str) -> str:
    return shorten(text, _BRIEF, placeholder=" ...")


def rest_line(details: Sequence[Detail], command: str) -> list[Block]:
    """Says that the screen lacks something, and which command shows it."""
    hidden = details.count(Detail.HIDDEN)
    if not hidden and Detail.BRIEF not in details:
        return []
    lacking = f"{hidden} more, and all details" if hidden else "all details"
    return [Command(command, f"shows {lacking}", "More:")]


def fitted(draw: Callable[[Sequence[Detail]], list[Block]], urgent: int, others: int) -> list[Block]:
    """The page with as much detail as fits. `draw` gets the detail of each finding, first of the urgent ones and then of the others.

    The first finding is complete if it can be, so that the page has a remedy. Each urgent one is named before any other gets room.
    """
    total = urgent + others
    page = draw([Detail.FULL] * total)
    if total == 0 or _fits(page):
        return page
    details = [Detail.HIDDEN] * total

    def raise_to(detail: Detail, place: int) -> bool:
        tried = [*details[:place], detail, *details[place + 1 :]]
        if has_room := _fits(draw(tried)):
            details[place] = detail
        return has_room

    if not raise_to(Detail.FULL, 0):
        details[0] = Detail.BRIEF
    for places in (range(urgent), range(urgent, total)):
        for place in places:
            if details[place] is Detail.HIDDEN and not raise_to(Detail.BRIEF, place):
                break
        for place in places:
            if details[place] is Detail.BRIEF:
                raise_to(Detail.FULL, place)
    return draw(details)


def _fits(page: Sequence[Block]) -> bool:
    return len(layout.text(map(escaped, page), _SCREEN).splitlines()) <= LINES
