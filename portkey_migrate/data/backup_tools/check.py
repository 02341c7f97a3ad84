"""Whether the data of an app has a recent backup on K3s."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from operator import attrgetter

from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.volsync import SECRET_FIELD
from portkey_migrate.core import text
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import AppInventory, Node, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Details, Marks, block, ok, skip, unknown, warn, worst_of
from portkey_migrate.core.model.shown_details import LastBackup
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import HOUR, MINUTE, listed, shell_line
from portkey_migrate.data.backup_tools.coverage import BackupCommand, Coverage
from portkey_migrate.data.backup_tools.servers import in_secret, nodes_behind
from portkey_migrate.data.backup_tools.tools import ANY_TOOL, ONLY_READ, coverage_by_claim, tools_by_claim, unread_kinds
from portkey_migrate.data.backup_tools.volsync import coverage_by, scheduled_coverage_by
from portkey_migrate.data.backups import of_each_backup
from portkey_migrate.data.volumes.claims import CLASS, spec_of_copy
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta, read_cluster
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.systems.kube.clients import KUBECTL

_NONE_FOUND = f"no backup by {ANY_TOOL} was found"
_BACK_UP = FileEdit("back up its data, because a move does not replace a backup: docs/reference/volumes.md#backups")
_STORE_ELSEWHERE = "make a backup on a server outside K3s, because a failed or converted node takes this one with it"


@check(
    confirms="scheduled-backup:source",
    data=WITH_DATA,
    scenario="backup-31h-old",
    reads=("source",),
    sources="facts/volsync#failed-runs, facts/longhorn#backups, facts/velero#data-of-a-claim",
    settled_by=("time",),
)
def backup_is_fresh(context: Context) -> CheckResult:
    """The newest good backup of each volume, by VolSync, Longhorn or Velero, is so recent that at most one scheduled run was missed since."""
    if context.node is not None:
        return _before_conversion(context, context.node)
    inventory = inventory_of(context)
    results = [_of_volsync(context)] if inventory.backups else []
    sources = (context.get(Ref("source", "ReplicationSource", *name.split("/"))).object for name in inventory.backups)
    synced = {coverage_by(source).claim for source in sources if source is not None}
    tools = dict.fromkeys(sorted(synced), "VolSync")
    if others := [name for name in _places_with_data(inventory) if name not in synced]:
        results += _of_other_tools(context, others)
        results += skipped_by_velero(context)
        tools |= {claim: tool for claim, tool in tools_by_claim(_by_claim(context)).items() if claim in others}
    result = worst_of(results, warn(_NONE_FOUND, _BACK_UP, value="none"))
    return result.having(cluster="source", details=BackupTools(tools) if tools else None)


def _by_claim(context: Context) -> Mapping[str, Sequence[Coverage]]:
    return context.remembered("backups by claim", lambda: coverage_by_claim(read_cluster(context, "source"), ONLY_READ))


def _places_with_data(inventory: AppInventory) -> Iterator[str]:
    yield from (volume.folder or f"{volume.namespace}/{volume.claim}" for volume in inventory.volumes)
    for database in inventory.replicated:
        yield from (f"{database.namespace}/{claim}" for claim in database.claims)


def _before_conversion(context: Context, node: Node) -> CheckResult:
    """The scheduled backups of VolSync for all PVCs that K3s still uses. Each of them can be on a Pod that the drain moves."""
    running = (pod for pod in context.list("source", "Pod") if not is_finished(pod))
    used: set[str] = set()
    for pod in running:
        used.update(f"{ObjectMeta(pod).namespace}/{claim}" for claim in claims_of(pod))
    coverages = [] if node.new is not None else map(scheduled_coverage_by, _replication_sources(context))
    scheduled = [coverage for coverage in coverages if any(coverage.schedules) and coverage.claim in used and coverage.last]
    if not scheduled:
        return skip("no PVC on K3s needs a VolSync backup for this", cluster="source")
    if overdue := [coverage for coverage in scheduled if not coverage.is_fresh(context.now())]:
        ages = (f"{coverage.claim} {_values(context, coverage)['value']}{_failing(coverage)}" for coverage in overdue)
        what = f"VolSync's last backup is too old: {listed(list(ages))}"
        claims = [coverage.claim for coverage in overdue]
        return report(context, "backup-before-conversion", claims, what, _look_at_movers(context, claims[0].partition("/")[0]), cluster="source")
    values = _values(context, min(scheduled, key=attrgetter("last")))
    return ok(f"VolSync's backups are fresh, the oldest is {values['value']} old", **values).having(cluster="source")


def _replication_sources(context: Context) -> Sequence[Object]:
    try:
        return context.list("source", "ReplicationSource")
    except NotServed:
        return ()


def _look_at_movers(context: Context, namespace: str) -> Fix:
    return Fix("see the log of its mover Pod, and its status", KUBECTL.line(context, "source", namespace, "get", "replicationsource", "-o", "yaml"))


@of_each_backup
def _of_volsync(context: Context, ref: Ref, source: Object) -> CheckResult:
    """The move takes a backup with each ReplicationSource, so no other tool makes up for one that fails."""
    coverage = coverage_by(source)
    values = _values(context, coverage)
    fix = _look_at_movers(context, ref.namespace)
    if value_at(source, "spec.paused"):
        return block(f"ReplicationSource {ref.name} is paused, so it would not run the move's backup", "remove `paused` from it", **values)
    if coverage.last is None:
        return block(f"no backup has finished yet{_failing(coverage)}", fix, **values)
    if coverage.is_fresh(context.now()):
        secret = value_at(source, SECRET_FIELD)
        servers = in_secret(read_cluster(context, "source"), ref.namespace, secret, "RESTIC_REPOSITORY") if secret else ()
        return _judge_server(context, servers, f"VolSync's last backup is {values['value']} old (limit {values['threshold']})", values)
    schedule = ", ".join(coverage.schedules) or "none"
    what = f"the newest backup is {values['value']} old (limit {values['threshold']}, schedule {schedule}){_failing(coverage)}"
    return report(context, "volsync-backup", [coverage.claim], what, fix, **values)


def _of_other_tools(context: Context, places: Sequence[str]) -> Iterator[CheckResult]:
    cluster = read_cluster(context, "source")
    if unread := unread_kinds(cluster):
        yield unknown(f"its backups are not known: K3s does not list {listed(unread)}", "apply the roles that `migrate roles` prints")
        return
    by_claim = _by_claim(context)
    unsaved = []
    for place in places:
        results = [_judge(context, coverage) for coverage in by_claim.get(place, ()) if coverage.last or coverage.schedules]
        if results:
            yield next((result for result in results if result.verdict == "ok"), None) or worst_of(results, results[0])
        else:
            unsaved.append(place)
    problems: set[str] = set()
    for place in unsaved:
        problems.update(hide(coverage.problem) for coverage in by_claim.get(place, ()) if coverage.problem)
    inventory = inventory_of(context)
    # A file server has backups of its own, and the owner of a ReplicationSource has chosen claim by claim.
    shares = {f"{volume.namespace}/{volume.claim}" for volume in inventory.reused if volume.share}
    if (named := [place for place in unsaved if place not in shares]) and not inventory.backups:
        what = _NONE_FOUND if unsaved == places else f"{_NONE_FOUND} for {listed(named)}"
        yield warn("; ".join([what, *sorted(problems)]), _BACK_UP, value="none")


def _judge(context: Context, coverage: Coverage) -> CheckResult:
    zone = context.plan.timezone
    values = _values(context, coverage, zone)
    if coverage.last is None:
        what = f"{coverage.tool} has no backup of {coverage.claim} yet"
    else:
        what = f"{coverage.tool}'s last backup of {coverage.claim} is {values['value']} old (limit {values['threshold']})"
    if coverage.is_fresh(context.now(), zone):
        return _judge_server(context, coverage.servers, what, values)
    what += _failing(coverage) + (f": {hide(coverage.problem)}" if coverage.problem else "")
    if not coverage.command:
        return warn(what, _BACK_UP, **values)
    fix = [
        Fix(f"{'correct that, ' if coverage.problem else ''}make a backup, and wait for it to finish:"),
        *command_lines(context, "source", coverage.command),
    ]
    if coverage.is_overdue(context.now(), zone):
        return report(context, "backup", [coverage.claim], what, fix, **values)
    return warn(what, fix, **values)


def _judge_server(context: Context, servers: Sequence[str], what: str, values: Marks) -> CheckResult:
    """The result for a fresh backup. One that K3s stores gets a warning, like a volume without a backup."""
    nodes = sorted(nodes_behind(servers, read_cluster(context, "source"))) if servers else []
    # If Talos has that Service too, its app can have moved.
    if nodes and not (context.has_target and nodes_behind(servers, read_cluster(context, "target"))):
        return warn(f"{what}, but it is stored on the K3s node {listed(nodes)}", _STORE_ELSEWHERE, **values)
    return ok(what, **values)


def _failing(coverage: Coverage) -> str:
    """The end of a sentence about a missing backup, unless its problem names the job."""
    return f", and {coverage.failing_job} fails" if coverage.failing_job not in coverage.problem else ""


def command_lines(context: Context, side: str, command: BackupCommand) -> list[Fix]:
    first = command.client.line(context, side, command.namespace)
    return [Fix(to_copy=f"{first} \\"), Fix(to_copy=f"  {shell_line(command.arguments)}")]


@dataclass(frozen=True)
class BackupTools(Details):
    backed_up: Mapping[str, str]  # each claim that has a backup → the tool that has made it


def _values(context: Context, coverage: Coverage, zone: str = "") -> Marks:
    limit = _in_hours(coverage.limit(context.now(), zone))
    if coverage.last is None:
        return {"value": "never", "threshold": limit}
    age = _in_hours(max(context.now() - coverage.last, timedelta()))
    ended = coverage.last.isoformat().replace("+00:00", "Z")
    return {"value": age, "threshold": limit, "details": LastBackup(ended)}


def _in_hours(time: timedelta) -> str:
    return text.duration(time.total_seconds(), largest=HOUR, smallest=MINUTE)


# ---- whether Velero could save the copies of the volumes, as it has saved the originals (facts/velero#data-of-a-claim) ----


def skipped_by_velero(context: Context) -> Iterator[CheckResult]:
    cluster = read_cluster(context, "source")
    saved = {ObjectMeta(upload).labels.get("velero.io/pvc-uid") for upload in cluster.list("PodVolumeBackup.velero.io")}
    for volume in inventory_of(context).copied if saved and context.has_target else ():
        claim = cluster.get(ObjectKey(CLAIM, volume.namespace, volume.claim))
        if claim is None or claim["metadata"].get("uid") not in saved:
            continue
        chosen = spec_of_copy(claim, volume, context).get(CLASS)
        for found in context.list("target", "StorageClass"):
            name = ObjectMeta(found).name
            is_chosen = name == chosen if chosen else is_default_class(found)
            if is_chosen and "local-path" in found["provisioner"] and ObjectMeta(found).annotations.get("defaultVolumeType") != "local":
                command = kubectl_lines(context, "target", ["annotate", "storageclass", name], ["--overwrite", "defaultVolumeType=local"])
                what = f"StorageClass {name} on Talos creates hostPath volumes, which Velero skips"
                yield report(context, "backup-on-talos", [name_of(claim)], what, ["while the app is `planned`:", *command])
