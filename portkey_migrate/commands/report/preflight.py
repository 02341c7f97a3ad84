"""`migrate preflight`: the checks of the next move that do not pass, each with the line that fixes it. Changes nothing.

Failed checks are grouped by cause, because one fix often repairs many of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.doctor import Doctor
from portkey_migrate.commands.report.drawing import fixes, words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, Block, Column, Command, Line, Table
from portkey_migrate.commands.report.lint import Faults
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix, arguments
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.core.model.results import ACCEPTED, RECORDED_ANSWERS, joined_fixes
from portkey_migrate.core.text import count, listed

# ---- causes ----

_FIX_LABELS = {"tool": "with a migrate command", "commit": "in a file", "hand": "by hand", "look": "without a known fix"}


class Cause(NamedTuple):
    """One thing to fix, and the checks that it would repair."""

    why: str  # the message of its first check
    fix: str
    by: str  # tool | commit | hand | look (no fix is known)
    checks: list[str]  # "app/vaultwarden: backup-keeps-three"
    about_data: bool = False  # these are shown first, because missing protection of data is worse than a move that cannot start


def group_by_cause(records: Iterable[Any]) -> list[Cause]:
    """Causes about data first, then those that repair most checks.

    Two failed checks have the same cause if the same line fixes them, apart from the name of the subject. A check without such a line has a cause of
    its own.
    """
    causes: dict[str, Cause] = {}
    for record in (record for record in records if not record.result.passes):
        name, fix = record.subject.partition("/")[2], record.result.fix
        remedy = "\n".join(map(str, record.result.remedies))
        key = (remedy.replace(name, "NAME") if name else remedy) or record.check
        cause = causes.setdefault(key, Cause(record.result.message, fix, _by(record.result.fixes), [], bool(record.data.get("about_data"))))
        cause.checks.append(f"{record.subject}: {record.check}")
    return sorted(causes.values(), key=lambda cause: (not cause.about_data, -len(cause.checks), cause.checks[0]))


def summary_of_causes(records: Sequence[Any]) -> list[str]:
    """How many causes there are, and how they are fixed."""
    causes = group_by_cause(records)
    if not causes:
        return []
    failed = sum(len(cause.checks) for cause in causes)
    counted = [(sum(cause.by == by for cause in causes), how) for by, how in _FIX_LABELS.items()]
    fixes = ", ".join(f"{number} {how}" for number, how in counted if number)
    return [f"{count(failed, 'check')} failed for {count(len(causes), 'reason')}. Fixes: {fixes}."]


def _by(lines: Sequence[Fix]) -> str:
    """How it is fixed: with a `migrate` command, with a commit, or by hand with another tool."""
    if not lines:
        return "look"
    if isinstance(lines[0], FileEdit):
        return "commit"
    return "tool" if not lines[0].text and lines[0].to_copy.startswith("migrate ") else "hand"


# ---- the page ----

SYMBOLS = {"ok": "✔", "warn": "!", "skip": "·", "block": "✖", "unknown": "✖", "not-yet": "◐"}
_ORDER = {"block": 0, "unknown": 0, "not-yet": 0, "warn": 1, "ok": 2, "skip": 3}
_MOST_VARIANTS = 3  # of a warning that each get a row


class Preflight(NamedTuple):
    """The results of one run."""

    subject: str
    results: Sequence[Any]
    world: str = ""
    later: Sequence[str] = ()  # checks that can only run during the move
    down: Sequence[str] = ()  # a sentence for each app that is down now
    without_target: bool = False  # the checks that read Talos were left out
    rules: Mapping[str, MigrateError | None] = {}  # by name: the refusal. A window can be closed on the day before a move, so they block nothing here
    lacks_passphrase: bool = False  # so a move would store no copy of the journal
    lint: Faults | None = None  # for the whole plan: what `migrate lint` finds, and no check says
    doctor: Doctor | None = None  # the same for `migrate doctor`
    acceptances: Sequence[Acceptance] = ()  # those of the subject, or all
    is_finished: bool = False  # the migration

    @property
    def blocked_by(self) -> list[str]:
        return [record.check for record in self.results if not record.result.passes]

    @property
    def warned_by(self) -> list[str]:
        return [record.check for record in self.results if record.result.verdict == "warn"]

    @property
    def _refusals(self) -> dict[str, MigrateError]:
        return {name: refusal for name, refusal in self.rules.items() if refusal is not None}

    @property
    def _accepted(self) -> dict[str, str]:
        """Each accepted finding with its message, and then the other lines of the plan, such as those for the checks inside a move."""
        found: dict[str, str] = {}
        for record in self.results:
            found |= record.result.values.get(ACCEPTED, {})
        findings = [*map(Acceptance.parse, found)]
        return found | {str(line): _reason(line) for line in self.acceptances if not any(map(line.covers, findings))}

    def names(self) -> list[str]:
        return [record.check for record in self.results]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Preflight",
            "subject": self.subject,
            "world": self.world,
            "blocked_by": self.blocked_by,
            "warned_by": self.warned_by,
            "asked_while_moving": list(self.later),
            "rules": [{"rule": name, "passes": refusal is None, "why": refusal.what if refusal else ""} for name, refusal in self.rules.items()],
            "accepted": [{"line": line, "why": why} for line, why in self._accepted.items()],
            "down": list(self.down),
            **({"lint": self.lint.document()} if self.lint else {}),
            **({"doctor": self.doctor.document()} if self.doctor else {}),
            "causes": [{"cause": cause.why, "fix": cause.fix, "by": cause.by, "checks": cause.checks} for cause in group_by_cause(self.results)],
            "checks": [
                {
                    "subject": record.subject,
                    "check": record.check,
                    "verdict": record.result.verdict,
                    "why": record.result.message,
                    "fix": record.result.fix,
                    "values": dict(record.result.values),
                    "cluster": record.cluster_uid,
                    "at": words.utc(record.at),
                }
                for record in self.results
            ],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        unchanged = "" if self.down else ", nothing was changed"
        out: list[Block] = [Line(f"Preflight {self.subject}: {count(len(self.results), 'check')}{unchanged}")]
        out += [Line(sentence, strong=True) for sentence in self.down]
        if words.world(self.world):
            out.append(Line(words.world(self.world)))
        out += [Line(sentence, strong=True) for sentence in summary_of_causes(self.results)]
        ordered = sorted(self.results, key=lambda record: (_ORDER[record.result.verdict], record.result.passes or not record.data.get("about_data")))
        out += [*self._table(ordered, wide=wide), *self._fixes(ordered)]
        if self.without_target:
            out.append(Line("Only K3s was checked, because Talos does not exist yet."))
        if self.later and wide:
            out.append(Line(f"Checked during the move: {', '.join(self.later)}"))
        if wide and (passed := [name for name in self.rules if name not in self._refusals]):
            out.append(Line(f"Rules that pass: {', '.join(passed)}"))
        out.append(Line())
        out += [Line(f"{name} refuses the move at present: {refusal.what}", indent=2, prefix="‖ ") for name, refusal in self._refusals.items()]
        typed = arguments(self.subject) if "/" in self.subject else ""
        with_command = [cause for cause in group_by_cause(self.results) if cause.by == "tool" and "\n" not in cause.fix]
        out += self._accepted_lines()
        out += self._plan_and_computer(wide=wide)
        problems = self.doctor.problems if self.doctor else []
        if self.blocked_by:
            return [
                *out,
                Line(
                    f"{count(len(self.blocked_by), 'check blocks', 'checks block')}: {', '.join(dict.fromkeys(self.blocked_by))}",
                    prefix="✖ ",
                ),
                *(Command(cause.fix, _effect_of(cause.fix), "Next:" if n == 0 else "or:  ") for n, cause in enumerate(with_command)),
                Command(f"migrate preflight {typed}".strip(), "runs the checks again", "then:" if with_command else "Next:"),
            ]
        if self.is_finished:
            return [*out, Line("the migration is finished, so no move is left", prefix="✔ "), Command("migrate status")]
        hints = [str(hint) for refusal in self._refusals.values() for hint in refusal.hints]
        warnings = self.warned_by if wide else _same_warnings_together([record for record in self.results if record.result.verdict == "warn"])
        number = len(warnings)
        if self.lint:
            number += len(self.lint.warnings)
        if self.doctor:
            number += len(self.doctor.findings) - len(problems)
        return [
            *out,
            Line("no check blocks the move" + (f", {count(number, 'warning')}" if number else ""), prefix="✔ "),
            *([Line(f"a step can still fail until you correct this: {listed(problems)}", prefix="✖ ")] if problems else []),
            *([Command("migrate state backup", "protects you if this computer is lost")] if self.lacks_passphrase else []),
            Command(hints[0] if hints else f"migrate advance {typed}".strip(), label="then:" if self.lacks_passphrase else "Next:"),
        ]

    def _accepted_lines(self) -> list[Block]:
        out: list[Block] = []
        by_message = grouped((why, line) for line, why in self._accepted.items())
        for why, lines in sorted(by_message.items(), key=lambda group: not group[0]):
            out += [Line(line, prefix="· ") for line in lines]
            out.append(Line(why or "no check has reported this loss yet; some checks run only during a move", indent=4, prefix=" " * 4))
        return [Line("Accepted by the plan:", strong=True), *out, Line()] if out else []

    def _plan_and_computer(self, *, wide: bool) -> list[Block]:
        out: list[Block] = []
        if self.lint and (of_plan := self.lint.findings(wide=wide)):
            out += [Line("The plan:", strong=True), *of_plan, Line()]
        if self.doctor and self.doctor.findings:
            out += [Line("This computer and its access:", strong=True), *self.doctor.short_blocks(), Line()]
        return out

    def _table(self, ordered: Sequence[Any], *, wide: bool) -> list[Block]:
        """Passed checks are only counted, because they would hide the others. What a check measures for the operator is shown."""
        subjects = list(dict.fromkeys(record.subject for record in self.results))
        many = len(subjects) > 1
        shown = [record for record in ordered if wide or record.result.verdict not in ("ok", "skip") or (_measures(record) and not many)]
        hidden = len(ordered) - len(shown)
        passed = [Line(f"{count(hidden, 'check')} passed", prefix="✔ ")] if hidden else []
        if not shown:
            return [Line(), *passed] if passed else []
        columns = (MARK_COLUMN, Column("RESULT"), *([Column("SUBJECT")] if many else []), Column("CHECK"), Column("DETAILS", folds=True, below=True))
        rows = []
        for record, *same in [[record] for record in shown] if wide else _same_warnings_together(shown):
            names, differ = listed([other.subject for other in same]), any(other.result.message != record.result.message for other in same)
            others = f" (similar for {names}; -o wide lists each)" if differ else f" (also {names})" if same else ""
            later = "blocks at its turn: " if record.data.get("blocks_later") else ""
            details = later + record.result.message + (_values(record.result) if wide else others)
            rows.append((SYMBOLS[record.result.verdict], record.result.verdict, *([record.subject] if many else []), record.check, details))
        return [Line(), Table(columns, tuple(rows)), *passed]

    def _fixes(self, ordered: Sequence[Any]) -> list[Block]:
        """The lines that fix something: each remedy once, with the lines for `accept-losses` of all subjects that have it."""
        results = (record for record in ordered if record.result.fix and record.result.verdict != "ok")
        by_remedy = grouped(((record.check, record.result.remedies), record.result) for record in results)
        out: list[Block] = []
        for (check, _), alike in by_remedy.items():
            first, *more = joined_fixes(alike)
            out += fixes.blocks(first, "fix ", f"{check}: ")
            for line in more:
                out += fixes.blocks(line, " " * 5)
        return [Line(), *out] if out else []


def _reason(line: Acceptance) -> str:
    return line.reason or ("`accept-waiting` applies when this machine is drained" if line.is_prefix else "")


def _measures(record: Any) -> bool:
    return str(record.data.get("effect", "")).startswith("written")


def _same_warnings_together(records: Sequence[Any]) -> list[list[Any]]:
    """Warnings of a check get one row if they are equal, or if many have the same causes and the same fix. Each other result stays alone."""

    def likeness(record: Any) -> tuple[str, ...]:
        return record.check, record.result.fix, *sorted(record.result.causes)

    variants = Counter(alike for alike, _ in {(likeness(record), record.result.message) for record in records if record.result.verdict == "warn"})
    groups: dict[object, list[Any]] = {}
    for n, record in enumerate(records):
        cause = likeness(record) if variants[likeness(record)] > _MOST_VARIANTS else (record.check, record.result.message)
        groups.setdefault(cause if record.result.verdict == "warn" else n, []).append(record)
    return list(groups.values())


def _values(answer: Any) -> str:
    text = ", ".join(f"{key}={value}" for key, value in answer.values.items() if key not in (RECORDED_ANSWERS, ACCEPTED))
    return f" ({text})" if text else ""


def _effect_of(command: str) -> str:
    return "shows why" if command.startswith(("migrate preflight", "migrate doctor")) else "fixes it"
