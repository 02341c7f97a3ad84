"""Tells the owner before a move or a drain that a start will need them, and proposes `after-start` to a plan that lacks it."""

import re
from collections.abc import Iterable, Iterator, Sequence

from portkey_migrate.apps.after_start.vault import SHAMIR, SealedServer, is_server, sealed_servers
from portkey_migrate.apps.after_start.workloads import Pod, attended_of, attended_on_node
from portkey_migrate.apps.workloads.running_app import pods_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.hints import FileEdit, arguments, file_lines
from portkey_migrate.core.model import App
from portkey_migrate.core.model.plan import AfterStart
from portkey_migrate.core.model.results import CheckResult, Marks, block, skip, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.core.yaml_writer import entry
from portkey_migrate.inspection.assignment.pods import apps_of_pod
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.workloads.in_containers import run_in

_SEAL_TYPE = re.compile(r'"type": *"([\w-]+)"')
_HAS_RECOVERY_KEYS = re.compile(r'"recovery_seal": *true')


@check(
    real_case="test_vault.py::test_sealed_vault_moves_and_comes_back_with_only_the_printed_commands",
    reads=("source",),
    sources="facts/certificates-and-secrets#a-sealed-vault",
    foresees=True,
    probes=True,
    warns_ahead=False,
)
def starts_need_no_person(context: Context) -> CheckResult:
    """No Pod needs a person after its start, as a sealed Vault does. Such a Pod is a warning, and a wrong name in `after-start` blocks."""
    results: list[CheckResult] = []
    if context.node is not None:
        results = _of_drain(context, context.node.name)
    elif context.app is not None:
        results = _of_move(context, context.app)
    return worst_of(results, skip("no Pod is known to need a person", cluster="source"))


def needs_you(app: str, entries: Sequence[AfterStart], when: str) -> str:
    """A sentence without its full stop."""
    commands = dict.fromkeys(f"`{shell_line(one.command)}`" for one in entries if one.command)
    return f"{app} needs you {when}, " + (f"to run {listed([*commands])}" if commands else "as `after-start` in the plan says")


def plan_lines(entries: Iterable[AfterStart]) -> list[str]:
    """The key `after-start` of an app."""
    lines = ["after-start:"]
    for one in entries:
        lines += [f"  - {entry('workload', one.workload)}", f"    {entry('container', one.container)}"]
        lines += [f"    {entry('command', one.command)}", f"    {entry('ask', one.ask)}"]
        lines += ["    until: ready"] if one.until_ready else []
    return lines


def _of_move(context: Context, app: App) -> list[CheckResult]:
    if app.after_start is None:
        return [*_missing_entries(context, app)] if any(map(_has_server, pods_of(context, "source"))) else []
    if not app.after_start:
        return []
    what = needs_you(app.name, app.after_start, "after each start")
    return [*_wrong_names(context, app), _announcement(context, f"{what}. A rollback needs you too, even an automatic one")]


def _of_drain(context: Context, node: str) -> list[CheckResult]:
    when = "when the drain has restarted it"
    results = [_announcement(context, needs_you(one.app, [one.entry], when)) for one in attended_on_node(context, "source", node)]
    names: set[str] = set()
    for pod in context.list("source", "Pod"):
        if pod["spec"].get("nodeName") == node and _has_server(pod):
            names.update(apps_of_pod(context, "source", pod))
    for app in context.plan.apps.values():
        if app.name in names and app.after_start is None:
            results += _missing_entries(context, app)
    return results


def _announcement(context: Context, what: str) -> CheckResult:
    """It is a warning, because `-y` shows no question."""
    values: Marks = {"for_the_question": f"{what}.", "for_the_evening": context.node is None, "about_the_drain": context.node is not None}
    return warn(what, "have what it needs at hand, such as its keys, and a second terminal", cluster="source").having(**values)


def _wrong_names(context: Context, app: App) -> Iterator[CheckResult]:
    """With a wrong name, nobody would be asked in the downtime."""
    inventory = inventory_of(context)
    found = attended_of(app, inventory)
    fix = FileEdit(f"correct it under `{app.name}:` in {app.where}")
    for name in sorted({one.workload for one in app.after_start or ()} - {attended.member.name for attended in found}):
        workloads = listed([member.name for member in inventory.members if member.kind != "CronJob"]) or "none that keeps running"
        yield block(f"`after-start` names the workload {name}, but {app.name} has {workloads}", fix, cluster="source")
    for _, member, one in found:
        for pod in context.pods(member.ref("source"))[:1]:
            containers = [program.name for program in running_programs(pod["spec"])]
            if one.container and one.container not in containers:
                yield block(f"`after-start` names the container {one.container}, but {member.name} has {listed(containers)}", fix, cluster="source")


def _has_server(pod: Pod) -> bool:
    return any(map(is_server, running_programs(pod["spec"])))


def _missing_entries(context: Context, app: App) -> Iterator[CheckResult]:
    servers = [server for server in sealed_servers(read_assignment(context), app.name) if not _reports_auto_unseal(context, server)]
    if not servers:
        return
    what = (
        f"{app.name} starts sealed, even in an automatic rollback, and nothing was found that unseals it. "
        f"To be asked for that, add the lines from `migrate preflight {arguments(context.subject)}` to the plan"
    )
    fix = [
        FileEdit(f"unless something unseals it (`after-start: []`), add this to `{app.name}:` in {app.where}, indented like `method`:"),
        *file_lines(*plan_lines(server.after_start for server in servers)),
    ]
    yield _announcement(context, what).changed(fix=fix)


def _reports_auto_unseal(context: Context, server: SealedServer) -> bool:
    """Asks a server whose configuration cannot be read. That needs no token."""
    pods = () if server.is_certain else context.pods(server.workload.ref("source"))
    if not pods:
        return False
    status = run_in(context, pods[0], server.program.name, *server.command("status", "-format=json")).stdout
    return bool(_HAS_RECOVERY_KEYS.search(status)) or any(seal != SHAMIR for seal in _SEAL_TYPE.findall(status))
