"""`migrate try`."""  # noqa: N999 (each file has the name of its verb, and `root.py` imports it by that text)

import re

import click

from portkey_migrate.commands.cli import options, run_command, subjects
lazy from portkey_migrate.systems.kube.quantities import value_of


def _bytes(_context: click.Context, _option: click.Parameter, text: str) -> int:
    if not re.fullmatch(r"0|[0-9]{1,6}(\.[0-9]{1,3})?(Ki|[MGT]i?)", text):
        raise click.BadParameter(f"{text!r} is not a size such as 500Mi or 20Gi")
    return int(value_of(text))


@click.command("try", cls=run_command.Verb)
@subjects.argument("app NAME", required=True)
@click.option("--keep", is_flag=True, help="Leave the trial running, so that you can inspect it.")
@click.option(
    "--copy-up-to", "limit", metavar="SIZE", default="5Gi", show_default=True, callback=_bytes, help="A volume with more data than this starts empty."
)
@options.of_a_change(events=True)
def command(subject: tuple[str, ...], keep: bool, limit: int, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Starts a prepared app on Talos for a test, without a downtime.

    It runs on a throwaway copy of its data, and reaches only its own Pods and DNS. K3s keeps serving its users. The trial passes (exit
    status 0), fails or is inconclusive (both 3). `migrate rollback app NAME` removes one that was kept or interrupted.

    In an all-at-once migration, it runs on K3s from a restored export, and does not test Talos itself.
    """
    wanted = run_command.known_app(shared, subjects.parse(subject))
    return run_command.run("try", shared, wanted, lambda session: session.try_app(wanted, keep=keep, limit=limit))
