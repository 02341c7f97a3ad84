"""Generates docs/reference/commands.md: `python -m docs.generators.reference_page > docs/reference/commands.md`."""

from __future__ import annotations

import sys

import click

from portkey_migrate.commands.cli.root import root
from portkey_migrate.commands.report.drawing import formats

HEAD = """\
# Commands

Generated from the help of the commands by `make docs`. Do not edit this page.
A subject is `KIND NAME` or `KIND/NAME`. Kinds: app, node, task, phase. Formats for `-o`: {formats}.
"""


def page() -> str:
    """Every verb with its help, in the order of `migrate --help`."""
    parts = [HEAD.format(formats=", ".join(formats.names()))]
    above = click.Context(root, info_name="migrate", **root.context_settings)
    for verb in root.list_commands(above):
        command = root.get_command(above, verb)
        if command is not None:
            parts += _of(command, verb, above)
    return "\n".join(parts)


def _of(command: click.Command, name: str, above: click.Context) -> list[str]:
    context = click.Context(command, info_name=name, parent=above, terminal_width=110, max_content_width=110)
    out = [f"## {context.command_path}\n", f"```text\n{command.get_help(context)}\n```\n"]
    if isinstance(command, click.Group):
        for inner in command.list_commands(context):
            found = command.get_command(context, inner)
            if found is not None:
                out += _of(found, inner, context)
    return out


if __name__ == "__main__":
    sys.stdout.write(page())
