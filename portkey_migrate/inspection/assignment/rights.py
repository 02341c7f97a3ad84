"""Tells a controller from an app by what its ServiceAccount may write."""

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import ObjectIndex
from portkey_migrate.inspection.assignment.references import References

_WRITING = frozenset({"create", "update", "patch", "delete", "deletecollection", "*"})
#: A program that only reads needs these too: to check logins, to elect a leader, and to report.
_OF_READERS = ("authentication.k8s.io", "authorization.k8s.io", "coordination.k8s.io", "events.k8s.io", "metrics.k8s.io")
_CONNECTIONS = ("/proxy", "/exec", "/attach", "/portforward", "/log")


class Right(NamedTuple):
    """The right to write all objects of a resource."""

    group: str
    resource: str
    is_in_all_namespaces: bool


def rights_to_write(workload: ObjectKey, index: ObjectIndex, references: References) -> list[Right]:
    """The rights of a workload that has a ClusterRoleBinding. Without one, it serves only its own namespaces."""
    rights: list[Right] = []
    for account in references.of_kind(workload, "ServiceAccount"):
        bindings = references.of_kind(account, "ClusterRoleBinding", "RoleBinding")
        if not all(binding.namespace for binding in bindings):
            granted = (right for binding in bindings for right in _granted_by(binding, index, references))
            # Some owners make `default` an administrator, which says nothing about the Pods of its namespace.
            rights += (right for right in granted if account.name != "default" or right.group != "*")
    return rights


def _granted_by(binding: ObjectKey, index: ObjectIndex, references: References) -> Iterator[Right]:
    for role in references.of_kind(binding, "ClusterRole", "Role"):
        for rule in index.objects[role].get("rules") or ():
            if rule.get("resourceNames") or _WRITING.isdisjoint(rule.get("verbs") or ()):
                continue
            for group, resource in product(rule.get("apiGroups") or (), rule.get("resources") or ()):
                if group not in _OF_READERS and resource != "events" and not resource.endswith(_CONNECTIONS):
                    yield Right(group, resource, is_in_all_namespaces=not binding.namespace)
