"""Tasks: work that is done once and moves neither an app nor a node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import calls_name
from portkey_migrate.cluster.relay_names import ENTRANCE
from portkey_migrate.kinds import Kind
from portkey_migrate.kinds.lifecycles.state_machines import Lifecycle
from portkey_migrate.kinds.lifecycles.task import TASK
from portkey_migrate.model import AppInventory, Entry, Plan, Task
from portkey_migrate.model.tasks import FREE_K3S_DISKS, ROLLING, CopiedObjects
from portkey_migrate.rerouting.places import Rerouting
from portkey_migrate.steps import seed, storage_test
from portkey_migrate.steps.fence import objects_of_fence
from portkey_migrate.steps.temporary import objects_of_relays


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
        return replace(task, vms=tuple(plan.vms.values()), nodes=nodes, apps=tuple(plan.apps), runs=runs)

    def discover(self, entry: Entry, context: Context, data: str) -> CopiedObjects | None:
        if not isinstance(entry, Task):
            return None
        if entry.method == FREE_K3S_DISKS:
            return CopiedObjects(tuple(dict.fromkeys(_temporary_objects(entry, context))))
        if entry.method == storage_test.KEEPS_A_WRITE:
            return storage_test.classes_to_test(context)
        return seed.find(entry.method, context)

    def depends_on_clusters(self, method: str) -> bool:
        return method in ("check", "run")


def _temporary_objects(task: Task, context: Context) -> Iterator[str]:
    """What the moves of apps have left on Talos for a rollback."""
    inventories = [inventory for app in task.apps if isinstance(inventory := context.recorded(f"app/{app}"), AppInventory)]
    for inventory in inventories:
        yield from map("/".join, objects_of_fence(inventory))
        if inventory.has_relays:
            yield from map("/".join, objects_of_relays(inventory))
            continue
        probes = [step.ref(replace(context, inventory=inventory)) for step in Rerouting(inventory).probes("target")]
        yield from (f"{ref.kind}/{ref.namespace}/{ref.name}" for ref in probes)
        yield from (f"Service/{one.namespace}/{calls_name(one.name)}" for one in inventory.called)
    if any(inventory.has_relays and inventory.strategy == ROLLING for inventory in inventories):
        yield f"Namespace//{ENTRANCE}"


KIND = Tasks()
