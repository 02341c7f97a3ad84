"""Keeps commands away from the subjects whose state a restored journal does not know."""

from portkey_migrate.core.errors import NotRestored
from portkey_migrate.core.text import listed
lazy from portkey_migrate.journal.writer import Journal

_SHOWN = 5


def refuse_unrestored(journal: Journal, subject: str | None) -> None:
    """`subject`: None, `all` and a phase can reach any subject."""
    waiting = journal.unrestored()
    if waiting and (subject in (None, "all", *waiting) or str(subject).startswith("phase/")):
        what = f"the restored journal does not know the state of {subject if subject in waiting else listed(waiting, _SHOWN)}"
        raise NotRestored(what, why="The restore was interrupted, or needs a decision", hint="migrate state restore")


def mark_restored(journal: Journal, subject: str) -> None:
    """For a subject whose state the operator has recorded after a check of the clusters."""
    if subject in (waiting := journal.unrestored()):
        journal.set_unrestored([id_ for id_ in waiting if id_ != subject])
