"""The task of `migrate refresh`. No plan names it, and each run reads anew what is out of date."""

from dataclasses import dataclass

from portkey_migrate.core.errors import Refused
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.tasks import REFRESH_TASK
from portkey_migrate.core.text import listed
from portkey_migrate.moves.checks.permissions import APPLY_ROLES, FOR_REFRESH, not_granted
from portkey_migrate.moves.comparison import Record
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.subjects.unfinished import unfinished
from portkey_migrate.moves.triggers.forward import Advance, refuse_incomplete_rollback
from portkey_migrate.moves.triggers.rule import rule_of
from portkey_migrate.traffic.refresh.discovery import Outdated, of_begun_app, of_entrances, of_stand_in, unready_on_talos
from portkey_migrate.traffic.refresh.logins import changed_logins
from portkey_migrate.traffic.relays.entrance import SIDES, MakeDetour, MakeEntrance
from portkey_migrate.traffic.stand_ins.discovery import read_stand_ins


def find_outdated(subjects: Subjects) -> list[Outdated]:
    """In the order of their renewal. Entrances are last, because their new Pods can start on nodes that old relays do not know."""
    for move in (move for move in unfinished(subjects) if move.subject.kind == "app" and not move.is_commit):
        raise move.refusal_for(REFRESH_TASK)
    begun = [app for app in subjects.journal.subjects() if app.kind == "app" and app.state not in ("planned", "reclaimed", "forgotten")]
    apps = [(app, inventory) for app in begun if isinstance(inventory := subjects.inventory(app), AppInventory)]
    for app, _ in apps:
        refuse_incomplete_rollback(subjects, app)
    is_rolling = any(inventory.moves_alone for _, inventory in apps)
    if not is_rolling or (context := subjects.phase_context(REFRESH_TASK)).sides != SIDES or not context.exists(MakeEntrance("target").ref(context)):
        return []
    found: list[Outdated] = []
    for app, inventory in apps:
        states = Record(subjects.journal, app.id).states
        found += of_begun_app(inventory, "target" if app.serves == "target" else "source", states, context)
        found += changed_logins(inventory, states, context) if app.serves == "target" else ()
    stand_ins = read_stand_ins(context) if any(inventory.adoption is None for _, inventory in apps) else ()
    found += (part for stand_in in stand_ins if not stand_in.problem for part in of_stand_in(stand_in, context))
    found += of_entrances(context)
    prepared = (inventory for app, inventory in apps if app.state == "prepared" and subjects.journal.open_transition(app.id) is None)
    return found or [part for inventory in prepared for part in unready_on_talos(inventory, context)]  # an outdated relay can be unready too


@dataclass
class Refresh(Advance):
    """Advances the task, however often it was done before."""

    outdated: list[Outdated]

    @rule_of(Advance.is_in_the_plan)
    def is_in_the_plan(self) -> None:
        """The command stands for the plan."""

    @rule_of(Advance.operator_can_answer)
    def operator_can_answer(self) -> None:
        if lacking := [*map(str, not_granted(self.context, FOR_REFRESH))]:
            raise Refused(f"missing permissions: {listed(lacking)}", why=APPLY_ROLES, hint="migrate roles")
        for found in self.outdated:
            self.execution.say({"event": "note", "text": f"{found.text}."})
        ask(self.subjects, "Bring these up to date? Open connections to a replaced Pod are closed.", "migrate refresh")

    def record(self) -> None:
        self._recipe = {self.dest: [*map(MakeDetour, SIDES), *(step for found in self.outdated for step in found.steps)]}
        super().record()
