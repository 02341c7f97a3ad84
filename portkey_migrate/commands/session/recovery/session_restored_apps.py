"""The second half of `migrate state restore`: compares each subject of the restored journal with the clusters, and says what comes next."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from portkey_migrate.commands.session.end_of_k3s import finish_has_begun
from portkey_migrate.core.errors import NotRestored, Usage
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.moves.engine.transitions import Outcome
from portkey_migrate.moves.engine.unfinished import Unfinished, unfinished
from portkey_migrate.moves.lost_computer.catch_up import CatchUp
from portkey_migrate.systems.talos.api import KUBECONFIG

if TYPE_CHECKING:
    from portkey_migrate.commands.session.session import Session
    from portkey_migrate.core.model import Side


def compare_with_clusters(session: Session, stated: Mapping[str, Side]) -> Outcome:
    """`stated`: by subject, the side with the newest data according to the operator. A subject that stays unknown does not stop the others."""
    journal, transitions = session.journal, session.transitions
    if unknown := sorted({*stated} - {*journal.unrestored()}):
        raise Usage(f"--newest-data is not needed for {unknown[0]}: no restore of it is unfinished", hint="migrate state restore")
    session.take_over()
    may_have_talos = "target" in journal.pins() or (session.connections.settings.credentials(session.plan.name) / KUBECONFIG).exists()
    lists: dict[tuple[str, str], Any] = {}
    sides, errors, left = dict[str, "Side | None"](), list[NotRestored](), list[str]()
    for id_ in () if finish_has_begun(journal) else journal.unrestored():
        try:
            sides[id_] = _catch_up(CatchUp(transitions.execution, id_, may_have_talos, lists), stated.get(id_))
        except NotRestored as error:
            errors.append(error)
            left.append(id_)
    journal.set_unrestored(left)
    moves = [move for move in unfinished(transitions.subjects) if move.subject.id not in left]
    lines = ["The journal is restored.", *(line for move in moves for line in _described(move, sides.get(move.subject.id)))]
    if not errors:
        return Outcome("", "", lines=(*lines, *([] if moves else ["No move is unfinished. Next: migrate status"])))
    first = errors[0]
    first.safe = f"No app was changed. Until a restore has ended, no command moves {', '.join(left)}."
    first.why = ". ".join([first.why, *(f"Also: {error.what}" for error in errors[1:])])
    return Outcome(left[0], "", first.exit, tuple(lines), first)


def _catch_up(catch_up: CatchUp, stated: Side | None) -> Side | None:
    """A statement counts only where the clusters do not tell, and after the operator has confirmed it."""
    try:
        return catch_up.run()
    except NotRestored as error:
        if stated is None or not error.data.get("can_be_stated"):
            raise
        question = f"{error.why}. You state that {CLUSTERS[stated]} has the newest data of {catch_up.id_}. If it has not, newer writes are lost."
    catch_up.execution.preconditions.ask(question, "migrate state restore", typed=True)
    return replace(catch_up, stated=stated).run()


def _described(move: Unfinished, side: Side | None) -> list[str]:
    id_, data = move.subject.id, f" Its newest data is on {CLUSTERS[side]}." if side is not None else ""
    typed = id_.replace("/", " ", 1)
    if move.transition is not None and move.transition.direction == "back":
        return [f"The rollback of {id_} is unfinished.{data}", f"Next: migrate rollback {typed}"]
    down = ", and its users may be down" if move.down_since is not None else ""
    return [f"The move of {id_} is unfinished{down}.{data}", f"Next: migrate advance {typed}, or migrate rollback {typed}"]
