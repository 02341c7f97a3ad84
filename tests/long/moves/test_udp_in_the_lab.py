"""Exactly one cluster forwards the UDP of an app after a move or a rollback, also if that was killed. Argo CD deploys the Service."""

import json

import pytest

from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.scenarios.changes import commit_change
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork")
ADVANCE = ("advance", "app", "alpha", "--to", "protected", "-y")
ROLLBACK = ("rollback", "app", "alpha", "-y")


def with_udp(manifest):
    if manifest["kind"] != "Service":
        return manifest
    ports = [
        {"name": "http", **manifest["spec"]["ports"][0]},
        {"name": "game", "protocol": "UDP", "port": 7777, "targetPort": 7777, "nodePort": 30777},
    ]
    return {**manifest, "spec": {**manifest["spec"], "type": "NodePort", "ports": ports}}


@pytest.fixture
def prepared(tmp_path, monkeypatch):
    """The operator, and a function that lists the parts of each cluster that forward."""
    record = tmp_path / "forwarding"

    def add_udp(world, _name, app):
        def note(*_change):
            parts = []
            for side in ("source", "target"):
                parts += [f"{side} Service" for found in world.store.list(side, "Service") if "pm-forwarded" in str(found["spec"])]
                slices = (found for found in world.store.list(side, "EndpointSlice") if found["metadata"]["name"].endswith("-pm-udp"))
                parts += [f"{side} slice" for found in slices if found.get("endpoints")]
            record.write_text(json.dumps(parts))

        for side in ("source", "target"):
            commit_change(world, side, app, with_udp)
        world.store.listeners.append(note)

    monkeypatch.setattr(scenarios, "apply", add_udp)
    with lab_operator(tmp_path, "small", REPO / "tests" / "plans" / "two-apps") as operator:
        operator.lab.ask("scenario", name="", app="alpha")
        operator.wait(120)
        assert operator.run_command("advance", "app", "alpha", "--to", "prepared", "-y").code == 0, operator.results[-1].err
        yield operator, lambda: json.loads(record.read_text())


@pytest.mark.parametrize("changed", ["source slice", "source Service", "target Service", "target slice"])
def test_killed_move_is_rolled_back_or_continued(prepared, changed):
    operator, forwarding = prepared
    for command, side in ((ROLLBACK, "target"), (ADVANCE, "source")):
        operator.kill(*ADVANCE, when=lambda: (changed in forwarding()) == changed.startswith("source"))
        assert operator.run_command(*command).code == 0, operator.results[-1].err
        assert forwarding() == [f"{side} Service", f"{side} slice"]
    assert operator.run_command(*ROLLBACK, "--to", "planned").code == 0, operator.results[-1].err
    assert forwarding() == []


def test_warning_about_the_node_port_is_printed_once(prepared):
    operator, _ = prepared
    results = [operator.run_command(*command) for command in (ADVANCE, ROLLBACK, ADVANCE)]
    assert [(result.out + result.err).count("! clients-know-the-address") for result in results] == [1, 0, 0]
