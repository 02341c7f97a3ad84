"""Finds harm to the clusters: a silent API, blocked or deleted objects of others, and apps that ran twice.

Reproduces facts/kubernetes#jobs-on-a-schedule.
"""

import math
from collections.abc import Iterator
from typing import Any

from portkey_migrate.lab.api.admission import next_pod, start_refusal
from portkey_migrate.lab.app_facts import APP, Facts, is_relay
from portkey_migrate.lab.controllers.controller import is_active, owner_name
from portkey_migrate.lab.initial_objects import OTHER_USERS
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.programs.program import words_of
from portkey_migrate.lab.storage.ceph import WritePeriod
from portkey_migrate.lab.storage.folders import place
from portkey_migrate.lab.storage.volumes import claims, volume_of
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.chart import is_part_of

# ---- control planes ----
# Whether `migrate` left a cluster without its API: the seconds without a quorum, and clusters that were founded by mistake.
# Removing the leader of two etcd members costs one election (facts/etcd#elections). The planned end of the last server does not count.

_ELECTION = 10.0  # seconds


def api_outages(world: Simulation) -> list[dict[str, Any]]:
    """Every time without a quorum, with its cause: `migrate TOKEN`, `scenario NAME`, or "" for the clusters themselves."""
    return [
        {
            "cluster": one.cluster,
            "seconds": round((world.now if one.end is None else one.end) - one.start, 3),
            "cause": one.cause,
            "planned": one.planned,
        }
        for one in world.control_planes.outages
        if one.start >= world.started
    ]


def control_plane_reasons(world: Simulation) -> list[str]:
    """What makes a run not clean."""
    found = [
        f"the API of the {one['cluster']} accepted no writes for {one['seconds']:.1f} s (limit {_ELECTION:.0f} s), caused by {one['cause']}"
        for one in api_outages(world)
        if one["cause"].startswith("migrate") and not one["planned"] and one["seconds"] > _ELECTION
    ]
    return found + [f"{machine} created a second K3s cluster" for machine in world.k3s.second_clusters]


# ---- neighbours ----
# Relays, and workloads beside an app in its namespace: what `migrate` has created must not keep their Pods from starting.

_WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "CronJob")


def neighbour_reasons(world: Simulation) -> Iterator[str]:
    """One for each workload that should run, and whose Pod would not return if it were deleted now."""
    for cluster in sorted(world.store.objects):
        for workload in (workload for kind in _WORKLOADS for workload in world.store.list(cluster, kind) if _is_running_neighbour(workload)):
            if "pm-fence" in (refusal := start_refusal(world, cluster, next_pod(workload))):
                name = "/".join((cluster, workload["kind"], workload["metadata"]["namespace"], workload["metadata"]["name"]))
                yield f"{name} is not part of a moved app, but its Pods are refused: {refusal}"
        for relay in world.store.list(cluster, "ReplicaSet"):
            if is_relay(pod := next_pod(relay)) and relay["spec"]["replicas"] and (refusal := start_refusal(world, cluster, pod)):
                yield f"a lost Pod of {cluster}/{relay['metadata']['namespace']}/{relay['metadata']['name']} would not return: {refusal}"


def _is_running_neighbour(workload: Object) -> bool:
    """An app of the world is judged by its state. An operator owns the workloads that it has created."""
    metadata = workload["metadata"]
    is_own = is_part_of(workload, metadata["namespace"]) or APP in metadata.get("labels", {}) or metadata.get("ownerReferences")
    return not is_own and workload["spec"].get("replicas") != 0 and not workload["spec"].get("suspend")


# ---- objects of others ----
# Objects that `migrate` did not create: which of them a run deleted, and which Namespaces still contain some. Computed from the ledger.

#: The actors of all others: with their tools, operators also install components.
OTHERS = frozenset({OTHER_USERS, "helm", "kubectl", "platform"})
#: It deletes the whole content of a deleted Namespace.
_NAMESPACE_CONTROLLER = "namespace-controller"

Key = tuple[str, str, str, str]  # cluster, kind, namespace, name


def deleted_objects_of_others(world: Simulation, *, machines: bool = False) -> list[str]:
    """Objects that `migrate` deleted, directly or with their Namespace, but that neither it nor Argo CD created: `target/Service/notes/notes`.

    `machines`: machines were converted, so their Nodes are deleted, and Pods that cannot be evicted.
    """
    creators: dict[Key, str] = {}
    out = []
    for line in world.store.ledger:
        if line["changed"] and line["verb"] == "create":
            creators[_key(line)] = line["actor"]
        deleted_by_us = line["changed"] and line["verb"] == "delete" and (line["session"] or line["actor"] == _NAMESPACE_CONTROLLER)
        if machines and line["kind"] in ("Node", "Pod"):
            continue
        if deleted_by_us and (_is_empty_revision(line) or _has_returned(world, line)):
            continue
        # An object without a recorded creation existed before the first command.
        if deleted_by_us and line["cluster"] in world.store.objects and creators.get(_key(line), OTHER_USERS) in OTHERS:
            out.append("/".join(part for part in _key(line) if part))
    return list(dict.fromkeys(out))


def _is_empty_revision(line: dict[str, Any]) -> bool:
    """A Deployment makes its ReplicaSets itself. The comparison of two worlds shows whether its equal has taken the place of a deleted one."""
    deleted = line.get("before")
    return line["kind"] == "ReplicaSet" and deleted is not None and bool(owner_name(deleted, "Deployment")) and not deleted["spec"]["replicas"]


def _has_returned(world: Simulation, line: dict[str, Any]) -> bool:
    """Whether a volume that was a folder exists again for its claim, or a Pod with such a volume has an owner that replaces it."""
    deleted = line.get("before")
    if deleted is not None and line["kind"] == "PersistentVolume":
        again = world.store.get(line["cluster"], line["kind"], "", line["name"])
        return bool(place(deleted)) and again is not None and again["spec"].get("claimRef") == deleted["spec"].get("claimRef")
    if deleted is None or line["kind"] != "Pod" or not (owner_name(deleted, "ReplicaSet") or owner_name(deleted, "StatefulSet")):
        return False
    return any(place(volume_of(world, line["cluster"], line["namespace"], claim)) for claim in claims(deleted))


def has_other_objects(world: Simulation, cluster: str, namespace: str) -> bool:
    """Whether the Namespace contains an object that others have created since the first command."""
    creators = {_key(line): line["actor"] for line in world.store.ledger if line["changed"] and line["verb"] == "create"}
    objects = world.store.objects[cluster]
    return any(
        actor in OTHERS and (object_cluster, object_namespace) == (cluster, namespace) and (object_namespace, name) in objects[kind]
        for (object_cluster, kind, object_namespace, name), actor in creators.items()
    )


def created_by_other_users(world: Simulation) -> set[Key]:
    """The objects that the other users of the clusters have created since the first command, whatever their names and annotations."""
    creators = {_key(line): line["actor"] for line in world.store.ledger if line["changed"] and line["verb"] == "create"}
    return {key for key, actor in creators.items() if actor == OTHER_USERS}


def _key(line: dict[str, Any]) -> Key:
    return line["cluster"], line["kind"], line["namespace"], line["name"]


# ---- single apps ----
# Apps of which only one cluster may run, such as a tunnel or a program that changes DNS: when each cluster ran them.
# In a world's file: `single: true`, or the labels of the Pods that count. A CronJob counts from the time at which it could start a Pod.


class SingleApps:
    """The part `single-apps` of the simulation."""

    def __init__(self, apps: Facts) -> None:
        self.labels = {folder: dict(one["single"]) if one["single"] is not True else {} for folder, one in apps.items() if one.get("single")}
        self.since: dict[tuple[str, str], float] = {}  # folder and cluster → since when it runs there
        self.ended: dict[str, list[WritePeriod]] = {folder: [] for folder in self.labels}

    def runs(self, world: Simulation, cluster: str, folder: str) -> bool:
        """Whether a cluster runs the app now."""
        labels = self.labels[folder].items()
        for pod in world.store.list(cluster, "Pod", folder):
            is_helper = "volsync.backube/owner" in pod["metadata"].get("labels", {}) or is_relay(pod) or words_of(pod)[0]
            runs = pod["status"].get("phase") == "Running" and world.environment.runs_containers(cluster, pod["spec"].get("nodeName", ""))
            if runs and not is_helper and labels <= pod["metadata"].get("labels", {}).items():
                return True
        cronjobs = [one for one in world.store.list(cluster, "CronJob", folder) if is_active(one) and not one["spec"].get("suspend")]
        return any(not start_refusal(world, cluster, next_pod(cronjob)) for cronjob in cronjobs)

    def last_run(self, world: Simulation, folder: str) -> str:
        """The cluster that completed the app's newest Job; "" if it has none."""
        jobs = [
            (job["status"].get("completionTime", ""), cluster) for cluster in world.store.objects for job in world.store.list(cluster, "Job", folder)
        ]
        return max((one for one in jobs if one[0]), default=("", ""))[1]

    def update(self, world: Simulation) -> None:
        for folder in self.labels:
            for cluster in world.store.objects:
                since, runs = self.since.get((folder, cluster)), self.runs(world, cluster, folder)
                if runs and since is None:
                    self.since[folder, cluster] = world.now
                elif since is not None and not runs:
                    self.ended[folder].append(WritePeriod(since, world.now, (cluster, "")))
                    del self.since[folder, cluster]

    def restart(self, world: Simulation) -> None:
        self.ended, self.since = {folder: [] for folder in self.labels}, dict.fromkeys(self.since, world.now)
        self.update(world)

    def periods(self, folder: str) -> list[WritePeriod]:
        lasting = [WritePeriod(since, math.inf, (cluster, "")) for (name, cluster), since in self.since.items() if name == folder]
        return [*self.ended.get(folder, ()), *lasting]
