"""Finds the workloads and Pods that `after-start` in the plan names, and builds the commands for them."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from portkey_migrate.apps.after_start.vault import has_auto_unseal, is_server
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import container_statuses
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App, AppInventory, Inventory, Member, value_at
from portkey_migrate.core.model.plan import AfterStart
from portkey_migrate.inspection.workloads.in_containers import live_entries
from portkey_migrate.systems.kube.clients import KUBECTL

Pod = Mapping[str, Any]


class Attended(NamedTuple):
    """A workload whose Pods need a person after each start."""

    app: str
    member: Member
    entry: AfterStart

    def run_of(self, pod: Pod) -> str:
        """Identifies this run of the container, because a restart needs the person again; "" if it does not run."""
        name = self.entry.container or pod["spec"]["containers"][0]["name"]
        status = next((status for status in container_statuses(pod) if status["name"] == name), None)
        if "deletionTimestamp" in pod["metadata"] or value_at(status, "state.running") is None:
            return ""
        return f"{pod['metadata']['uid']}/{name}/{value_at(status, 'restartCount')}"

    def exec_arguments(self, pod: str) -> list[str]:
        """The arguments of kubectl. With a terminal, a program can ask for a key, which so stays out of the shell's history."""
        container = ["-c", self.entry.container] if self.entry.container else []
        return ["exec", "-it", pod, *container, "--", *self.entry.command]

    def command(self, context: Context, side: str, pod: Pod) -> str:
        """The line for the operator to copy; "" if the plan has no command."""
        if not self.entry.command:
            return ""
        return KUBECTL.line(context, side, pod["metadata"]["namespace"], *self.exec_arguments(pod["metadata"]["name"]))


def attended_of(app: App | None, inventory: Inventory | None) -> list[Attended]:
    if app is None or not isinstance(inventory, AppInventory):
        return []
    found = []
    for entry in app.after_start or ():
        found += [Attended(app.name, member, entry) for member in inventory.members if member.name == entry.workload and member.kind != "CronJob"]
    return found


def attended_on(context: Context, side: str) -> Iterator[Attended]:
    """The attended workloads of all apps that can run on a cluster."""
    for app in (app for app in context.plan.apps.values() if app.after_start):
        inventory = context.migration.recorded(f"app/{app.name}")
        if inventory is None and side == "source":
            with suppress(Blocked):  # `plan-can-finish` names such an app
                inventory = context.migration.expected(f"app/{app.name}")
        yield from attended_of(app, inventory)


def attended_on_node(context: Context, side: str, node: str) -> Iterator[Attended]:
    for attended in attended_on(context, side):
        if any(pod["spec"].get("nodeName") == node for pod in context.pods(attended.member.ref(side))):
            yield attended


def waits_for_a_person(context: Context, pods: Iterable[Pod]) -> bool:
    """Whether the start of an app on K3s has included the wait for a person. Any of its Pods can have waited for the sealed one."""
    if context.app is not None and context.app.after_start is not None:
        return bool(context.app.after_start)
    for pod in pods:
        programs = programs_of(pod["spec"], live_entries(context, "source", pod["metadata"].get("namespace", "")))
        if any(is_server(program) and not has_auto_unseal(program) for program in programs):
            return True
    return False
