"""The command line grammar. A verb is imported only when it is typed."""

import importlib
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click
lazy from click.shell_completion import CompletionItem

from portkey_migrate import __version__
from portkey_migrate.commands.cli import completion
from portkey_migrate.commands.cli.subjects import KIND_NAMES, nearest
from portkey_migrate.commands.cli.verbs import PURPOSES, VERBS
from portkey_migrate.core.errors import MigrateError, Usage
lazy from portkey_migrate.commands.cli import manual
lazy from portkey_migrate.journal import formats

_EPILOG = """\
A subject is `app NAME` or `app/NAME`. The kinds are {kinds}. Results go to stdout, progress goes to stderr.

Exit status: 0 done, 2 wrong usage or plan, 3 refused, 5 locked, 6 failed and rolled back, 7 needs you, 8 journal error, 9 `guard` has found a \
problem, 10 not reachable, 11 rehearsal not clean, 130 stopped.

Help for one command: migrate VERB --help
"""


class LazyGroup(click.Group):
    """Knows the verbs by their names and summaries, which are in `verbs/__init__.py`."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(VERBS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in VERBS:
            return None
        command: click.Command = importlib.import_module(f"portkey_migrate.commands.cli.verbs.{cmd_name}").command
        return command

    def resolve_command(self, ctx: click.Context, args: list[str]) -> tuple[str | None, click.Command | None, list[str]]:
        """For an unknown verb, the error suggests the most similar one."""
        verb = args[0]
        if verb == "help" and not ctx.resilient_parsing:
            _show_help(ctx)
        if verb not in VERBS and not verb.startswith("-") and not ctx.resilient_parsing:
            near = nearest(verb, list(VERBS))
            raise Usage(
                f"there is no verb {verb!r}" + (f", did you mean {near}?" if near else ""),
                why=f"the verbs are {', '.join(VERBS)}",
                hint=f"migrate {near} --help" if near else "migrate --help",
            )
        name, command, rest = super().resolve_command(ctx, args)
        return name, command, [*_options_for_the_verb(ctx.params), *rest]

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """The verbs by their purpose, then the options."""
        width = max(map(len, VERBS))
        for purpose, verbs in PURPOSES.items():
            with formatter.section(purpose):
                formatter.write_dl([(verb.ljust(width), summary) for verb, summary in verbs.items()])
        click.Command.format_options(self, ctx, formatter)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        super().format_epilog(ctx, formatter)
        formatter.write(f"\n  Messages and plans refer to the manual as docs/. It is installed in:\n  {manual.directory()}\n")

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[Any]:
        """Pressing Tab imports no verb."""
        verbs = [CompletionItem(verb, help=summary) for verb, summary in VERBS.items() if verb.startswith(incomplete)]
        return [*verbs, *click.Command.shell_complete(self, ctx, incomplete)]


def _options_for_the_verb(given: dict[str, Any]) -> list[str]:
    """The options of a verb that were typed before it: `migrate --state DIR status`. A verb that does not have one of them refuses it."""
    with_value = [f"--{name}={given[name]}" for name in ("output", "state") if isinstance(given.get(name), str)]
    return [*with_value, *(["--utc"] if given.get("utc") is True else [])]


def _show_help(ctx: click.Context) -> None:
    click.echo(ctx.get_help())
    ctx.exit()


def _show_version(ctx: click.Context, _: click.Parameter, asked: bool) -> None:  # noqa: FBT001 - click passes it by position
    if asked and not ctx.resilient_parsing:
        click.echo(f"portkey-migrate {__version__}\nReads journal {formats.described()}, writes format {formats.CURRENT}.")
        ctx.exit()


@click.group(
    cls=LazyGroup,
    context_settings={"help_option_names": ["-h", "--help"], "auto_envvar_prefix": "PORTKEY_MIGRATE"},
    invoke_without_command=True,
    options_metavar="[-C DIR]",
    subcommand_metavar="VERB [KIND NAME] [OPTIONS]",
    epilog=_EPILOG.format(kinds=", ".join(KIND_NAMES)),
)
@click.option(
    "-C", "home", metavar="DIR", shell_complete=completion.folders, help="The directory with phases/. Default: the nearest, from here upwards."
)
@click.option("-o", "--output", hidden=True, allow_from_autoenv=False)
@click.option("--state", hidden=True, allow_from_autoenv=False)
@click.option("--utc", is_flag=True, hidden=True, allow_from_autoenv=False)
@click.option(
    "--version", is_flag=True, is_eager=True, expose_value=False, allow_from_autoenv=False, callback=_show_version, help="Show the version."
)
@click.pass_context
def root(ctx: click.Context, /, **_for_the_verb: Any) -> None:
    """Moves a live K3s cluster to Talos Linux, app by app. A move can be rolled back while K3s has its data."""
    if ctx.invoked_subcommand is None:
        _show_help(ctx)


def run(argv: Sequence[str]) -> int:
    """Runs a command line and returns its exit status. Errors of click become `Usage`."""
    try:
        status = root.main(args=list(argv), prog_name=_program(), standalone_mode=False)
    except click.Abort:
        raise KeyboardInterrupt from None
    except click.exceptions.NoArgsIsHelpError as error:
        error.show()
        return error.exit_code
    except click.ClickException as error:
        raise _usage(error, argv) from None
    return int(status or 0)


def _program() -> str:
    """The name that was typed: `migrate`, `portkey-migrate`, or `kubectl portkey`."""
    name = Path(sys.argv[0]).name if sys.argv and sys.argv[0] else "migrate"
    return {"kubectl-portkey": "kubectl portkey", "portkey-migrate": "portkey-migrate"}.get(name, "migrate")


def _usage(error: click.ClickException, argv: Sequence[str]) -> MigrateError:
    verb = next((word for word in argv if word in VERBS), "")
    what = " ".join(error.format_message().split()).rstrip(".")
    hint = f"migrate {verb} --help" if verb else "migrate --help"
    near = getattr(error, "possibilities", None)
    if near and "Did you mean" not in what:
        what += f", did you mean {min(near)}?"
    return Usage(what[:1].lower() + what[1:], hint=hint)
