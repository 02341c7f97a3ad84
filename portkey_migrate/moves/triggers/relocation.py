"""The triggers that roll a relocation back, or give its rollback up. `moves/rollback/relocations.py` has their rows."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property

from portkey_migrate.core.errors import Blocked, Refused
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import Inventory
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.text import listed
from portkey_migrate.data.relocation import checks, way_back
from portkey_migrate.data.relocation.folders import path_on_node
from portkey_migrate.data.relocation.placement import silent_machines
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves import registry
from portkey_migrate.moves.questions.questions import ask, downtimes_of
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.stored_recipes import row_names
from portkey_migrate.moves.rollback.relocations import BegunRelocations, Way
from portkey_migrate.moves.state_machines.task import STATES
from portkey_migrate.moves.state_machines.triggers import ABORT, GIVE_UP
from portkey_migrate.moves.subjects.entry_checks import run_check
from portkey_migrate.moves.triggers.back import Rollback
from portkey_migrate.moves.triggers.rule import OPERATOR_AGREES, rule_of
from portkey_migrate.systems.kube.volume_place import place_of


@dataclass
class _OfRelocation(Rollback):
    begun: BegunRelocations

    @property
    def way(self) -> Way:
        raise NotImplementedError

    @property
    def _command(self) -> str:
        return f"migrate rollback {arguments(self.subject.id)}"

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        items = self.way.items
        rows = [NewRow(name, stored_items.to_data(item)) for name, item in zip(row_names(items), items, strict=True)]
        return rows, self.begun.first_transition

    def inventory(self) -> Inventory | None:
        return self.way.relocation


@dataclass
class ReturnVolumes(_OfRelocation):
    """The rollback that the operator has requested. It has the checks of the way there."""

    to_old_files: bool = False
    is_agreed: bool = False  # it replaces a rollback that the operator has confirmed
    _statements: list[str] = field(init=False, default_factory=list)

    @cached_property
    def way(self) -> Way:
        return self.begun.back(to_old_files=self.to_old_files)

    @rule_of(Rollback.rollback_is_safe)
    def rollback_is_safe(self) -> None:
        if not self.way.is_new:
            return
        first, context = self.begun.first, self.begun.context
        if self.to_old_files:
            self._require(checks.volumes_can_return.id, way_back.why_no_return(first, context) or way_back.why_no_old_files(first, context))
        else:
            self._require(checks.volumes_can_return.id, checks.volumes_can_return(context))
        context = self.begun.context_for(self.way.relocation)
        has_pods = not self.begun.is_down and not silent_machines(first, self.way.relocation.origins, context)
        for id_ in self.life.checks_before(STATES[-1]):
            if has_pods or id_ != checks.restarted_pods_lose_no_data.id:
                self._require(id_, run_check(context, self.subject.id, registry.check_by_id(id_), context.now(), self.execution.say).result)

    def _require(self, id_: str, result: CheckResult | None) -> None:
        if result is None:
            return
        if not result.passes:
            raise Blocked(f"{id_}: {result.message}", why=result.fix, hint=Hint(self._command, "after that fix"), check=id_, result=result)
        if result.for_the_question:
            self._statements.append(result.for_the_question)

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        if self.way.is_new and self.to_old_files:
            command = f"{self._command} --without-copy"
            ask(self.subjects, " ".join([*self._losses(), *self._statements, "Roll back?"]), command, typed=True, otherwise=self._command)
        elif self.way.is_new and not self.is_agreed and not self.begun.is_down:
            ask(self.subjects, " ".join([*self._downtime(), *self._statements, "Roll back?"]), self._command, otherwise=self._command)

    def _downtime(self) -> list[str]:
        relocation = self.way.relocation
        machines = listed(relocation.machines)
        return [
            f"{relocation.destination.app} stops on {listed(relocation.origins)} and starts on {machines}.",
            f"Expected downtime: {downtimes_of(self.subjects, self.subject.id).rollback}.",
            "Connections do not wait, so requests fail meanwhile.",
            f"The files of {listed([volume.claim for volume in relocation.volumes])} are copied into new directories on {machines}.",
            f"When the app runs there, its directories on {listed(relocation.origins)} are deleted. Those from before the task stay.",
        ]

    def _losses(self) -> list[str]:
        first, relocation = self.begun.first, self.way.relocation
        returning = [volume for volume in relocation.volumes if volume.old_files is not None]
        labels = [volume.label for volume in returning]
        sentences = []
        if returning:
            places = listed([path_on_node(place_of(volume.manifest)) for volume in returning], len(returning))
            sentences += [
                f"Warning: {first.destination.app} starts on {listed(relocation.machines)} with the files that it had there{self.begun.old_files}.",
                f"What it has written on {first.destination.machine} is lost.",
                f"`migrate` does not delete those newer files, which are in {places}.",
            ]
        if others := [volume for volume in first.volumes if volume.label not in labels]:
            sentences += [
                f"Warning: PVC {listed([volume.label for volume in others])} has no local volume now, and does not get its old files.",
                f"They stay in {way_back.places_of_old_files(others)}.",
            ]
        return sentences


@dataclass
class AbortRelocation(ReturnVolumes):
    """The automatic rollback after a failure. It never goes without the newest files."""

    trigger, by_itself = ABORT, True

    @rule_of(Rollback.rollback_is_safe)
    def rollback_is_safe(self) -> None:
        try:
            super().rollback_is_safe()
        except Blocked as refusal:
            raise Refused(f"an automatic rollback is not possible: {refusal.what}") from refusal


@dataclass
class GiveUpRollback(_OfRelocation):
    """Ends a rollback that cannot go on, and leaves the volumes where they are. It deletes no directory that the app has used."""

    trigger = GIVE_UP
    ending: Way

    @property
    def way(self) -> Way:
        return self.ending

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        first = self.begun.first
        machines = first.origins if self.dest == self.life.first else first.machines
        question = (
            f"The rollback of {self.subject.id} has stopped. If you give it up, the volumes of {first.destination.app} stay on {listed(machines)}, "
            f"and the task is {self.dest}, even if the app does not start there. Give the rollback up?"
        )
        ask(self.subjects, question, f"migrate advance {arguments(self.subject.id)}", otherwise=self._command)


@dataclass
class AbortRollback(GiveUpRollback):
    """The same without a question, after a failure that has left the app's directories as they were."""

    trigger, by_itself = ABORT, True
