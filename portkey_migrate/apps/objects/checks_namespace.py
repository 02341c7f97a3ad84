"""Checks of the app's namespace on the target and of its Secrets. Secrets are compared by HMAC, so these checks see no values."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import RETRY_AFTER, Context
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD, quota_key
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, first_problem, not_yet, ok, skip, unknown
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import shell_word

#: Objects that Kubernetes creates in every namespace, and the quota that closes it, which is deleted with it.
_ALWAYS_THERE = frozenset({("configmaps", "kube-root-ca.crt"), ("serviceaccounts", "default"), ("resourcequotas", FENCE)})
#: Kinds that run something or store data.
RUNS = ("Pod", "Deployment", "StatefulSet", "DaemonSet", "CronJob", "PersistentVolumeClaim")
#: Seconds until the check is repeated while objects are being deleted. Some kinds cannot be watched.
_REPEAT_AFTER = 1.0


@check(scenario="namespace-taken", reads=("target",), sources="facts/kubernetes#deleted-namespaces")
def app_is_not_on_the_target(context: Context) -> CheckResult:
    """The target has no workload, claim or route with the name of one of the app. Others can run in its namespaces."""
    inventory = inventory_of(context)
    if inventory.installed:
        return skip("the app is installed on the target", cluster="target")
    return first_problem((_has_room(context, namespace) for namespace in inventory.namespaces), none=unknown("the app has no workload"))


def _has_room(context: Context, namespace: str) -> CheckResult:
    found, inventory = context.get(Ref("target", "Namespace", "", namespace)), inventory_of(context)
    if found.object is None:
        return ok(f"namespace {namespace} is not on the target yet", value=0, threshold=0, cluster="target")
    if found.deleting:
        # After a rollback to `planned`, Kubernetes needs about 5 s to delete the namespace (facts/kubernetes#deleted-namespaces).
        watch = Ref("target", "Namespace", "", "")
        return not_yet(f"namespace {namespace} on the target is being deleted", watch=watch, waits_for="Kubernetes to clean up", cluster="target")
    refs = [member.ref("target") for member in inventory.members if member.kind in RUNS or member.stopped]
    reused = {f"{volume.namespace}/{volume.claim}" for volume in inventory.reused}  # `claim-name-is-free` compares these with their volumes
    refs += [Ref("target", "PersistentVolumeClaim", *claim.split("/")) for claim in inventory.own_claims if claim not in reused]
    refs += [host.ref("target") for host in inventory.hosts if host.kind == "Ingress"]
    existing = sorted({f"{ref.kind} {ref.name}" for ref in refs if ref.namespace == namespace and _is_taken(context, ref)})
    values = {"value": len(existing), "threshold": 0, "cluster": "target"}
    if existing and any(context.pods(member.ref("target")) for member in inventory.members if member.namespace == namespace):
        adopt = f"if you have moved it by hand, stop it on K3s, and then: migrate adopt {context.subject.replace('/', ' ')}"
        return block(f"it runs on Talos already, and also on K3s: {', '.join(existing[:5])}", [adopt, "if that is another app, rename it"], **values)
    if existing:
        return block(f"namespace {namespace} on the target already has {', '.join(existing[:5])}", "delete or rename these objects there", **values)
    return ok(f"namespace {namespace} on the target has no object of the app", **values)


def _is_taken(context: Context, ref: Ref) -> bool:
    """Whether the object exists, and no other app has brought it as one that they share."""
    return any(found["metadata"]["name"] == ref.name for found in context.list(ref.system, ref.kind, ref.namespace)) and not context.other_users(ref)


@check(scenario="namespace-not-empty", when="moving", reads=("target",), sources="facts/kubernetes#deleted-namespaces")
def namespace_is_empty(context: Context) -> CheckResult:
    """The namespace on the target has only objects of this move, and a quota blocks new ones while it is deleted."""
    namespace = context.changing.name if context.changing is not None else inventory_of(context).namespaces[0]
    found = context.get(Ref("target", "Namespace", "", namespace)).object
    if found is not None and not value_at(found, MADE_BY_FIELD):
        return ok(f"no move has created namespace {namespace}, so only its labels are restored", cluster="target")
    return _is_empty(context, namespace)


def _is_empty(context: Context, namespace: str) -> CheckResult:
    delete = f"{context.ask('target', 'kubectl')['begins']} delete namespace {shell_word(namespace)}"
    watch = Ref("target", "ResourceQuota", namespace, "")
    try:
        contents = context.ask("target", "contents", namespace=namespace)
    except Unreachable as error:
        return not_yet(error.what, watch, "its API to answer", cluster="target", **{RETRY_AFTER: _REPEAT_AFTER}).changed(fix=delete)
    quota = context.get(Ref("target", "ResourceQuota", namespace, FENCE)).object
    limits, used = value_at(quota, "status.hard") or {}, value_at(quota, "status.used") or {}
    objects = [item for item in contents["objects"] if (item["resource"], item["metadata"]["name"]) not in _ALWAYS_THERE]
    # Kubernetes deletes objects with an owner shortly after their owner.
    being_deleted = [item for item in objects if "deletionTimestamp" in item["metadata"] or item["metadata"].get("ownerReferences")]
    foreign = [_named(item) for item in objects if item not in being_deleted]
    # For kinds that our role cannot list, the quota shows the number of objects.
    counted = [f"{used[quota_key(kind)]} {kind}" for kind in contents["forbidden"] if used.get(quota_key(kind), "0") != "0"]
    unseen = [kind for kind in contents["forbidden"] if quota_key(kind) not in used]
    values = {"value": len(objects) + len(counted), "threshold": 0, "cluster": "target"}
    if foreign:
        return block(f"the namespace contains {', '.join(sorted(foreign)[:5])}, which `migrate` did not create", delete, **values)
    if being_deleted or counted:
        what = ", ".join([*map(_named, being_deleted), *counted][:5])
        return not_yet(f"the namespace still contains {what}", watch, "Kubernetes to clean up", **values, **{RETRY_AFTER: _REPEAT_AFTER}).changed(
            fix=delete
        )
    if unseen:
        return unknown(f"it is unknown whether the namespace is empty: the role of `migrate` may not list {', '.join(unseen[:5])}", delete, **values)
    if any(limits.get(quota_key(kind)) != "0" for kind in contents["kinds"]):
        return unknown("the quota that blocks new objects in the namespace is not in effect", delete, **values)
    return ok(f"namespace {namespace} on the target is empty ({len(contents['kinds'])} kinds checked)", **values)


def _named(item: Mapping[str, Any]) -> str:
    return f"{item['kind']} {item['metadata']['name']}"


@check(
    scenario="tls-secret-missing",
    reads=("source",),
    sources="facts/ingress-nginx#tls-to-the-backend, facts/certificates-and-secrets#certificates",
)
def tls_secret_is_there(context: Context) -> CheckResult:
    """The TLS Secret of each Ingress exists on the source, with certificate and key."""
    names = inventory_of(context).tls_secrets
    if not names:
        return ok("the app has no Ingress with TLS", value="none", threshold="none", cluster="source")
    for name in names:
        namespace, _, _ = name.partition("/")
        secret = context.get(Ref("source", "Secret", *name.split("/"))).object
        keys = sorted((secret or {}).get("data", {}))
        if secret is None or not {"tls.crt", "tls.key"} <= set(keys):
            what = "does not exist" if secret is None else f"has only the keys {', '.join(keys)}" if keys else "has no keys"
            values = {"value": ", ".join(keys), "threshold": "tls.crt, tls.key", "cluster": "source"}
            return block(f"Secret {name} {what}", f"kubectl get certificate -n {shell_word(namespace)}", **values)
    has = "has" if len(names) == 1 else "each have"
    return ok(f"Secret {', '.join(names)} {has} certificate and key", value="tls.crt, tls.key", threshold="tls.crt, tls.key", cluster="source")


@check(scenario="secret-missing", reads=("source",), sources="facts/certificates-and-secrets#external-secrets")
def secrets_are_there(context: Context) -> CheckResult:
    """Every Secret that the members use exists on the source."""
    inventory = inventory_of(context)
    missing = [name for name in inventory.secrets if not context.exists(Ref("source", "Secret", *name.split("/")))]
    values = {"value": len(inventory.secrets) - len(missing), "threshold": len(inventory.secrets), "cluster": "source"}
    if missing:
        return block(
            f"missing on the source: {', '.join(missing)}",
            [f"kubectl get externalsecret -n {shell_word(namespace)}" for namespace in sorted({name.partition("/")[0] for name in missing})],
            **values,
        )
    return ok(f"{len(inventory.secrets)} of {len(inventory.secrets)} Secrets exist", **values)


@check(scenario="secret-differs", sources="facts/certificates-and-secrets#equal-secrets")
def secrets_are_equal(context: Context) -> CheckResult:
    """Secrets of the app that already exist on the target have the same values as on the source."""
    inventory, different, same = inventory_of(context), [], 0
    for name in sorted({*inventory.secrets, *inventory.tls_secrets}):
        secrets = [context.get(Ref(side, "Secret", *name.split("/"))).object for side in ("source", "target")]
        if None in secrets:
            continue  # a Secret that is missing on the target will be copied; `secrets-are-there` reports one that is missing on the source
        source, target = ((secret or {}).get("data", {}) for secret in secrets)
        keys = sorted(key for key in {*source, *target} if source.get(key) != target.get(key))
        same += not keys
        different += [f"{name}: {', '.join(keys)}"] if keys else []
    values = {"value": len(different), "threshold": 0, "cluster": "both"}
    if different:
        return block(
            f"different values on the target: {'; '.join(different)}", "decide which values are correct and set them on both clusters", **values
        )
    return ok(f"{same} Secrets exist on both clusters with equal values (compared by HMAC)", **values)
