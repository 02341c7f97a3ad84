"""Finds a machine's member of Talos' etcd when the machine itself does not answer (facts/talos#removing-a-member)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.nodes.k3s_servers import labels_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable

CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane"


def member_at(context: Context, name: str, address: str, control_planes: Sequence[str]) -> dict[str, str] | None:
    """{member, through}: its id, and the control plane that has listed it. None: it is no member, or there is no other control plane.

    Raises `Unreachable` if there are others and none of them answers.
    """
    failed: Unreachable | None = None
    for other in (other for other in control_planes if other != address):
        try:
            members: Sequence[Mapping[str, Any]] = context.ask("talos", "members", address=other)["members"]
        except Unreachable as error:
            failed = error
            continue
        # A member that was added and has not started yet has no name.
        found = next((member for member in members if member["name"] == name or address in member["addresses"]), None)
        return {"member": found["id"], "through": other} if found is not None else None
    if failed is not None:
        raise Unreachable(f"neither {name} nor another control plane lists the members of Talos' etcd", why=failed.why) from failed
    return None


def control_plane_nodes(context: Context) -> list[Mapping[str, Any]]:
    return [node for node in context.list("target", "Node") if CONTROL_PLANE_LABEL in labels_of(node)]
