"""Which network plugin a cluster has, as the containers of its DaemonSets show."""

from collections.abc import Mapping

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.model.relays import OF_ONE_POD
from portkey_migrate.inspection.assignment.objects import Lister, ObjectMeta

CILIUM = "cilium"
#: The programs that enforce NetworkPolicies, each with the names of its agent's container or image. Tetragon has an image below `cilium/` too.
ENFORCERS = {
    CILIUM: ("cilium", "cilium-agent", "cilium-cilium"),
    "calico": ("calico", "calico-node"),
    "kube-router": ("kube-router",),
    "kube-network-policies": ("kube-network-policies",),
    "antrea": ("antrea-agent",),
    "kube-ovn": ("kube-ovn",),
    "weave-npc": ("weave-npc",),
}
#: No policy matches a label of a Pod that begins in one of these ways (facts/cilium#labels-that-policies-do-not-see).
UNSEEN_BY_CILIUM = (
    *(*OF_ONE_POD, "pod-template-hash", "pod-template-generation", "controller-revision-hash"),
    *("controller-uid", "batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-completion-index"),
    *("kubernetes.io", "beta.kubernetes.io", "topology.kubernetes.io", "io.kubernetes", "k8s.io", "annotation", "etcd_node"),
)


def policy_enforcer(context: Context, side: str) -> str:
    """The program that enforces NetworkPolicies. "": no known one runs."""
    names: set[str] = set()
    for found in context.list(side, "DaemonSet"):
        names.update(*((program.name, program.short_image) for program in running_programs(pod_spec("DaemonSet", found))))
    return next((enforcer for enforcer, agents in ENFORCERS.items() if names.intersection(agents)), "")


def cilium_settings(cluster: Lister, side: str = "source") -> Mapping[str, str]:
    maps = (found for found in cluster.list(side, "ConfigMap") if ObjectMeta(found).name == "cilium-config")
    return next((found.get("data") or {} for found in maps), {})


def delays_labels(context: Context, side: str) -> bool:
    """Whether Cilium may wait for a random time before policies follow the labels of a Pod (facts/cilium#new-labels-of-a-pod)."""
    return cilium_settings(context, side).get("identity-max-jitter") not in ("0", "0s")


def may_have_cilium(context: Context, side: str) -> bool:
    return policy_enforcer(context, side) == CILIUM
