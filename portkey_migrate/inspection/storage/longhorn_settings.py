"""The settings, disks and backup target of a Longhorn, from its own objects (facts/longhorn#settings, facts/longhorn#disks)."""

import json
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import durationpy

from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectMeta
from portkey_migrate.systems.talos.documents import documents
from portkey_migrate.systems.talos.longhorn_disks import DISKS, FOLDER, LABEL, TAGS

NODE, SETTING, TARGET, VOLUME = (f"{kind}.longhorn.io" for kind in ("Node", "Setting", "BackupTarget", "Volume"))
DATA_PATH = "default-data-path"
LABELLED_NODES = "create-default-disk-labeled-nodes"
DEGRADED = "allow-volume-creation-with-degraded-availability"
DRAIN_POLICY = "node-drain-policy"
OVER_PROVISIONING = "storage-over-provisioning-percentage"
RESERVED = "storage-reserved-percentage-for-default-disk"
KEPT_FREE = "storage-minimal-available-percentage"
SHARES_NODES = "replica-soft-anti-affinity"
URL, SECRET, INTERVAL = "backup-target", "backup-target-credential-secret", "backupstore-poll-interval"
#: The settings that Talos gets although only the UI has set them. Each has a value of the chart, and no default that depends on the version.
DEFAULTS = {
    DATA_PATH: FOLDER,
    LABELLED_NODES: "false",
    DEGRADED: "true",
    DRAIN_POLICY: "block-if-contains-last-replica",
    OVER_PROVISIONING: "100",
    RESERVED: "30",
    KEPT_FREE: "25",
    SHARES_NODES: "false",
    URL: "",
    SECRET: "",
    INTERVAL: "300",
    "allow-collecting-longhorn-usage-metrics": "true",
    "allow-empty-disk-selector-volume": "true",
    "allow-empty-node-selector-volume": "true",
    "allow-recurring-job-while-volume-detached": "false",
    "auto-cleanup-recurring-job-backup-snapshot": "true",
    "auto-cleanup-system-generated-snapshot": "true",
    "auto-delete-pod-when-volume-detached-unexpectedly": "true",
    "auto-salvage": "true",
    "backup-compression-method": "lz4",
    "backup-concurrent-limit": "2",
    "backup-execution-timeout": "1",
    "concurrent-automatic-engine-upgrade-per-node-limit": "0",
    "concurrent-replica-rebuild-per-node-limit": "5",
    "concurrent-volume-backup-restore-per-node-limit": "5",
    "default-backup-block-size": "2",
    "default-data-locality": "disabled",
    "default-replica-count": "3",
    "detach-manually-attached-volumes-when-cordoned": "false",
    "disable-scheduling-on-cordoned-node": "true",
    "engine-replica-timeout": "8",
    "fast-replica-rebuild-enabled": "true",
    "freeze-filesystem-for-snapshot": "false",
    "guaranteed-instance-manager-cpu": "12",
    "node-down-pod-deletion-policy": "do-nothing",
    "recurring-job-max-retention": "100",
    "remove-snapshots-during-filesystem-trim": "false",
    "replica-auto-balance": "disabled",
    "replica-disk-soft-anti-affinity": "true",
    "replica-replenishment-wait-interval": "600",
    "replica-zone-soft-anti-affinity": "true",
    "restore-concurrent-limit": "2",
    "restore-volume-recurring-jobs": "false",
    "rwx-volume-fast-failover": "false",
    "snapshot-data-integrity": "fast-check",
    "snapshot-data-integrity-cronjob": "0 0 */7 * *",
    "snapshot-data-integrity-immediate-check-after-snapshot-creation": "false",
    "snapshot-max-count": "250",
    "taint-toleration": "",
    "upgrade-checker": "true",
}
CONFIG_MAPS = ("longhorn-default-setting", "longhorn-default-resource")

Settings = Mapping[str, str]


def as_text(value: Any) -> str:
    """A value as a Setting has it. Of a value for each data engine, that of the first one."""
    with suppress(ValueError):
        value = json.loads(value) if isinstance(value, str) and value.startswith("{") else value
    value = value.get("v1", "") if isinstance(value, Mapping) else value
    return str(value).lower() if isinstance(value, bool) else str(value)


def name_in_chart(setting: str) -> str:
    """The key of a setting below `defaultSettings`."""
    return re.sub(r"-(cpu|\w)", lambda found: found[1].upper(), setting)


def in_config_maps(cluster: ClusterObjects) -> dict[str, str]:
    """The settings with which Longhorn was installed."""
    found: dict[str, str] = {}
    for config_map in cluster.list("ConfigMap"):
        if ObjectMeta(config_map).name in CONFIG_MAPS:
            for document in documents("\n".join((config_map.get("data") or {}).values())):
                found |= {name: as_text(value) for name, value in document.items() if value is not None}
    return found


def in_objects(settings: Iterable[Object]) -> dict[str, str]:
    return {ObjectMeta(setting).name: as_text(setting["value"]) for setting in settings if "value" in setting}


def stated_settings(cluster: ClusterObjects) -> dict[str, str]:
    """The settings that the objects of a cluster state, wherever they were set. It lacks those that were not read."""
    found = in_config_maps(cluster) | in_objects(cluster.list(SETTING))
    for target in cluster.list(TARGET):
        if ObjectMeta(target).name == "default":
            spec = target.get("spec") or {}
            found |= {URL: spec.get("backupTargetURL") or "", SECRET: spec.get("credentialSecret") or ""}
            if interval := spec.get("pollInterval"):
                found[INTERVAL] = f"{durationpy.from_str(interval).total_seconds():.0f}"
    return found


def settings_of(cluster: ClusterObjects) -> Settings:
    return DEFAULTS | stated_settings(cluster)


def share(settings: Settings, name: str) -> float:
    """A setting in percent, as a fraction. Longhorn ignores a value that is no number."""
    return int(settings[name] if settings[name].isdecimal() else DEFAULTS[name]) / 100


# ---- disks ----


class Disk(NamedTuple):
    """A folder in which Longhorn keeps replicas."""

    name: str
    path: str
    is_schedulable: bool = True
    tags: tuple[str, ...] = ()
    reserved: int | None = None  # bytes; None: the usual share
    size: int = 0  # of its file system; 0: it is not known
    used: int = 0


class Layout(NamedTuple):
    """What Longhorn has on one node."""

    disks: tuple[Disk, ...] = ()
    tags: tuple[str, ...] = ()
    is_evicted: bool = False  # its disks take no replica for now, but do on Talos


def layout_in(node: Object) -> Layout:
    """The layout that a Node of Longhorn states."""
    spec = node.get("spec") or {}
    is_evicted = bool(spec.get("evictionRequested"))
    disks = []
    for name, disk in (spec.get("disks") or {}).items():
        status = (value_at(node, "status.diskStatus") or {}).get(name) or {}
        size = int(status.get("storageMaximum") or 0)
        found = _disk(name, disk)._replace(reserved=disk.get("storageReserved"), size=size, used=size - int(status.get("storageAvailable", size)))
        disks.append(found._replace(is_schedulable=found.is_schedulable and (is_evicted or spec.get("allowScheduling", True))))
    return Layout(tuple(disks), tuple(spec.get("tags") or ()), is_evicted)


def first_layout(node: Object, settings: Settings) -> Layout:
    """The layout that Longhorn gives to a Node of Kubernetes when it first sees it."""
    label = str(ObjectMeta(node).labels.get(LABEL, "")).lower() if settings[LABELLED_NODES] == "true" else "true"
    disks = [Disk("default", settings[DATA_PATH].rstrip("/"))] if label == "true" else []
    if label == "config":
        disks = [_disk(disk.get("name", ""), disk) for disk in _annotation(node, DISKS) if isinstance(disk, dict)]
    return Layout(tuple(disks), tuple(_annotation(node, TAGS)))


def layouts_of(cluster: ClusterObjects) -> dict[str, Layout]:
    """The layout of each node. If the cluster has Nodes of Longhorn, it runs only on these."""
    nodes = {ObjectMeta(node).name: node for node in cluster.list("Node")}
    if own := {ObjectMeta(node).name: layout_in(node) for node in cluster.list(NODE)}:
        return {name: own.get(name, Layout()) for name in nodes}
    settings = settings_of(cluster)
    return {name: first_layout(node, settings) for name, node in nodes.items()}


def _disk(name: str, spec: Object) -> Disk:
    path = str(spec.get("path", "")).rstrip("/")
    return Disk(name, path, bool(spec.get("allowScheduling")), tuple(spec.get("tags") or ()), spec.get("storageReserved") or None)


def _annotation(node: Object, name: str) -> list[Any]:
    with suppress(ValueError, TypeError):
        return [*json.loads(ObjectMeta(node).annotations.get(name, ""))]
    return []
