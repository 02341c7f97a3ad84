"""Moves the data of a cluster of CloudNativePG to the other side, in either direction (docs/reference/special-apps.md#cloudnativepg)."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import ClassVar

from portkey_migrate.apps.workloads.scaling import Suspend
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import RELAY_LABEL, relay_name
from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER
from portkey_migrate.core.items import Check, Item, Undo, step_of, undo
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Observation, Ref, Side
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.model.results import CheckResult, block, first_problem, ok
from portkey_migrate.core.steps import OnRollback, Step, inventory_of
from portkey_migrate.core.titles import Title
from portkey_migrate.data.cloudnative_pg.room import trial_pod
from portkey_migrate.data.cloudnative_pg.system import ADMISSION, DONE, PROMOTION, RELEASE, REPLICA, SHUTDOWN, ref_of
from portkey_migrate.inspection.storage import postgres
from portkey_migrate.traffic.relays.objects import to_service
from portkey_migrate.traffic.relays.policies import admit_relay
from portkey_migrate.traffic.relays.steps import MakeRelay, MakeRelaySecret, MakeToService


class MakeSenderService(MakeToService):
    """Lets the replica on the other side reach the primary. It is always open: its relay has no label that it selects, so nothing can circle."""

    kind = "sender-service"

    def sent_only(self, context: Context) -> Fields:
        return to_service(self.relay, is_open=True)


class MakeFollowerService(MakeToService):
    """Gives the relay a name, at which a replica on this side finds the primary."""

    kind = "follower-service"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.relay.namespace, relay_name(self.relay.name))

    def sent_only(self, context: Context) -> Fields:
        return {"spec": {"selector": {RELAY_LABEL: self.relay.name}, "ports": [{"name": "postgres", "port": postgres.PORT}]}}


class OfCluster(Step):
    """A step for one cluster on one side. A rollback has it if the cluster on Talos may have taken writes."""

    name_format = "{kind}:{side}/{namespace}/{cluster}"
    on_rollback = OnRollback.NOTHING
    action: ClassVar[str] = ""  # a kind of `data/cloudnative_pg/system.py`
    side: Side
    namespace: str
    cluster: str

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


class Follow(OfCluster):
    """Empties the stopped cluster of a side, and lets it follow the running one. A replica that is not promoted harms nothing, so it has no undo."""

    kind = "follow"
    title = Title("Replicate the database")
    action: ClassVar[str] = REPLICA
    timeout = 24 * 3600.0
    send_timeout = 300.0
    needs_target = True
    required_checks = ("only-the-sender-takes-writes",)
    host: str = ""  # the Service that leads to the other side

    @property
    def copies_back(self) -> bool:
        return self.side == "source"

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        parts = [(verb, Ref(self.side, kind, self.namespace, "")) for kind in ("Job", "PersistentVolumeClaim") for verb in ("list", "delete")]
        services = [(verb, Ref(self.side, "Service", self.namespace, "")) for verb in ("list", "patch")]
        volumes, trial = Ref(self.side, "PersistentVolume", "", ""), trial_pod(self.on(self.side))
        room = [("get", trial), ("create", trial), ("get", replace(trial, kind="PersistentVolumeClaim")), ("get", volumes)]
        room.append(("list", replace(volumes, kind="StorageClass")))
        return [*super().possible_calls(context), *parts, *services, ("patch", volumes), *room]

    def sent_only(self, context: Context) -> Fields:
        return {"host": self.host, "keeps_volumes": self.side == "source" or context.migration.target_has_writes()}

    def reason_to_leave(self, context: Context) -> str:
        """A rollback that replaces an interrupted one must not empty the cluster that the first one has filled."""
        if self._was_never_promoted(context):
            return "Talos has taken no writes"
        return "it was filled before" if self._was_filled(context) and postgres.is_fenced(context.get(self.on("target")).object) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        return postgres.follows(context, self.on(self.side))


class StopWrites(OfCluster):
    """Shuts PostgreSQL down, and proves that the replica on the other side has every transaction."""

    kind = "stop-writes"
    title = Title("Stop on {side}")
    timeout = 300.0
    on_rollback = OnRollback.UNDO_ANY_VALUE

    @property
    def copies_back(self) -> bool:
        return self.side == "target"

    def ref(self, context: Context) -> Ref:
        return self.on(self.side)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return postgres.FENCED

    def reason_to_leave(self, context: Context) -> str:
        return "Talos has taken no writes" if self._was_never_promoted(context) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after != postgres.FENCED:
            return super().verify(change, context)
        receiver = self.on(OTHER_SIDE[self.side])
        if self._was_filled(context) and not postgres.is_replica(context.get(receiver).object):
            return ok("K3s was promoted before")
        return postgres.is_complete(context, receiver)


class EndInstances(OfCluster):
    """Deletes the Pods of a cluster behind a closed fence. The operator would do it only for a healthy cluster."""

    kind = "end-instances"
    title = Title("Stop on {side}")
    action: ClassVar[str] = SHUTDOWN
    needs_target = True  # a rollback has it only for Talos

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return Promote("target", self.namespace, self.cluster).name in recorded_changes


class Promote(OfCluster):
    """Gives a replica its own settings back. Its Pod is replaced by one that takes writes."""

    kind = "promote"
    title = Title("Start on {side}")
    action: ClassVar[str] = PROMOTION
    refuses_clients: bool = False  # until `AdmitClients`

    def sent_only(self, context: Context) -> Fields:
        return {"refuses_clients": self.refuses_clients}


class AdmitClients(OfCluster):
    """Opens a promoted cluster once it runs. Until then K3s has every transaction, so a rollback needs nothing of one that never starts."""

    kind = "admit-clients"
    action: ClassVar[str] = ADMISSION

    def verify(self, change: Change, context: Context) -> CheckResult:
        return postgres.admits_clients(context, self.on(self.side))


class ReleaseServices(OfCluster):
    """Before a rollback deletes the cluster on Talos. Its Services would go with it, and other apps there still call them."""

    kind = "release-services"
    action: ClassVar[str] = RELEASE
    needs_target = True

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return MakeFollowerService.kind in {name.partition(":")[0] for name in recorded_changes}


# ---- parts of recipes ----
# A rollback does the same as the move, in the other direction.


def links(inventory: AppInventory) -> list[Step]:
    """A relay on each side, through which a replica there reaches the primary on the other."""
    steps: list[Step] = []
    for link in (cluster.link for cluster in inventory.replicated):
        for side in OTHER_SIDE.values():
            steps += [*admit_relay(side, link), MakeSenderService(OTHER_SIDE[side], link)]
            steps += [MakeRelaySecret(side, link), MakeRelay(side, link), MakeFollowerService(side, link)]
    return steps


def remove(inventory: AppInventory) -> list[Item]:
    """In a rollback to `planned`, before the clusters on Talos are deleted."""
    return [*(ReleaseServices("target", cluster.namespace, cluster.name) for cluster in inventory.replicated), *undo(links(inventory))]


def follow(inventory: AppInventory, side: Side) -> list[Item]:
    """While the app runs on the other side."""
    return [Follow(side, cluster.namespace, cluster.name, relay_name(cluster.link.name)) for cluster in inventory.replicated]


def check_replicas(inventory: AppInventory) -> list[Item]:
    """Directly before the downtime of the move."""
    return [Check("replicas-follow")] if inventory.replicated else []


def around_stop(inventory: AppInventory, side: Side, stop: Sequence[Item]) -> list[Item]:
    """`stop` stops the members of the app. Each cluster hands over its last transaction before its Pods end."""
    items: list[Item] = []
    for item in stop:
        place = _cluster_of(item)
        items += [StopWrites(side, *place), item, EndInstances(side, *place)] if place else [item]
    return items


def around_start(start: Sequence[Item]) -> list[Item]:
    """`start` starts the members of the app on Talos. Each cluster admits clients as soon as it runs."""
    items: list[Item] = []
    for item in start:
        place = _cluster_of(item)
        items += [item, AdmitClients("target", *place)] if place else [item]
    return items


def _cluster_of(item: Item) -> tuple[str, str] | None:
    """The namespace and the name of the cluster that an item starts or stops."""
    step = step_of(item) if isinstance(item, (Step, Undo)) else None
    return (step.namespace, step.member) if isinstance(step, Suspend) and step.workload == POSTGRES_CLUSTER else None


def promote(inventory: AppInventory, side: Side) -> list[Item]:
    """After the fence was opened, before the members start. On K3s, a cluster that was not replaced may write again."""
    places = [(side, cluster.namespace, cluster.name) for cluster in inventory.replicated]
    if side == "target":
        return [Promote(*place, refuses_clients=True) for place in places]
    return [*undo(StopWrites(*place) for place in places), *(Promote(*place) for place in places)]


# ---- checks ----

_CASE = "test_operators.py::test_rollback_empties_k3s_only_while_talos_has_the_database"
_FACTS = "facts/databases#cloudnativepg"


def _sides(context: Context) -> tuple[str, str]:
    """The side that sends, and the side that receives."""
    return ("target", "source") if context.rolling_back else ("source", "target")


@check(real_case=_CASE, timeout=20.0, sources=_FACTS)
def only_the_sender_takes_writes(context: Context) -> CheckResult:
    """A CloudNativePG cluster that is about to be emptied has no Pod that accepts writes, and the cluster on the other side has one."""
    (sender, receiver), results = _sides(context), []
    for cluster in inventory_of(context).replicated:
        if context.pods(cluster.ref(receiver)):
            return block(f"{cluster.ref(receiver)} is running, so it may have newer data than {CLUSTERS[sender]}")
        results.append(postgres.takes_writes(context, cluster.ref(sender)))
    return first_problem(results, ok("the app has no CloudNativePG cluster"))


@check(real_case=_CASE, timeout=30.0, sources=_FACTS)
def replicas_follow(context: Context) -> CheckResult:
    """Each CloudNativePG replica is connected and has little lag, so that it does not prolong the downtime."""
    sender, receiver = _sides(context)
    clusters = (cluster for cluster in inventory_of(context).replicated if postgres.is_replica(context.get(cluster.ref(receiver)).object))
    sending = (cluster for cluster in clusters if not postgres.is_fenced(context.get(cluster.ref(sender)).object))
    return first_problem((postgres.follows(context, cluster.ref(receiver)) for cluster in sending), ok("no replica has to follow"))
