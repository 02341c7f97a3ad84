"""`migrate preflight`: the checks of the next move that do not pass, each with the line that fixes it. Changes nothing.

Failed checks are grouped by cause, because one fix often repairs many of them.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

from portkey_migrate.commands.report.doctor import Doctor
from portkey_migrate.commands.report.drawing import fixes, words
from portkey_migrate.commands.report.drawing.first_screen import Detail, brief, fitted, rest_line
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, Block, Column, Command, Line, Table
from portkey_migrate.commands.report.lint import Faults
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix, arguments
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.core.model.results import joined_fixes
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


class _Row(NamedTuple):
    """Results of one check that share a row of the table."""

    records: Sequence[Any]
    detail: Detail = Detail.FULL

    @property
    def is_urgent(self) -> bool:
        return not self.records[0].result.passes or bool(self.records[0].data.get("blocks_later"))


class _Shown(NamedTuple):
    """The findings that a screen has room for."""

    rows: Sequence[_Row]
    of_doctor: Sequence[Any]
    of_lint: Sequence[Block]
    accepted: Sequence[Block]
    rest: Sequence[Block] = ()  # counts the others


class Preflight(NamedTuple):
    """The results of one run."""

    subject: str
    results: Sequence[Any]
    world: str = ""
    later: Sequence[str] = ()  # checks that can only run during the move
    down: Sequence[str] = ()  # a sentence for each app that is down now
    without_target: bool = False  # the checks that read Talos were left out
    rules: Mapping[str, MigrateError | None] = {}  # by name: the refusal. A window can be closed on the day before a move, so they block nothing here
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
            found |= record.result.accepted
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
        """For the whole plan, the page fits on one screen."""
        of_doctor = sorted(self.doctor.findings if self.doctor else (), key=lambda finding: finding.result.passes)
        of_lint = self.lint.findings() if self.lint else []
        everything = _Shown(self._rows(wide=wide), of_doctor, of_lint, self._accepted_lines())
        if wide or "/" in self.subject:
            return self._page(everything, wide=wide)
        urgent = sum(row.is_urgent for row in everything.rows)
        total = len(everything.rows) + len(of_doctor) + len(of_lint) + bool(everything.accepted)
        return fitted(lambda details: self._page(_with_details(everything, details), wide=False), urgent, total - urgent)

    def _page(self, shown: _Shown, *, wide: bool) -> list[Block]:
        unchanged = "" if self.down else ", nothing was changed"
        out: list[Block] = [Line(f"Preflight {self.subject}: {count(len(self.results), 'check')}{unchanged}")]
        out += [Line(sentence, strong=True) for sentence in self.down]
        if words.world(self.world):
            out.append(Line(words.world(self.world)))
        out += [Line(sentence, strong=True) for sentence in summary_of_causes(self.results)]
        in_full = [*chain.from_iterable(row.records for row in shown.rows if row.detail is Detail.FULL)]
        out += [*self._table(shown.rows, wide=wide), *self._fixes(in_full)]
        if self.without_target:
            out.append(Line("Only K3s was checked, because Talos does not exist yet."))
        if self.later and wide:
            out.append(Line(f"Checked during the move: {', '.join(self.later)}"))
        if wide and (passed := [name for name in self.rules if name not in self._refusals]):
            out.append(Line(f"Rules that pass: {', '.join(passed)}"))
        out.append(Line())
        out += [Line(f"{name} refuses the move at present: {refusal.what}", indent=2, prefix="‖ ") for name, refusal in self._refusals.items()]
        out += shown.accepted
        if shown.of_lint:
            out += [Line("The plan:", strong=True), *shown.of_lint, Line()]
        if shown.of_doctor:
            out += [Line("This computer and its access:", strong=True), *Doctor(shown.of_doctor).short_blocks(), Line()]
        return [*out, *shown.rest, *self._verdict(in_full, wide=wide)]

    def _verdict(self, in_full: Sequence[Any], *, wide: bool) -> list[Block]:
        """The last lines. `in_full`: the results whose fixes are on the page."""
        typed = arguments(self.subject) if "/" in self.subject else ""
        with_command = [cause for cause in group_by_cause(in_full) if cause.by == "tool" and "\n" not in cause.fix]
        problems = self.doctor.problems if self.doctor else []
        if self.blocked_by:
            return [
                Line(
                    f"{count(len(self.blocked_by), 'check blocks', 'checks block')}: {', '.join(dict.fromkeys(self.blocked_by))}",
                    prefix="✖ ",
                ),
                *(Command(cause.fix, _effect_of(cause.fix), "Next:" if n == 0 else "or:  ") for n, cause in enumerate(with_command)),
                Command(f"migrate preflight {typed}".strip(), "runs the checks again", "then:" if with_command else "Next:"),
            ]
        if self.is_finished:
            return [Line("the migration is finished, so no move is left", prefix="✔ "), Command("migrate status")]
        hints = [str(hint) for refusal in self._refusals.values() for hint in refusal.hints]
        warnings = self.warned_by if wide else _same_warnings_together([record for record in self.results if record.result.verdict == "warn"])
        number = len(warnings)
        if self.lint:
            number += len(self.lint.warnings)
        if self.doctor:
            number += len(self.doctor.findings) - len(problems)
        return [
            Line("no check blocks the move" + (f", {count(number, 'warning')}" if number else ""), prefix="✔ "),
            *([Line(f"a step can still fail until you correct this: {listed(problems)}", prefix="✖ ")] if problems else []),
            Command(hints[0] if hints else f"migrate advance {typed}".strip(), label="Next:"),
        ]

    def _accepted_lines(self) -> list[Block]:
        out: list[Block] = []
        by_message = grouped((why, line) for line, why in self._accepted.items())
        for why, lines in sorted(by_message.items(), key=lambda group: not group[0]):
            out += [Line(line, prefix="· ") for line in lines]
            out.append(Line(why or "no check has reported this loss yet; some checks run only during a move", indent=4, prefix=" " * 4))
        return [Line("Accepted by the plan:", strong=True), *out, Line()] if out else []

    def _rows(self, *, wide: bool) -> list[_Row]:
        """Passed checks are only counted, because they would hide the others. What a check measures for the operator is shown."""
        ordered = sorted(self.results, key=_urgency)
        if wide:
            return [*map(_Row, _same_passed_checks_together(ordered))]
        many = self._has_many_subjects
        shown = [record for record in ordered if _is_finding(record) or (_measures(record) and not many)]
        return [*map(_Row, _same_warnings_together(shown))]

    @property
    def _has_many_subjects(self) -> bool:
        return len({record.subject for record in self.results}) > 1

    def _table(self, rows: Sequence[_Row], *, wide: bool) -> list[Block]:
        many = self._has_many_subjects
        number = 0 if wide else sum(not _is_finding(record) and (many or not _measures(record)) for record in self.results)
        passed = [Line(f"{count(number, 'check')} passed", prefix="✔ ")] if number else []
        if not rows:
            return [Line(), *passed] if passed else []
        subject = [Column("SUBJECT")] if many else []
        columns = (MARK_COLUMN, Column("RESULT"), *subject, Column("CHECK"), Column("DETAILS", folds=True, below=True))
        cells = []
        for row in rows:
            record = row.records[0]
            verdict = record.result.verdict
            cells.append((SYMBOLS[verdict], verdict, *([record.subject] if subject else []), record.check, _details(row, wide=wide)))
        return [Line(), Table(columns, tuple(cells)), *passed]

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


def _with_details(everything: _Shown, details: Sequence[Detail]) -> _Shown:
    """`details`: for the findings in the order of the fields. Only a row has a brief form."""
    remaining = iter(details)
    rows = [row._replace(detail=next(remaining)) for row in everything.rows]
    of_doctor = [finding for finding in everything.of_doctor if next(remaining) is not Detail.HIDDEN]
    of_lint = [line for line in everything.of_lint if next(remaining) is not Detail.HIDDEN]
    accepted = () if next(remaining, None) is Detail.HIDDEN else everything.accepted
    rest = rest_line(details, "migrate preflight -o wide")
    return _Shown([row for row in rows if row.detail is not Detail.HIDDEN], of_doctor, of_lint, accepted, rest)


def _is_finding(record: Any) -> bool:
    return record.result.verdict not in ("ok", "skip")


def _urgency(record: Any) -> tuple[int, bool, bool]:
    return _ORDER[record.result.verdict], not record.data.get("blocks_later"), record.result.passes or not record.data.get("about_data")


def _details(row: _Row, *, wide: bool) -> str:
    record, *same = row.records
    message = ("blocks when its turn comes: " if record.data.get("blocks_later") else "") + str(record.result.message)
    if wide:
        return message + (f" (passes for {len(same)} more)" if same else _values(record.result))
    if row.detail is Detail.BRIEF:
        return brief(message) + (f" (and {len(same)} more)" if same else "")
    names = listed([other.subject for other in same])
    if any(other.result.message != record.result.message for other in same):
        return f"{message} (similar for {names}; -o wide lists each)"
    return f"{message} (also {names})" if same else message


def _same_passed_checks_together(records: Sequence[Any]) -> list[list[Any]]:
    """A check that passes for many subjects gets one row, or thousands of these would hide the findings."""
    passes = Counter(record.check for record in records if not _is_finding(record))

    def row_of(place: int, record: Any) -> object:
        return record.check if not _is_finding(record) and passes[record.check] > _MOST_VARIANTS else place

    return [*grouped((row_of(place, record), record) for place, record in enumerate(records)).values()]


def _reason(line: Acceptance) -> str:
    return line.reason or ("`accept-waiting` applies when this node is drained" if line.is_prefix else "")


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
    text = ", ".join(f"{key}={value}" for key, value in answer.values.items() if key not in ("answers", "accepted"))  # they have many lines
    return f" ({text})" if text else ""


def _effect_of(command: str) -> str:
    return "shows why" if command.startswith(("migrate preflight", "migrate doctor")) else "fixes it"
