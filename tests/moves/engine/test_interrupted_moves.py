"""Moves and rollbacks of a toy system that are interrupted. `tests/long/moves/test_each_request_disturbed.py` does that at each request."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.gitops.argocd.engine import ResumeSync
from portkey_migrate.apps.gitops.flux.steps import ResumeFlux
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.inspection.platform.shared_deployers import waiting_for
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.engine.sender import _external_change
from tests.support import toy_system
from tests.support.inventories import make_inventory
from tests.support.toy_moves import (
    APP,
    FOUND,
    OLD,
    PLAN,
    REQUESTS_OF_A_MOVE,
    VALUES_AFTER_MOVE,
    Harness,
    advance,
    rollback,
    run_until_done,
)


def test_undisturbed_move_sends_each_change_once(harness: Harness) -> None:
    assert run_until_done(harness, advance("committed")).state == "committed"
    assert harness.values() == VALUES_AFTER_MOVE
    assert harness.toy.sends == REQUESTS_OF_A_MOVE


def test_rollback_restores_the_original_objects(harness: Harness) -> None:
    run_until_done(harness, advance("committed"))
    assert run_until_done(harness, rollback("planned")).state == "planned"
    assert harness.values() == {"old": 0}


def test_resumed_move_stops_at_the_state_of_the_plan(harness: Harness) -> None:
    """As a move that was not interrupted does."""
    run_until_done(harness, advance("prepared"))
    harness.toy.faults = {harness.toy.sends: "kill-after"}
    assert harness.run(advance("started")) is None
    assert run_until_done(harness, lambda transitions: transitions.advance("app/x", limit="started")).state == "started"


def test_shared_kustomization_waits_for_an_app_whose_rollback_was_killed(harness: Harness) -> None:
    """That app is still `committed`. The commit of its neighbour would let Flux start it on Talos while it returns to K3s."""
    workloads = [f"{member.kind}/{member.namespace}/{member.name}" for member in FOUND.members]

    def awaited(transitions):
        context = transitions.subjects.phase_context("app/neighbour")
        context.inventory = replace(make_inventory("neighbour"), shared_deployers=(SharedDeployer("Kustomization/flux/apps", tuple(workloads)),))
        return waiting_for(context, Ref("target", "Kustomization", "flux", "apps"), "resume-flux:target/Kustomization/apps")

    run_until_done(harness, advance("committed"))
    assert harness.run(awaited) == []
    harness.toy.faults = {harness.toy.sends: "kill-after"}
    assert harness.run(rollback("prepared")) is None
    assert harness.run(lambda transitions: transitions.subjects.find("app/x").state) == "committed"
    assert harness.run(awaited) == workloads != []


@pytest.mark.parametrize(
    ("step", "deployer", "paused"),
    [
        (ResumeFlux("target", "Kustomization", "flux", "apps"), "Kustomization/flux/apps", {"suspend": True}),
        (ResumeSync("apps"), "Application/argocd/apps", {"syncPolicy": {}}),
    ],
)
def test_killed_commit_does_not_resume_gitops_after_a_neighbour_has_returned(harness, monkeypatch, step, deployer, paused):
    """The journal has the request already. Sent again, it would start the neighbour on Talos while that runs on K3s."""
    shared = SharedDeployer(deployer, tuple(f"{member.kind}/{member.namespace}/{member.name}" for member in FOUND.members), {"prune": True})
    inventories = {"x": FOUND, "y": replace(make_inventory("y"), shared_deployers=(shared,))}
    monkeypatch.setattr(kinds, "read_inventory", lambda app, *_: inventories[app.name])
    forward, back = {**dict.fromkeys(toy_system.forward(APP, FOUND), ()), "committed": [step]}, {"prepared": [], "planned": []}
    resuming = replace(toy_system.TOY, name="resuming", forward=lambda *_: forward, back=lambda *_: back)
    monkeypatch.setitem(methods.METHODS, resuming.name, resuming)
    harness.plan = replace(PLAN, apps={"x": APP, "y": replace(APP, name="y", method=resuming.name)})
    harness.sides, ref = ("source", "target"), Ref("target", *deployer.split("/"))
    harness.toy.objects[ref] = ({"spec": paused}, "1", "u2")

    run_until_done(harness, advance("committed"))
    harness.toy.faults = {harness.toy.sends: "kill-before"}
    assert harness.run(lambda transitions: transitions.advance("app/y", "committed")) is None
    run_until_done(harness, rollback("prepared"))
    assert run_until_done(harness, lambda transitions: transitions.advance("app/y", "committed")).state == "committed"
    assert harness.toy.objects[ref][0] == {"spec": paused}


def test_external_change_of_containers_shows_only_their_images() -> None:
    """Variables and arguments can hold passwords, and the message goes to the journal, the log and notifications."""
    before, after, found = ([{"name": "web", "image": image, "env": [{"name": "KEY", "value": "canary"}], "args": ["canary"]}] for image in "abc")
    change = Change(OLD, {"spec.containers": before}, {"spec.containers": after})
    error = _external_change(SimpleNamespace(name="pin-images"), change, Observation({"spec": {"containers": found}}))
    assert error.why == "found {'spec.containers': ['c']}, expected {'spec.containers': ['a']} or {'spec.containers': ['b']}"


def test_external_change_is_not_overwritten(harness: Harness) -> None:
    """The move stops with an error."""
    harness.toy.faults = {2: "kill-before"}
    harness.run(advance("committed"))
    harness.toy.objects[OLD] = ({"value": 99}, "77", "u1")
    with pytest.raises(MigrateError) as caught:
        run_until_done(harness, advance("committed"))
    assert caught.value.exit in (6, 7)
    assert harness.values()["old"] == 99
