"""Runs the checks of a conversion for all machines of a plan, so that none is converted for a plan that stops at a later one."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, MigrateError
from portkey_migrate.core.findings import accepts, judged
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Node, NodeInventory, Plan
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import LOSS, CheckResult, block, skip, unknown, warn, worst_of
from portkey_migrate.inspection.nodes.k3s_servers import is_server, labels_of
from portkey_migrate.inspection.platform.provided import add_task, counting_on_tasks, tasks_before
from portkey_migrate.machines.k3s import etcd, hosts
from portkey_migrate.machines.proxmox import checks as proxmox
from portkey_migrate.machines.proxmox import snapshots
from portkey_migrate.machines.talos import checks as talos
from portkey_migrate.machines.talos import disks, installation, options, reachability

_OF_THE_SYSTEM = (hosts.machine_firmware_fits, hosts.k3s_service_can_be_controlled)
#: These need the survey of the machine.
_OF_THE_HARDWARE = (
    reachability.machine_reaches_what_talos_needs,
    installation.network_fits_talos,
    installation.talos_gets_the_registries,
    installation.disk_for_talos_is_certain,
    talos.talos_configuration_is_valid,
)
_OF_A_MACHINE = (*_OF_THE_SYSTEM, *_OF_THE_HARDWARE, installation.installer_image_exists)
#: These cannot look at several machines at once.
_OF_A_VM = (proxmox.vm_is_the_machine, proxmox.vm_id_is_free, proxmox.talos_iso_exists, proxmox.proxmox_has_room)


def checks_of_all_machines(plan: Plan) -> list[CheckDefinition]:
    """The checks of a conversion that can be answered long before it, for a context without a node."""
    of_vms = (*_OF_A_VM, hosts.vm_can_be_changed) if any(node.vm for node in plan.nodes.values()) else ()
    room = replace(disks.talos_disks_have_room, blocks=machines_block(plan))
    return [*map(_for_all, (*_OF_A_MACHINE, *of_vms)), room, options.talos_gets_the_options, *map(_before_the_first, _demanding_tasks(plan))]


def obstacles_of_other_machines(context: Context) -> Iterator[CheckResult]:
    """What the checks of the subject itself leave out. `begin-downtime` has most checks of machines in its recipe."""
    plan = context.plan
    for check in _OF_A_VM if plan.all_at_once is not None else (*_OF_A_MACHINE, *_OF_A_VM, hosts.vm_can_be_changed):
        for node in (node for node in plan.nodes.values() if node != context.node):
            if not (result := _of_one(check, context, node)).passes:
                yield _weighed(result.changed(message=f"the plan stops at node/{node.name}: {result.message}"), plan, node, check)
    if plan.all_at_once is not None and plan.vms and not (result := _before_the_first(snapshots.vm_snapshot_exists)(context)).passes:
        yield result


def not_checked(plan: Plan, error: MigrateError) -> CheckResult:
    why = ": ".join(filter(None, ("the machines were not checked", error.what, error.why)))
    return (unknown if machines_block(plan) else warn)(why, Fix(to_copy="migrate doctor"))


def machines_block(plan: Plan) -> bool:
    """In one evening, a machine that is refused would keep all apps down."""
    return plan.all_at_once is not None or plan.knows("later-machine")


def _for_all(check: CheckDefinition) -> CheckDefinition:
    def run(context: Context) -> CheckResult:
        together = check(context) if check not in _OF_A_VM else None
        if together is not None and together.passes:
            is_only_unasked = check is installation.installer_image_exists and together.verdict == "warn"  # each conversion says so
            return skip(together.message) if is_only_unasked else together
        results = []
        is_softened = False
        for node in context.plan.nodes.values():
            result = _of_one(check, context, node)
            # No line for `later-machine` is offered here, because it would not help the machine whose turn it is.
            results.append(_weighed(result, context.plan, node, check).changed(fix=result.fixes))
            is_softened |= results[-1].verdict != result.verdict
        worst = worst_of(results, skip("the plan has no machine"))
        if together is not None and check is installation.network_fits_talos and together.verdict == worst.verdict and not is_softened:
            return worst.changed(message=together.message)  # it has one sentence for machines with the same obstacle
        return worst

    run.__doc__ = check.summary
    return replace(check, run=run)


def _of_one(check: CheckDefinition, context: Context, node: Node) -> CheckResult:
    subject = f"node/{node.name}"
    if context.migration.reached(subject, "drained" if node.new is None else "provisioned"):
        return skip(f"{node.name} was checked before its conversion")
    try:
        return check(replace(context, subject=subject, task=None, node=node, machine=_surveyed(context, node) if check in _OF_THE_HARDWARE else None))
    except Blocked as error:
        return block(error.what, error.advice)


def _surveyed(context: Context, node: Node) -> NodeInventory | None:
    """No machine counts as the last server here: what K3s still serves at its end is known only then."""
    surveys = {found.name: (address, hardware) for found, address, hardware in installation.k3s_machines(context)}
    if node.name not in surveys:
        return None
    address, hardware = surveys[node.name]
    on_k3s = next(found for found in context.list("source", "Node") if found["metadata"]["name"] == node.name)
    return NodeInventory(node.name, address, server=is_server(on_k3s), other_servers=(address,), labels=labels_of(on_k3s), hardware=hardware)


def _weighed(result: CheckResult, plan: Plan, node: Node, check: CheckDefinition) -> CheckResult:
    """The plan can accept an obstacle that its owner will remove before the turn of the machine. A loss has a line of its own."""
    finding = Finding(f"node/{node.name}", "later-machine", check.id)
    if result.passes or plan.all_at_once is not None:
        return result
    if not plan.phase_of(finding.subject):
        return result.changed(verdict="warn")
    return result if LOSS in result.values and not accepts(plan, finding) else judged(plan, [finding], result)


# ---- the tasks that a conversion demands ----


def _demanding_tasks(plan: Plan) -> Iterator[CheckDefinition]:
    yield replace(etcd.etcd_snapshot_is_fresh, blocks=machines_block(plan))
    if plan.all_at_once is None:
        yield replace(proxmox.reboots_are_paused, blocks=machines_block(plan))
    if plan.vms:
        yield replace(snapshots.vm_snapshot_exists, blocks=machines_block(plan))


def _before_the_first(check: CheckDefinition) -> CheckDefinition:
    """The check counts on the tasks before the first machine. Its warnings are left to the conversion."""

    def run(context: Context) -> CheckResult:
        first = next((subject for subject in context.plan.subjects() if subject.startswith("node/")), "")
        is_renewed = check.id == etcd.etcd_snapshot_is_fresh.id  # `migrate advance` repeats a task whose result is too old
        tasks = [*context.plan.tasks.values()] if is_renewed else tasks_before(context, first)
        result = counting_on_tasks(replace(context, tasks_ahead=tasks), check.id, check(context))
        if result.verdict == "block" and (line := add_task(context, check.id)):
            return result.changed(fix=[FileEdit(f"add this line to the phase of {first}, before that item:"), FileEdit(to_copy=line)])
        return skip(result.message) if result.verdict == "warn" else result

    run.__doc__ = check.summary
    return replace(check, run=run)
