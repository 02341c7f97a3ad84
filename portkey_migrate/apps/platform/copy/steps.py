"""The steps with which tasks copy one object, and wait until the copy works. A rollback leaves the copies in place."""

from abc import abstractmethod
from collections.abc import Sequence
from typing import Any, ClassVar

from portkey_migrate.apps.copies.cluster_ips import fix_for_cluster_ip, with_cluster_ip
from portkey_migrate.apps.copies.copy_record import COPY_STEP
from portkey_migrate.apps.copies.copying import ANNOTATIONS, StepOnTalos, copy_of, removed_fields
from portkey_migrate.apps.copies.node_ports import fix_for_node_port, require_free_node_ports, with_node_ports
from portkey_migrate.apps.copies.platform_records import Drift, drift_of_copy, is_fixed, read_records, with_record
from portkey_migrate.apps.local_time.copies import zone_of_schedule
from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.ownership import ReturnFields
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.managed_fields import paths_in
from portkey_migrate.core.cluster.names import ACCOUNT_TOKEN, LAST_APPLIED, MADE_BY_FIELD, MARK_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN, REPLICAS, pod_spec
from portkey_migrate.core.errors import LogExcerpt, SendRefused, Unreachable
from portkey_migrate.core.findings import accepts, report
from portkey_migrate.core.hints import Fixes
from portkey_migrate.core.model import Change, Fields, Observation, Ref, split_path, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Retry, Step, WithoutChange
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta, short_kind
from portkey_migrate.inspection.nodes.placement import is_selected
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.address_requests import requests_of
from portkey_migrate.inspection.objects.metadata import carried_metadata
from portkey_migrate.inspection.objects.object_rules import cleaned, is_still_to_copy, rule_of
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, explain, log_excerpts
from portkey_migrate.inspection.workloads.pod_security import needs_privileged
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.ownership import COPY_ANNOTATIONS

_AUTHORITIES = ("spec.conversion.webhook.clientConfig.caBundle", "spec.caBundle")
#: What binds a PVC or a PV to the other one on K3s.
_BINDING = ("spec.volumeName", "spec.selector", "spec.dataSource", "spec.claimRef")


class _ObjectsOfStep(dict[Ref, Object | None]):
    """The objects that the current step has read."""


class OfPlatform(StepOnTalos):
    name_format = "{kind}:target/{object_kind}/{namespace}/{object}"
    on_rollback = OnRollback.NOTHING


class MakeNamespaceOfComponents(MakeNamespace):
    """Creates a namespace with the profile that its Pods need on K3s. Those that an operator starts count too."""

    kind = "platform-namespace"
    title = Title("Copy the platform")

    def _needs_privileged(self, context: Context) -> bool:
        specs = [pod["spec"] for pod in context.list("source", "Pod", self.namespace) if not ObjectMeta(pod).name.startswith("pm-")]
        for kind in BUILT_IN:
            specs += (pod_spec(kind, workload) for workload in context.list("source", kind, self.namespace))
        return self.namespace != "kube-system" and any(map(needs_privileged, specs))


class CopyOfTask(Step):
    """How each task copies an object: as K3s has it, unless Talos has one of its name. A repetition replaces a copy that only K3s has changed.

    The values of a chart can be secret, and end up in any kind. So the journal gets only a digest of the content.
    A derived step names the object, with the fields that the journal stores for its kind.
    """

    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch")
    on_rollback = OnRollback.NOTHING

    @property
    @abstractmethod
    def key(self) -> ObjectKey:
        """The object, which has the same key on both clusters."""

    def ref(self, context: Context) -> Ref:
        return self.key.ref("target")

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """It reads each object once for an attempt, because a CRD can have a megabyte."""
        observed = context.get(ref)
        context.forget(_ObjectsOfStep)
        context.state(_ObjectsOfStep)[ref] = observed.object
        return observed

    def as_read(self, side: str, context: Context) -> Object | None:
        """The original or the copy."""
        ref = self.key.ref(side)
        read = context.state(_ObjectsOfStep)
        if ref not in read:
            read[ref] = context.get(ref).object
        return read[ref]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            if self.key.kind == "Service":
                require_free_node_ports(self.ref(context), context)
            return {MADE_BY_FIELD: context.key} if self.as_read("source", context) is not None else None
        records = context.once(read_records)  # a step needs only those of earlier runs
        lacks_its_record = self.key in records.unrecorded and value_at(observed.object, MADE_BY_FIELD)
        is_new = lacks_its_record or (self.key not in records.copies and is_still_to_copy(observed.object))
        return {MARK_FIELD: context.key} if is_new or drift_of_copy(self.key, records, context) is Drift.OUTDATED else {}

    def sent_only(self, context: Context) -> Fields:
        original = self.as_read("source", context)
        if original is None:
            return {}
        return {**self._content(original, context), **zone_of_schedule(self.key.kind, original, context.plan.source.timezone)}

    def _content(self, original: Object, context: Context) -> Fields:
        copy = self.as_read("target", context)
        if copy is not None and is_fixed(self.key, copy):
            return {}
        if rule_of(self.key.kind).clean or self.key.kind in (CLAIM, "PersistentVolume"):
            return self._cleaned(original, copy, context)
        withheld = requests_of(original, moves_at_once=context.plan.moves_at_once)
        withheld += [REPLICAS, *(_AUTHORITIES if _has_a_controller(original) else ())] if copy is not None else []
        withheld += ["data"] if original.get("type") == ACCOUNT_TOKEN else []  # Talos fills in a token of its own
        fields = self._metadata(original, context)
        annotations = [*fields.pop(COPY_ANNOTATIONS), *([LAST_APPLIED] if copy is None else [])]
        content = copy_of(self.key.ref("source"), context, annotations)
        fields |= {**content, "copy-content": {**content["copy-content"], "without": withheld}}
        if copy is None:
            return {"apiVersion": original["apiVersion"], **fields}
        removed = (path for path in removed_fields(copy, original) if path not in withheld)
        return {**fields, **dict.fromkeys(removed), **_with_own_authorities(original, copy)}

    def _metadata(self, original: Object, context: Context) -> dict[str, Any]:
        """The labels, and the names of the annotations."""
        if self.key.kind == "Secret":
            mirrored = writers.original_of(original)
            has_original = mirrored is None or context.exists(mirrored.ref("target"))
            return {COPY_ANNOTATIONS: [], **writers.metadata_of_a_copy(original, has_original=has_original)}
        carried = carried_metadata(original)
        annotations = [split_path(path)[-1] for path in carried if path.startswith(ANNOTATIONS)]
        return {path: value for path, value in carried.items() if not path.startswith(ANNOTATIONS)} | {COPY_ANNOTATIONS: annotations}

    def _cleaned(self, original: Object, copy: Object | None, context: Context) -> Fields:
        """The content of a kind that holds no secret, and to which its cluster adds fields."""
        content = cleaned(self.key.kind, original)
        volume = value_at(original, "spec.volumeName")
        dropped = dict.fromkeys(path for path in cleaned(self.key.kind, copy) if not path.startswith("metadata.")) if copy is not None else {}
        if self.key.kind == "Service":
            if context.plan.moves_at_once and (addresses := value_at(original, "spec.externalIPs")):
                content["spec.externalIPs"] = addresses
            content = dict(with_cluster_ip(self.ref(context), with_node_ports(self.ref(context), content, context), context))
        elif self.key.kind == "PersistentVolume" or (self.key.kind == CLAIM and not _is_on_talos("PersistentVolume", volume, context)):
            content = {path: value for path, value in content.items() if not path.startswith(_BINDING)}
            if self.key.kind == CLAIM and not _is_on_talos("StorageClass", value_at(original, "spec.storageClassName"), context):
                content.pop("spec.storageClassName", None)
        return {path: None for path in dropped if path not in content and not any(other.startswith(path) for other in content)} | content

    def fix_for(self, refusal: SendRefused) -> Fixes:
        return fix_for_node_port(refusal) or fix_for_cluster_ip(refusal)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("Talos has it already" if change.after is not None else "K3s no longer has it")
        original = self.as_read("source", context)
        copy = context.get(change.ref).object
        if original is None or copy is None:
            return super().verify(change, context)
        return with_record(ok(), self.key, original, copy, context)


class CopyAsItRuns(OfPlatform, CopyOfTask):
    """Copies an object of the platform."""

    kind = COPY_STEP
    title = Title("Copy the platform")
    retry = Retry.RENEWED

    def fix_for(self, refusal: SendRefused) -> Fixes:
        other = f"correct it on K3s, create this object on Talos yourself, or add {self.key.as_in_plans} to `leave-behind.objects`"
        return super().fix_for(refusal) or other


class ReturnFieldsOfDefinition(ReturnFields):
    """Gives a copied CRD the field managers that it has on K3s, without a dry run, in which the API server would validate its schema once more."""

    kind = "platform-definition-fields"

    def _obstacle(self, context: Context) -> str:
        return ""


def _is_on_talos(kind: str, name: str | None, context: Context) -> bool:
    """Whether Talos has the PV or the StorageClass that a PVC names."""
    return bool(name and context.exists(Ref("target", kind, "", name)))


def _has_a_controller(original: Object) -> bool:
    """Whether a field manager has written the CA of a webhook without its endpoint. A chart that generates the CA writes both."""
    written = ({path[-1] for path in paths_in(entry.get("fieldsV1") or {})} for entry in original["metadata"].get("managedFields") or ())
    return any("f:caBundle" in fields and fields.isdisjoint(("f:url", "f:service", "f:namespace")) for fields in written)


def _with_own_authorities(original: Object, copy: Object) -> Fields:
    """A patch replaces the list of webhooks as a whole."""
    if not original.get("webhooks") or not _has_a_controller(original):
        return {}
    of_talos = {webhook["name"]: value_at(webhook, "clientConfig.caBundle") for webhook in copy.get("webhooks") or ()}
    own = of_talos.get(original["webhooks"][0]["name"])
    webhooks = []
    for webhook in original["webhooks"]:
        authority = of_talos.get(webhook["name"], own)
        webhooks.append({**webhook, "clientConfig": {**webhook["clientConfig"], **({"caBundle": authority} if authority else {})}})
    return {"webhooks": webhooks}


# ---- waiting ----


class AwaitPods(OfPlatform, WithoutChange):
    """Waits until a copied workload has a ready Pod of its newest revision. Talos can have fewer nodes than its replicas need."""

    kind = "platform-pods"
    title = Title("Wait for the platform")
    timeout = 900.0

    def verify(self, change: Change, context: Context) -> CheckResult:
        original, copy = (context.get(self.key.ref(side)).object for side in ("source", "target"))
        name = f"{short_kind(self.key)}/{self.namespace}/{self.object}"
        if copy is None or _runs(copy):
            return ok("it runs")
        if original is None or not _runs(original):
            return ok("it does not run on K3s either")
        spec = pod_spec(self.object_kind, copy)
        if not any(_may_run_on(spec, node) for node in context.list("target", "Node")):
            return warn(f"{name} starts when Talos has a node that it selects")
        pods = context.pods(change.ref)
        why, looks = explain(context, change.ref, pods)
        subject = subject_of_the_platform(context.plan)
        if cannot_start(pods) or accepts(context.plan, Finding(subject, "unhealthy", name)):
            return report(context, "unhealthy", [name], f"{name} runs on K3s, and does not start on Talos: {why}", looks, subject=subject)
        what = f"{name} has no ready Pod yet{f': {why}' if why else ''}"
        fix = report(context, "unhealthy", [name], what, looks, subject=subject).fixes
        return not_yet(what, Ref("target", self.object_kind, self.namespace, ""), "its Pods", retry_after=2.0).changed(fix=fix)

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        return log_excerpts(context, change.ref, context.pods(change.ref))


def _may_run_on(spec: Object, node: Object) -> bool:
    return spec.get("nodeName") in (None, "", ObjectMeta(node).name) and is_selected({"spec": spec}, node)


def _runs(workload: Object) -> bool:
    """More Pods have to be ready than there are old ones."""
    status = workload.get("status") or {}
    fields = ("replicas", "updatedReplicas", "readyReplicas")
    if workload["kind"] == "DaemonSet":
        fields = ("desiredNumberScheduled", "updatedNumberScheduled", "numberReady")
    total, updated, ready = (status.get(field, 0) for field in fields)
    is_observed = status.get("observedGeneration", 0) >= workload["metadata"].get("generation", 0)
    is_on_demand = value_at(workload, "spec.updateStrategy.type") == "OnDelete"
    return bool(is_observed and ready > (0 if is_on_demand else total - updated))


class AwaitWebhooks(OfPlatform, WithoutChange):
    """Waits until the webhooks for a copied object answer. Their Pods are ready a moment before their certificates are trusted."""

    kind = "platform-webhooks"
    title = Title("Wait for the platform")
    timeout = 180.0

    def verify(self, change: Change, context: Context) -> CheckResult:
        try:
            kube_of(context, "target").refusal_of_patch(change.ref, {}, needs_webhooks=True)  # a refusal is an answer too
        except Unreachable as error:
            if not error.fails_alone:
                raise
            return not_yet(f"a webhook for {short_kind(self.key)} does not answer yet: {error.why}", None, "the webhook", retry_after=1.0)
        return ok("its webhooks answer")
