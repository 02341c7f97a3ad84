"""Copies from one Argo CD to the other. The task `copy-applications` gives Talos the apps of K3s without starting any."""

from collections.abc import Sequence
from typing import ClassVar

from portkey_migrate.apps.copies.copying import StepOnTalos, copy_of
from portkey_migrate.apps.gitops.argocd import folder, skipping
from portkey_migrate.apps.gitops.argocd.applications import (
    applications_of_apps,
    destination_on_talos,
    ignoring_addresses,
    names_a_cluster,
    with_policy,
)
from portkey_migrate.apps.gitops.engine import folder_request, installed_apps, tasks_for_git
from portkey_migrate.apps.objects.ownership import IN_ARGO_CD, NOBODY, ReturnFields
from portkey_migrate.apps.platform.carried import installation_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import AUTOMATED, MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Recipe
from portkey_migrate.core.model import Fields, Observation, Ref, Task, escape_key, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.steps import OnRollback, Retry
from portkey_migrate.core.titles import DEPLOYS_FROM_GIT, Title
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment, require_all_kinds
from portkey_migrate.inspection.platform.exceptions import ARGOCD_SECRET
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, read_fates
from portkey_migrate.inspection.platform.shared_deployers import recorded_policies

COPY_APPLICATIONS = "copy-applications"


class CopyToArgoCd(StepOnTalos):
    """Copies the credentials of a repository, an AppProject, or an Application without automatic sync. What Talos has is used as it is."""

    kind = "argocd-copy"
    name_format = "{kind}:target/{object_kind}/{namespace}/{object}"
    title = Title("Copy the Applications")
    on_rollback = OnRollback.NOTHING
    retry = Retry.RENEWED
    verbs: ClassVar[tuple[str, ...]] = ("get", "create")

    def ref(self, context: Context) -> Ref:
        """`namespace` is that on K3s."""
        return Ref("target", self.object_kind, context.names("target").argocd_namespace, self.object)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("get", Ref("source", self.object_kind, context.names("source").argocd_namespace, self.object))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key} if observed.object is None else {}

    def sent_only(self, context: Context) -> Fields:
        """Inline values can be secret, so the journal gets only a digest of the content."""
        original = context.get(self._original).object or {}
        content = copy_of(self._original, context)
        if self.object_kind != "Application":
            label = f"metadata.labels.{escape_key(ARGOCD_SECRET)}"
            return {**content, label: value_at(original, label)}
        spec = {"syncPolicy": value_at(original, "spec.syncPolicy") or {}, **ignoring_addresses(original, _fates(context))}
        spec["syncPolicy"] = {field: value for field, value in spec["syncPolicy"].items() if field != "automated"}
        return {
            **content,
            **{f"spec.{field}": value for field, value in spec.items()},
            "spec.destination": destination_on_talos(original),
            "operation": None,
        }


def _fates(context: Context) -> Fates | None:
    return read_fates(context) if has_copy_task(context.plan.tasks.values()) else None


class TakeOverRelease(CopyToArgoCd):
    """Copies an Application of the platform with its sync policy and the plan's overrides, or completes one that the root has created."""

    kind = "argocd-take-over-release"
    title = DEPLOYS_FROM_GIT
    verbs = ("get", "create", "patch")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if names_a_cluster(observed.object) else {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        original = context.get(self._original).object or {}
        tasks = tasks_for_git(context.plan.tasks.values(), context)
        installation = installation_of(self.key, tasks)
        stubs = _source_with_stubs(self.key, context) if installation is None or has_copy_task(tasks) else {}
        changes = {"overrides": installation.overrides if installation else {}, **stubs}
        fields = dict(super().sent_only(context))
        resumed = with_policy(original, recorded_policies(context).get(str(self.key)))  # the move of the monitoring can have paused it
        if (automated := value_at(resumed, AUTOMATED)) is not None:
            fields["spec.syncPolicy"] = {**fields["spec.syncPolicy"], "automated": automated}
        elif not fields["spec.syncPolicy"]:
            del fields["spec.syncPolicy"]
        return {**fields, "copy-content": {**fields["copy-content"], **changes}}


def _source_with_stubs(key: ObjectKey, context: Context) -> Fields:
    """What the copy of an Application gets if it skips objects. Raises `Blocked` if Talos' directory no longer has that Application."""
    written = context.remembered("the directory for Argo CD", lambda: folder.build(folder_request(context, folder.KINDS, is_live=True)))
    if written is None or key not in written.to_prepare:
        why = written.left_out.get(key, "") if written else ""
        raise Blocked(f"Talos must not get Application {key.name} any more", why=why, hint="migrate rollback task git-takes-over")
    path = skipping.folder_of(key.name, written.location)
    return {"last-source": {**written.root["spec"]["source"], "path": path}} if path in written.stubs else {}


def objects_of_task(context: Context) -> CopiedObjects:
    """The credentials of clusters are left out, so that Talos manages none a second time."""
    require_all_kinds(context)
    assignment, namespace = read_assignment(context), context.names("source").argocd_namespace
    secrets = (key for key in assignment.index.of_kind("Secret") if key.namespace == namespace)
    credentials = [key for key in secrets if _is_for_a_repository(assignment.objects[key])]
    keys = (*credentials, *assignment.index.of_kind("AppProject"), *applications_of_apps(assignment, installed_apps(context)))
    return CopiedObjects(tuple(map(str, keys)))


def credentials_of_repositories(on_talos: ClusterObjects) -> list[ObjectKey]:
    return [ObjectKey.of(secret) for secret in on_talos.list("Secret") if _is_for_a_repository(secret)]


def _is_for_a_repository(secret: Object) -> bool:
    return ObjectMeta(secret).labels.get(ARGOCD_SECRET) in ("repository", "repo-creds")


def return_to_argo_cd(key: ObjectKey) -> ReturnFields:
    """The file of an Application or an AppProject for Talos lacks the fields that can be secret. Argo CD would remove them if it managed them."""
    return ReturnFields("target", key.kind, IN_ARGO_CD, key.name, "source" if key.kind == "Secret" else NOBODY)


def _forward(task: Task, found: CopiedObjects | None) -> Recipe:
    names = found.objects if found is not None else (f"{kind}/argocd/typical" for kind in ("Secret", "AppProject", "Application"))
    keys = [*map(ObjectKey.parse, names)]
    return {"done": [*(CopyToArgoCd(*key) for key in keys), *map(return_to_argo_cd, keys)]}


_WORDS = {"moves": "copies Argo CD's repositories, projects and Applications, without automatic sync", "back": "the copies stay", "data": "none"}
COPY_APPLICATIONS_TASK = Method(COPY_APPLICATIONS, _forward, nothing_to_undo, words=_WORDS, kind="task")
