"""The items with which an app arrives as it ran: with its images and its scheduled runs."""

from collections.abc import Sequence
from dataclasses import astuple, replace

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.gitops.pins.digest_fence import fence_digests
from portkey_migrate.apps.gitops.pins.restart import DeleteFailedPod, PinImagesBack, RestoreStrategy, UnpinImages
from portkey_migrate.apps.gitops.pins.tags import resolve_tags
from portkey_migrate.apps.workloads.admission import starting_members
from portkey_migrate.apps.workloads.cron_jobs import CarryLastRun
from portkey_migrate.apps.workloads.images import PinImages, PinImagesAgain
from portkey_migrate.apps.workloads.local_starts import RestoreOwnImages, UseLocalImages
from portkey_migrate.apps.workloads.placeholders import EndPlaceholder, MakePlaceholder, PullImages
from portkey_migrate.apps.workloads.scaling import scale
from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.cluster.workloads import BUILT_IN, OWNERS, is_off
from portkey_migrate.core.items import Check, Confirm, Item, undo
from portkey_migrate.core.model import AppInventory, Member, Side
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.workloads.images import has_data

_MOST_PLACEHOLDERS = 10  # of one workload


def try_pods(inventory: AppInventory, turn: str, meanwhile: Sequence[Item] = ()) -> list[Item]:
    """`turn`: `first` in the preparation, and `again` before the downtime, because other apps can have filled Talos since.

    `meanwhile`: the items that run while the placeholders start.
    """
    made, ended = (_placeholders(step, "target", turn, inventory) for step in (MakePlaceholder, EndPlaceholder))
    return [*made, *meanwhile, *([Check("target-can-run-the-pods")] if made else []), *ended]


def remove_placeholders(inventory: AppInventory, turn: str) -> list[Item]:
    """Undoes `try_pods`, which can have ended before it deleted them."""
    return undo(_placeholders(MakePlaceholder, "target", turn, inventory))


def pull_on_source(inventory: AppInventory) -> list[Item]:
    """Before the downtime of a rollback."""
    made, ended = (_placeholders(step, "source", "again", inventory) for step in (PullImages, EndPlaceholder))
    return [*choose_images_to_pull(inventory), *made, *ended]


def choose_images_to_pull(inventory: AppInventory) -> list[Item]:
    return [replace(step, before="pull", follows="") for step in use_local_images("source", inventory)]


def use_local_images(side: Side, inventory: AppInventory) -> list[UseLocalImages]:
    """Before a start in a downtime, which waits for no Pod of a CronJob. `restore_own_images` follows when users are served again."""
    steps = []
    for member in starting_members(inventory):
        if member.kind in OWNERS:
            stop = scale(side, _only(inventory, [member]), up=False)[0]
            steps.append(UseLocalImages(side, member.kind, member.namespace, member.name, stop.name if side == "source" else ""))
    return steps


def restore_own_images(side: Side, inventory: AppInventory) -> list[Item]:
    """Before GitOps resumes, which would restart the app for each difference."""
    steps = use_local_images(side, inventory)
    return [RestoreOwnImages(side, step.workload, step.namespace, step.member, step.follows or step.name) for step in steps]


def _placeholders(step: type[MakePlaceholder | EndPlaceholder], side: Side, turn: str, inventory: AppInventory) -> list[Item]:
    """One step for each replica. A CronJob has one, and so has a DaemonSet, whose number of Pods follows the nodes."""
    return [
        step(side, turn, member.kind, member.namespace, member.name, replica)
        for member in starting_members(inventory)
        for replica in range(1 if member.kind in ("CronJob", "DaemonSet") else min(member.replicas, _MOST_PLACEHOLDERS))
    ]


def pin_images(inventory: AppInventory) -> list[Item]:
    return [PinImages(member.kind, member.namespace, member.name) for member in _synced_with_tags(inventory)]


def pin_images_again(inventory: AppInventory) -> list[Item]:
    """Before the downtime. A rollback can follow a commit, and the digest of a CronJob is known only after its first run."""
    steps = pin_images(inventory)
    for member in inventory.members:
        place = member.kind, member.namespace, member.name
        if member.kind in BUILT_IN and "/".join(place) in inventory.objects:
            step = PinImages if inventory.deployed_by or member.kind == "CronJob" else PinImagesAgain
            steps.append(step(*place))
    return steps


def compare_images(inventory: AppInventory) -> list[Item]:
    """The images of another operator's Pods are in its object, which is copied as it is. Without data, no operator's Pods are pinned."""
    has_images = any(not member.stopped for member in inventory.members)
    is_pinned = has_data(inventory) or all(member.kind in BUILT_IN for member in inventory.members)
    return [Check("images-are-equal")] if has_images and is_pinned and not inventory.installed else []


def watched(inventory: AppInventory, commit: Sequence[Item], *, stops: bool = True) -> list[Item]:
    """The items of a commit. If GitOps takes the app over, it gets its tags first, and is looked at before and afterwards.

    `stops`: the app must never run twice, so its old Pod ends first.
    """
    _, target = platforms.clusters_of(inventory.platforms)
    if inventory.installed or not inventory.members or not target.gitops.resume(inventory):
        return [*commit]
    members = _pinned_until_commit(inventory)
    before = [Check("restart-deletes-no-data"), _announce_restart(members, target.gitops.name), *_look_at_tags(members)]
    restart = [*before, *_restart(members, recreates=stops), *_fence_digests(inventory)] if members else []
    # Only an Application that Argo CD can render shows which workloads differ from Git.
    renders = [Check("target-gitops-is-paused")] if members and target.gitops.name == ARGOCD else []
    return [Check("app-works-before-the-commit"), *renders, *restart, *commit, Check("app-works-with-gitops")]


def _announce_restart(members: Sequence[Member], engine: str) -> Confirm:
    return Confirm(
        f"{'Argo CD' if engine == ARGOCD else 'Flux'} takes over {listed([f'{member.kind} {member.name}' for member in members])}. "
        "Where Git names an image by a tag, the Pods restart once with that tag, if it still points to the image that runs. "
        "If they do not answer as before, they get the pinned digest back. "
        "A change in Git since the move then restarts them as it would have on K3s. Continue?"
    )


def remove_placeholders_of_commit(inventory: AppInventory) -> list[Item]:
    """For a rollback after a commit, also one that was interrupted."""
    return undo([*resolve_tags(_pinned_until_commit(inventory)), *_fence_digests(inventory)])


def _fence_digests(inventory: AppInventory) -> list[Step]:
    """Argo CD shows what it would apply, and Flux does not."""
    _, target = platforms.clusters_of(inventory.platforms)
    return fence_digests(inventory, _pinned_until_commit(inventory)) if target.gitops.name == FLUX else []


def _look_at_tags(members: Sequence[Member]) -> list[Item]:
    steps = resolve_tags(members)
    return [*steps, *(EndPlaceholder(*astuple(step)) for step in steps), Check("tags-have-not-moved")]


def _restart(members: Sequence[Member], *, recreates: bool) -> list[Item]:
    """A StatefulSet ends a Pod before it starts the next one. A Deployment does so only with the strategy Recreate."""
    places = [(member.kind, member.namespace, member.name) for member in members]
    return [
        *(UnpinImages(*place, recreates=recreates and place[0] == "Deployment", is_watched=True) for place in places),
        Check("new-pods-answer-as-before"),
        *(PinImagesBack(*place) for place in places),
        *(DeleteFailedPod(*place) for place in places if place[0] == "StatefulSet"),
        *(RestoreStrategy(*place) for place in places),
        Check("restart-has-worked"),
    ]


def _pinned_until_commit(inventory: AppInventory) -> list[Member]:
    _, target = platforms.clusters_of(inventory.platforms)
    if target.gitops.name == FLUX and inventory.deployed_by:
        return [member for member in inventory.members if member.tagged_images]
    return _synced_with_tags(inventory)


def carry_last_runs(side: Side, inventory: AppInventory, *, other_has_ended: bool = False) -> list[Item]:
    """After the CronJobs were suspended on the other side, and before they start on this one."""
    return [
        CarryLastRun(side, member.namespace, member.name, scale("target", _only(inventory, [member]), up=True)[0].name, other_has_ended)
        for member in inventory.members
        if member.kind == "CronJob" and not is_off(member)
    ]


def split_off_cron_jobs(inventory: AppInventory) -> tuple[AppInventory, AppInventory]:
    """The app without its CronJobs, and with only them."""
    cron_jobs = [member for member in inventory.members if member.kind == "CronJob"]
    return _only(inventory, [member for member in inventory.members if member not in cron_jobs]), _only(inventory, cron_jobs)


def _only(inventory: AppInventory, members: Sequence[Member]) -> AppInventory:
    return replace(inventory, members=tuple(members))


def _synced_with_tags(inventory: AppInventory) -> list[Member]:
    """A workload that `migrate` copies has its digests from the start."""
    _, target = platforms.clusters_of(inventory.platforms)
    members = inventory.members if target.gitops.name == ARGOCD and inventory.applications else ()
    return [member for member in members if member.tagged_images and f"{member.kind}/{member.namespace}/{member.name}" not in inventory.objects]


def say_where_names_lead(inventory: AppInventory) -> list[Item]:
    """After a move or a rollback, when users are served again."""
    return [Check("names-lead-to-the-app")] if inventory.hosts else []
