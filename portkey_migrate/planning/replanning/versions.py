"""The plan in a folder, with what `migrate init` had written and what has begun."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from typing import Any

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.plan.loader import texts_at
from portkey_migrate.planning.answers import Answers, Choices
from portkey_migrate.planning.replanning.parts import Part, is_question, parse
from portkey_migrate.planning.replanning.phase_texts import PhaseText, read_phases, subjects_of

MIGRATION = "phases/migration.yaml"
APPS = "phases/apps.yaml"


@dataclass(frozen=True)
class Version:
    """The files of a plan by their paths. The two that all phases share end with `.yaml` here, however they are named."""

    texts: Mapping[str, str]

    @cached_property
    def shared(self) -> dict[str, Part]:
        return {path: parse(path, self.texts[path]) for path in (MIGRATION, APPS) if path in self.texts}

    @cached_property
    def phases(self) -> list[PhaseText]:
        return read_phases(self.texts)

    @cached_property
    def apps(self) -> Mapping[str, Any]:
        return self._entries(APPS, "apps")

    @cached_property
    def nodes(self) -> Mapping[str, Any]:
        return self._entries(MIGRATION, "nodes")

    @property
    def migration(self) -> Mapping[str, Any]:
        return self.shared[MIGRATION].value if MIGRATION in self.shared else {}

    def _entries(self, path: str, key: str) -> Mapping[str, Any]:
        found = self.shared[path].value.get(key) if path in self.shared else None
        return found if isinstance(found, dict) else {}

    def has(self, subject: str) -> bool:
        """Whether a phase may name the subject."""
        kind, _, name = subject.partition("/")
        return name in self.apps if kind == "app" else name in self.nodes if kind == "node" else True

    @property
    def subjects(self) -> list[str]:
        """Those of all phases, in their order."""
        return [*dict.fromkeys(chain.from_iterable(phase.subjects for phase in self.phases))]

    @property
    def order(self) -> list[list[Any]]:
        """The rows of each phase that has apps or machines, without its tasks."""
        phases = (phase.only(lambda subject: not subject.startswith("task/")) for phase in self.phases)
        return [[row.value for row in phase.rows] for phase in phases if phase.rows]

    @property
    def layout(self) -> list[tuple[str, list[list[str]]]]:
        """The stem of each phase, with the subjects of its rows."""
        return [(phase.stem, [*map(subjects_of, phase.rows)]) for phase in self.phases]


@dataclass(frozen=True)
class Versions:
    wrote: Version  # without files if `state/` has no record of it
    earlier_choices: Choices
    owners: Version
    begun: Collection[str]  # apps, nodes and tasks
    ended: Collection[str]  # phases that take no further rows

    @cached_property
    def begun_phases(self) -> list[PhaseText]:
        """All up to the last one in which something has begun."""
        numbers = [number for number, phase in enumerate(self.owners.phases, 1) if any(subject in self.begun for subject in phase.subjects)]
        return self.owners.phases[: max(numbers, default=0)]

    @property
    def is_under_way(self) -> bool:
        """Whether the clusters can differ from the home that the plan describes. The first phase only prepares."""
        return len(self.begun_phases) > 1 or any(not subject.startswith("task/") for subject in self.begun)

    @property
    def has_own_order(self) -> bool:
        return self.owners.order != self.wrote.order

    def answers(self, plan: Plan) -> Answers:
        wrote_names = self.wrote.migration.get("node-names") or {}
        own_names = {old: new for old, new in plan.node_names.items() if wrote_names.get(old) != new and not is_question(wrote_names.get(old))}
        nodes = {name: self._with_own_patches(node) for name, node in plan.nodes.items()}
        return Answers(replace(plan, nodes=nodes, node_names=own_names), self._choices(plan))

    def _choices(self, plan: Plan) -> Choices:
        earlier = self.earlier_choices
        workers = [name for name, node in plan.nodes.items() if node.becomes == "worker"]
        return Choices(
            own_apps=[name for name in plan.apps if self.is_under_way or name in earlier.own_apps or self._selects_otherwise(name)],
            removed_apps=sorted({*earlier.removed_apps, *self.wrote.apps} - plan.apps.keys()),
            workers=[name for name in workers if name in earlier.workers or self._wrote_role(name) == "controlplane"],
            order=self.owners.subjects if self.has_own_order and self.wrote.texts else earlier.order,
        )

    def _selects_otherwise(self, app: str) -> bool:
        wrote = self.wrote.apps.get(app)
        return wrote is None or any(value_at(self.owners.apps[app], key) != value_at(wrote, key) for key in ("select", "members"))

    def _wrote_role(self, node: str) -> str:
        return str(value_at(self.wrote.nodes.get(node), "becomes"))

    def _with_own_patches(self, node: Node) -> Node:
        wrote = {*texts_at(self.wrote.migration, "target.machines.patches"), *texts_at(self.wrote.nodes.get(node.name), "patches")}
        own = tuple(path for path in node.machine.patches if path not in wrote or self.owners.texts.get(path) != self.wrote.texts.get(path))
        common = tuple(path for path in node.machine.common_patches if path in own)
        return replace(node, machine=replace(node.machine, patches=own, common_patches=common))
