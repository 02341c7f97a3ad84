"""Judges the other accesses to a folder that a move copies. After the copy, they and the app would no longer see each other's changes.

What another one writes would never reach the app, and a rollback would replace it. So that is refused for each plan. One that only reads, is
stopped, or is left behind without its folder, is a known loss.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import judged, report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import App, AppInventory, Plan, Volume
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, block, warn
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.core.text import listed
from portkey_migrate.data.volumes.linked_folders import linked_to
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.reading import read_assignment, refuse
from portkey_migrate.inspection.nodes.machine_data import CLAIMS, HOST_PATHS
from portkey_migrate.inspection.storage.folder_access import Access, FolderAccesses, places_on

_LOSS = "separate-copies"
FOR_SEVERAL_NAMESPACES = "on K3s, bring its users into one namespace and one app, or put the files on a file server outside K3s"
_MANUAL = "docs/reference/volumes.md#volumes-that-share-a-directory"


def folder_access(folder: str, nodes: Collection[str], namespace: str, members: Collection[str]) -> Access:
    """The access of an app to a `hostPath`."""
    return Access(HOST_PATHS, folder, namespace, places_on(nodes, folder), tuple(sorted(members)))


@dataclass
class Separation:
    """The copy of one volume of an app, and the others that reach its files."""

    app: App
    members: Collection[str]  # as in `Access.users`
    own: Access
    others: Sequence[Access]
    plan: Plan | None = None
    assignment: Assignment | None = None
    is_outside: bool = False  # it is a share that Talos could mount again

    def refuse(self) -> None:
        """Raises `Blocked` unless the plan may go on with a warning."""
        if refusal := self._refusal():
            refuse(self.app, refusal.message, refusal.fixes)
        if self.plan is not None and (readers := self._losing()):
            findings = [Finding(f"app/{self.app.name}", _LOSS, name) for name in _objects(readers)]
            result = judged(self.plan, findings, block(self._sentence(readers), self._fixes(readers)))
            if not result.passes:
                refuse(self.app, result.message, result.fixes)

    def results(self, context: Context) -> Iterator[CheckResult]:
        if refusal := self._refusal():
            yield refusal
        elif readers := self._losing():
            yield report(context, _LOSS, _objects(readers), self._sentence(readers), self._fixes(readers))
        if writers := [other.what for other in self._users() if other.writes and self._is_given_up(other)]:
            yield warn(f"the copy of {self._subject} lacks what is written later to {listed(writers)}, which the plan leaves behind")

    def results_for_links(self) -> Iterator[CheckResult]:
        """If the others reach its files only through symbolic links. Then even two folders of one app would not become one claim."""
        users = (other for other in self.others if other.users and not is_agent_above(other, self.own) and not self._is_platform(other))
        if linked := [other for other in users if not self._is_left_behind(other)]:
            fix = "on K3s, let them mount one PVC, or the hostPath that the link points to. `migrate preflight` then shows what else they need"
            yield block(f"through a symbolic link, {self._sentence(linked)}", fix, cluster="source")

    # ---- who counts ----

    def _users(self) -> list[Access]:
        """A claim that nothing mounts counts only if an app would copy it."""
        others = (other for other in self.others if other.users or self._apps_of(_claim(other)))
        return [other for other in others if not self._is_same_claim(other) and not is_agent_above(other, self.own)]

    def _separated(self) -> list[Access]:
        return [other for other in self._users() if not self._is_left_behind(other) and not self._is_stated(other)]

    def _losing(self) -> list[Access]:
        """A workload that is left behind goes on writing to files that nobody copies any more."""
        writers = (other for other in self._users() if other.writes and self._is_left_behind(other) and not self._is_given_up(other))
        return [*self._separated(), *writers]

    def _refusal(self) -> CheckResult | None:
        separated = self._separated()
        if any(_are_alike(self.own, other) or (other.writes and not self._is_platform(other)) for other in separated):
            return block(self._sentence(separated), self._fixes(separated), cluster="source")
        return None

    def _is_same_claim(self, other: Access) -> bool:
        """The folders of one app that lie in each other become one claim."""
        return self.own.key == other.key == HOST_PATHS and other.users[0] in self.members

    def _is_stated(self, other: Access) -> bool:
        """`copy` for a claim that is copied in any case asks for separate copies. For a share outside K3s, both claims need it."""
        if self.own.key != CLAIMS or not _are_alike(self.own, other) or not _states_copy(self.app, self.own):
            return False
        apps = [self.app, *(self.plan.apps.values() if self.plan is not None else ())]
        return not self.is_outside or any(_states_copy(app, other) for app in apps)

    def _is_left_behind(self, other: Access) -> bool:
        return self._is_given_up(other) or (other.key != CLAIMS and self._category(_key(other.users[0])) == "left-behind")

    def _is_given_up(self, other: Access) -> bool:
        """Whether the plan names the data itself, and not only a workload that mounts it."""
        if self.plan is None or self.assignment is None:
            return False
        if other.name.rstrip("/") in (name.rstrip("/") for name in self.plan.leave_behind.get(other.key, ())):
            return True
        key = _claim(other) if other.key == CLAIMS else _key(other.users[0])
        apps = (self.plan.apps[name] for name in self._apps_of(key) if name in self.plan.apps)
        given_up = {name.rstrip("/") for app in apps for name in app.leave_behind}
        return other.name in given_up or (other.key == CLAIMS and self._category(key) == "left-behind")

    def _is_platform(self, other: Access) -> bool:
        """Such programs mount more than they use, and get no copy."""
        return all(self._category(_key(user)) == "platform" for user in other.users)

    def _category(self, key: ObjectKey) -> str:
        if self.assignment is None or key not in self.assignment.places:
            return ""
        return self.assignment.places[self.assignment.index.top(key)].assignment

    def _apps_of(self, key: ObjectKey) -> Sequence[str]:
        return self.assignment.places[key].apps if self.assignment is not None and key in self.assignment.places else ()

    # ---- what the operator reads ----

    @property
    def _subject(self) -> str:
        return self.own.what if self.own.key == CLAIMS else f"the directory {self.own.name} of its K3s node"

    def _sentence(self, others: Sequence[Access]) -> str:
        return f"{self._subject} has the same files as {listed([other.what for other in others])}, and a copy would separate them"

    def _fixes(self, others: Sequence[Access]) -> list[Fix]:
        own = self.own
        if all(map(self._is_left_behind, others)):
            names = {other.key: sorted({one.name for one in others if one.key == other.key}) for other in others}
            return [FileEdit("if you need nothing that is written there later, add to phases/migration.yaml:"), *lines_to_leave(self.plan, names)]
        if self.is_outside:
            return [FileEdit(f"let both clusters mount the share: remove {own.name} from `volumes` in phases/apps.yaml")]
        if unused := [str(_claim(access)) for access in (own, *others) if not access.users]:
            return [FileEdit("leave out the PVC that nothing mounts", f"phases/apps.yaml: leave-behind: [{', '.join(unused)}]")]
        mounts = [other for other in others if other.key == HOST_PATHS]
        without_jobs = self._without_jobs([own] if own.key == HOST_PATHS else mounts)
        fixes = [*without_jobs, Fix(("or " if without_jobs else "") + way_to_one_copy(own, others, self.members))]
        has_only_mounts = own.key == HOST_PATHS and len(mounts) == len(others)
        if not has_only_mounts:
            fixes.append(Fix("or put the files on a file server outside K3s"))
        if any(len(other.places) > 1 and not other.share for other in others):
            fixes.append(Fix("or, if they are on different nodes, give each workload a node selector for its own node"))
        if has_only_mounts:
            fixes.append(Fix("or, only if it is on a data disk with ext4 or xfs", f"volumes: {{{yaml_writer.value(own.name)}: disk}}"))
        elif own.key == HOST_PATHS:
            fixes.append(_leave_behind(self.app.name, own.name))
        elif all(_are_alike(own, other) for other in others):
            fixes.append(FileEdit("or, for a separate copy", f"phases/apps.yaml: volumes: {{{yaml_writer.value(own.name)}: copy}}"))
        else:
            for other in mounts:
                fixes += (_leave_behind(app, other.name) for app in self._apps_of(_key(other.users[0])))
        return list(dict.fromkeys(fixes))

    def _without_jobs(self, mounts: Sequence[Access]) -> list[Fix]:
        """CronJobs that mount the folder of a volume usually save it. The lines cover all such jobs of the home, so that one edit is enough."""
        every = FolderAccesses(self.assignment.index).of_jobs_into_volumes() if self.assignment is not None else []
        jobs = sorted({mount.users[0] for mount in every})
        if not mounts or any(mount.users[0] not in jobs for mount in mounts):
            return []
        names = {"objects": [str(_key(job)) for job in jobs], "host-paths": sorted({mount.name for mount in every})}
        without = FileEdit("leave the CronJobs that mount it behind on K3s, and set up new ones on Talos. Add to phases/migration.yaml:")
        return [without, *lines_to_leave(self.plan, names), Fix("then", "migrate init --replan")]


def way_to_one_copy(own: Access, others: Sequence[Access], members: Collection[str]) -> str:
    """What the owner has to do so that one claim serves all users of a folder; "" if nothing."""
    group = [own, *others]
    strangers = sorted({user for other in others for user in other.users}.difference(members))
    has_several_namespaces = len({access.namespace for access in group}) > 1
    one_app = f"in phases/apps.yaml, combine it and {listed(strangers)} into one app with `select`" if strangers else ""
    if all(access.key == HOST_PATHS for access in group):
        return FOR_SEVERAL_NAMESPACES if has_several_namespaces else one_app and f"{one_app} ({_MANUAL})"
    outer = max(group, key=lambda access: (sum(map(access.contains, group)), access.key == CLAIMS, access.key == HOST_PATHS))
    mount = {CLAIMS: outer.what, HOST_PATHS: f"the hostPath {outer.name}"}.get(outer.key, f"one PVC for {outer.name}")
    first = f"bring its users into namespace {outer.namespace}, and " if has_several_namespaces else ""
    steps = [f"on K3s, {first}let all of them mount only {mount}, with a subPath for a directory in it", one_app]
    steps += ["delete the other apps from that file and from their phases, and leave their old PVCs behind"] if one_app else []
    return f"{'. Then, '.join(filter(None, steps))} ({_MANUAL})"


def is_agent_above(other: Access, own: Access) -> bool:
    """Whether a DaemonSet only reads a folder above, as one does that measures disks or collects logs."""
    return other.key == HOST_PATHS and other.users[0].startswith("DaemonSet ") and not other.writes and not own.contains(other)


def other_accesses(context: Context, inventory: AppInventory) -> Iterator[CheckResult]:
    """The verdicts for the copied volumes of an app, from K3s as it is now."""
    if context.app is None or not inventory.copied:
        return
    members = {f"{member.kind} {member.namespace}/{member.name}" for member in inventory.members}
    accesses = FolderAccesses(context)
    for volume in inventory.copied:
        own = _access_of(volume, members, accesses, context)
        # `folder_users.py` judges the other `hostPath` mounts of a `hostPath`.
        if others := [other for other in accesses.beside(own) if not own.key == other.key == HOST_PATHS]:
            is_outside = accesses.is_outside(own)
            yield from Separation(context.app, members, own, others, context.plan, read_assignment(context), is_outside).results(context)
        if linked := linked_to(context, own, accesses):
            yield from Separation(context.app, members, own, linked, context.plan, read_assignment(context)).results_for_links()


def _access_of(volume: Volume, members: Collection[str], accesses: FolderAccesses, context: Context) -> Access:
    if volume.folder:
        return folder_access(volume.folder, [volume.node], volume.namespace, members)._replace(volume=volume.volume)
    bound = (found for found in context.list("source", "PersistentVolume") if found["metadata"]["name"] == volume.volume)
    return accesses.of_volume(next(bound, {}))


def _are_alike(own: Access, other: Access) -> bool:
    """Whether both are `hostPath` mounts, local claims or claims on a share. The plan can join or separate these, so even a reader is refused."""
    return own.key == other.key and bool(own.share) == bool(other.share)


def _leave_behind(app: str, folder: str) -> Fix:
    advice = f"or, if app {app} needs only an empty directory on Talos, remove it from its `volumes` and add"
    return FileEdit(advice, yaml_writer.entry("leave-behind", [folder]))


def _states_copy(app: App, claim: Access) -> bool:
    return claim.name in app.volumes and app.volumes[claim.name].way == COPY


def _objects(others: Sequence[Access]) -> list[str]:
    return list(dict.fromkeys(other.name if other.key == CLAIMS else other.users[0].partition(" ")[2] for other in others))


def _key(user: str) -> ObjectKey:
    return ObjectKey.parse(user.replace(" ", "/", 1))


def _claim(access: Access) -> ObjectKey:
    return ObjectKey.parse(f"PersistentVolumeClaim/{access.name}")
