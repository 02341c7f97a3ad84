"""The formats of the journal: how the tables of an older one are upgraded, and how its JSON is converted when it is read.

Each change of the tables or of the stored JSON that an older version would misread is a new format (tests/releases/README.md).
Nothing here imports a step, a recipe or `tables.py`: those follow today's format, and an upgrade must stay the same.
"""

import json
import sqlite3
from collections.abc import Callable, Mapping
from typing import Any, Final, Literal

from portkey_migrate.core.errors import NewerSchema
lazy from portkey_migrate.journal.earlier_releases import format_1  # only a journal of that format needs it

CURRENT: Final = 3
#: The key with which stored JSON names the format that wrote it. Format 2 did not write it.
_KEY, _UNNAMED = "format", 2

#: A stored JSON object. An item is also converted inside a rollback recipe, and a change inside an undo.
Part = Literal["inventory", "item", "change", "result", "recipe"]


def _convert_format_1(db: sqlite3.Connection) -> None:
    format_1.convert(db)


def _add_rollback_recipes(db: sqlite3.Connection) -> None:
    """The table is filled by `moves/recorded/stored_recipes.py`, which needs the plan."""
    db.execute(
        "CREATE TABLE rollback_recipes (transition INTEGER NOT NULL, recipe TEXT NOT NULL, PRIMARY KEY (transition),"
        " CONSTRAINT recipe_is_json CHECK (recipe IS NULL OR json_valid(recipe)),"
        " FOREIGN KEY(transition) REFERENCES transitions (id)) STRICT"
    )
    for trigger, event, message in (
        ("rollback_recipes_stay", "DELETE", "rows of rollback_recipes cannot be deleted"),
        ("rollback_recipes_once", "UPDATE", "a rollback recipe cannot be changed"),
    ):
        db.execute(f"CREATE TRIGGER {trigger} BEFORE {event} ON rollback_recipes BEGIN SELECT RAISE(ABORT, '{message}'); END")


#: By format: the function that turns its tables into those of the next one.
UPGRADES: Final[Mapping[int, Callable[[sqlite3.Connection], None]]] = {1: _convert_format_1, 2: _add_rollback_recipes}

#: By format and part: the function that turns that JSON into the JSON of the next format. Rows are never rewritten.
CONVERSIONS: Final[dict[tuple[int, Part], Callable[[dict[str, Any]], dict[str, Any]]]] = {}


def readable() -> range:
    """The formats that this version reads."""
    return range(min(UPGRADES), CURRENT + 1)


def described() -> str:
    """For example `formats 2 to 3`."""
    return f"formats {readable()[0]} to {CURRENT}"


def format_of(db: sqlite3.Connection) -> int:
    return int(db.execute("PRAGMA user_version").fetchone()[0])


def upgrade_tables(db: sqlite3.Connection) -> None:
    """Gives a database today's tables, within the caller's transaction. Foreign keys must be off."""
    for older in range(format_of(db), CURRENT):
        UPGRADES[older](db)
    db.execute(f"PRAGMA user_version = {CURRENT}")


def stamped(data: Mapping[str, Any]) -> dict[str, Any]:
    """The object as it is stored. An empty one stays empty, because queries compare with `{}`."""
    return {**data, _KEY: CURRENT} if data else {}


def converted(part: Part, stored: Mapping[str, Any]) -> dict[str, Any]:
    """A stored object as today's format has it."""
    data = dict(stored)
    written = data.pop(_KEY, _UNNAMED)
    if written > CURRENT:
        raise NewerSchema(f"the journal contains data of format {written}, and this version reads {described()}")
    for older in range(written, CURRENT):
        if data and (older, part) in CONVERSIONS:
            data = CONVERSIONS[older, part](data)
    return data


def decoded(part: Part, text: str) -> dict[str, Any]:
    return converted(part, json.loads(text))
