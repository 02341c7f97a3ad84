"""Proposes how each app moves, with the reason."""

from __future__ import annotations

from typing import NamedTuple

from portkey_migrate.inspection.apps import FoundApp
from portkey_migrate.inspection.products import LOCAL_PATH, NFS, SHARED_STORAGE, Products
from portkey_migrate.systems.names import CEPH_RBD


class Proposal(NamedTuple):
    method: str | tuple[str, ...]  # several: the operator has to decide
    reason: str  # a comment in the plan; "": the method explains itself
    tell: str


def propose(app: FoundApp, source: Products, target: Products) -> Proposal:
    """How an app can move. It depends on where its data is, and whether the target can use the same storage."""
    if not app.claims and not app.shares:
        return _without_volumes(app)
    down = f"{_title(app)} is not available for"
    if app.served_by_k3s:
        direct = [share for share in app.served_by_k3s if share not in {claim.share for claim in app.claims}]
        advice = f". Only claims are copied, so put the files of {', '.join(direct)} into one" if direct else ""
        return Proposal("copy", f"its NFS server ends with K3s{advice}", f"{down} some minutes.")
    storages = {one.storage for one in app.claims} | ({NFS} if app.shares else set())
    usable = {CEPH_RBD: set(SHARED_STORAGE), NFS: {NFS}}.get(target.volumes, set()) if source.volumes == target.volumes else set[str]()
    if storages - usable:
        return Proposal("copy", _why_copied(app, storages - usable), f"{down} some minutes.")
    if app.databases:
        return Proposal("database", f"has a database ({', '.join(app.databases)})", f"{down} about 10 minutes.")
    if storages == {NFS}:
        return Proposal("shared", "its files are on NFS, which both clusters can mount", f"{down} about 5 minutes.")
    return Proposal("handover", "", f"{down} about 3 minutes.")


def _without_volumes(app: FoundApp) -> Proposal:
    if app.single:
        return Proposal("singleton", app.single, "")
    return Proposal("stateless", "", "No downtime.")


def _title(app: FoundApp) -> str:
    return app.name.replace("-", " ").capitalize()


def _why_copied(app: FoundApp, storages: set[str]) -> str:
    nodes = sorted({one.node for one in app.claims if one.node})
    if LOCAL_PATH in storages and nodes:
        return f"its data is only on the disk of {', '.join(nodes)}"
    return f"Talos cannot use its volumes on {', '.join(sorted(storages))}"
