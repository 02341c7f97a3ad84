"""The styles of durations. `test_other_screens.py` has the default one, `tests/core/plan/test_plan_times.py` that of plans."""

import pytest

from portkey_migrate.core.text import DAY, HOUR, MINUTE, age, duration


@pytest.mark.parametrize(("seconds", "text"), [(-5, "0 min"), (59, "0 min"), (59 * MINUTE, "59 min"), (HOUR, "1 h"), (DAY + 179 * MINUTE, "26 h")])
def test_age_has_one_unit(seconds, text):
    assert age(seconds) == text


@pytest.mark.parametrize(("seconds", "text"), [(3, "0m"), (125, "2m"), (2 * DAY, "48h"), (51 * HOUR + 5 * MINUTE + 40, "51h 5m")])
def test_units_can_be_limited_to_hours_and_minutes(seconds, text):
    assert duration(seconds, largest=HOUR, smallest=MINUTE) == text
