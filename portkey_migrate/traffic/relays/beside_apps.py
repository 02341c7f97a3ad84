"""Keeps relays out of the way of their apps: out of disruption budgets, out of the scheduler's sight, and off nodes that need no relay."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, NOT_A_RELAY
from portkey_migrate.core.cluster.workloads import REPLICAS
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, PodStart, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.relays.objects import relay_pods
from portkey_migrate.traffic.relays.steps import ActivateRelay, OfRelay

_EXPRESSIONS = "spec.selector.matchExpressions"
_RESTART_SECONDS = 45.0  # for which a rollback waits for a relay


class ExcludeRelays(Step):
    """Takes relays out of a PodDisruptionBudget of their app. It would count them as the app, and keep a drain from evicting them."""

    kind = "exclude-relays"
    name_format = "{kind}:{side}/{namespace}/{budget}"
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    excludes: ClassVar[bool] = True
    side: Side
    namespace: str
    budget: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "PodDisruptionBudget", self.namespace, self.budget)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        others = [term for term in value_at(observed.object, _EXPRESSIONS) or () if term != NOT_A_RELAY]
        return {_EXPRESSIONS: [*others, NOT_A_RELAY] if self.excludes else others or None}


class RestoreBudget(ExcludeRelays):
    """Gives a budget its own selector again, when the relays are on standby."""

    kind = "restore-budget"
    excludes: ClassVar[bool] = False


class StopRelay(OfRelay):
    """Ends the Pods of a relay on standby, because a node has room for only about a hundred Pods. Its undo starts them again."""

    kind = "stop-relay"
    title = Title("Stop the idle relays", undo="Start the relays")
    object_kind = "ReplicaSet"
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {REPLICAS: 0}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A rollback goes on without the relay, because K3s can serve its users in any case."""
        result = super().verify(change, context)
        if not result.passes or not (change.after or {}).get(REPLICAS):
            return result
        if any(map(is_ready, relay_pods(context, self.side, self.relay))):
            return ok("a Pod of the relay is ready")
        if (left := self._seconds_left(_RESTART_SECONDS, change, context)) <= 0:
            fix = Fix(to_copy=KUBECTL.line(context, self.side, self.relay.namespace, "get", "pods"))
            return warn("no Pod of the relay is ready, so callers on Talos will not reach the app", fix)
        return not_yet("no Pod of the relay is ready", Ref(self.side, "Pod", self.relay.namespace, ""), "Pods to be ready", retry_after=left)


class BridgeToRelay(OfRelay):
    """Keeps a Service on the Pods of a relay while they are on standby, so that the scheduler can place an app that avoids Pods with its labels."""

    kind = "bridge-to-relay"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    service: str

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return ActivateRelay(self.side, self.relay).name in recorded_changes

    @property
    def name(self) -> str:
        return f"{super().name}/{self.service}"

    def ref(self, context: Context) -> Ref:
        """ingress-nginx reads only slices whose name begins with that of the Service. An earlier release can have made one with another name."""
        made = context.changes.get(BridgeToRelay(self.side, self.relay, self.service).name)
        return made.ref if made else Ref(self.side, "EndpointSlice", self.relay.namespace, f"{self.service}-pm-bridge-{self.relay.name}")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is not None:
            return {}
        return {MADE_BY_FIELD: context.key} if self._pods(context) and self._service(context) is not None else None

    def sent_only(self, context: Context) -> Fields:
        """Kubernetes leaves a slice alone that another program manages (facts/kubernetes#more-endpoints-for-a-service)."""
        name = {"hostname": self.relay.hostname} if self.relay.subdomain == self.service else {}
        named = {port.name: port.number for port in self.relay.ports}
        ports = [port for port in value_at(self._service(context), "spec.ports") or () if port.get("protocol", "TCP") == "TCP"]
        targets = {port.get("name", ""): port.get("targetPort") or port["port"] for port in ports}
        numbers = {port: named.get(target, target) for port, target in targets.items()}
        return {
            f"metadata.labels.{escape_key('kubernetes.io/service-name')}": self.service,
            f"metadata.labels.{escape_key('endpointslice.kubernetes.io/managed-by')}": "portkey-migrate.io",
            "addressType": "IPv4",
            "endpoints": [
                {"addresses": [pod["status"]["podIP"]], "conditions": {"ready": True}, "nodeName": pod["spec"]["nodeName"], **name}
                for pod in self._pods(context)
            ],
            "ports": [{"name": port, "port": number, "protocol": "TCP"} for port, number in numbers.items() if isinstance(number, int)],
        }

    def _pods(self, context: Context) -> Sequence[Mapping[str, Any]]:
        return [pod for pod in relay_pods(context, self.side, self.relay) if is_ready(pod)]

    def _service(self, context: Context) -> Mapping[str, Any] | None:
        return context.get(Ref(self.side, "Service", self.relay.namespace, self.service)).object


class EndBridge(BridgeToRelay):
    """Deletes that slice when the app is ready."""

    kind = "end-bridge"
    on_rollback = OnRollback.NOTHING
    pod_start = PodStart.ENDS_WAITING
    settle: float = 0.0  # seconds that it waits afterwards, as a switch does

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def sent_only(self, context: Context) -> Fields:
        return {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return self._settled(self.settle, change, context, super().verify(change, context))
