"""Gives the copies of an app's workloads the time zone of K3s."""

from base64 import b64encode
from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.apps.local_time.mounts import NAME_KEY, config_map_of, key_of, with_config_map, zone_volumes
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FLUX, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN, WORKLOADS, pod_spec
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.core.time_zones import is_utc, zone_file
from portkey_migrate.core.titles import CREATES_OBJECTS
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.platform.product import chosen_name


def follows_the_server(kind: str, workload: Mapping[str, Any] | None) -> bool:
    """Whether it is a CronJob whose schedule is in the zone of the controller manager. Old ones can name a zone in their schedule."""
    schedule = value_at(workload, "spec.schedule") if kind == "CronJob" else None
    return bool(schedule) and "TZ=" not in str(schedule) and not value_at(workload, "spec.timeZone")


def comes_from_git(workload: ObjectKey, inventory: AppInventory) -> bool:
    """Whether GitOps on Talos creates a workload, or takes its copy over."""
    return str(workload) not in inventory.objects or (bool(inventory.deployed_by) and chosen_name(inventory.platforms, "target", "gitops") == FLUX)


def with_time_zone(inventory: AppInventory, assignment: Assignment, context: Context) -> AppInventory:
    """Records the zone, and the workloads that get a ConfigMap. Git and Helm would bring the `hostPath` back, beside the changed mounts."""
    zone = context.plan.source.timezone
    if not zone or inventory.installed:
        return inventory
    workloads = (ObjectKey(member.kind, member.namespace, member.name) for member in inventory.members if member.kind in BUILT_IN)
    free = (key for key in workloads if not comes_from_git(key, inventory) and str(key) not in inventory.helm_objects)
    mounting = (key for key in free if zone_volumes(pod_spec(key.kind, assignment.objects.get(key)), zone))
    return replace(inventory, timezone=zone, zone_mounts=tuple(map(str, mounting)))


def in_local_time(key: ObjectKey, workload: Mapping[str, Any], inventory: AppInventory | None) -> Mapping[str, Any]:
    """A workload of K3s, with what it needs to have the same local time on Talos."""
    if inventory is None or not inventory.timezone:
        return workload
    copy = deepcopy(workload)
    if follows_the_server(key.kind, workload) and not is_utc(inventory.timezone):
        copy["spec"]["timeZone"] = inventory.timezone
    if str(key) in inventory.zone_mounts:
        template = value_at(copy, WORKLOADS[key.kind].template)
        template["spec"] = with_config_map(template["spec"], key, inventory.timezone)
    return copy


def zone_of_schedule(kind: str, original: Mapping[str, Any], zone: str) -> Fields:
    """What the copy of a platform object needs to run at the same local time. `zone`: of K3s; "" if it is unknown."""
    return {"spec.timeZone": zone} if zone and not is_utc(zone) and follows_the_server(kind, original) else {}


def added_for_the_zone(inventory: AppInventory, context: Context) -> Iterator[tuple[str, str]]:
    """What the copies have for their local time, each with its `namespace/name`. The owner's manifests may lack it."""
    zone = inventory.timezone
    for key in map(ObjectKey.parse, inventory.objects):
        if str(key) in inventory.zone_mounts:
            yield "ConfigMap with the time zone", f"{key.namespace}/{config_map_of(key)}"
        if key.kind == "CronJob" and zone and value_at(context.get(key.ref("target")).object, "spec.timeZone") == zone:
            yield f"`timeZone: {zone}` of a CronJob", f"{key.namespace}/{key.name}"


class MakeZoneFiles(Step):
    """Creates the ConfigMap from which the copy of a workload has the files of the time zone. It stays when the migration ends."""

    kind = "zone-files"
    name_format = "{kind}:target/{workload}/{namespace}/{member}"
    title = CREATES_OBJECTS
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    workload: str
    namespace: str
    member: str

    @property
    def _key(self) -> ObjectKey:
        return ObjectKey(self.workload, self.namespace, self.member)

    def ref(self, context: Context) -> Ref:
        return Ref("target", "ConfigMap", self.namespace, config_map_of(self._key))

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None:
            return {MADE_BY_FIELD: context.key}
        if all(value_at(observed.object, path) == value for path, value in self.sent_only(context).items()):
            return {}
        raise Blocked(f"ConfigMap {self.namespace}/{config_map_of(self._key)} already exists on Talos with different values", why="delete it there")

    def sent_only(self, context: Context) -> Fields:
        zone = inventory_of(context).timezone
        spec = pod_spec(self.workload, context.get(self._key.ref("source")).object)
        content = {f"data.{NAME_KEY}": f"{zone}\n"}
        for volume in zone_volumes(spec, zone):
            content |= {f"binaryData.{escape_key(key_of(name))}": b64encode(zone_file(name).read_bytes()).decode() for name in volume.zones}
        return content

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        if result.passes and change.after is not None:
            return ok(f"ConfigMap {change.ref.name} replaces the time zone of the node")
        return result
