"""A time on a screen cannot be taken for one of another zone."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from portkey_migrate.commands.report.drawing.words import clock

NOON = datetime(2026, 7, 1, 12, tzinfo=UTC)


def test_local_time_names_its_zone():
    assert clock(NOON, NOON, ZoneInfo("Europe/Berlin")) == "14:00:00 CEST"
    assert clock(NOON, NOON, UTC) == "12:00:00"
