"""Durations and time windows in a plan."""

from datetime import UTC, datetime

import pytest

from portkey_migrate.core.plan import times
from portkey_migrate.core.plan.times import next_opening, parse_window
from portkey_migrate.core.text import as_in_a_plan


@pytest.mark.parametrize(("text", "amount"), [("3m", 180), ("1h30m", 5400), ("7d", 604_800), ("45s", 45), ("1d2h3m4s", 93_784), ("0s", 0)])
def test_duration_is_converted_to_seconds_and_back(text: str, amount: float) -> None:
    assert times.seconds(text) == amount
    assert as_in_a_plan(amount) == text


@pytest.mark.parametrize(("text", "amount"), [("90 min", 5400), ("1.5h", 5400), ("1 hour 30 minutes", 5400), ("2 days", 172_800), ("10 sec", 10)])
def test_duration_can_be_written_in_words(text, amount):
    assert times.seconds(text) == amount


@pytest.mark.parametrize("text", ["", "3", 3, "m", "3 months", "3ms", "-3m", "3m1h", "1,5h", "99999999d", None, True, "9" * 40 + "d", "3m\n"])
def test_invalid_duration_is_refused(text: object) -> None:
    """Also a number without a unit."""
    with pytest.raises(ValueError, match="should be a duration"):
        times.seconds(text)


def utc(text: str) -> datetime:
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


def opening_time(text: str, now: str, timezone: str = "Asia/Dubai") -> str:
    """When the window opens, in the time zone of the plan. The text is empty if the window is open."""
    opening = next_opening(parse_window(text), timezone, utc(now))
    return opening.strftime("%a %d %H:%M %z") if opening else ""


@pytest.mark.parametrize(
    ("text", "now", "expected"),
    [
        ("Sat 14:00-18:00", "2026-11-28 10:00", ""),  # 14:00 in Dubai, to the minute
        ("Sat 14:00-18:00", "2026-11-28 09:59", "Sat 28 14:00 +0400"),
        ("Sat 14:00-18:00", "2026-11-28 14:00", "Sat 05 14:00 +0400"),  # the end does not belong to the window
        ("Mon-Fri 10:00-16:00", "2026-11-28 10:00", "Mon 30 10:00 +0400"),
        ("Fri-Mon 10:00-16:00", "2026-11-29 07:00", ""),  # includes a weekend
        ("Sat 09:00-12:00, Tue 19:00-23:00", "2026-11-28 10:00", "Tue 01 19:00 +0400"),
        ("Sat 09:00-12:00, Tue 19:00-23:00", "2026-12-01 16:00", ""),
        ("Sat 22:00-02:00", "2026-11-28 21:00", ""),  # Sunday, 01:00
        ("Sat 22:00-02:00", "2026-11-28 22:00", "Sat 05 22:00 +0400"),
        ("Sat 20:00-24:00", "2026-11-28 19:59", ""),
    ],
)
def test_window_opens_in_the_time_zone_of_the_plan(text: str, now: str, expected: str) -> None:
    assert opening_time(text, now) == expected


def test_window_follows_daylight_saving_time() -> None:
    """On this Sunday the clocks change, and ten o'clock in Berlin is nine o'clock UTC."""
    assert opening_time("Sun 10:00-11:00", "2026-10-24 12:00", "Europe/Berlin") == "Sun 25 10:00 +0100"


@pytest.mark.parametrize(
    "text",
    ["", "Sat", "Sat 14-18", "Sat 14:00", "Foo 14:00-18:00", "Sat 24:00-25:00", "Sat 14:70-15:00", "Sat 14:00-14:00", "Sat 14:00-18:00,", 7, None],
)
def test_invalid_window_is_refused(text: object) -> None:
    with pytest.raises(ValueError, match=r"window|day"):
        parse_window(text)
