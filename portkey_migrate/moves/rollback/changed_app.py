"""What a rollback does about the changes since the move (`comparison.py`): it carries settings back, and names the rest before it asks."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import astuple, dataclass, replace
from datetime import datetime

from portkey_migrate.apps.gitops.platforms import clusters_of
from portkey_migrate.apps.objects.carrying import KeepSetting
from portkey_migrate.apps.objects.ownership import ReturnCarriedFields
from portkey_migrate.apps.workloads.newer_builds import NewerBuild, forecast, is_unprotected, newer_builds, older_builds_of_operators, pulls_of_tags
from portkey_migrate.apps.workloads.placeholders import EndPlaceholder
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import identifying_fields
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.events import EventHandler
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import guard_file
from portkey_migrate.journal.rows import NewRow, Subject
from portkey_migrate.moves.comparison import Difference, Record, answer, compare
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import has_attempt
from portkey_migrate.moves.rollback.without_talos import target_has_ended
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.subjects.subjects import Subjects

_STAYS = "It does not go back: change it on K3s if its data needs that"
_GIT = "After the start, GitOps on K3s applies what Git has today. Changes there can restart the app, and a PVC with a new name is empty."


@dataclass
class ChangedApp:
    subjects: Subjects
    say: EventHandler
    subject: Subject
    life: Lifecycle
    to_state: str

    def __post_init__(self) -> None:
        self._deletes = self.to_state == self.life.first
        self._found: list[Difference] | None = None
        self._builds: list[NewerBuild] = []
        self._of_operators: list[str] = []
        self._pulls: list[Step] = []

    def warning(self, carried: Sequence[str] | None = None) -> str:
        """Compares, and prints what it has not printed before. Returns what needs the name of the plan; "" if nothing does.

        `carried`: the names of the only steps that this rollback can still have.
        """
        subjects, name = self.subjects, self.subject.name
        if not self.life.prepared or subjects.method(self.subject).outage_task:
            return ""
        record, undone = Record(subjects.journal, self.subject.id), (row for _, row in subjects.started_rows(self.subject, self.to_state))
        has_run = record.has_run if self._deletes else has_attempt(undone, "starts:target")
        if not has_run or target_has_ended(context := subjects.context(self.subject)):
            return ""
        earlier, found = self._found, self._compare(record, context)
        if self._deletes:
            unread = [change for change in found if change.lacks_permission]
            found = [*(Difference(change.text, remedy="Save it first if you need it") for change in found if "target" in change.sides), *unread]
        elif not record.states:
            found.insert(0, Difference(f"the move of {name} has not recorded its settings, so none go back to K3s"))
        elif carried is not None:
            found = [Difference(change.text, remedy=_STAYS) if change.carry and change.carry.name not in carried else change for change in found]
        self._found, new = found, [change for change in found if change not in (earlier or ())]
        for change in new:
            text = f"{change.text}, and goes back to K3s" if change.carry else f"Warning: {change.text}. {change.remedy}".removesuffix(". ")
            self.say({"event": "note", "text": f"{text}."})
        has_gitops = context.inventory is not None and clusters_of(context.inventory.platforms)[0].gitops.pause(context.inventory)
        if has_gitops and earlier is None and not self._deletes:  # also without a difference: Talos may not have applied Git either
            self.say({"event": "note", "text": _GIT})
        loss = f"this deletes {name} on Talos, with" if self._deletes else f"{name} {'at first ' if has_gitops else ''}starts on K3s without"
        asks = any(change.remedy for change in new)
        warning = f"Warning: {loss} the changes in the warnings above." if asks else ""
        if not self._deletes and carried is None:
            warning = f"{warning} {self._announce_newer_builds(context)}".strip()
        return f"{self._update(new) if earlier is None and not self._deletes else ''} {warning}".strip()

    def _announce_newer_builds(self, context: Context) -> str:
        """Prints the builds that it has not printed before. Returns a warning if only the operator can keep one of them running."""
        builds = newer_builds(context, "target")
        new = [build for build in builds if build not in self._builds]
        self._builds = builds
        self._pulls = pulls_of_tags(context, builds)
        for build in new:
            self.say({"event": "note", "text": forecast(context, build)})
        of_operators = [text for text in older_builds_of_operators(context) if text not in self._of_operators]
        self._of_operators += of_operators
        for text in of_operators:
            self.say({"event": "note", "text": text})
        is_at_risk = bool(of_operators) or any(is_unprotected(context, build) for build in new)
        return "Warning: without the digest above, K3s runs an older image on the newer data." if is_at_risk else ""

    def _with_pulls(self, rows: Sequence[NewRow]) -> list[NewRow]:
        """The tags are pulled after the other images, while Talos still serves."""
        pulls = [NewRow(step.name, stored_items.to_data(step)) for step in self._pulls]
        place = max((n + 1 for n, row in enumerate(rows) if row.name.startswith(f"{EndPlaceholder.kind}-again:source/")), default=0)
        return [*rows[:place], *pulls, *rows[place:]]

    def _compare(self, record: Record, context: Context) -> list[Difference]:
        """A rollback must be possible while Talos does not answer."""
        journal, why = self.subjects.journal, "Talos does not answer"
        try:
            if "target" in context.identity:
                found = compare(record, context)
                with suppress(OSError), guard_file.locked(journal.state) as is_free:
                    known = guard_file.load(journal.state)
                    if is_free and (found or self.subject.id in known.changes):
                        guard_file.save(journal.state, known._replace(changes={**known.changes, self.subject.id: answer(found, context)}))
                return found
        except Unreachable as error:
            if error.is_outage:
                raise  # it has answered when this command began, so the next one can compare, and bring the changes back
            why = error.what
        _, last = guard_file.since_last_rollback(guard_file.load(journal.state).changes.get(self.subject.id), journal.transitions(self.subject.id))
        remedy = f"Found earlier: {last}" if last else "Give K3s the settings that you have changed on Talos"
        return [Difference(f"it is unknown what has changed since the move: {why}", ("target",), remedy)]

    def _update(self, found: Sequence[Difference]) -> str:
        """`migrate guard` may have seen an image that was replaced again since."""
        at, why = guard_file.load(self.subjects.journal.state).why_ended(self.subject.id, self.subjects.journal.transitions(self.subject.id))
        if at:
            why = f"{why} (found {datetime.fromisoformat(at):%a %Y-%m-%d %H:%M} UTC)"
        elif any(change.is_image for change in found) and self.subjects.method(self.subject).guarantee.data != "none":
            why = f"{self.subject.name} has a new image on Talos"
        return f"Warning: {why}. The old version may not be able to read what the new one has written, so the rollback can lose data." if why else ""

    def rows(self, rows: Sequence[NewRow]) -> list[NewRow]:
        """The rows of the rollback after the latest `warning`. Old values are kept before the downtime, and new ones follow the data."""
        if self._deletes and self._found is not None:
            return [*map(_with_any_values, rows)]
        rows = self._with_pulls(rows)
        steps = [change.carry for change in self._found or () if change.carry is not None]
        added = [NewRow(step.name, stored_items.to_data(step)) for step in (*(KeepSetting(*astuple(step)) for step in steps), *steps)]
        start = next((n for n, row in enumerate(rows) if row.item.get("effect") in ("allows-starts:source", "starts:source")), 0)
        returned = [NewRow(step.name, stored_items.to_data(step)) for step in (ReturnCarriedFields("source", *step.key) for step in steps)]
        return [*added[: len(steps)], *rows[:start], *added[len(steps) :], *rows[start:], *returned]


def _with_any_values(row: NewRow) -> NewRow:
    """The deletion of a Secret would stop at other values than those of the move, although K3s has them or the operator has given them up."""
    if row.change is None or (row.change.ref.kind, row.change.call) != ("Secret", "delete"):
        return row
    return replace(row, change=replace(row.change, before=identifying_fields(row.change)))
