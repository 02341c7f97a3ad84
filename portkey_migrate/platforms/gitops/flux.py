"""Flux. An app has a Kustomization of its own, which can contain HelmReleases."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from portkey_migrate.errors import Blocked
from portkey_migrate.items import Check, Item
from portkey_migrate.model import App, AppInventory, Ref, value_at
from portkey_migrate.model.kind_names import BARE_KINDS
from portkey_migrate.platforms import clusters_of, listing
from portkey_migrate.platforms.gitops.none import NoGitOps
from portkey_migrate.steps.flux import KeepClaim, ResumeFlux, SuspendFlux
from portkey_migrate.systems.context import Context, PlannedCall
from portkey_migrate.systems.names import FLUX
from portkey_migrate.systems.workloads import BUILT_IN

#: Kinds of Flux with the groups of their labels, which Flux sets on each object that it deploys (facts/flux#labels).
_GROUPS = {"Kustomization": "kustomize.toolkit.fluxcd.io", "HelmRelease": "helm.toolkit.fluxcd.io"}
#: They have steps of their own.
_NOT_COPIED = frozenset({"Namespace", "PersistentVolume", "PersistentVolumeClaim"})


class Flux(NoGitOps):
    """The app's Kustomization and HelmReleases are suspended during the move. Talos gets copies of them and of the app's objects.

    Flux then takes these objects over. An app that Flux does not deploy is moved as without GitOps.
    """

    name = FLUX

    def applications(self, app: App, context: Context) -> Mapping[str, str]:
        """The namespaces to which the Kustomization with the name of the app deploys workloads."""
        own = [one for one in context.list(self.side, "Kustomization") if one["metadata"]["name"] == app.name]
        names = dict.fromkeys(place for one in own for kind, place, _ in _contents(one) if kind in (*BUILT_IN, "HelmRelease"))
        return {name: name for name in names} or {app.name: app.name}

    def reads(self) -> Iterable[PlannedCall]:
        return listing(self.side, "", *_GROUPS)

    def deployed_by(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        members = [context.get(one.ref(self.side)).object or {} for one in inventory.members]
        releases = [name for one in members for name in _deployer("HelmRelease", one)]
        objects = [*members, *(context.get(Ref(self.side, *name.split("/"))).object or {} for name in releases)]
        found = tuple(dict.fromkeys([*(name for one in objects for name in _deployer("Kustomization", one)), *releases]))
        for name in found:
            others = {
                place
                for kind, place, _ in _contents(context.get(Ref(self.side, *name.split("/"))).object or {})
                if kind in (*BUILT_IN, "HelmRelease", "Kustomization") and place not in inventory.namespaces
            }
            if others:
                kind, _, short = name.split("/")
                raise Blocked(f"{kind} {short} also deploys to {', '.join(sorted(others))}", why="commit: give the app a Kustomization of its own")
        return found

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """Those of the app, the others of its Kustomization, and at last the objects of Flux."""
        known = {f"Secret/{name}" for name in (*inventory.secrets, *inventory.tls_secrets)} | {*inventory.deployed_by}
        source, target = (one.ingress for one in clusters_of(inventory.platforms))
        if inventory.deployed_by and inventory.hosts and source.ingress_class != target.ingress_class:
            raise Blocked(f"Git contains routes for {source.name}, and Flux would apply them on the target, which has {target.name}")
        more = []
        for name in inventory.deployed_by:
            deployer = context.get(Ref("source", *name.split("/"))).object or {}
            more += ["/".join(one) for one in _contents(deployer) if one[0] in BARE_KINDS and one[0] not in _NOT_COPIED]
            self._require_source(name, deployer, context)
        own = super().objects(inventory, context)
        return (*own, *(one for one in dict.fromkeys(more) if one not in own and one not in known), *reversed(inventory.deployed_by))

    def _require_source(self, name: str, deployer: Mapping[str, Any], context: Context) -> None:
        """The target needs the same GitRepository. That of a HelmRelease is copied with the app."""
        kind, namespace, _ = name.split("/")
        source = value_at(deployer, "spec.sourceRef")
        if kind != "Kustomization" or not source or not context.has_target:
            return
        if context.get(Ref("target", source["kind"], source.get("namespace", namespace), source["name"])).object is None:
            raise Blocked(f"{source['kind']} {source['name']} is not on the target", why="flux bootstrap, with the same repository")

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        """Flux would set the repository on the target back to the one in Git, which K3s uses."""
        if inventory.deployed_by:
            why = "commit: take the app's ReplicationSource out of Git until the app has moved"
            raise Blocked("the VolSync backup of an app that Flux deploys cannot be moved", why=why)
        return super().create_backup(inventory)

    def pause(self, inventory: AppInventory) -> list[Item]:
        claims = [KeepClaim(one.namespace, one.claim) for one in inventory.volumes] if self.side == "source" and inventory.deployed_by else []
        return [*claims, *(SuspendFlux(self.side, *name.split("/")) for name in inventory.deployed_by)]

    def check_paused(self) -> list[Item]:
        return [Check("flux-stays-paused")]

    def resume(self, inventory: AppInventory) -> list[Item]:
        if not inventory.deployed_by:
            return []
        return [Check("flux-can-resume"), *(ResumeFlux(self.side, *name.split("/")) for name in inventory.deployed_by)]


def _contents(deployer: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    """Kind, namespace and name of each object that a Kustomization has applied. Its inventory has them as NAMESPACE_NAME_GROUP_KIND."""
    for entry in value_at(deployer, "status.inventory.entries") or []:
        namespace, name, _, kind = entry["id"].rsplit("_", 3)
        yield kind, namespace, name


def _deployer(kind: str, deployed: Mapping[str, Any]) -> Iterator[str]:
    """The object of Flux that has deployed this one."""
    labels = deployed.get("metadata", {}).get("labels") or {}
    if name := labels.get(f"{_GROUPS[kind]}/name"):
        yield f"{kind}/{labels[f'{_GROUPS[kind]}/namespace']}/{name}"
