"""The entrance of each cluster, through which the relays of the other one reach apps. The first move creates it (docs/reference/traffic.md)."""

from collections.abc import Sequence
from itertools import count
from typing import ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import AUTHORITY, DETOUR, ENTRANCE, MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import CLUSTERS, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.steps import OnRollback, Sharing, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.network.plugins import may_have_cilium
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.relays import haproxy, objects

SIDES: tuple[Side, ...] = ("source", "target")


class MakeOnce(Step):
    """Creates an object that several moves can need. If it exists, it stays as it is: another move may have switched it since."""

    sharing = Sharing.WITH_APPS
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    side: Side

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None:
            return {MADE_BY_FIELD: context.key}
        if not value_at(observed.object, MADE_BY_FIELD):
            ref = self.ref(context)
            look = KUBECTL.line(context, ref.system, ref.namespace, "get", ref.kind.lower(), ref.name)
            raise Blocked(f"{ref} exists, and `migrate` has not created it", why="relays need its name: rename or delete it", hint=look)
        return {}


class _OfEntrance(MakeOnce):
    name_format = "{kind}:{side}"
    title = Title("Connect the clusters", undo="Disconnect the clusters")
    object_kind: ClassVar[str]
    object_name: ClassVar[str] = ENTRANCE

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, ENTRANCE, self.object_name)


class MakeEntranceNamespace(_OfEntrance):
    """Creates the namespace of an entrance."""

    kind = "entrance-namespace"
    timeout = 180.0  # it waits for an earlier one that is being deleted

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Namespace", "", ENTRANCE)

    def sent_only(self, context: Context) -> Fields:
        return {f"metadata.labels.{escape_key(ENFORCE)}": "restricted"}


class MakeAuthority(_OfEntrance):
    """Creates the key that signs the certificates of all entrances and relays. No Pod mounts it, and it ends with K3s."""

    kind = "entrance-authority"
    object_kind = "Secret"
    object_name = AUTHORITY

    def sent_only(self, context: Context) -> Fields:
        return {"new-authority": True}


class MakeEntranceSecret(_OfEntrance):
    """Creates the certificate and the configuration of an entrance."""

    kind = "entrance-secret"
    object_kind: ClassVar[str] = "Secret"

    def sent_only(self, context: Context) -> Fields:
        return objects.entrance_secret(self.side, context.plan.connection_wait, has_cilium=may_have_cilium(context, self.side))


class MakeEntranceService(_OfEntrance):
    """Opens a node port for an entrance."""

    kind = "entrance-service"
    object_kind: ClassVar[str] = "Service"
    traffic_policy: ClassVar[str] = "Local"
    pod_port: ClassVar[int] = haproxy.ENTRANCE_PORT

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("list", Ref(self.side, "Service", "", ""))]

    def sent_only(self, context: Context) -> Fields:
        """A port that an app has on K3s must stay free on Talos."""
        if context.exists(self.ref(context)):
            return {}
        specs = [service["spec"] for side in context.sides for service in context.list(side, "Service")]
        taken = {*(port.get("nodePort") for spec in specs for port in spec.get("ports") or []), *(spec.get("healthCheckNodePort") for spec in specs)}
        first = objects.NODE_PORTS[self.side] + (0 if self.traffic_policy == "Local" else len(SIDES))
        return objects.entrance_service(next(port for port in count(first) if port not in taken), self.traffic_policy, self.pod_port)


class MakeDetour(MakeEntranceService):
    """Opens a second node port, at which each node leads to the entrance. Relays use it if that runs only on nodes that they do not know."""

    kind = "entrance-detour"
    object_name = DETOUR
    on_rollback = OnRollback.NOTHING  # it ends with the namespace
    traffic_policy: ClassVar[str] = "Cluster"
    pod_port: ClassVar[int] = haproxy.DETOUR_PORT

    def correction(self, context: Context) -> Fields:
        """The fields that lead the Service to `pod_port`; none if it leads there."""
        ports = value_at(context.get(self.ref(context)).object, "spec.ports") or []
        corrected = [{**port, "targetPort": self.pod_port} for port in ports]
        return {} if corrected == ports else {"spec.ports": corrected}


class MakeEntrance(_OfEntrance):
    """Starts the Pods of an entrance. The check `relays-are-ready` waits for them."""

    kind = "entrance-deployment"
    object_kind: ClassVar[str] = "Deployment"

    def sent_only(self, context: Context) -> Fields:
        return objects.entrance_deployment(context.plan.relay_image, context.key)


def node_ports_of(context: Context, side: Side) -> list[int]:
    """That of the entrance, and that of its detour if that exists."""
    ports = {service["metadata"]["name"]: service["spec"].get("ports") for service in context.list(side, "Service", ENTRANCE)}
    if ENTRANCE not in ports:
        raise Blocked(f"Service {ENTRANCE}/{ENTRANCE} was deleted on {CLUSTERS[side]}")
    return [int(port["nodePort"]) for name in (ENTRANCE, MakeDetour.object_name) for port in ports.get(name) or ()]


def prepare_entrances() -> list[Step]:
    """The steps for both entrances. All apps have the same ones."""
    return [
        *map(MakeEntranceNamespace, SIDES),
        MakeAuthority("source"),
        *(step(side) for side in SIDES for step in (MakeEntranceSecret, MakeEntranceService, MakeDetour, MakeEntrance)),
    ]
