"""`make demo`: moves two apps to Talos, rolls them back and moves them again, in the lab.

It runs the real commands. The exit status is 0 only if the lab's verdict is clean.
"""

import os
import pty
import sys
import time
from dataclasses import dataclass
from itertools import dropwhile, takewhile
from pathlib import Path
from typing import Any

from docs.generators.terminal_output import final_lines, read_to_end
from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal import processes, run, subjects
from portkey_migrate.commands.rehearsal.rehearse import folders
from portkey_migrate.commands.report.drawing.formats import render
from portkey_migrate.commands.report.drawing.terminal import Terminal, terminal_of
from portkey_migrate.commands.report.failures import Failure
from portkey_migrate.commands.report.rehearsal import WHOLE_EXAMPLE
from portkey_migrate.core.errors import Blocked, MigrateError
from portkey_migrate.core.text import shell_line

SEED, WORLD = 1, "portkey"
SIDES = {"source": "served by K3s", "target": "served by Talos", "none": "down"}
APPS = {"speedtest": "without data", "vaultwarden": "with a volume on Ceph"}
_SHOWN = ("vaultwarden", 1)  # the move whose output is shown: the first cutover with a downtime
_REFUSED = ("vaultwarden", 0)  # the move that first meets a stale backup
_UNTIL_NEXT_BACKUP = 7 * 3600  # seconds; that of vaultwarden runs every six hours
_LINES_OF_THE_REPORT = 5
_STDOUT = terminal_of(sys.stdout)  # before `main` changes the environment


@dataclass
class DemoScreen:
    """Prints each command with the cluster that serves the users after it, as the lab sees it."""

    rehearsal: run.RunningRehearsal

    def run_command(self, verb: str, subject: str, *, shows_output: bool = False, refusal: int | None = None) -> bool:
        """Returns whether the command has succeeded, or has ended with the status of the expected `refusal`. Of that, it shows the cause."""
        argv = (verb, *subject.split("/"), *(["-y"] if shows_output else []))
        result, progress = self._run(argv, refusal)
        users = self.rehearsal.lab.ask("users").get(subject.removeprefix("app/"))
        serves = f", {SIDES[users['serves']]}" if users is not None else ""
        _write(f"$ migrate {' '.join(argv):<34} # {self.rehearsal.state_of(subject)}{serves}")
        if result.code == refusal:
            _write(*takewhile(lambda line: not line.lstrip().startswith("fix "), dropwhile(lambda line: "PKM-" not in line, progress)))
        elif shows_output or result.code:
            _write(*progress, *(result.out.splitlines() if result.code else []))
        return result.code == (refusal or 0)

    def show_report(self) -> bool:
        """Only its beginning, up to the app that moves next."""
        result, _ = self._run(("report",))
        lines = [line for line in result.out.splitlines() if line and "This is the lab" not in line]
        _write(f"$ {'migrate report':<42} # the first lines, for the team", *lines[1:_LINES_OF_THE_REPORT])
        return result.code == 0

    def show_stale_backup(self, app: str) -> bool:
        """Returns whether the move was refused. The next scheduled backup then succeeds."""
        self.rehearsal.lab.ask("scenario", name="backup-31h-old", app=app)
        is_refused = self.run_command("advance", f"app/{app}", refusal=Blocked.exit)
        self.rehearsal.lab.ask("advance", seconds=_UNTIL_NEXT_BACKUP)
        _write(f"({_UNTIL_NEXT_BACKUP // 3600} hours later, VolSync has made a new backup)")
        return is_refused

    def _run(self, argv: tuple[str, ...], refusal: int | None = None) -> tuple[processes.CommandResult, list[str]]:
        """The result of a command, and the lines that stay on its terminal."""
        folder = self.rehearsal.scratch / "commands" / f"{len(self.rehearsal.commands) + 1:02d}{'-refused' if refusal else ''}"
        screen, device = pty.openpty()
        command = processes.start(argv, self.rehearsal.home, self.rehearsal.state, self.rehearsal.lab.path, folder=folder, stderr_fd=device)
        os.close(device)
        progress = [line for line in final_lines(read_to_end(screen)) if "This is the lab" not in line]
        result = command.wait()
        if result.code != refusal:  # the verdict counts each other failure
            self.rehearsal.commands.append(result)
        return result, progress

    def prepare_move(self, app: str) -> bool:
        """Waits for the app's window before an outage, and runs its tasks, again if the wait made their results too old."""
        now = self.rehearsal.lab.ask("stats")["now"]
        before_outage = self.rehearsal.state_of(f"app/{app}") == "prepared"
        window_start = subjects.window_opens(self.rehearsal.plan, f"app/{app}", now) if before_outage else None
        if window_start is not None:
            self.rehearsal.lab.ask("advance", until=window_start)
            _write(f"({(window_start - now) / 3600:.0f} hours later, its maintenance window opens)")
        tasks = [need for need, _ in subjects.prerequisites(self.rehearsal.plan, f"app/{app}") if need.startswith("task/")]
        due = [task for task in tasks if window_start is not None or self.rehearsal.state_of(task) != "done"]
        return all(self.run_command("advance", task) for task in due)

    def finish_soak(self, app: str) -> None:
        """Advances the lab's time to the end of the app's soak."""
        soak_end = subjects.read_subjects(self.rehearsal.state)[f"app/{app}"].soak_until
        if soak_end is not None:
            now = self.rehearsal.lab.ask("stats")["now"]
            self.rehearsal.lab.ask("advance", until=soak_end.timestamp())
            _write(f"({(soak_end.timestamp() - now) / 3600:.0f} hours later, its soak ends)")


def _write(*lines: str) -> None:
    sys.stdout.write(_STDOUT.print("".join(f"{line}\n" for line in lines)))
    sys.stdout.flush()


def run_demo(rehearsal: run.RunningRehearsal) -> bool:
    """Runs the whole demo. Returns False if a command did not end as expected."""
    screen = DemoScreen(rehearsal)
    _write("Two simulated clusters, with users who write. Your clusters are not touched.")
    rehearsal.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
    for app, kind in APPS.items():
        _write(f"{app}, {kind}: to Talos, back to K3s, and to Talos again")
        moves = (("advance", "prepared"), ("advance", "protected"), ("rollback", "prepared"), ("advance", "protected"))
        for number, (verb, state) in enumerate(moves):
            if verb == "advance" and not screen.prepare_move(app):
                return False
            if (app, number) == _REFUSED and not screen.show_stale_backup(app):
                return False
            if not screen.run_command(verb, f"app/{app}", shows_output=(app, number) == _SHOWN) or rehearsal.state_of(f"app/{app}") != state:
                return False
            rehearsal.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
        screen.finish_soak(app)
        if not screen.run_command("advance", f"app/{app}"):
            return False
    return screen.show_report()


def main() -> int:
    start = time.perf_counter()
    processes.import_modules()
    os.environ.update(TERM="xterm", COLUMNS="80", NO_COLOR="1")  # of the terminal that the commands get
    home = paths.home(None)
    request = run.RehearsalRequest(f"app/{[*APPS][-1]}", SEED, WORLD, draws=False)
    with folders(home, request, None) as (state, scratch), run.start_rehearsal(request, home, state, scratch) as rehearsal:
        rehearsal.other_apps = tuple(f"app/{app}" for app in APPS)
        succeeded = run_demo(rehearsal)
        document = run.result_document(rehearsal, start)
    clean = succeeded and document["verdict"] == "clean"
    _print_result(document, state, clean=clean)
    return 0 if clean else 11


def _print_result(document: dict[str, Any], state: Path, *, clean: bool) -> None:
    _write("", f"Result of {document['virtual_seconds'] / 86400:.0f} simulated days, from the lab's own records: {'clean' if clean else 'not clean'}")
    for app in document["apps"]:
        requests, down = sum(app["acknowledged"][side] for side in ("source", "target")), app["outage_seconds"]
        _write(f"  {app['name']}: {requests:,} requests answered, {app['lost_writes']} writes lost, {down:.0f} s down in all")
    _write(*(f"  not clean: {reason}" for reason in document["reasons"]))
    # `make demo` does not put the command on the PATH: it is beside the Python that runs this.
    programs = shell_line([os.path.relpath(Path(sys.executable).parent)])
    _write(
        "",
        "To see what the demo did, and to try the whole plan in a new lab:",
        f'  export PATH="$PWD"/{programs}:"$PATH"',
        f"  migrate history --state {shell_line([os.path.relpath(state)])}",
        f'  eval "$(migrate lab up --world {WHOLE_EXAMPLE})" && migrate advance',
    )


def run_main() -> int:
    try:
        return main()
    except MigrateError as error:
        sys.stderr.write(render(Failure(error), "table", Terminal()))
        return error.exit


if __name__ == "__main__":
    sys.exit(run_main())
