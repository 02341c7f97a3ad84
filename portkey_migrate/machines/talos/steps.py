"""The machines of the new cluster, its secrets, the bootstrap of etcd, and the pin of the cluster.

Nothing here can be undone by an opposite call: a machine leaves Talos when its disk is removed, and the secrets stay as long as a machine has them.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from functools import partial
from typing import ClassVar, Protocol, cast

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check, Recipe, undo
from portkey_migrate.core.model import Change, Fields, Node, Observation, Plan, Ref, Task
from portkey_migrate.core.model.hardware import FINDS_K3S
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import shell_word
from portkey_migrate.core.titles import Title
from portkey_migrate.machines.talos import boards
from portkey_migrate.machines.talos.discovery import (
    CONTROL_PLANE,
    address_of,
    awaited_machines,
    control_planes,
    disks_to_erase,
    first_control_plane,
    hardware_of,
    mac_of,
    member_at,
    prefixed_address,
    running_control_planes,
    sent_configuration,
    talosctl_line,
    waits_for_bootstrap,
)
from portkey_migrate.machines.talos.running_system import MACHINES, old_system, while_talos_runs
from portkey_migrate.systems.talos.api import state_of, talos_of
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.install_disk import has_whole_k3s

_EXISTS = {"exists": True}
_BEFORE_AN_INSTALLATION: tuple[str, ...] = (
    "machine-is-in-maintenance",
    "installer-fits-the-machine",
    "talos-secrets-fit",
    "talos-gets-the-time",
    "other-copies-still-exist",
    "install-disk-is-known",  # after those that wait, because it reads the plan's file again
)


def planned_node(context: Context, name: str) -> Node:
    own = context.node is not None and context.node.name == name
    node = context.node if own else context.plan.nodes.get(name)
    if node is None:
        raise Blocked(f"the plan has no node {name}", hint="migrate lint")
    return node


class TalosStep(Step):
    """A step whose result stays in a rollback."""

    on_rollback = OnRollback.STAYS
    verbs: ClassVar[tuple[str, ...]] = ("create",)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """None that needs a permission in Kubernetes or Proxmox."""
        return ()

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return _EXISTS


class MakeSecrets(TalosStep):
    """Creates the certificate authorities and tokens of the new cluster. Existing ones are used."""

    kind = "talos-secrets"
    name_format = "make-talos-secrets"

    def ref(self, context: Context) -> Ref:
        return Ref("talos", "Secrets", "", context.plan.name)


class ApplyConfig(TalosStep):
    """Sends a machine in maintenance its configuration. It then installs Talos on its disk and restarts."""

    kind = "talos-config"
    name_format = "apply-config:{node}"
    title = Title("Install Talos")
    verbs: ClassVar[tuple[str, ...]] = ("patch",)
    timeout = 1800.0  # the machine downloads the installer image, and may not answer until it has restarted
    required_checks = _BEFORE_AN_INSTALLATION
    node: str = ""

    def ref(self, context: Context) -> Ref:
        return Ref("talos", "Machine", address_of(context, planned_node(context, self.node)), self.node)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        if attempted and self._has_fallen_silent(ref.namespace, context):
            return Observation({"configured": True, "stage": "absent"}, "absent", ref.namespace)
        node = planned_node(context, self.node)
        try:
            seen = context.get(ref)
        except Unreachable as error:
            if old_system(context, node) is None:
                if not attempted and boards.may_change_its_mac(node):
                    raise Unreachable(f"{error.what}. {boards.LOOK_FOR_ANOTHER_MAC}", why=error.why) from None
                raise
            how = "without the card or disk with K3s" if node.board else "and choose the Talos ISO in its boot menu"
            raise Unreachable(f"{self.node} runs its old system. Restart it, {how}") from None
        if node.board and not attempted and (seen.object or {}).get("configured"):
            raise _refusal_of_used_card(context, node)
        return seen

    def _has_fallen_silent(self, address: str, context: Context) -> bool:
        """Whether a worker has left maintenance and cannot answer yet. It is asked twice, because one reply can be lost."""
        if not waits_for_bootstrap(context, planned_node(context, self.node)):
            return False
        answers = (talos_of(context).machine(address) for _ in range(2))
        return all(machine["stage"] == "absent" and not machine.get("foreign") for machine in answers)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return {"configured": True}

    def sent_only(self, context: Context) -> Fields:
        """What the configuration is made from. It contains no secret."""
        node = planned_node(context, self.node)
        address = address_of(context, node)
        if (context.get(self.ref(context)).object or {}).get("configured"):
            return {}
        prefixed = prefixed_address(context, node) or talos_of(context).prefixed_address(address)
        if not prefixed:
            raise Blocked(f"{self.node} does not report the IP address {address}", hint=f"talosctl get addresses --insecure --nodes {address}")
        try:
            _, disk = disks_to_erase(context, node)
        except Blocked:  # the required checks say why, and Talos accepts no configuration without a disk
            disk = ""
        setup = Setup.of(node, context.plan, address=prefixed, mac=mac_of(context, node), disk=disk, hardware=hardware_of(context, node))
        asked = talos_of(context).time(address)["servers"]  # the fixed address ends DHCP, which may have named them
        setup = replace(setup, time_servers=(*setup.time_servers, *asked))
        sent: Fields = {"setup": asdict(setup), "files": talos_of(context).digest_of_files(setup), "move": context.key}
        old = hardware_of(context, node)
        if old.erased and self.effect != ReplaceK3s.effect and sent_configuration(context, node):  # which may have named the disk with K3s
            return {**sent, FINDS_K3S: has_whole_k3s(old, talos_of(context).disks(address))}
        return sent

    def verify(self, change: Change, context: Context) -> CheckResult:
        return while_talos_runs(context, [planned_node(context, self.node)], partial(self._has_configuration, change, context))

    def _has_configuration(self, change: Change, context: Context) -> CheckResult:
        machine = talos_of(context).machine(change.ref.namespace)
        if machine["configured"]:
            return ok(f"{self.node} has its configuration")
        if self._has_fallen_silent(change.ref.namespace, context):
            return ok(f"{self.node} has left maintenance mode, and answers after the bootstrap")
        return not_yet(f"{self.node} {state_of(machine)}", watch=MACHINES, waits_for="Talos to be installed")


def _refusal_of_used_card(context: Context, node: Node) -> Blocked:
    """A card from before a rollback has the configuration, the volumes and perhaps the etcd of that time."""
    leave = Fix("it may have joined etcd again, so first run", talosctl_line(context, address_of(context, node), "etcd", "leave"))
    fix = [
        *([leave] if node.becomes == CONTROL_PLANE and context.has_target else []),
        *boards.how_to_write(node, boards.image_of(node, context.plan)),
        Fix(f"boot {node.name} from it"),
    ]
    result = block(f"the card of {node.name} was used before, so it has an outdated configuration and outdated data", fix, owner_can_mend=True)
    return Blocked(result.message, why=result.fix, result=result)


class ReplaceK3s(ApplyConfig):
    """The same for a disk that K3s or its system needs. Talos overwrites it, unless the installation fails before (`journal/erased_disks.py`)."""

    kind = "talos-config-over-k3s"
    on_rollback = OnRollback.IMPOSSIBLE
    effect = "destroys-k3s"
    required_checks = (*_BEFORE_AN_INSTALLATION, "everything-is-exported")


class _StagesSinceBootstrap(set[str]):
    """The stages in which a machine was seen."""


class Bootstrap(TalosStep):
    """Creates the etcd cluster of Talos on the first control plane. All others join it."""

    kind = "talos-bootstrap"
    name_format = "bootstrap-etcd"
    title = Title("Create the new cluster")
    timeout = 600.0  # a machine that has just started refuses it for some seconds, and then downloads the image of etcd
    required_checks = ("talos-is-not-bootstrapped",)

    def ref(self, context: Context) -> Ref:
        return first_control_plane(context)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """Until etcd has data, only the stage shows a bootstrap. A second one would stop the starting etcd (facts/talos#bootstrap-once)."""
        is_accepted = attempted and talos_of(context).machine(ref.namespace)["stage"] == "running"
        return Observation(_EXISTS, ref.namespace, ref.namespace) if is_accepted else context.get(ref)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return while_talos_runs(context, awaited_machines(context), partial(self._has_data, change, context))

    def _has_data(self, change: Change, context: Context) -> CheckResult:
        """A machine forgets a bootstrap if it restarts before etcd has data. Its stage is then `booting` again."""
        stages = context.state(_StagesSinceBootstrap, context.key)
        stage = talos_of(context).machine(change.ref.namespace)["stage"]
        stages.add(stage)
        if (result := super().verify(change, context)).passes:
            return result
        if stage == "booting" and "running" in stages:
            return block(f"{change.ref.name} has restarted before etcd had data, so it needs another bootstrap")
        service = talos_of(context).etcd_service(change.ref.namespace)
        return result.changed(message=f"etcd on {change.ref.name} has no data yet ({service['state']}: {service['event']})")


class FetchKubeconfig(TalosStep):
    """Writes the kubeconfig of the new cluster to a file of its own. `~/.kube/config` is not changed."""

    kind = "talos-kubeconfig"
    name_format = "fetch-kubeconfig"
    title = Title("Write the kubeconfig", undo="Delete the kubeconfig")
    on_rollback = OnRollback.UNDO

    def ref(self, context: Context) -> Ref:
        return Ref("talos", "Kubeconfig", "", context.plan.name)

    def sent_only(self, context: Context) -> Fields:
        return {"address": first_control_plane(context).namespace}

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        return ok(f"kubectl reaches Talos with --kubeconfig {shell_word(str(talos_of(context).kubeconfig()))}") if result.passes else result


class Pins(Protocol):
    """What steps and checks ask `moves.engine.clusters.Pins`."""

    def created(self) -> Fields: ...


def pins_of(context: Context) -> Pins:
    return cast("Pins", context.system("pins"))


class PinTarget(TalosStep):
    """Pins the cluster that `migrate` has just created. The operator is not asked, because there is no other one to confuse it with."""

    kind = "pin-target"
    name_format = "pin-target"
    on_rollback = OnRollback.UNDO

    def ref(self, context: Context) -> Ref:
        return Ref("pins", "Cluster", "", "target")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        created = pins_of(context).created()
        return {"uid": created["uid"], "ca": created["ca"]}

    def sent_only(self, context: Context) -> Fields:
        return {key: value for key, value in pins_of(context).created().items() if key not in ("uid", "ca")}


class LeaveEtcd(TalosStep):
    """Makes a control plane leave the etcd cluster of Talos, before it is switched off for good. The last member stays: the cluster ends with it."""

    kind = "talos-leave-etcd"
    name_format = "leave-etcd:{node}"
    title = Title("Remove it from Talos' etcd")
    verbs = ("delete",)
    timeout = 600.0
    node: str = ""

    def ref(self, context: Context) -> Ref:
        return Ref("talos", "Etcd", address_of(context, planned_node(context, self.node)), self.node)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """Another control plane knows whether a machine that does not answer is a member, and removes it."""
        if planned_node(context, self.node).becomes != CONTROL_PLANE:
            return Observation(None)
        try:
            seen = context.get(ref)
            members = talos_of(context).members(ref.namespace) if seen.object is not None else []
        except Unreachable:
            seen, members = Observation(None), []
        if any(member["name"] == self.node for member in members):
            return replace(seen, object={**_EXISTS, "last": len(members) == 1})
        member = self._listed_by_others(ref.namespace, context)
        return Observation({**_EXISTS, **member}, ref.namespace, ref.namespace) if member is not None else Observation(None)

    def _listed_by_others(self, address: str, context: Context) -> dict[str, str] | None:
        """The journal's control planes come first, because the API server can be away for a minute (facts/talos#removing-a-member)."""
        with suppress(Unreachable):
            if others := [etcd.namespace for etcd in control_planes(context) if etcd.name != self.node]:
                return member_at(context, self.node, address, others)
        return member_at(context, self.node, address, running_control_planes(context))

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return _EXISTS if (observed.object or {}).get("last") else None

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.compare(self.observe(change.ref, context, attempted=True)) == "after":
            return ok()
        return not_yet(f"{self.node} is still a member of etcd", watch=MACHINES, waits_for="etcd to remove it")

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return f"apply-config:{self.node}" in recorded_changes


class TalosEtcdSnapshot(TalosStep):
    """Saves a snapshot of Talos' etcd in the plan's folder for them. It contains all Secrets of the cluster."""

    kind = "talos-etcd-snapshot"
    name_format = "talos-etcd-snapshot"
    title = Title("Save a snapshot of etcd", quotes=True)
    timeout = 900.0

    def ref(self, context: Context) -> Ref:
        if not context.plan.etcd_snapshots:
            raise Blocked("the plan names no directory for etcd snapshots", fix=Fix(to_copy="etcd-snapshots: ~/etcd-snapshots"), hint="migrate lint")
        return Ref("talos", "EtcdSnapshot", first_control_plane(context).namespace, f"talos-{context.key}.db")


# ---- task `bootstrap-etcd` ----
# It creates the new cluster on the first control plane that has Talos. From then on, commands connect to it.

#: The name of the method, by which a plan has such a task.
BOOTSTRAP = "bootstrap-etcd"


def task_of(plan: Plan) -> str:
    """The name of the task that creates the target. "": the plan has none, so the target exists."""
    return next((task.name for task in plan.tasks.values() if task.method == BOOTSTRAP), "")


def has_lost_all_machines(context: Context) -> bool:
    """Whether the plan has created the target, and no machine has Talos any more."""
    task = task_of(context.plan)
    return (
        bool(task)
        and context.migration.reached(f"task/{task}", "done")
        and not any(context.migration.reached(f"node/{node}", "installed") for node in context.plan.nodes)
    )


def bootstrap_items(task: Task, inventory: None) -> Recipe:
    return {
        "done": [
            Check("talosctl-has-the-machines-version"),
            Check("talos-runs-from-its-disk"),
            Check("talos-secrets-are-backed-up"),
            Bootstrap(),
            Check("talos-is-bootstrapped"),
            FetchKubeconfig(),
            Check("target-api-answers"),
            PinTarget(),
        ]
    }


def undo_bootstrap(task: Task, inventory: None) -> Recipe:
    """The etcd cluster ends with its machine. Until then, a repeated task finds it and continues with it."""
    return {"todo": undo([FetchKubeconfig(), PinTarget()])}


BOOTSTRAP_TASK = Method(
    BOOTSTRAP,
    bootstrap_items,
    undo_bootstrap,
    words={
        "moves": "creates the etcd cluster of Talos, and connects migrate to the new cluster",
        "back": "the new cluster is no longer used, but runs until its machine is rolled back",
        "data": "none",
    },
    kind="task",
    rollback_checks=("target-is-unused",),
)
