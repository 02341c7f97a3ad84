"""Compares the conditions of custom resources: what was ready on K3s has to be ready on Talos."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from portkey_migrate.apps.copies.platform_records import read_records
from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.secrets.sealing_keys import restart_commands
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.conditions import condition_of, healthy_conditions
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import accepts, report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import AppInventory, Plan, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.results import CheckResult, Details, not_yet, ok, worst_of
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.core.text import listed, visible
from portkey_migrate.inspection.assignment.assignment import AssignedApp
from portkey_migrate.inspection.assignment.objects import Object, short_kind
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.objects.object_rules import rule_of
from portkey_migrate.inspection.objects.writers import MANAGED, SEALED_SECRET, SEALED_SECRETS, writer_of
from portkey_migrate.inspection.platform.planned_copy import with_copies

#: Their conditions do not depend on a running app, so they are compared before its downtime.
_OF_SECRETS = ("cert-manager.io", "external-secrets.io", "bitnami.com", "secrets.hashicorp.com", "onepassword.com")
#: Seconds for which a controller may still be at work: after a change of a condition, and since the first look.
_SETTLING = 20.0
#: With these reasons, Flux applies a new commit. That takes minutes, and a failure gets another reason.
_AT_WORK, _LONGEST_WORK = ("Progressing", "DependencyNotReady"), 600.0
_LONGEST_MESSAGE = 300


class Problem(NamedTuple):
    key: ObjectKey
    text: str
    is_settled: bool = True

    @property
    def name(self) -> str:
        return "/".join(filter(None, (short_kind(self.key), self.key.namespace, self.key.name)))


def healthy_objects(assigned: AssignedApp, copied: Iterable[str], objects: Mapping[ObjectKey, Object]) -> tuple[tuple[str, str], ...]:
    """`AppInventory.healthy`. Of what controllers create, only a Certificate has the same name on each cluster."""
    created = (key for key in assigned.created if key.kind == "Certificate")
    keys = sorted({*assigned.owned, *assigned.shared, *map(ObjectKey.parse, copied), *created})
    custom = (key for key in keys if not is_kubernetes_group(group_and_kind(key.kind)[0]) and rule_of(key.kind).is_copied)
    return tuple((str(key), type_) for key in custom for type_ in healthy_conditions(objects.get(key)))


def subject_of_the_platform(plan: Plan) -> str:
    """What a line of `accept-losses` names for an object of no app."""
    return plan.phases[-1].id


@check(
    real_case="test_secrets.py::test_secrets_keep_their_values_and_their_controllers",
    sources="facts/certificates-and-secrets#conditions",
    timeout=2 * _SETTLING,
)
def objects_are_healthy(context: Context) -> CheckResult:
    """Each custom resource of the app that was `Ready`, `Synced` or the like on K3s is so on Talos. Before the move, only those for Secrets count."""
    return health_of_app(context.subject, context.inventory, context) if context.inventory is not None else health_of_the_platform(context)


def health_of_app(subject: str, inventory: AppInventory, context: Context) -> CheckResult:
    """After its start the record counts too, because a stopped app and a moved store also change the conditions on K3s."""
    recorded = grouped((ObjectKey.parse(name), type_) for name, type_ in inventory.healthy)
    keys = {*recorded, *map(ObjectKey.parse, (*inventory.owned, *inventory.shared))}
    expected = _on_k3s([key for key in keys if group_and_kind(key.kind)[0] in _OF_SECRETS], context)
    has_moved = context.migration.reached(subject, "routed")
    if has_moved:
        expected |= recorded
    return _compare(expected, subject, context, must_exist=not has_moved and not inventory.installed)


def health_of_the_platform(context: Context) -> CheckResult:
    """Of the settings that tasks have copied."""
    done = with_copies((task for task in context.plan.tasks.values() if context.migration.reached(f"task/{task.name}", "done")), context)
    keys = [key for task in done for key in map(ObjectKey.parse, task.copies) if not is_kubernetes_group(group_and_kind(key.kind)[0])]
    recorded = {key: [*then.healthy] for key, then in read_records(context).copies.items() if key in keys and then.healthy} if keys else {}
    return _compare(_on_k3s(keys, context) | recorded, subject_of_the_platform(context.plan), context, must_exist=False)


def _on_k3s(keys: Sequence[ObjectKey], context: Context) -> dict[ObjectKey, list[str]]:
    found = _read({key.kind for key in keys} if "source" in context.sides else (), "source", context)[0]
    return {key: types for key in keys if (types := healthy_conditions(found.get(key)))}


def _read(kinds: Iterable[str], side: str, context: Context) -> tuple[dict[ObjectKey, Object], list[str]]:
    """The objects of these kinds, and the kinds that our role may not list."""
    lists = {kind: readable(context, side, kind) for kind in sorted(kinds)}
    found = {ObjectKey.of(manifest)._replace(kind=kind): manifest for kind, manifests in lists.items() for manifest in manifests or ()}
    return found, [kind for kind, manifests in lists.items() if manifests is None]


@dataclass(frozen=True)
class Unhealthy(Details):
    unhealthy: Sequence[str]  # a sentence about each object that the plan does not accept


def _compare(expected: Mapping[ObjectKey, Sequence[str]], subject: str, context: Context, *, must_exist: bool) -> CheckResult:
    """`must_exist`: otherwise the owner may have removed the object on Talos."""
    found, unread = _read({key.kind for key in expected}, "target", context)
    compared = (key for key in sorted(expected) if key.kind not in unread and (must_exist or key in found))
    problems = [problem for key in compared if (problem := problem_of(key, expected[key], found.get(key), context.now()))]
    open_ = [problem for problem in problems if not accepts(context.plan, Finding(subject, "unhealthy", problem.name))]
    unsettled = next((problem for problem in open_ if not problem.is_settled), None)
    if unsettled is not None and context.seconds_since(f"conditions of {subject}") < _SETTLING:
        watch = Ref("target", unsettled.key.kind, "", "") if unsettled.key in found else None
        return not_yet(unsettled.text, watch, "its controller", cluster="target", retry_after=1.0)
    results = []
    if unread:
        what = f"`migrate` may not list {listed(unread)} on Talos, so their health is unknown"
        results.append(report(context, "unhealthy", unread, what, "apply the roles that `migrate roles` prints", subject=subject))
    for problem in problems:
        fix = [*_remedy(problem.key, context)] if problem.key in found else f"install whatever creates this {short_kind(problem.key)} on Talos"
        results.append(report(context, "unhealthy", [problem.name], problem.text, fix, subject=subject))
    result = worst_of(results, ok(f"{len(expected)} objects with conditions are as healthy as on K3s"))
    return result.having(details=Unhealthy([problem.text for problem in open_]), cluster="target")


def problem_of(key: ObjectKey, types: Sequence[str], copy: Object | None, now: datetime) -> Problem | None:
    name = Problem(key, "").name
    if copy is None:
        return Problem(key, f"{name} is {types[0]} on K3s, and Talos lacks it", is_settled=False)
    if value_at(copy, "spec.suspend"):  # by the move, or by the owner
        return None
    for type_ in types:
        condition = condition_of(copy, type_)
        # External Secrets cannot write its new values over those of K3s, which is right.
        is_kept = value_at(copy, "spec.target.immutable") and "immutable" in condition.get("message", "")
        is_at_work = condition.get("reason") in _AT_WORK and _age(condition, now) < _LONGEST_WORK
        if condition.get("status") != "True" and not is_kept and not is_at_work:
            words = visible(hide(str(condition.get("message") or condition.get("reason") or "")))[:_LONGEST_MESSAGE]
            said = f'its controller says "{words}"' if words else "no controller has reported on it"
            is_settled = condition.get("status") == "False" and _age(condition, now) > _SETTLING
            return Problem(key, f"{name} was {type_} on K3s, but is not {type_} on Talos: {said}", is_settled)
    return None


def _age(condition: Object, now: datetime) -> float:
    """The seconds since its status has changed."""
    since = condition.get("lastTransitionTime")
    return (now - datetime.fromisoformat(since)).total_seconds() if since else math.inf


def _remedy(key: ObjectKey, context: Context) -> Iterator[Fix]:
    within = ["-n", key.namespace] if key.namespace else []
    secret = context.get(key._replace(kind="Secret").ref("target")).object if key.kind == SEALED_SECRET else None
    if secret is not None and writer_of(secret) is not SEALED_SECRETS:  # a task or the owner has created it
        yield Fix("let Sealed Secrets take the Secret over:")
        yield from kubectl_lines(context, "target", [*within, "annotate", f"secret/{key.name}"], [f"{MANAGED}=true"])
        yield from restart_commands(context)
    else:
        group, kind = group_and_kind(key.kind)
        yield Fix("its events say more:")
        yield from kubectl_lines(context, "target", [*within, "describe"], [f"{kind.lower()}.{group}/{key.name}"])
