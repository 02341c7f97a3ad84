"""Objects that never come up in a lab. The lab is forked from the test's process, so `install` has to be called before it starts.

`tests/releases/record.py` also runs this file with the lab of a release.
"""

from typing import NamedTuple

from portkey_migrate.lab.controllers.ingress import EndpointSlices
from portkey_migrate.lab.controllers.kubelet import Kubelets
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.storage.volumes import claims, node_ip

CLAIM = "PersistentVolumeClaim"
#: The message of each warning.
WARNING = "this will never work"
#: By kind, what can never happen.
WAYS = {"Pod": ("scheduled", "mounted", "pulled", "ready"), CLAIM: ("scheduled", "mounted"), "Service": ("ready",)}
_REASONS = {"scheduled": "FailedScheduling", "mounted": "FailedMount", "pulled": "Failed", "ready": "Unhealthy"}


class Fault(NamedTuple):
    """The objects whose name begins with `name` never get as far as `way`. For a claim, that holds for its Pods."""

    cluster: str
    kind: str
    name: str
    way: str

    def __str__(self):
        return "/".join(self)

    def hits(self, cluster, kind, name):
        return (cluster, kind) == (self.cluster, self.kind) and name.startswith(self.name)


def install(set_attribute, *from_the_start):
    """Adds the scenarios `never FAULT`, `mend` and `apps-replace-files`."""
    faults = [Fault(*fault) for fault in from_the_start]
    _break_kubelets(set_attribute, faults)
    handle_key = EndpointSlices.handle_key
    apply = scenarios.apply

    def without_endpoints(controller, world, now, key):
        if not any(fault.hits(controller.cluster, "Service", key[1]) for fault in faults):
            handle_key(controller, world, now, key)

    def apply_scenario(world, name, app):
        if name.startswith("never "):
            faults.append(Fault(*name.removeprefix("never ").split("/")))
        elif name == "mend":
            faults.clear()
        elif name == "apps-replace-files":
            world.folders.apps_replace_files = True
        else:
            apply(world, name, app)

    set_attribute(EndpointSlices, "handle_key", without_endpoints)
    set_attribute(scenarios, "apply", apply_scenario)


def _break_kubelets(set_attribute, faults):
    schedule = Kubelets._schedule
    continue_start = Kubelets._continue_start

    def way_of(kubelets, pod):
        parts = [("Pod", pod["metadata"]["name"]), *((CLAIM, claim) for claim in claims(pod))]
        return next((fault.way for fault in faults if any(fault.hits(kubelets.cluster, *part) for part in parts)), "")

    def never_scheduled(kubelets, world, now, pod):
        if way_of(kubelets, pod) != "scheduled":
            return schedule(kubelets, world, now, pod)
        if _warn_once(world, kubelets.cluster, pod, "scheduled"):
            kubelets.set_conditions(world, pod, {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": WARNING})
        return None

    def never_started(kubelets, world, now, pod):
        way = way_of(kubelets, pod)
        is_pending = pod["status"]["phase"] == "Pending"
        if not way or is_pending == (way == "ready"):
            return continue_start(kubelets, world, now, pod)
        if _warn_once(world, kubelets.cluster, pod, way) and is_pending:
            waiting = {"reason": "ErrImagePull", "message": WARNING} if way == "pulled" else {"reason": "ContainerCreating"}
            statuses = [{"name": container["name"], "state": {"waiting": waiting}} for container in pod["spec"]["containers"]]
            host = node_ip(world, kubelets.cluster, pod["spec"]["nodeName"])  # a kubelet reports it before it waits for the volumes
            kubelets.replace(world, {**pod, "status": {**pod["status"], "hostIP": host, "containerStatuses": statuses}})
        return None

    set_attribute(Kubelets, "_schedule", never_scheduled)
    set_attribute(Kubelets, "_continue_start", never_started)


def _warn_once(world, cluster, pod, way):
    about = {key: pod["metadata"][key] for key in ("namespace", "name", "uid")}
    if world.store.get(cluster, "Event", about["namespace"], about["uid"]) is not None:
        return False
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"namespace": about["namespace"], "name": about["uid"]},
        "involvedObject": {"kind": "Pod", **about},
        "type": "Warning",
        "reason": _REASONS[way],
        "message": WARNING,
        "lastTimestamp": timestamp(world.now),
    }
    world.store.create(cluster, "Event", event, INITIAL_WRITER)
    return True
