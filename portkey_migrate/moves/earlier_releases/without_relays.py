"""The recipes of the moves that rewrite the routes of an app on K3s, as the builds of 0.1.0 before 92156944 began them.

They lack the items for all that these builds did not record: open ports, operators, replicated databases and data disks.
"""

from portkey_migrate.apps.fence import Fence, close_fence, open_fence, prepare_closed_fence, prepare_fence, release_fence
from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.namespace import MakeNamespace, delete_namespace
from portkey_migrate.apps.workloads.scalers import resume_scalers
from portkey_migrate.apps.workloads.scaling import Scale, Suspend, scale
from portkey_migrate.apps.workloads.usb_node import select_usb_node
from portkey_migrate.core.items import Check, Item, Recipe, undo
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.data import recipe as volumes
from portkey_migrate.machines.proxmox.usb import carry_to_k3s, carry_to_talos
from portkey_migrate.moves.evening.pulls import ask_registries, try_pulls
from portkey_migrate.moves.recipes import arrival, ownership, stateless, stop_and_start
from portkey_migrate.moves.recipes.stop_and_start import SOURCE_HAS_ENDED
from portkey_migrate.traffic.earlier_releases.inventory import InventoryWithCalls
from portkey_migrate.traffic.earlier_releases.recipe import Rerouting

# ---- an app that stops ----


def forward(app: App, inventory: InventoryWithCalls) -> Recipe:
    source, target = platforms.clusters_of(inventory.platforms)
    routes = Rerouting(inventory)
    is_counted = bool(inventory.databases or app.count)
    return {
        "prepared": _prepare(app, inventory, stops=True),
        "quiesced": [
            *routes.warn_of_node_ports(),
            *ownership.record_managers(inventory),
            *source.gitops.pause(inventory),
            *([] if inventory.installed else target.gitops.pause(inventory)),
            *platforms.check_paused(source, target),
            *arrival.pin_images_again(inventory),
            *arrival.compare_images(inventory),
            *stop_and_start.back_up(inventory),
            *stop_and_start.count_and_dump(app, inventory),
            *try_pulls(inventory),
            *arrival.try_pods(inventory, "again", meanwhile=volumes.copy(inventory, "source", "again")),
            *volumes.check_copy_back(inventory),
            *volumes.record_writer(inventory),
            *volumes.check_downtime(inventory),
            Check("starts-need-no-registry"),
            Check("both-sides-are-recorded"),
            routes.with_warning(stop_and_start.confirm_downtime(app, inventory, start_is_switchover=_start_is_switchover(inventory))),
            *platforms.check_paused(source, target),
            Check("objects-are-as-prepared"),
            Check("no-data-ends-with-a-pod"),
            *arrival.compare_images(inventory),
            *([Check("rows-are-counted")] if is_counted else []),
            *volumes.check_downtime(inventory),
            *arrival.use_local_images("target", inventory),
            *volumes.keep_senders(inventory),
            *close_fence("source", inventory),
            *scale("source", inventory, up=False),
            Check("source-is-quiet"),
            Check("node-is-responsive"),
            *volumes.block_writer(inventory),
        ],
        "transferred": [*volumes.hand_over(inventory, "source"), *stop_and_start.snapshot_of_files(app, inventory), *carry_to_talos(app)],
        "started": [
            *map(Check, volumes.no_writer(inventory, "source")),
            *routes.stop_leading_calls(),
            *arrival.carry_last_runs("target", inventory),
            *open_fence("target", inventory),
            *_start_target(inventory),
            *volumes.check_one_writer(inventory, "target"),
            *([Check("database-is-complete")] if is_counted else []),
            *([Check("app-answers-on-target")] if inventory.hosts else []),
        ],
        "routed": [*routes.switch_over(), _is_served_by_talos(inventory)],
        "protected": [
            *volumes.dismiss_copies(inventory),
            *arrival.restore_own_images("target", inventory),
            *volumes.end_copies(inventory, "last"),
            *(target.gitops.create_backup(inventory) if inventory.backups else []),
            *resume_scalers(inventory),
            *ownership.return_on_talos(inventory),
            *([Check("target-backup-is-real", 1800.0)] if inventory.backups else []),
        ],
        "committed": stop_and_start.commit(inventory),
    }


def back(app: App, inventory: InventoryWithCalls) -> Recipe:
    source, target = platforms.clusters_of(inventory.platforms)
    routes = Rerouting(inventory)
    return {
        "prepared": [
            *stop_and_start.pause_target_again(inventory),
            *undo(resume_scalers(inventory)),
            *undo(release_fence(inventory)),
            *arrival.pull_on_source(inventory),
            *volumes.copy(inventory, "target", "again"),
            *routes.close(),
            *undo(open_fence("target", inventory)),
            *undo(_start_target(inventory), required_checks=stop_and_start.keeps_claims(inventory)),
            *map(Check, volumes.no_writer(inventory, "target")),
            *volumes.hand_over(inventory, "target"),
            *volumes.stop_copies(inventory, "again", "last"),
            *undo(volumes.block_writer(inventory), required_checks=SOURCE_HAS_ENDED),
            *undo(close_fence("source", inventory), required_checks=SOURCE_HAS_ENDED),
            *carry_to_k3s(app),
            *arrival.carry_last_runs("source", inventory),
            *arrival.use_local_images("source", inventory),
            *stop_and_start.start_source(inventory),
            *volumes.check_one_writer(inventory, "source"),
            *routes.switch_back(),
            _is_served_by_k3s(inventory),
            *arrival.restore_own_images("source", inventory),
            *stop_and_start.count_again(app, inventory),
            *(undo(target.gitops.create_backup(inventory)) if inventory.backups else []),
            *undo(stop_and_start.try_dumps(inventory)),
            *undo(stop_and_start.back_up(inventory)),
            *ownership.return_on_k3s(inventory),
            *undo(source.gitops.pause(inventory)),
            *ownership.return_deployers_on_k3s(inventory),
            *resume_scalers(inventory, "source"),
            *volumes.end_copies(inventory, "again", "last"),
            *volumes.end_copies(inventory, "last", sender="target"),
            *arrival.remove_placeholders(inventory, "again"),
            *undo(ask_registries(inventory)),
            *arrival.remove_placeholders_of_commit(inventory),
            *arrival.restore_own_images("target", inventory),
        ],
        "planned": _remove(inventory, stops=True),
    }


def _start_is_switchover(inventory: InventoryWithCalls) -> bool:
    """Callers on Talos reach the app as soon as it is ready, and so does everybody if it has no route."""
    return bool(inventory.copied) and (not inventory.hosts or bool(inventory.called))


def _start_target(inventory: InventoryWithCalls) -> list[Scale | Suspend]:
    return scale("target", inventory, up=True, required_checks=volumes.no_writer(inventory, "source"), switchover=_start_is_switchover(inventory))


# ---- an app that runs on both clusters meanwhile ----


def stateless_forward(app: App, inventory: InventoryWithCalls) -> Recipe:
    source, target = platforms.clusters_of(inventory.platforms)
    serving, cron_jobs = arrival.split_off_cron_jobs(inventory)
    routes = Rerouting(inventory)
    return {
        "prepared": _prepare(app, inventory, stops=False),
        "started": [
            Check("both-sides-are-recorded"),
            *ownership.record_managers(inventory),
            *arrival.pin_images_again(inventory),
            *_open_stateless_fence(inventory),
            *scale("target", serving, up=True),
            *([Check("app-answers-on-target")] if inventory.hosts else []),
        ],
        "routed": [
            *routes.warn_of_node_ports(),
            *source.gitops.pause(inventory),
            *platforms.check_paused(source, target),
            routes.with_warning(stateless.confirm_switchover(app)),
            Check("starts-need-no-registry"),
            Check("objects-are-as-prepared"),
            Check("no-data-ends-with-a-pod"),
            *routes.hand_over(),
            _is_served_by_talos(inventory),
        ],
        "protected": [
            *scale("source", inventory, up=False),
            *arrival.carry_last_runs("target", inventory),
            *scale("target", cron_jobs, up=True),
            *resume_scalers(inventory),
            *ownership.return_on_talos(inventory),
        ],
        "committed": stateless.commit(inventory),
    }


def stateless_back(app: App, inventory: InventoryWithCalls) -> Recipe:
    source, _ = platforms.clusters_of(inventory.platforms)
    serving, cron_jobs = arrival.split_off_cron_jobs(inventory)
    return {
        "prepared": [
            *stop_and_start.pause_target_again(inventory),
            *undo(resume_scalers(inventory)),
            *undo(release_fence(inventory)),
            *arrival.use_local_images("source", inventory),
            *undo(scale("source", serving, up=False)),
            *([Check("source-answers")] if inventory.hosts else []),
            *Rerouting(inventory).hand_back(),
            _is_served_by_k3s(inventory),
            *arrival.restore_own_images("source", inventory),
            *undo(_open_stateless_fence(inventory)),
            *undo(scale("target", inventory, up=True)),
            *arrival.carry_last_runs("source", inventory),
            *undo(scale("source", cron_jobs, up=False)),
            *ownership.return_on_k3s(inventory),
            *undo(source.gitops.pause(inventory)),
            *ownership.return_deployers_on_k3s(inventory),
            *resume_scalers(inventory, "source"),
            *arrival.remove_placeholders_of_commit(inventory),
        ],
        "planned": _remove(inventory, stops=False),
    }


def _open_stateless_fence(inventory: AppInventory) -> list[Fence]:
    """Here, an installed app has the namespace fence too."""
    return open_fence("target", inventory) if inventory.own_name else [Fence("target", namespace, on=False) for namespace in inventory.namespaces]


# ---- both ----


def _is_served_by_talos(inventory: AppInventory) -> Check:
    return Check("app-answers-publicly" if inventory.hosts else "app-runs-on-target")


def _is_served_by_k3s(inventory: AppInventory) -> Check:
    return Check("source-answers-publicly" if inventory.hosts else "app-runs-on-source")


def _prepare(app: App, inventory: InventoryWithCalls, *, stops: bool) -> list[Item]:
    """No such move begins any more. A rollback still has to know the names of these steps."""
    routes = [*Rerouting(inventory).prepare(stops=stops), *volumes.start_copies(inventory)]
    return [
        *(MakeNamespace(namespace) for namespace in inventory.namespaces if not inventory.installed),
        *prepare_closed_fence(inventory, meanwhile=prepare_fence("source", inventory, closed=False) if stops else []),
        *stop_and_start.create_objects(inventory, stops=stops),
        *scale("target", inventory, up=False),
        *(select_usb_node(app, inventory) if stops else []),
        Check("target-admits-the-pods"),
        *arrival.try_pods(inventory, "first", meanwhile=[*routes, *([Check("target-ingress-answers")] if inventory.hosts else [])]),
        *volumes.copy(inventory, "source", "first"),
        *volumes.protect_copies(inventory),
    ]


def _remove(inventory: InventoryWithCalls, *, stops: bool) -> list[Item]:
    """The namespace fence keeps a namespace closed while it is deleted."""
    fence = undo(prepare_fence("target", inventory, closed=True))
    namespaces = [*delete_namespace(namespace) for namespace in reversed(inventory.target_namespaces)]
    return [
        *volumes.stop_copies(inventory, "first"),
        *undo(volumes.start_copies(inventory)),
        *volumes.end_copies(inventory, "first"),
        *Rerouting(inventory).remove(stops=stops),
        *arrival.remove_placeholders(inventory, "first"),
        *stop_and_start.delete_objects(inventory, stops=stops),
        *([*fence, *namespaces] if inventory.own_name else [*namespaces, *fence]),
    ]
