"""Tasks: work that is done once and moves neither an app nor a node."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.apps.platform import seed
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Entry, Plan, Task
from portkey_migrate.core.model.tasks import FINISH, FREE_K3S_DISKS, CopiedObjects
from portkey_migrate.data.volumes import storage_test
from portkey_migrate.moves.finish.discovery import changes_at_the_end
from portkey_migrate.moves.finish.discovery_temporary import temporary_objects
from portkey_migrate.moves.finish.leftovers import EMPTY_NAMESPACE
from portkey_migrate.moves.kinds import Kind
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.state_machines.task import TASK


class Tasks(Kind[CopiedObjects]):
    name = "task"
    inventory = CopiedObjects
    meanings: ClassVar = {
        "todo": "The task was not done, or it was rolled back",
        "done": "The task is done. It is done again if its result gets too old",
    }

    def lifecycle(self, method: str) -> Lifecycle:
        return TASK

    def entry(self, plan: Plan, name: str, method: str, recorded: Mapping[str, Any], text: str) -> Entry:
        known = plan.tasks.get(name)
        task = known if known is not None and known.method == method else Task(name, method, text)
        machines = plan.nodes.values()
        nodes = tuple(node.name for node in machines if node.new is None)
        runs = tuple((other.name, other.commands.run) for other in plan.tasks.values() if other.commands.run)
        return replace(task, vms=tuple(plan.vms.values()), nodes=nodes, runs=runs)

    def discover(self, entry: Entry, context: Context, data: str) -> CopiedObjects | None:
        if not isinstance(entry, Task):
            return None
        if entry.method == FREE_K3S_DISKS:
            refs = [ref for ref in temporary_objects(context, "target") if ref.kind != EMPTY_NAMESPACE]
            return CopiedObjects(tuple(f"{ref.kind}/{ref.namespace}/{ref.name}" for ref in refs))
        if entry.method == FINISH:
            return CopiedObjects(tuple(f"{ref.system}/{ref.kind}/{ref.namespace}/{ref.name}" for ref in changes_at_the_end(entry, context)))
        if entry.method == storage_test.KEEPS_A_WRITE:
            return storage_test.classes_to_test(context)
        return seed.find(entry.method, context)

    def depends_on_clusters(self, method: str) -> bool:
        return method in ("check", "run")


TASKS = Tasks()
