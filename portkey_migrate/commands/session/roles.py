"""The calls that a plan may send, derived without asking a system. `migrate roles` and `migrate doctor` need the permissions for them."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun, PlannedCall
from portkey_migrate.core.model import App, Node, Observation, Plan, Ref
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.machines.proxmox.checks import privileges_for
from portkey_migrate.machines.proxmox.usb import MapUsbDevice
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.checks.permissions import calls_of
from portkey_migrate.systems.local.real import RealClock


def typical_context(entry: App | Node, plan: Plan) -> Context:
    """The context of a subject with everything that its method can move, for clusters that cannot be read."""
    method = methods.method_for(entry.method, plan.strategy) or methods.METHODS[entry.method]
    context = _empty_context(f"{method.kind}/{entry.name}", plan)
    context.app, context.node = (None, entry) if isinstance(entry, Node) else (entry, None)
    context.subject_inventory = kinds.by_name(method.kind).typical(entry.name, method.guarantee.data)
    if context.inventory is not None:
        custom = tuple(f"{kind}/{entry.name}/{entry.name}" for kind in plan.copy_kinds)
        context.inventory = replace(context.inventory, platforms=plan.platforms, objects=(*context.inventory.objects, *custom))
    context.products = platforms.names(plan.platforms)
    context.migration = _TypicalMove(method, entry, context)
    return context


def privileges_of(plan: Plan) -> list[str]:
    """The Proxmox privileges for the nodes, tasks and apps that work on VMs; [] if there are none. Checks of a move read the same VMs."""
    calls = [
        *calls_of_tasks(plan),
        *((call.verb, call.ref) for node in plan.nodes.values() for call in typical_context(node, plan).migration.planned_calls()),
    ]
    calls += (call for app in plan.apps.values() if app.usb for call in MapUsbDevice(*app.usb).possible_calls(_empty_context(app.name, plan)))
    on_proxmox = {(verb, ref.kind) for verb, ref in calls if ref.system == "proxmox"}
    return privileges_for(on_proxmox) if on_proxmox else []


def calls_of_tasks(plan: Plan) -> list[tuple[str, Ref]]:
    """All calls that the tasks of the plan may send."""
    calls: list[tuple[str, Ref]] = []
    for task in plan.tasks.values():
        method = methods.METHODS.get(task.method)
        context = _empty_context(f"task/{task.name}", plan)
        entry = kinds.by_name("task").entry(plan, task.name, task.method, {}, "")
        steps: Iterator[Any] = (item for items in (method.forward(entry, None).values() if method else ()) for item in items)
        calls += (call for step in steps if isinstance(step, Step) for call in step.possible_calls(context))
    return calls


def _empty_context(subject: str, plan: Plan) -> Context:
    def refuse(*_: Any) -> Any:
        raise AssertionError("permissions are derived without a call")

    nothing: Any = _EmptySystem()
    return Context(
        subject,
        "pm",
        RealClock(),
        dict.fromkeys(("source", "target", "proxmox", "ceph"), nothing),
        refuse,
        refuse,
        migration=NothingBegun(),
        plan=plan,
    )


@dataclass
class _TypicalMove(NothingBegun):
    method: Method
    entry: App | Node
    context: Context

    def planned_calls(self) -> Sequence[PlannedCall]:
        return calls_of(self.method, self.entry, self.context)


class _EmptySystem:
    """A system without objects."""

    def read(self, _ref: Ref) -> Observation:
        return Observation(None)

    def list(self, _kind: str, _namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return (), ""
