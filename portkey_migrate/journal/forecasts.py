"""The changes that the next steps of an app will make, as the journal stores them for a restore (`moves/lost_computer/write_ahead.py`)."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime

from portkey_migrate.core.model import Change
from portkey_migrate.journal.rows import Row, change_text, text, undo_text, when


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
