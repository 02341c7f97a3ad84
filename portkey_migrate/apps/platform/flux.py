"""Flux. A Kustomization deploys one app or several, and can contain HelmReleases."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby
from typing import Any

from portkey_migrate.apps.objects.choice import changing_class, kind_in, objects_to_copy
from portkey_migrate.apps.objects.copying import pins_images
from portkey_migrate.apps.platform.ingress_known import ingress_of
from portkey_migrate.apps.platform.no_gitops import NoGitOps
from portkey_migrate.apps.platform.product import listing
from portkey_migrate.apps.platform.shared_deployers import others_among
from portkey_migrate.apps.platform.steps_flux import KeepClaim, ResumeFlux, SuspendFlux
from portkey_migrate.core.cluster.context import Context, PlannedCall
from portkey_migrate.core.cluster.names import FLUX
from portkey_migrate.core.cluster.workloads import BUILT_IN, OWNERS, is_off
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Check, Confirm, Item
from portkey_migrate.core.model import AppInventory, Ref, value_at
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.kind_names import kind_name
from portkey_migrate.core.text import listed

#: Kinds of Flux with the groups of their labels, which Flux sets on each object that it deploys (facts/flux#labels).
_GROUPS = {"Kustomization": "kustomize.toolkit.fluxcd.io", "HelmRelease": "helm.toolkit.fluxcd.io"}


class Flux(NoGitOps):
    """The app's Kustomization and HelmReleases are suspended during the move. Talos gets copies of them and of the app's objects.

    Flux takes these objects over when all apps of the Kustomization are committed. An app that Flux does not deploy is moved as without
    GitOps.
    """

    name = FLUX
    deployer_kinds = tuple(_GROUPS)

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return listing(self.side, "", *_GROUPS)

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """Those of the app, and at last the objects of Flux. Talos has a Kustomization of its own in place of one that deploys Kustomizations."""
        source, target = ingress_of(inventory.platforms, "source"), ingress_of(inventory.platforms, "target")
        if inventory.deployed_by and changing_class(inventory):
            raise Blocked(f"Git contains routes for {source.name}, and Flux would apply them on the target, which has {target.name}")
        _refuse_node_folders(inventory)
        copied = []
        for name in inventory.deployed_by:
            if "Kustomization" not in _deployed(name, context):
                self._require_source(name, context.get(Ref("source", *name.split("/"))).object or {}, context)
                copied.append(name)
        return objects_to_copy([*super().objects(inventory, context), *copied], inventory, context)

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        others = {name: others_among(chain(*_deployed(name, context).values()), inventory) for name in inventory.deployed_by}
        return tuple(SharedDeployer(name, names) for name, names in others.items() if names)

    def _require_source(self, name: str, deployer: Mapping[str, Any], context: Context) -> None:
        """The target needs the same GitRepository. That of a HelmRelease is copied with the app."""
        kind, namespace, _ = name.split("/")
        source = value_at(deployer, "spec.sourceRef")
        if kind != "Kustomization" or not source or not context.has_target:
            return
        if context.get(Ref("target", source["kind"], source.get("namespace", namespace), source["name"])).object is None:
            raise Blocked(f"{source['kind']} {source['name']} is not on the target", why="flux bootstrap, with the same repository")

    def pause(self, inventory: AppInventory) -> list[Item]:
        names = inventory.deployed_by if self.side == "source" else _copied_deployers(inventory)
        claims = [volume for volume in inventory.volumes if not volume.folder] if self.side == "source" and names else []
        return [*(KeepClaim(volume.namespace, volume.claim) for volume in claims), *(SuspendFlux(self.side, *name.split("/")) for name in names)]

    def check_paused(self) -> list[Item]:
        return [Check("flux-stays-paused")]

    def resume(self, inventory: AppInventory) -> list[Item]:
        if not inventory.deployed_by:
            return []
        names = _copied_deployers(inventory)
        return [Check("flux-can-resume"), *_announce_restart(inventory), *(ResumeFlux(self.side, *name.split("/")) for name in names)]


def _refuse_node_folders(inventory: AppInventory) -> None:
    """Flux does not show what it would apply, so nothing could prove that Git mounts the claim of a copied folder before Flux is resumed."""
    if inventory.deployed_by and (folders := ", ".join(volume.folder for volume in inventory.folders)):
        raise Blocked(
            f"Flux would mount the hostPath {folders} again on Talos, where it is empty",
            why="in Git, mount it through a claim with a `local` PersistentVolume, "
            f"or if the app does not need the files: phases/apps.yaml: leave-behind: [{folders}]",
        )


def _copied_deployers(inventory: AppInventory) -> list[str]:
    return [name for name in inventory.deployed_by if name in inventory.objects]


def _announce_restart(inventory: AppInventory) -> list[Item]:
    """Flux sets each image back to what Git says, and Kubernetes replaces the Pods then (facts/flux#drift)."""
    restarted = [f"{member.kind} {member.name}" for member in inventory.members if member.kind in OWNERS and not is_off(member)]
    if not restarted or not pins_images(inventory) or not _copied_deployers(inventory):
        return []
    when = "when the last app of its Kustomization or HelmRelease is committed" if inventory.shared_deployers else "now"
    return [
        Confirm(
            f"Flux takes over {listed(restarted)} {when}. An image that Git names by a tag loses the digest that the move has added, "
            "and its Pods restart once. Continue?"
        )
    ]


def _deployed(name: str, context: Context) -> Mapping[str, Sequence[str]]:
    """What a Kustomization has applied, or the workloads of a HelmRelease, by kind. Hundreds of apps can ask this of one Kustomization."""

    def by_kind(names: Iterable[str]) -> dict[str, list[str]]:
        return {kind: list(group) for kind, group in groupby(sorted(names), kind_in)}

    if kind_in(name) == "HelmRelease":
        return by_kind(context.remembered("workloads of HelmReleases", lambda: _workloads_by_release(context)).get(name, ()))
    ref = Ref("source", *name.split("/"))
    return context.remembered(f"objects of {name}", lambda: by_kind(map("/".join, _contents(context.get(ref).object or {}))))


def _workloads_by_release(context: Context) -> dict[str, list[str]]:
    releases: dict[str, list[str]] = {}
    for kind in BUILT_IN:
        for workload in context.list("source", kind):
            for release in _deployer("HelmRelease", workload):
                releases.setdefault(release, []).append(f"{kind}/{workload['metadata']['namespace']}/{workload['metadata']['name']}")
    return releases


def _contents(deployer: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    """Kind, namespace and name of each object that a Kustomization has applied.

    Its inventory has them as NAMESPACE_NAME_GROUP_KIND, with two underscores for a colon in a name.
    """
    for entry in value_at(deployer, "status.inventory.entries") or []:
        namespace, _, rest = entry["id"].partition("_")
        name, group, kind = rest.rsplit("_", 2)
        yield kind_name(group, kind), namespace, name.replace("__", ":")


def _deployer(kind: str, deployed: Mapping[str, Any]) -> Iterator[str]:
    """The object of Flux that has deployed this one."""
    labels = deployed.get("metadata", {}).get("labels") or {}
    if name := labels.get(f"{_GROUPS[kind]}/name"):
        yield f"{kind}/{labels.get(f'{_GROUPS[kind]}/namespace', '')}/{name}"
