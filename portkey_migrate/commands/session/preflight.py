"""`migrate preflight` without a subject: adds the conversions, `lint` and `doctor` to the checks of the apps, so that each cause is named once."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from portkey_migrate.commands.report.doctor import Doctor
from portkey_migrate.commands.report.lint import Faults
from portkey_migrate.commands.session import doctor, lint
from portkey_migrate.commands.session.viewer import Viewer
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model.results import warn
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.moves.checks.prerequisites import CHECKS_NEEDING_A_COMMIT
from portkey_migrate.moves.readiness import conversions
from portkey_migrate.moves.state_machines.phase import CLOSED

_ASK_DOCTOR = Fix(to_copy="migrate doctor")
#: For a rule of `lint`: the check that reports the same cause in other words.
_CHECK_OF_RULE = {"each-cluster-has-its-own-vip": "addresses-have-one-owner"}


def examine(viewer: Viewer, state: Path) -> tuple[list[CheckRecord], Faults, Doctor]:
    """The results of the checks, and what only `lint` and `doctor` find."""
    records = viewer.preflight(None)
    has_k3s = "source" in viewer.subjects.phase_context("K3s").sides
    if not any(_ASK_DOCTOR in record.result.fixes for record in records):  # else a result says that the machines cannot be read
        _add_conversions(viewer, records, has_k3s=has_k3s)
    if has_k3s:
        records += _awaited_commits(viewer)
    findings = []
    for finding in doctor.beside_checks(viewer.plan, viewer.connections, state, has_k3s=has_k3s):
        if same := _saying(finding.cause, records):
            records[records.index(same)] = _with_fixes(same, finding.result.fixes)
        else:
            findings.append(finding)
    return records, _of_plan(viewer, state, records), Doctor(findings, viewer.connections.name)


def _awaited_commits(viewer: Viewer) -> Iterator[CheckRecord]:
    """The failed checks of the tasks that wait for a commit in Git. They are shown early, so that one commit can settle all of them."""
    for name, task in viewer.plan.tasks.items():
        subject = f"task/{name}"
        if task.method == "check" and task.text in CHECKS_NEEDING_A_COMMIT and not viewer.subjects.reached(subject, "done"):
            yield from (_as_warning(record) for record in viewer.preflight(subject) if not record.result.passes)


def _add_conversions(viewer: Viewer, records: list[CheckRecord], *, has_k3s: bool) -> None:
    shown = tuple(records)
    for turn in conversions.turns(viewer.subjects):
        try:
            for record in _results_of_turn(viewer, turn, shown, has_k3s=has_k3s):
                if not _saying(record.result.message, records):
                    records.append(record if turn.blocks or record.result.passes else _as_warning(record))
        except (Unreachable, Usage) as error:  # the results of the apps are of use without access to the machines
            reason = () if _saying(error.why or error.what, records) else (error.what, error.why)
            why = ": ".join(filter(None, ("this machine and the later ones were not fully checked", *reason)))
            records.append(CheckRecord(turn.machine.id, "plan-can-finish", warn(why), viewer.subjects.ports.clock.now()))
            return


def _results_of_turn(viewer: Viewer, turn: conversions.Turn, shown: Sequence[CheckRecord], *, has_k3s: bool) -> Iterable[CheckRecord]:
    """A machine that was begun, or whose K3s has ended, is checked only when it is the next item."""
    if has_k3s and turn.machine.state == viewer.subjects.lifecycle(turn.machine).first:
        return conversions.failed_or_accepted(viewer.subjects, turn, shown)
    return [] if turn.before else [record for record in viewer.preflight(turn.machine.id) if not record.result.passes]


def _with_fixes(record: CheckRecord, fixes: Sequence[Fix]) -> CheckRecord:
    """The remedy of `doctor` replaces the advice to run it."""
    own = [fix for fix in record.result.fixes if fix != _ASK_DOCTOR]
    return replace(record, result=record.result.changed(fix=[*own, *(fix for fix in fixes if fix not in own)]))


def _as_warning(record: CheckRecord) -> CheckRecord:
    """The failed check of a later machine or task as a warning, because the items before it can run meanwhile."""
    return replace(record, result=record.result.changed(verdict="warn"), data={**record.data, "blocks_later": True})


def _of_plan(viewer: Viewer, state: Path, records: Sequence[CheckRecord]) -> Faults:
    """Without the warnings about phases that are over."""
    closed = {phase.name for phase in viewer.plan.phases if viewer.subjects.reached(phase.id, CLOSED)}
    reported = {record.check for record in _findings(records)}
    warnings = [
        warning
        for warning in lint.warnings(viewer.plan, state)
        if warning.phase not in closed and _CHECK_OF_RULE.get(warning.rule) not in reported and not _saying(warning.message, records)
    ]
    return lint.page(viewer.plan, warnings)


def _saying(text: str, records: Sequence[CheckRecord]) -> CheckRecord | None:
    """The first warning or refusal that quotes this text."""
    return next((record for record in _findings(records) if text in record.result.message), None)


def _findings(records: Sequence[CheckRecord]) -> list[CheckRecord]:
    return [record for record in records if record.result.verdict not in ("ok", "skip")]
