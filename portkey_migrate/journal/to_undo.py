"""What rollbacks have not undone: whole transitions, and single objects. It must be fast to import, because `migrate status` uses it."""

from collections.abc import Iterable
from typing import Any

from portkey_migrate.core.errors import UnknownName
from portkey_migrate.journal.rows import Transition
from portkey_migrate.journal.stored_texts import Purpose


def in_effect(moves: Iterable[Transition]) -> list[Transition]:
    """The transitions of a subject without those that a restored K3s knows nothing of."""
    out: list[Transition] = []
    for move in moves:
        if move.purpose is Purpose.REWINDS and move.of is not None:
            out = [earlier for earlier in out if earlier.id < move.of]
        elif move.purpose is not Purpose.RESTORES:
            out.append(move)
    return out


def transitions_to_undo(moves: Iterable[Transition], back_to: str, states: tuple[str, ...]) -> list[Transition]:
    """The forward transitions that a rollback to `back_to` has to undo. `moves`: all of one subject, the oldest first."""
    position = {state: n for n, state in enumerate(states)}
    to_undo: list[Transition] = []
    for move in in_effect(moves):
        for state in (move.leaves, move.reaches, back_to):
            if state not in position:
                message = f"the journal contains a state {state!r} of {move.subject}, which this version does not know"
                raise UnknownName(message, why=f"it was written by portkey-migrate {move.tool_version}")
        if move.direction == "forward":
            to_undo.append(move)
        elif move.outcome == "done":
            to_undo = [earlier for earlier in to_undo if position[earlier.leaves] < position[move.reaches] or _is_kept(earlier, move)]
    return [move for move in to_undo if position[move.leaves] >= position[back_to]]


def _is_kept(earlier: Transition, back: Transition) -> bool:
    """Whether a completed repetition of a task is kept because only a later repetition was rolled back."""
    return earlier.leaves == earlier.reaches == back.leaves == back.reaches and earlier.outcome == "done"


def leftovers(rows: Iterable[Any]) -> list[str]:
    """The objects and files that a rollback left in place.

    One sentence for each object, with the command that deletes it if there is one.
    """
    results = [row.result for row in rows if row.result is not None and row.result.leftover]
    sentences = []
    for result in results:
        text = result.leftover_text or result.message
        what = "only these saved files" if result.leftover_text else "it with all its contents"  # such a text ends with a claim that stays
        sentences.append(f"{text}. To delete {what}: `{result.fix}`" if result.fix else text)
    return sentences
