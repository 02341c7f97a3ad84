"""The first screens of a home with 50 apps fit on a terminal, and what needs a decision comes first."""

import json
import re
from itertools import chain

import pytest

from portkey_migrate.commands.session import init
from tests.homes.random_homes import APPS
from tests.support.manifests import manifest, workload

TRAITS = ("plain", "volume", "unused-claim", "route-without-app", "host-network", "operator", "folder")


@pytest.fixture
def large_home(load, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    names = {f"application-{number}": TRAITS[number % len(TRAITS)] for number in range(72)}
    objects = chain.from_iterable([manifest(f"Namespace//{name}"), *APPS[trait](name, "attic")] for name, trait in names.items())
    return load("three-machines", "app-of-apps", "edited-corefile", "tailscale-service", *objects)


def screen(home, *words):
    printed = home.migrate(*words)
    lines = (printed.out + printed.err).splitlines()
    assert len(lines) <= 40
    assert [line for line in lines if len(line) > 80 and " " in line.strip()] == []  # a path is not broken
    return printed.text


def test_init_and_preflight_fit_and_wide_has_the_rest(large_home):
    first = screen(large_home, "init")
    assert int(first.partition(" apps.")[0].rpartition(" ")[2]) >= 50
    assert first.index("for you to decide:") < first.index("No app moves this data")
    assert "More: migrate init -o wide" in first
    in_full = large_home.migrate("init", "-o", "wide").text
    assert in_full.index("PVC application-9/old") < in_full.index("No backup was found")

    large_home.decide()
    checks = screen(large_home, "preflight")
    assert "More: migrate preflight -o wide" in checks
    assert " warn " not in checks.partition(" block ")[0]
    wide = large_home.migrate("preflight", "-o", "wide")
    for check in (check for check in large_home.preflight() if check["verdict"] == "block"):
        assert check["why"] in wide.text
        assert check["fix"].split()[-1] in wide.text
    assert len(re.findall(r"\bok\s+app/\S+\s+(?:check: )?app-is-as-planned", wide.out)) == 1


def test_many_open_decisions_fit_too(large_home):
    large_home.init(decides=False)
    open_ones = "".join(f"\n  part-{number}: {{ decide: [carry, leave] }}" for number in range(30))
    large_home.edit("phases/migration.yaml", "\n  tailscale-operator:", f"{open_ones}\n  tailscale-operator:")
    assert "part-29" not in screen(large_home, "preflight")
    assert "part-29" in large_home.migrate("preflight", "-o", "wide").text


def test_init_leaves_the_lab_to_its_document(load):
    home = load("three-machines", workload("CronJob/reports/digest", spec={"schedule": "0 3 * * *"}))
    assert "rehearse" not in home.migrate("init").text
    assert "reports" in json.loads(home.migrate("init", "-o", "json").out)["not_simulated"][0]


def test_plan_that_would_not_load_is_not_written(load, monkeypatch):
    home = load("three-machines", "pantry")
    correct_files = init.files

    def with_a_fault(found):
        texts = correct_files(found)
        return {**texts, "phases/apps.yaml": texts["phases/apps.yaml"].replace("method:", "manner:")}

    monkeypatch.setattr(init, "files", with_a_fault)
    refused = home.migrate("init")
    assert (refused.code, "cannot write a valid plan" in refused.text, "phases/apps.yaml:" in refused.text) == (2, True, True)
    assert not (home.folder / "phases").exists()
    assert "manner:" in home.read("state/unusable-plan/phases/apps.yaml")
