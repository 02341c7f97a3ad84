"""A member of an app can get ready only while another one runs, so none is waited for before all were started."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.core.items import undo
from portkey_migrate.core.model import Member
from portkey_migrate.core.model.inventory import Database
from portkey_migrate.core.recipes import Method
from portkey_migrate.moves import methods
from tests.support.toy_moves import FOUND, advance, rollback
from tests.support.toy_system import ToySystem

MEMBERS = (Member("StatefulSet", "web", 1, "x"), Member("StatefulSet", "queue", 1, "x"))
INVENTORY = replace(FOUND, members=MEMBERS)


class Cluster(ToySystem):
    """Each member has a Pod while it is scaled up, which is ready only if the other one has a Pod too."""

    def running(self):
        return [member.name for member in MEMBERS if self.objects[member.ref("source")][0]["spec"]["replicas"]]

    def log_end(self, **_):
        return {"lines": (), "problem": ""}

    def list(self, kind, namespace=""):
        if kind != "Pod":
            return super().list(kind, namespace)
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(len(self.running()) == len(MEMBERS))}]}
        metadata = ({"name": f"{name}-0", "ownerReferences": [{"kind": "StatefulSet", "name": name}]} for name in self.running())
        return [{"metadata": own, "spec": {}, "status": status} for own in metadata], str(self.serial)


@pytest.fixture
def stopped(harness, monkeypatch):
    """An app whose move stops its members and then starts them."""
    stop, start = (scale("source", INVENTORY, up=up) for up in (False, True))
    method = Method("toy", lambda *_: {"prepared": stop, "started": start}, lambda *_: {"prepared": undo(start), "planned": undo(stop)}, 0.0, (), {})
    monkeypatch.setattr(methods, "METHODS", {"toy": method})
    harness.toy = Cluster(harness.clock, {member.ref("source"): ({"spec": {"replicas": 1}}, "1", member.name) for member in MEMBERS})
    harness.run(advance("prepared"))
    assert harness.toy.running() == []
    return harness


@pytest.mark.parametrize(("command", "state"), [(advance("started"), "started"), (rollback("planned"), "planned")], ids=["move", "rollback"])
def test_all_members_start_before_one_is_waited_for(stopped, command, state):
    result = stopped.run(command)
    assert stopped.toy.running() == ["web", "queue"], result
    assert stopped.state() == state


def test_database_starts_first_and_stops_last():
    inventory = replace(INVENTORY, databases=(Database("x", "queue", "main", "postgres"),))
    assert [step.member for up in (True, False) for step in scale("source", inventory, up=up)] == ["queue", "web", "web", "queue"]
