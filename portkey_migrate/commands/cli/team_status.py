"""Collects the page of `report` and `serve` from the journal and the plan. It contacts no cluster and takes no lock."""

from datetime import UTC, tzinfo
from pathlib import Path
from zoneinfo import ZoneInfo

from portkey_migrate.commands.cli import journal_status
from portkey_migrate.commands.cli.run_command import SharedOptions
from portkey_migrate.commands.report.team import team_page
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.errors import MigrateError, PlanInvalid
from portkey_migrate.core.model import Plan
from portkey_migrate.core.text import count
from portkey_migrate.journal import guard_file
from portkey_migrate.journal.read import load


class TeamStatus:
    """Reads the page as often as it is needed. The plan is read again only after one of its files has changed."""

    def __init__(self, shared: SharedOptions) -> None:
        """Nothing is read yet."""
        self._shared = shared
        self._files: object = None
        self._loaded: Plan | None = None

    def page(self) -> team_page.TeamPage:
        """The page now. A plan that cannot be read does not hide what the journal knows."""
        state = self._shared.state_folder
        snapshot = load(state, page=None, past=True, moves=True)
        plan, error = self._plan()
        recorded = str(snapshot.plan.get("timezone", "")) if snapshot is not None else ""
        tz = UTC if self._shared.utc else _zone(plan.timezone if plan is not None else recorded)
        now = journal_status.now_of(snapshot, state)
        guard = guard_file.load(state)
        return team_page.build(snapshot, plan, now=now, state_folder=journal_status.relative(state), tz=tz, plan_error=error, guard=guard)

    def _plan(self) -> tuple[Plan | None, str]:
        try:
            folder = self._shared.plan_folder
            files = [(path, path.stat().st_mtime_ns) for path in sorted(Path(folder, "phases").iterdir())]
            if self._files != files:
                self._loaded, self._files = load_plan(folder), files
        except PlanInvalid as error:
            return None, f"The plan has {count(len(error.faults), 'fault')}, so parts of this page are unknown: migrate lint"
        except (MigrateError, OSError) as error:
            reason = error.strerror if isinstance(error, OSError) else error.what
            return None, f"The plan cannot be read, so parts of this page are unknown: {reason}."
        return self._loaded, ""


def _zone(name: str) -> tzinfo | None:
    """The time zone of the plan, because its users read the page. None: that of this machine."""
    try:
        return ZoneInfo(name)
    except ValueError, OSError, KeyError:  # a journal from elsewhere can contain any name
        return None
