"""The order of a relocation, and of the steps that end one. `moves/rollback/relocations.py` puts a rollback together from them."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from portkey_migrate.apps.fence import BindFencePolicy
from portkey_migrate.apps.fence_policy import BINDING, POLICY
from portkey_migrate.apps.objects.temporary import LABEL
from portkey_migrate.apps.pods.placeholder_pods import name_of
from portkey_migrate.apps.workloads.placeholders import EndPlaceholder
from portkey_migrate.core.cluster.names import fence_label, fence_policy_name
from portkey_migrate.core.items import Check, Confirm, Item, Recipe
from portkey_migrate.core.model import CLUSTERS, Task
from portkey_migrate.core.model.relocation import RELOCATE, LocalVolume, Relocation
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import as_in_a_plan, listed
from portkey_migrate.data.copy.copies import FIRST, LAST, TIMED
from portkey_migrate.data.relocation.backup_caches import DropBackupCache
from portkey_migrate.data.relocation.cleanup import DropOwnVolume, RemoveFolder, RemoveOwnObject
from portkey_migrate.data.relocation.folders import (
    Age,
    ClaimFolder,
    Folder,
    MakeOwnNamespace,
    OfFolder,
    ReachOldFolder,
    RetainNewFolder,
    namespace_of,
)
from portkey_migrate.data.relocation.passes import CopyIntoFolder, EndCopyIntoFolder, between_folders
from portkey_migrate.data.relocation.placeholders import TryOnDestination
from portkey_migrate.data.relocation.restart import EndUsers, FenceClaims, KeepFenceOpen, RestartWorkload, SwitchFence, Unmark
from portkey_migrate.data.relocation.switch import BindAgain, SwitchVolume
from portkey_migrate.data.volumes.claims import CLAIM

_AGES: tuple[Age, Age] = ("old", "new")

# ---- a relocation, in either direction ----


def forward(task: Task, relocation: Relocation | None) -> Recipe:
    """Without an inventory, it has the step that names all calls, for `migrate roles`."""
    if relocation is None:
        return {"done": [MakeOwnNamespace(task.destination.side, "")] if task.destination else []}
    if not relocation.volumes:
        return {"done": []}
    return {
        "done": [
            *preparation(relocation),
            *_copies(CopyIntoFolder, relocation, TIMED),
            Check("relocation-fits-the-limit"),
            _question(task, relocation),
            *_last_checks(),  # the operator may answer much later
            *downtime(relocation),
            *(KeepFenceOpen(relocation.side, namespace, relocation.own_name) for namespace in relocation.namespaces),
            *after_the_start(relocation),
            *end_copies(relocation),
        ]
    }


def way_back(relocation: Relocation, earlier: Sequence[Relocation], *, is_down: bool) -> list[Item]:
    """The same for a rollback, whose question comes first. `earlier`: the relocations that it ends, whose fences can be closed."""
    timing = [] if is_down else [*_copies(CopyIntoFolder, relocation, TIMED), *_last_checks(has_pods=bool(relocation.copied))]
    return [*preparation(relocation), *timing, *downtime(relocation, remove_fences(earlier)), *after_the_start(relocation)]


def preparation(relocation: Relocation) -> list[Item]:
    return [
        *_placeholders(relocation),
        *_namespaces(relocation),
        *_fence(relocation),
        *_for_each(ReachOldFolder, relocation.volumes, "old"),
        *_for_each(ClaimFolder, relocation.volumes, "old"),
        *_for_each(ClaimFolder, relocation.copied, "new"),
        *_copies(CopyIntoFolder, relocation, FIRST),
        *_for_each(RetainNewFolder, relocation.copied, "new"),
    ]


def _last_checks(*, has_pods: bool = True) -> list[Item]:
    """`has_pods`: a rollback without a copy may be all that is left of them, and no limit refuses it."""
    of_pods = [Check("restarted-pods-lose-no-data"), Check("relocation-fits-the-limit")] if has_pods else []
    return [Check("volumes-can-change-machines"), *of_pods, Check("pages-are-noted")]


def downtime(relocation: Relocation, behind_the_fence: Sequence[Item] = ()) -> list[Item]:
    return [
        *switch_fence(relocation, on=True),
        *behind_the_fence,
        *(EndUsers(namespace) for namespace in relocation.namespaces),
        *_copies(CopyIntoFolder, relocation, LAST),
        Check("claims-have-no-users"),
        *switch_volumes(relocation.volumes, "new"),
        *switch_fence(relocation, on=False),
        *start(relocation),
    ]


def switch_volumes(volumes: Sequence[LocalVolume], into: Age) -> list[Step]:
    return [*_for_each(SwitchVolume, volumes, into), *_for_each(BindAgain, volumes, into)]


def switch_fence(relocation: Relocation, *, on: bool) -> list[SwitchFence]:
    return [SwitchFence(relocation.side, namespace, on, own_name=relocation.own_name) for namespace in relocation.namespaces]


def start(relocation: Relocation, *, waits: bool = True) -> list[Item]:
    return [*(RestartWorkload(ref.kind, ref.namespace, ref.name, waits) for ref in relocation.workload_refs), Check("pages-answer-again")]


def after_the_start(relocation: Relocation) -> list[Step]:
    return [
        *(Unmark(CLAIM, volume.namespace, volume.claim) for volume in relocation.volumes),
        *(Unmark(ref.kind, ref.namespace, ref.name) for ref in relocation.workload_refs),
        *(DropBackupCache(cache.namespace, cache.source, cache.claim) for cache in relocation.backup_caches),
    ]


def end_copies(relocation: Relocation) -> list[Step]:
    return _copies(EndCopyIntoFolder, relocation, LAST)


def _question(task: Task, relocation: Relocation) -> Confirm:
    destination = relocation.destination
    origins = listed(relocation.origins)
    return Confirm(
        f"{destination.app} stops on {origins} and starts on {destination.machine}, both on {CLUSTERS[destination.side]}. "
        f"It takes its volumes along: {listed([volume.claim for volume in relocation.volumes])}. "
        f"Expected downtime: {{down}}, limit {as_in_a_plan(task.outage)}. "
        "Connections do not wait, so requests fail meanwhile. "
        "If it does not start there, it is rolled back automatically, and stays down while all files are copied back. "
        f"To go back later: `migrate rollback task {task.name}`, which keeps all writes. "
        f"The old files stay on {origins} until its disk is erased, or until `migrate finish`. Continue?"
    )


def _trials(relocation: Relocation) -> Iterator[TryOnDestination]:
    for ref in relocation.workload_refs:
        yield from (TryOnDestination(relocation.side, FIRST, ref.kind, ref.namespace, ref.name, n) for n in range(len(relocation.machines)))


def _placeholders(relocation: Relocation) -> Iterator[Step]:
    for trial in _trials(relocation):
        yield trial
        yield EndPlaceholder(trial.side, trial.turn, trial.workload, trial.namespace, trial.member, trial.replica)


def _namespaces(relocation: Relocation) -> list[MakeOwnNamespace]:
    return [MakeOwnNamespace(relocation.side, namespace_of(relocation, age)) for age in _AGES]


def _fence(relocation: Relocation) -> list[Step]:
    """A missing label closes a fence, so the labels come first."""
    steps: list[Step] = [*switch_fence(relocation, on=False)]
    for namespace in relocation.namespaces:
        steps += (step(relocation.side, namespace, relocation.own_name) for step in (FenceClaims, BindFencePolicy))
    return steps


def _for_each(step: type[OfFolder], volumes: Sequence[LocalVolume], age: Age) -> list[Step]:
    return [step(volume.namespace, volume.claim, age) for volume in volumes]


def _copies(step: type[CopyIntoFolder | EndCopyIntoFolder], relocation: Relocation, name: str) -> list[Step]:
    return [between_folders(step, Folder(relocation, volume, "new"), name) for volume in relocation.copied]


# ---- the end of relocations ----


def remove_fences(relocations: Sequence[Relocation]) -> list[Step]:
    """A binding without its label would close the fence, so the label goes last."""
    steps: list[Step] = []
    for relocation in relocations:
        side = relocation.side
        for switch in switch_fence(relocation, on=False):
            name = fence_policy_name(relocation.own_name, switch.namespace)
            steps += [
                RemoveOwnObject(BINDING, "", name, side, BindFencePolicy(side, switch.namespace, relocation.own_name).name),
                RemoveOwnObject(POLICY, "", name, side, FenceClaims(side, switch.namespace, relocation.own_name).name),
                RemoveOwnObject(LABEL, switch.namespace, fence_label(relocation.own_name), side, switch.name),
            ]
    return steps


def remove_helpers(relocations: Sequence[Relocation]) -> list[Step]:
    """The Pods of the copy end with their namespaces."""
    placeholders: list[Step] = []
    namespaces: list[Step] = []
    for relocation in relocations:
        for trial in _trials(relocation):
            name = name_of(trial.workload, trial.member, trial.replica)
            placeholders.append(RemoveOwnObject("Pod", trial.namespace, name, trial.side, trial.name))
        namespaces += (RemoveOwnObject("Namespace", "", made.namespace, made.side, made.name) for made in _namespaces(relocation))
    return [*dict.fromkeys(placeholders), *namespaces]


def remove_folders(relocations: Sequence[Relocation], kept: Mapping[tuple[str, Age], str]) -> list[Step]:
    """`kept`: what the directories have that stay, by the `own_name` of their relocation and their age.

    Of two volumes for one directory, the one remains that its first relocation has made.
    """
    drops: list[Step] = []
    removals: list[Step] = []
    for relocation in reversed(relocations):
        for age in _AGES:
            for volume in relocation.volumes if age == "old" else relocation.copied:
                folder = Folder(relocation, volume, age)
                made_by = ReachOldFolder(volume.namespace, volume.claim, age).name if age == "old" else ""
                drops.append(replace(DropOwnVolume.of(folder), made_by=made_by))
                removals.append(replace(RemoveFolder.of(folder), keeps=kept.get((relocation.own_name, age), "")))
    return [*drops, *removals]


RELOCATION_TASK = Method(
    RELOCATE,
    forward,
    nothing_to_undo,  # its rollback depends on where the volumes are by then
    rollback_seconds=90.0,
    outage_states=("done",),
    words={
        "moves": "The files are copied to new directories on the other node: first while the app runs, then the changes after it has stopped.",
        "back": "copies the files into new directories on the old node, and keeps the old ones",
    },
    kind="task",
    rollback_checks=("volumes-can-return",),
)
