"""Stops an app on K3s, then starts it on Talos: it never runs on both clusters. `handover`, `shared`, `database`, `singleton` and `copy` use it.

Connections wait from the stop on the source until traffic is routed to the target. The order of the items matters: each one relies on the ones
above it. Items that an app does not need, such as those for backups or an Ingress, are left out.
"""

from portkey_migrate.apps.fence import close_fence, open_fence, prepare_closed_fence, prepare_fence, release_fence
from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.namespace import MakeNamespace, delete_namespace
from portkey_migrate.apps.objects.operator_state import compare_state
from portkey_migrate.apps.operators.steps import carry_again, clear_statuses, with_state
from portkey_migrate.apps.platform.installation import SnapshotFiles
from portkey_migrate.apps.secrets.steps import copy_secrets, keep_values
from portkey_migrate.apps.volsync import SafetyBackup
from portkey_migrate.apps.workloads.scalers import resume_scalers
from portkey_migrate.apps.workloads.scaling import Scale, Suspend, scale
from portkey_migrate.apps.workloads.usb_node import select_usb_node
from portkey_migrate.core.cluster.workloads import is_stateful_set
from portkey_migrate.core.items import Check, Confirm, Item, Recipe, undo
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.core.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.core.text import as_in_a_plan
from portkey_migrate.data import recipe as volumes
from portkey_migrate.data.cloudnative_pg import replication
from portkey_migrate.data.databases.dumps import DumpDatabase, TryDump
from portkey_migrate.data.volumes.host_path_fence import fence_host_paths
from portkey_migrate.data.volumes.retention import ReleaseCopy, RetainCopy
from portkey_migrate.machines.proxmox.usb import carry_to_k3s, carry_to_talos
from portkey_migrate.moves.evening.pulls import ask_registries, try_pulls
from portkey_migrate.moves.recipes import arrival, ownership
from portkey_migrate.traffic import callers
from portkey_migrate.traffic.addresses import steps as addresses
from portkey_migrate.traffic.name_servers import ask_name_server
from portkey_migrate.traffic.recipe import Traffic

#: If an old Pod of the source is still running when its workload is started again, two Pods write to the data.
SOURCE_HAS_ENDED = ("source-pods-have-ended",)
OUTAGE_STATES = ("quiesced", "transferred", "started")


def _start_is_switchover(inventory: AppInventory) -> bool:
    """Whether users and callers on Talos reach the app as soon as it is ready. Each rollback after its start copies its files back (`CopyVolume`)."""
    return bool(inventory.copied or inventory.replicated) and not inventory.relays


def _start_target(inventory: AppInventory) -> list[Scale | Suspend]:
    """Checks before every attempt that the source does not write. After a crash an earlier result may be out of date."""
    checks = (*volumes.no_writer(inventory, "source"), *volumes.has_disks(inventory))
    return scale("target", inventory, up=True, required_checks=checks, switchover=_start_is_switchover(inventory))


def keeps_claims(inventory: AppInventory) -> tuple[str, ...]:
    """The check before an app is scaled to 0. Only a StatefulSet can delete its claims."""
    return ("statefulsets-keep-their-claims",) if inventory.volumes and any(is_stateful_set(member.kind) for member in inventory.members) else ()


def start_source(inventory: AppInventory) -> list[Item]:
    """Starts the app on K3s again. A StatefulSet would create an empty claim in place of a missing one."""
    has_volumes = ("claims-have-their-volumes",) if inventory.volumes else ()
    return undo(scale("source", inventory, up=False), required_checks=(*SOURCE_HAS_ENDED, *has_volumes, *volumes.has_disks(inventory)))


def count_and_dump(app: App, inventory: AppInventory) -> list[Item]:
    """What has to be complete on the target, and dumps of the databases."""
    return [
        *([Check("rows-are-counted")] if inventory.databases or app.count else []),
        *(DumpDatabase(database.namespace, database.member, database.container) for database in inventory.databases),
        *(trial for trial in try_dumps(inventory) if app.database(trial.member, trial.container).test_restore),
    ]


def count_again(app: App, inventory: AppInventory) -> list[Item]:
    """For a rollback, when users are served again. Only a move that has stopped the app can have lost rows."""
    stops = scale("source", inventory, up=False)
    return [Check("source-has-its-rows", follows=stops[0].name)] if stops and (inventory.databases or app.count) else []


def try_dumps(inventory: AppInventory) -> list[TryDump]:
    return [TryDump(database.namespace, database.member, database.container) for database in inventory.databases]


def back_up(inventory: AppInventory) -> list[Item]:
    """Safety copies by VolSync, while the app runs."""
    places = (name.split("/") for name in inventory.backups)
    backups = [SafetyBackup(namespace, replication_source, ("volsync-is-idle",)) for namespace, replication_source in places]
    return [*backups, Check("backup-is-real", 1800.0)] if backups else []


def confirm_downtime(app: App, inventory: AppInventory, *, start_is_switchover: bool) -> Confirm:
    """Each sentence is a line on the screen. `moves/questions/questions.py` replaces the braces when the operator is asked."""
    names = [f"{member.kind} {member.name}" for member in inventory.members]
    members = names[0] if len(names) == 1 else f"{len(names)} workloads"
    waiting = "{waiting}" if inventory.connections_can_wait else ""
    switchover = "it starts on Talos" if start_is_switchover else "users reach Talos"
    return Confirm(
        f"{app.name} stops on K3s and starts on Talos ({members}). "
        f"Expected downtime: {{down}}, limit {as_in_a_plan(app.outage)}{waiting}. "
        f"If it fails before {switchover}, it is rolled back automatically. "
        f"To go back later: `migrate rollback app {app.name}`, {{requested_rollback}}. "
        "A rollback {rollback_keeps}. Continue?"
    )


def forward(app: App, inventory: AppInventory) -> Recipe:
    (source, target), traffic = platforms.clusters_of(inventory.platforms), Traffic(inventory)
    is_counted = bool(inventory.databases or app.count)
    return {
        "prepared": prepare(app, inventory, stops=True),
        "quiesced": [
            *ownership.record_managers(inventory),
            *source.gitops.pause(inventory),
            *([] if inventory.installed else target.gitops.pause(inventory)),
            *platforms.check_paused(source, target),
            *arrival.pin_images_again(inventory),
            *arrival.compare_images(inventory),
            *back_up(inventory),
            *count_and_dump(app, inventory),
            *try_pulls(inventory),
            *replication.follow(inventory, "target"),
            *arrival.try_pods(inventory, "again", meanwhile=volumes.copy(inventory, "source", "again")),
            *volumes.check_copy_back(inventory),
            *volumes.record_writer(inventory),
            *volumes.check_downtime(inventory),
            *volumes.check_disks(inventory),
            Check("starts-need-no-registry"),
            Check("both-sides-are-recorded"),
            confirm_downtime(app, inventory, start_is_switchover=_start_is_switchover(inventory)),
            # Again, because the operator may answer much later.
            *platforms.check_paused(source, target),
            Check("objects-are-as-prepared"),
            Check("no-data-ends-with-a-pod"),
            *arrival.compare_images(inventory),
            *([Check("rows-are-counted")] if is_counted else []),
            *volumes.check_downtime(inventory),
            *replication.check_replicas(inventory),
            *arrival.use_local_images("target", inventory),
            *volumes.keep_senders(inventory),
            *close_fence("source", inventory),
            *replication.around_stop(inventory, "source", traffic.stop("source", scale("source", inventory, up=False))),
            Check("source-is-quiet"),
            Check("node-is-responsive"),
            *volumes.block_writer(inventory),
        ],
        "transferred": [*volumes.hand_over(inventory, "source"), *snapshot_of_files(app, inventory), *carry_to_talos(app)],
        "started": [
            *(Check(check) for check in volumes.no_writer(inventory, "source")),
            *traffic.before_start("target"),
            *arrival.carry_last_runs("target", inventory),
            *open_fence("target", inventory),
            *replication.promote(inventory, "target"),
            *replication.around_start(_start_target(inventory)),
            *traffic.after_start("target"),
            *target.gitops.create_extensions(inventory),
            *volumes.check_one_writer(inventory, "target"),
            *([Check("database-is-complete")] if is_counted else []),
            *ask_name_server(inventory, before_addresses_move=True),
            *([Check("app-answers-on-target")] if inventory.hosts else []),
        ],
        "routed": [
            *traffic.switch_over(),
            *addresses.to_target(inventory),
            *ask_name_server(inventory),
            Check("app-answers-publicly" if inventory.is_public else "app-runs-on-target"),
        ],
        "protected": [
            *volumes.of_replicas(RetainCopy, inventory),
            *volumes.dismiss_copies(inventory),
            *callers.after_move(inventory),
            *arrival.restore_own_images("target", inventory),
            *traffic.after_downtime("target"),
            *volumes.end_copies(inventory, "last"),
            *(target.gitops.create_backup(inventory) if inventory.backups else []),
            *resume_scalers(inventory),
            *compare_state(inventory.operator_state),
            *ownership.return_on_talos(inventory),
            *([Check("target-backup-is-real", 1800.0)] if inventory.backups else []),
            *arrival.say_where_names_lead(inventory),
        ],
        "committed": commit(inventory),
    }


def commit(inventory: AppInventory) -> list[Item]:
    items = [
        *volumes.of_replicas(RetainCopy, inventory),  # again, because a database can have got more instances
        *fence_host_paths(inventory),
        *release_fence(inventory),
        *give_to_deployer(inventory),
        *volumes.check_one_writer(inventory, "target"),
        *callers.commit(inventory),
    ]
    return arrival.watched(inventory, items)


def back(app: App, inventory: AppInventory) -> Recipe:
    (source, target), traffic = platforms.clusters_of(inventory.platforms), Traffic(inventory)
    stop = [*undo(open_fence("target", inventory)), *undo(_start_target(inventory), required_checks=keeps_claims(inventory))]
    return {
        "prepared": [
            *pause_target_again(inventory),
            *undo(resume_scalers(inventory)),
            *undo(release_fence(inventory)),
            *callers.before_rollback(inventory),
            *replication.follow(inventory, "source"),
            *arrival.pull_on_source(inventory),
            *volumes.copy(inventory, "target", "again"),
            *undo(target.gitops.create_extensions(inventory)),
            *replication.around_stop(inventory, "target", traffic.stop("target", stop)),
            *(Check(check) for check in volumes.no_writer(inventory, "target")),
            *volumes.hand_over(inventory, "target"),
            *volumes.stop_copies(inventory, "again", "last"),
            *undo(volumes.block_writer(inventory), required_checks=SOURCE_HAS_ENDED),
            *undo(close_fence("source", inventory), required_checks=(*SOURCE_HAS_ENDED, *volumes.has_disks(inventory))),
            *carry_to_k3s(app),
            *arrival.carry_last_runs("source", inventory),
            *arrival.use_local_images("source", inventory),
            *traffic.before_start("source"),
            *replication.promote(inventory, "source"),
            *start_source(inventory),
            *traffic.after_start("source"),
            *volumes.check_one_writer(inventory, "source"),
            *traffic.switch_back(),
            *addresses.to_source(inventory),
            *ask_name_server(inventory),
            Check("source-answers-publicly" if inventory.is_public else "app-runs-on-source"),
            *arrival.restore_own_images("source", inventory),
            *count_again(app, inventory),
            *(undo(target.gitops.create_backup(inventory)) if inventory.backups else []),
            *undo(try_dumps(inventory)),
            *undo(back_up(inventory)),
            *ownership.return_on_k3s(inventory),
            # Sync stays paused on the target, where the app remains prepared for the next move.
            *undo(source.gitops.pause(inventory)),
            *ownership.return_deployers_on_k3s(inventory),
            *traffic.after_downtime("source"),
            *resume_scalers(inventory, "source"),
            *volumes.end_copies(inventory, "again", "last"),  # last, because it needs Talos
            *volumes.end_copies(inventory, "last", sender="target"),
            *arrival.remove_placeholders(inventory, "again"),
            *undo(ask_registries(inventory)),
            *arrival.remove_placeholders_of_commit(inventory),
            *arrival.restore_own_images("target", inventory),
            *volumes.of_replicas(ReleaseCopy, inventory),
            *arrival.say_where_names_lead(inventory),
        ],
        "planned": remove(inventory, stops=True),
    }


def prepare(app: App, inventory: AppInventory, *, stops: bool) -> list[Item]:
    """Gives Talos the app behind a closed fence. The method `stateless` does so too, but never `stops` its app."""
    before_objects = [
        *(prepare_fence("source", inventory, closed=False) if stops else []),  # now, so that the downtime needs only a patch to close it
        *callers.before_objects(inventory),
    ]
    return [
        *map(MakeNamespace, inventory.target_namespaces),
        *prepare_closed_fence(inventory, meanwhile=before_objects),
        *create_objects(inventory, stops=stops),
        *scale("target", inventory, up=False),
        *(select_usb_node(app, inventory) if stops else []),
        *addresses.prepare(inventory),
        Check("target-admits-the-pods"),
        *volumes.check_disks(inventory),
        *replication.links(inventory),
        *arrival.try_pods(inventory, "first", meanwhile=[*_start_relays_and_copies(inventory), *_compare_routes(inventory)]),
        *carry_again(inventory.operator_state),
        *volumes.copy(inventory, "source", "first"),
        *volumes.protect_copies(inventory),
    ]


def create_objects(inventory: AppInventory, *, stops: bool) -> list[Item]:
    """Gives Talos the objects of the app and its claims. An installed app that stops needs only the claims that Talos lacks."""
    if inventory.installed and stops:
        return [*volumes.prepare_source(inventory), *volumes.create_missing_claims(inventory)]
    _, target = platforms.clusters_of(inventory.platforms)
    return [
        *copy_secrets(inventory),
        *volumes.prepare_source(inventory),
        *volumes.create_claims(inventory),
        *with_state(target.gitops.create_app(inventory), inventory.operator_state),
        *keep_values(inventory),
        *volumes.mount_claims(inventory),
        *fence_host_paths(inventory),
        *arrival.pin_images(inventory),
        *arrival.compare_images(inventory),
    ]


def _compare_routes(inventory: AppInventory) -> list[Item]:
    """A route on Talos serves as soon as its relay runs. One without its login must not stay open while the app's images are pulled."""
    return [*callers.after_relays(inventory), *([Check("target-ingress-answers")] if inventory.is_public else [])]


def _start_relays_and_copies(inventory: AppInventory) -> list[Item]:
    """The Pods of the copies are created last, so that they take no room from the others, but before the first wait for a Pod."""
    relays = Traffic(inventory).prepare()
    wait = next((n for n, item in enumerate(relays) if isinstance(item, Check)), len(relays))
    return [*relays[:wait], *volumes.start_copies(inventory), *relays[wait:]]


def remove(inventory: AppInventory, *, stops: bool) -> list[Item]:
    """Undoes `prepare`. It deletes each namespace that a move has created on Talos, unless somebody else uses it."""
    return [
        *volumes.stop_copies(inventory, "first"),  # also if Talos has ended
        *undo(volumes.start_copies(inventory)),
        *volumes.end_copies(inventory, "first"),
        *undo(callers.after_relays(inventory)),
        *undo(Traffic(inventory).prepare()),
        *arrival.remove_placeholders(inventory, "first"),
        *replication.remove(inventory),
        *undo(addresses.prepare(inventory)),
        *delete_objects(inventory, stops=stops),
        *callers.after_objects(inventory),
        *undo(prepare_fence("target", inventory, closed=True)),
        *(item for namespace in reversed(inventory.target_namespaces) for item in delete_namespace(namespace)),
    ]


def delete_objects(inventory: AppInventory, *, stops: bool) -> list[Item]:
    """Undoes `create_objects`, and removes the fence of K3s."""
    _, target = platforms.clusters_of(inventory.platforms)
    claims = [*volumes.delete_claims(inventory), *volumes.release_source(inventory)]
    return [
        *undo(fence_host_paths(inventory)),
        *clear_statuses(inventory),
        # The scale to 0 is not undone: its undo would wait for Pods, whose start is blocked. Undoing `create_app` deletes the workloads.
        *(claims if inventory.installed and stops else [*undo(target.gitops.create_app(inventory)), *claims, *undo(copy_secrets(inventory))]),
        *undo(prepare_fence("source", inventory, closed=False) if stops else []),
        *undo(target.gitops.pause(inventory) if stops and not inventory.installed else []),
    ]


def give_to_deployer(inventory: AppInventory) -> list[Item]:
    """The owner's tools, or GitOps, deploy the app on Talos from now on."""
    _, target = platforms.clusters_of(inventory.platforms)
    resume, fields = target.gitops.resume(inventory), ownership.return_on_talos(inventory, at_commit=True)
    if inventory.installed or not resume:
        return [*fields, *resume]
    return [*volumes.before_resume(inventory, [*fields, *resume]), *ownership.return_deployers_on_talos(inventory)]


def pause_target_again(inventory: AppInventory) -> list[Item]:
    _, target = platforms.clusters_of(inventory.platforms)
    return [*undo(target.gitops.resume(inventory)), *target.gitops.pause(inventory), *target.gitops.check_paused()]


def snapshot_of_files(app: App, inventory: AppInventory) -> list[Item]:
    own = app.snapshot
    return [SnapshotFiles(app.name, own.run, own.done, (), own.timeout)] if own.run and inventory.shares else []


# ---- methods ----
# They have one recipe, and differ in what they guarantee about the app's data.


def _method(name: str, guarantee: Guarantee, seconds: float, *, moves: str, rollback: str) -> Method:
    words = {"moves": moves, "back": rollback}
    return Method(name, forward, back, seconds, OUTAGE_STATES, words, guarantee=guarantee, rollback_checks=SOURCE_HAS_ENDED, next=APP_NEXT)


STOPPING_METHODS = (
    _method(
        "copy",
        Guarantee(data="copied", writes="kept"),
        180.0,
        moves="The files are copied to new volumes on Talos: first while the app runs, then what has changed after it stopped. "
        "Shares are mounted again.",
        rollback="copies what was written on Talos back to K3s",
    ),
    _method(
        "database",
        Guarantee(data="same-volume", writes="kept"),
        90.0,
        moves="K3s and Talos use the same volumes, one after the other. The rows of the database are counted before and after. A dump is saved "
        "before, and restored once as a test.",
        rollback="keeps writes to volumes (same volumes)",
    ),
    _method(
        "handover",
        Guarantee(data="same-volume", writes="kept"),
        60.0,
        moves="K3s and Talos use the same volume, one after the other. No data is copied.",
        rollback="keeps writes to volumes (same volume)",
    ),
    _method(
        "shared",
        Guarantee(data="same-files", writes="kept"),
        60.0,
        moves="K3s and Talos mount the same NFS or SMB shares, one after the other. Others may write there only if the plan says so.",
        rollback="keeps writes to volumes (same files)",
    ),
    _method(
        "singleton",
        Guarantee(data="none", writes="none"),
        30.0,
        moves="The app stops on K3s, and then starts on Talos. It never runs on both.",
        rollback="no data to keep",
    ),
)
