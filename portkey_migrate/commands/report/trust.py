"""`migrate trust`: the contents of a journal from elsewhere, and what commands would do with it."""

import json
from collections.abc import Iterator, Sequence
from datetime import tzinfo
from pathlib import Path
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Block, Column, Line, Table
from portkey_migrate.core.errors import UntrustedJournal
from portkey_migrate.core.model import Change
from portkey_migrate.core.text import count
from portkey_migrate.journal import seal
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.read import Snapshot, load
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.kinds import lifecycle

_FACTS = (Column("TOPIC"), Column("IN THE JOURNAL", folds=True))
_UNFINISHED = (Column("SUBJECT"), Column("MOVE"), Column("STARTED"), Column("OPERATOR"))
_TARGETS = (Column("APP"), Column("NAMESPACE"), Column("WORKLOADS AND IMAGES", folds=True))
_EFFECTS = (Column("COMMAND"), Column("SUBJECT"), Column("ACTION"), Column("OBJECT", folds=True))


class Effect(NamedTuple):
    """One thing that a command would do."""

    command: str  # advance | rollback
    subject: str
    action: str  # create | patch | delete; `run` for a step that has not read its object yet
    object: str


class Target(NamedTuple):
    """The objects of an app from the journal. Later steps change these objects, whatever the name of the app is."""

    app: str
    namespace: str
    parts: str


class Contents(NamedTuple):
    """A journal, for the operator who decides whether to trust it."""

    journal: Snapshot | None = None
    untrusted: str = ""  # why no command acts on it
    effects: Sequence[Effect] = ()  # deletions first
    targets: Sequence[Target] = ()
    tz: tzinfo | None = None

    @classmethod
    def read(cls, state: Path, tz: tzinfo | None = None) -> Contents:
        """Connects to no cluster."""
        journal = load(state, page=None)
        try:
            seal.refuse_untrusted(state)
        except UntrustedJournal as error:
            view = ReadOnlyJournal(state)
            subjects = view.subjects()
            effects = dict.fromkeys(effect for subject in subjects for effect in _effects(view, subject))
            targets = [target for subject in subjects for target in _targets(view, subject)]
            return cls(journal, error.reason, sorted(effects, key=lambda one: one.action != "delete"), targets, tz)
        return cls(journal, tz=tz)

    def names(self) -> list[str]:
        return [one.object for one in self._deletions()]

    def document(self) -> dict[str, Any]:
        last = self.journal.operator if self.journal is not None else None
        pins = self.journal.pins if self.journal is not None else {}
        moves = self.journal.open if self.journal is not None else ()
        return {
            "kind": "JournalContents",
            "untrusted": self.untrusted,
            "plan": str(self.journal.plan.get("name", "")) if self.journal is not None else "",
            "lastWritten": {"who": last.who, "host": last.host, "at": words.utc(last.since)} if last is not None else None,
            "clusters": {
                role: {"uid": one.uid, "caSha256": one.ca_sha256, "pinned": words.utc(one.at), "who": one.who} for role, one in pins.items()
            },
            "unfinished": [
                {"subject": one.subject, "leaves": one.leaves, "reaches": one.reaches, "begun": words.utc(one.begun), "who": one.who}
                for one in (move.transition for move in moves)
            ],
            "effects": [one._asdict() for one in self.effects],
            "targets": [one._asdict() for one in self.targets],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        if self.journal is None:
            return [Line("There is no journal.")]
        if not self.untrusted:
            return [Line("This journal is trusted already.")]
        out: list[Block] = [
            Line(f"Commands refuse to use this journal: {self.untrusted}.", strong=True),
            Line(),
            Table(_FACTS, tuple(self._facts(self.journal))),
        ]
        if self.journal.open:
            out += [
                Line(),
                Line("Unfinished moves. The next command for the subject continues them:"),
                Table(_UNFINISHED, tuple(self._unfinished(self.journal))),
            ]
        if self.targets:
            out += [Line(), Line("Objects of the apps. Commands for an app change these:"), Table(_TARGETS, tuple(self.targets))]
        deletions = self._deletions()
        rest = len(self.effects) - len(deletions)
        out += [
            Line(),
            Line(
                f"Commands would make these changes: {count(len(deletions), 'deletion')}, {count(rest, 'other change')}.",
                strong=True,
            ),
        ]
        shown = self.effects if wide else deletions
        return [*out, Table(_EFFECTS, tuple(shown))] if shown else out

    def _deletions(self) -> list[Effect]:
        return [one for one in self.effects if one.action == "delete"]

    def _facts(self, journal: Snapshot) -> Iterator[tuple[str, str]]:
        yield "plan", str(journal.plan.get("name", ""))
        if journal.operator is not None:
            yield "last written", f"{words.moment(journal.operator.since, self.tz)} by {journal.operator.who}@{journal.operator.host}"
        for role, pin in journal.pins.items():
            yield f"{role} cluster", f"kube-system {pin.uid}, CA {pin.ca_sha256[:12]}, pinned {words.moment(pin.at, self.tz)} by {pin.who}"

    def _unfinished(self, journal: Snapshot) -> Iterator[tuple[str, ...]]:
        for one in (move.transition for move in journal.open):
            way = f"{one.leaves} -> {one.reaches}{' (rollback)' if one.direction == 'back' else ''}"
            yield one.subject, way, words.moment(one.begun, self.tz), one.who


def _effects(view: ReadOnlyJournal, subject: Subject) -> Iterator[Effect]:
    """The rest of the unfinished move, then what a rollback would undo."""
    move = view.open_transition(subject.id)
    for row in view.rows(move.id) if move is not None else ():
        if row.done_at is None and row.change is not None:
            yield _effect("advance", subject.id, row.change)
        elif row.done_at is None and row.item["do"] == "step":
            step = row.item["step"]
            yield Effect("advance", subject.id, "run", f"{step['kind']} {json.dumps(step['args'])}")
    states = lifecycle(subject.kind, subject.method).states
    for _, row in reversed(view.started_rows(subject.id, states[0], states)):
        yield from (_effect("rollback", subject.id, change) for change in row.undo if not change.is_noop)


def _targets(view: ReadOnlyJournal, subject: Subject) -> Iterator[Target]:
    found = next((move.found for move in reversed(view.transitions(subject.id)) if move.found), None)
    if found is not None:
        # A journal from elsewhere can lack any of these.
        members, images = found.get("members", ()), [one for one in found.get("volumes", ()) if one.get("image")]
        parts = [f"{one.get('kind')} {one.get('name')}" for one in members] + [f"{one.get('pool')}/{one['image']}" for one in images]
        yield Target(subject.id, ", ".join(dict.fromkeys(str(one.get("namespace")) for one in members)), ", ".join(parts))


def _effect(command: str, subject: str, change: Change) -> Effect:
    return Effect(command, subject, change.call, str(change.ref))
