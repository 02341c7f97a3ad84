"""A mutation removes one guarantee from `migrate`. A metric of the lab must then rise, unless other checks hide the mutation."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Item, Recipe
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.moves import methods, registry
from tests.long.mutation.lab_run import LabRun, RunResult

Patch = Callable[[pytest.MonkeyPatch], None]


@dataclass(frozen=True)
class Removal:
    """A part of `migrate` that is removed. `name` is for the table."""

    name: str
    apply: Patch


@dataclass(frozen=True)
class Metric:
    """A metric of the lab. It is 0, or does not rise, while `migrate` is complete."""

    name: str
    unit: str
    measure: Callable[[RunResult], float]
    minimum_rise: float = 1e-6


LOST = Metric("lost_writes", "writes", lambda result: result.app["lost_writes"])
TWO_WRITERS = Metric("double_writer_seconds", "s", lambda result: result.app["double_writer_seconds"])
TWICE = Metric("double_effects", "effects", lambda result: result.document["crashes"]["double_effects"])
DOWN = Metric("outage_seconds", "s", lambda result: result.app["outage_seconds"], minimum_rise=1.0)
DIFFERS = Metric("differences", "fields", lambda result: sum(not difference["allowed_by"] for difference in result.document["differences"]))


@dataclass(frozen=True)
class Mutation:
    name: str
    apply: Patch
    run: LabRun
    metric: Metric
    guards: tuple[Removal, ...] = ()  # other checks that hide the mutation; they are removed too, so that the metric can rise
    refused_by: str = ""  # the check or step that refuses the move if only the guarantee is removed; "" if none does
    verdict_alone: str = ""  # part of the lab's verdict if only the guarantee is removed, no check refuses and the metric does not rise
    not_clean: bool = True  # whether the verdict must not be clean; otherwise only the metric shows the mutation, and `note` gives the reason
    note: str = ""


# ---- functions that create patches ----


def always_passing(*check_ids: str) -> Patch:
    """These checks always pass."""

    def apply(patch: pytest.MonkeyPatch) -> None:
        for check_id in check_ids:
            patch.setitem(registry.CHECKS, check_id, replace(registry.check_by_id(check_id), run=_pass))

    return apply


def _pass(context: Context) -> CheckResult:
    """This check always passes."""  # the journal records the first line
    return ok("not checked")


def change_recipe(change: Callable[[str, Sequence[Item]], Sequence[Item]], method: str = "handover") -> Patch:
    """Change the items of each state with `change(state, items)`."""
    return _change_items("forward", change, method)


def change_rollback(change: Callable[[str, Sequence[Item]], Sequence[Item]], method: str = "handover") -> Patch:
    """Change the items of a rollback in the same way."""
    return _change_items("back", change, method)


def _change_items(direction: str, change: Callable[[str, Sequence[Item]], Sequence[Item]], method: str) -> Patch:
    def apply(patch: pytest.MonkeyPatch) -> None:
        original = methods.METHODS[method]
        original_items = getattr(original, direction)

        def changed_items(subject: object, found: object) -> Recipe:
            return {state: list(change(state, items)) for state, items in original_items(subject, found).items()}

        changed = replace(original, forward=changed_items) if direction == "forward" else replace(original, back=changed_items)
        patch.setitem(methods.METHODS, method, changed)

    return apply


def without(*names: str) -> Callable[[str, Sequence[Item]], Sequence[Item]]:
    """Remove the items whose names begin with one of these."""
    return lambda _, items: [item for item in items if not item.name.startswith(names)]


def combined(*patches: Patch) -> Patch:
    def apply(patch: pytest.MonkeyPatch) -> None:
        for apply_one in patches:
            apply_one(patch)

    return apply
