"""Describes a home for the lab, so that a rehearsal is about the reader's own apps.

The file has the format of `lab/worlds/*.yaml`. Each app has the objects that discovery assigns to it (`simulated_apps.py`). What the lab cannot
simulate is simplified or left out, and the file says so: `simplified` lists sentences, and `not-simulated` has a reason for each subject of the plan.
"""

import json
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import Any

from portkey_migrate.core.cluster.names import ARGOCD, CEPH_RBD, FLUX, LOCAL_PATH
from portkey_migrate.core.model import value_at
from portkey_migrate.core.yaml_writer import entry, value
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.storage.ways import NFS
from portkey_migrate.planning.files.phases import phases
from portkey_migrate.planning.for_the_lab.simulated_apps import CEPH_CLASS, LOCAL_CLASS, NFS_CLASS, SimulatedUse
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.k3s.products import component_of

_SEED_THE_PLATFORM = (
    *("seed-global-secrets", "seed-ceph-access", "copy-traefik-certificates", "services-are-in-their-networks"),
    *("platform-fits-talos", "copy-platform", "copy-helm-releases", "copy-what-acts-outside"),
)
_INGRESSES = ("traefik", "ingress-nginx")
_INSTALL_WHAT_THE_LAB_HAS = tuple(f"install-{product}" for product in ("metallb", LOCAL_PATH))
#: The main storage of a cluster → its class in the lab. Any other has volumes that only this cluster can use, as local-path does.
_CLASSES = {NFS: NFS_CLASS, CEPH_RBD: CEPH_CLASS}
_POOL = 10  # addresses for Services
_NEED_NO_MACHINE = ("export-k3s", "move-ingress-address", "names-lead-to-talos")
_ALWAYS = (
    "Each container answers requests with a fixed page. A Pod needs no resources, and can run on any node.",
    "The amount of data in a volume is not known. Each copy takes as long as for a full volume.",
)
_WITH_ARGOCD = "There are no ApplicationSets. A real one can resume the sync that a move has paused."
_WITH_TRAEFIK = "A route has only the Middlewares of its own namespace, and none of them asks for a login."
_NO_TARGET = "The Talos cluster does not exist yet. It is simulated with one node and everything that the plan installs."


def simulation(home: Home) -> tuple[str, Sequence[str]]:
    """The text of the file, and the apps that are not simulated, each with the reason."""
    use = SimulatedUse(home, _controller(home, "source"))
    obstacles = {app.name: obstacle for app in home.apps if (obstacle := use.obstacle(app.name))}
    names = {app.name for app in home.apps} - obstacles.keys()
    apps = {app.name: use.facts(app, names) for app in home.apps if app.name in names}
    left_out = dict(_other_subjects(home)) | {f"app/{name}": obstacle for name, obstacle in obstacles.items()}
    classes = {use.objects.class_of(claim) for name in apps for claim in home.assignment.apps[name].claims}
    simplified = [
        *_ALWAYS,
        *([_NO_TARGET] if home.target is None else []),
        *([_WITH_ARGOCD] if home.products[0].gitops == ARGOCD else []),
        *([_WITH_TRAEFIK] if home.source.all("Middleware") else []),
        *(text for name in apps for text in use.simplifications(name)),
    ]
    hosts = [host["host"] for facts in apps.values() for host in facts["hosts"].values()]
    lines = [
        "# Your setup as `migrate init` saw it, for `migrate rehearse`. Each `migrate init` overwrites it: to change it, use a copy with --world."
    ]
    lines += [entry("name", home.name), entry("dns", dict.fromkeys(hosts, _ingress(home, "source"))), "images: {}", "", "clusters:"]
    for side in ("source", "target"):
        lines += [f"  {side}:", *(f"    {entry(key, one)}" for key, one in _cluster(home, side, apps, classes).items())]
    lines += ["", "apps:" if apps else "apps: {}", *(line for name, facts in apps.items() for line in _app_lines(name, facts))]
    lines += ["", "simplified:", *(f"  - {value(one)}" for one in simplified)]
    lines += ["", "not-simulated:" if left_out else "not-simulated: {}", *(f"  {entry(name, one)}" for name, one in left_out.items())]
    return "\n".join(lines) + "\n", [f"{name} ({obstacle})" for name, obstacle in obstacles.items() if home.assignment.apps[name].workloads]


def _app_lines(name: str, facts: Mapping[str, Any]) -> Iterator[str]:
    """One line for each field and for each object. They are JSON, which is written many times faster than other YAML."""
    yield f"  {json.dumps(name)}:"
    for field, content in facts.items():
        if field in ("manifests", "by-hand") and content:
            yield from (f"    {field}:", *(f"    - {json.dumps(manifest)}" for manifest in content))
        else:
            yield f"    {field}: {json.dumps(content)}"


def _controller(home: Home, side: str) -> str:
    """Each simulated cluster has an ingress controller. If the plan names none, `migrate` does not use it."""
    ingress = home.products[side == "target"].ingress
    return ingress if ingress in _INGRESSES else _INGRESSES[0]


def _other_subjects(home: Home) -> Iterator[tuple[str, str]]:
    """The subjects of the plan that are no apps and cannot run in the lab, each with the reason."""
    items = (item for phase in phases(home) for row in phase.rows for item in (row if isinstance(row, list) else [row]))
    for item in (item for item in items if item.values.get("task") not in _NEED_NO_MACHINE):
        if item.values.get("task") == "vm-snapshots":
            yield "task/vm-snapshots", "the simulated machines are not VMs"
        elif "volumes" in item.values:
            if item.values["volumes"]["cluster"] == "talos":
                yield f"task/{item.values['task']}", "the simulated Talos does not get the K3s nodes"
        elif home.target is None and "ask" not in item.values:
            yield from ((f"{kind}/{item.values[kind]}", "Talos is simulated as installed") for kind in ("node", "task") if kind in item.values)
        elif "copies" in item.values or "k3s:" in str(item.values.get("run")) or item.values.get("task") in _SEED_THE_PLATFORM:
            yield f"task/{item.values['task']}", "the simulated K3s lacks the values and settings of your platform"
        elif str(item.values.get("task")).startswith(_INSTALL_WHAT_THE_LAB_HAS):
            yield f"task/{item.values['task']}", "the simulated Talos has that already"


def _cluster(home: Home, side: str, apps: Mapping[str, Mapping[str, Any]], used: Collection[str]) -> dict[str, Any]:
    """`used`: the classes of the claims on K3s."""
    contents, products = (home.source, home.products[0]) if side == "source" else (home.on_talos, home.products[1])
    classes = {*used, *([_CLASSES.get(products.volumes, LOCAL_CLASS)] if products.volumes else [])}
    addresses = "servicelb" if _ingress(home, side) in {one.address for one in home.machines} else "metallb"  # ServiceLB uses those of the nodes
    system = "k3s" if side == "source" else "talos"
    info = value_at(next(iter(contents.all("Node")), {}), "status.nodeInfo") or {}
    out: dict[str, Any] = {
        "version": info.get("kubeletVersion", "v1.35.0"),
        "system": info.get("osImage", "Talos (v1.12.3)"),
        "products": [
            system,
            _controller(home, side),
            addresses,
            *(name for name, offered in ((LOCAL_PATH, LOCAL_CLASS), (NFS, NFS_CLASS)) if offered in classes),
            *({products.gitops} - {"none"}),
        ],
        "ingress": _ingress(home, side),
    }
    if addresses == "metallb":
        out["pool"] = _pool(home, side)
    if CEPH_CLASS in classes:
        out["storage-class"] = CEPH_CLASS
    if NFS_CLASS in classes:
        out["nfs"] = _export(contents) or _export(home.source) or {"server": _free(home, 3), "path": f"/export/{side}"}
    if products.gitops == FLUX:
        out["flux"] = _flux(contents, side, apps)
    if products.gitops == ARGOCD:
        there = {one["metadata"]["name"] for one in home.source.all("Application")} if side == "source" else set(apps)
        out["applications"] = [name for name, facts in apps.items() if facts["deployed"] == ARGOCD and name in there]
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
        address = address_of(node)
        size = value_at(node, "status.allocatable") or {}
        name = str(node["metadata"]["name"])
        agent = {"agent": True} if side == "source" and servers and name not in servers else {}
        out[name] = {"ip": address, "cpu": str(max(math.floor(quantity(size.get("cpu", "1"))), 1)), "memory": size.get("memory", "4096Mi"), **agent}
    return out


def _flux(contents: Contents, side: str, apps: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    """The apps that Git lists for a cluster. On Talos they can be suspended."""
    if side == "source":
        return {"path": "clusters/source", "apps": [name for name, facts in apps.items() if facts["deployed"] in ("flux", "helm-release")]}
    found = {one["metadata"]["name"]: bool(value_at(one, "spec.suspend")) for one in contents.all("Kustomization")}
    listed = [name for name in apps if name in found]
    return {"path": "clusters/target", "apps": listed, "suspend": bool(listed) and all(found[name] for name in listed)}


def _export(contents: Contents) -> dict[str, str] | None:
    """The NFS folder in which a cluster's provisioner creates volumes."""
    programs = [one for one in contents.all("Deployment") if "nfs" in component_of(one)]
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
