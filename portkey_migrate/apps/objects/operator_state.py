"""Compares what unknown operators keep on both clusters. It finds those that have replaced a key or an ID after it was copied."""

from collections.abc import Iterator

from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.apps.operators.status import replaced_ids
from portkey_migrate.apps.operators.steps import has_other_values, lacking_status, refuses_status
from portkey_migrate.apps.secrets.remedies import differing_keys, make_equal
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.model import CLUSTERS, AppInventory
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.core.model.results import CheckResult, ok, worst_of
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object, short_kind
from portkey_migrate.inspection.network.route_addresses import object_if_served


@check(real_case="test_unknown_operators.py::test_operators_find_their_keys_and_ids_on_talos", sources="facts/kubernetes#owners-and-status")
def operators_have_their_state(context: Context) -> CheckResult:
    """The Secrets that unknown operators have generated, and the IDs in the `status` of their resources, are equal on both clusters."""
    return worst_of([*lost_state(context)], ok("the generated Secrets and the IDs in `status` are equal on both clusters", cluster="both"))


def compare_state(state: OperatorState) -> list[Item]:
    return [Check("operators-have-their-state")] if state else []


def lost_state(context: Context) -> Iterator[CheckResult]:
    """A finding for each object of the app or the task. It names fields, and no values."""
    found = context.subject_inventory
    if not isinstance(found, AppInventory | CopiedObjects) or not context.has_target:
        return
    subject = context.subject if isinstance(found, AppInventory) else subject_of_the_platform(context.plan)
    for key in map(ObjectKey.parse, (*found.operator_state.settings, *found.operator_state.with_status)):
        original, copy = (object_if_served(context, key.ref(side)) for side in CLUSTERS)
        if original is None or copy is None or key.kind == "ConfigMap":
            continue
        name = key._replace(kind=short_kind(key)).as_in_plans
        if key.kind == "Secret" and has_other_values(original, copy, context):
            what = f"{name} is written by an operator, and has other values on Talos: {listed(differing_keys(original, copy))}"
            yield report(context, "operator-state", [name], what, [*make_equal(original, copy, context)], subject=subject, cluster="both")
        elif what := _lost_status(key, original, copy, context):
            is_on_k3s = isinstance(found, AppInventory) and not context.migration.reached(subject, "started")
            again = [Fix("if K3s has changed it, prepare the app again", back_to_planned(subject))] if is_on_k3s else []
            yield report(context, "operator-state", [name], f"{name} {what}", again, subject=subject, cluster="both")


def _lost_status(key: ObjectKey, original: Object, copy: Object, context: Context) -> str:
    """An operator that has replaced any other carried value computes it for each cluster, such as the name of a Pod."""
    lacking = lacking_status(original, copy)
    if lacking and refuses_status(key, lacking, context):
        return f"cannot get {listed(sorted(lacking))} on Talos, because the API server refuses the patch"
    replaced = replaced_ids(original, copy)
    return f"has another {listed(replaced)} on Talos than on K3s" if replaced else ""
