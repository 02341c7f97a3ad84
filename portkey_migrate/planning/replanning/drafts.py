"""The two plans that can follow an edited one: with the owner's order, or with the proposed one."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from portkey_migrate.apps.gitops.folder import HEADER
from portkey_migrate.core.model import value_at
from portkey_migrate.planning.replanning.merging import Merge
from portkey_migrate.planning.replanning.own_layout import OwnLayout
from portkey_migrate.planning.replanning.parts import Part
from portkey_migrate.planning.replanning.phase_texts import PhaseText, by_stem, subject_of, subjects_in, tasks_in, with_phases
from portkey_migrate.planning.replanning.versions import APPS, MIGRATION, Version, Versions
from portkey_migrate.planning.replanning.weaving import woven


@dataclass
class Draft:
    """One of these plans. While a migration is under way, `proposed` has only the new apps, and the phases for what is left."""

    versions: Versions
    proposed: Version
    new_apps: Sequence[PhaseText]  # a phase for the apps that the owner's order lacks, if there are any
    keeps_order: bool
    _merge: Merge = field(init=False)

    def __post_init__(self) -> None:
        self._merge = Merge(keeps_order=self.keeps_order, knows_edits=bool(self.versions.wrote.texts))

    @cached_property
    def version(self) -> Version:
        texts = with_phases({**self.versions.owners.texts, **self._shared.texts}, self.phases, [phase.name for phase in self.versions.begun_phases])
        return Version(texts if self.versions.is_under_way else self._with_other_files(texts))

    @property
    def kept(self) -> list[str]:
        """The edits that stand against a new proposal."""
        _ = self.version
        return self._merge.kept

    @cached_property
    def _shared(self) -> Version:
        wrote = self.versions.wrote.shared
        owners = self.versions.owners.shared
        if self.versions.is_under_way:
            new = self.proposed.shared[APPS].children["apps"].children
            apps = owners[APPS].children["apps"]
            apps = apps.in_lines().with_children({**apps.children, **new}) if new else apps
            return Version({MIGRATION: owners[MIGRATION].text, APPS: owners[APPS].with_child("apps", apps).text})
        parts = {path: self._merge.of((), wrote.get(path), owners[path], self.proposed.shared[path]) for path in owners}
        return Version({path: part.text for path, part in parts.items() if part})

    def _with_other_files(self, plan: Mapping[str, str]) -> dict[str, str]:
        """A file beside `phases/` is replaced only if it is as `init` wrote it, and removed only if the plan no longer names it."""
        texts = dict(plan)
        phases = "".join(text for path, text in plan.items() if path.startswith("phases/"))
        for path in (path for path in {**self.versions.wrote.texts, **self.proposed.texts} if not path.startswith("phases/")):
            wrote = self.versions.wrote.texts.get(path)
            proposed = self.proposed.texts.get(path)
            if proposed is None and path not in phases and texts.get(path) == wrote:
                del texts[path]
            elif proposed is not None and texts.get(path, wrote) == wrote and (path in texts or path in phases or wrote is None):
                texts[path] = proposed
            elif path in texts and proposed not in (None, wrote, texts[path]) and not texts[path].startswith(HEADER):
                self._merge.kept.append(f"{path} stays as you have it. `init` proposes {path}.new")
                texts[f"{path}.new"] = proposed or ""
        return texts

    # ---- phases ----

    @cached_property
    def _tasks(self) -> dict[str, Part | None]:
        """Each task that `init` may change, add or remove. None: the new plan lacks it."""
        if self.versions.is_under_way:
            return {}
        wrote, owners, proposed = (tasks_in(version.phases) for version in (self.versions.wrote, self.versions.owners, self.proposed))
        fixed = {*self.versions.begun, *(subjects_in(self.versions.owners.phases) - owners.keys())}
        relocated = {_relocated_app(row) for subject, row in owners.items() if subject in self.versions.begun}
        tasks = {}
        for subject, row in (wrote | owners | proposed).items():
            app = _relocated_app(row)  # K3s no longer shows where a relocated volume was
            if subject not in fixed and not (app and (self.keeps_order or app in relocated)):
                tasks[subject] = self._merge.of((subject,), wrote.get(subject), owners.get(subject), proposed.get(subject))
        return tasks

    def _updated(self, phases: Sequence[PhaseText], stays: Callable[[str], bool]) -> list[PhaseText]:
        updated = []
        for phase in phases:
            rows = (self._tasks.get(subject_of(row.value), row) for row in phase.only(stays).rows)
            updated.append(replace(phase, rows=[row for row in rows if row is not None]))
        return updated

    @cached_property
    def _layout(self) -> OwnLayout:
        return OwnLayout(self.versions.wrote.phases, self.versions.owners.phases)

    @property
    def _keeps_phases(self) -> bool:
        """Whether the owner's phases stay: with their own order, or because `init` proposes the same ones as before."""
        versions = self.versions
        has_same_order = versions.owners.order == versions.wrote.order == self.proposed.order
        return self.keeps_order or (has_same_order and self.proposed.layout == versions.wrote.layout != versions.owners.layout)

    @cached_property
    def phases(self) -> list[PhaseText]:
        owners = self._updated(self._layout.phases, self._shared.has)
        proposed = self._updated(self.proposed.phases, self._is_proposed)
        proposed = [replace(phase, name="") for phase in proposed]
        phases = self._in_owners_order(owners, proposed) if self._keeps_phases else self._in_proposed_order(owners, proposed)
        return [phase for phase in phases if phase.rows]

    def _is_proposed(self, subject: str) -> bool:
        return subject in self._tasks if subject.startswith("task/") else subject not in self.versions.begun and self._shared.has(subject)

    def _in_owners_order(self, owners: list[PhaseText], proposed: Sequence[PhaseText]) -> list[PhaseText]:
        ended = max((number for number, phase in enumerate(owners, 1) if phase.name in self.versions.ended), default=0)
        phases = [*owners[:ended], *woven(owners[ended:], proposed, self._tasks.keys() - subjects_in(owners))]
        with_apps = (number for number, phase in enumerate(phases, 1) if any(subject.startswith("app/") for subject in phase.subjects))
        position = max(*with_apps, len(self.versions.begun_phases), ended) or len(phases) - 1
        return [*phases[:position], *self.new_apps, *phases[position:]]

    def _in_proposed_order(self, owners: Sequence[PhaseText], proposed: Sequence[PhaseText]) -> list[PhaseText]:
        phases = [phase.only(self.versions.begun.__contains__) for phase in owners[: len(self.versions.begun_phases)]]
        moved = {task for task, row in tasks_in(owners).items() if task in self._layout.moved_tasks and not _relocated_app(row)}
        later = [phase.only(lambda subject: subject not in moved) for phase in self._layout.with_comments(proposed) if phase.rows]
        if phases and later and self._continues(phases[-1], later[0]):
            phases[-1] = replace(phases[-1], rows=[*phases[-1].rows, *later.pop(0).rows])
        phases += later
        phases = [*_with_owners_keys(phases, owners, self.versions.wrote.phases)]
        return woven(phases, owners, subjects_in(owners) - subjects_in(phases))

    def _continues(self, begun: PhaseText, proposed: PhaseText) -> bool:
        return begun.identity == proposed.identity and begun.name not in self.versions.ended and not self.versions.is_under_way


def _with_owners_keys(phases: Sequence[PhaseText], owners: Sequence[PhaseText], wrote: Sequence[PhaseText]) -> Iterator[PhaseText]:
    """A phase keeps the name, the keys and the comments of its counterpart. The owner's goal stays while it has the same apps and nodes."""
    goals = [phase.file.value["goal"] for phase in wrote]
    counterparts = by_stem(owners)
    for identity, phase in by_stem(phases).items():
        old = counterparts.get(identity)
        if old is None or phase.name:
            yield phase
        elif _moved(old) == _moved(phase) and old.file.value["goal"] not in goals:
            yield replace(old, rows=phase.rows)
        else:
            goal = replace(phase.file.children["goal"], above=old.file.children["goal"].above)
            yield replace(old, rows=phase.rows, file=old.file.with_child("goal", goal))


def _moved(phase: PhaseText) -> list[str]:
    return [subject for subject in phase.subjects if not subject.startswith("task/")]


def _relocated_app(task: Part) -> str:
    return str(value_at(task.value, "volumes.app") or "")
