"""The volumes with which a Pod takes the time zone of its node, and the ConfigMap that replaces them. Nothing here reads a cluster."""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass
from posixpath import normpath
from typing import Any

from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.time_zones import UTC_ZONE, is_utc, zone_names

Spec = Mapping[str, Any]

LOCALTIME = "/etc/localtime"
TIMEZONE = "/etc/timezone"
DATABASE = "/usr/share/zoneinfo"
CONFIG_MAP_SUFFIX = "-local-time"
#: The key of the ConfigMap that has the name of the zone. Each other key has the file of a zone.
NAME_KEY = "timezone"


@dataclass(frozen=True)
class ZoneVolume:
    """A `hostPath` with the time zone, for which Talos has another content or none."""

    name: str
    path: str
    zones: tuple[str, ...]  # whose files take its place
    key: str = ""  # of the ConfigMap, for a single file; "": it is a folder

    def replacement(self, config_map: str) -> dict[str, Any]:
        source: dict[str, Any] = {"name": config_map, "defaultMode": 0o644}
        if not self.key:
            source["items"] = [{"key": key_of(zone), "path": f"{DATABASE}/{zone}".removeprefix(f"{self.path}/")} for zone in self.zones]
        return {"name": self.name, "configMap": source}

    def mounts_in(self, spec: Spec) -> Iterator[tuple[Spec, dict[str, Any]]]:
        """Each mount of the volume, with its container."""
        for container in containers_of(spec):
            yield from ((container, mount) for mount in container.get("volumeMounts") or () if mount["name"] == self.name)


def is_zone_path(path: str) -> bool:
    return path in (LOCALTIME, TIMEZONE) or (f"{path}/".startswith(f"{DATABASE}/") and path != f"{DATABASE}/{UTC_ZONE}")


def zone_volumes(spec: Spec, zone: str) -> list[ZoneVolume]:
    """Those that a ConfigMap has to replace, and can. `zone`: of K3s; "" if it is unknown."""
    found = []
    for volume in spec.get("volumes") or ():
        path = normpath(value_at(volume, "hostPath.path") or "/")
        if not is_zone_path(path) or (path == LOCALTIME and is_utc(zone)):
            continue
        named = zone if path == LOCALTIME else path.removeprefix(f"{DATABASE}/")
        if path == TIMEZONE:
            found.append(ZoneVolume(volume["name"], path, (), NAME_KEY))
        elif path == LOCALTIME or named in zone_names():
            found.append(ZoneVolume(volume["name"], path, (named,), key_of(named)))
        elif zones := _zones_in_folder(path, spec, zone):
            found.append(ZoneVolume(volume["name"], path, zones))
    return found


def _zones_in_folder(folder: str, spec: Spec, zone: str) -> tuple[str, ...]:
    """A volume has to list each file of a subfolder, and the database has hundreds. So it gets the zone of K3s, and those that the Pod names."""
    named = {zone, "UTC", UTC_ZONE}
    for container in containers_of(spec):
        named |= {str(variable.get("value")).removeprefix(":") for variable in container.get("env") or ()}
        named |= {f"{folder}/{mount.get('subPath')}".removeprefix(f"{DATABASE}/") for mount in container.get("volumeMounts") or ()}
    return tuple(sorted(name for name in named & zone_names() if f"{DATABASE}/{name}".startswith(f"{folder}/")))


def key_of(zone: str) -> str:
    return zone.replace("/", ".").replace("+", "_")


def config_map_of(workload: ObjectKey) -> str:
    """Each workload has its own, so that apps in one namespace move and roll back separately."""
    kind = "" if workload.kind == "Deployment" else f"-{workload.kind.lower()}"
    return f"{workload.name}{kind}{CONFIG_MAP_SUFFIX}"


def with_config_map(spec: Spec, workload: ObjectKey, zone: str) -> dict[str, Any]:
    """The spec of a Pod that has the same files at the same paths, from the ConfigMap."""
    changed = deepcopy(dict(spec))
    for volume in zone_volumes(spec, zone):
        replacement = volume.replacement(config_map_of(workload))
        changed["volumes"] = [replacement if other["name"] == volume.name else other for other in changed["volumes"]]
        if volume.key:
            for _, mount in volume.mounts_in(changed):
                mount["subPath"] = volume.key
    return changed
