"""A rollback ends with the app on K3s, whatever has happened to it on Talos."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from portkey_migrate.lab import scenarios
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER
from tests.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork")
APP = "vaultwarden"


def delete(world, app, kind):
    world.store.delete(
        "target", kind, {"Namespace": "", "Application": "argocd"}.get(kind, app), "pm-fence" if kind == "ResourceQuota" else app, INITIAL_WRITER
    )


def scale_up(world, app):
    world.store.patch("target", "Deployment", app, app, {"spec": {"replicas": 3}}, INITIAL_WRITER)


EVENTS = {"delete": delete, "scale-up": scale_up}


class Move:
    """An operator who moves one app."""

    def __init__(self, operator, app, plan):
        self.operator, self.app, self.plan = operator, app, plan

    def run(self, verb, *options, code=0, typed=True):
        result = self.operator.run_command(verb, "app", self.app, *options, "-y", *(["--confirm", self.plan] if typed else []))
        assert result.code == code, result.err
        return " ".join(f"{result.out} {result.err}".split())

    def happen(self, event, seconds=30):
        self.operator.lab.ask("scenario", name=event, app=self.app)
        self.operator.wait(seconds)

    def verdict(self):
        self.operator.wait(10)
        return self.operator.lab.ask("verdict", request={"apps": [{"name": self.app, "state": "prepared", "outage_budget_seconds": 1e6}]})


@contextmanager
def moved(folder: Path, app: str = APP, to: str = "protected") -> Iterator[Move]:
    """An app on Talos. The lab is forked from this process, so it knows the events of this file as scenarios."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scenarios, "apply", lambda world, name, app: EVENTS[name.split()[0]](world, app, *name.split()[1:]))
        with lab_operator(folder) as operator:
            assert operator.run_command("advance", "task", "vm-snapshots", "-y", "--confirm", "portkey").code == 0
            move = Move(operator, app, "portkey")
            move.run("advance", "--to", to)
            yield move


@pytest.mark.parametrize("kind", ["Deployment", "Application", "ResourceQuota", "PersistentVolumeClaim", "Namespace"])
def test_rollback_ends_after_an_object_was_deleted_on_talos(tmp_path, kind):
    with moved(tmp_path) as move:
        move.happen(f"delete {kind}")
        move.run("rollback")
        verdict = move.verdict()
        assert (verdict["reasons"], verdict["apps"][0]["serves"]) == ([], "source")
        if kind not in ("PersistentVolumeClaim", "Application"):  # a check finds a missing claim, and an ApplicationSet restores the other
            assert "has to be prepared again" in move.run("advance", code=3)
        move.run("rollback", "--to", "planned")


def test_rollback_stops_an_app_that_was_scaled_on_talos(tmp_path):
    with moved(tmp_path, "speedtest") as move:
        move.happen("scale-up")
        move.run("rollback")
        assert move.verdict()["reasons"] == []
