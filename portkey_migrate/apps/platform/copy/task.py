"""The objects of `copy-platform` and of `copy-helm-releases`, and the order in which Talos gets them.

Custom resources come before the workloads, because a Pod can need the Secret of a SealedSecret. Webhooks come last, because they refuse each
request until their Pods run. Nothing is waited for before that. An operator finds its Secrets and the `status` of its resources when it starts.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from portkey_migrate.apps.copies.platform_records import Drift, Records, drift_of_copy, read_records
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.operator_state import compare_state
from portkey_migrate.apps.objects.ownership import ReturnFields
from portkey_migrate.apps.operators.steps import carry_again, with_state
from portkey_migrate.apps.platform.copy.operator_state import operator_state_of
from portkey_migrate.apps.platform.copy.pod_webhooks import AwaitPodWebhooks
from portkey_migrate.apps.platform.copy.steps import AwaitPods, AwaitWebhooks, CopyAsItRuns, MakeNamespaceOfComponents, ReturnFieldsOfDefinition
from portkey_migrate.apps.platform.custom_dns import COREFILE, AddCustomDns, RestartCoreDns, edits_of, has_own_dns, lacking
from portkey_migrate.apps.secrets.steps import KeepValues
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.cluster.workloads import BUILT_IN, OWNERS
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.items import Check, Item, Recipe
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.tasks import COPY_HELM_RELEASES, COPY_PLATFORM, CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.inspection.assignment.api_calls import WEBHOOK_CONFIGURATIONS
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectMeta, is_custom, read_cluster
from portkey_migrate.inspection.assignment.reading import require_all_kinds
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.object_rules import is_still_to_copy
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS, DEFINITION, Fates
from portkey_migrate.inspection.platform.origins import is_helm_revision
from portkey_migrate.inspection.platform.planned_copy import read_fates
from portkey_migrate.systems.kube import kube_of

_CUSTOM, _BUILT_IN = "custom resources", "other kinds of Kubernetes"
_ADMISSION = tuple(
    f"{verb}{part}" for part in ("AdmissionPolicy", "AdmissionPolicyBinding", "WebhookConfiguration") for verb in ("Mutating", "Validating")
)
#: Their deployers get their fields back before a workload is copied. After that, a webhook can be down that is asked about them.
_PLAIN = (DEFINITION, "PriorityClass", "ServiceAccount", "ClusterRole", "Role", "ClusterRoleBinding", "RoleBinding", "Secret", "ConfigMap")
#: A route comes after what protects it.
_ORDER = (*_PLAIN, "StorageClass", "PersistentVolume", CLAIM, "Service", _BUILT_IN, _CUSTOM, *ROUTE_KINDS, *BUILT_IN, *_ADMISSION, "APIService")


def objects_of_task(context: Context) -> CopiedObjects:
    """All objects for the first run, and for a repetition those that K3s has added or changed."""
    require_all_kinds(context)
    fates = read_fates(context)
    keys = _without_overtaken_revisions(fates.to_copy, fates, context) | ({COREFILE} if _adds_dns(fates) else set())
    if context.migration.reached(context.subject, "done"):
        records = read_records(context)
        keys = pending_objects(fates, records, context).union(keys & {*records.unreturned, *records.unrecorded})
        keys |= {COREFILE} if CUSTOM_DNS in keys else set()
    later = {*_with_generated_values(keys, fates), *_converted_by_webhooks(keys, context)}
    return CopiedObjects(_in_order(keys - later), later=_in_order(later), operator_state=operator_state_of(keys, context))


def pending_objects(fates: Fates, records: Records, context: Context) -> set[ObjectKey]:
    """What a repetition would bring."""
    new = fates.to_copy.difference(records.copies)
    on_talos = read_cluster(context, "target") if new else None
    missing = {key for key in new if on_talos is not None and is_still_to_copy(on_talos.get(key)) and key.kind not in (*on_talos.unread, "Endpoints")}
    drifts = drifts_of(fates, records, context)
    outdated = {key for key, drift in drifts.items() if drift is Drift.OUTDATED}
    return _without_overtaken_revisions(missing | outdated, fates, context) | ({COREFILE} if _has_new_dns_edits(fates, context) else set())


def unfinished_copies(fates: Fates, records: Records, context: Context) -> Iterator[ObjectKey]:
    """The copies whose deployers still have to get their fields back. A repetition that fails leaves the task done."""
    for key in sorted(fates.to_copy & {*records.unreturned, *records.unrecorded}):
        step = ReturnFields("target", *key)
        if not step.first_change(step.observe(step.ref(context), context, attempted=False), context).is_noop:
            yield key


def _has_new_dns_edits(fates: Fates, context: Context) -> bool:
    on_k3s = fates.assignment.objects.get(COREFILE)
    if not (has_own_dns(on_k3s) and _adds_dns(fates)):
        return False
    return any(lacking(edits_of(on_k3s), value_at(context.get(COREFILE.ref("target")).object, "data.Corefile") or ""))


def _without_overtaken_revisions(keys: set[ObjectKey], fates: Fates, context: Context) -> set[ObjectKey]:
    """A Helm release that was installed or upgraded on Talos has its own history there, in which a revision of K3s would count as deployed."""
    objects = fates.assignment.objects
    revisions = [key for key in keys if key in objects and is_helm_revision(objects[key])]
    if not revisions or not context.has_target:
        return keys
    on_talos = [ObjectMeta(manifest) for manifest in read_cluster(context, "target").list("Secret") if is_helm_revision(manifest)]
    taken = {_release_name(revision) for revision in on_talos if MADE_BY not in revision.annotations}
    return keys.difference(key for key in revisions if _release_name(ObjectMeta(objects[key])) in taken)


def drifts_of(fates: Fates, records: Records, context: Context) -> dict[ObjectKey, Drift]:
    """Only the objects that have a new version on K3s are read."""
    objects = fates.assignment.objects
    changed = (key for key, then in records.copies.items() if key in objects and objects[key]["metadata"].get("resourceVersion") != then.version)
    return {key: drift_of_copy(key, records, context) for key in changed if key in fates.to_copy}


def _adds_dns(fates: Fates) -> bool:
    """Another task can have `coredns-custom`, to add it later."""
    is_left_to_others = CUSTOM_DNS in fates.assignment.objects and CUSTOM_DNS not in fates.to_copy and fates.of(CUSTOM_DNS).way == "copied"
    return not is_left_to_others and (CUSTOM_DNS in fates.to_copy or has_own_dns(fates.assignment.objects.get(COREFILE)))


def _with_generated_values(keys: Collection[ObjectKey], fates: Fates) -> Iterator[ObjectKey]:
    """The workloads with a Secret for which External Secrets generates new values on Talos. They start when it has those of K3s again."""
    assignment = fates.assignment
    secrets = {key for key in keys if key.kind == "Secret" and writers.values_of(assignment.objects[key], assignment.index) is writers.Values.KEPT}
    yield from (key for key in keys if key.kind in BUILT_IN and not secrets.isdisjoint(assignment.companions_of(key)))


def _converted_by_webhooks(keys: Collection[ObjectKey], context: Context) -> Iterator[ObjectKey]:
    """The custom resources that Talos can store only when the webhook of their CRD runs."""
    catalog = kube_of(context, "source").catalog
    for kind, of_kind in grouped((key.kind, key) for key in keys if is_custom(key)).items():
        served = catalog.described(kind)
        spec = value_at(context.get(ObjectKey(DEFINITION, "", f"{served.resource}.{served.group}").ref("source")).object, "spec") or {}
        stored = [version["name"] for version in spec.get("versions") or () if version.get("storage")]
        if value_at(spec, "conversion.strategy") == "Webhook" and served.api_version.partition("/")[2] not in stored:
            yield from of_kind


def _in_order(keys: Iterable[ObjectKey]) -> tuple[str, ...]:
    def place(key: ObjectKey) -> int:
        return _ORDER.index(key.kind if key.kind in _ORDER else _CUSTOM if is_custom(key) else _BUILT_IN)

    return tuple(map(str, sorted(keys, key=lambda key: (place(key), key))))


_CHECKS = [Check(id_, runs_ahead=True) for id_ in ("platform-policies-fit-talos", "no-k3s-credential-is-stored", "platform-can-be-copied")]


def _forward(task: Task, found: CopiedObjects | None) -> Recipe:
    if found is None:  # to read the recipe without asking a cluster. The task needs an administrator, so the printed roles get nothing for it
        return {"done": [*_CHECKS]}
    first, later = ([key for key in map(ObjectKey.parse, names) if key != COREFILE] for names in (found.objects, found.later))
    keys = [*first, *later]
    with_pods = {key.namespace for key in keys if key.kind in BUILT_IN}
    namespaces = sorted({key.namespace for key in keys} - {""})
    with_generators = {key.namespace for key in keys if key.kind == writers.EXTERNAL_SECRET}
    state = found.operator_state
    # An object whose fields are not returned yet is taken up again by the next run.
    returned_early = [key for key in first if key.kind in (*_PLAIN, "Service") and str(key) not in state.settings]
    returned_late = [*(ObjectKey("Namespace", "", name) for name in namespaces), *(key for key in keys if key not in returned_early)]
    workloads = next((n for n, key in enumerate(first) if key.kind in (*BUILT_IN, *_ADMISSION, "APIService")), len(first))
    copies: list[Item] = [
        *(CopyAsItRuns(*key) for key in first[:workloads]),
        *((ReturnFieldsOfDefinition if key.kind == DEFINITION else ReturnFields)("target", *key) for key in returned_early),
        *(CopyAsItRuns(*key) for key in first[workloads:]),
        *_waits(first),
        *(KeepValues(key.namespace, key.name) for key in first if key.kind == "Secret" and key.namespace in with_generators),
        *(CopyAsItRuns(*key) for key in later),
    ]
    return {
        "done": [
            *_CHECKS,
            *((MakeNamespaceOfComponents if name in with_pods else MakeNamespace)(name) for name in namespaces),
            *with_state(copies, state),
            *_waits(later),
            *carry_again(state),
            *compare_state(state),
            *(ReturnFields("target", *key) for key in returned_late),
            *([AddCustomDns(), RestartCoreDns()] if str(COREFILE) in found.objects else []),
        ]
    }


def _waits(keys: Sequence[ObjectKey]) -> list[Item]:
    """For each workload, for the webhooks for Pods, and for the webhooks of one object of each API group."""
    examples = {group_and_kind(key.kind)[0]: key for key in keys if is_custom(key) or key.kind == "Ingress"}
    return [
        *(AwaitPods(*key) for key in keys if key.kind in OWNERS),
        *(AwaitPodWebhooks(*key) for key in keys if key.kind in WEBHOOK_CONFIGURATIONS),
        *(AwaitWebhooks(*key) for key in examples.values()),
    ]


COPY_PLATFORM_TASK = Method(
    COPY_PLATFORM,
    _forward,
    nothing_to_undo,
    words={
        "moves": "copies the components of K3s with their settings, and waits for their Pods",
        "back": "the copies stay",
        "stays": "the copies stay on Talos, because an app there can need them",
    },
    kind="task",
    expiry_checks=("platform-copy-is-current",),
    follows_k3s=True,
)


# ---- the releases that also have an app ----


def revisions_of_task(context: Context) -> CopiedObjects:
    fates = read_fates(context)
    keys = _without_overtaken_revisions(fates.later_revisions, fates, context)
    for release in {fates.assignment.deployers.release_of(key) for key in keys}:
        for app in (app for key in fates.deployed_by(release) for app in fates.assignment.places[key].apps):
            if not (context.migration.reached(f"app/{app}", "committed") or context.migration.reached(f"app/{app}", "forgotten")):
                raise Blocked(f"{app} is not committed, so a `helm upgrade` would start it on both clusters", hint=f"migrate advance app {app}")
    return CopiedObjects(_in_order(keys))


def _release_name(revision: ObjectMeta) -> tuple[str, str]:
    return revision.namespace, revision.labels.get("name", "")


def _copy_revisions(task: Task, found: CopiedObjects | None) -> Recipe:
    keys = [*map(ObjectKey.parse, found.objects if found is not None else ["Secret/a/b"])]
    return {"done": [*(CopyAsItRuns(*key) for key in keys), *(ReturnFields("target", *key) for key in keys)]}


COPY_HELM_RELEASES_TASK = Method(
    COPY_HELM_RELEASES,
    _copy_revisions,
    nothing_to_undo,
    words={"moves": "copies the Helm revisions of the releases that `copy-platform` has copied in part", "back": "the copies stay", "data": "none"},
    kind="task",
)
