"""Removes, at the end of a migration, what is no single object of Talos: objects of K3s, namespaces of stand-ins, kept files and RBD snapshots."""

import hashlib
from collections.abc import Iterable

from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.apps.pods.helper_pods import failure_of_pod, node_of_app, placed
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, OF_A_HELPER, helper_image
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.data.copy.copy_pods import deletion_of_kept, running
from portkey_migrate.inspection.workloads.pod_problems import why_it_waits
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.listings import LISTED_OWNERS

#: In place of a kind: a namespace that is deleted only if it is empty, and a folder in a volume.
EMPTY_NAMESPACE, KEPT_FILES = "empty-namespace", "kept-files"
_ALWAYS_THERE = (("ConfigMap", "kube-root-ca.crt"), ("ServiceAccount", "default"))
_DISCARD_SECONDS = 600


class RemoveFromK3s(RemoveTemporary):
    """Deletes one temporary object of K3s. If K3s was switched off since the step was recorded, the object has ended with it."""

    kind = "remove-temporary-from-k3s"

    def ref(self, context: Context) -> Ref:
        return Ref("source", self.object_kind, self.namespace, self.object_name)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        return context.get(ref) if "source" in context.sides else Observation(None)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return super().verify(change, context) if "source" in context.sides else ok("K3s no longer answers")


class RemoveEmptyNamespace(RemoveTemporary):
    """Deletes the namespace of a stand-in whose app has not come, unless somebody has put something into it."""

    kind = "remove-empty-namespace"

    def reason_to_leave(self, context: Context) -> str:
        others = other_contents(context, self.object_name, ())
        return super().reason_to_leave(context) or (f"namespace {self.object_name} stays, because it has {others[0]}" if others else "")


def other_contents(context: Context, namespace: str, removed: Iterable[Ref]) -> list[str]:
    """What a namespace of Talos has or may have, besides these objects and what they own."""
    try:
        contents = kube_of(context, "target").contents(namespace)
    except Unreachable as error:
        return [f"unknown contents ({error.what})"]
    ignored = {*_ALWAYS_THERE, *((ref.kind, ref.name) for ref in removed if ref.namespace == namespace)}
    objects = [(found["kind"], found["metadata"]) for found in contents["objects"]]
    return [
        *(
            f"{kind} {metadata['name']}"
            for kind, metadata in objects
            if (kind, metadata["name"]) not in ignored and not _ends_with_its_owner(metadata)
        ),
        *(f"{resource} that `migrate` may not list" for resource in contents["forbidden"]),
    ]


def _ends_with_its_owner(metadata: Fields) -> bool:
    """Whether Kubernetes deletes the object with a part of a stand-in, as it does the CiliumEndpoint of a Pod."""
    owners = {owner["kind"] for owner in metadata.get("ownerReferences") or ()}
    return bool(owners) and owners <= LISTED_OWNERS


class DiscardKeptFiles(Step):
    """Starts a Pod that deletes the archive or folder in which a copy has kept replaced files. If that fails, they stay."""

    kind = "discard-kept-files"
    name_format = "{kind}:{namespace}/{claim}"
    title = Title("Delete the kept files")
    on_rollback = OnRollback.NOTHING
    verbs = ("get", "create", "delete")
    timeout = _DISCARD_SECONDS + 60.0
    namespace: str
    claim: str
    folder: str

    @property
    def pod(self) -> str:
        return f"pm-discard-{hashlib.sha256(f'{self.claim}/{self.folder}'.encode()).hexdigest()[:10]}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Pod", self.namespace, self.pod)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        spec = running("discard", self.claim, helper_image(context, COPY_IMAGE), deletion_of_kept(self.folder))
        spec["containers"][0]["resources"] = OF_A_HELPER
        return placed({**spec, "activeDeadlineSeconds": _DISCARD_SECONDS}, node_of_app(context, "target", self.namespace, self.claim))

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A Pod that cannot be scheduled never reaches its deadline, so the time is also counted here."""
        pod = context.get(change.ref).object
        if value_at(pod, "status.phase") == "Succeeded":
            return ok(f"{self.folder} is deleted")
        is_late = context.seconds_since(f"began:{self.pod}") > _DISCARD_SECONDS
        late = f"has not ended: {why_it_waits(context.systems['target'], change.ref)}" if is_late else ""
        if failure := "was deleted" if pod is None else failure_of_pod(pod).text or late:
            what = f"{self.folder} stays in PVC {self.namespace}/{self.claim} on Talos: the Pod that deletes it {failure}"
            return warn(what, leftover=self.folder)
        return not_yet(f"{self.folder} is being deleted", Ref("target", "Pod", self.namespace, ""), "Pods to terminate", retry_after=5.0)


class DropRestorePoint(Step):
    """Deletes an RBD snapshot that a move has taken. The image stays as it is."""

    kind = "drop-restore-point"
    name_format = "{kind}:ceph/{snapshot}"
    title = Title("Delete the RBD snapshots")
    on_rollback = OnRollback.NOTHING
    verbs = ()
    timeout = 600.0
    pool: str
    snapshot: str  # IMAGE@NAME

    def ref(self, context: Context) -> Ref:
        return Ref("ceph", "Snapshot", self.pool, self.snapshot)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None
