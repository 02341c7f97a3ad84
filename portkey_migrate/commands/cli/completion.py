"""What the shell offers for subjects, states, scenarios, worlds and paths. click completes verbs, options and choices.

Completion prints no error, because the command reports it when it runs.
"""

import re
from collections.abc import Sequence
from typing import Any

import click

from portkey_migrate.commands.cli import paths
from portkey_migrate.core.errors import MigrateError
lazy from portkey_migrate.commands.cli.journal_status import known_names
lazy from portkey_migrate.core.plan import names as plan_names
lazy from portkey_migrate.lab.scenarios.catalog import names as scenario_names
lazy from portkey_migrate.lab.worlds.catalog import names as world_names
lazy from portkey_migrate.moves.kinds import KINDS, lifecycle

#: The shell inserts a name without quotes, and a plan can come from somebody else.
_SAFE_IN_A_SHELL = re.compile(r"[a-z]+/[\w.-]+", re.ASCII)


def subjects(context: click.Context, kinds: Sequence[str], incomplete: str) -> list[str]:
    """The next word of `KIND NAME` or `KIND/NAME`. The names are those of the plan and those that only the journal still has."""
    typed = context.params.get("subject")
    typed = typed if isinstance(typed, tuple) else ()
    if not typed and "/" not in incomplete:
        everything = ["all"] if context.info_name in ("rollback", "rehearse") else []
        return [word for word in (*kinds, *everything) if word.startswith(incomplete)]
    if len(typed) > 1 or (typed and typed[0] not in kinds):
        return []
    kind = f"{typed[0]}/" if typed else ""
    return [subject.removeprefix(kind) for subject in _known_subjects(context) if subject.startswith(kind + incomplete)]


def _known_subjects(context: click.Context) -> list[str]:
    home = _text(context, "home") or _text(context.find_root(), "home")
    try:
        planned = plan_names.read_subject_names(paths.home(home))
    except MigrateError, OSError:
        planned = []
    known = {*planned, *known_names(home, _text(context, "state"))}
    return sorted(filter(_SAFE_IN_A_SHELL.fullmatch, known))


def _text(context: click.Context, option: str) -> str | None:
    value = context.params.get(option)
    return value if isinstance(value, str) else None


def states(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
    """The states of the kind that was typed, or those of an app."""
    typed = context.params.get("subject")
    words = (typed if isinstance(typed, tuple) else ()) or context.args  # click leaves the subject unparsed while an option lacks its value
    kind = words[0].partition("/")[0] if words else "app"
    return [state for state in lifecycle(kind, "").states if state.startswith(incomplete)] if kind in KINDS else []


def scenarios(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
    """The scenarios of the lab."""
    return [name for name in scenario_names() if name.startswith(incomplete)]


def worlds(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[Any]:
    """The worlds of the lab. If none begins like this, it is a file."""
    return [name for name in world_names() if name.startswith(incomplete)] or files(context, parameter, incomplete)


def folders(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[Any]:
    """Lets the shell offer folders."""
    return click.Path(file_okay=False).shell_complete(context, parameter, incomplete)


def files(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[Any]:
    """Lets the shell offer files."""
    return click.Path().shell_complete(context, parameter, incomplete)
