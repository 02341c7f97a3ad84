"""Stand-ins: what Talos needs of an app that is still `planned`, so that Pods there can call it.

A stand-in is the app's namespace, its NetworkPolicies, its Services and its relays. The first app that is prepared creates those of all apps,
every app that has begun needs them, and the last rollback to `planned` removes them (docs/decisions/0092).
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any

from portkey_migrate.apps.copies.cluster_ips import fix_for_cluster_ip, with_cluster_ip
from portkey_migrate.apps.copies.copying import StepOnTalos
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import COPIED_RULES_FIELD, LAST_APPLIED, MADE_BY_FIELD, STAND_IN_FIELD
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.steps import OnRollback, Sharing, Step, decode_step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.network.network_policies import digest_of_rules
from portkey_migrate.inspection.objects.metadata import carried_metadata
from portkey_migrate.inspection.objects.object_rules import cleaned
from portkey_migrate.traffic.relays.entrance import MakeEntranceSecret
from portkey_migrate.traffic.relays.policies import MakeRelayPolicy, MakeStandbyPolicy, MakeToPolicy
from portkey_migrate.traffic.relays.steps import MakeRelay, MakeRelaySecret, MakeToService
from portkey_migrate.traffic.service_steps import OfServiceOnOneSide

#: The kinds of an app's objects that its stand-in copies, in this order. A policy comes before the Pods that it guards.
COPIED_KINDS = ("NetworkPolicy", "Service", "Endpoints", "EndpointSlice")
#: What a caller inside the cluster notices of a Service.
_FOR_CALLERS = ("spec.selector.", "spec.clusterIP", "spec.publishNotReadyAddresses", "spec.sessionAffinity", "spec.externalName")
_PORT_KEYS = ("name", "port", "protocol", "targetPort", "appProtocol")
_VERBS = ("get", "create", "delete")
_CREATING = (MakeToPolicy, MakeRelayPolicy, MakeStandbyPolicy, MakeToService, MakeRelaySecret, MakeEntranceSecret, MakeRelay)


class AddStandIns(Step):
    """Marks the place in a recipe at which the engine records the steps of the stand-ins that Talos lacks."""

    kind = "add-stand-ins"
    name_format = "{kind}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Service", "", "")

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """For all namespaces. Asking for each one would take a time that grows with the square of the number of apps."""
        created = [("target", kind) for kind in (*COPIED_KINDS, "Secret", "ReplicaSet")] + [("source", "Service"), ("source", "NetworkPolicy")]
        return [
            *((verb, Ref(side, kind, "", "")) for side, kind in created for verb in _VERBS),
            *(("get", Ref("source", kind, "", "")) for kind in COPIED_KINDS),
            *(("list", Ref("target", kind, "", "")) for kind in (*COPIED_KINDS, "ReplicaSet", "Pod")),
        ]


class RemoveStandIns(Step):
    """Marks the place in a rollback at which the engine records the undos of all stand-ins, if no other app needs them."""

    kind = "remove-stand-ins"
    name_format = "{kind}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Service", "", "")

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, Ref("target", kind, "", "")) for kind in ("Namespace", "ResourceQuota") for verb in (*_VERBS, "patch")]


class StandInNamespace(MakeNamespace):
    """Creates the namespace of another app."""

    kind = "stand-in-namespace"
    title = Title("Set up proxies to other apps", undo="Remove the stand-ins")


class StandIn(Step):
    """Runs a step that creates an object of a relay, unless the object exists: its app may have begun its own move since this row was recorded."""

    kind = "stand-in"
    title = Title("Set up proxies to other apps", undo="Remove the stand-ins")
    sharing = Sharing.WITH_APPS
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    verbs = _VERBS
    step: Mapping[str, Any]  # as the journal stores it

    @cached_property
    def _creating(self) -> Step:
        return decode_step(self.step, {step.kind: step for step in _CREATING})

    @property
    def name(self) -> str:
        return f"{self.kind}-{self._creating.name}"

    def ref(self, context: Context) -> Ref:
        return self._creating.ref(context)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return self._creating.desired(observed, context) if observed.object is None else {}

    def sent_only(self, context: Context) -> Fields:
        return self._creating.sent_only(context)

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return _deletion(change, context) if self.on_rollback.has_undo else ()


class StandInCopy(StepOnTalos):
    """Creates a Service or a NetworkPolicy of a planned app on Talos. The Service gets no port or address that the network could reach."""

    kind = "stand-in-copy"
    name_format = "stand-in:target/{object_kind}/{namespace}/{object}"
    title = Title("Set up proxies to other apps", undo="Remove the stand-ins")
    sharing = Sharing.WITH_APPS
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    verbs = _VERBS

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None if not context.exists(self._original) else {MADE_BY_FIELD: context.key, STAND_IN_FIELD: "true"}
        # An earlier release has created the Service without a selector, for a caller that it has moved.
        lacks_selector = self.object_kind == "Service" and value_at(observed.object, MADE_BY_FIELD) and not value_at(observed.object, "spec.selector")
        selector = {path: value for path, value in self.sent_only(context).items() if path.startswith("spec.selector.")} if lacks_selector else {}
        return {**selector, STAND_IN_FIELD: "true"} if selector else {}

    def sent_only(self, context: Context) -> Fields:
        """Without annotations, which can ask other programs for a DNS record or a tunnel."""
        original = context.get(self._original).object
        if original is None:
            return {}
        if self.object_kind == "Service":
            return with_cluster_ip(self.ref(context), _service_for_callers(original), context)
        content = {path: value for path, value in cleaned(self.object_kind, original).items() if not path.startswith("metadata.annotations.")}
        return {**content, COPIED_RULES_FIELD: digest_of_rules(original)} if self.object_kind == "NetworkPolicy" else content

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return _deletion(change, context) if change.before is None else (change.inverse,)

    def fix_for(self, refusal: SendRefused) -> str:
        return fix_for_cluster_ip(refusal)


class ReturnToStandIn(OfServiceOnOneSide):
    """In a rollback to `planned`: a Service stays on Talos for the other apps, without the node ports, address and annotations of its app."""

    kind = "return-to-stand-in"
    on_rollback = OnRollback.NOTHING

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name.startswith(("object:target/Service/", "staged-sync:")) for name in recorded_changes)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        found = observed.object
        if found is None or not value_at(found, MADE_BY_FIELD) or not context.migration.other_users(self.ref(context)):
            return None if found is None else {}
        annotations = {path: None for path in carried_metadata(found) if path.startswith("metadata.annotations.")}
        is_open = value_at(found, "spec.type") in ("NodePort", "LoadBalancer")
        return {STAND_IN_FIELD: "true", **annotations, **({"spec.type": "ClusterIP"} if is_open else {}), "spec.externalIPs": None}

    def sent_only(self, context: Context) -> Fields:
        found = context.get(self.ref(context)).object
        applied = {annotation_path(LAST_APPLIED): None}  # the next move brings a newer one
        if value_at(found, "spec.type") not in ("NodePort", "LoadBalancer"):
            return applied
        of_its_type = (
            "externalTrafficPolicy",
            "healthCheckNodePort",
            "allocateLoadBalancerNodePorts",
            "loadBalancerClass",
            "loadBalancerSourceRanges",
        )
        return {**applied, "spec.ports": caller_ports(found), **{f"spec.{key}": None for key in (*of_its_type, "loadBalancerIP")}}


def is_stand_in(item: Mapping[str, Any]) -> bool:
    """Whether an item, as a row of the journal stores it, is a step that creates a part of a stand-in."""
    return item["do"] == "step" and item["step"]["kind"] in (StandIn.kind, StandInCopy.kind, StandInNamespace.kind)


def _deletion(change: Change, context: Context) -> tuple[Change, ...]:
    """The move of the object's own app changes it, so only our annotation is compared."""
    return (Change(change.ref, before={MADE_BY_FIELD: (change.after or {}).get(MADE_BY_FIELD, context.key)}, after=None),)


def _service_for_callers(original: Mapping[str, Any]) -> Fields:
    kept = {path: value for path, value in cleaned("Service", original).items() if path.startswith(_FOR_CALLERS)}
    ports = caller_ports(original)
    return {"spec.type": "ExternalName" if "spec.externalName" in kept else "ClusterIP", **kept, **({"spec.ports": ports} if ports else {})}


def caller_ports(service: Mapping[str, Any] | None) -> list[dict[str, Any]]:
    return [{key: port[key] for key in _PORT_KEYS if key in port} for port in value_at(service, "spec.ports") or []]
