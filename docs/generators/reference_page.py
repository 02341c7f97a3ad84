"""Generates docs/reference/commands.md: `python -m docs.generators.reference_page > docs/reference/commands.md`."""

import sys
from collections import Counter
from collections.abc import Collection, Iterator

import click

from portkey_migrate.commands.cli.root import root
from portkey_migrate.commands.report.drawing import formats

HEAD = """\
# Commands

Generated from the help of the commands by `make docs`. Do not edit this page.
A subject is `KIND NAME` or `KIND/NAME`. Kinds: app, node, task, phase. Formats for `-o`: {formats}.

## Common options

Every command accepts `-h`. Each command lists which of the other options it accepts, and its formats for `-o`.

```text
{common}```
"""
_WIDTH = 110
#: An option is common if so many commands describe it in the same words.
_COMMON_FROM = 5
_OUTPUT = "-o, --output "

#: The spellings of an option, and its description.
Record = tuple[str, str]


def page() -> str:
    """Every verb with its help, in the order of `migrate --help`."""
    contexts = list(commands_below(click.Context(root, info_name="migrate", **root.context_settings)))
    uses = Counter(record for context in contexts for _, record in _options(context))
    common = [record for record, count in uses.items() if count >= _COMMON_FROM]
    formatter = click.HelpFormatter(width=_WIDTH)
    formatter.write_dl(common)
    head = HEAD.format(formats=", ".join(formats.names()), common=formatter.getvalue())
    return "\n".join([head, *(_section(context, common) for context in contexts)])


def commands_below(above: click.Context) -> Iterator[click.Context]:
    """The context of each command of a group, and of the groups in it."""
    if not isinstance(above.command, click.Group):
        return
    for name in above.command.list_commands(above):
        if command := above.command.get_command(above, name):
            context = click.Context(command, info_name=name, parent=above)
            yield context
            yield from commands_below(context)


def _options(context: click.Context) -> Iterator[tuple[str, Record]]:
    """Each visible option: how a command mentions it if it is common, and its help."""
    for option in context.command.get_params(context):
        record = option.get_help_record(context)
        if record is None or isinstance(option, click.Argument):
            continue
        spellings, description = record
        if spellings.startswith(_OUTPUT):
            choices = spellings.removeprefix(_OUTPUT).strip("[]")
            yield f"-o {choices}", (f"{_OUTPUT}FORMAT", description)
        else:
            yield min(option.opts, key=len), record


def _section(context: click.Context, common: Collection[Record]) -> str:
    command = context.command
    formatter = click.HelpFormatter(width=_WIDTH)
    command.format_usage(context, formatter)
    command.format_help_text(context, formatter)
    own: list[Record] = []
    shared: list[str] = []
    for mention, (spellings, description) in _options(context):
        if (spellings, description) not in common:
            own.append((mention if spellings.startswith(_OUTPUT) else spellings, description))
        elif mention != "-h":
            shared.append(f"`{mention}`")
    if own:
        with formatter.section("Options"):
            formatter.write_dl(own)
    command.format_epilog(context, formatter)
    section = f"## {context.command_path}\n\n```text\n{formatter.getvalue()}```\n"
    return f"{section}\n[Common options](#common-options):\n{', '.join(shared)}\n" if shared else section


if __name__ == "__main__":
    sys.stdout.write(page())
