"""Finds the apps of a real home that do not work in the lab although nothing has moved. That is a gap of the lab, and says nothing about the home."""

from collections.abc import Iterator

from portkey_migrate.lab.app_facts import APP, Facts
from portkey_migrate.lab.controllers.controller import is_active, is_ready, owner_name
from portkey_migrate.lab.verdict.judge import faults_before_any_move
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import build_world
from portkey_migrate.lab.worlds.catalog import without_apps

_WATCHED = 60.0  # seconds
_DOES_NOT_WORK = "it does not work in the simulated K3s even before a move"
_NOT_BUILT = "the lab cannot create its objects"


def broken_apps(facts: Facts, seed: int) -> dict[str, str]:
    """Each such app with the reason."""
    gaps: dict[str, str] = {}
    if (world := _built(facts, seed)) is None:
        gaps = dict.fromkeys(_apps_that_stop_the_build(facts, seed), _NOT_BUILT)
        facts = without_apps(facts, gaps)
        world = _built(facts, seed)
    if world is None:
        return gaps | dict.fromkeys(facts["apps"], "the lab cannot build these clusters")
    world.run_until(world.now + _WATCHED)
    for name in facts["apps"]:
        if faults := faults_before_any_move(world, name) or ["a Pod does not become ready"] * _has_stuck_pod(world, name):
            gaps[name] = f"{_DOES_NOT_WORK}: {faults[0].removeprefix(f'{name}: ')}"
    return gaps


def _built(facts: Facts, seed: int) -> Simulation | None:
    try:
        return build_world(facts, seed)
    except Exception:  # noqa: BLE001 (the objects of a real home can have any form that the lab does not expect)
        return None


def _apps_that_stop_the_build(facts: Facts, seed: int) -> Iterator[str]:
    """None, if the clusters cannot be built even without apps."""
    if _built(without_apps(facts, facts["apps"]), seed) is not None:
        yield from (name for name in facts["apps"] if _built(without_apps(facts, facts["apps"].keys() - {name}), seed) is None)


def _has_stuck_pod(world: Simulation, app: str) -> bool:
    pods = (pod for pod in world.store.list("source", "Pod") if pod["metadata"].get("labels", {}).get(APP) == app)
    return any(is_active(pod) and not is_ready(pod) and not owner_name(pod, "Job") for pod in pods)
