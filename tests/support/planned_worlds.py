"""The lab's world without a server: what the checks of the first phase read from both clusters and from Proxmox."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.commands.session import session
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Observation, Plan, Ref
from portkey_migrate.lab.world import Simulation
from tests.support.fake_clock import clock_of_checks
from tests.support.fake_cluster import ReadOnlySystem
from tests.support.lab_worlds import new_world


@dataclass
class LabSystem(ReadOnlySystem):
    world: Simulation
    cluster: str

    def read(self, ref: Ref) -> Observation:
        if self.cluster == "proxmox":
            snapshot = next((vm for vm in self.list("Snapshot", ref.namespace)[0] if vm["name"] == ref.name), None)
            return Observation(snapshot, "1", ref.name) if snapshot is not None else Observation(None)
        obj = self.world.store.get(self.cluster, ref.kind, ref.namespace, ref.name)
        return Observation(_mask_secret(obj), "1", obj["metadata"]["uid"]) if obj is not None else Observation(None)

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        if self.cluster != "proxmox":
            return self.world.store.list(self.cluster, kind, namespace), "1"
        vms = self.world.pve.vms
        if kind == "VM":
            return [{"metadata": {"name": str(vmid)}} for vmid in vms], ""
        snapshots = vms[int(namespace)].snapshots if int(namespace) in vms else []
        return [
            {"metadata": {"name": snapshot.name, "namespace": namespace}, "name": snapshot.name, "snaptime": snapshot.snaptime}
            for snapshot in snapshots
        ], ""

    def can_snapshot(self, vm: int) -> bool:
        return self.world.pve._feature(self.world.pve.vms[vm], None, {"feature": "snapshot"}, None)["hasFeature"]


def _mask_secret(obj: Mapping[str, Any]) -> Mapping[str, Any]:
    return {**obj, "data": {key: f"hmac:{hash(value)}" for key, value in obj["data"].items()}} if obj.get("kind") == "Secret" else obj


@dataclass
class PlannedWorld:
    """A world of the lab, and the plan for it. `context()` returns a view of them."""

    world: Simulation
    plan: Plan
    missing: set[str] = field(default_factory=set)

    def context(self, subject: str = "task/seen") -> Context:
        systems: dict[str, Any] = {name: LabSystem(self.world, name) for name in ("source", "target", "proxmox") if name not in self.missing}
        return Context(
            subject, "pm-1a2b-9", clock_of_checks(datetime.fromtimestamp(self.world.now, tz=UTC)), systems,
            lambda *_: pytest.fail("nothing is fetched"),
            lambda *_: pytest.fail("nothing is run"), migration=NothingBegun(), plan=self.plan, products=platforms.names(self.plan.platforms),
        )  # fmt: skip


@pytest.fixture(scope="session")
def shipped() -> Plan:
    """The plan in `phases/`."""
    return session.load_plan(Path(__file__).parents[2])


@pytest.fixture
def portkey(shipped: Plan) -> PlannedWorld:
    """The world after the commits of the first phase."""
    return PlannedWorld(new_world("portkey", 3), shipped)


@pytest.fixture
def as_found(shipped: Plan) -> PlannedWorld:
    """The world before the commits of the first phase."""
    return PlannedWorld(new_world("portkey-as-found", 3), shipped)
