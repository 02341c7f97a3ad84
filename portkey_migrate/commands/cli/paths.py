"""Finds the folder with phases/, and the state beside it. An option overrides the environment."""

import os
from pathlib import Path

from portkey_migrate.core.errors import NoPlan
from portkey_migrate.core.hints import Hint


def home(named: str | None) -> Path:
    """The named folder, or the nearest one from here upwards that has phases/."""
    named = named or os.environ.get("PORTKEY_MIGRATE_HOME")
    start = Path(named).expanduser() if named else Path.cwd()
    for folder in [start] if named else [start, *start.parents]:
        if (folder / "phases").is_dir():
            return folder.absolute()
    searched = str(start) if named else f"{start} and every directory above it"
    hint = ("migrate init", Hint("migrate state restore", "after the loss of a computer"))
    raise NoPlan("no plan was found: there is no phases/ directory", why=f"searched {searched}", hint=hint)


def home_or_here(named: str | None) -> Path:
    """The folder for a plan that may not exist yet: that of the nearest plan, else the named folder or the current one."""
    try:
        return home(named)
    except NoPlan:
        return Path(named or os.environ.get("PORTKEY_MIGRATE_HOME") or ".").expanduser().absolute()


def has_plan(named: str | None) -> bool:
    return (home_or_here(named) / "phases").is_dir()


def state(named: str | None, home_named: str | None, *, new: bool = False) -> Path:
    """The folder of the journal: named, or from the environment, or `state/` beside phases/. It may not exist yet. `new`: nor may the plan."""
    named = named or os.environ.get("PORTKEY_MIGRATE_STATE")
    return Path(named).expanduser().absolute() if named else (home_or_here(home_named) if new else home(home_named)) / "state"
