"""What the journal records so that a copy of it can be restored. All of it is in `meta`, which earlier versions ignore."""

from __future__ import annotations

import json
from collections.abc import Sequence

from portkey_migrate.journal import statements
from portkey_migrate.journal.created_objects import CreatedObjects
from portkey_migrate.journal.forecasts import Forecast
from portkey_migrate.journal.restoration import MARGIN
from portkey_migrate.journal.rows import Position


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
