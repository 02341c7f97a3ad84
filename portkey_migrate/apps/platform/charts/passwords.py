"""Keeps the passwords that a chart generates. Most charts keep a Secret that exists, and any other gets the values of K3s back afterwards."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.objects.ownership import NOBODY, ReturnFields
from portkey_migrate.apps.platform.charts.renderings import Rendering
from portkey_migrate.apps.platform.copy.steps import CopyOfTask
from portkey_migrate.apps.secrets.steps import StepOnSecret
from portkey_migrate.apps.workloads.restarts import Restart
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import LAST_APPLIED
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.errors import Blocked, SendRefused
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task, escape_key
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.results import CheckResult, Details
from portkey_migrate.core.model.tasks import CopiedObjects, OwnCommand, Words
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.deployers import Deployers
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectIndex, ObjectMeta, pod_template
from portkey_migrate.inspection.assignment.references import settings_of
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.objects.writers import is_credential
from portkey_migrate.systems import helm


@dataclass(frozen=True)
class _Seeded(Details):
    equal: Sequence[str]  # the keys that had the values of K3s before Helm ran


class SeedForChart(StepOnSecret, CopyOfTask):
    """Copies a Secret of a release on K3s unless Talos has it, with the annotations by which Helm takes it into that release."""

    kind = "seed-for-chart"
    title = Title("Copy the chart's Secrets")
    verbs = ("get", "create")
    release: str

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return super().desired(observed, context) if observed.object is None else {}

    def sent_only(self, context: Context) -> Fields:
        annotations = {annotation_path(name): value for name, value in helm.annotations_for(self.namespace, self.release).items()}
        label = f"metadata.labels.{escape_key('app.kubernetes.io/managed-by')}"
        return {**super().sent_only(context), **annotations, label: "Helm", "immutable": None, annotation_path(LAST_APPLIED): None}

    def verify(self, change: Change, context: Context) -> CheckResult:
        on_k3s, on_talos = (_data(self.key, side, context) for side in ("source", "target"))
        result = super().verify(change, context)
        return result.having(details=_Seeded([name for name in on_k3s if on_talos.get(name) == on_k3s[name]]))


class RestorePasswords(Step):
    """Gives a Secret the values of K3s again where Helm has just generated new ones. Those of a certificate stay: the chart has its CA too."""

    kind = "restore-passwords"
    name_format = "{kind}:target/{namespace}/{secret}"
    on_rollback = OnRollback.NOTHING
    namespace: str
    secret: str
    task: str
    command: Words

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Secret", self.namespace, self.secret)

    def commands(self, change: Change | None = None) -> Sequence[OwnCommand]:
        return (OwnCommand(self.task, "run", tuple(self.command)),)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        key = ObjectKey("Secret", self.namespace, self.secret)
        on_k3s = _data(key, "source", context)
        seeded = _Seeded.of(context.results.get(SeedForChart(self.namespace, self.secret, "").name))
        changed = [name for name in (seeded.equal if seeded else ()) if name in on_k3s and observed.object["data"].get(name) != on_k3s[name]]
        generated = self._generated(key, context) if changed else set()
        return {f"data.{escape_key(name)}": on_k3s[name] for name in changed if name in generated}

    def sent_only(self, context: Context) -> Fields:
        return {"copy-of": f"source/{self.namespace}/{self.secret}"}

    def _generated(self, key: ObjectKey, context: Context) -> set[str]:
        release = Rendering(self.task, tuple(self.command), context)
        try:
            if key not in release.objects or release.objects[key].has_certificate:
                return set()
            return {path[-1] for other, path in release.generated() if other == key and path}
        except SendRefused as error:
            raise Blocked(f"it is unknown which values of {key} the chart has generated: {error.message}") from None


class ReadPasswords(Restart):
    """Restarts a workload that has started with a password which was replaced since. Its chart's task does not wait for that."""

    kind = "read-passwords"
    name_format = "{kind}:target/{workload}/{namespace}/{object}"
    workload: str
    namespace: str
    object: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", self.workload, self.namespace, self.object)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        names = _secrets_of(observed.object) if observed.object is not None else ()
        is_outdated = any(was_restored(self.namespace, name, context) for name in names)
        return super().desired(observed, context) if is_outdated or observed.object is None else {}


def secrets_of_releases(context: Context) -> CopiedObjects | None:
    """The Secrets on K3s of the release that a task installs, and the workloads that read them. None: there are none."""
    installation = _installation(context.task) if context.task is not None else None
    if installation is None or installation.origin is None:
        return None
    origin, namespace = installation.origin, installation.key.namespace
    secrets = [secret for secret in readable(context, "source", "Secret") or () if ObjectMeta(secret).namespace == namespace]
    applications = context.list("source", origin.kind, origin.namespace) if origin.kind == "Application" else ()
    deployers = Deployers(ObjectIndex(ClusterObjects.from_manifests([*secrets, *applications])))
    of_release = (
        secret for secret in secrets if origin in (helm.release_in(ObjectMeta(secret).annotations), deployers.source_of(ObjectKey.of(secret)))
    )
    keys = [ObjectKey.of(secret) for secret in of_release if _may_have_passwords(secret)]
    return CopiedObjects(tuple(map(str, (*keys, *_readers(keys, context))))) if keys else None


def around(commands: Item, task: Task, found: CopiedObjects | None) -> list[Item]:
    """The step with the commands of a task, between those for the Secrets of its release."""
    installation = _installation(task)
    if found is None or installation is None:
        return [commands]
    keys = [*map(ObjectKey.parse, found.objects)]
    command = next(words for words in task.commands.run if helm.installation(words) == installation)
    before: list[Item] = [MakeNamespace(keys[0].namespace), ReturnFields("target", "Namespace", "", keys[0].namespace, NOBODY)]
    after: list[Item] = []
    for kind, namespace, name in keys:
        if kind == "Secret":
            for_helm = ReturnFields("target", kind, namespace, name, NOBODY)  # on K3s, a GitOps engine can have installed the chart
            before += [SeedForChart(namespace, name, installation.release), for_helm]
            after += [RestorePasswords(namespace, name, task.name, command), for_helm]
        else:
            after.append(ReadPasswords(kind, namespace, name))
    return [*before, commands, *after]


def _installation(task: Task) -> helm.Installation | None:
    return next((found for found in reversed(helm.installations(task.commands.run)) if found.origin is not None), None)


def _may_have_passwords(secret: Object) -> bool:
    is_hook = "helm.sh/hook" in ObjectMeta(secret).annotations
    return bool(secret.get("data")) and not (is_hook or secret["metadata"].get("ownerReferences") or is_credential(secret))


def _readers(secrets: Sequence[ObjectKey], context: Context) -> Iterator[ObjectKey]:
    names = {key.name for key in secrets}
    for kind in OWNERS:
        yield from (ObjectKey.of(found) for found in context.list("source", kind, secrets[0].namespace) if names.intersection(_secrets_of(found)))


def _secrets_of(workload: Object) -> list[str]:
    pods = pod_template(ObjectKey.of(workload), workload)
    return [name for name, _ in settings_of(pods.spec, "Secret")] if pods is not None else []


def was_restored(namespace: str, secret: str, context: Context) -> bool:
    change = context.changes.get(RestorePasswords(namespace, secret, "", ()).name)
    return change is not None and bool(change.after)


def _data(key: ObjectKey, side: str, context: Context) -> dict[str, str]:
    return dict((context.get(key.ref(side)).object or {}).get("data") or {})
