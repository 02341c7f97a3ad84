"""Proves on K3s that the inner folders of a copied folder are plain parts of it.

A `hostPath` follows a symbolic link, and a copy does not. A file that the app renames or links on Talos, where all is one file system, could not be
renamed or linked between two of them in a rollback.
"""

import hashlib
from collections.abc import Iterator
from pathlib import PurePosixPath

from portkey_migrate.apps.pods.helper_pods import DEADLINE, failure_of_pod, node_of_app, placed
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, OF_A_HELPER, helper_image
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Volume, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Step, inventory_of
from portkey_migrate.core.titles import Title
from portkey_migrate.data.copy.copy_pods import running
from portkey_migrate.inspection.workloads.pod_problems import why_it_waits

_FIRST_STATUS = 10  # each path has two exit statuses: for a link, and for a mount
_PROGRAM = f"""import os, sys
mounts = [line.split()[4].replace(r"\\040", " ") for line in open("/proc/self/mountinfo", errors="replace")]
for number, name in enumerate(sys.argv[1:]):
    path = "/volume/" + name
    is_mount = os.path.ismount(path) or path in mounts
    if is_mount or os.path.islink(path):
        sys.exit(min({_FIRST_STATUS} + 2 * number + is_mount, 255))
"""


class LookForLinks(Step):
    """Runs a Pod that fails if a symbolic link or a mount leads to an inner folder."""

    kind = "look-for-links"
    name_format = "{kind}:source/{namespace}/{claim}"
    title = Title("Check its directories on K3s")
    verbs = ("get", "create", "delete")
    timeout = 300.0  # the node may have to pull the image
    namespace: str
    claim: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", "Pod", self.namespace, f"pm-links-{hashlib.sha256(self.claim.encode()).hexdigest()[:10]}")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        command = ["python3", "-c", _PROGRAM, *_paths(self._volume(context))]
        spec = running("links", self.claim, helper_image(context, COPY_IMAGE), command)
        (container,) = spec["containers"]
        container["resources"] = OF_A_HELPER
        container["volumeMounts"][0]["readOnly"] = True
        return placed({**spec, "activeDeadlineSeconds": DEADLINE}, node_of_app(context, "source", self.namespace, self.claim))

    def verify(self, change: Change, context: Context) -> CheckResult:
        pod = context.get(change.ref).object
        if change.after is None or pod is None:
            return super().verify(change, context)
        volume = self._volume(context)
        if value_at(pod, "status.phase") == "Succeeded":
            return ok(f"{volume.folder} contains its subdirectories")
        refusals = dict(enumerate(_refusals(volume), _FIRST_STATUS))
        for status in value_at(pod, "status.containerStatuses") or ():
            if refusal := refusals.get(value_at(status, "state.terminated.exitCode")):
                return refusal
        if failure := failure_of_pod(pod).text:
            return block(f"the Pod that looks into {volume.folder} {failure}")
        return not_yet(why_it_waits(context.systems["source"], change.ref), Ref("source", "Pod", self.namespace, ""), "Pods to terminate")

    def _volume(self, context: Context) -> Volume:
        return next(volume for volume in inventory_of(context).folders if (volume.namespace, volume.claim) == (self.namespace, self.claim))


class EndLookForLinks(Step):
    """Deletes that Pod."""

    kind = "end-look-for-links"
    name_format = LookForLinks.name_format
    title = Title("Check its directories on K3s")
    verbs = ("get", "delete")
    on_rollback = OnRollback.NOTHING
    namespace: str
    claim: str

    def ref(self, context: Context) -> Ref:
        return LookForLinks(self.namespace, self.claim).ref(context)

    def desired(self, observed: Observation, context: Context) -> None:
        return None


def _refusals(volume: Volume) -> Iterator[CheckResult]:
    """In the order of the exit statuses."""
    for path in _paths(volume):
        where = f"{volume.folder}/{path} on {volume.node}"
        what = f"{where} is a symbolic link, and a copy of {volume.folder} does not follow it"
        yield block(what, "on K3s, set the app's hostPath to the directory that the link points to")
        what = f"{where} is a mount or a subvolume of its own, so it cannot share one PVC with {volume.folder}"
        yield block(what, f"on K3s, let the app mount the directories in {volume.folder} one by one, and not {volume.folder} itself")


def _paths(volume: Volume) -> list[str]:
    """The inner folders and all that lead to them, as paths in the claim."""
    paths: set[str] = set()
    for folder in volume.inner_folders:
        path = PurePosixPath(volume.sub_path(folder))
        paths.update(map(str, (path, *path.parents[:-1])))
    return sorted(paths)
