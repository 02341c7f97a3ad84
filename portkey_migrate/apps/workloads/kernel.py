"""What containers can ask of a kernel, and Talos does not give them (facts/kubernetes#the-kernel-of-talos).

No dry run shows it. Neither does a placeholder, whose container is meant to fail at its start.
"""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from portkey_migrate.apps.each_app import of_each_app
from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.workloads.admission import spec_on_talos, starting_members
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.programs import Program, programs_of
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, back_to_planned
from portkey_migrate.core.model import Member, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.on_talos import is_from_git
from portkey_migrate.inspection.workloads.in_containers import run_in

_SUFFICES = "no container asks for anything that the Talos kernel lacks"


class Probe(NamedTuple):
    """A command for the running container, which shows whether it has what Talos lacks."""

    command: tuple[str, ...]
    has_it: str  # a pattern for its output
    lacks_it: str  # a pattern for its output, or for the error of a command that has failed
    what: str  # follows the name of the container


class Lack(NamedTuple):
    affects: Callable[[Program], bool]
    what: str  # follows the name of the container
    remedy: str
    probe: Probe | None = None  # None: the container cannot start


def _is_privileged(program: Program) -> bool:
    return bool(value_at(program.spec, "securityContext.privileged"))


def _adds(program: Program, capability: str) -> bool:
    return capability in map(str.upper, value_at(program.spec, "securityContext.capabilities.add") or ())


def _mounts(program: Program, pattern: str) -> bool:
    mounted = {mount["name"] for mount in program.spec.get("volumeMounts") or ()}
    paths = (value_at(volume, "hostPath.path") or "" for volume in program.pods.get("volumes") or () if volume["name"] in mounted)
    return any(re.fullmatch(f"({pattern})(/.*)?", path) for path in paths)


def _may_use_legacy_iptables(program: Program) -> bool:
    """NET_ADMIN alone is no sign of it: DNS and DHCP servers have that too."""
    if not _adds(program, "NET_ADMIN") and not _is_privileged(program):
        return False
    is_vpn = re.search("wg-easy|wireguard|vpn", program.short_image) or _mounts(program, "/dev/net/tun|(/usr)?/lib/modules")
    return bool(is_vpn) or any("iptables-legacy" in text for text in program.texts)


LACKS = (
    Lack(
        lambda program: _adds(program, "SYS_MODULE") and not _is_privileged(program),
        "cannot start on Talos, which gives SYS_MODULE to no container",
        "remove SYS_MODULE from `capabilities.add`. Talos has WireGuard built in, and loads other modules by `machine.kernel.modules`",
    ),
    Lack(
        lambda program: _adds(program, "SYS_BOOT") and not _is_privileged(program),
        "cannot start on Talos, which gives SYS_BOOT to no container",
        "remove SYS_BOOT from `capabilities.add`",
    ),
    Lack(
        _may_use_legacy_iptables,
        "may use iptables-legacy, which fails on Talos",
        "if `iptables --version` in the container prints `legacy`, let the app use `iptables-nft` or `nft`",
        Probe(("iptables", "--version"), r"\(legacy\)", r"\(nf_tables\)", "has iptables-legacy, which fails on Talos"),
    ),
    Lack(
        lambda program: _mounts(program, "(/var)?/run/dbus"),
        "mounts the D-Bus of its node, and Talos has no Bluetooth",
        "if the app uses Bluetooth, give it an adapter on the network, such as an ESPHome Bluetooth proxy",
        Probe(
            ("ls", "-a", "/sys/class/bluetooth"),
            r"(?m)^hci\d",
            r"(?m)^\.\.$|bluetooth'?: No such file",
            "has Bluetooth, which Talos lacks",
        ),
    ),
)


@check(real_case="test_day_before.py::test_each_refusal_ends_with_its_remedy", needs_target=False, sources="facts/kubernetes#the-kernel-of-talos")
@of_each_app
def talos_kernel_suffices(context: Context) -> CheckResult:
    """No container adds a capability that Talos refuses. None has iptables-legacy or a Bluetooth adapter, which Talos lacks."""
    inventory = inventory_of(context)
    starting = starting_members(inventory)
    results: list[CheckResult] = []
    for member in inventory.members:
        if member in starting or member.kind not in BUILT_IN:
            results += _problems(context, member)
    return worst_of(results, ok(_SUFFICES))


def _problems(context: Context, member: Member) -> Iterator[CheckResult]:
    for program in read_assignment(context, context.app).programs_of(ObjectKey(member.kind, member.namespace, member.name)):
        for lack in (lack for lack in LACKS if lack.affects(program)):
            what = f"{member.kind} {member.name} (container {program.name}) {lack.what}"
            if lack.probe is not None:
                yield _probed(context, member, program.name, lack, lack.probe)
            elif member.kind not in BUILT_IN or any(map(lack.affects, programs_of(spec_on_talos(context, member)))):
                yield _refusal(context, member, what, lack.remedy)


def _probed(context: Context, member: Member, container: str, lack: Lack, probe: Probe) -> CheckResult:
    """Only a sign is left if no Pod can be asked, as after the app has stopped."""
    name = f"{member.kind} {member.name} (container {container})"
    pod = next(filter(is_ready, context.pods(member.ref("source"))), None)
    answer = run_in(context, pod, container, *probe.command) if pod is not None else None
    if answer is not None and re.search(probe.has_it, answer.stdout):
        return report(context, "kernel", [f"{member.label}/{container}"], f"{name} {probe.what}", lack.remedy)
    if answer is not None and re.search(probe.lacks_it, f"{answer.stdout}\n{answer.stderr}"):
        return ok(_SUFFICES)
    return warn(f"{name} {lack.what}", lack.remedy, for_the_question=f"{name} {lack.what}.")


def _refusal(context: Context, member: Member, what: str, remedy: str) -> CheckResult:
    inventory = inventory_of(context)
    has_copy = context.can_ask_talos and member.kind in BUILT_IN and context.exists(member.ref("target"))
    if is_from_git(context) or inventory.installed:
        fix: list[Fix] = [FileEdit(f"in the app's manifest, {remedy}")]
    else:
        fix = [Fix(f"{remedy}:"), *kubectl_lines(context, "source", ["-n", member.namespace, "edit", member.kind.lower(), member.name])]
    if has_copy and not inventory.installed:
        fix.append(Fix("then remove the copy that Talos has", back_to_planned(context.subject)))
    # Git can have another definition for Talos. One by one, the check sees that before the downtime.
    may_differ = context.uses("target", ARGOCD) and inventory.applications and member.kind in BUILT_IN and not context.plan.moves_at_once
    return (warn if (may_differ or inventory.installed) and not has_copy else block)(what, fix)
