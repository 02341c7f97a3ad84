"""Converts permissions to a ClusterRole for `kubectl apply`."""

from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.cluster.names import LEASE
from portkey_migrate.core.groups import grouped
from portkey_migrate.systems.kube import journal_secrets
from portkey_migrate.systems.kube.catalog import kind_of

NAME = "portkey-migrate"
ALL_KINDS = "*"
#: `migrate` also reads and watches each object that it lists or changes.
_READ = frozenset({"get", "list", "watch"})
Permission = tuple[str, str, str]  # verb, kind and subresource ("" for the object itself)


def cluster_role(permissions: Iterable[Permission]) -> dict[str, Any]:
    return {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRole",
        "metadata": {"name": NAME},
        "rules": _rules(_verbs(permissions)),
    }


def with_lease(role: Mapping[str, Any]) -> dict[str, Any]:
    """The role with the rules for the Lease of `migrate`. Other Leases elect the leaders of the cluster. RBAC cannot limit `create` to a name."""
    return _with_own_objects(role, "coordination.k8s.io", "leases", [LEASE])


def with_journal_copy(role: Mapping[str, Any]) -> dict[str, Any]:
    """The role with the rules for the Secrets that hold the copy of the journal."""
    return _with_own_objects(role, "", "secrets", journal_secrets.NAMES)


def _with_own_objects(role: Mapping[str, Any], group: str, resource: str, names: Iterable[str]) -> dict[str, Any]:
    kind = {"apiGroups": [group], "resources": [resource]}
    rules = {**kind, "verbs": ["create"]}, {**kind, "resourceNames": [*names], "verbs": ["delete", "get", "patch"]}
    return {**role, "rules": [*role["rules"], *rules]}


def _verbs(permissions: Iterable[Permission]) -> dict[tuple[str, str], set[str]]:
    """By group and resource."""
    verbs: dict[tuple[str, str], set[str]] = {}
    for verb, name, subresource in permissions:
        if name == ALL_KINDS:  # `get` on all would also open the proxy of each node
            verbs.setdefault(("*", "*"), set()).add(verb)
            continue
        kind = kind_of(name)
        resource = f"{kind.resource}/{subresource}" if subresource else kind.resource
        verbs.setdefault((kind.group, resource), set()).update({verb} if subresource or verb == "get" else {verb, *_READ})
    return verbs


def _rules(verbs: Mapping[tuple[str, str], set[str]]) -> list[dict[str, Any]]:
    """One rule for all resources of a group with the same verbs."""
    together = grouped(((group, tuple(sorted(allowed))), resource) for (group, resource), allowed in sorted(verbs.items()))
    return [{"apiGroups": [group], "resources": resources, "verbs": list(allowed)} for (group, allowed), resources in together.items()]
