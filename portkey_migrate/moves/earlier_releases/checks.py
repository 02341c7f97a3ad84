"""Chooses what a check does for the move of an app: today's, or what a move without relays needs."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import wraps

from portkey_migrate.apps.fence_policy import neighbours
from portkey_migrate.apps.objects.state import AppOnCluster
from portkey_migrate.core.checks import CheckDefinition, CheckFunction
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.core.model.relays import BY_ROUTES
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.dns import address_task
from portkey_migrate.traffic.earlier_releases import probe_checks

#: What a check does for a move without relays. Its second argument is today's check.
type _Variant = Callable[[Context, CheckFunction], CheckResult]


def for_every_release(check: CheckDefinition) -> CheckDefinition:
    """A check that also fits the moves of earlier releases."""
    if (variant := _VARIANTS.get(check.id)) is None:
        return check

    @wraps(check.run)
    def run(context: Context) -> CheckResult:
        lacks_relays = context.inventory is not None and context.inventory.traffic == BY_ROUTES
        return variant(context, check.run) if lacks_relays else check.run(context)

    return replace(check, run=run)


def _by_probe(ask: CheckFunction) -> _Variant:
    """A move has the probe route only if both clusters run together."""
    return lambda context, todays: ask(context) if inventory_of(context).moves_alone else todays(context)


def _only_for_relays(context: Context, todays: CheckFunction) -> CheckResult:
    return skip("the move has no relays", cluster="both")


def _rollback_is_possible(context: Context, todays: CheckFunction) -> CheckResult:
    """No relay on Talos leads users back to K3s."""
    task, has_moved = address_task(context)
    if not (result := todays(context)).passes or not has_moved:
        return result
    fix = Fix(to_copy=f"migrate rollback task {task}")
    return block("the address that users reach has moved to Talos", fix, value=1, threshold=0, cluster="source")


def _both_sides_are_recorded(context: Context, todays: CheckFunction) -> CheckResult:
    """The move rewrites the routes on K3s, which is no change by the owner. The first builds recorded no claims of shares."""
    inventory = inventory_of(context)
    unrecorded = AppOnCluster(context, "source").new_claims() if inventory.shares and not inventory.owned else ()
    return todays(replace(context, inventory=replace(inventory, hosts=(), shared=(*inventory.shared, *unrecorded))))


def _fence_blocks_only_its_app(context: Context, todays: CheckFunction) -> CheckResult:
    """All apps of a namespace have the same namespace fence. A new preparation gives the app a fence of its own."""
    inventory = inventory_of(context)
    if inventory.own_name:
        return todays(context)
    runs_on_both = context.app is not None and context.app.method == "stateless"
    blocked = [] if runs_on_both or inventory.fences["source"] != BY_QUOTA else [*map(str, neighbours(context, inventory))]
    values: Marks = {"value": len(blocked), "threshold": 0, "cluster": "source"}
    if blocked:
        again = Fix("prepare the app again", back_to_planned(context.subject))
        return block(f"an earlier release prepared the app, and its quota would also block the Pods of {listed(blocked)}", again, **values)
    return ok("no quota blocks the Pods of another app on K3s", **values)


_VARIANTS: Mapping[str, _Variant] = {
    "app-answers-on-target": _by_probe(probe_checks.app_answers_on_target),
    "app-answers-publicly": _by_probe(probe_checks.app_answers_publicly),
    "hosts-answer-before-the-move": _by_probe(probe_checks.hosts_answer_before_the_move),
    "source-answers-publicly": _by_probe(probe_checks.source_answers_publicly),
    "target-ingress-answers": _by_probe(probe_checks.target_ingress_answers),
    "callers-still-reach-the-app": _only_for_relays,
    "no-name-needs-talos": _only_for_relays,
    "relays-fit": _only_for_relays,
    "stand-in-is-current": _only_for_relays,
    "stand-ins-are-ready": _only_for_relays,
    "both-sides-are-recorded": _both_sides_are_recorded,
    "fence-blocks-only-its-app": _fence_blocks_only_its_app,
    "rollback-is-possible": _rollback_is_possible,
}
