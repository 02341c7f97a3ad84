"""The machines of K3s: their service, K3s' database, and its etcd snapshots (`systems/k3s/hosts.py`)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.nodes.k3s_servers import machine_of, ready_servers, service_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step

SYSTEM = "hosts"


class HostStep(Step):
    """A step on a machine, as root."""

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """None that needs a permission in Kubernetes or Proxmox."""
        return ()


class _Service(HostStep):
    """Changes one property of the systemd unit of K3s."""

    timeout: ClassVar[float] = 300.0  # the machine may have been started just now
    node: str
    changes: ClassVar[Fields] = {}

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.node}"

    def ref(self, context: Context) -> Ref:
        """The first step on a machine finds the unit. The others use its record, because the machine can be off or still booting."""
        disabled = context.changes.get(f"{DisableK3s.kind}:{self.node}")
        unit = disabled.ref.name if disabled is not None else service_of(context, self.node)["unit"]
        return Ref(SYSTEM, "Unit", machine_of(context, self.node), unit)

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None:
            raise Blocked(f"{self.node} has no {self.ref(context).name}", why="K3s is not installed as a systemd service")
        return self.changes


@dataclass(frozen=True)
class DisableK3s(_Service):
    """K3s does not start when the machine boots. A running K3s goes on."""

    kind: ClassVar[str] = "disable-k3s"
    changes: ClassVar[Fields] = {"enabled": False}
    node: str


@dataclass(frozen=True)
class KeepK3sStopped(_Service):
    """systemd does not start K3s again when it ends. A removed etcd member could otherwise rejoin, or found a second cluster."""

    kind: ClassVar[str] = "keep-k3s-stopped"
    changes: ClassVar[Fields] = {"restarts": False}
    node: str


@dataclass(frozen=True)
class StopK3s(_Service):
    """Stops K3s cleanly. Its containers go on until the machine is off."""

    kind: ClassVar[str] = "stop-k3s"
    changes: ClassVar[Fields] = {"active": False}
    node: str


@dataclass(frozen=True)
class StartK3s(_Service):
    """Starts K3s. Part of a rollback, after which K3s does not start by itself."""

    kind: ClassVar[str] = "start-k3s"
    changes: ClassVar[Fields] = {"active": True}
    node: str

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return f"{DisableK3s.kind}:{self.node}" in recorded_changes


@dataclass(frozen=True)
class StartAllOfK3s(StartK3s):
    """The same after the end of K3s. With the last machine that returns, its API has to answer again."""

    kind: ClassVar[str] = "start-all-of-k3s"
    timeout: ClassVar[float] = 900.0
    node: str

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Systemd calls K3s active when its API answers. For that, a server can need others that are not back yet."""
        result, nodes = super().verify(change, context), context.plan.nodes if context.plan is not None else ()
        if not result.passes or any(context.reached(f"node/{name}", "removed") for name in nodes if name != self.node):
            return result
        unit = context.get(change.ref).object or {}
        return result if unit["state"] == "active" else not_yet("K3s is starting", waits_for="its API to answer")


@dataclass(frozen=True)
class JoinThrough(HostStep):
    """Moves the database of a removed K3s server aside, so that it joins the cluster of another server again.

    Part of a rollback. The last server keeps its database: it is the cluster (facts/k3s#joining-again).
    """

    kind: ClassVar[str] = "join-through"
    timeout: ClassVar[float] = 300.0
    verbs: ClassVar[tuple[str, ...]] = ("create",)
    node: str

    @property
    def name(self) -> str:
        return f"join-through:{self.node}"

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, "Database", machine_of(context, self.node), context.key)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"aside": True}

    def sent_only(self, context: Context) -> Fields:
        others = ready_servers(context, without=self.node)
        if not others:
            raise Blocked(f"no other K3s server is Ready, through which {self.node} could join", hint="kubectl get nodes")
        return {"server": next(iter(others.values())), "service": dict(service_of(context, self.node))}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """The old database belongs to a member that etcd has removed. It stays on the disk under its new name."""
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name in recorded_changes for name in (f"remove-etcd-member:{self.node}", f"delete-node:source/{self.node}"))


@dataclass(frozen=True)
class K3sEtcdSnapshot(HostStep):
    """Saves a snapshot of K3s' etcd on the first of its servers that is Ready."""

    kind: ClassVar[str] = "k3s-etcd-snapshot"
    timeout: ClassVar[float] = 300.0
    verbs: ClassVar[tuple[str, ...]] = ("create",)
    object_kind: ClassVar[str] = "EtcdSnapshot"

    @property
    def name(self) -> str:
        return self.kind

    def ref(self, context: Context) -> Ref:
        saved = context.changes.get(K3sEtcdSnapshot.kind)
        if saved is not None and saved.ref.name == context.key:
            return Ref(SYSTEM, self.object_kind, saved.ref.namespace, context.key)
        server = next(iter(ready_servers(context)), "")
        if not server:
            raise Blocked("no K3s server is Ready", hint="kubectl get nodes")
        return Ref(SYSTEM, self.object_kind, machine_of(context, server), context.key)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A snapshot is kept."""
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        found = context.get(change.ref).object
        watch = Ref(SYSTEM, self.object_kind, change.ref.namespace, "")
        return ok(f"{found['file']}", file=found["file"]) if found else not_yet("the snapshot is not usable yet", watch, "the snapshot")


@dataclass(frozen=True)
class CopyK3sEtcdSnapshot(K3sEtcdSnapshot):
    """Copies the snapshot and K3s' server token to the operator's machine, and compares size and SHA-256."""

    kind: ClassVar[str] = "copy-k3s-etcd-snapshot"
    timeout: ClassVar[float] = 1200.0
    object_kind: ClassVar[str] = "SnapshotCopy"
