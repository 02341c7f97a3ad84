"""Finds what Talos has under the same name as K3s, but with other values: generated keys, IDs, labels of namespaces, and its own older objects."""

from collections.abc import Iterator

from portkey_migrate.apps.copies.platform_records import read_records
from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.apps.objects.namespace import lacking_labels
from portkey_migrate.apps.operators.discovery import is_of_an_unknown_operator
from portkey_migrate.apps.operators.status import replaced_ids
from portkey_migrate.apps.platform.copy.checks import conflicts, names_of
from portkey_migrate.apps.secrets.remedies import differing_keys, make_equal
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import accepts, report
from portkey_migrate.core.hints import Fix, Fixes
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.field_managers import creators_of, kubectl_creators
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.platform.components import Way
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.one_cluster import is_state
from portkey_migrate.moves.checks.counterparts import Counterparts
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.listings import IS_CERTIFICATE


def other_values(fates: Fates, on_talos: ClusterObjects, counterparts: Counterparts, context: Context) -> Iterator[CheckResult]:
    """The objects of an app are compared in its move, after which Talos has the newer ones."""
    for key in _generated(fates, on_talos, counterparts, context):
        yield from _generated_again(key, context)
    for key in sorted(key for key in fates.to_copy | fates.last if key in on_talos and is_of_an_unknown_operator(key)):
        if paths := replaced_ids(fates.assignment.objects[key], on_talos[key]):
            edit = KUBECTL.line(context, "target", key.namespace, "edit", f"{key.kind}/{key.name}", "--subresource=status")
            fix = [Fix("if the ID of K3s has to stay, write it into `status` on Talos", edit)]
            yield _finding("operator-state", key, f"has another {listed(paths)} on Talos than on K3s", fix, context)
    yield from _labels_of_namespaces(fates, on_talos, context)
    yield from conflicts(fates, on_talos, context)


def _generated(fates: Fates, on_talos: ClusterObjects, counterparts: Counterparts, context: Context) -> Iterator[ObjectKey]:
    """The Secrets and ConfigMaps that a copy owns, and the copied Secrets that neither kubectl, Helm nor GitOps has made."""
    assignment = fates.assignment
    copies = read_records(context).copies
    for key in (key for key in assignment.index.of_kind("Secret", "ConfigMap") if key in on_talos and not assignment.places[key].apps):
        manifest = assignment.objects[key]
        if key in assignment.index.owners:
            is_generated = fates.of(assignment.index.top(key)).way == "copied" and counterparts.has_same_owner(key)
        else:
            is_of_a_program = creators_of(manifest) and not (kubectl_creators(manifest) or assignment.deployers.nearest(key))
            is_generated = bool(is_of_a_program and key.kind == "Secret" and key in copies and not manifest.get(IS_CERTIFICATE))
        if is_generated and not is_state(key, assignment):
            yield key


def _generated_again(key: ObjectKey, context: Context) -> Iterator[CheckResult]:
    original, copy = (context.get(key.ref(side)).object or {} for side in CLUSTERS)
    is_renewed = key.kind == "Secret" and bool(original) and writers.values_of(original, context) is writers.Values.RENEWED
    is_accepted = accepts(context.plan, Finding(subject_of_the_platform(context.plan), "operator-state", names_of([key])[0]))
    if original and not (is_renewed or is_accepted) and (entries := differing_keys(original, copy)):
        fix = [*make_equal(original, copy, context)] if key.kind == "Secret" else "if data depends on the value of K3s, write it into that object"
        yield _finding("settings", key, f"is written by a program, and has another {listed(entries)} on Talos", fix, context)


def _labels_of_namespaces(fates: Fates, on_talos: ClusterObjects, context: Context) -> Iterator[CheckResult]:
    """A namespace that Talos had already gets only the labels that something selects. A component of Talos has its own."""
    of_talos = {key.namespace for component in fates.components if component.way is Way.OWN for key in component.workloads}
    for key in (key for key in fates.assignment.index.of_kind("Namespace") if key in on_talos and key.name not in of_talos):
        if fates.of(key).way != "stays" and (labels := lacking_labels(fates.assignment.objects[key], on_talos[key])):
            command = KUBECTL.line(context, "target", "", "label", "namespace", key.name, *(f"{name}={text}" for name, text in labels.items()))
            yield _finding("settings", key, f"lacks the label {listed([*labels])} on Talos", [Fix(to_copy=command)], context)


def _finding(name: str, key: ObjectKey, what: str, fix: Fixes, context: Context) -> CheckResult:
    [named] = names_of([key])
    return report(context, name, [named], f"{named} {what}", fix, subject=subject_of_the_platform(context.plan), cluster="both")
