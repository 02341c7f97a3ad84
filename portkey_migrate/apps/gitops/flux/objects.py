"""Reads the objects of Flux: what they have applied, what they need, and whether they are ready."""

from collections.abc import Iterable, Iterator

from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, kind_name
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.deployers import kustomization_contents
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.systems.kube.clients import FLUX_CLI

KUSTOMIZATION, RELEASE = "Kustomization", "HelmRelease"
SUSPEND = "spec.suspend"
_SOURCE_GROUP = "source.toolkit.fluxcd.io"
_SECRETS = ("decryption.secretRef", "secretRef", "certSecretRef", "proxySecretRef", "verify.secretRef", "chart.spec.verify.secretRef")
#: In the message of a failure that ends by itself (facts/flux#results).
_PASSING = ("retrying in", "is not ready", "is not up to date")
_LONGEST_MESSAGE = 600


def applied_by(kustomization: Object) -> list[ObjectKey]:
    contents = ((*kind.partition(".")[::2], namespace, name) for kind, namespace, name in kustomization_contents(kustomization))
    return [ObjectKey(kind_name(group, kind), namespace, name) for kind, group, namespace, name in contents]


def is_source(key: ObjectKey) -> bool:
    return group_and_kind(key.kind)[0] == _SOURCE_GROUP


def source_of(deployer: Object) -> ObjectKey | None:
    source = value_at(deployer, "spec.sourceRef") or value_at(deployer, "spec.chart.spec.sourceRef") or value_at(deployer, "spec.chartRef")
    if not source:
        return None
    return ObjectKey(kind_name(_SOURCE_GROUP, source["kind"]), source.get("namespace") or ObjectMeta(deployer).namespace, source["name"])


def variables_of(kustomization: Object) -> list[ObjectKey]:
    """The ConfigMaps and Secrets from which a Kustomization takes its variables."""
    sources = value_at(kustomization, "spec.postBuild.substituteFrom") or ()
    return [ObjectKey(source["kind"], ObjectMeta(kustomization).namespace, source["name"]) for source in sources]


def named_by(manifest: Object) -> Iterator[ObjectKey]:
    """The objects without which a Kustomization, a HelmRelease or a source does not work."""
    namespace, spec = ObjectMeta(manifest).namespace, manifest.get("spec") or {}
    yield from filter(None, [source_of(manifest)])
    yield from variables_of(manifest)
    yield from (ObjectKey(values["kind"], namespace, values["name"]) for values in spec.get("valuesFrom") or ())
    yield from (ObjectKey("GitRepository", namespace, part["repository"]["name"]) for part in spec.get("include") or ())
    yield from (ObjectKey("Secret", namespace, name) for field in _SECRETS if (name := value_at(spec, f"{field}.name")))
    accounts = (spec.get("serviceAccountName"), value_at(spec, "decryption.serviceAccountName"))
    yield from (ObjectKey("ServiceAccount", namespace, name) for name in accounts if name)


def needs_of(deployers: Iterable[ObjectKey], assignment: Assignment) -> list[ObjectKey]:
    """What objects of Flux need of K3s, also through others, and the namespaces of all these. Each comes after what it needs."""
    found: dict[ObjectKey, None] = {}
    seen = set[ObjectKey]()

    def visit(key: ObjectKey) -> None:
        manifest = assignment.objects.get(key)
        if manifest is None or key in seen or "kubernetes.io/bootstrapping" in ObjectMeta(manifest).labels:
            return
        seen.add(key)
        visit(ObjectKey("Namespace", "", key.namespace))
        is_deployer, is_about_rights = key.kind in (KUSTOMIZATION, RELEASE), key.kind == "ServiceAccount" or key.kind.endswith("RoleBinding")
        for other in named_by(manifest) if is_deployer or is_source(key) else sorted(assignment.companions_of(key)) if is_about_rights else ():
            visit(other)
        if not is_deployer:
            found[key] = None

    for deployer in deployers:
        visit(deployer)
    return list(found)


def progress_of(context: Context, manifest: Object, outdated: Iterable[str] = ()) -> CheckResult:
    """Whether Flux on Talos has reconciled the current generation of an object. A failure blocks at once, with Flux' own words."""
    key, ready = ObjectKey.of(manifest), condition_of(manifest, "Ready")
    kind, watch = key.kind.partition(".")[0], Ref("target", key.kind, key.namespace, "")
    # Only a success changes the generation in `status`. It is written together with the inventory, a moment after the condition.
    generations = (value_at(manifest, "status.observedGeneration"), ready.get("observedGeneration"))
    observed = next((number for number in (generations if ready.get("status") == "True" else generations[::-1]) if number is not None), None)
    is_current = observed == value_at(manifest, "metadata.generation")
    message = hide(" ".join(str(ready.get("message", "")).split()))[:_LONGEST_MESSAGE] if is_current else ""
    if is_current and ready.get("status") == "True":
        return ok(message or "is ready", cluster="target")
    if is_current and ready.get("status") == "False" and not any(words in message for words in (*_PASSING, *outdated)):
        subject = ["source", kind.removesuffix("Repository").replace("HelmChart", "chart").lower()] if is_source(key) else [kind.lower()]
        fix = Fix("correct that, and then on Talos", FLUX_CLI.line(context, "target", key.namespace, "reconcile", *subject, key.name))
        return block(f"Flux reports for {kind} {key.name}: {message}", fix, cluster="target")
    return not_yet(f"{kind} {key.name}: {message or 'Flux has not answered yet'}", watch, "Flux to apply it", cluster="target").normal_for(60)
