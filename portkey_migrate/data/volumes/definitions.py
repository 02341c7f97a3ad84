"""Compares each copied claim with its definition in Git or in a chart, as the claim on K3s shows it.

Most fields of a claim cannot change, so a deployer that finds a difference fails for ever, or deletes the claim.
"""

import json
from collections.abc import Iterator
from contextlib import suppress

from portkey_migrate.apps.gitops.argocd.ignoring import further_rule, lines_to_ignore
from portkey_migrate.apps.gitops.flux.objects import RELEASE
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.names import ARGOCD, FLUX, is_default_class
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import AppInventory, Fields, Observation, Ref, Volume, escape_key, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.data.volumes.claims import CLAIM, CLASS, NOT_COPIED, spec_of_copy
from portkey_migrate.data.volumes.fs_group import changes_of_group
from portkey_migrate.data.volumes.retention import ProtectCopy, RetainCopy
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.platform.shared_deployers import resource_name
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.quantities import value_of

RECONCILE = "kustomize.toolkit.fluxcd.io/reconcile"
#: With this annotation on either claim, the operator says that no definition on Talos differs from the copy.
ACCEPTED = "portkey-migrate.io/definition-fits"
_SIZE = "resources.requests.storage"
_BINDERS = ("k3s", "kube-controller-manager")  # as managers of fields
_CASE = "test_claims_in_git.py::test_no_controller_destroys_a_copied_claim"


def differences(original: Object, copy: Object, context: Context) -> list[str]:
    """The fields of `spec` that the definition of a claim states, and in which its copy differs."""
    fields = [field for field in (CLASS, *NOT_COPIED, "accessModes", "volumeMode") if original["spec"].get(field) not in (None, copy.get(field))]
    is_resized = value_of(value_at(original["spec"], _SIZE)) != value_of(value_at(copy, _SIZE))
    return [*(field for field in fields if _is_stated(field, original, context)), *([_SIZE] if is_resized else [])]


def _is_stated(field: str, claim: Object, context: Context) -> bool:
    """Kubernetes adds the default class and the volume itself. A claim that was restored from a backup has no managers that would show it."""
    entries = (entry for entry in value_at(claim, "metadata.managedFields") or () if entry.get("manager") not in _BINDERS)
    stated = {name.removeprefix("f:") for entry in entries for name in value_at(entry, "fieldsV1.f:spec") or ()}
    if field == "volumeName":
        return field in stated or "pv.kubernetes.io/bound-by-controller" not in ObjectMeta(claim).annotations
    if field == CLASS and not stated:
        return not any(is_default_class(found) and ObjectMeta(found).name == claim["spec"][CLASS] for found in context.list("source", "StorageClass"))
    return field != CLASS or field in stated


class KeepFromFlux(ProtectCopy):
    """Tells Flux on Talos to leave a claim alone that differs from Git."""

    kind = "keep-from-flux"
    name_format = "{kind}:target/{namespace}/{claim}"
    patched_kind = CLAIM

    def ref(self, context: Context) -> Ref:
        return Ref("target", CLAIM, self.namespace, self.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        original, copy = context.get(Ref("source", CLAIM, self.namespace, self.claim)).object, observed.object
        if copy is None or (ObjectMeta(copy).labels.get(RECONCILE) or ObjectMeta(copy).annotations.get(RECONCILE)) == "disabled":
            return {}
        may_differ = original is None or (deployer_of(original) and differences(original, copy["spec"], context))
        return {f"metadata.annotations.{escape_key(RECONCILE)}": "disabled"} if may_differ else {}

    def command(self, context: Context) -> str:
        """The command with which the operator can make the change. It is empty if nothing has to change."""
        patch = unflatten(self.desired(context.get(self.ref(context)), context))
        words = ["patch", CLAIM.lower(), self.claim, "--type=merge", "-p", json.dumps(patch)]
        return KUBECTL.line(context, "target", self.namespace, *words) if patch else ""


@check(
    data=("copied",),
    real_case=_CASE,
    needs_target=False,
    sources="facts/kubernetes#fields-that-cannot-change, facts/flux#drift",
    settled_by=("commit",),
)
def claims_fit_their_definitions(context: Context) -> CheckResult:
    """The copy of each PVC will be as Git or its chart defines it, or GitOps will leave it alone. No `fsGroup` changes its files."""
    results = [result for volume in inventory_of(context).copied for result in changes_of_group(context, volume)]
    advised: set[str] = set()
    for volume in _defined_volumes(inventory_of(context)):
        original = context.get(Ref("source", CLAIM, volume.namespace, volume.claim)).object
        if original is None or not (fields := differences(original, spec_of_copy(original, volume, context), context)):
            continue
        if deployer_of(original) and context.uses("target", FLUX):
            results.append(warn(f"Flux will not update PVC {volume.namespace}/{volume.claim} on Talos: it differs from Git in {listed(fields)}"))
        results += _refusals(original, fields, "source", context, advised)
    worst = worst_of(results, ok("no conflict between a PVC's copy and its deployer was found"))
    return worst.having(cluster="both")


@check(real_case=_CASE, sources="facts/kubernetes#fields-that-cannot-change, facts/flux#drift")
def gitops_keeps_the_claims(context: Context) -> CheckResult:
    """Each copied PVC on Talos has the volume that was filled, and GitOps would not replace it. Apps with the same deployer count too."""
    own = context.inventory
    others = (app for app in begun_apps(context) if own is None or {*app.deployed_by, *app.applications} & {*own.deployed_by, *own.applications})
    volumes = dict.fromkeys(volume for app in filter(None, (own, *others)) for volume in _defined_volumes(app))
    advised: set[str] = set()
    results = (result for volume in volumes for result in _dangers(volume, context, advised))
    return worst_of(results, ok("no reason was found for GitOps to replace a copied PVC")).having(cluster="target")


def _defined_volumes(inventory: AppInventory) -> list[Volume]:
    """An installed app has its own definition on Talos, and a folder of a node has no claim in Git."""
    return [volume for volume in inventory.copied if not volume.folder and not inventory.installed]


def _dangers(volume: Volume, context: Context, advised: set[str]) -> Iterator[CheckResult]:
    place, name = (volume.namespace, volume.claim), f"{volume.namespace}/{volume.claim}"
    copy, filled = context.get(Ref("target", CLAIM, *place)), RetainCopy(*place).recorded(context.changes)
    if ACCEPTED in (value_at(copy.object, "metadata.annotations") or ()) and not copy.deleting:
        return
    holder = filled.ref.name if filled is not None else value_at(copy.object, "spec.volumeName")
    if copy.deleting or (value_at(copy.object, "spec.volumeName") != holder and context.exists(Ref("target", "PersistentVolume", "", holder))):
        yield block(
            f"PVC {name} was deleted on Talos, and its data is in PV {holder}",
            'see "A PVC was deleted on Talos" in docs/reference/volumes.md',
        )
    if copy.object is None or (original := context.get(Ref("source", CLAIM, *place)).object) is None:
        return
    if context.uses("target", FLUX) and (command := KeepFromFlux(*place).command(context)):
        yield block(f"PVC {name} on Talos differs from Git, so Flux would fail or delete it", Fix(to_copy=command))
    if deployer_of(original, RELEASE) or _application_of(original, context):
        yield from _refusals(original, differences(original, copy.object["spec"], context), "target", context, advised)


def _refusals(original: Object, fields: list[str], side: str, context: Context, advised: set[str]) -> Iterator[CheckResult]:
    """No annotation keeps Helm or Argo CD from a claim. The advice never removes a field from Git, because it cannot change on K3s either.

    `advised` collects the deployers that have got lines. A key must not stand twice in one Application.
    """
    key, annotations = ObjectKey(CLAIM, ObjectMeta(original).namespace, ObjectMeta(original).name), ObjectMeta(original).annotations
    if application := _application_of(original, context):
        deployer, ignored = f"Application {ObjectMeta(application).name}", _ignored_by(application, key)
        fields = [field for field in fields if not any(f"{_pointer(field)}/".startswith(f"{pointer}/") for pointer in ignored)]
        rule = [f"- kind: {CLAIM}", f"  name: {key.name}", "  jsonPointers:", *(f"  - {_pointer(field)}" for field in fields)]
        lines = further_rule(rule) if deployer in advised else lines_to_ignore(application, rule)
        fix = [f"# commit to {deployer} for Talos:", *lines]
        fix += ["# or, if Git has a PVC for Talos that fits the copy:"]
    elif release := annotations.get("meta.helm.sh/release-name"):
        deployer = f"Helm release {release}"
        fix = ["# take the PVC out of the release. First protect it:", _annotate(key, side, "helm.sh/resource-policy=keep", context)]
        fix += ["# then name it in the values. Most charts have this key:", f"existingClaim: {key.name}"]
        fix += ["# then, or if the values on Talos will fit the copy:"]
    else:
        return
    if fields and ACCEPTED not in annotations:
        advised.add(deployer)
        if side == "source" and {*fields} <= {CLASS, _SIZE} and (storage_class := original["spec"].get(CLASS)):
            create = f"# create a StorageClass {storage_class} on Talos,"
            fix = [create, "# and give the volume no StorageClass or size in phases/apps.yaml, or", *fix]
        what = f"{deployer} could not apply PVC {key.namespace}/{key.name} on Talos: its copy differs in {listed(fields)}, which cannot change"
        yield block(what, file_lines(*fix, _annotate(key, side, f"{ACCEPTED}=true", context)))


def _application_of(claim: Object, context: Context) -> Object | None:
    """The Application that deploys a claim on Talos. That of K3s stands for it until it exists."""
    name = f"{CLAIM}/{ObjectMeta(claim).namespace}/{ObjectMeta(claim).name}"
    for side in (side for side in reversed(context.sides) if context.uses("target", ARGOCD) and context.uses(side, ARGOCD)):
        with suppress(NotServed):  # Argo CD is not installed yet
            for application in context.list(side, "Application", context.names(side).argocd_namespace):
                if name in map(resource_name, value_at(application, "status.resources") or ()):
                    return application
    return None


def _ignored_by(application: Object, claim: ObjectKey) -> list[str]:
    """The fields of a claim that a sync leaves as they are."""
    is_respected = "RespectIgnoreDifferences=true" in (value_at(application, "spec.syncPolicy.syncOptions") or ())
    rules = value_at(application, "spec.ignoreDifferences") or () if is_respected else ()
    own = (rule for rule in rules if all(rule.get(part) in (None, "", "*", value) for part, value in claim._asdict().items()))
    return [pointer for rule in own for pointer in rule.get("jsonPointers") or ()]


def _pointer(field: str) -> str:
    return f"/spec/{field.replace('.', '/')}"


def _annotate(claim: ObjectKey, side: str, annotation: str, context: Context) -> str:
    return KUBECTL.line(context, side, claim.namespace, "annotate", "pvc", claim.name, annotation)
