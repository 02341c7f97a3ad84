"""The admission policy that keeps the owner's manifest from mounting a `hostPath` again that its move has replaced with a PVC or a ConfigMap.

On Talos the app would start without its data, or not at all without the time zone of its node. The policy refuses the change of the
workload itself, which makes the apply fail while the present Pods keep running (facts/kubernetes#admission-policies). It stays after the migration,
so its name lacks the `pm-` of temporary objects.
"""

import re
from typing import Any, ClassVar

from portkey_migrate.apps.fence_policy import BINDING, POLICY, cel_literal
from portkey_migrate.apps.local_time.mounts import DATABASE, LOCALTIME, TIMEZONE, config_map_of
from portkey_migrate.apps.pods.folder_mounts import change_of_definition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, of_app
from portkey_migrate.core.cluster.workloads import workload_kind
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Volume, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.core.time_zones import UTC_ZONE, is_utc
from portkey_migrate.systems.kube import kube_of

_NAME = "host-path-fence"


class MakeHostPathPolicy(Step):
    """Creates the policy for the workloads of an app in one namespace. It has no effect without its binding."""

    kind = "host-path-policy"
    name_format = "{kind}:target/{namespace}"
    verbs = ("get", "create", "delete")
    object_kind: ClassVar[str] = POLICY
    namespace: str
    own_name: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", self.object_kind, "", f"{of_app(_NAME, self.own_name)}.{self.namespace}")

    def desired(self, observed: Observation, context: Context) -> Fields:
        """A commit repeats the step, and leaves the object of the preparation as it is."""
        return {MADE_BY_FIELD: value_at(observed.object, MADE_BY_FIELD) or context.key}

    def sent_only(self, context: Context) -> Fields:
        inventory = inventory_of(context)
        names = grouped((member.kind, member.name) for member in inventory.members if member.namespace == self.namespace)
        kinds = [kind for kind in names if workload_kind(kind).template]
        of_folders = [_of_folder(kind, volume) for kind in kinds for volume in inventory.folders if volume.namespace == self.namespace]
        of_zones = [_of_zone(key, inventory.timezone) for key in map(ObjectKey.parse, inventory.zone_mounts) if key.namespace == self.namespace]
        return {
            "spec.failurePolicy": "Fail",
            "spec.matchConstraints.resourceRules": [_rule(context, kind, names[kind]) for kind in kinds],
            "spec.validations": [*of_folders, *of_zones],
        }

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(change.ref, change.after, None),)


class BindHostPathPolicy(MakeHostPathPolicy):
    """Applies that policy to the namespace."""

    kind = "host-path-binding"
    object_kind: ClassVar[str] = BINDING

    def sent_only(self, context: Context) -> Fields:
        namespace = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [self.namespace]}
        return {
            "spec.policyName": self.ref(context).name,
            "spec.validationActions": ["Deny"],
            "spec.matchResources.namespaceSelector.matchExpressions": [namespace],
        }


def fence_host_paths(inventory: AppInventory) -> list[Step]:
    """It has to follow `MountClaims`, because Argo CD creates the workloads with their `hostPath`."""
    if inventory.fences["target"] != BY_POLICY:
        return []
    with_templates = {member.namespace for member in inventory.members if workload_kind(member.kind).template}
    with_zones = {ObjectKey.parse(workload).namespace for workload in inventory.zone_mounts}
    namespaces = sorted(with_templates & {*(volume.namespace for volume in inventory.folders), *with_zones})
    return [step(namespace, inventory.own_name) for namespace in namespaces for step in (MakeHostPathPolicy, BindHostPathPolicy)]


def _rule(context: Context, kind: str, names: list[str]) -> dict[str, Any]:
    served = kube_of(context, "target").kind(kind)
    return {
        "apiGroups": [served.group],
        "apiVersions": ["*"],
        "operations": ["CREATE", "UPDATE"],
        "resources": [served.resource],
        "resourceNames": names,
    }


def _of_folder(kind: str, volume: Volume) -> dict[str, str]:
    paths = "|".join(map(re.escape, (volume.folder, *volume.inner_folders)))
    message = f"{volume.folder} is empty on Talos, because its files have moved. Mount {change_of_definition(volume)}"
    return _validation(kind, "true", _is_one_of(paths), message)


def _of_zone(workload: ObjectKey, zone: str) -> dict[str, str]:
    """Talos has only the files of UTC."""
    paths = "|".join([TIMEZONE, f"{DATABASE}(/.*)?", *([] if is_utc(zone) else [LOCALTIME])])
    is_lacking = f"{_is_one_of(paths)} && !{_is_one_of(f'{DATABASE}/{UTC_ZONE}')}"
    message = f"Talos has no time zones. Mount the ConfigMap {config_map_of(workload)} in place of the hostPath, as the present workload does"
    return _validation(workload.kind, f"object.metadata.name == {cel_literal(workload.name)}", is_lacking, message)


def _is_one_of(paths: str) -> str:
    return f"volume.hostPath.path.matches({cel_literal(f'^({paths})/*$')})"


def _validation(kind: str, applies: str, is_replaced: str, message: str) -> dict[str, str]:
    """A workload that has the `hostPath` already can still be changed. Otherwise no rollback could stop it."""

    def mounts_it(workload: str) -> str:
        volumes = f"dyn({workload}).{workload_kind(kind).template}.spec.volumes"
        return f"has({volumes}) && {volumes}.exists(volume, has(volume.hostPath) && {is_replaced})"

    has_it = f"object.kind == {cel_literal(kind.partition('.')[0])} && {applies} && {mounts_it('object')}"
    had_it = f"oldObject != null && {mounts_it('oldObject')}"
    return {"expression": f"!({has_it}) || ({had_it})", "message": " ".join(message.split()), "reason": "Invalid"}
