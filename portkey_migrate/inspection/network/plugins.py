"""Which network plugin a cluster has, as the images of its DaemonSets show."""

from collections.abc import Mapping, Sequence

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.model.relays import OF_ONE_POD
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.route_addresses import readable

CILIUM = "cilium"
#: Words in the images of the programs that enforce NetworkPolicies.
_ENFORCERS = (CILIUM, "calico", "kube-router", "kube-network-policies", "antrea", "kube-ovn", "weave-npc")
#: No policy matches a label of a Pod that begins in one of these ways (facts/cilium#labels-that-policies-do-not-see).
UNSEEN_BY_CILIUM = (
    *(*OF_ONE_POD, "pod-template-hash", "pod-template-generation", "controller-revision-hash"),
    *("controller-uid", "batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-completion-index"),
    *("kubernetes.io", "beta.kubernetes.io", "topology.kubernetes.io", "io.kubernetes", "k8s.io", "annotation", "etcd_node"),
)


def policy_enforcer(context: Context, side: str) -> str | None:
    """The program that enforces NetworkPolicies. "": no known one runs. None: the role of `migrate` may not list DaemonSets."""
    daemon_sets = readable(context, side, "DaemonSet")
    if daemon_sets is None:
        return None
    images = []
    for found in daemon_sets:
        images += [program.image for program in programs_of(pod_spec("DaemonSet", found))]
    return enforcer_in(images)


def enforcer_in(texts: Sequence[str]) -> str:
    """The program for NetworkPolicies that images or commands name; "" if there is none."""
    return next((word for word in _ENFORCERS if any(word in text for text in texts)), "")


def cilium_settings(context: Context, side: str) -> Mapping[str, str]:
    maps = (found for found in readable(context, side, "ConfigMap") or () if ObjectMeta(found).name == "cilium-config")
    return next((found.get("data") or {} for found in maps), {})


def delays_labels(context: Context, side: str) -> bool:
    """Whether Cilium may wait for a random time before policies follow the labels of a Pod (facts/cilium#new-labels-of-a-pod)."""
    return cilium_settings(context, side).get("identity-max-jitter") not in ("0", "0s")


def may_have_cilium(context: Context, side: str) -> bool:
    return policy_enforcer(context, side) in (CILIUM, None)
