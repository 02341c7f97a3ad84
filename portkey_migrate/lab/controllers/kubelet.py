"""The kubelets: a Pod gets a node, starts, becomes ready and ends. Each stage takes time, and a frozen node does nothing.

Reproduces facts/kubernetes#image-pulls, facts/kubernetes#pods-and-their-claims, facts/kubernetes#terminating-pods, facts/simplifications#workloads,
facts/kubernetes#volumes-in-use, facts/ceph#driver-secrets, facts/k3s#local-volumes and facts/simplifications#volumes.
"""

import hashlib
from collections.abc import Iterable

from portkey_migrate.lab.app_facts import is_relay, part_of
from portkey_migrate.lab.app_facts import volumes as volumes_of_part
from portkey_migrate.lab.controllers.attachments import attachment_name, is_in_use, next_report
from portkey_migrate.lab.controllers.binder import claims_that_wait, select_node
from portkey_migrate.lab.controllers.container_statuses import container_statuses
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, is_ready, key_of, owner_name, updated_conditions
from portkey_migrate.lab.controllers.nodes import nodes_that_fit
from portkey_migrate.lab.network.connections import reaches_entrance
from portkey_migrate.lab.objects.store import Object, has_ended, timestamp
from portkey_migrate.lab.programs.program import words_of
from portkey_migrate.lab.storage.folders import place
from portkey_migrate.lab.storage.volumes import claims, image_of, is_bound, node_ip, volume_of, volume_users, written_folders
from portkey_migrate.lab.world import START, Simulation

_DEVICE_RETRY = 10.0  # seconds until a program that needs a device looks for it again


class Kubelets(Controller):
    """Runs all Pods of one cluster."""

    name = "kubelet"
    kinds = frozenset({"Pod", "Node", "VolumeAttachment", "PersistentVolumeClaim"})

    def __init__(self, cluster: str) -> None:
        super().__init__(cluster)
        self.mounts = Mounts(cluster)
        self.stages: dict[str, tuple[str, float]] = {}  # uid → its stage, and when that ends
        self.pods_started = 0
        self.pulled: dict[str, set[str]] = {}  # node → images that it has

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Pod":
            yield from self._keys_of_pod(world, old, new)
        elif kind == "Node":
            yield from self._waiting_pods(world)
        else:
            node = obj["spec"].get("nodeName", "")
            for pod in self.list(world, "Pod", obj["metadata"].get("namespace", "")):
                if claims(pod) and pod["spec"].get("nodeName", "") == node:
                    yield key_of(pod), 0.02

    def _waiting_pods(self, world: Simulation) -> Iterable[tuple[Key, float]]:
        """Pods without a node, which may fit now."""
        for pod in self.list(world, "Pod"):
            if not pod["spec"].get("nodeName"):
                yield key_of(pod), 0.05

    def _keys_of_pod(self, world: Simulation, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if new is not None:
            yield key_of(new), world.latency("scheduler", self.cluster)
            if has_ended(new) and old is not None and not has_ended(old):
                world.nfs.close(world, new["metadata"]["uid"])
                yield from self.mounts.volumes_to_unmap(world, new, 0.0)
                yield from self._waiting_pods(world)
        elif old is not None:
            # Deleted by force: its process runs until the kubelet notices.
            running = self.stages.pop(old["metadata"]["uid"], None) is not None
            yield from self._waiting_pods(world)
            if not has_ended(old):
                until_end = world.latency("pod-end", self.cluster) if running else 0.0
                if world.nfs.is_open(old["metadata"]["uid"]):
                    yield ("end", old["spec"]["nodeName"], old["metadata"]["uid"]), until_end
                yield from self.mounts.volumes_to_unmap(world, old, until_end)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        if len(key) == len(("unmap", "node", "volume")):
            if (self.cluster, key[1]) in world.environment.silent_nodes:
                return self._next_look(world, now, key[1])
            if key[0] == "end":
                world.nfs.close(world, key[2])
            else:
                self.mounts.unmap(world, key[1], key[2])
            return None
        pod = self.get(world, "Pod", *key)
        if pod is None or has_ended(pod):
            return None
        node = pod["spec"].get("nodeName", "")
        if node and (self.cluster, node) in world.environment.silent_nodes:
            return self._next_look(world, now, node)
        if not is_active(pod):
            return self._terminate(world, now, pod)
        return self._continue(world, now, pod) if node else self._schedule(world, now, pod)

    def _next_look(self, world: Simulation, now: float, node: str) -> float | None:
        """A frozen node handles no changes until it continues. One whose kubelet has stopped handles them when that starts."""
        return None if (self.cluster, node) in world.environment.stopped_nodes else now + 1.0

    def _continue(self, world: Simulation, now: float, pod: Object) -> float | None:
        """A Pod whose program does not find its device is not ready, even if it was. Neither is a relay that reaches no entrance."""
        uid = pod["metadata"]["uid"]
        if self.stages.get(uid, ("",))[0] not in ("ready", "runs") or self._can_serve(world, pod):
            return self._continue_start(world, now, pod)
        self.stages[uid] = ("ready", now)
        if is_ready(pod):
            self._set_running(world, now, pod, pod_is_ready=False)
        return None if is_relay(pod) else now + _DEVICE_RETRY  # `RelayWatcher` wakes a relay

    def _continue_start(self, world: Simulation, now: float, pod: Object) -> float | None:
        """The stages of a Pod that is not deleted: it starts, becomes ready and runs."""
        uid = pod["metadata"]["uid"]
        if uid not in self.stages:
            if is_ready(pod):
                return None
            retry_time = self.mounts.next_attempt(world, now, pod)
            if retry_time is not None:
                return retry_time
            self.stages[uid] = ("start", now + world.latency("pod-start", self.cluster) + self._pull_seconds(world, pod))
        stage, stage_end = self.stages[uid]
        if now < stage_end:
            return stage_end
        if stage == "start":
            stage_end = now + world.latency("pod-ready", self.cluster) + float(part_of(world.environment.facts, pod).get("starts-in", 0))
            self.stages[uid] = ("ready", stage_end)
            world.nfs.open(world, (self.cluster, pod["spec"]["nodeName"]), pod, written_folders(world, self.cluster, pod))
            self._set_running(world, now, pod, pod_is_ready=False)
            return stage_end
        if stage == "ready" and self._failure(world, pod) != "never-ready":
            self.stages[uid] = ("runs", 0.0)
            self._set_running(world, now, pod, pod_is_ready=True)
        return None

    def _can_serve(self, world: Simulation, pod: Object) -> bool:
        """A program that needs a USB device which the node does not have ends with an error, and starts again."""
        if is_relay(pod):
            return reaches_entrance(world, self.cluster, pod)
        device = part_of(world.environment.facts, pod).get("device")
        return not device or world.usb.reaches(pod["spec"]["nodeName"], device)

    def _pull_seconds(self, world: Simulation, pod: Object) -> float:
        """Seconds for pulling the images that the node does not have yet."""
        node = self.get(world, "Node", "", pod["spec"]["nodeName"])
        needed = {image_id(world, one["image"]) for one in (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])}
        if node is None:
            return 0.0
        images = node["status"].get("images", [])
        missing = sorted(needed - {name for one in images for name in one["names"]})
        if missing:
            new = [{"names": [one], "sizeBytes": 40_000_000} for one in missing]
            self.replace(world, {**node, "status": {**node["status"], "images": [*images, *new]}})
        return sum(world.latency("image-pull", self.cluster) for _ in missing)

    def _failure(self, world: Simulation, pod: Object) -> str:
        return "" if is_relay(pod) else str(world.environment.broken_apps.get((self.cluster, pod["metadata"]["namespace"]), ""))

    def _schedule(self, world: Simulation, now: float, pod: Object) -> float | None:
        silent, nodes = world.environment.silent_nodes, list(self.list(world, "Node"))
        found = (volume_of(world, self.cluster, pod["metadata"]["namespace"], claim) for claim in claims(pod))
        volumes = [one for one in found if one is not None]
        free, message = nodes_that_fit(pod, volumes, nodes, self.list(world, "Pod"), lambda name: (self.cluster, name) not in silent)
        unbound = not all(is_bound(self.get(world, "PersistentVolumeClaim", pod["metadata"]["namespace"], claim)) for claim in claims(pod))
        if free and (waiting := claims_that_wait(world, self.cluster, pod)):
            select_node(world, self.cluster, waiting, self._choose_node(world, pod, self._first_holders(world, pod, free) or free))
            return None  # its claims wake it
        if not free or unbound:
            if unbound:
                message = f"0/{len(nodes)} nodes are available: pod has unbound immediate PersistentVolumeClaims."
            self.set_conditions(world, pod, {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message})
            return None
        chosen = self._choose_node(world, pod, self._first_with_device(world, pod, free) or free)
        new_conditions = updated_conditions(pod, {"type": "PodScheduled", "status": "True"}, time=timestamp(now))
        self.replace(world, {**pod, "spec": {**pod["spec"], "nodeName": chosen}, "status": {**pod["status"], "conditions": new_conditions}})
        return None

    def _first_holders(self, world: Simulation, pod: Object, free: list[str]) -> list[str]:
        """The node of K3s on which the world's file puts the volumes of a Pod."""
        part = part_of(world.environment.facts, pod) if self.cluster == "source" else {}
        of_claims = (part.get("volumes-on", {}).get(f"{pod['metadata']['namespace']}/{claim}") for claim in claims(pod))
        return [node for node in (*of_claims, *(volume.get("node") for volume in volumes_of_part(part))) if node in free]

    def _first_with_device(self, world: Simulation, pod: Object, free: list[str]) -> list[str]:
        """Before the first command, the owner has seen to it that a Pod without a selector runs where its USB device is."""
        device = part_of(world.environment.facts, pod).get("device")
        return [node for node in free if device and world.now < START and world.usb.reaches(node, device)]

    def _choose_node(self, world: Simulation, pod: Object, free: list[str]) -> str:
        """Prefers nodes without another Pod of the app, then those that have the image (ImageLocality), then the emptiest one."""
        images = {one["image"] for one in pod["spec"]["containers"]}
        family, load = dict.fromkeys(free, 0), dict.fromkeys(free, 0)
        for other in self.list(world, "Pod"):
            node = other["spec"].get("nodeName", "")
            if node in load and is_active(other):
                load[node] += 1
                family[node] += owner_name(other, "ReplicaSet") == owner_name(pod, "ReplicaSet")
        chosen = min(free, key=lambda name: (family[name], not images <= self.pulled.get(name, set()), load[name], name))
        self.pulled.setdefault(chosen, set()).update(images)
        return chosen

    def _set_running(self, world: Simulation, now: float, pod: Object, *, pod_is_ready: bool) -> None:
        status = dict(pod["status"])
        if "podIP" not in status:
            self.pods_started += 1
            third, last = divmod(self.pods_started, 250)
            status["podIP"] = f"{'10.42' if self.cluster == 'source' else '10.44'}.{third}.{last + 2}"
            status["startTime"] = timestamp(now)
        status["hostIP"] = node_ip(world, self.cluster, pod["spec"]["nodeName"])
        status["phase"] = "Running"
        ready_status = "True" if pod_is_ready else "False"
        new_conditions = [
            {"type": name, "status": value} for name, value in (("Initialized", "True"), ("ContainersReady", ready_status), ("Ready", ready_status))
        ]
        status["conditions"] = updated_conditions(pod, *new_conditions, time=timestamp(now))
        # A program that has lacked its device has just started again.
        started = timestamp(now) if part_of(world.environment.facts, pod).get("device") else status.get("startTime", timestamp(now))
        status |= container_statuses(pod["spec"], lambda image: image_id(world, image), started, ready=pod_is_ready)
        self.replace(world, {**pod, "status": status})

    def _terminate(self, world: Simulation, now: float, pod: Object) -> float | None:
        uid = pod["metadata"]["uid"]
        stage, stage_end = self.stages.get(uid, ("", 0.0))
        if self._failure(world, pod) == "never-ends":
            return now + 1.0
        if stage != "end":
            # A Terminating Pod continues to answer and write until its process has ended (facts/kubernetes#terminating-pods).
            stage_end = now + world.latency("pod-end", self.cluster)
            self.stages[uid] = ("end", stage_end)
        if now < stage_end:
            return stage_end
        self.stages.pop(uid, None)
        self.delete(world, pod, grace=0)
        return None


def image_id(world: Simulation, image: str) -> str:
    """The digest that a node reports for an image: from the reference itself, or from the registry for a tag."""
    name, separator, digest = image.partition("@")
    repository = name if ":" not in name.rpartition("/")[2] else name.rpartition(":")[0]
    known = digest if separator else world.environment.images.get(image, "sha256:" + hashlib.sha256(image.encode()).hexdigest())
    return f"{repository}@{known}"


# ---- mounts ----
# The kubelet's part for volumes: waits for the attachment, maps the image with the driver's Secret, and unmaps it when the Pod is gone.

_RETRY = 2.0  # seconds until a failed mount is tried again
_AFTER_REPORT = 0.1  # seconds until the kubelet looks at its volumes again
_FALLBACK = 60.0  # the attachment wakes it; this is only a fallback


class Mounts:
    """The volumes of one cluster's nodes."""

    def __init__(self, cluster: str) -> None:
        self.cluster = cluster
        self.mapping: dict[tuple[str, str], float] = {}  # node, volume → time at which the image is mapped

    def next_attempt(self, world: Simulation, now: float, pod: Object) -> float | None:
        """When to try again before the Pod can start; None if all volumes are mounted."""
        node = pod["spec"]["nodeName"]
        for claim in claims(pod):
            volume = volume_of(world, self.cluster, pod["metadata"]["namespace"], claim)
            if volume is None:
                return now + _RETRY
            if place(volume) and not world.folders.mount(world, volume):
                return now + _RETRY  # MountVolume.SetUp failed: path does not exist
            if "csi" not in volume["spec"]:
                continue  # a folder on the node's own disk, or NFS
            when = self._next_map_attempt(world, now, node, volume, writes=not words_of(pod)[0])
            if when is not None:
                return when
        return None

    def _next_map_attempt(self, world: Simulation, now: float, node: str, volume: Object, *, writes: bool) -> float | None:  # noqa: PLR0911 (the driver's checks in their order)
        client, name, image = (self.cluster, node), volume["metadata"]["name"], image_of(world, volume)
        if image is None:
            return now + _RETRY  # MountVolume.MountDevice failed: image not found
        if client in image.clients:
            return None
        attachment = world.store.get(self.cluster, "VolumeAttachment", "", attachment_name(node, name))
        if attachment is None or not attachment["status"].get("attached"):
            return now + _FALLBACK
        if not is_in_use(world.store.get(self.cluster, "Node", "", node), volume):
            return next_report(self.cluster, node, now) + _AFTER_REPORT
        ref = volume["spec"]["csi"].get("nodeStageSecretRef") or {}
        if ref and world.store.get(self.cluster, "Secret", ref["namespace"], ref["name"]) is None:
            return now + _RETRY  # MountVolume.MountDevice failed: fetching NodeStageSecretRef … not found (facts/ceph#driver-secrets)
        # Watchers do not prevent this: a node of the other cluster can map an image in use (facts/ceph#two-writers, facts/simplifications#volumes).
        due = self.mapping.setdefault((node, name), now + 0.5 * world.latency("attach", f"{self.cluster}/map"))
        if now < due:
            return due
        del self.mapping[node, name]
        world.ceph.map_image(world, client, node_ip(world, self.cluster, node), image, writes=writes)
        return None

    def volumes_to_unmap(self, world: Simulation, pod: Object, after: float) -> list[tuple[tuple[str, str, str], float]]:
        """The volumes that the node unmaps for a deleted Pod, each with the seconds until then."""
        node, out = pod["spec"].get("nodeName", ""), []
        for claim in claims(pod) if node else ():
            volume = volume_of(world, self.cluster, pod["metadata"]["namespace"], claim)
            image = image_of(world, volume)
            if volume is not None and image is not None and (self.cluster, node) in image.clients:
                # The image is unmapped some time after its Pod is gone (facts/kubernetes#detaching-volumes).
                out.append((("unmap", node, volume["metadata"]["name"]), after + world.latency("detach", self.cluster)))
        return out

    def unmap(self, world: Simulation, node: str, name: str) -> None:
        """Unmaps a volume, unless another Pod of the node uses it. Its watcher disappears then, and its attachment after the next report."""
        volume = world.store.get(self.cluster, "PersistentVolume", "", name)
        image = image_of(world, volume)
        if image is None or name in volume_users(world, self.cluster, node):
            return
        world.ceph.unmap_image(world, (self.cluster, node), image)
