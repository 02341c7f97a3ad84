"""Moves the data of a cluster of CloudNativePG to the other side, in either direction (docs/databases.md#cloudnativepg)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from portkey_migrate.apps.storage import cloudnative_pg_progress, postgres
from portkey_migrate.core.cluster.cluster_operators import POSTGRES_CLUSTER
from portkey_migrate.core.cluster.cluster_relay_names import RELAY_LABEL, relay_name
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import Step
from portkey_migrate.data.cloudnative_pg.room import trial_pod
from portkey_migrate.data.cloudnative_pg.system import ADMISSION, DONE, PROMOTION, RELEASE, REPLICA, SHUTDOWN, ref_of
from portkey_migrate.traffic.relays.objects import to_service
from portkey_migrate.traffic.relays.steps import MakeToService


@dataclass(frozen=True)
class MakeSenderService(MakeToService):
    """Lets the replica on the other side reach the primary. It is always open: its relay has no label that it selects, so nothing can circle."""

    kind: ClassVar[str] = "sender-service"

    def sent_only(self, context: Context) -> Fields:
        return to_service(self.relay, is_open=True)


@dataclass(frozen=True)
class MakeFollowerService(MakeToService):
    """Gives the relay a name, at which a replica on this side finds the primary."""

    kind: ClassVar[str] = "follower-service"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.relay.namespace, relay_name(self.relay.name))

    def sent_only(self, context: Context) -> Fields:
        return {"spec": {"selector": {RELAY_LABEL: self.relay.name}, "ports": [{"name": "postgres", "port": postgres.PORT}]}}


@dataclass(frozen=True)
class OfCluster(Step):
    """A step for one cluster on one side. A rollback has it if the cluster on Talos may have taken writes."""

    action: ClassVar[str] = ""  # a kind of `data/cloudnative_pg/system.py`
    side: Side
    namespace: str
    cluster: str

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.side}/{self.namespace}/{self.cluster}"

    @property
    def copies_back(self) -> bool:
        """Whether a rollback without the writes on Talos leaves it out."""
        return False

    def on(self, side: str) -> Ref:
        return Ref(side, POSTGRES_CLUSTER, self.namespace, self.cluster)

    def ref(self, context: Context) -> Ref:
        return ref_of(self.action, self.side, self.namespace, self.cluster, context.key)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        pods = Ref(self.side, "Pod", self.namespace, "")
        return [("get", self.on(self.side)), ("patch", self.on(self.side)), ("list", pods), ("delete", pods)]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return DONE

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        promotion = recorded_changes.get(Promote("target", self.namespace, self.cluster).name)
        is_admitted = AdmitClients("target", self.namespace, self.cluster).name in recorded_changes
        return is_admitted or (promotion is not None and not promotion.sent_only.get("refuses_clients"))

    def _was_never_promoted(self, context: Context) -> bool:
        """In a rollback: whether K3s still has every transaction."""
        return context.rolling_back and postgres.is_replica(context.get(self.on("target")).object)

    def _was_filled(self, context: Context) -> bool:
        """In a rollback: whether `Follow` has replaced the data of K3s. Only that lifts the fence which the move has left there."""
        return context.rolling_back and not postgres.is_fenced(context.get(self.on("source")).object)


@dataclass(frozen=True)
class Follow(OfCluster):
    """Empties the stopped cluster of a side, and lets it follow the running one. A replica that is not promoted harms nothing, so it has no undo."""

    kind: ClassVar[str] = "follow"
    action: ClassVar[str] = REPLICA
    timeout: ClassVar[float] = 24 * 3600.0
    send_timeout: ClassVar[float] = 300.0
    needs_target: ClassVar[bool] = True
    host: str = ""  # the Service that leads to the other side
    tries_room: bool = False  # as in `ReplicatedCluster`

    @property
    def copies_back(self) -> bool:
        return self.side == "source"

    @property
    def required_checks(self) -> tuple[str, ...]:
        return ("only-the-sender-takes-writes",)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        parts = [(verb, Ref(self.side, kind, self.namespace, "")) for kind in ("Job", "PersistentVolumeClaim") for verb in ("list", "delete")]
        services = [(verb, Ref(self.side, "Service", self.namespace, "")) for verb in ("list", "patch")]
        volumes, trial = Ref(self.side, "PersistentVolume", "", ""), trial_pod(self.on(self.side))
        room = [("get", trial), ("create", trial), ("get", replace(trial, kind="PersistentVolumeClaim")), ("get", volumes)]
        room.append(("list", replace(volumes, kind="StorageClass")))
        return [*super().possible_calls(context), *parts, *services, ("patch", volumes), *(room if self.tries_room else ())]

    def sent_only(self, context: Context) -> Fields:
        return {"host": self.host, "keeps_volumes": self.side == "source" or context.target_has_writes(), "tries_room": self.tries_room}

    def reason_to_leave(self, context: Context) -> str:
        """A rollback that replaces an interrupted one must not empty the cluster that the first one has filled."""
        if self._was_never_promoted(context):
            return "Talos has taken no writes"
        return "it was filled before" if self._was_filled(context) and postgres.is_fenced(context.get(self.on("target")).object) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        return cloudnative_pg_progress.follows(context, self.on(self.side))


@dataclass(frozen=True)
class StopWrites(OfCluster):
    """Shuts PostgreSQL down, and proves that the replica on the other side has every transaction."""

    kind: ClassVar[str] = "stop-writes"
    timeout: ClassVar[float] = 300.0

    @property
    def copies_back(self) -> bool:
        return self.side == "target"

    @property
    def undoes_any_value(self) -> bool:
        return True

    def ref(self, context: Context) -> Ref:
        return self.on(self.side)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return postgres.FENCED

    def reason_to_leave(self, context: Context) -> str:
        return "Talos has taken no writes" if self._was_never_promoted(context) else ""

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (change.inverse,)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after != postgres.FENCED:
            return super().verify(change, context)
        receiver = self.on(OTHER_SIDE[self.side])
        if self._was_filled(context) and not postgres.is_replica(context.get(receiver).object):
            return ok("K3s was promoted before")
        return cloudnative_pg_progress.is_complete(context, receiver)


@dataclass(frozen=True)
class EndInstances(OfCluster):
    """Deletes the Pods of a cluster behind a closed fence. The operator would do it only for a healthy cluster."""

    kind: ClassVar[str] = "end-instances"
    action: ClassVar[str] = SHUTDOWN
    needs_target: ClassVar[bool] = True  # a rollback has it only for Talos

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return Promote("target", self.namespace, self.cluster).name in recorded_changes


@dataclass(frozen=True)
class Promote(OfCluster):
    """Gives a replica its own settings back. Its Pod is replaced by one that takes writes."""

    kind: ClassVar[str] = "promote"
    action: ClassVar[str] = PROMOTION
    refuses_clients: bool = False  # until `AdmitClients`

    def sent_only(self, context: Context) -> Fields:
        return {"refuses_clients": self.refuses_clients}


@dataclass(frozen=True)
class AdmitClients(OfCluster):
    """Opens a promoted cluster once it runs. Until then K3s has every transaction, so a rollback needs nothing of one that never starts."""

    kind: ClassVar[str] = "admit-clients"
    action: ClassVar[str] = ADMISSION

    def verify(self, change: Change, context: Context) -> CheckResult:
        return cloudnative_pg_progress.admits_clients(context, self.on(self.side))


@dataclass(frozen=True)
class ReleaseServices(OfCluster):
    """Before a rollback deletes the cluster on Talos. Its Services would go with it, and other apps there still call them."""

    kind: ClassVar[str] = "release-services"
    action: ClassVar[str] = RELEASE
    needs_target: ClassVar[bool] = True

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return MakeFollowerService.kind in {name.partition(":")[0] for name in recorded_changes}
