"""Sends the objects and Pods that Talos will get to the API server of K3s, as dry runs (facts/kubernetes#dry-runs)."""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.each_app import of_each_app
from portkey_migrate.apps.objects.choice import copy_objects
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.workloads.admission import reason_of, running_spec, starting_members
from portkey_migrate.apps.workloads.pod_remedies import admit_pod
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN, workload_kind
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, Fixes
from portkey_migrate.core.model import Change, Fields, Member, Observation, Ref, escape_key, unflatten, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, skip, warn, worst_of
from portkey_migrate.core.steps import Sharing, Step, inventory_of
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.talos.documents import documents_of

_BASELINE = Ref("source", "Namespace", "", "pm-pod-security")
_PROFILE = f"metadata.labels.{escape_key(ENFORCE)}"
#: The namespace for the dry runs has no account of the app, and no Pod is created with a debugging container.
_NOT_SENT = ("serviceAccountName", "serviceAccount", "ephemeralContainers")
_CASE = "test_day_before.py::test_each_refusal_ends_with_its_remedy"
_APPLY_ROLES = "apply the roles that `migrate roles` prints"


def _unproven(context: Context, object_: str, what: str, fix: Fixes = "") -> CheckResult:
    """Talos itself answers only when all apps are down."""
    return report(context, "dry-run", [object_], what, fix, cluster="source")


# ---- objects ----


@check(real_case=_CASE, reads=("source",), sources="facts/kubernetes#dry-runs", probes=True)
@of_each_app
def copies_are_valid(context: Context) -> CheckResult:
    """In an all-at-once migration: in a dry run, K3s accepts each object as Talos will get it."""
    steps = [step for step in copy_objects(inventory_of(context)) if isinstance(step, CopyObject)]
    rules = context.remembered("our rules on K3s", kube_of(context, "source").rules)
    problems = (_problem_of_copy(context, step, rules) for step in steps)
    return worst_of(filter(None, problems), ok("K3s accepts each copy in a dry run", cluster="source"))


def _problem_of_copy(context: Context, step: CopyObject, rules: Sequence[Object]) -> CheckResult | None:
    """A copy keeps its name, because the server looks for an existing object last. A webhook would refuse a second Ingress for one host."""
    kube = kube_of(context, "source")
    ref = Ref("source", step.object_kind, step.namespace, step.object)
    name = "/".join(filter(None, (ref.kind, ref.namespace, ref.name)))
    if not kube.can_i(verb="create", kind=ref.kind, namespace=ref.namespace, rules=rules)["allowed"]:
        return _unproven(context, ref.kind, f"no {ref.kind} was tried, because `migrate` may not create one on K3s", _APPLY_ROLES)
    content = step.content(context)
    try:
        refusal = kube.refusal_of(ref, content)
    except Unreachable as error:
        if not error.fails_alone:
            kube.require_answer()  # else it is not only a webhook that hangs
        return _unproven(context, name, f"{name} was not tried: {error.why}", "see whether an admission webhook on K3s is down")
    if not refusal or "exceeded quota: " in refusal:  # quotas are checked last, and count the original too
        return None
    if "admission webhook" in refusal or "ValidatingAdmissionPolicy" in refusal:
        return _unproven(context, name, f"a policy on K3s refuses {name}: {refusal}", "if Talos gets that policy too, correct the object")
    edit = [*(["-n", ref.namespace] if ref.namespace else []), "edit", ref.kind.lower(), ref.name]
    fix = [
        Fix("correct it on K3s, and also in Git if that has it:"),
        *kubectl_lines(context, "source", edit),
        FileEdit(f"or add it to `leave-behind` of {context.subject} in phases/apps.yaml"),
    ]
    return block(f"Talos would refuse the copy of {name}: {refusal}", fix, cluster="source")


# ---- Pods ----


class MakeBaselineNamespace(Step):
    """Gives K3s an empty namespace with the Pod Security that Talos has by default."""

    kind = "baseline-namespace"
    name_format = "{kind}:source"
    sharing = Sharing.WITH_APPS
    verbs = ("get", "create", "delete")

    def ref(self, context: Context) -> Ref:
        return _BASELINE

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is not None:
            return {}
        return {_PROFILE: "baseline", MADE_BY_FIELD: context.key}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Kubernetes keeps a deleted namespace while any of its APIs is down, which must not hold up a rollback."""
        return ok() if change.after is None and context.get(change.ref).deleting else super().verify(change, context)


@check(real_case=_CASE, when="moving", reads=("source",), sources="facts/talos#pod-security")
@of_each_app
def pods_pass_pod_security(context: Context) -> CheckResult:
    """In an all-at-once migration: in a dry run, K3s admits each Pod under the Pod Security that its namespace will have on Talos."""
    inventory = inventory_of(context)
    if inventory.installed:
        return skip("Talos has its own definition of the app", cluster="source")
    results: list[CheckResult] = []
    for member in inventory.members:
        if namespace := _namespace_like_talos(context, member.namespace):
            results += (_admission(context, member, pod, namespace) for pod in _pods(context, member))
    return worst_of(results, skip("Talos will admit any Pod in the namespaces of the app", cluster="source"))


def _namespace_like_talos(context: Context, namespace: str) -> str:
    """The namespace of K3s that has the profile which this one will have on Talos. "": Talos will refuse no Pod."""
    profile = MakeNamespace(namespace).desired(Observation(None), context).get(_PROFILE)
    if profile == "privileged" or namespace == "kube-system":
        return ""
    return namespace if profile else _BASELINE.name


def _pods(context: Context, member: Member) -> Iterator[Object]:
    """An operator will create the Pods that it has now."""
    if member.kind not in BUILT_IN:
        yield from context.pods(member.ref("source"))
    elif member in starting_members(inventory_of(context)):
        copy = unflatten(CopyObject(member.kind, member.namespace, member.name).content(context))
        yield {**value_at(copy, workload_kind(member.kind).template), "spec": running_spec(member, copy)}


def _admission(context: Context, member: Member, pod: Object, namespace: str) -> CheckResult:
    name = f"the Pod of {member.kind} {member.name}"
    if namespace == _BASELINE.name and not context.exists(_BASELINE):
        # An earlier release has prepared the apps.
        return warn(f"the Pods were not tried, because no preparation of an app has created the namespace {namespace}", cluster="source")
    metadata = {"annotations": {**(value_at(pod, "metadata.annotations") or {}), MADE_BY: "dry-run"}}
    spec = {field: value for field, value in pod["spec"].items() if field not in _NOT_SENT}
    refusal = reason_of(kube_of(context, "source").dry_run_pod(namespace=namespace, metadata=metadata, spec=spec))
    if not refusal or "exceeded quota: " in refusal:
        return ok("the Pods pass Talos' Pod Security in a dry run", cluster="source")
    if 'serviceaccount "default" not found' in refusal:
        return not_yet(f"namespace {namespace} has no ServiceAccount yet", cluster="source")
    if "violates PodSecurity" not in refusal:
        return _unproven(context, member.label, f"{name} was not tried under Pod Security: {refusal}")
    fix = admit_pod(context, "source", member.namespace, refusal)
    if namespace == _BASELINE.name and _has_own_default(context):
        return _unproven(context, member.label, f"unless your patches allow it, Talos would refuse {name}: {refusal}", fix)
    return block(f"Talos would refuse {name}: {refusal}", fix, cluster="source")


def _has_own_default(context: Context) -> bool:
    """Whether the owner's configuration of Talos says anything about admission."""
    documents = str([documents_of(node, context.plan) for node in context.plan.nodes.values()])
    return "PodSecurity" in documents or "admissionControl" in documents
