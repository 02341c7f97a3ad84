"""Decides whether a finding blocks, and makes the result of its check (docs/reference/plan.md#known-losses).

A check calls `report`. Code without a `Context`, or with a result of its own, calls `judged`.
"""

import hashlib
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Unpack

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fixes, HowToAccept
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.findings import FINDINGS, Finding, Loss
from portkey_migrate.core.model.results import CheckResult, Marks, block
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.core.text import listed

_PLAIN_YAML = re.compile(r"([\w./@:+-]*[\w/])?", re.ASCII)


def accepts(plan: Plan, finding: Finding) -> bool:
    """Whether a line of the plan covers the finding. Any other finding blocks."""
    return any(line.covers(finding) or line.covers(_printable(finding)) for line in plan.accepted(finding.name, finding.subject))


def report(
    context: Context, name: str, objects: Iterable[str], what: str, fix: Fixes = "", *, subject: str = "", **values: Unpack[Marks]
) -> CheckResult:
    """The result for a row of `FINDINGS`. Each of `objects` gets its own line. `fix`: how the operator avoids it. `worst_of` joins results."""
    subject = subject or context.subject
    findings = [Finding(subject, name, object_) for object_ in [*objects] or [""]]
    is_loss = isinstance(FINDINGS[name], Loss)
    if is_loss:
        values |= {"loss": f"{subject}:{name}", "for_the_question": f"Known loss: {what}."}
    result = judged(context.plan, findings, block(what, fix, **values))
    if is_loss and not result.passes and (context.rolling_back or _has_stopped(context, subject)):
        return result.changed(verdict="warn", fix=result.remedies)
    return result


def judged(plan: Plan, findings: Sequence[Finding], refusal: CheckResult) -> CheckResult:
    """What the plan makes of a refusal. `findings`: at least one, all of one name."""
    findings = [*dict.fromkeys(findings)]
    blocking = [finding for finding in findings if not accepts(plan, finding)]
    covered = [_printable(finding) for finding in findings if finding not in blocking]
    result = refusal.caused_by(findings[0].name)
    if covered and blocking:  # the message names the other objects too
        result = result.changed(message=f"{result.message} (the plan accepts only {listed([finding.object for finding in covered])})")
    if covered:
        result = result.having(accepted=dict.fromkeys(map(str, covered), result.message))
    if blocking:
        return result.changed(fix=[*result.fixes, *_how_to_accept(plan, blocking, has_remedy=bool(result.fixes))])
    result = result.changed(message=f"accepted by the plan: {refusal.message}", fix=())
    if isinstance(FINDINGS[findings[0].name], Loss):
        return result.changed(verdict="ok")
    return result.changed(verdict="warn").having(for_the_question=result.for_the_question or f"Known risk: {refusal.message}.", for_the_evening=True)


def _how_to_accept(plan: Plan, findings: Sequence[Finding], *, has_remedy: bool) -> list[HowToAccept]:
    key = "`accept-losses:`" if plan.has_accept_losses else "a new key `accept-losses:`"
    advice = HowToAccept(f"{'or ' if has_remedy else ''}accept this below {key} in phases/migration.yaml:")
    return [advice, *(HowToAccept(to_copy=f"- {_printable(finding)}") for finding in findings)]


def _printable(finding: Finding) -> Finding:
    """A checksum stands for an object that would need quotes, or that the loader could refuse as a secret, such as the image `api-token:v1.2`."""
    if _PLAIN_YAML.fullmatch(finding.object) and hide(finding.object) == finding.object:
        return finding
    return replace(finding, object=hashlib.sha256(finding.object.encode()).hexdigest()[:8])


def _has_stopped(context: Context, subject: str) -> bool:
    reached = context.migration.reached
    if context.plan.moves_at_once:
        return any(reached(f"app/{app}", "quiesced") for app in context.plan.apps)
    return reached(subject, "drained" if subject.startswith("node/") else "quiesced")
