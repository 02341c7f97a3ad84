"""The values with which Longhorn's chart gives Talos the settings that K3s has, wherever they were set (facts/longhorn#settings)."""

from collections.abc import Iterator
from typing import Any

from portkey_migrate.core.model import flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.versions import numbers
from portkey_migrate.core.yaml_writer import typed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.storage import longhorn_settings as names
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform.releases import Release, charts_of
from portkey_migrate.systems.talos.longhorn_disks import LABEL

_OF_BACKUPS = {names.URL: "backupTarget", names.SECRET: "backupTargetCredentialSecret", names.INTERVAL: "pollInterval"}
_WITH_BACKUP_STORE = (1, 8)
_REASONS = {
    names.DEGRADED: "Talos can have fewer nodes than a volume has replicas",
    names.DATA_PATH: "the directory on the Talos system disk",
    names.LABELLED_NODES: "if true, a node gets only the disks that its patch names",
}
#: With these, Longhorn on Talos would delete the replicas of K3s on a disk that it keeps.
_DELETE_ORPHANS = ("defaultSettings.orphanAutoDeletion", "defaultSettings.orphanResourceAutoDeletion")


def longhorn_values(release: Release, home: Home) -> Iterator[tuple[str, Any, str]]:
    """The path, the value and the reason of each setting that the values of the release do not give to Talos."""
    values = flatten(release.values)
    needed = {names.DEGRADED: "true", **home.longhorn_disks.settings}
    if home.target is not None and not any(LABEL in ObjectMeta(node).labels for node in home.target.all("Node")):
        needed[names.LABELLED_NODES] = "false"
    for prefix in (prefix for prefix, chart in charts_of(release, home).items() if chart == "longhorn"):
        for setting, wanted in (names.stated_settings(home.source.cluster) | needed).items():
            path = prefix + _path(setting, release)
            if setting in names.DEFAULTS and not _is_same(wanted, names.DEFAULTS[setting] if values.get(path) is None else values[path]):
                yield path, typed(wanted), _REASONS[setting] if setting in needed else "as on K3s"
        for path in (prefix + path for path in _DELETE_ORPHANS if home.longhorn_disks.has_kept_disks):
            yield from [(path, None, "a rollback may need the replicas from K3s")] if values.get(path) else ()


def backup_secrets(release: Release, home: Home) -> set[ObjectKey]:
    """The Secrets of the backup targets."""
    cluster = home.source.cluster
    named = [names.settings_of(cluster)[names.SECRET], *(value_at(target, "spec.credentialSecret") for target in cluster.list(names.TARGET))]
    return {key for name in named if (key := ObjectKey("Secret", release.namespace, name)) in cluster}


def _path(setting: str, release: Release) -> str:
    version = numbers(release.program or release.running or release.published_version) or _WITH_BACKUP_STORE
    if setting in _OF_BACKUPS and version >= _WITH_BACKUP_STORE:
        return f"defaultBackupStore.{_OF_BACKUPS[setting]}"
    return f"defaultSettings.{names.name_in_chart(setting)}"


def _is_same(setting: str, value: Any) -> bool:
    return setting.rstrip("/") == names.as_text(value).rstrip("/")
