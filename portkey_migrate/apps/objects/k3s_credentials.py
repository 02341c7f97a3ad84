"""Names the objects with a credential that only K3s accepts, and the token Secrets that get another value (facts/kubernetes#token-reviews)."""

import json
from collections.abc import Iterator

from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.results import CheckResult, ok, skip, worst_of
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, read_fates
from portkey_migrate.systems.kube import cluster_role
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.stored_credentials import CREDENTIALS, ROOT_CA, Credential, StoredCredentials

_LOSS = "stored-credentials"
_ACCOUNT = "kubernetes.io/service-account.name"
_LAST_USED = "kubernetes.io/legacy-token-last-used"
_NAMES = {"CA": "the CA", "token": "a token"}
_OWN_FILES = "let the Pod use `token` and `ca.crt` in /var/run/secrets/kubernetes.io/serviceaccount, which both clusters fill"


@check(
    real_case="test_own_cluster.py::test_credentials_of_k3s_are_named_before_the_move",
    reads=("source",),
    sources="facts/kubernetes#token-reviews",
)
def no_k3s_credential_is_stored(context: Context) -> CheckResult:
    """No Secret, ConfigMap or workload of the app or the platform has a token or the CA of K3s, and each token Secret is read in the cluster."""
    app = context.app
    if app is None and not has_copy_task(context.plan.tasks.values()):
        return skip("no task copies the platform", cluster="source")
    assignment = read_assignment(context, app)
    keys = [key for key in assignment.index.keys if (app.name in assignment.places[key].apps if app else not assignment.places[key].apps)]
    subject = context.subject if app else subject_of_the_platform(context.plan)
    results = [*_stored(context, assignment, keys, subject), *_replaced(context, assignment, keys, subject)]
    return worst_of(results, ok("no token or CA of K3s was found in Secrets, ConfigMaps or workloads", cluster="source"))


def _stored(context: Context, assignment: Assignment, keys: list[ObjectKey], subject: str) -> Iterator[CheckResult]:
    index = assignment.index
    search = StoredCredentials(index.list("source", "ServiceAccount"), index.list("source", "ConfigMap"))
    for key in keys:
        found = _credentials_of(key, assignment, search)
        kinds = {one["kind"] for one in found if not one["expires"] or one["expires"] > context.clock.now().timestamp()}
        if kinds and _arrives_unchanged(key, assignment, context):
            named = " and ".join(name for kind, name in _NAMES.items() if kind in kinds)
            what = f"{key.kind} {key.namespace}/{key.name} contains {named} of K3s, with which no client can use the API of Talos"
            fix = f"remove that value from {key.kind} {key.name}, and {_OWN_FILES}"
            yield report(context, _LOSS, [key.as_in_plans], what, fix, subject=subject, cluster="source")


def _credentials_of(key: ObjectKey, assignment: Assignment, search: StoredCredentials) -> list[Credential]:
    manifest = assignment.objects[key]
    if key.kind == "Secret":
        return [] if writers.writer_of(manifest) is writers.KUBERNETES else manifest.get(CREDENTIALS, [])
    if key.kind == "ConfigMap":
        return [] if key.name == ROOT_CA else search.in_texts((manifest.get("data") or {}).values())
    return search.in_texts([json.dumps(manifest.get("spec"))]) if key in assignment.index.workloads else []


def _arrives_unchanged(key: ObjectKey, assignment: Assignment, context: Context) -> bool:
    """A controller that reads its values from a store or from Git writes the same ones on Talos. A mirror follows its original."""
    writer = writers.writer_of(assignment.objects[key])
    way = read_fates(context).of(key).way
    if writer in (writers.SEALED_SECRETS, writers.EXTERNAL_SECRETS):
        return way not in ("stays", "replaced")
    return writer is not writers.MIRROR and way in ("moves", "copied")


def _replaced(context: Context, assignment: Assignment, keys: list[ObjectKey], subject: str) -> Iterator[CheckResult]:
    """Whoever uses a token that nothing in the cluster reads has a copy of its value."""
    tokens = [key for key in keys if key.kind == "Secret" and _is_handed_out(key, assignment)]
    read = set[ObjectKey]().union(*map(assignment.companions_of, _readers(assignment))) if tokens else set()
    for key in tokens:
        if key not in read and read_fates(context).of(key).way != "stays":
            what = f"Talos refuses the token in Secret {key.namespace}/{key.name}, which no Pod mounts, so a client with a copy cannot log in"
            show = KUBECTL.line(context, "target", key.namespace, "describe", "secret", key.name) if context.has_target else ""
            fix = Fix(f"delete Secret {key.name} if nobody uses it. Otherwise give its clients its new token after the move", show)
            yield report(context, _LOSS, [key.as_in_plans], what, fix, subject=subject, cluster="source")


def _is_handed_out(key: ObjectKey, assignment: Assignment) -> bool:
    """Before 1.24, Kubernetes made a token Secret for each ServiceAccount, and listed it there. Such a one counts only if it was used."""
    meta = ObjectMeta(assignment.objects[key])
    name = meta.annotations.get(_ACCOUNT, "")
    account = assignment.objects.get(ObjectKey("ServiceAccount", key.namespace, name))
    if account is None or name == cluster_role.NAME or key in assignment.index.owners:
        return False
    is_generated = key.name.startswith(f"{name}-token-") and any(entry.get("name") == key.name for entry in account.get("secrets") or ())
    return not is_generated or _LAST_USED in meta.labels


def _readers(assignment: Assignment) -> Iterator[ObjectKey]:
    """A controller reads the Secret that a custom resource names, such as a ServiceMonitor."""
    return (key for key in assignment.index.keys if key in assignment.index.workloads or not is_kubernetes_group(group_and_kind(key.kind)[0]))
