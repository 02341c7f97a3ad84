"""Whether a side has room for the first copy of a database. A Pod gets a volume as the operator would ask for it, and reports what is free there."""

from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress

from portkey_migrate.apps.pods.helper_pods import PAUSE, HelperPods, failure_of_pod, part, trial
from portkey_migrate.core.cluster.context import is_finished
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class, own_name
from portkey_migrate.core.errors import Conflict, SendRefused
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Ref, value_at
from portkey_migrate.core.sizes import MIB
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.storage.provisioners import is_csi_driver
from portkey_migrate.inspection.workloads.pod_problems import why_it_waits

_PATIENCE = 240.0  # seconds; the node may have to pull the image of PostgreSQL, which the replica needs anyway
_LOG = 64 * MIB  # bytes of the write-ahead log that a new replica has at least
_VOLUME = "trial"
_POLICY = "spec.persistentVolumeReclaimPolicy"


def trial_pod(cluster: Ref) -> Ref:
    return Ref(cluster.system, "Pod", cluster.namespace, f"pm-room-{own_name(cluster.name)}")


class RoomTrial:
    def __init__(self, pods: HelperPods, cluster: Ref, key: str, token: str) -> None:
        self._pods, self._cluster, self._key, self._token = pods, cluster, key, token
        self._system, self._pod = pods.systems[cluster.system], trial_pod(cluster)
        self._claim = Ref(cluster.system, "PersistentVolumeClaim", cluster.namespace, f"{self._pod.name}-{_VOLUME}")

    def refuse_without_room(self, size: int, image: str, tablespaces: Mapping[str, int]) -> None:
        """`size`: the bytes of the database outside of `tablespaces`, which has the bytes of each. `image`: that of its server."""
        found = self._system.read(self._cluster).object or {}
        on_one_disk: Counter[str] = Counter()
        for number, (setting, storage, own_size) in enumerate(_volumes_of(found, size, tablespaces)):
            claim = _claim_of(storage)
            provisioner = self._provisioner(claim)
            if not _gets_new_volume(claim, provisioner):
                continue
            on_one_disk[provisioner] += own_size
            # Other provisioners than CSI drivers, such as local-path, create directories that share their disk.
            needed = own_size if is_csi_driver(provisioner, self._cluster.system, self._system.read) else on_one_disk[provisioner]
            free = self._try(_pod_for(found, claim, image), f"-{number}" if number else "")
            if free < needed:
                lack = f"a new volume on {CLUSTERS[self._cluster.system]} has {free / MIB:,.0f} MiB free, and {self._cluster.name} needs"
                remedy = f"Free some disk space on its storage, or raise {setting} there. No data was deleted"
                raise SendRefused(0, "NoRoom", f"{lack} {needed / MIB:,.0f} MiB. {remedy}")

    def _provisioner(self, claim: Object) -> str:
        name = claim.get("storageClassName")
        classes = self._system.list("StorageClass", "")[0]
        chosen = (found for found in classes if (is_default_class(found) if name is None else found["metadata"]["name"] == name))
        return next((str(found["provisioner"]) for found in chosen), "")

    def _try(self, pod: Fields, suffix: str) -> int:
        """The free bytes of the Pod's volume. `suffix` keeps the tokens of several volumes apart."""
        self.remove(f"earlier{suffix}")
        self._pods.start(self._pod, {MADE_BY_FIELD: self._key, **pod}, part(self._token, f"room{suffix}"))
        try:
            return self._free_bytes()
        finally:
            self.remove(f"ended{suffix}")

    def _free_bytes(self) -> int:
        until = self._pods.clock.monotonic() + _PATIENCE
        while (pod := self._system.read(self._pod).object) and not is_finished(pod) and self._pods.clock.monotonic() < until:
            self._pods.clock.sleep(PAUSE)
        state: Object = next((status["state"] for status in value_at(pod, "status.containerStatuses") or ()), {})
        with suppress(ValueError):
            blocks, block_size = map(int, (value_at(state, "terminated.message") or "").split())
            return blocks * block_size
        why = failure_of_pod(pod).text or f"has not run: {why_it_waits(self._system, self._pod)}"
        raise SendRefused(0, "NoRoom", f"the Pod that tests a new volume on {CLUSTERS[self._pod.system]} {why.rstrip('.')}. No data was deleted")

    def remove(self, name: str) -> None:
        """The claim ends with its Pod. A class with the policy Retain would keep the volume."""
        claim = self._system.read(self._claim)
        volume = Ref(self._pod.system, "PersistentVolume", "", f"pvc-{claim.uid}")  # no volume that has existed before has this name
        if claim.object is not None:
            self._pods.wait_for(lambda: self._set_policy_to_delete(volume, part(self._token, f"room-{name}-volume")), f"{volume} is not changed")
        self._pods.delete(self._pod, part(self._token, f"room-{name}"))
        self._pods.wait_for(lambda: not any(self._system.read(ref).object for ref in (self._pod, self._claim)), f"{self._pod} has not ended")

    def _set_policy_to_delete(self, volume: Ref, token: str) -> bool:
        seen = self._system.read(volume)
        try:
            if value_at(seen.object, _POLICY) == "Retain":
                self._system.send(Change(volume, seen.fields([_POLICY]), {_POLICY: "Delete"}), seen, token)
        except Conflict:
            return False
        return True


def _volumes_of(cluster: Object, size: int, tablespaces: Mapping[str, int]) -> Iterator[tuple[str, Object, int]]:
    """Each volume of an instance: the setting with its size, its storage, and the bytes that it needs."""
    log = value_at(cluster, "spec.walStorage")
    yield "`spec.storage.size`", value_at(cluster, "spec.storage") or {}, size if log else size + _LOG
    if log:
        yield "`spec.walStorage.size`", log, _LOG
    for space in value_at(cluster, "spec.tablespaces") or ():
        yield f"`storage.size` of tablespace {space['name']}", space["storage"], tablespaces.get(space["name"], 0)


def _gets_new_volume(claim: Object, provisioner: str) -> bool:
    """A volume that somebody has made by hand can be claimed only once, and is meant for the replica."""
    is_static = claim.get("storageClassName") == "" or provisioner.endswith("/no-provisioner")
    return not (is_static or claim.get("volumeName") or claim.get("selector"))


def _claim_of(storage: Object) -> Object:
    claim = {"accessModes": ["ReadWriteOnce"], **(storage.get("pvcTemplate") or {})}
    if "storageClass" in storage:
        claim["storageClassName"] = storage["storageClass"]
    if storage.get("size"):
        claim["resources"] = {"requests": {"storage": storage["size"]}}
    return claim


def _pod_for(cluster: Object, claim: Object, image: str) -> Fields:
    """It can run on the nodes of the instances."""
    container = {"name": "room", "image": image, "command": ["sh", "-c", "stat -f -c '%a %S' /trial > /dev/termination-log"]}
    placement = {
        "spec.nodeSelector": "spec.affinity.nodeSelector",
        "spec.tolerations": "spec.affinity.tolerations",
        "spec.affinity.nodeAffinity": "spec.affinity.nodeAffinity",
        "spec.imagePullSecrets": "spec.imagePullSecrets",
    }
    return {
        **{path: value for path, in_cluster in placement.items() if (value := value_at(cluster, in_cluster))},
        **trial(container, {"name": _VOLUME, "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}, "/trial"),
    }
