"""The recipes for a home in which everything moves at once: one for all methods of apps, and those of two tasks.

Each app stops on K3s, and its data is exported. Then it waits in `transferred` until all machines run Talos, where it starts again. A rollback begins
with the machines, so it finds K3s as it was stopped.
"""

from dataclasses import replace

from portkey_migrate.apps.fence import close_fence, objects_of_fence, open_fence, prepare_fence
from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.operator_state import compare_state
from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.apps.operators.steps import carry_again, with_state
from portkey_migrate.apps.platform.installation import downloads
from portkey_migrate.apps.secrets.steps import copy_secrets, keep_values
from portkey_migrate.apps.workloads.scalers import resume_scalers
from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.apps.workloads.usb_node import select_usb_node
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Check, Confirm, Item, Recipe, undo
from portkey_migrate.core.model import App, AppInventory, Task
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.data import recipe as volumes
from portkey_migrate.data.exports.steps import ExportObjects
from portkey_migrate.data.volumes.host_path_fence import fence_host_paths
from portkey_migrate.inspection.workloads.images import has_data
from portkey_migrate.machines.proxmox.usb import carry_to_k3s, carry_to_talos
from portkey_migrate.moves.evening.dry_runs import MakeBaselineNamespace
from portkey_migrate.moves.evening.pulls import ask_registries, try_pulls
from portkey_migrate.moves.recipes import arrival, ownership
from portkey_migrate.moves.recipes.stop_and_start import (
    OUTAGE_STATES,
    SOURCE_HAS_ENDED,
    back_up,
    count_and_dump,
    give_to_deployer,
    keeps_claims,
    snapshot_of_files,
    start_source,
    try_dumps,
)
from portkey_migrate.moves.state_machines.node import STOPPED
from portkey_migrate.traffic.addresses import steps as addresses
from portkey_migrate.traffic.name_servers import ask_name_server
from portkey_migrate.traffic.relays.policies import EXPORT_POLICY, admit_exports

# ---- tasks ----
# `begin-downtime` asks before all apps stop, and `export-k3s` saves the objects of K3s.


def _begin(task: Task, inventory: None) -> Recipe:
    question = (  # `downtime-is-within-limit` adds for how long
        "All apps stop now, and are not available until Talos runs. To go back: `migrate rollback all`, as long as each node has its K3s disk."
    )
    return {
        "done": [
            Check("data-on-machines-is-in-the-plan", runs_ahead=True),
            *map(Check, ("plan-can-finish", "no-data-ends-with-a-pod")),
            Check("exports-are-elsewhere", runs_ahead=True),
            *(Check(id_, for_each_node=True) for id_ in STOPPED.checks_before("detached")),  # while all apps still run
            *(Check(id_, runs_ahead=True) for id_ in ("talos-gets-the-options", "talos-gets-the-registries", "talos-disks-have-room")),
            Check("talos-kernel-suffices", runs_ahead=True),
            *map(Check, ("copies-are-valid", "pods-pass-pod-security", "images-outlive-k3s")),
            *downloads(task),
            Check("addresses-are-kept", runs_ahead=True),
            Check("names-outlast-k3s", runs_ahead=True),
            Check("names-lead-to-talos"),
            Check("downtime-is-within-limit"),
            Confirm(question, typed=True),
            Check("plan-can-finish"),  # again, because the operator may answer much later
            Check("no-data-ends-with-a-pod"),
        ]
    }


def while_all_run(context: Context) -> list[str]:
    """The checks of an app whose preparation can be days old. No arrow to its stop has them, as it can be unready once another app is down."""
    if any(context.migration.reached(f"app/{name}", "quiesced") for name in context.plan.apps):
        return []
    needs_its_passwords = context.inventory is not None and has_data(context.inventory)
    return ["source-is-serving", *(["secret-generator-is-quiet"] if needs_its_passwords else [])]


def _export(task: Task, inventory: None) -> Recipe:
    return {"done": [Check("exports-are-elsewhere"), ExportObjects()]}


BEGIN = Method(
    "begin-downtime",
    _begin,
    nothing_to_undo,
    outage_states=("done",),  # so that it is asked within the window of the plan
    words={"moves": "says how long the downtime will be, and asks", "back": "nothing to undo", "data": "none"},
    kind="task",
    renews_results=True,
)
EXPORT = Method(
    "export-k3s",
    _export,
    nothing_to_undo,  # what was exported stays
    words={"moves": "saves the K3s objects in the export repository", "back": "the export stays", "data": "none"},
    kind="task",
    needs_k3s=True,
    expiry_checks=("k3s-objects-are-exported",),
    expires_with_rollback=True,
)
ALL_AT_ONCE_TASKS = (BEGIN, EXPORT)


# ---- apps ----


def forward(app: App, inventory: AppInventory) -> Recipe:
    source, target = platforms.clusters_of(inventory.platforms)
    is_counted = bool(inventory.databases or app.count)
    return {
        "prepared": [
            *volumes.check_disks(inventory),
            MakeBaselineNamespace(),
            Check("pods-pass-pod-security"),
            *try_pulls(inventory),
            *prepare_fence("source", inventory, closed=False),
            *volumes.prepare_source(inventory),
            *back_up(inventory),
            *admit_exports("source", inventory),
            *volumes.export(inventory, "first"),
        ],
        "quiesced": [
            *ownership.record_managers(inventory),
            *source.gitops.pause(inventory),
            *source.gitops.check_paused(),
            *map(Check, keeps_claims(inventory)),
            *volumes.check_disks(inventory),
            *count_and_dump(app, inventory),
            Check("starts-need-no-registry"),
            *close_fence("source", inventory),
            *scale("source", inventory, up=False),
            Check("source-is-quiet"),
            Check("node-is-responsive"),
        ],
        "transferred": [*volumes.export(inventory, "last"), *snapshot_of_files(app, inventory)],
        "started": [
            *volumes.bring_disks(inventory, "target"),
            *carry_to_talos(app),
            *map(MakeNamespace, inventory.target_namespaces),
            *prepare_fence("target", inventory, closed=True),
            *([] if inventory.installed else copy_secrets(inventory)),
            *(volumes.create_missing_claims(inventory) if inventory.installed else []),
            *admit_exports("target", inventory),  # another app can have brought the policies of the namespace
            *volumes.restore(inventory),
            *([] if inventory.installed else with_state(target.gitops.create_app(inventory), inventory.operator_state)),
            *keep_values(inventory),
            *volumes.mount_claims(inventory),
            *fence_host_paths(inventory),
            *arrival.pin_images(inventory),
            *scale("target", inventory, up=False),
            *select_usb_node(app, inventory),
            *addresses.without_source(inventory),
            *carry_again(inventory.operator_state),
            *([Check("secrets-are-equal")] if inventory.generated else []),
            *open_fence("target", inventory),
            *scale("target", inventory, up=True, required_checks=volumes.has_disks(inventory), switchover=True),
            *addresses.after_start_without_source(inventory),
            *target.gitops.create_extensions(inventory),
            *([Check("database-is-complete")] if is_counted else []),
        ],
        "routed": [*ask_name_server(inventory), Check("app-answers-on-new-address" if inventory.is_public else "app-runs-on-target")],
        "protected": [
            *(target.gitops.create_backup(inventory) if inventory.backups else []),
            *resume_scalers(inventory),
            *compare_state(inventory.operator_state),
            *ownership.return_on_talos(inventory),
            *([Check("target-backup-is-real", 1800.0)] if inventory.backups else []),
            *arrival.say_where_names_lead(inventory),
        ],
        "committed": arrival.watched(inventory, _commit(inventory)),
    }


def _commit(inventory: AppInventory) -> list[Item]:
    return [
        *fence_host_paths(inventory),
        *(ownership.return_on_talos(inventory) if inventory.installed else give_to_deployer(inventory)),
        *(RemoveTemporary(*place) for place in objects_of_fence(inventory)),
        *(RemoveTemporary("NetworkPolicy", step.namespace, EXPORT_POLICY) for step in admit_exports("target", inventory)),
    ]


def back(app: App, inventory: AppInventory) -> Recipe:
    """Nothing is undone on Talos, because its machines have returned to K3s."""
    source, _ = platforms.clusters_of(inventory.platforms)
    return {
        "prepared": [
            *volumes.bring_disks(inventory, "source"),
            *undo(close_fence("source", inventory), required_checks=(*SOURCE_HAS_ENDED, *volumes.has_disks(inventory))),
            *carry_to_k3s(app),
            *arrival.carry_last_runs("source", inventory, other_has_ended=True),
            *arrival.use_local_images("source", inventory),
            *start_source(inventory),
            *([Check("source-answers")] if inventory.hosts else []),
            *ask_name_server(inventory),
            Check("source-answers-publicly" if inventory.is_public else "app-runs-on-source"),
            *arrival.restore_own_images("source", inventory),
            *undo(try_dumps(inventory)),
            *ownership.return_on_k3s(inventory),
            *undo(source.gitops.pause(inventory)),
            *ownership.return_deployers_on_k3s(inventory),
            *resume_scalers(inventory, "source"),
            *volumes.end_exports(inventory, "last"),
        ],
        "planned": [
            *volumes.end_exports(inventory, "all"),
            *undo(admit_exports("source", inventory)),
            *undo(back_up(inventory)),
            *volumes.release_source(inventory),
            *undo(prepare_fence("source", inventory, closed=False)),
            *undo([MakeBaselineNamespace(), *ask_registries(inventory)]),
        ],
    }


def at_once(method: Method) -> Method:
    """A method for apps with this strategy."""
    data = method.guarantee.data
    return replace(
        method,
        strategy=ALL_AT_ONCE,
        forward=forward,
        back=back,
        rollback_seconds=60.0,
        outage_states=OUTAGE_STATES,
        guarantee=replace(method.guarantee, writes="lost" if data == "copied" else method.guarantee.writes),
        rollback_checks=("only-k3s-runs", *SOURCE_HAS_ENDED),
        outage_task=f"task/{BEGIN.name}",
        before_target=("prepared", "quiesced", "transferred"),
        next={"prepared": "stop the app until Talos runs", "protected": "complete the move"},
        words={
            "moves": {
                "none": "The app stops on K3s. When all nodes run Talos, it starts there.",
                "copied": "The files are exported while K3s runs, and restored on Talos.",
            }.get(data, "The app stops on K3s. When all nodes run Talos, it starts there with the same data."),
            "back": {
                "none": "no data to keep",
                "copied": "K3s continues with its own files: what was written on Talos is lost",
            }.get(data, "keeps writes to volumes (same data)"),
        },
    )
