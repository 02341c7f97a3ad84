"""The values of a chart that differ on Talos, and those about which the operator has to decide.

No value of K3s is written, except addresses and images.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Network
from typing import Any

from portkey_migrate.core.cluster.load_balancer_classes import CLASS, private_class
from portkey_migrate.core.cluster.names import LOCAL_PATH, is_default_class
from portkey_migrate.core.model import flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.yaml_writer import Setting, decide
from portkey_migrate.inspection.network.cluster_networks import FIXED_PLACES
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.planning.home import Home, once_per_home
from portkey_migrate.planning.platform import rook
from portkey_migrate.planning.platform.addresses import kept, of_machines
from portkey_migrate.planning.platform.ingress_addresses import ingress_addresses
from portkey_migrate.planning.platform.longhorn_values import longhorn_values
from portkey_migrate.planning.platform.releases import Release
from portkey_migrate.systems.helm import address_requests, load_balancer_classes, texts_in
from portkey_migrate.systems.talos import longhorn_disks

_ADDRESS = re.compile(r"(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}(?:/\d{1,2})?(?!\.?\d)")
_PATH_OF_K3S = re.compile(r"/(?:var/lib|etc)/rancher|/run/k3s|k3s\.io/")
_FOLDER = re.compile(r"(^|\.)(kubeletRootDir|kubeletDir)$")
_DEFAULTS_OF_LOCAL_PATH = {"reclaimPolicy": "Delete", "volumeBindingMode": "WaitForFirstConsumer"}
_QUESTIONS = ((re.compile(r"\.existingClaim$"), "this PVC is not copied"),)


def overrides_of(release: Release, home: Home) -> dict[str, Setting]:
    """The overrides of a release, by the path of each value. None: Talos does not get the value of K3s."""
    values = flatten({field: value for field, value in release.values.items() if field != "sops"})
    replaced = {value_at(service, CLASS) for service in home.source.all("Service") if not private_class(service)}
    classes = [path for path, name in load_balancer_classes(release.values).items() if name in replaced]
    cluster_ips = [path for path in values if home.shared_service_network and re.search(r"(?i)clusterIPs?$", path)]
    requests = (path for path in address_requests(release.values) if path not in cluster_ips)
    found = {path: _address_on_talos(path, values[path], home) for path in (*requests, *classes)}
    for path, value in values.items():
        if value and path not in (*found, *cluster_ips) and (override := _override(path, value, home)):
            found[path] = override
    prefix = f"{release.chart}." if release.folder else ""
    for path, value, reason in _needed_on_talos(release, home) if release.has_usual_chart else ():
        own = values.get(prefix + path)
        if path == "args" and own:  # the other arguments stay, and are not written
            found |= {} if any(value[0] in str(word) for word in own) else {f"{prefix}args[{len(own)}]": Setting(value[0], reason)}
        elif own != value:
            found[prefix + path] = Setting(value, reason)
    for path, value, reason in longhorn_values(release, home) if release.component.name == LONGHORN else ():
        found[path] = _override(path, value, home) or Setting(value, reason)
    return found | {path: Setting(value, reason) for path, value, reason in rook.without_pools(release, home)}


def _address_on_talos(path: str, value: Any, home: Home) -> Setting:
    if path.endswith("externalIPs") and (staying := sorted(of_machines(home).intersection(texts_in(value)))):
        return Setting(staying, "the nodes keep these IP addresses")
    is_kept = kept(home).intersection(texts_in(value))
    return Setting(None, "Cilium gives it the same IP address" if is_kept else "Talos has its own IP addresses")


def _needed_on_talos(release: Release, home: Home) -> Iterator[tuple[str, Any, str]]:
    yield from release.component.overrides
    if release.component.name == "local-path-provisioner" and home.source.all("PodVolumeBackup.velero.io"):
        yield "storageClass.defaultVolumeType", "local", "Velero skips hostPath volumes"
    if not release.has_values_of_k3s:
        yield from ((path, value, "as on K3s") for path, value in _settings_without_values(release, home).items())


def _settings_without_values(release: Release, home: Home) -> dict[str, Any]:
    """What the objects of K3s say where its Helm values are not known. The StorageClass of local-path has its own settings."""
    settings = dict(release.component.without_release)
    if release.component.name != "local-path-provisioner":
        return settings
    storage_class = home.source.cluster.get(ObjectKey("StorageClass", "", LOCAL_PATH)) or {}
    if provisioner := storage_class.get("provisioner"):
        settings["storageClass.provisionerName"] = provisioner
    for field, default in _DEFAULTS_OF_LOCAL_PATH.items():
        if storage_class.get(field, default) != default:
            settings[f"storageClass.{field}"] = storage_class[field]
    return settings | ({"storageClass.defaultClass": True} if _is_local_path_default(home) else {})


def _is_local_path_default(home: Home) -> bool:
    """It also is if it takes the copies of another storage."""
    defaults = [found["metadata"]["name"] for found in home.source.all("StorageClass") if is_default_class(found)]
    return "local-path" in defaults or not defaults or home.products[1].volumes == LOCAL_PATH


def _override(path: str, value: Any, home: Home) -> Setting | None:
    if path.endswith("defaultDataPath") and str(value).rstrip("/") != longhorn_disks.FOLDER:
        question = "a directory below /var/mnt that your machine configuration gives to Longhorn, or null to put all replicas on the system disk"
        return Setting(decide(question), "K3s uses a custom directory here, which may be on another disk")
    if _FOLDER.search(path):
        return Setting(None, "Talos uses the default directory")
    texts, traces = list(texts_in(value)), traces_of_k3s(value, home)
    on_talos = {str(old): str(new) for old, new in home.networks_on_talos.items() if new is not None}
    if traces and texts == value and traces <= on_talos.keys() and all(map(_ADDRESS.fullmatch, texts)):
        return Setting([on_talos.get(text, text) for text in texts], "with the CIDRs of Talos")
    if re.search("nodeSelector|ffinity|nodeName", path):
        traces |= {"k3s", *(machine.name for machine in home.machines)}.intersection(texts)
    reasons = [f"it refers to {', '.join(sorted(traces))} of K3s"] if traces else []
    reasons += [reason for pattern, reason in _QUESTIONS if pattern.search(path)]
    reasons += ["it refers to a directory on a node"] if "hostPath" in f"{path} {value}" else []
    reasons += ["it would open a second tunnel"] if any(re.search("cloudflare/cloudflared|tailscale/tailscale", text) for text in texts) else []
    return Setting(decide(f"its value on Talos or null, because {reasons[0]}. To keep it, delete this line"), "") if reasons else None


def traces_of_k3s(value: Any, home: Home) -> set[str]:
    """The addresses, networks and paths in a value that end with K3s. A network that only contains them, such as the LAN, stays."""
    text = " ".join(texts_in(value))
    traces, addresses = set(_PATH_OF_K3S.findall(text)), _ADDRESS.findall(text)
    own = list(_networks_of_k3s(home)) if addresses else []
    for address in addresses:
        with suppress(ValueError):
            network = IPv4Network(address, strict=False)
            traces |= {address} if any(map(network.subnet_of, own)) and not _is_the_same_on_talos(network, home) else set()
    return traces - _addresses_that_talos_gets(home) if traces else traces


@once_per_home
def _addresses_that_talos_gets(home: Home) -> set[str]:
    return kept(home) if home.all_at_once else set(ingress_addresses(home).moving)


def _is_the_same_on_talos(network: IPv4Network, home: Home) -> bool:
    """Whether it is a whole network of the cluster, or the address of its API server or its DNS, and Talos has that network too."""
    services = home.shared_service_network
    fixed = [IPv4Network(services.network_address + place) for place in FIXED_PLACES.values()] if services else []
    return home.networks_on_talos.get(network) == network or network in fixed


def _networks_of_k3s(home: Home) -> Iterator[IPv4Network]:
    published = (address for service in home.source.all("Service") for address in published_addresses(service))
    yield from home.networks_on_talos
    for text in {*(machine.address for machine in home.machines), *published, *home.api_addresses} - {"127.0.0.1"}:
        with suppress(ValueError):
            yield IPv4Network(text, strict=False)
