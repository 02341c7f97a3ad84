"""What enforces NetworkPolicies on a cluster, or will on a Talos that the plan has yet to install."""

import re
from collections.abc import Iterable, Sequence
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Plan, Task
from portkey_migrate.inspection.network.plugins import CILIUM, ENFORCERS, cilium_settings, policy_enforcer
from portkey_migrate.inspection.platform.components import installs
from portkey_migrate.systems.k3s.node_options import options_of
from portkey_migrate.systems.talos.documents import documents_in, documents_of

MATCH_MODE = "policyCIDRMatchMode"


class Enforcement(NamedTuple):
    program: str  # "": none is known
    match_mode: str = ""  # of Cilium

    def matches(self, what: str) -> bool:
        """Whether an `ipBlock` can match `pods` or `nodes` (facts/cilium#what-an-ipblock-matches)."""
        return self.program != CILIUM or what in self.match_mode


def enforcement_on_k3s(context: Context) -> Enforcement:
    """K3s has a controller of its own, unless an option turns it off."""
    if (running := _running(context, "source")).program:
        return running
    switches = (options_of(node).get("disable-network-policy", ["false"])[-1] for node in context.list("source", "Node"))
    return Enforcement("" if any(switch != "false" for switch in switches) else "K3s")


def enforcement_on_talos(context: Context) -> Enforcement:
    plan = context.plan
    if not context.can_ask_talos:
        return _of_tasks(plan.tasks.values(), plan) or _of_machines(plan)
    running = _running(context, "target")
    return running if running.program else _of_tasks(context.tasks_ahead, plan) or running


def _running(context: Context, side: str) -> Enforcement:
    program = policy_enforcer(context, side)
    if program == CILIUM:
        return Enforcement(CILIUM, cilium_settings(context, side).get("policy-cidr-match-mode", ""))
    return Enforcement(program)


def _of_tasks(tasks: Iterable[Task], plan: Plan) -> Enforcement | None:
    for task in tasks:
        if program := next((program for program in ENFORCERS if _installs(task, program)), ""):
            return Enforcement(program, " ".join(_match_mode(words, plan) for words in task.commands.run))
    return None


def _installs(task: Task, program: str) -> bool:
    """A command counts too, as in `cilium install` or `helm upgrade --install calico`."""
    pairs = ({first.removeprefix("--"), second} for words in task.commands.run for first, second in pairwise(words))
    return installs(task, program) or {"install", program} in pairs


def _match_mode(command: Sequence[str], plan: Plan) -> str:
    """The value that a command of Helm gives the chart: the last one in its files, unless an option sets it."""
    modes = [""]
    for option, value in pairwise(command):
        if option in ("--values", "-f"):
            documents = documents_in(Path(plan.home, value.removeprefix("{plan}/")))
            modes += [str(values[MATCH_MODE]) for values in documents if MATCH_MODE in values]
    modes += [word.partition(MATCH_MODE)[2] for word in command if MATCH_MODE in word]
    return modes[-1]


def _of_machines(plan: Plan) -> Enforcement:
    """A machine configuration can have the manifests of a network plugin, or turn on the policies of Flannel."""
    text = str([documents_of(machine, plan) for machine in plan.nodes.values()])
    mode = re.search(r"policy-cidr-match-mode: ([\"\w ]+)", text)
    named = next((program for program in ENFORCERS if program in text), "")
    return Enforcement("Flannel" if "'kubeNetworkPoliciesEnabled': True" in text else named, mode[1] if mode else "")
