"""The options that several verbs share."""

from collections.abc import Callable
from functools import reduce
from typing import Any

import click

from portkey_migrate.commands.cli import completion
from portkey_migrate.commands.report.drawing import formats
lazy from portkey_migrate.commands.cli import printing
lazy from portkey_migrate.systems.local import log

Command = Callable[..., Any]


def output(*only: str) -> Callable[[Command], Command]:
    """`-o FORMAT`; `only`: the formats that a verb has, else every file in report/formats."""
    return click.option("-o", "--output", type=click.Choice(list(only) or formats.names()), default="table", show_default=True, help="Output format.")


def folders(command: Command) -> Command:
    """`-C` and `--state`, after the verb as before it."""
    help_ = "The directory that holds the journal. Default: state/ beside phases/."
    command = click.option("--state", metavar="DIR", shell_complete=completion.folders, help=help_, envvar="PORTKEY_MIGRATE_STATE")(command)
    help_ = "The directory with phases/. Default: the nearest, from here upwards."
    return click.option("-C", "home", metavar="DIR", shell_complete=completion.folders, help=help_)(command)


def utc(command: Command) -> Command:
    return click.option("--utc", is_flag=True, help="Show times in UTC instead of local time.")(command)


def _show_log(context: click.Context, _: click.Parameter, verbose: bool) -> None:  # noqa: FBT001 (the signature of click's callbacks)
    """The levels of the libraries' loggers stay as they are: proxmoxer and urllib3 would print what they send."""
    if verbose and not context.resilient_parsing:
        context.with_resource(log.to_screen(printing.log_line))


def clusters(command: Command) -> Command:
    """How to connect to the two clusters, and `--verbose`. These options override the settings file."""
    help_ = "Also show each step and request on stderr."
    command = click.option("--verbose", is_flag=True, expose_value=False, callback=_show_log, help=help_)(command)
    for name, help_ in (
        ("--target-context", "The kubeconfig context of the Talos cluster."),
        ("--source-context", "The kubeconfig context of the K3s cluster."),
    ):
        command = click.option(name, metavar="NAME", help=help_)(command)
    return click.option("--kubeconfig", metavar="FILE", shell_complete=completion.files, help="Default: $KUBECONFIG, with several files merged.")(
        command
    )


def confirmations(command: Command) -> Command:
    """How questions are answered without a terminal. `-y` never answers one that needs a typed name."""
    command = click.option("--no-input", is_flag=True, help="Never ask. A question without an answer ends with exit status 2.")(command)
    command = click.option("--confirm", metavar="NAME", default="", help="Answers one question that asks for a typed name.")(command)
    help_ = "Answers yes/no questions, such as whether to start a downtime, but not those that ask for a typed name or about your own work."
    return click.option("-y", "--yes", is_flag=True, help=help_)(command)


def of_a_change(*, events: bool = False) -> Callable[[Command], Command]:
    """The options of a verb that changes the migration. `events`: it can also report its progress as JSON."""
    help_ = "Format of the progress on stderr."
    progress: Callable[[Command], Command] = click.option("--events", type=click.Choice(["text", "jsonl"]), default="text", help=help_)
    in_the_help = (confirmations, clusters, output("table", "wide", "json", "yaml", "name"), *([progress] if events else []), utc, folders)
    return lambda command: reduce(lambda decorated, add: add(decorated), reversed(in_the_help), command)
