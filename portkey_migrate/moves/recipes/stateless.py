"""Method `stateless`, for an app without data: it runs on both clusters while traffic is switched over, so there is no downtime.

Its CronJobs are handed over last, in both directions, and are never active on both clusters.
"""

from portkey_migrate.apps.fence import open_fence, release_fence
from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.operator_state import compare_state
from portkey_migrate.apps.workloads.scalers import resume_scalers
from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.core.items import Check, Confirm, Item, Recipe, undo
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.core.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.moves.recipes import arrival, ownership
from portkey_migrate.moves.recipes.stop_and_start import pause_target_again, prepare, remove
from portkey_migrate.traffic import callers
from portkey_migrate.traffic.addresses import steps as addresses
from portkey_migrate.traffic.name_servers import ask_name_server
from portkey_migrate.traffic.recipe import Traffic


def forward(app: App, inventory: AppInventory) -> Recipe:
    source, target = platforms.clusters_of(inventory.platforms)
    (serving, cron_jobs), traffic = arrival.split_off_cron_jobs(inventory), Traffic(inventory)
    return {
        "prepared": prepare(app, inventory, stops=False),
        "started": [
            Check("both-sides-are-recorded"),
            *ownership.record_managers(inventory),
            *arrival.pin_images_again(inventory),
            *open_fence("target", inventory),
            *traffic.make_room("target"),
            *scale("target", serving, up=True),
            *traffic.beside_target(),
            *target.gitops.create_extensions(inventory),
            *ask_name_server(inventory, before_addresses_move=True),
            *([Check("app-answers-on-target")] if inventory.hosts else []),
        ],
        "routed": [
            *source.gitops.pause(inventory),
            *platforms.check_paused(source, target),
            *([confirm_switchover(app)] if inventory.members or inventory.open_ports else []),  # otherwise each cluster goes on serving its own users
            Check("starts-need-no-registry"),
            Check("objects-are-as-prepared"),
            Check("no-data-ends-with-a-pod"),
            *traffic.hand_over(),
            *addresses.to_target(inventory),
            *ask_name_server(inventory),
            Check("app-answers-publicly" if inventory.is_public else "app-runs-on-target"),
        ],
        "protected": [
            *traffic.around_stop("source", scale("source", inventory, up=False)),
            # Until now, the Pods on K3s may have given the answers.
            *([Check("app-answers-publicly")] if inventory.relays and inventory.is_public else []),
            *arrival.carry_last_runs("target", inventory),
            *scale("target", cron_jobs, up=True),
            *callers.after_move(inventory),
            *resume_scalers(inventory),
            *compare_state(inventory.operator_state),
            *ownership.return_on_talos(inventory),
            *arrival.say_where_names_lead(inventory),
        ],
        "committed": commit(inventory),
    }


def confirm_switchover(app: App) -> Confirm:
    return Confirm(
        f"The users of {app.name} are switched over to Talos. No downtime is expected, even for a rollback. "
        f"To go back later: `migrate rollback app {app.name}`. Continue?"
    )


def commit(inventory: AppInventory) -> list[Item]:
    _, target = platforms.clusters_of(inventory.platforms)
    items = [
        *release_fence(inventory),
        *ownership.return_on_talos(inventory, at_commit=True),
        *target.gitops.resume(inventory),
        *ownership.return_deployers_on_talos(inventory),
        *callers.commit(inventory),
    ]
    return arrival.watched(inventory, items, stops=False)


def back(app: App, inventory: AppInventory) -> Recipe:
    source, target = platforms.clusters_of(inventory.platforms)
    (serving, cron_jobs), traffic = arrival.split_off_cron_jobs(inventory), Traffic(inventory)
    return {
        "prepared": [
            *pause_target_again(inventory),
            *undo(resume_scalers(inventory)),
            *undo(release_fence(inventory)),
            *callers.before_rollback(inventory),
            *arrival.use_local_images("source", inventory),
            *traffic.make_room("source"),
            *undo(scale("source", serving, up=False)),
            *traffic.beside_source(),
            *([Check("source-answers")] if inventory.hosts else []),
            *traffic.hand_back(),
            *addresses.to_source(inventory),
            *ask_name_server(inventory),
            Check("source-answers-publicly" if inventory.is_public else "app-runs-on-source"),
            *arrival.restore_own_images("source", inventory),
            *undo(target.gitops.create_extensions(inventory)),
            *undo(open_fence("target", inventory)),
            *traffic.around_stop("target", undo(scale("target", inventory, up=True))),
            *arrival.carry_last_runs("source", inventory),
            *undo(scale("source", cron_jobs, up=False)),
            *ownership.return_on_k3s(inventory),
            *undo(source.gitops.pause(inventory)),
            *ownership.return_deployers_on_k3s(inventory),
            *resume_scalers(inventory, "source"),
            *arrival.remove_placeholders_of_commit(inventory),
            *arrival.say_where_names_lead(inventory),
        ],
        "planned": remove(inventory, stops=False),
    }


STATELESS = Method(
    name="stateless",
    forward=forward,
    back=back,
    guarantee=Guarantee(data="none", writes="none"),
    next=APP_NEXT,
    words={
        "moves": "The app has no data. It runs on both clusters while traffic is switched over.",
        "back": "no data to keep, no downtime",
    },
)
