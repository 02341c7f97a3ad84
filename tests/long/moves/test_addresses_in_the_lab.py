"""The address of a load balancer is never on both clusters, wherever a move or a rollback is killed. Argo CD deploys the Service that asks for it."""

import itertools
import json

import pytest

from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.scenarios.changes import commit_change
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork")
ADDRESS, APP = "10.0.0.230", "alpha"
ADVANCE, ROLLBACK = ("advance", "app", APP, "--to", "protected", "-y"), ("rollback", "app", APP, "-y")


def with_address(manifest: Object) -> Object:
    if manifest["kind"] != "Service":
        return manifest
    metadata = {**manifest["metadata"], "annotations": {"lbipam.cilium.io/ips": ADDRESS}}
    return {**manifest, "metadata": metadata, "spec": {**manifest["spec"], "type": "LoadBalancer"}}


@pytest.fixture
def moving(tmp_path, monkeypatch):
    """The operator, and a function that lists which clusters have had the address, after each change of a Service."""
    record = tmp_path / "holders"

    def give_address(world, _name, app):
        def note(_cluster, kind, *_change):
            services = {side: world.store.list(side, kind) for side in ("source", "target") if kind == "Service"}
            holders = [side for side, found in services.items() if any(ADDRESS in str(service.get("status")) for service in found)]
            with record.open("a") as file:
                file.write(f"{json.dumps(holders)}\n" if services else "")

        for side in ("source", "target"):
            commit_change(world, side, app, with_address)
        world.store.listeners.append(note)

    monkeypatch.setattr(scenarios, "apply", give_address)
    with lab_operator(tmp_path, "small", REPO / "tests" / "plans" / "two-apps") as operator:
        operator.lab.ask("scenario", name="", app=APP)
        operator.wait(120)
        assert operator.run_command("advance", "app", APP, "--to", "prepared", "-y").code == 0, operator.results[-1].err
        yield operator, lambda: [holders for holders, _ in itertools.groupby(map(json.loads, record.read_text().splitlines()))]


def kill_at_each_point(operator, command, holders, until):
    """From the release of the address on, each command gets one crash point further than the one before it."""
    operator.kill(*command, when=lambda: holders()[-1] == [])
    for points in itertools.count():
        if holders()[-1] == until:
            return points
        seen = itertools.count()
        operator.kill(*command, when=lambda points=points, seen=seen: next(seen) >= points)
    raise AssertionError


def test_address_has_one_holder_at_every_crash_point(moving):
    operator, holders = moving
    for command, side in ((ADVANCE, "target"), (ROLLBACK, "source")):
        assert kill_at_each_point(operator, command, holders, [side]) > 2
        assert operator.run_command(*command).code == 0, operator.results[-1].err
    assert holders()[-5:] == [["source"], [], ["target"], [], ["source"]]
    assert ["source", "target"] not in holders()


def test_rollback_of_a_move_that_was_killed_without_the_address_brings_it_back(moving):
    operator, holders = moving
    operator.kill(*ADVANCE, when=lambda: holders()[-1] == [])
    assert operator.run_command(*ROLLBACK, "--to", "planned").code == 0, operator.results[-1].err
    operator.wait(120)
    verdict = operator.lab.ask("verdict", request={"apps": [{"name": APP, "state": "planned"}]})
    assert (holders()[-3:], verdict["reasons"], verdict["leftovers"]) == ([["source"], [], ["source"]], [], [])


def test_argo_cd_takes_over_the_service_with_its_address(moving):
    operator, holders = moving
    assert operator.run_command(*ADVANCE).code == 0, operator.results[-1].err
    operator.wait(3 * 86400)
    for command, side in ((("advance", "app", APP, "--to", "committed", "-y"), "target"), (ROLLBACK, "source")):
        assert operator.run_command(*command).code == 0, operator.results[-1].err
        operator.wait(600)
        assert holders()[-1] == [side]
    assert ["source", "target"] not in holders()
