"""Checks of a home in which everything moves at once: what was exported, where it is, and how long everything is down."""

import platform
from urllib.parse import urlsplit

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import EXPORTED, AppInventory, Ref
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, unknown, warn
from portkey_migrate.core.text import MINUTE, as_in_a_plan, count, duration, listed, shell_line
from portkey_migrate.data.downtime import estimate
from portkey_migrate.data.exports.repository import EXPORTS, LAST, OBJECTS, exports_of
from portkey_migrate.data.exports.steps import BackUpVolume, Export
from portkey_migrate.inspection.network.route_addresses import outside_addresses
from portkey_migrate.inspection.network.routes import covers
from portkey_migrate.inspection.nodes.k3s_servers import address_of as machine_address
from portkey_migrate.systems.talos.private_folder import private_copy_command
from portkey_migrate.traffic.external_dns import host_names

_SHOWN = 8


@check(scenario="export-on-k3s", reads=("source",), sources="facts/restic#repositories")
def exports_are_elsewhere(context: Context) -> CheckResult:
    """The repository for exports is not on a machine that becomes a Talos node, and is not served by K3s."""
    place, own_name = exports_of(context).repository, platform.node()
    host = (urlsplit(place.removeprefix("rest:")).hostname or "").removeprefix("::ffff:")
    machines = {machine_address(node): str(node["metadata"]["name"]) for node in context.list("source", "Node")}
    machines |= {name: name for name in machines.values()}
    values: Marks = {"value": host or place, "cluster": "source"}
    fix = FileEdit(to_copy="phases/migration.yaml: all-at-once: exports")
    if host == "localhost" or host.startswith("127."):
        return block(f"{host} points to a different host in each Pod", fix, **values)
    if host in machines:
        return block(f"{machines[host]} becomes a Talos node, and holds the exports", fix, **values)
    if own_name in machines:
        return block(
            f"this machine, {own_name}, becomes a Talos node. It holds the state of the migration", "run `migrate` on another computer", **values
        )
    services = context.list("source", "Service")
    served = {*outside_addresses(service) for service in services}
    if host and (host in served or any(covers(name, host) for name in host_names(context, "source", with_excluded=True))):
        return block(f"K3s serves {host}, where the exports are", fix, **values)
    place = f"the exports are on {host}" if host else "the exports are in a directory on this machine"
    return _warning_about_key(context) or ok(place, **values)


def _warning_about_key(context: Context) -> CheckResult | None:
    """The copies of the journal have the password, so this is only about the second copy that the settings name."""
    key = exports_of(context).key()
    if key["copied"] or not (key["exists"] and key["copy"]):
        return None
    return warn(f"{key['copy']} is missing or outdated", Fix(to_copy=private_copy_command(key["file"], key["copy"])), cluster="source")


@check(scenario="export-missing", reads=("source",), sources="facts/restic#repositories")
def k3s_objects_are_exported(context: Context) -> CheckResult:
    """The repository for exports can be read, and contains the K3s objects."""
    try:
        found = context.get(Ref(EXPORTS, OBJECTS, "", "k3s")).object
    except Unreachable as error:
        options = ["--repo", exports_of(context).repository, "--password-file", exports_of(context).key()["file"]]
        return block(f"{error.what}: {error.why}", Fix(to_copy=shell_line(["restic", "snapshots", *options])), cluster="source")
    if found is None:
        return block("the repository does not contain the K3s objects", Fix(to_copy="migrate advance task export-k3s"), cluster="source")
    return ok("the K3s objects are exported", cluster="source")


@check(scenario="export-key-lost", reads=("source",), sources="facts/restic#repositories")
def everything_is_exported(context: Context) -> CheckResult:
    """All apps are stopped, and the repository still contains the last export of each volume and the K3s objects."""
    if not context.plan.moves_at_once:
        return skip("the apps move one by one", cluster="source")
    left = [f"app/{name}" for name in context.plan.apps if not context.migration.reached(f"app/{name}", EXPORTED)]
    if left:
        return block(f"not exported yet: {listed(left, _SHOWN)}", Fix(to_copy="migrate advance"), cluster="source")
    objects = k3s_objects_are_exported(context)
    if not objects.passes:
        return objects
    claims = _last_exports(context)
    if lost := [claims[snapshot] for snapshot in exports_of(context).missing([*claims])]:
        advice = "bring back the repository that has them. Or, if no disk has been erased yet, start the all-at-once migration again"
        fix = Fix(advice, "migrate rollback all")
        return block(f"the repository no longer contains the last export of {listed(lost, _SHOWN)}", fix, cluster="source")
    return _warning_about_key(context) or ok(f"{count(len(context.plan.apps), 'app')} and the K3s objects are exported", cluster="source")


def _last_exports(context: Context) -> dict[str, str]:
    """The claims by the snapshot from which Talos will restore each."""
    results = {row.name: row.result for row in context.migration.sent_rows() if row.result is not None}
    claims = {}
    for name in context.plan.apps:
        inventory = context.migration.recorded(f"app/{name}")
        for volume in inventory.copied if isinstance(inventory, AppInventory) else ():
            if result := results.get(BackUpVolume(volume.namespace, volume.claim, LAST).name):
                export = Export.of(result)
                claims[export.snapshot if export else "unfinished"] = f"{volume.namespace}/{volume.claim}"
    return claims


@check(scenario="downtime-too-long", reads=("source",), sources="facts/simplifications#durations")
def downtime_is_within_limit(context: Context) -> CheckResult:
    """The expected downtime of all apps together is not longer than the plan allows."""
    plan = context.plan
    if plan.all_at_once is None:
        return unknown("the plan is not known here", cluster="source")
    inventories = [context.migration.recorded(f"app/{name}") for name in plan.apps]
    has_backups = any(isinstance(one, AppInventory) and one.backups for one in inventories)
    parts, limit = estimate(plan, exports_of(context).sizes(), has_backups=has_backups), plan.all_at_once.outage
    total = sum(part.seconds for part in parts)
    longest = ", ".join(f"{part.what} {_about(part.seconds)}" for part in parts[:3])
    values: Marks = {"value": round(total), "threshold": round(limit), "cluster": "source"}
    text = f"expected downtime: about {_about(total)}, limit {as_in_a_plan(limit)}. The longest parts: {longest}"
    if total > limit:
        return block(text, FileEdit(to_copy="phases/migration.yaml: all-at-once: outage"), **values)
    return ok(text, **values).having(for_the_question=f"E{text[1:]}.")


def _about(seconds: float) -> str:
    return duration(max(round(seconds / MINUTE), 1) * MINUTE)


@check(scenario="talos-still-runs", reads=("source",), sources="facts/k3s#the-last-server")
def only_k3s_runs(context: Context) -> CheckResult:
    """Every node is back on K3s, so nothing on Talos uses the data of the app."""
    if "source" not in context.sides:
        return block("K3s is not running", Fix(to_copy="migrate rollback all"), cluster="source")
    left = [name for name in context.plan.nodes if context.migration.reached(f"node/{name}", "detached")]
    if left:
        return block(f"{listed(left, _SHOWN)} became Talos nodes", Fix(to_copy=f"migrate rollback node {left[-1]}"), cluster="source")
    return ok("all nodes run K3s", cluster="source")
