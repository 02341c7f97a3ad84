"""Describes a home for the lab, so that a rehearsal is about the reader's own apps.

The file has the format of `lab/worlds/*.yaml`. It is made from `Contents`, so it cannot contain a secret. What the lab cannot simulate is simplified
or left out, and the file says so: `simplified` lists sentences, and `not-simulated` has a reason for each subject of the plan.
"""

from __future__ import annotations

import hashlib
import math
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import Any

from portkey_migrate.inspection.components import component_of
from portkey_migrate.inspection.contents import Contents
from portkey_migrate.inspection.home import Home
from portkey_migrate.inspection.phases import phases
from portkey_migrate.inspection.products import LOCAL_PATH, NFS
from portkey_migrate.inspection.simulated_apps import CLASSES, NotSimulated, SimulatedApp, simulate
from portkey_migrate.model import value_at
from portkey_migrate.systems.names import ARGOCD, CEPH_RBD, FLUX
from portkey_migrate.systems.placement import quantity
from portkey_migrate.yaml_writer import entry, value

_ENGINES, _INGRESSES = ("none", FLUX, ARGOCD), ("traefik", "ingress-nginx")
_POOL = 10  # addresses for Services
_ALWAYS = (
    "Each app is one container, which answers requests with a fixed page.",
    "How much data a volume contains is not known. Each copy takes as long as for a full volume.",
)
_WITH_ARGOCD = "There are no ApplicationSets. A real one can resume the sync that a move has paused."
_NO_TARGET = "The Talos cluster does not exist yet. It is simulated with one machine and everything that the plan installs."


def simulation(home: Home) -> tuple[str, Sequence[str]]:
    """The text of the file, and what is not simulated. The text is "" if the lab lacks a product that everything needs."""
    if missing := dict.fromkeys(_missing_products(home)):
        return "", [f"this home, because the lab has no {', '.join(missing)}"]
    apps, left_out = dict[str, SimulatedApp](), dict(_other_subjects(home))
    for app in home.apps:
        try:
            apps[app.name] = simulate(app, home)
        except NotSimulated as reason:
            left_out[f"app/{app.name}"] = str(reason)
    for one in apps.values():
        one.call(apps)
    simplified = [
        *_ALWAYS,
        *([_NO_TARGET] if home.target is None else []),
        *([_WITH_ARGOCD] if home.products[0].gitops == ARGOCD else []),
        *(text for one in apps.values() for text in one.simplified),
    ]
    lines = [
        "# This home as `migrate init` saw it, for `migrate rehearse`. Each `migrate init` writes it again: to change it, use a copy with --world."
    ]
    lines += [entry("name", home.name), entry("dns", {one.facts["host"]: _ingress(home, "source") for one in apps.values()}), "", "clusters:"]
    for side in ("source", "target"):
        lines += [f"  {side}:", *(f"    {entry(key, one)}" for key, one in _cluster(home, side, apps).items())]
    images = {str(one.facts["image"]) for one in apps.values()}
    tags = {image: f"sha256:{hashlib.sha256(image.encode()).hexdigest()}" for image in sorted(images) if "@" not in image}
    lines += ["", "images:" if tags else "images: {}", *(f"  {value(image)}: {digest}" for image, digest in tags.items())]
    lines += ["", "apps:" if apps else "apps: {}", *(f"  {entry(name, one.facts)}" for name, one in apps.items())]
    lines += ["", "simplified:", *(f"  - {value(one)}" for one in simplified)]
    lines += ["", "not-simulated:" if left_out else "not-simulated: {}", *(f"  {entry(name, one)}" for name, one in left_out.items())]
    return "\n".join(lines) + "\n", [f"{name.removeprefix('app/')} ({why})" for name, why in left_out.items() if name.startswith("app/")]


def _missing_products(home: Home) -> Iterator[str]:
    """Products that the lab cannot combine with others."""
    for one in home.products:
        yield from (name or "ingress controller" for name, known in ((one.gitops, _ENGINES), (one.ingress, _INGRESSES)) if name not in known)
        yield from [one.volumes] if one.volumes and one.volumes not in CLASSES else []


def _other_subjects(home: Home) -> Iterator[tuple[str, str]]:
    """The subjects of the plan that are no apps and cannot run in the lab, each with the reason."""
    items = (item for phase in phases(home) for row in phase.rows for item in (row if isinstance(row, list) else [row]))
    for one in items:
        if one.values.get("task") == "move-ingress-address":
            yield "task/move-ingress-address", "the ingress gets its address from MetalLB, and only that of Cilium can be moved"
        elif home.target is None and "ask" not in one.values:
            yield from ((f"{kind}/{one.values[kind]}", "Talos is simulated as installed") for kind in ("node", "task") if kind in one.values)


def _cluster(home: Home, side: str, apps: Mapping[str, SimulatedApp]) -> dict[str, Any]:
    contents, products = (home.source, home.products[0]) if side == "source" else (home.target, home.products[1])
    used = {one.storage for one in apps.values()} if side == "source" else set[str]()
    classes = {CLASSES[name] for name in used | {products.volumes} if name}
    addresses = "servicelb" if _ingress(home, side) in {one.address for one in home.machines} else "metallb"  # ServiceLB uses those of the nodes
    system = "k3s" if side == "source" else "talos"
    info = value_at(next(iter(contents.all("Node")), {}), "status.nodeInfo") if contents is not None else None
    out: dict[str, Any] = {
        "version": (info or {}).get("kubeletVersion", "v1.35.0"),
        "system": (info or {}).get("osImage", "Talos (v1.12.3)"),
        "products": [
            system,
            products.ingress,
            addresses,
            *(name for name in (LOCAL_PATH, NFS) if CLASSES[name] in classes),
            *({products.gitops} - {"none"}),
        ],
        "ingress": _ingress(home, side),
    }
    if addresses == "metallb":
        out["pool"] = _pool(home, side)
    if CLASSES[CEPH_RBD] in classes:
        out["storage-class"] = CLASSES[CEPH_RBD]
    if CLASSES[NFS] in classes:
        out["nfs"] = _export(contents) or _export(home.source) or {"server": _free(home, 3), "path": f"/export/{side}"}
    if products.gitops == FLUX:
        out["flux"] = _flux(contents, side, apps)
    if products.gitops == ARGOCD:
        there = {one["metadata"]["name"] for one in contents.all("Application")} if contents is not None else set(apps)
        out["applications"] = [name for name, one in apps.items() if one.facts["deployed"] == ARGOCD and name in there]
    if any(machine.etcd for machine in home.machines) and side == "source":
        out["datastore"] = "etcd"
    return {**out, "nodes": _nodes(home, side)}


def _nodes(home: Home, side: str) -> dict[str, Any]:
    contents = home.source if side == "source" else home.target
    if contents is None:
        return {"talos": {"ip": _free(home, 1), "cpu": "8", "memory": "32768Mi"}}
    servers = {one.name for one in home.machines if one.server}
    out = {}
    for node in contents.all("Node"):
        address = next((one["address"] for one in value_at(node, "status.addresses") or [] if one.get("type") == "InternalIP"), "")
        size = value_at(node, "status.allocatable") or {}
        name = str(node["metadata"]["name"])
        agent = {"agent": True} if side == "source" and servers and name not in servers else {}
        out[name] = {"ip": address, "cpu": str(max(math.floor(quantity(size.get("cpu", "1"))), 1)), "memory": size.get("memory", "4096Mi"), **agent}
    return out


def _flux(contents: Contents | None, side: str, apps: Mapping[str, SimulatedApp]) -> dict[str, Any]:
    """The apps that Git lists for a cluster. On Talos they can be suspended."""
    if side == "source":
        return {"path": "clusters/source", "apps": [name for name, one in apps.items() if one.facts.get("deployed") in ("flux", "helm-release")]}
    found = {one["metadata"]["name"]: bool(value_at(one, "spec.suspend")) for one in (contents.all("Kustomization") if contents is not None else ())}
    listed = [name for name in apps if name in found]
    return {"path": "clusters/target", "apps": listed, "suspend": bool(listed) and all(found[name] for name in listed)}


def _export(contents: Contents | None) -> dict[str, str] | None:
    """The NFS folder in which a cluster's provisioner creates volumes."""
    programs = [one for one in contents.all("Deployment") if "nfs" in component_of(one)] if contents is not None else []
    volumes = (volume for one in programs for volume in value_at(one, "spec.template.spec.volumes") or [])
    return next(({"server": one["nfs"]["server"], "path": one["nfs"]["path"]} for one in volumes if one.get("nfs")), None)


# ---- addresses ----


def _ingress(home: Home, side: str) -> str:
    found = [*home.addresses(side), *([one.address for one in home.machines if one.address] if side == "source" else [])]
    return found[0] if found else _free(home, 2)


def _free(home: Home, number: int) -> str:
    """An address of the machines' network that no machine and no ingress has."""
    address = next((one.address for one in home.machines if "." in one.address), "192.168.0.0")
    taken = _taken(home)
    return [str(one) for one in ip_network(f"{address}/24", strict=False).hosts() if str(one) not in taken][-number * _POOL]


def _taken(home: Home) -> set[str]:
    return {*(one.address for one in home.machines), *home.addresses("source"), *home.addresses("target")}


def _pool(home: Home, side: str) -> str:
    """The ingress has the first address of its range."""
    first = ip_address(_ingress(home, side))
    others = _taken(home) - {str(first)}
    size = next((n for n in range(1, _POOL) if str(first + n) in others), _POOL)
    return f"{first}-{first + size - 1}"
