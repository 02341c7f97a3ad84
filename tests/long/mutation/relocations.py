"""Mutations of the task that takes local volumes to another machine of their cluster."""

from dataclasses import replace

import pytest

from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.results import ok
from portkey_migrate.data.relocation import recipe
from portkey_migrate.data.relocation.restart import EndUsers
from portkey_migrate.moves.rollback.relocations import BegunRelocations
from tests.long.mutation.lab_run import REPOSITORY, LabRun
from tests.long.mutation.mutation import LOST, Mutation, Removal, always_passing, change_recipe, without

PLAN = REPOSITORY / "tests" / "plans" / "two-volumes"
RELOCATION = LabRun("task/on-k3s", world=str(PLAN / "world.yaml"), plan=PLAN, to="done")
ROLLED_BACK = replace(RELOCATION, rollback_at="done")


def leave_out_last_pass_back(patch: pytest.MonkeyPatch) -> None:
    way_back = recipe.way_back
    patch.setattr(recipe, "way_back", lambda *arguments, **options: without("copy-last:")("todo", way_back(*arguments, **options)))


def forget_the_start(patch: pytest.MonkeyPatch) -> None:
    """The old directories count as current."""
    patch.setattr(BegunRelocations, "may_have_started", lambda *_: False)


def ignore_ending_pods(patch: pytest.MonkeyPatch) -> None:
    """A Pod has ended as soon as it is deleted."""
    patch.setattr(EndUsers, "verify", lambda *_: ok("the Pods are deleted"))


MUTATIONS = [
    Mutation("no last pass in a relocation", change_recipe(without("copy-last:"), RELOCATE), RELOCATION, LOST),
    Mutation("no last pass in the rollback of a relocation", leave_out_last_pass_back, ROLLED_BACK, LOST),
    Mutation(
        "a relocation undone after the app has started",
        forget_the_start,
        ROLLED_BACK,
        LOST,
        guards=(Removal("claims-have-no-users", always_passing("claims-have-no-users")),),
        refused_by="claims-have-no-users",
    ),
    Mutation(
        "Pods of a relocation not awaited",
        ignore_ending_pods,
        RELOCATION,
        LOST,
        guards=(Removal("claims-have-no-users", always_passing("claims-have-no-users")),),
        refused_by="claims-have-no-users",
    ),
]
