"""Lists what the command line offers to scripts. `python -m tests.commands.cli.command_line` adds today's entries to command_line.txt."""

from pathlib import Path

import click

from portkey_migrate.commands.cli.root import root
from portkey_migrate.core import errors

RECORDED = Path(__file__).with_suffix(".txt")


def offered():
    """Each command, argument, option, choice, default and environment variable, and the exit status of each error."""
    statuses = {
        f"error {error.code} exits with {error.exit}" for error in vars(errors).values() if isinstance(error, type) and hasattr(error, "code")
    }
    return statuses | set(_entries(click.Context(root, info_name="migrate", **root.context_settings)))


def _entries(context):
    command, words = context.command, " ".join(_path(context))
    yield words
    arguments = [parameter for parameter in command.params if isinstance(parameter, click.Argument)]
    for position, argument in enumerate(arguments, 1):
        yield from _with_choices(f"{words} argument {position}{'...' if argument.nargs == -1 else ''}", argument)
    for option in (parameter for parameter in command.get_params(context) if isinstance(parameter, click.Option)):
        yield from _option_entries(context, words, option)
    for name in command.list_commands(context) if isinstance(command, click.Group) else ():
        yield from _entries(click.Context(command.get_command(context, name), info_name=name, parent=context))


def _path(context):
    return [*(_path(context.parent) if context.parent else ()), context.info_name]


def _option_entries(context, words, option):
    for spelling in (*option.opts, *option.secondary_opts):
        yield from _with_choices(f"{words} {spelling}{'' if option.is_flag else '='}", option)
    name = f"{words} {max(option.opts, key=len)}"
    if not option.is_flag and isinstance(option.default, str | int) and option.default:
        yield f"{name} defaults to {option.default}"
    if not option.is_flag and isinstance(option.flag_value, str):
        yield f"{name} alone means {option.flag_value}"
    if option.envvar:
        yield f"{name} reads ${option.envvar}"
    if option.allow_from_autoenv and option.expose_value:
        yield f"{name} reads ${context.auto_envvar_prefix}_{option.name.upper()}"


def _with_choices(entry, parameter):
    yield entry
    yield from (f"{entry}{'' if entry.endswith('=') else ' '}{choice}" for choice in getattr(parameter.type, "choices", ()))


def recorded():
    return set(RECORDED.read_text().splitlines())


if __name__ == "__main__":
    RECORDED.write_text("".join(f"{entry}\n" for entry in sorted(offered() | recorded())))
