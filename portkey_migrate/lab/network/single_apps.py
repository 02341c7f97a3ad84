"""Apps of which only one cluster may run, such as a tunnel or a program that changes DNS: when each cluster ran them.

In a world's file: `single: true`, or the labels of the Pods that count. A CronJob counts from the time at which it could start a Pod.

Reproduces facts/kubernetes#jobs-on-a-schedule.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, cast

from portkey_migrate.lab.app_facts import Facts, is_relay
from portkey_migrate.lab.controllers import is_active
from portkey_migrate.lab.controllers.admission import next_pod, start_refusal
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.storage.ceph import WritePeriod

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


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
            is_helper = "volsync.backube/owner" in pod["metadata"].get("labels", {}) or is_relay(pod)
            runs = pod["status"].get("phase") == "Running" and environment_of(world).runs_containers(cluster, pod["spec"].get("nodeName", ""))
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


def single_apps(world: Simulation) -> SingleApps:
    return cast("SingleApps", world.parts["single-apps"])
