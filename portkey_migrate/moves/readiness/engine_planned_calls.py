"""The calls that a recipe can send. The check `permissions-suffice` and `migrate roles` ask for the permissions that they need."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain

from portkey_migrate.apps.platform import platforms
from portkey_migrate.core.cluster.context import Context, PlannedCall
from portkey_migrate.core.errors import NoTarget
from portkey_migrate.core.model import Entry, Ref
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step


def calls_of(method: Method, entry: Entry, context: Context) -> list[PlannedCall]:
    """All calls that the recipe may send, forward and in a rollback, and what the products of both clusters read."""
    out = {}
    for call in platforms.reads(context.inventory, context) if context.inventory is not None else ():
        out[call.verb, call.ref.system, call.ref.kind, call.ref.namespace] = call
    forward, back = (recipe(entry, context.subject_inventory) for recipe in (method.forward, method.back))
    if method.before_target and not context.has_target:  # on a new cluster, `migrate` is its administrator
        forward = {state: forward[state] for state in method.before_target}
        out = {key: call for key, call in out.items() if call.ref.system != "target"}
    for recipe in (forward, back):
        for item in chain.from_iterable(recipe.values()):
            for verb, ref in _possible_calls(item, context) if isinstance(item, Step) else ():
                out[verb, ref.system, ref.kind, ref.namespace] = PlannedCall(verb, ref)
    return list(out.values())


def _possible_calls(step: Step, context: Context) -> Sequence[tuple[str, Ref]]:
    """A step that reads Talos to know its calls has none before Talos exists. `migrate` will be the administrator of that cluster."""
    try:
        return step.possible_calls(context)
    except NoTarget:
        return ()
