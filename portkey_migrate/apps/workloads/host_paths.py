"""The paths of its node that an app mounts. A dry run accepts a Pod whose path is missing, so they have a check of their own."""

import re
from collections.abc import Iterator, Mapping
from posixpath import normpath
from typing import Any

from portkey_migrate.apps.local_time.mounts import LOCALTIME, is_zone_path, zone_volumes
from portkey_migrate.apps.local_time.remedies import mount_a_config_map, name_the_zone
from portkey_migrate.apps.pods.folder_mounts import change_of_definition
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.hints import file_lines
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.nodes.machine_data import data_folders, folders_left_behind

_OF_OLD_SYSTEM = re.compile(r"((/var)?/run/(k3s|flannel|systemd|docker\.sock)|/var/lib/rancher)(/.*)?")
#: What Talos has, can create, or can get from an extension. The rest of its root is read-only.
_ON_TALOS = re.compile(
    r"/(dev|proc|sys|run|tmp|var|opt|lib|usr/(lib|libexec|local)|etc/(cni|iscsi|kubernetes|selinux))(/.*)?"
    r"|/(boot|etc|usr|lib64|(usr/)?s?bin|etc/(hosts|machine-id|os-release|resolv\.conf)|usr/share/zoneinfo/Etc/UTC)?"
    r"|/(etc/(ssl|pki|ca-certificates)|usr/share/ca-certificates)(/certs(/ca-certificates\.crt)?)?"
)


def is_on_talos(path: str) -> bool:
    return path == LOCALTIME or (bool(_ON_TALOS.fullmatch(path)) and not _OF_OLD_SYSTEM.fullmatch(path))


@check(real_case="../apps/workloads/test_host_paths.py::test_path_of_the_node", reads=("source",), sources="facts/talos#paths-of-the-host")
def host_paths_exist_on_talos(context: Context) -> CheckResult:
    """Talos has each `hostPath` of the app that is neither copied nor left behind."""
    inventory = inventory_of(context)
    if inventory.installed:
        return skip("Talos has its own manifests for the app", cluster="source")
    results: list[CheckResult] = []
    for member in inventory.members:
        template = pod_spec(member.kind, context.get(member.ref("source")).object)
        for spec in [template] if template else [pod["spec"] for pod in context.pods(member.ref("source"))]:
            results += _problems(context, ObjectKey(member.kind, member.namespace, member.name), spec)
    values: Marks = {"cluster": "source"}
    if changes := " and ".join(map(change_of_definition, inventory.folders)):
        otherwise = "Talos refuses it" if inventory.fences["target"] == BY_POLICY else "the app will not find its files"
        values["for_the_question"] = f"A manifest that you apply on Talos has to mount {changes}, or {otherwise}."
        values["for_the_evening"] = True
    return worst_of(results, ok("the app mounts no path that Talos lacks")).having(**values)


def _problems(context: Context, key: ObjectKey, spec: Mapping[str, Any]) -> Iterator[CheckResult]:
    left_behind = folders_left_behind(context.app, context.plan) if context.app is not None else ()
    inventory = inventory_of(context)
    replaceable = [volume.path for volume in zone_volumes(spec, inventory.timezone)] if inventory.timezone else []
    carried = replaceable if str(key) in inventory.zone_mounts else []
    for volume in spec.get("volumes") or ():
        path = normpath(value_at(volume, "hostPath.path") or "/")
        if path == LOCALTIME or path in carried:
            continue  # the Pod starts, and `local-time-is-kept` looks at its clock
        if path in replaceable:
            yield block(f"{key.name} mounts {path}, and Talos has no time zones", mount_a_config_map(context, key, spec, inventory.timezone))
        elif is_zone_path(path):
            advice = "use an image with tzdata, and remove the mount" if inventory.timezone else name_the_zone(context)
            yield block(f"{key.name} mounts {path}, and Talos has no time zones", advice)
        elif not is_on_talos(path) and path not in (*left_behind, *data_folders(spec)):
            instead = " (its socket is /run/containerd/containerd.sock)" if "/run/k3s/containerd" in path else ""
            fix = file_lines(
                "# remove the mount. For an empty directory",
                "# in its place, add to the app in phases/apps.yaml:",
                yaml_writer.entry("leave-behind", [path]),
            )
            yield block(f"{key.name} mounts {path}, which Talos does not have{instead}", fix)
