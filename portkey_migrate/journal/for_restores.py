"""What the journal records so that a copy of it can be restored. All of it is in `meta`, which earlier versions ignore.

A forecast has the changes that the next steps of an app will make (`moves/lost_computer/write_ahead.py`).
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from portkey_migrate.core.model import Change
from portkey_migrate.journal import statements
from portkey_migrate.journal.archive import MARGIN
from portkey_migrate.journal.created_objects import CreatedObjects
from portkey_migrate.journal.rows import Position, Row, change_text, text, undo_text, when


@dataclass(frozen=True)
class Expected:
    """What a step will record with its first attempt."""

    change: Change
    undo: tuple[Change, ...]
    key: str  # of its transition; a guess if that has not begun
    shows: bool  # its object tells whether it was sent

    def is_like(self, row: Row) -> bool:
        """Whether a restore would record the same change and undo as this row has."""
        sent = row.change
        is_same = (
            sent is not None and sent.ref == self.change.ref and text([sent.before, sent.after]) == text([self.change.before, self.change.after])
        )
        return self.shows and is_same and undo_text(row.undo) == undo_text(self.undo)

    def with_key(self, key: str) -> Expected:
        """The same for a transition with another key."""
        return _expected(json.loads(json.dumps(_data(self)).replace(self.key, key)))


@dataclass(frozen=True)
class Forecast:
    after: int  # the newest transition of the app when it was made
    made: datetime
    steps: Mapping[str, Mapping[str, Expected]]  # by the state that their transition reaches, and by the name of their row

    def stored(self) -> str:
        steps = {state: {name: _data(expected) for name, expected in rows.items()} for state, rows in self.steps.items()}
        return text({"after": self.after, "made": when(self.made), "steps": steps})

    @classmethod
    def of(cls, stored: str) -> Forecast:
        data = json.loads(stored)
        steps = {state: {name: _expected(expected) for name, expected in rows.items()} for state, rows in data["steps"].items()}
        return cls(data["after"], datetime.fromisoformat(data["made"]), steps)


def _data(expected: Expected) -> dict[str, object]:
    """The change and the undo have the text of a row, so that a later format converts them in the same way."""
    return {"change": change_text(expected.change), "undo": undo_text(expected.undo), "key": expected.key, "shows": expected.shows}


def _expected(data: Mapping[str, str]) -> Expected:
    return Expected(Row.decoders["change"](data["change"]), Row.decoders["undo"](data["undo"]), data["key"], bool(data["shows"]))


class ForRestores(CreatedObjects):
    """The part of `Journal` that copies and restores use."""

    def image(self) -> tuple[Position, bytes]:
        """The journal as one file, with its position."""
        self._commits.flush()
        return self._commits.image(lambda db: Position(*db.execute(statements.POSITION).one()))

    def next_transition_id(self) -> int:
        with self._read() as db:
            return int(db.execute(statements.NEXT_TRANSITION_ID).scalar_one())

    def record_forecast(self, subject_id: str, forecast: Forecast) -> None:
        self._set_meta(f"forecast {subject_id}", forecast.stored())

    def forecast(self, subject_id: str) -> Forecast | None:
        """The latest forecast of a subject, unless a rollback has followed it."""
        stored = self._meta_value(f"forecast {subject_id}")
        forecast = Forecast.of(stored) if stored else None
        if forecast is None or any(move.direction == "back" and move.id > forecast.after for move in self.transitions(subject_id)):
            return None
        return forecast

    def unrestored(self) -> list[str]:
        """The subjects that a restore has not brought up to date with the clusters."""
        return list(json.loads(self._meta_value(statements.UNRESTORED) or "[]"))

    def set_unrestored(self, subject_ids: Sequence[str]) -> None:
        self._set_meta(statements.UNRESTORED, json.dumps([*subject_ids]))

    def mark_as_lagging(self) -> None:
        """For a copy that was not restored but can lack steps. Nothing moves until `migrate state restore` has compared it with the clusters."""
        self._set_meta(statements.SKIPPED_IDS, str(self.next_transition_id() + MARGIN))
        self.set_unrestored([subject.id for subject in self.subjects()])

    def _meta_value(self, name: str) -> str:
        with self._read() as db:
            return db.scalar(statements.META_VALUE, {"its_name": name}) or ""

    def _set_meta(self, name: str, value: str) -> None:
        self._commits.write(lambda db: db.execute(statements.SET_META, {"name": name, "value": value}), ("meta",))
