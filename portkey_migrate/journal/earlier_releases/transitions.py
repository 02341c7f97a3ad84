"""Gives the subjects and transitions of earlier releases today's form when they are read. Their rows stay as they are."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from portkey_migrate import __version__
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.journal.outages import is_commit

_AT_ONCE = "-at-once"


def with_strategy(table: str, fields: dict[str, Any]) -> dict[str, Any]:
    """The fields of a row. Its strategy was once a part of the name of its method, as in `copy-at-once`."""
    if not fields.get("method", "").endswith(_AT_ONCE):
        return fields
    todays = fields | {"method": fields["method"].removesuffix(_AT_ONCE)}
    if table == "subjects":
        todays["strategy"] = ALL_AT_ONCE
    elif fields["found"]:
        todays["found"] = fields["found"] | {"strategy": ALL_AT_ONCE}
    return todays


def without_false_outages(transitions: Iterable[Any]) -> Iterator[Any]:
    """The transitions, the oldest first, without the outage that a release has begun in a commit while users were served.

    The next rollback of that release recorded no start of its own, and wrote its end into the commit. So that rollback gets the outage.
    """
    commits = {}
    for move in transitions:
        if move.down_from is not None and is_commit(move):
            commits[move.subject] = move
            yield replace(move, down_from=None, down_to=None)
        elif move.subject in commits and move.direction == "back" and move.outcome != "blocked":
            yield _with_outage_of(commits.pop(move.subject), move)
        else:
            yield move


def _with_outage_of(commit: Any, rollback: Any) -> Any:
    if rollback.down_from is not None or rollback.tool_version == __version__:
        return rollback
    return replace(rollback, down_from=rollback.begun, down_to=rollback.down_to or commit.down_to or rollback.ended)
