"""Names that an earlier release offered, each with the name that it has today. Plans and journals may use them, so none is ever removed.

This module imports nothing of the package, so that every other one can use it.
"""

from typing import Final

#: Keys of an item in `do`.
ITEM_KEYS: Final = {"seen": "done"}

CHECKS: Final = {
    "answers-503": "route-is-closed",
    "applicationsets-tolerate-a-hold": "applicationsets-tolerate-a-pause",
    "hold-holds": "gitops-stays-paused",
    "hold-is-tolerated": "gitops-pause-is-tolerated",
    "image-has-no-watcher": "volume-has-no-writer",
    "image-is-on-the-target": "target-can-run-the-pods",
    "namespace-is-the-apps-own": "app-is-not-on-the-target",
    "node-answered": "node-is-responsive",
    "nothing-drifts-when-released": "no-drift-before-release",
    "one-watcher": "single-writer",
    "probe-answers": "app-answers-on-target",
    "seen-at-the-source": "source-answers-publicly",
    "seen-from-outside": "app-answers-publicly",
    "source-has-the-one-watcher": "source-has-single-writer",
    "target-is-held": "target-gitops-is-paused",
    "target-node-answered": "target-node-is-responsive",
    "way-back-is-walkable": "rollback-is-possible",
}

#: Conditions of stored undos that the engine decides for every shared step.
CONDITIONS_OF_THE_ENGINE: Final = frozenset({"no-other-app-uses-the-calls"})

#: The task keeps its name in the plan and in the journal, and does what the built-in task does.
TASKS: Final = {
    "k3s-etcd-snapshot-before-metal1": "k3s-etcd-snapshot",
    "k3s-etcd-snapshot-offsite": "k3s-etcd-snapshot",
    "k3s-reboots-held": "pause-k3s-reboots",
    "talos-etcd-snapshot-before-metal1": "talos-etcd-snapshot",
    "talos-etcd-snapshot-offsite": "talos-etcd-snapshot",
}

#: Tasks that a plan could name, but that no release has run by their name alone. Each needs `run` and `done` before its turn comes.
TASKS_WITHOUT_COMMANDS: Final = frozenset(
    {
        "argocd-under-its-own-name",
        "install-actions-runner-controller",
        "install-argocd",
        "install-cert-manager",
        "install-cilium",
        "install-crds",
        "install-csr-approver",
        "install-external-secrets",
        "install-ingress-nginx",
        "install-intel-gpu",
        "install-kured",
        "install-mariadb-operator",
        "install-metrics-server",
        "install-monitoring-system",
        "install-nfs-csi",
        "install-rook-external",
        "install-volsync",
        "prepare-zigbee-mapping",
        "retire-k3s-kubeconfig",
        "retire-vip-100",
        "settle-load-balancer-pool",
    }
)

#: Checks that a plan could name, but that no release has run. A task that waits for one of them runs the built-in task of the same name.
CHECKS_THAT_ARE_TASKS: Final = frozenset({"storage-carries-a-write"})
