"""Finds the programs that let their API server review the tokens of callers, as Vault does (facts/kubernetes#token-reviews)."""

import re
from collections.abc import Iterator

from portkey_migrate.core.cluster.named_addresses import services_in
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object, ObjectIndex, short_kind
from portkey_migrate.inspection.assignment.references import References
from portkey_migrate.inspection.network.routes import rules_of

#: For each kind that logs in at Vault for a controller: where it has the address, and where it has such a login.
_STORES = {
    "SecretStore": ("spec.provider.vault.server", "spec.provider.vault.auth.kubernetes"),
    "ClusterSecretStore": ("spec.provider.vault.server", "spec.provider.vault.auth.kubernetes"),
    "Issuer": ("spec.vault.server", "spec.vault.auth.kubernetes"),
    "ClusterIssuer": ("spec.vault.server", "spec.vault.auth.kubernetes"),
}
_INJECTED = re.compile(r"(vault\.hashicorp\.com|openbao\.org)/agent-inject")
_VAULTS = ("vault", "openbao", "vault-enterprise")


def token_logins(index: ObjectIndex, references: References) -> dict[ObjectKey, list[ObjectKey]]:
    """Each workload that may review tokens, with the workloads and stores that may log in there. No object tells whether they do."""
    reviewers = [key for key in index.workloads if _reviews_tokens(key, index, references)]
    with_tokens = [key for key in index.workloads if _has_a_token(key, index, references)] if reviewers else []
    calls = {key: references.calls_of(key) for key in with_tokens}
    logins = {}
    for reviewer in reviewers:
        services = set(references.of_kind(reviewer, "Service"))
        injects = is_vault(reviewer, index)
        callers = [key for key in with_tokens if key != reviewer and (calls[key] & services or (injects and _is_injected(key, index)))]
        logins[reviewer] = [*callers, *_stores(reviewer, services, index, references)]
    return logins


def is_vault(workload: ObjectKey, index: ObjectIndex) -> bool:
    return any(program.keeps_running and program.short_image in _VAULTS for program in index.programs_of(workload))


def _reviews_tokens(workload: ObjectKey, index: ObjectIndex, references: References) -> bool:
    """kube-rbac-proxy guards only metrics, which each cluster collects for itself."""
    accounts = references.of_kind(workload, "ServiceAccount")
    bindings = [index.objects[key] for account in accounts for key in references.of_kind(account, "ClusterRoleBinding")]
    roles = [ObjectKey("ClusterRole", "", str(value_at(binding, "roleRef.name"))) for binding in bindings]
    may_review = any(role.name == "system:auth-delegator" or _allows_reviews(index.objects.get(role) or {}) for role in roles)
    return may_review and not any(program.short_image == "kube-rbac-proxy" for program in index.programs_of(workload))


def _allows_reviews(role: Object) -> bool:
    """A role for all resources says nothing about its program."""
    return any("tokenreviews" in (rule.get("resources") or ()) and {"create", "*"} & {*rule.get("verbs", ())} for rule in role.get("rules") or ())


def _has_a_token(workload: ObjectKey, index: ObjectIndex, references: References) -> bool:
    of_accounts = [index.objects[key].get("automountServiceAccountToken") for key in references.of_kind(workload, "ServiceAccount")]
    for pods in index.workloads[workload]:
        own = pods.spec.get("automountServiceAccountToken")
        if own or (own is None and False not in of_accounts) or "serviceAccountToken" in str(pods.spec.get("volumes")):
            return True
    return False


def _is_injected(workload: ObjectKey, index: ObjectIndex) -> bool:
    annotations = (item for pods in index.workloads[workload] for item in pods.annotations.items())
    return any(_INJECTED.fullmatch(name) and value == "true" for name, value in annotations)


def _stores(reviewer: ObjectKey, services: set[ObjectKey], index: ObjectIndex, references: References) -> Iterator[ObjectKey]:
    hosts = {rule.host for route in references.routes_of(reviewer) for rule in rules_of(route, index.objects)}
    for key in (key for key in index.keys if short_kind(key) in _STORES):
        address, login = (value_at(index.objects[key], path) for path in _STORES[short_kind(key)])
        named = set(services_in(str(address), key.namespace or reviewer.namespace))
        if login is not None and (named & services or hosts.intersection(re.split("[/:]", str(address)))):
            yield key
