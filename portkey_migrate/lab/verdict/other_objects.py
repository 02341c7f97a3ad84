"""Objects that `migrate` did not create: which of them a run deleted, and which Namespaces still contain some. Computed from the ledger."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.initial_objects import OTHER_USERS

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: The actors of all others: with their tools, operators also install components.
OTHERS = frozenset({OTHER_USERS, "helm", "kubectl", "platform"})
#: It deletes the whole content of a deleted Namespace.
_NAMESPACE_CONTROLLER = "namespace-controller"

Key = tuple[str, str, str, str]  # cluster, kind, namespace, name


def deleted(world: Simulation, *, machines: bool = False) -> list[str]:
    """Objects that `migrate` deleted, directly or with their Namespace, but that neither it nor Argo CD created: `target/Service/notes/notes`.

    `machines`: machines were converted, so their Nodes are deleted, and Pods that cannot be evicted.
    """
    creators: dict[Key, str] = {}
    out = []
    for line in world.store.ledger:
        if line["changed"] and line["verb"] == "create":
            creators[_key(line)] = line["actor"]
        deleted_by_us = line["changed"] and line["verb"] == "delete" and (line["session"] or line["actor"] == _NAMESPACE_CONTROLLER)
        if machines and line["kind"] in ("Node", "Pod"):
            continue
        # An object without a recorded creation existed before the first command.
        if deleted_by_us and line["cluster"] in world.store.objects and creators.get(_key(line), OTHER_USERS) in OTHERS:
            out.append("/".join(part for part in _key(line) if part))
    return list(dict.fromkeys(out))


def has_other_objects(world: Simulation, cluster: str, namespace: str) -> bool:
    """Whether the Namespace contains an object that others have created since the first command."""
    creators = {_key(line): line["actor"] for line in world.store.ledger if line["changed"] and line["verb"] == "create"}
    objects = world.store.objects[cluster]
    return any(
        actor in OTHERS and (object_cluster, object_namespace) == (cluster, namespace) and (object_namespace, name) in objects[kind]
        for (object_cluster, kind, object_namespace, name), actor in creators.items()
    )


def created_by_other_users(world: Simulation) -> set[Key]:
    """The objects that the other users of the clusters have created since the first command, whatever their names and annotations."""
    creators = {_key(line): line["actor"] for line in world.store.ledger if line["changed"] and line["verb"] == "create"}
    return {key for key, actor in creators.items() if actor == OTHER_USERS}


def _key(line: dict[str, Any]) -> Key:
    return line["cluster"], line["kind"], line["namespace"], line["name"]
