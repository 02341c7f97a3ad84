"""Decides what the rollback of a relocation does, from where its volumes are now.

    the app                                     the rollback
    has not started with the new directories    gives it the old ones back, which are still current
    may have written to them                    is a relocation into new directories on the old node
    is to do without what it has written        is a relocation to the old directories, without a copy

Such a relocation can be given up, which ends it where it is. So the recipe is made for each rollback, and none is stored with the task.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain, dropwhile
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.relocation import Relocation
from portkey_migrate.data.relocation import recipe, way_back
from portkey_migrate.data.relocation.discovery import relocation_of, users_of
from portkey_migrate.data.relocation.folders import Age, Folder, has_its_volume
from portkey_migrate.data.relocation.passes import CopyIntoFolder
from portkey_migrate.data.relocation.restart import EndUsers, SwitchFence
from portkey_migrate.data.relocation.switch import BindAgain
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.journal.to_undo import transitions_to_undo
from portkey_migrate.moves import kinds
from portkey_migrate.moves.rollback.without_talos import target_has_ended
from portkey_migrate.moves.state_machines.task import STATES
from portkey_migrate.moves.subjects.subjects import Subjects

TODO, DONE = STATES

_OLD_FILES = "the files from before the task"
_NEWER_FILES = "what the app has written since the task"


class Way(NamedTuple):
    """One transition back."""

    relocation: Relocation  # its inventory
    items: Sequence[Item]
    reaches: str = TODO
    is_new: bool = False  # the relocation begins with it


@dataclass
class BegunRelocations:
    """The relocation of a task that was not rolled back yet, and those that its rollbacks have begun."""

    subjects: Subjects
    subject: Subject

    @cached_property
    def _moves(self) -> list[Transition]:
        moves = [move for move in self.subjects.journal.transitions(self.subject.id) if move.outcome != "blocked"]
        first = transitions_to_undo(moves, TODO, STATES)[-1]
        return [move for move in moves if move.id >= first.id]

    @cached_property
    def all(self) -> list[Relocation]:
        found = (kinds.by_name(self.subject.kind).restore(move.found) for move in self._moves)
        return list({one.own_name: one for one in found if isinstance(one, Relocation)}.values())

    @cached_property
    def context(self) -> Context:
        """With the first relocation."""
        context = self.subjects.context(self.subject, self._moves[0])
        context.rolling_back = True
        return context

    @property
    def first(self) -> Relocation:
        return relocation_of(self.context)

    @property
    def first_transition(self) -> int:
        return self._moves[0].id

    @property
    def old_files(self) -> str:
        """The end of a sentence about the files in the old directories."""
        stopped = self._moves[0].down_from
        return f" on {stopped:%Y-%m-%d at %H:%M} UTC" if stopped is not None else ""

    @property
    def is_down(self) -> bool:
        return outages.is_down(self.subjects.journal.transitions(self.subject.id))

    def context_for(self, relocation: Relocation) -> Context:
        return replace(self.context, relocation=relocation)

    # ---- how far they have come ----

    @cached_property
    def has_nothing_to_do(self) -> bool:
        return not self.first.volumes or (self.first.side == "target" and target_has_ended(self.context))

    def _rows(self, relocation: Relocation) -> Iterator[list[Row]]:
        """Those of each transition that has worked on it."""
        for move in self._moves:
            if move.found.get("own_name") == relocation.own_name:
                yield self.subjects.journal.rows(move.id)

    def may_have_started(self, relocation: Relocation) -> bool:
        """Whether the app can have written to its new directories. The cluster is asked too, because a restored journal may not know that."""
        rows = next(self._rows(relocation))
        after_the_switch = dropwhile(lambda row: _kind(row) != BindAgain.kind, rows)
        if any(row.attempt and _kind(row) == SwitchFence.kind for row in after_the_switch):
            return True
        context = self.context_for(relocation)
        is_open = any(switch.admits_the_app(context) for switch in recipe.switch_fence(relocation, on=False))
        return self._has_new_directory(relocation) and (is_open or bool(users_of(context)))

    def _has_new_directory(self, relocation: Relocation) -> bool:
        return any(Folder(relocation, volume, "new").is_in_use(self.context) for volume in relocation.volumes)

    def has_copies_left(self, move: Transition) -> bool:
        return any(row.done_at is None and _kind(row) == CopyIntoFolder.kind for row in self.subjects.journal.rows(move.id))

    def is_switching(self) -> bool:
        """Whether a PVC is between its two directories, so that only the open transition knows where its PV has to lead."""
        last = self.all[-1]
        own = [volume for volume in last.volumes if has_its_volume(last, volume, self.context)]
        seen = [self.context.get(Folder(last, volume, "old").volume_of_app) for volume in own]
        return any(volume.object is None or volume.deleting for volume in seen)

    def replaces(self, rollback: Transition, *, to_old_files: bool) -> bool:
        """Whether a new rollback replaces the open one. One that has all files on the old node ends with them, unless the app has started there."""
        last = self.all[-1]
        if not to_old_files or not last.is_rollback or self.is_switching():
            return False
        goes_to_old_files = len(last.copied) < len(last.volumes)
        return rollback.reaches == DONE or (not goes_to_old_files and (self.has_copies_left(rollback) or self.may_have_started(last)))

    # ---- the ways ----

    def back(self, *, to_old_files: bool) -> Way:
        if self.has_nothing_to_do:
            return Way(self.first, [])
        if not self.may_have_started(self.first):
            return self.end_of_last(waits=True)
        relocation = way_back.read_way_back(self.first, self.context, to_old_files=to_old_files)
        ended = [*self.all, relocation]
        kept = self._all_kept(ended) if to_old_files else {(self.first.own_name, "old"): _OLD_FILES}
        items = [
            *(recipe.way_back(relocation, self.all, is_down=self.is_down) if relocation.volumes else self._without_volumes()),
            *recipe.remove_fences([relocation]),
            *recipe.remove_helpers(ended),
            *recipe.remove_folders(ended, kept),
        ]
        return Way(relocation, items, is_new=True)

    def _without_volumes(self) -> list[Item]:
        """The owner has deleted all PVCs. The check ends a downtime that an earlier transition has begun."""
        return [*recipe.remove_fences(self.all), Check("pages-answer-again")]

    def end_of_last(self, *, waits: bool) -> Way:
        """Ends the latest relocation. The app keeps its new directories only if it may have written to them."""
        last = self.all[-1]
        has_started = self.may_have_started(last)
        is_home = has_started == last.is_rollback
        ended = self.all if is_home else self.all[1:]
        kept = self._all_kept(self.all) if has_started else self._kept_without_start(last)
        items = [
            *(EndUsers(namespace, only_waits=True) for namespace in last.namespaces),
            *(() if has_started else self._switch_back(last)),
            *recipe.remove_fences(self.all[:-1]),
            *self._opening(last),
            *recipe.start(last, waits=waits),
            *recipe.after_the_start(last),
            *recipe.remove_fences([last]),
            *(() if is_home else recipe.end_copies(self.first)),
            *recipe.remove_helpers(ended),
            *recipe.remove_folders(ended, kept),
        ]
        return Way(last, items, TODO if is_home else DONE)

    def _all_kept(self, relocations: Sequence[Relocation]) -> dict[tuple[str, Age], str]:
        kept: dict[tuple[str, Age], str] = {}
        for relocation in relocations:
            kept[relocation.own_name, "old"] = _NEWER_FILES if relocation.is_rollback else _OLD_FILES
            kept[relocation.own_name, "new"] = _NEWER_FILES
        return kept

    def _kept_without_start(self, last: Relocation) -> dict[tuple[str, Age], str]:
        """New directories with which the app has not started have only copies."""
        kept = self._all_kept(self.all)
        del kept[last.own_name, "new"]
        return kept

    def _switch_back(self, relocation: Relocation) -> list[Item]:
        """A PVC that was deleted meanwhile is left alone."""
        volumes = [volume for volume in relocation.volumes if has_its_volume(relocation, volume, self.context)]
        checks = [Check("claims-have-no-users")] if self._has_new_directory(relocation) else []
        return [*checks, *recipe.switch_volumes(volumes, "old")]

    def _opening(self, relocation: Relocation) -> list[SwitchFence]:
        """A dry run shows that the fence is open. One that was never made needs none."""
        context = self.context_for(relocation)
        sent = {row.name for row in chain(*self._rows(relocation)) if row.attempt}
        switches = []
        for switch in recipe.switch_fence(relocation, on=False):
            may_be_closed = replace(switch, on=True).name in sent or not switch.admits_the_app(context)
            if may_be_closed and context.exists(Ref(relocation.side, "Namespace", "", switch.namespace)):
                switches.append(switch)
        return switches


def _kind(row: Row) -> str:
    return str(row.item["step"]["kind"]) if row.item["do"] == "step" else ""
