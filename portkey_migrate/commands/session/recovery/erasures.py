"""Lets no disk be erased before another computer could continue: a copy of the journal is stored, and its passphrase is kept elsewhere."""

from dataclasses import dataclass, field
from typing import NoReturn

from portkey_migrate.commands.session.recovery.journal_copies import NEW_PASSPHRASE, OTHER_PASSPHRASE, JournalCopies
from portkey_migrate.commands.session.recovery.passphrase import credentials_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotVerified, Usage
from portkey_migrate.core.hints import Fix, Hint
from portkey_migrate.core.items import Confirm, Item
from portkey_migrate.core.model import NodeInventory
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.steps import Step
from portkey_migrate.journal.encryption import PASSPHRASE_FILE
from portkey_migrate.journal.rows import Transition
from portkey_migrate.machines.proxmox.steps import DeleteK3sDisk
from portkey_migrate.machines.talos.steps import ApplyConfig
from portkey_migrate.moves import kinds
from portkey_migrate.moves.recipes.all_at_once import BEGIN
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.talos.api import KUBECONFIG

_STATEMENT = "migrate state backup --passphrase-is-stored"


@dataclass
class Erasures:
    """It asks before the first change of a conversion, and before the downtime of an all-at-once migration, where a refusal costs nothing."""

    subjects: Subjects
    copies: JournalCopies
    _seen: set[int] = field(default_factory=set)  # the transitions that this command has looked at

    def before_row(self, transition: Transition, item: Item, context: Context) -> None:
        if transition.direction == "back" or not isinstance(item, (Step, Confirm)):
            return
        is_first = transition.id not in self._seen and self._leads_to_an_erasure(transition)
        self._seen.add(transition.id)
        if is_first:
            self._refuse_other_passphrase(transition)
            self._ask_for_passphrase()
            self._ask_for_file(transition, context)
        # The copy before an installation is the first that has the secrets of Talos.
        if isinstance(item, ApplyConfig) or (is_first and self._is_at_its_start(transition)):
            self._require_copy(transition)

    def _leads_to_an_erasure(self, transition: Transition) -> bool:
        if (kind := transition.subject.partition("/")[0]) != "task":
            return kinds.by_name(kind).changes_machines and transition.reaches != "joined"
        rows = self.subjects.journal.rows(transition.id)
        is_before_conversions = transition.method == BEGIN.name and bool(self.subjects.plan.nodes)
        return not any(row.attempt for row in rows) and (is_before_conversions or any(row.item.get("kind") == DeleteK3sDisk.kind for row in rows))

    def _is_at_its_start(self, transition: Transition) -> bool:
        return transition.leaves == self.subjects.full_lifecycle(self.subjects.find(transition.subject)).first

    def _refuse_other_passphrase(self, transition: Transition) -> None:
        """The operator would keep the wrong one. A password manager can wait for its user, so it is not asked in a downtime."""
        is_in_downtime = self.subjects.plan.moves_at_once and transition.method != BEGIN.name
        if not is_in_downtime and self._is_at_its_start(transition) and self.copies.has_other_passphrase():
            raise NotVerified(OTHER_PASSPHRASE, result=_mendable(OTHER_PASSPHRASE, Fix("to use it", NEW_PASSPHRASE)))

    def _ask_for_passphrase(self) -> None:
        if self.copies.require_key().is_stored_elsewhere:
            return
        file = credentials_of(self.copies.connections) / PASSPHRASE_FILE
        where = f" It is in {file}." if file.is_file() else ""
        facts = f"If this computer is lost, only the passphrase opens the copies of the journal and of the Talos secrets.{where}"
        answer = self.subjects.ports.operator.answer(f"{facts} Is it stored elsewhere, such as in a password manager?")
        if answer is None:
            what = "no disk is erased before you have stored the passphrase elsewhere, and there is no terminal to ask on"
            result = _mendable(what, Fix(f"{facts} Store it elsewhere, and run", _STATEMENT))
            raise Usage(what, why=result.fix, result=result, hint=Hint(_STATEMENT, "then repeat the command"))
        if not answer:
            _decline()
        self.copies.confirm_passphrase()

    def _ask_for_file(self, transition: Transition, context: Context) -> None:
        """After the last server, all copies are on Talos, whose only kubeconfig is on this computer."""
        machine = context.subject_inventory
        operator = self.subjects.ports.operator
        ends_k3s = isinstance(machine, NodeInventory) and machine.is_last_server and self._is_at_its_start(transition)
        if not ends_k3s or self.subjects.plan.moves_at_once or not (credentials_of(self.copies.connections) / KUBECONFIG).is_file():
            return
        text = f"Without K3s, another computer needs this encrypted file to reach Talos: {self.copies.write_file()}"
        self.copies.say({"event": "note", "text": text})
        if operator.can_answer(severe=False) and not operator.confirm("Have you copied that file to another device?"):
            _decline()

    def _require_copy(self, transition: Transition) -> None:
        if not self.copies.store(transition.subject, tries_again=True):
            what = f"the journal and the Talos secrets exist only on this computer: {'. '.join(self.copies.problems()) or 'no cluster answers'}"
            raise NotVerified(what, result=_mendable(what, Fix("correct that, and test it with", "migrate state backup")))


def _mendable(what: str, *fix: Fix) -> CheckResult:
    """A conversion that has begun waits for the operator, and is not rolled back."""
    return block(what, fix, owner_can_mend=True)


def _decline() -> NoReturn:
    result = _mendable("the answer was no")
    raise NotVerified(result.message, result=result, declined=True)
