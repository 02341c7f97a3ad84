"""The result of a check that knows that something which works today will not work after a move (docs/reference/plan.md#known-losses)."""

from __future__ import annotations

from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import FileEdit, Fixes
from portkey_migrate.core.model.losses import Loss
from portkey_migrate.core.model.results import FOR_THE_QUESTION, LOSS, CheckResult, ok, warn


def known_loss(context: Context, name: str, what: str, fix: Fixes = "", *, subject: str = "", edition: int = 1, **values: Any) -> CheckResult:
    """Blocks until the plan accepts the loss. `name`: one of `LOSSES`. `fix`: how the operator avoids it. `worst_of` joins several results.

    It only warns in a rollback, in a downtime, and for a plan without `accept-losses` or from before `edition`.
    The question before the downtime repeats it in each case.
    """
    loss = Loss(subject or context.subject, name)
    accepted = context.plan.accepted_losses
    values |= {LOSS: str(loss), FOR_THE_QUESTION: f"Known loss: {what}."}
    if loss in (accepted or ()):
        return ok(f"accepted by the plan: {what}", **values)
    result = warn(what, fix, **values)
    if not context.plan.is_blocked_by(edition) or context.rolling_back or _has_stopped(context, loss.subject):
        return result
    advice = FileEdit(f"{'or ' if result.fixes else ''}accept this loss with a line below `accept-losses:` in phases/migration.yaml:")
    return result.changed(verdict="block", fix=[*result.fixes, advice, FileEdit(to_copy=f"- {loss}")])


def _has_stopped(context: Context, subject: str) -> bool:
    reached = context.migration.reached
    if context.plan.all_at_once is not None:
        return any(reached(f"app/{app}", "quiesced") for app in context.plan.apps)
    return reached(subject, "drained" if subject.startswith("node/") else "quiesced")
