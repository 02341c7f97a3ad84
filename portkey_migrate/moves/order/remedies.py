"""The cause that each remedy removes, and its lines to paste. Their number does not depend on that of the apps."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.inspection.nodes.on_talos import label_that_stands_for, named_nodes
from portkey_migrate.machines.longhorn_drain import eviction_lines
from portkey_migrate.moves.order.max_pods import most_on_k3s
from portkey_migrate.moves.order.needs import Needs
from portkey_migrate.moves.order.obstacles import Change, Remedy, taints_as_text

_DROP_INS = "/etc/rancher/k3s/config.yaml.d"


class Obstacle(NamedTuple):
    """What a screen says about one cause."""

    cause: str
    fixes: Sequence[Fix]


def possible_changes(needs: Needs) -> Iterator[Change]:
    """Those that would alter something in this home."""
    yield from (Change(Remedy.REMOVE_TAINTS, machine) for machine, taints in needs.taints.items() if taints)
    if needs.plan.moves_at_once:
        return
    yield from (Change(Remedy.UNCORDON, machine) for machine in sorted(needs.unusable - needs.not_ready))
    yield from (Change(Remedy.SELECT_A_LABEL, app) for app in needs.apps if needs.nodes_named_by(app) and not needs.can_rename(app))
    if any(any(data.replicas for data in app.data) for app in needs.apps.values()):
        yield Change(Remedy.EVICT_REPLICAS)
    if needs.may_lack_pods_on_k3s:
        yield Change(Remedy.RAISE_MAX_PODS)


def obstacle_for(remedy: Remedy, names: Sequence[str], needs: Needs, kubectl: str) -> Obstacle:
    """`names`: of the machines or apps to change. `kubectl`: how a command for K3s begins."""
    return _OBSTACLES[remedy](names, needs, kubectl)


def _names_of_machines(apps: Sequence[str], needs: Needs, kubectl: str) -> Obstacle:
    machines = sorted(set().union(*map(needs.nodes_named_by, apps)))
    workloads = []
    for app in apps:
        naming = needs.assignment.apps[app].workloads
        workloads += [f"{key.kind} {key.name}" for key in naming if any(named_nodes(pods.spec) for pods in needs.assignment.pods_of(key))]
    cause = f"{listed(apps, 3)} cannot start on another node: the selector names {listed(machines, 3)}"
    label = label_that_stands_for(machines[0])
    lines = [f"{kubectl} \\", f"  {shell_line(['label', 'node', machines[0], f'{label}=true'])}"]
    if machines[1:]:
        lines = [f"for n in {shell_line(machines)}; do", f"  {kubectl} label node $n {label_that_stands_for('$n')}=true; done"]
    where = f"in Git, replace the name in {listed(workloads, 3)}{', for example' if machines[1:] else ''} with:"
    selector = FileEdit(to_copy=yaml_writer.entry("nodeSelector", {label: "true"}))
    return Obstacle(cause, [Fix("add a label on K3s:"), *_commands(lines), FileEdit(where), selector])


def _pods_on_k3s(machines: Sequence[str], needs: Needs, _kubectl: str) -> Obstacle:
    limit = min(most_on_k3s(needs.k3s_nodes[machine]) for machine in machines)
    cause = "K3s allows too few Pods for the relays, which stay until it is decommissioned"
    lines = [
        f"sudo mkdir -p {_DROP_INS}",
        f"echo 'kubelet-arg+: [max-pods={limit}]' |",
        f"  sudo tee {_DROP_INS}/max-pods.yaml",
        "sudo systemctl restart 'k3s*'",
    ]
    return Obstacle(cause, [Fix(f"run this on {listed(machines, len(machines))}, one after the other. The Pods keep running:"), *_commands(lines)])


def _last_replicas(machines: Sequence[str], needs: Needs, kubectl: str) -> Obstacle:
    cause = f"a Longhorn volume would lose its last healthy replica with {listed(machines)}"
    return Obstacle(cause, eviction_lines(kubectl, needs.assignment.index.list("source", "Replica"), machines))


def _taints(machines: Sequence[str], needs: Needs, kubectl: str) -> Obstacle:
    """Kubernetes refuses to remove a taint that a node lacks, so machines share a command only if their taints are the same."""
    taints = taints_as_text([*needs.taints[machine] for machine in machines])
    cause = f"Pods have to run on {listed(machines)}, and do not tolerate {taints}"
    by_removals: dict[str, list[str]] = {}
    for machine in machines:
        removals = shell_line(sorted(f"{taint['key']}:{taint['effect']}-" for taint in needs.taints[machine]))
        by_removals.setdefault(removals, []).append(machine)
    lines = []
    for removals, names in by_removals.items():
        lines += [f"{kubectl} taint node {shell_line(names)} \\", f"  {removals}"]
    return Obstacle(cause, [Fix("remove it, or add a node. You can set it again after the migration:"), *_commands(lines)])


def _cordons(machines: Sequence[str], _needs: Needs, kubectl: str) -> Obstacle:
    cause = f"K3s needs {listed(machines)}, which {'are' if machines[1:] else 'is'} cordoned"
    return Obstacle(cause, [Fix("let Pods start there:"), Fix(to_copy=f"{kubectl} uncordon {shell_line(machines)}")])


def _commands(lines: Sequence[str]) -> list[Fix]:
    return [Fix(to_copy=line) for line in lines]


_OBSTACLES: Mapping[Remedy, Callable[[Sequence[str], Needs, str], Obstacle]] = {
    Remedy.SELECT_A_LABEL: _names_of_machines,
    Remedy.RAISE_MAX_PODS: _pods_on_k3s,
    Remedy.EVICT_REPLICAS: _last_replicas,
    Remedy.REMOVE_TAINTS: _taints,
    Remedy.UNCORDON: _cordons,
}
