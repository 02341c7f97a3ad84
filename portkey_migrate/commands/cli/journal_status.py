"""`status`, from the journal. It asks no cluster, loads no plan and takes no lock."""

import json
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths, plan_duration
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.commands.report.status.status import Report
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.journal import guard_file, state_files
from portkey_migrate.journal.read import load

#: The number of subjects to list. The others are only counted. 200 subjects take 12 ms longer than 40.
_PAGE = 200


def read(home: str | None, state: str | None, *, utc: bool, only: str = "") -> Report:
    """Reads the status. It also works before the first command. `only`: the subject that it is about."""
    state_folder = paths.state(state, home)
    snapshot = load(state_folder, page=_PAGE, past=True, also=only)
    tz = UTC if utc else None
    if snapshot is None:
        return status_page.nothing_begun(relative(state_folder), tz=tz)._replace(seconds_left=plan_duration.load(paths.home_or_here(home)))
    guard = guard_file.load(state_folder)
    now = now_of(snapshot, state_folder)
    return status_page.build(snapshot, state_folder=relative(state_folder), now=now, tz=tz, only=only, guard=guard)


def down_apps(home: str | None, state: str | None, *, utc: bool = False) -> dict[str, str]:
    """A sentence for each app that is down now. It is added to another result, so errors of the journal are left out."""
    try:
        return read(home, state, utc=utc).down()
    except MigrateError, OSError:
        return {}


def known_names(home: str | None, state: str | None) -> list[str]:
    """Subjects for shell completion; none if the journal cannot be read, because completion must not print errors."""
    try:
        report = read(home, state, utc=True)
        return [] if report.untrusted else report.names()
    except Exception:  # noqa: BLE001 - the command itself reports the error when it runs
        return []


def now_of(snapshot: Any, state_folder: Path) -> datetime:
    """The time by the clock of the journal. The lab has its own clock, so there it is the newest time that was recorded."""
    is_lab = snapshot is not None and snapshot.world != "real"
    times = [status_page.newest(snapshot), _time_after_lab_wait(state_folder)] if is_lab else []
    return max(filter(None, times), default=None) or datetime.now(UTC)  # noqa: TID251 - only for ages on a screen


def _time_after_lab_wait(state_folder: Path) -> datetime | None:
    """From the record of `rehearsal/lab_sockets.py`, which `status` has no time to import."""
    try:
        return datetime.fromtimestamp(json.loads(state_files.read(state_folder / "lab.json"))["now"], UTC)
    except OSError, ValueError, LookupError, TypeError, OverflowError:
        return None


def relative(state_folder: Path) -> str:
    """The folder, relative to the current one if possible."""
    try:
        return f"{state_folder.relative_to(Path.cwd())}/"
    except ValueError:
        return f"{state_folder}/"
