"""`migrate lab`."""

import sys
from contextlib import suppress

import click

from portkey_migrate.commands.cli import completion, options, paths, printing, run_command, subjects
from portkey_migrate.commands.report.drawing.pages import Lines
from portkey_migrate.commands.report.rehearsal import Rehearsal, lab_start
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.plan import times
from portkey_migrate.core.text import shell_line
lazy from portkey_migrate.commands.rehearsal import lab_session


@click.group("lab", no_args_is_help=True)
def command() -> None:
    """Starts simulated clusters on which every command works. No real cluster is used.

    `lab up` prints two export lines. After you run them, `migrate status`, `migrate advance` and the other commands use the lab.
    """


@command.command("up", cls=run_command.Verb, busy="Starting the lab")
@click.option("--world", metavar="NAME|FILE", default="portkey", show_default=True, shell_complete=completion.worlds, help="The simulated clusters.")
@click.option("--seed", type=int, default=1, show_default=True, help="The random seed for latencies, faults and requests.")
@options.folders
def up(world: str, seed: int, shared: run_command.SharedOptions) -> None:
    """Starts the lab in the background and prints two export lines.

    For the plan of `migrate init --example`, the world `portkey` has both clusters and 4 apps, so that one can move right away. `portkey-start-apps`
    has only K3s with all 29 apps, for all phases. To try `migrate init`, use `attic`, `rack`, `shelf` or `solo`.

    kubectl works on the simulated clusters too. Time passes in the lab only while `migrate` runs, and with `migrate lab wait 1h`.
    """
    exports = lab_session.up(world=world, seed=seed, folder=paths.home_or_here(shared.home))
    printing.result(Lines(tuple(f"export {name}={shell_line([value])}" for name, value in exports.items())), "name")
    next_ = lab_session.first_command(world) if paths.has_plan(shared.home) else "migrate init"
    kubeconfig = lab_session.kubeconfig(exports)
    is_for_single_apps = lab_session.is_for_single_apps(world)
    printing.notice(lab_start(world, seed, kubeconfig, next_, is_for_single_apps=is_for_single_apps, shows_exports=sys.stdout.isatty()))


@command.command("wait")
@click.argument("duration", metavar="DURATION")
@printing.busy("Letting the time pass")
def wait(duration: str) -> None:
    """Lets time pass in the lab: 90s, 15m, 48h, 7d."""
    passing = seconds(duration)
    printing.result(Lines((lab_session.wait(passing),)))


@command.command("users")
def users() -> None:
    """Shows what users of the apps see now."""
    printing.result(Lines(tuple(lab_session.users())))


@command.command("break")
@click.argument("fault", metavar="FAULT")
@subjects.argument()
def break_(fault: str, subject: tuple[str, ...]) -> None:
    """Breaks something: the name of a scenario, or KIND@N for a fault at the Nth mutating call from now.

    A scenario affects one app: the one you name, or else the first one.
    """
    wanted = subjects.parse(subject)
    printing.result(Lines((lab_session.break_(fault, wanted.partition("/")[2] if wanted else ""),)))


@command.command("verdict")
@options.output("table", "json", "yaml")
@printing.busy("Comparing the writes")
def verdict(output: str) -> int:
    """Reports what users saw during all moves so far. Exit 11 if something went wrong for them."""
    page = Rehearsal(lab_session.verdict())
    printing.result(page, output)
    return page.exit


@command.command("down")
def down() -> None:
    """Stops the lab. Its journal stays in state/lab/."""
    lab_session.down()
    sys.stderr.write("The lab has stopped. Now run: unset PORTKEY_MIGRATE_LAB PORTKEY_MIGRATE_STATE\n")


def seconds(text: str) -> float:
    """Seconds of a duration such as `90s`, `15m`, `1h30m` or `7d`."""
    with suppress(ValueError):
        if total := times.seconds(text):
            return total
    raise Usage(f"{text!r} is not a duration", why="a duration is a number and a unit: 90s, 15m, 48h, 7d", hint="migrate lab wait 7d")
