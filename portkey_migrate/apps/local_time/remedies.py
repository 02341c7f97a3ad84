"""The lines with which an owner keeps the local time of a workload whose copy cannot keep it."""

import shlex

from portkey_migrate.apps.local_time.copies import comes_from_git
from portkey_migrate.apps.local_time.mounts import NAME_KEY, Spec, ZoneVolume, config_map_of, key_of, zone_volumes
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import FileEdit, Fix, back_to_planned, file_lines
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.time_zones import zone_file
from portkey_migrate.systems.kube.clients import KUBECTL


def name_the_zone(context: Context) -> list[Fix]:
    """For an app whose inventory does not have the zone of K3s."""
    if context.plan.source.timezone:
        return [Fix("prepare the app again, with the zone that the plan has now", back_to_planned(context.subject))]
    where = "add `timezone: NAME` below `source:` in phases/migration.yaml"
    return [FileEdit(f"{where}. `timedatectl` on the K3s server shows the name, and so does this command, as a K3s administrator", "migrate init")]


def set_time_zone(cron_job: ObjectKey, zone: str, where: str = "in Git") -> list[Fix]:
    return [FileEdit(f"{where}, add this to the `spec` of CronJob {cron_job.name} (its run times on K3s stay the same)", f"timeZone: {zone}")]


def mount_a_config_map(context: Context, workload: ObjectKey, spec: Spec, zone: str) -> list[Fix]:
    """The same change that a copy gets. It works on both clusters."""
    volumes = zone_volumes(spec, zone)
    name = config_map_of(workload)
    inventory = inventory_of(context)
    command = [KUBECTL.line(context, "source", workload.namespace), f"  create configmap {name}", *_sources(volumes, zone)]
    to_a_file = f"  --dry-run=client -o yaml > {name}.yaml"
    if str(workload) in inventory.zone_mounts:
        first = "write that ConfigMap, and always apply it with your manifest, also on K3s:"
        where = "in your manifest"
        command.append(to_a_file)
    elif comes_from_git(workload, inventory):
        first = "write a ConfigMap with the zone, and add it to the app in Git:"
        where = "in the same commit"
        command.append(to_a_file)
    else:
        first = "create a ConfigMap with the zone:"
        where = "with a `helm upgrade` on K3s" if str(workload) in inventory.helm_objects else "on K3s"
    return [
        FileEdit(first),
        *file_lines(*(f"{line} \\" for line in command[:-1]), command[-1]),
        FileEdit(f"{where}, replace these entries of {workload.kind} {workload.name}:"),
        *file_lines(*_volume_lines(volumes, name), *_mount_lines(volumes, spec)),
    ]


def _sources(volumes: list[ZoneVolume], zone: str) -> list[str]:
    options = [f"--from-literal={NAME_KEY}={zone}" for volume in volumes if volume.key == NAME_KEY]
    for volume in volumes:
        options += [f"--from-file={key_of(name)}={zone_file(name)}" for name in volume.zones]
    return [f"  {shlex.quote(option)}" for option in dict.fromkeys(options)]


def _volume_lines(volumes: list[ZoneVolume], config_map: str) -> list[str]:
    lines = ["volumes:"]
    for volume in volumes:
        lines += [f"- name: {volume.name}", "  configMap:", f"    name: {config_map}"]
        if items := volume.replacement(config_map)["configMap"].get("items"):
            lines += ["    items:", *(f"    - {{key: {item['key']}, path: {item['path']}}}" for item in items)]
    return lines


def _mount_lines(volumes: list[ZoneVolume], spec: Spec) -> list[str]:
    lines = []
    for volume in (volume for volume in volumes if volume.key):
        for path in dict.fromkeys(mount["mountPath"] for _, mount in volume.mounts_in(spec)):
            lines += [f"- name: {volume.name}", f"  mountPath: {path}", f"  subPath: {volume.key}"]
    return ["volumeMounts: # in each container that has them", *lines] if lines else []
