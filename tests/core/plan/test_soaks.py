"""How long the rest of a plan takes."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from portkey_migrate.core import soaks
from portkey_migrate.core.model import App, Cluster, Need, Phase, PhaseItem, Plan
from portkey_migrate.core.text import DAY

NOW = datetime(2027, 1, 1, tzinfo=UTC)
APPS = {name: App(name, "copy", (), 60, days * DAY) for name, days in (("a", 2), ("b", 3))}


def phase(rows, name="1-apps"):
    """Rows are separated by commas. `a` commits an app, and `a:STATE` takes it to that state."""
    items = (tuple(PhaseItem(f"app/{item[0]}", item[2:] or "committed") for item in row.split()) for row in rows.split(","))
    return Phase(name, "", tuple(items))


def days(*phases, **states):
    plan = Plan("home", "UTC", Cluster("k3s"), Cluster("talos"), {}, APPS, {}, phases, {}, "", "")
    return soaks.seconds_left(soaks.timeline(plan), {f"app/{name}": state for name, state in states.items()}, NOW) / DAY


@pytest.mark.parametrize(
    ("rows", "expected"), [("a, b", 5), ("a b", 3), ("a:protected, b:protected, a b", 3), ("b:protected, a, b", 3), ("b:prepared, a, b", 5)]
)
def test_only_soaks_that_follow_each_other_add_up(rows, expected):
    assert days(phase(rows)) == expected


@pytest.mark.parametrize(("state", "ends_in", "expected"), [("protected", 1, 4), ("protected", -9, 3), ("committed", 1, 3), ("prepared", -9, 5)])
def test_soak_counts_as_far_as_it_is_left(state, ends_in, expected):
    assert days(phase("a, b"), a=(state, (NOW + timedelta(days=ends_in)).isoformat())) == expected


@pytest.mark.parametrize(("needed", "expected"), [("closed", 9), ("soaking", 6)])
def test_soak_of_a_phase_delays_only_what_needs_its_end(needed, expected):
    assert days(replace(phase("a"), soak=4 * DAY), replace(phase("b", "2-more"), needs=(Need("phase/1-apps", needed),))) == expected
