"""Finding the zone that a clock follows."""

from datetime import UTC, datetime

import pytest

from portkey_migrate.core.time_zones import second_of_week, telling_moments, zone_with

WINTER = datetime(2025, 1, 10, 12, tzinfo=UTC)


def readings_in(zone):
    return {moment: second_of_week(moment, zone) for moment in telling_moments(WINTER)}


@pytest.mark.parametrize(
    "zone", ["Etc/UTC", "Europe/London", "Europe/Berlin", "Europe/Paris", "Africa/Lagos", "Asia/Kolkata", "America/Phoenix", "Pacific/Kiritimati"]
)
def test_zone_is_told_from_others_with_the_same_offset(zone):
    assert zone_with(readings_in(zone), WINTER) == zone


def test_other_history_in_the_database_of_the_server_does_no_harm():
    readings = readings_in("Europe/London")
    assert zone_with({**readings, min(readings): 1}, WINTER) in ("Europe/London", "Europe/Dublin")


def test_clock_that_fits_no_zone_gets_no_name():
    assert zone_with({**readings_in("Europe/Berlin"), WINTER: 1}, WINTER) == ""
