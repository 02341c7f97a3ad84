"""Checks the Secrets of an app. They are compared by HMAC, so the checks see no values."""

from collections.abc import Iterator

from portkey_migrate.apps.secrets.remedies import differing_keys, make_equal
from portkey_migrate.apps.secrets.steps import is_replaced
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import CLUSTERS, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip, worst_of
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import visible
from portkey_migrate.inspection.objects import writers
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.secret import IS_AUTHORITY

_OF_HELM = "/sh.helm.release."


@check(
    data=WITH_DATA,
    scenario="secret-generator-runs",
    sources="facts/certificates-and-secrets#generated-passwords",
)
def secret_generator_is_quiet(context: Context) -> CheckResult:
    """No Job of `secret-generators` in the plan is running. While its password store is down, it would write new passwords to the clusters."""
    active = [
        f"{job['metadata']['namespace']}/{job['metadata']['name']} on {CLUSTERS[side]}"
        for side in (("source", "target") if context.has_target else ("source",))
        for job in context.list(side, "Job")
        if job["metadata"]["name"].startswith(context.names("source").secret_generators) and value_at(job, "status.active")
    ]
    values: Marks = {"value": len(active), "threshold": 0, "cluster": "both"}
    if active:
        return block(
            f"the secret generator is running: {', '.join(active)}",
            "wait until the Job has finished; on Talos, exclude it until the app runs there",
            **values,
        )
    return ok("no Job of the secret generator is running", **values)


@check(
    scenario="tls-secret-missing",
    reads=("source",),
    sources="facts/ingress-nginx#tls-to-the-backend, facts/certificates-and-secrets#certificates",
    settled_by=("time",),
)
def tls_secret_is_there(context: Context) -> CheckResult:
    """The TLS Secret of each Ingress has a certificate and a key on K3s. A missing Secret blocks only if a controller should create it."""
    names = inventory_of(context).tls_secrets
    if not names:
        return ok("the app has no certificate of its own", value="none", threshold="none", cluster="source")
    for name in names:
        namespace, _, _ = name.partition("/")
        secret = context.get(Ref("source", "Secret", *name.split("/"))).object
        keys = sorted((secret or {}).get("data", {}))
        if secret is None or not {"tls.crt", "tls.key"} <= set(keys):
            what = "does not exist" if secret is None else f"has only the keys {', '.join(keys)}" if keys else "has no keys"
            values: Marks = {"value": ", ".join(keys), "threshold": "tls.crt, tls.key", "cluster": "source"}
            return block(f"Secret {name} {what}", Fix(to_copy=KUBECTL.line(context, "source", namespace, "get", "certificate")), **values)
    has = "has" if len(names) == 1 else "each have"
    return ok(f"Secret {', '.join(names)} {has} certificate and key", value="tls.crt, tls.key", threshold="tls.crt, tls.key", cluster="source")


@check(scenario="secret-missing", reads=("source",), sources="facts/certificates-and-secrets#external-secrets")
def secrets_are_there(context: Context) -> CheckResult:
    """Every Secret that the members use exists on K3s."""
    inventory = inventory_of(context)
    missing = [name for name in inventory.secrets if not context.exists(Ref("source", "Secret", *name.split("/")))]
    values: Marks = {"value": len(inventory.secrets) - len(missing), "threshold": len(inventory.secrets), "cluster": "source"}
    if missing:
        return block(f"missing on K3s: {', '.join(missing)}", [_way_to_get(context, name) for name in missing], **values)
    return ok(f"{len(inventory.secrets)} of {len(inventory.secrets)} Secrets exist", **values)


def _way_to_get(context: Context, name: str) -> Fix:
    secret = ObjectKey("Secret", *name.split("/"))
    if makers := writers.external_secrets_of(secret, context, "source"):
        describe = KUBECTL.line(context, "source", secret.namespace, "describe", f"externalsecret/{makers[0]['metadata']['name']}")
        return Fix("find out why External Secrets does not write it", describe)
    create = KUBECTL.line(context, "source", secret.namespace, "create", "secret", "generic", secret.name, "--from-literal=KEY=VALUE")
    return Fix("a new Pod would not start on K3s either. Create it with the keys that the app needs", create)


@check(scenario="secret-differs", needs_target=False, sources="facts/certificates-and-secrets#equal-secrets")
def secrets_are_equal(context: Context) -> CheckResult:
    """Secrets of the app have the same values on both clusters, unless a controller renews them. A generated value can be kept."""
    inventory = inventory_of(context)
    # In one evening, a store can have changed since K3s has ended.
    read = {*inventory.secrets, *inventory.tls_secrets} if inventory.moves_alone else {*inventory.generated}
    unread = [name.partition("/")[2] for name in inventory.objects if name.startswith("Secret/") and _OF_HELM not in name]
    is_copied = context.migration.reached(context.subject, "prepared")
    of_operators = {name.partition("/")[2] for name in inventory.operator_state.settings if is_copied}  # `lost_state` compares these
    names = sorted(({*read, *unread} if inventory.moves_alone else read) - of_operators)
    results = [*_regenerated(context)]
    different = []
    fixes: list[Fix] = []
    for name in names if context.has_target else ():
        original, copy = (context.get(Ref(side, "Secret", *name.split("/"))).object for side in CLUSTERS)
        if original is None or copy is None:
            continue  # a Secret that is missing on the target will be copied; `secrets-are-there` reports one that is missing on the source
        keys = differing_keys(original, copy)
        if not keys or writers.values_of(original, context) is writers.Values.RENEWED:
            continue
        # The preparation stops at any other value that it does not replace. Afterwards, Talos can change a Secret that no Pod reads.
        counts = (name in read or original.get(IS_AUTHORITY)) if is_copied else not is_replaced(original, context)
        if counts:
            different.append(f"{name}: {', '.join(keys)}")
            fixes += make_equal(original, copy, context)
    values: Marks = {"value": len(different), "threshold": 0, "cluster": "both"}
    if different:
        results.append(block(f"different values on Talos: {'; '.join(different)}", fixes, **values))
    return worst_of(results, ok("no Secret has different values on Talos that the app could depend on (compared by HMAC)", **values))


def _regenerated(context: Context) -> Iterator[CheckResult]:
    """Helm and GitOps change the metadata of an ExternalSecret when they take it over, which is after the start of the app."""
    for name in inventory_of(context).generated:
        for maker in writers.external_secrets_of(ObjectKey.parse(f"Secret/{name}"), context, "source"):
            if writers.has_generator(maker) and not writers.is_written_once(maker):
                what = f"any change to ExternalSecret {name_of(maker)}, even to a label, generates new values for Secret {name}"
                lines = file_lines('refreshInterval: "0"', *(["refreshPolicy: CreatedOnce"] if value_at(maker, "spec.refreshPolicy") else []))
                fix = [Fix("add this to its `spec` on K3s, which keeps the current values:"), *lines]
                yield report(context, "regenerated", [name_of(maker)], what, fix, cluster="source")


@check(
    real_case="test_secrets.py::test_secrets_keep_their_values_and_their_controllers",
    reads=("target",),
    sources="facts/certificates-and-secrets#external-secrets",
)
def secret_has_its_controller(context: Context) -> CheckResult:
    """External Secrets on Talos has written the Secret once, so it does not replace the values that it gets now."""
    if context.changing is None:
        return skip("no Secret is about to get its values", cluster="target")
    secret = ObjectKey("Secret", context.changing.namespace, context.changing.name)
    on_talos = {name_of(maker): maker for maker in writers.external_secrets_of(secret, context, "target")}
    for original in writers.external_secrets_of(secret, context, "source"):
        maker = on_talos.get(name_of(original))
        ready = condition_of(maker, "Ready")
        # A store can be an app that starts later. `objects-are-healthy` reports one that never answers.
        if maker is not None and ready.get("status") != "True" and (writers.has_generator(maker) or not ready):
            said = f'its controller says "{visible(hide(ready.get("message", "")))}"' if ready else "no controller has reported on it"
            watch = Ref("target", writers.EXTERNAL_SECRET, secret.namespace, "")
            look = KUBECTL.line(context, "target", secret.namespace, "describe", f"externalsecret/{maker['metadata']['name']}")
            result = not_yet(f"ExternalSecret {name_of(maker)} is not ready on Talos: {said}", watch, "External Secrets", cluster="target")
            return result.changed(fix=Fix(to_copy=look))
    return ok("External Secrets has written the Secret", cluster="target")
