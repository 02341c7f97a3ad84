"""Next commands for a lab of `migrate lab up`. Its clock stands still between two commands, so a soak or a closed window needs `migrate lab wait`."""

import math
import os
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Command, Line
from portkey_migrate.core.text import as_in_a_plan
lazy from portkey_migrate.commands.rehearsal.lab_session import is_for_single_apps
lazy from portkey_migrate.commands.rehearsal.lab_sockets import exports_for, recorded_socket
lazy from portkey_migrate.core.errors import MigrateError
lazy from portkey_migrate.moves.control.transitions import Outcome

if TYPE_CHECKING:
    from portkey_migrate.commands.session.session import Connections, Session


def unused_labs(home: Path) -> list[Line | Command]:
    """A warning for each lab of this plan, unless this terminal uses one. Its commands would go to the real clusters."""
    records = [] if os.environ.get("PORTKEY_MIGRATE_LAB") else sorted(home.glob("state/lab/*/lab.json"))
    lines: list[Line | Command] = []
    for record in records:
        if exports := exports_for(record.parent):
            lines += [Line("Warning: A lab is running for this plan, but this terminal does not use it."), Command(exports, label="To use it:")]
    return lines


class LabHints(NamedTuple):
    """For an open session. It changes nothing for real clusters, or in a rehearsal."""

    state_folder: Path
    connections: Connections

    def add_to_error(self, error: MigrateError) -> None:
        """For a refusal that only time ends."""
        if error.until is not None and self._world():
            wait = self._wait(error.until)
            error.hint = f"{wait} && {error.hints[0]}" if error.proposes("advance") else wait

    def add_to_result(self, outcome: Outcome, session: Session) -> Sequence[str]:
        """The last line of a result says what comes next. It has no subject if all phases wait."""
        lines, id_ = outcome.lines, outcome.subject
        if not outcome.ahead or not (world := self._world()):
            return lines
        if outcome.ahead == "plan":
            return [*lines[:-1], "Next: migrate lab verdict"] if is_for_single_apps(world) else lines
        now, subjects = self.connections.ports.clock.now(), session.journal.subjects()
        ends = {subject.id: subject.soak_until for subject in subjects if subject.soak_until is not None and subject.soak_until > now}
        if not ends:
            return lines
        of_phase = [ends[subject.id] for subject in subjects if subject.id in ends and id_ == f"phase/{subject.phase}"]
        hint = f"To end the soak in the lab: {self._wait(ends.get(id_) or max(of_phase, default=min(ends.values())))}"
        return [*lines[:-1], hint, lines[-1]] if id_ else [*lines, hint, "Then: migrate advance"]

    def _world(self) -> str:
        """From the name of the journal's folder, because the lab answers no control request while this command is connected to it."""
        socket = os.environ.get("PORTKEY_MIGRATE_LAB")
        if not socket:
            return ""
        return self.state_folder.name.rpartition("-")[0] if recorded_socket(self.state_folder) == socket else ""

    def _wait(self, end: datetime) -> str:
        minutes = max(math.ceil((end - self.connections.ports.clock.now()).total_seconds() / 60), 1)
        return f"migrate lab wait {as_in_a_plan(60 * minutes)}"
