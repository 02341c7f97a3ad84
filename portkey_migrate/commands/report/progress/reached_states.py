"""The end of a command on a terminal: where each app runs, when its soak ends, and how it can go back.

A pipe gets `app/notes is protected` instead, which scripts can search for.
"""

from collections.abc import Iterator, Sequence
from datetime import tzinfo

from portkey_migrate.core.events import StateLine
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.text import listed

_ONE_LINE = 80  # columns
#: By the kind, the state and the cluster that serves the users: what is said of one subject, and of several.
_MEANINGS = {
    ("app", "prepared", "K3s"): ("is ready to move, and still runs on K3s", "are ready to move, and still run on K3s"),
    ("app", "protected", "Talos"): ("now runs on Talos", "now run on Talos"),
    ("app", "committed", "Talos"): ("runs on Talos, and its move is complete", "run on Talos, and their moves are complete"),
    ("node", "installed", ""): ("has Talos on its disk", "have Talos on their disks"),
    ("node", "joined", ""): ("is now a Talos node", "are now Talos nodes"),
    ("node", "k3s", ""): ("is rolled back", "are rolled back"),
}


def in_sentences(lines: Sequence[str], tz: tzinfo | None) -> Iterator[str]:
    """The lines of a result. Only the last state of a subject is told, and subjects with the same state are told at the place of the last one."""
    latest = {line.subject: line for line in lines if isinstance(line, StateLine)}
    groups = grouped((_key(line), line) for line in latest.values())
    for line in lines:
        if not isinstance(line, StateLine):
            yield line
        elif (group := groups.get(_key(line))) and line is group[-1]:
            yield _state(group)
            sentences = [*_soak(group, tz), *(_way_back(group) if line.runs_on == "Talos" else ())]
            together = " ".join(sentences)
            yield from [together] if 0 < len(together) <= _ONE_LINE else sentences


def _key(line: StateLine) -> tuple[str, str, str]:
    return line.subject.partition("/")[0], line.state, line.runs_on


def _names(group: Sequence[StateLine]) -> str:
    return listed([line.subject.partition("/")[2] for line in group])


def _state(group: Sequence[StateLine]) -> str:
    kind, state, _ = key = _key(group[0])
    if key in _MEANINGS:
        return f"{_names(group)} {_MEANINGS[key][len(group) > 1]} (state: {state})."
    return f"{len(group)} {kind}s are {state}: {_names(group)}." if len(group) > 1 else f"The {kind} {_names(group)} is {state}."


def _soak(group: Sequence[StateLine], tz: tzinfo | None) -> Iterator[str]:
    if ends := [line.soak_until for line in group if line.soak_until is not None]:
        yield f"{'Their soaks end' if len(group) > 1 else 'Its soak ends'} on {max(ends).astimezone(tz):%a %-d %b at %H:%M %Z}."
    if all(line.idle for line in group):
        yield f"There is {group[-1].idle}."


def _way_back(apps: Sequence[StateLine]) -> Iterator[str]:
    by_rollback = grouped((app.rollback, app) for app in apps)
    if "" in by_rollback:
        yield "To see whether you can roll back: migrate status"
        return
    for rollback, alike in by_rollback.items() if apps[0].state == "committed" else ():  # the question before a move has just said it
        yield f"A rollback of {_names(alike)} {rollback}." if len(by_rollback) > 1 else f"A rollback {rollback}."
    yield f"To go back: migrate rollback app {_names(apps) if len(apps) == 1 else 'NAME'}"
