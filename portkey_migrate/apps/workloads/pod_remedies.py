"""The remedy for a Pod that the API server, the scheduler or a kubelet refuses. They name the unmet demand only in their messages."""

import re
from collections.abc import Mapping
from typing import Any

from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.workloads.node_demands import meet_demands, remove_taints, shortfall_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Member
from portkey_migrate.inspection.nodes.placement import COMMON
from portkey_migrate.inspection.workloads.pod_security import ENFORCE

_LACKING_RESOURCE = re.compile(r"(?:Insufficient |OutOf)([\w./-]*\w)")
_MISSING_CLASS = re.compile(r'(PriorityClass) with name (\S+) was found|(RuntimeClass) "([^"]+)" not found')
#: Words of the scheduler or of a kubelet, each with its remedy.
_BY_WORDS = {
    "Too many pods": "raise `maxPods` for the kubelet of a Talos node, or add a node",
    "free ports": "stop the Pod that has this host port on Talos, or give the workload another port",
    "anti-affinity": "give Talos a node for each Pod, or make the anti-affinity of the workload a preference",
    "pod affinity": "first move the app that this one has to run next to, or combine both into one app",
    "topology spread": "give the Talos nodes the label in `topologyKey`, or set `whenUnsatisfiable: ScheduleAnyway`",
    "were unschedulable": "uncordon the Talos node",
    "has runAsNonRoot": "give the Pod a numeric `runAsUser` other than 0, or remove `runAsNonRoot`",
    "hostPath type check failed": "give the workload a node selector for a node with the device, and give Talos the extension with its driver",
    "ImagePull": "give Talos the mirror, login or certificate for this registry (docs/guides/convert-a-node.md#registries), or correct the image",
}


def admit_pod(context: Context, side: str, namespace: str, refusal: str) -> list[Fix]:
    """The remedy for a refusal by the API server. A refused preparation is undone, so its objects on Talos are gone when the operator reads this."""
    is_undone = side == "target" and not context.migration.reached(context.subject, "prepared")
    if "violates PodSecurity" in refusal:
        advice = f"if Talos is deleting namespace {namespace}, wait until it is gone. If Talos lacks it, create it:"
        create = [Fix(advice), *kubectl_lines(context, side, ["create", "namespace", namespace])]
        label = kubectl_lines(context, side, ["label", "namespace", namespace, "--overwrite"], [f"{ENFORCE}=privileged"])
        return [*(create if is_undone else ()), Fix("allow such Pods in the namespace, and also in Git if that has it:"), *label]
    if "quota: " in refusal or " usage per " in refusal:
        copied = context.inventory.owned if is_undone and context.inventory else ()
        is_from_k3s = any(name.startswith(("ResourceQuota/", "LimitRange/")) for name in copied)
        command = kubectl_lines(context, "source" if is_from_k3s else side, ["-n", namespace, "edit", "resourcequotas,limitranges"])
        return [Fix(f"raise the limit of namespace {namespace}, and also in Git if that has it:"), *command]
    if missing := _MISSING_CLASS.search(refusal):
        return [Fix(f"create the {' '.join(filter(None, missing.groups()))} on {CLUSTERS[side]}, or remove it from the workload")]
    return [Fix(f"create or allow on {CLUSTERS[side]} what the Pod needs")]


def run_pod(context: Context, member: Member, spec: Mapping[str, Any], problem: str) -> list[Fix]:
    """The remedy for a refusal by the scheduler or a kubelet of Talos."""
    if not spec.get("nodeName"):
        if shortfall := shortfall_of(context, spec):
            return [*meet_demands(context, member, shortfall)]
        if untaint := remove_taints(context, spec):
            return untaint
    fix = [Fix(remedy) for words, remedy in _BY_WORDS.items() if words in problem]
    if resources := dict.fromkeys(_LACKING_RESOURCE.findall(problem)):
        fix += map(_offer, resources)
        fix += [Fix("this shows what each node offers, and what is taken:"), *kubectl_lines(context, "target", ["describe", "nodes"])]
    return fix or [Fix("give Talos what the Pod asks for, or change the workload")]


def _offer(resource: str) -> Fix:
    if resource in COMMON:
        return Fix(f"give Talos more {resource}, or lower the requests of its workloads")
    if resource.startswith("hugepages-"):
        return Fix(f"reserve {resource} in the machine configuration of a node, and restart its kubelet")
    return Fix(f"install the device plugin that offers {resource} on Talos, or stop the Pod that has the device there")
