"""In a random home, each printed remedy is followed literally, until the plan passes or the home needs other hardware."""

import json
import os

import pytest

from tests.homes.following import follow
from tests.homes.random_homes import random_home

SEEDS = range(int(os.environ.get("HOMES", "10")))
MOST_REMEDIES = 12
GRAFANA = 'tcp LISTEN 0 4096 *:3000 *:* users:(("grafana",pid=500,fd=9))\n'


def next_refusal(home):
    """What stops the owner now, with its remedy. The obstacles of `init` come first, as on its screen."""
    planned = json.loads(home.migrate("init", "--replan", "--dry-run", "-o", "json").out)
    refusals = [(obstacle["cause"], obstacle["fix"]) for obstacle in planned["obstacles"]]
    if not refusals:
        refusals = [(check["why"], check["fix"]) for check in home.preflight() if _stops_the_plan(check)]
    return next(iter(refusals), None)


def _stops_the_plan(check):
    """A task of the first phase that would be refused is only a warning."""
    return check["verdict"] not in ("ok", "skip", "warn") or (check["verdict"] == "warn" and check["subject"].startswith("task/"))


@pytest.mark.parametrize("seed", SEEDS)
def test_remedies_lead_to_a_plan_that_passes_or_to_other_hardware(load, seed):
    home = load(*random_home(seed))
    home.ssh = lambda machine, line: GRAFANA if machine == "attic" and "-Htulpn" in line else None
    first_screen = home.init()
    if "To plan an all-at-once migration: migrate init --replan --strategy all-at-once" in first_screen:
        follow(home, "migrate init --replan --strategy all-at-once")
    seen = []
    while refusal := next_refusal(home):
        assert refusal not in seen, f"a circle: {seen}"
        assert len(seen) < MOST_REMEDIES, seen
        seen.append(refusal)
        cause, remedy = refusal
        if not follow(home, remedy):
            assert "add a node" in remedy, f"nothing to paste for: {cause}\n{remedy}"
            return
        if cause.startswith("No order was found"):
            follow(home, "migrate init --replan")
    assert home.migrate("preflight").code == 0
