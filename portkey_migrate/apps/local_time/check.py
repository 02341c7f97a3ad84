"""Finds the CronJobs and Pods of an app that would have another local time on Talos (docs/reference/workloads.md#local-time)."""

import re
from collections.abc import Iterator
from datetime import datetime, timedelta

from portkey_migrate.apps.local_time.copies import comes_from_git, follows_the_server
from portkey_migrate.apps.local_time.mounts import LOCALTIME, Spec, ZoneVolume, zone_volumes
from portkey_migrate.apps.local_time.remedies import mount_a_config_map, name_the_zone, set_time_zone
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import LAST_RUN, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import CLUSTERS, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.results import CheckResult, ok, skip, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.core.time_zones import is_utc, zone_file
from portkey_migrate.inspection.storage.schedules import scheduled_runs
from portkey_migrate.inspection.workloads.in_containers import live_entries, run_in

_LOSS = "local-time"
_IN_EACH_HOUR = re.compile(r"@hourly|@every\s.*|\S+(\s+[*?](/1)?){4}")
#: The last line of the file of a zone has its current rule, such as `CET-1CEST,M3.5.0,M10.5.0/3`.
_RULE = re.compile(r"([A-Z]{3,}|<[+-]\d+>)-?\d[\w<>+\-:,./]*")


@check(
    real_case="test_local_time.py::test_git_gets_the_printed_lines", needs_target=False, sources="facts/kubernetes#time-zones", settled_by=("commit",)
)
def local_time_is_kept(context: Context) -> CheckResult:
    """CronJobs, and Pods that mount the time zone of their node, have the same local time on Talos as on K3s."""
    inventory = inventory_of(context)
    if inventory.installed:
        return worst_of(_of_installed_app(context), skip("Talos has its own manifests for the app", cluster="source"))
    results: list[CheckResult] = []
    for member in inventory.members:
        key = ObjectKey(member.kind, member.namespace, member.name)
        if (workload := _definition(context, key)) is None:
            continue
        if follows_the_server(key.kind, workload) and not _IN_EACH_HOUR.fullmatch(workload["spec"]["schedule"].strip()):
            results += _of_schedule(context, key, workload)
        template = pod_spec(key.kind, workload)
        for spec in [template] if template else [pod["spec"] for pod in context.pods(key.ref("source"))]:
            results += _of_mounts(context, key, spec)
    result = worst_of(results, ok("no change of its local time was found"))
    if not result.passes:  # one commit can then have all lines
        for warning in (found for found in results if found.verdict == "warn"):
            result = result.changed(fix=[*warning.fixes, *result.fixes])
    return result.having(cluster="source")


def _of_installed_app(context: Context) -> Iterator[CheckResult]:
    """The CronJobs that follow the zone of the server on both clusters, with one schedule. Another schedule is the owner's choice."""
    inventory = inventory_of(context)
    zone = context.plan.source.timezone or inventory.timezone
    for member in inventory.members if zone and not is_utc(zone) and context.can_ask_talos else ():
        key = ObjectKey(member.kind, member.namespace, member.name)
        found = [context.get(key.ref(side)).object for side in CLUSTERS] if key.kind == "CronJob" else []
        schedules = [cron_job["spec"]["schedule"].strip() for cron_job in found if cron_job and follows_the_server(key.kind, cron_job)]
        if len(schedules) == len(CLUSTERS) and len(set(schedules)) == 1 and not _IN_EACH_HOUR.fullmatch(schedules[0]):
            what = f"CronJob {key.name} would follow UTC on Talos instead of {zone}, which can also repeat or skip one run"
            fix = set_time_zone(key, zone, "in its manifest for Talos")
            yield report(context, _LOSS, [f"{key.namespace}/{key.name}"], what, fix, cluster="target")


def _definition(context: Context, key: ObjectKey) -> Spec | None:
    """If only Talos has Argo CD, its Git has another definition than K3s, which is known once the app is prepared."""
    if context.uses("target", ARGOCD) and not context.uses("source", ARGOCD):
        return context.get(key.ref("target")).object if context.has_target else None
    return context.get(key.ref("source")).object


def _is_outdated(context: Context) -> bool:
    """Whether the plan has got another zone since the app was prepared. Copies without a recorded zone are in UTC."""
    planned = context.plan.source.timezone
    recorded = inventory_of(context).timezone
    return bool(planned) and planned != recorded and not (is_utc(planned) and is_utc(recorded or planned))


def _of_schedule(context: Context, key: ObjectKey, cron_job: Spec) -> Iterator[CheckResult]:
    inventory = inventory_of(context)
    zone = context.plan.source.timezone or inventory.timezone
    is_copied = str(key) in inventory.objects
    if not zone:
        if _has_run_in_another_zone(cron_job):
            what = f"CronJob {key.name} would run at different times on Talos: its last run does not fit its schedule in UTC"
            yield report(context, _LOSS, [f"{key.namespace}/{key.name}"], what, name_the_zone(context))
    elif is_copied and _is_outdated(context):
        yield report(
            context, _LOSS, [f"{key.namespace}/{key.name}"], f"CronJob {key.name} was prepared without the time zone {zone}", name_the_zone(context)
        )
    elif is_utc(zone):
        return
    elif not is_copied:
        what = f"CronJob {key.name} would follow UTC on Talos instead of {zone}, which can also repeat or skip one run"
        yield report(context, _LOSS, [f"{key.namespace}/{key.name}"], what, set_time_zone(key, zone))
    elif comes_from_git(key, inventory):
        yield warn(f"CronJob {key.name} keeps {zone} on Talos, but not if Flux recreates it, as in a rebuild", set_time_zone(key, zone))
    elif str(key) in inventory.zone_mounts:  # the owner has to change its manifest anyway
        yield warn(f"CronJob {key.name} gets `timeZone: {zone}`", set_time_zone(key, zone, "in your manifest"))
    else:
        yield ok(f"CronJob {key.name} gets `timeZone: {zone}`")


def _has_run_in_another_zone(cron_job: Spec) -> bool:
    if not (text := value_at(cron_job, LAST_RUN)):
        return False
    last_run = datetime.fromisoformat(text)
    return scheduled_runs(cron_job["spec"]["schedule"], last_run - timedelta(seconds=1), 1) not in ([], [last_run])


def _of_mounts(context: Context, key: ObjectKey, spec: Spec) -> Iterator[CheckResult]:
    inventory = inventory_of(context)
    zone = context.plan.source.timezone or inventory.timezone
    volumes = zone_volumes(spec, zone)
    is_carried = str(key) in inventory.zone_mounts
    if not is_carried and any(volume.path != LOCALTIME for volume in volumes):
        return  # `host-paths-exist-on-talos` refuses it, with a remedy for all of them
    readers = _readers_of_localtime(context, key, spec)
    if not readers and not is_carried:
        return
    mount = f"{key.namespace}/{key.name}{LOCALTIME}"
    if not zone:
        what = f"{key.name} mounts {LOCALTIME}, which is UTC on Talos, and the plan does not name the time zone of K3s"
        yield report(context, _LOSS, [mount], what, name_the_zone(context))
    elif _is_outdated(context):
        yield report(context, _LOSS, [mount], f"{key.name} was prepared without the time zone {zone}", name_the_zone(context))
    elif rule := _other_rule(context, key, readers, zone):
        what = f"{key.name} has the time zone {rule} from its node, which is not the {zone} of the plan"
        fix = f"give its containers the environment variable TZ with the value `{rule}`, or correct `source.timezone` in phases/migration.yaml"
        yield report(context, _LOSS, [mount], what, fix)
    elif is_carried:
        yield from _of_carried(context, key, spec, volumes)
    elif volumes:
        what = f"{key.name} mounts {LOCALTIME}, which is UTC on Talos instead of {zone}"
        yield report(context, _LOSS, [mount], what, mount_a_config_map(context, key, spec, zone))


def _of_carried(context: Context, key: ObjectKey, spec: Spec, volumes: list[ZoneVolume]) -> Iterator[CheckResult]:
    inventory = inventory_of(context)
    names = dict.fromkeys(ObjectKey.parse(workload).name for workload in inventory.zone_mounts)  # equal warnings are printed as one
    what = f"on Talos, a ConfigMap replaces the time zone of the node in {listed([*names])}"
    otherwise = "Talos refuses them" if inventory.fences["target"] == BY_POLICY else "the Pods cannot start"
    what = f"{what}. Your own manifests need it and its mounts before you apply them there, or {otherwise}"
    yield warn(f"{what}. The lines are in the output of `migrate preflight`", mount_a_config_map(context, key, spec, inventory.timezone))
    for folder in (volume for volume in volumes if not volume.key):
        files = {item["path"] for item in folder.replacement("")["configMap"]["items"]}
        if any(mount.get("subPath") not in files for _, mount in folder.mounts_in(spec)):
            what = f"{key.name} mounts {folder.path}, which has only {', '.join(folder.zones)} on Talos"
            yield report(
                context,
                _LOSS,
                [f"{key.namespace}/{key.name}{folder.path}"],
                what,
                "if the app needs other zones, use an image with tzdata, and remove the mount",
            )


def _readers_of_localtime(context: Context, key: ObjectKey, spec: Spec) -> dict[str, str]:
    """By container, where it mounts the node's /etc/localtime. The variable TZ takes precedence, unless it names a file."""
    places: dict[str, str] = {}
    for volume in (volume for volume in zone_volumes(spec, "") if volume.path == LOCALTIME):
        places |= {container["name"]: mount["mountPath"] for container, mount in volume.mounts_in(spec)}
    for program in programs_of(spec, live_entries(context, "source", key.namespace)) if places else ():
        if not program.variables.get("TZ", "/").removeprefix(":").startswith("/"):
            places.pop(program.name, None)
    return places


def _other_rule(context: Context, key: ObjectKey, readers: dict[str, str], zone: str) -> str:
    """The rule of a running Pod's zone, if it differs: an agent need not have the zone of the server. Only an image with `tail` shows it."""
    expected = zone_file(zone).read_bytes().splitlines()[-1].decode()
    by_node = {pod["spec"].get("nodeName"): pod for pod in context.pods(key.ref("source")) if is_ready(pod)}
    for pod in by_node.values():
        for container, path in readers.items():
            rule = run_in(context, pod, container, "tail", "-n", "1", path).stdout.strip()
            if _RULE.fullmatch(rule) and rule != expected and {rule, expected} != {"UTC0", "GMT0"}:
                return rule
    return ""
