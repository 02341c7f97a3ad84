"""Follows the phases of a plan to their end, whoever has written them, and names the first point at which they cannot go on."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain

from portkey_migrate.apps.workloads.members import replicating_apps
from portkey_migrate.apps.workloads.node_demands import label_node
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.findings import accepts, judged
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import PhaseItem, Plan, value_at
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, block, ok, warn, worst_of
from portkey_migrate.core.soaks import SoakClock
from portkey_migrate.core.text import duration, listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.architectures import LOSS, read_builds
from portkey_migrate.inspection.nodes.on_talos import label_that_stands_for
from portkey_migrate.inspection.nodes.placement import places_of, quantity
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines, planned_nodes, talos_nodes
from portkey_migrate.inspection.nodes.waiting import unaccepted_waits
from portkey_migrate.machines.drain import k3s_is_unused
from portkey_migrate.machines.talos.disks import disk_sizes, volume_sizes
from portkey_migrate.machines.talos.longhorn_room import read_storage
from portkey_migrate.machines.talos.steps import BOOTSTRAP
from portkey_migrate.moves.order.max_pods import DEFAULT_PODS, MOST_PODS, max_pods_on_talos, patch_for
from portkey_migrate.moves.order.needs import Needs, Pod
from portkey_migrate.moves.order.obstacles import AT_ONCE, REPLAN, TOO_SMALL, ObstacleError, Remedy
from portkey_migrate.moves.order.remedies import obstacle_for
from portkey_migrate.moves.order.room import Group, NamedMachineError, Room, WaitingError
from portkey_migrate.moves.state_machines.app import STATES
from portkey_migrate.systems.kube.clients import KUBECTL

TWO_CONTROL_PLANES = "Talos has two control planes for {}, and its API stops if either is lost"
_FRAGILE = 2
#: The lines that remove an obstacle.
#: The tasks that an all-at-once migration cannot do without, each with its place.
_AROUND_THE_STOP = {"begin-downtime": "before the first app stops", "export-k3s": "after the last app has stopped and before the first node"}
_Remedy = Callable[[ObstacleError], Sequence[Fix]]


def prove(context: Context) -> CheckResult:
    """Reads the clusters, and the disks of the machines if ssh reaches them. `talos-disks-have-room` reports if it does not."""
    if refusal := _missing_task(context):
        return refusal
    needs = read_needs(context)
    return follow(needs, context.migration.reached, partial(_remedy, context, needs))


def read_needs(context: Context) -> Needs:
    """Both clusters as they are now, with the plan of the context."""
    plan = context.plan
    reached = context.migration.reached
    prepared, moved = ([app for app in plan.apps if reached(f"app/{app}", state)] for state in ("prepared", "started"))
    needs = Needs(read_assignment(context), plan, places_of(context, "target") if context.has_target else (), prepared, moved)
    if plan.k3s_machines and not plan.moves_at_once and any(app.copies for app in plan.apps.values()):
        with suppress(Unreachable, Usage):
            sizes = volume_sizes(context, plan).items()
            needs.sizes = {volume.folder or f"{volume.namespace}/{volume.claim}": size for volume, size in sizes if size is not None}
            needs.disks = disk_sizes(context, plan)
    if not plan.moves_at_once:
        needs.longhorn = read_storage(context, needs.disks)
    apps = (app for app in plan.apps if app not in moved and not accepts(plan, Finding(f"app/{app}", LOSS)))
    workloads = chain.from_iterable(needs.assignment.apps[app].workloads for app in apps)
    builds = read_builds(context, needs.assignment, workloads, [*talos_nodes(context), *planned_nodes(context)])
    # `images-fit-the-machines` still refuses another app that has an accepted image.
    needs.builds = {image: found for image, found in builds.items() if not _is_accepted(plan, image)}
    return needs


def _remedy(context: Context, needs: Needs, obstacle: ObstacleError) -> list[Fix]:
    """The lines of `migrate init` for the same obstacle, or the patch that it would write."""
    if obstacle.lacks_pods:
        return _more_pods_on_talos(context)
    if obstacle.change is None or (obstacle.change.remedy is Remedy.REMOVE_TAINTS and obstacle.change.name not in needs.k3s):
        return []
    remedy, name = obstacle.change
    lines = obstacle_for(remedy, [name] if name else [*needs.k3s], needs, KUBECTL.line(context, "source", "")).fixes
    if isinstance(obstacle, NamedMachineError):
        return [*lines, *_label_on_talos(context, obstacle)]
    return [*lines, Fix("if the plan still stops afterwards", "migrate init --replan")]


def _more_pods_on_talos(context: Context) -> list[Fix]:
    """Nothing if the machines have that patch."""
    limits = (max_pods_on_talos(node, context.plan, DEFAULT_PODS) for node in context.plan.nodes.values())
    is_low = any(limit < MOST_PODS for limit in limits)
    if not context.has_target:
        return [Fix(f"let `migrate` write a patch for {MOST_PODS} Pods on each node", "migrate init --replan")] if is_low else []
    is_low = any(quantity(value_at(node, "status.allocatable.pods")) < MOST_PODS for node in context.list("target", "Node"))
    advice = FileEdit("give each Talos node this patch, with `talosctl patch machineconfig` if it is already running:")
    return [advice, *patch_lines(patch_for(MOST_PODS))] if is_low else []


def _is_accepted(plan: Plan, image: str) -> bool:
    subjects = {line.subject for line in plan.acceptances if line.name == LOSS and line.object}
    return any(accepts(plan, Finding(subject, LOSS, image)) for subject in subjects)


def _missing_task(context: Context) -> CheckResult | None:
    """A later item would demand such a task only when the apps are down, or after the first disk was erased."""
    plan = context.plan
    if context.has_target:
        return None
    methods = {task.method for task in plan.tasks.values()}
    for method, place in _AROUND_THE_STOP.items() if plan.moves_at_once and any(plan.phase_of(f"node/{name}") for name in plan.nodes) else ():
        if method not in methods:
            fix = [FileEdit(f"add this line to the phase, {place}:"), *file_lines(f"- {{ task: {method} }}")]
            return block(f"an all-at-once migration needs the task {method}, and no phase has it", fix, cluster="source")
    installed = set()
    for item in chain.from_iterable(chain.from_iterable(phase.items for phase in plan.phases)):
        if plan.method_of(item.subject) == BOOTSTRAP:
            break
        if item.to == "joined":
            installation = [] if item.subject in installed else [f"- {{ node: {item.subject.removeprefix('node/')}, to: installed }}"]
            lines = file_lines(*installation, f"- {{ task: {BOOTSTRAP} }}")
            what = f"the plan stops at {item.subject} ({item.where}): no task has created the Talos cluster"
            return block(what, [FileEdit("add this to the phase, before it installs the network on Talos:"), *lines], cluster="both")
        if item.to == "installed":
            installed.add(item.subject)
    return None


def _label_on_talos(context: Context, obstacle: NamedMachineError) -> list[Fix]:
    """The machine of Talos gets the label only there. With it on K3s too, a Pod could start where its folder is empty."""
    key = label_that_stands_for(obstacle.on_k3s)
    if any(key in ObjectMeta(node).labels and ObjectMeta(node).name != obstacle.on_k3s for node in talos_nodes(context)):
        return []
    return label_node(context, {"metadata": {"name": obstacle.on_talos}}, {key: "true"})


def follow(needs: Needs, reached: Callable[[str, str], bool], remedy: _Remedy = lambda _: ()) -> CheckResult:
    """A volume that was not measured can only cause a warning."""
    if (if_full := _Walk(needs, reached, remedy).result()).passes:
        return if_full
    measured = _Walk(replace(needs, counts_claims=False), reached, remedy).result()
    return warn(f"if the volumes are as large as their PVCs request, {if_full.message}", if_full.remedies) if measured.passes else measured


@dataclass
class _Walk:
    needs: Needs
    reached_before: Callable[[str, str], bool]
    remedy: _Remedy

    def __post_init__(self) -> None:
        self._plan, self._room, self._done = self.needs.plan, Room.at_first(self.needs), set[tuple[str, str]]()
        self._clock, self._control_planes = SoakClock(), dict[str, float]()
        # An app that no phase commits is left to its operator.
        items = (item for phase in self._plan.phases for row in phase.items for item in row)
        ahead = {item.subject for item in items if _includes(item, "committed") and not self.reached_before(item.subject, "committed")}
        self._room.uncommitted = frozenset(app for app in self.needs.apps if f"app/{app}" in ahead)

    def result(self) -> CheckResult:
        warnings: list[CheckResult] = []
        for phase in self._plan.phases:
            for row in phase.items:
                for item in self._steps(row):
                    try:
                        self._take(item)
                    except ObstacleError as obstacle:
                        result = self._judged(obstacle, phase.id, item)
                        if not result.passes:
                            return result
                        warnings = warnings or [result]  # later obstacles can follow from the first
                    self._done.add((item.subject, item.to))
                for item in row:
                    if _includes(item, "committed"):
                        self._clock.wait_for(item.subject)
            self._clock.now += phase.soak
        doubts = (self._never_committed(), self._two_control_planes(), self._small_control_planes(), self._room.longhorn.doubt)
        warnings += [warn(doubt, cluster="both") for doubt in doubts if doubt]
        return worst_of(warnings, ok("both clusters have enough capacity at each point of the plan", cluster="both"))

    def _judged(self, obstacle: ObstacleError, phase: str, item: PhaseItem) -> CheckResult:
        """Pods that would wait get the lines that their drain needs too."""
        findings = [Finding(phase, "order", item.subject)]
        if isinstance(obstacle, WaitingError) and not accepts(self._plan, findings[0]):
            findings = [*chain.from_iterable(self._unaccepted_waits(obstacle.machine, group, pod) for group, pod in obstacle.pods)]
        lines = self.remedy(obstacle)
        what = f"the plan stops at {item.subject} ({item.where}): {obstacle.what}"
        offers_evening = not self._plan.moves_at_once and not replicating_apps(self.needs.assignment)
        ways_out = obstacle.ways_out(without=[] if offers_evening else [AT_ONCE])
        return judged(self._plan, findings, block(what, lines or ways_out, cluster="both"))

    def _unaccepted_waits(self, machine: str, group: Group, pod: Pod) -> list[Finding]:
        _, app = group
        return unaccepted_waits(self._plan, machine, [app] if app else [], pod.workload.namespace, pod.workload.name)

    def _steps(self, row: Sequence[PhaseItem]) -> list[PhaseItem]:
        """The apps of a row all have the Pods of their copies before one moves, and all move before one is committed."""
        apps = [item for item in row if item.subject.startswith("app/") and item.subject[4:] in self.needs.apps]
        early = [item for item in apps if self.needs.apps[item.subject[4:]].copies and len(apps) > 1]
        rounds = (("prepared", early), ("started", apps), ("prepared", [] if self._plan.moves_at_once else apps), ("committed", apps))
        steps = [replace(item, to=state) for state, items in rounds for item in items if _includes(item, state)]
        return [*(item for item in row if not item.subject.startswith("app/")), *steps]

    def _take(self, item: PhaseItem) -> None:
        kind, _, name = item.subject.partition("/")
        if kind == "app":
            {"prepared": self._room.prepare, "started": self._room.move, "committed": self._room.commit}[item.to](name)
            if item.to == "started":
                self._clock.begin(item.subject, self._plan.apps[name].soak)
        elif kind == "node":
            self._convert(name, item.to)
        elif (destination := self._plan.tasks[name].destination) and destination.app in self.needs.apps and not self._reached(item.subject, item.to):
            self._room.relocate(destination)

    def _convert(self, machine: str, state: str) -> None:
        node, room = self._plan.nodes[machine], self._room
        if is_control_plane := node.becomes == "controlplane":
            self._control_planes.setdefault(machine, self._clock.now)
        if state == "joined":
            room.join(machine, is_control_plane=is_control_plane)
            if not self._control_planes and not self.needs.joined:
                raise ObstacleError(f"{machine} becomes a worker, and Talos has no control plane yet", REPLAN)
        if not self._plan.moves_at_once and node.new is None and state != "k3s":
            is_unused = k3s_is_unused(self._plan, self.needs.assignment, self._reached)
            room.leave(machine, lambda group, pod: is_unused or not self._unaccepted_waits(machine, group, pod))

    def _reached(self, subject: str, state: str) -> bool:
        return (subject, state) in self._done or self.reached_before(subject, state)

    def _never_committed(self) -> str:
        """A warning about the apps that keep a machine in K3s, because they have data on it and no phase commits them."""
        converted = self.needs.k3s.keys() - self._room.k3s.free.keys()
        with_data = (name for name in self.needs.apps if any(data.machines & converted for data in self._room.data_of(name)))
        apps = [app for app in with_data if not self._reached(f"app/{app}", "committed")]
        return f"no phase commits {listed(apps)}, so the nodes with their data stay in K3s until you commit them" if apps else ""

    def _small_control_planes(self) -> str:
        """Only a warning, because requests of memory do not prove that a control plane fails."""
        small = sorted(self.needs.too_small.intersection(self._control_planes))
        return f"{TOO_SMALL.format(listed(small))}: set `becomes: worker`, and begin with a larger node" if small else ""

    def _two_control_planes(self) -> str:
        joins = [*self._control_planes.values()] if not self.needs.joined else []
        if len(joins) == _FRAGILE:
            return TWO_CONTROL_PLANES.format("good")
        return TWO_CONTROL_PLANES.format(duration(joins[2] - joins[1])) if len(joins) > _FRAGILE and joins[2] > joins[1] else ""


def _includes(item: PhaseItem, state: str) -> bool:
    return item.subject.startswith("app/") and STATES.index(item.to) >= STATES.index(state)
