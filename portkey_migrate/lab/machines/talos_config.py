"""Machine configurations of Talos 1.12: how `talosctl gen config` writes and patches them, and what Talos refuses.

Reproduces facts/talos#machine-configuration.
"""

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any
from urllib.parse import urlsplit

import yaml

from portkey_migrate.lab.objects.store import Object

CONTROL_PLANE, WORKER = "controlplane", "worker"
_MACHINE_KEYS = frozenset({
    "type", "token", "ca", "acceptedCAs", "certSANs", "controlPlane", "kubelet", "pods", "network", "disks", "install", "files", "env", "time",
    "sysctls", "sysfs", "registries", "systemDiskEncryption", "features", "udev", "logging", "kernel", "seccompProfiles",
    "baseRuntimeSpecOverrides", "nodeLabels", "nodeAnnotations", "nodeTaints",
})  # fmt: skip
_CLUSTER_KEYS = frozenset({
    "id", "secret", "controlPlane", "clusterName", "network", "token", "aescbcEncryptionSecret", "secretboxEncryptionSecret", "ca", "acceptedCAs",
    "aggregatorCA", "serviceAccount", "apiServer", "controllerManager", "proxy", "scheduler", "discovery", "etcd", "coreDNS",
    "externalCloudProvider", "extraManifests", "extraManifestHeaders", "inlineManifests", "adminKubeconfig", "allowSchedulingOnMasters",
    "allowSchedulingOnControlPlanes",
})  # fmt: skip
_TOP_KEYS = frozenset({"version", "debug", "persist", "machine", "cluster"})
#: The kinds of further documents, with the keys that a plan for a VM uses.
_DOCUMENTS: dict[str, frozenset[str]] = {
    "HostnameConfig": frozenset({"auto", "hostname"}),
    "LinkAliasConfig": frozenset({"name", "selector"}),
    "LinkConfig": frozenset({"name", "up", "mtu", "addresses", "routes", "multicast"}),
    "VLANConfig": frozenset({"name", "vlanID", "vlanMode", "parent", "up", "mtu", "addresses", "routes", "multicast"}),
    "DHCPv4Config": frozenset({"name", "routeMetric", "ignoreHostname", "clientIdentifier", "duidRaw"}),
    "ResolverConfig": frozenset({"nameservers", "searchDomains"}),
    "Layer2VIPConfig": frozenset({"name", "link"}),
    "TimeSyncConfig": frozenset({"enabled", "bootTimeout", "ntp", "ptp"}),
    "RegistryMirrorConfig": frozenset({"name", "endpoints", "skipFallback"}),
    "RegistryAuthConfig": frozenset({"name", "username", "password", "auth", "identityToken"}),
    "RegistryTLSConfig": frozenset({"name", "clientIdentity", "ca", "insecureSkipVerify"}),
    "VolumeConfig": frozenset({"name", "provisioning", "encryption", "mount"}),
    "ExistingVolumeConfig": frozenset({"name", "discovery", "mount"}),
    "UserVolumeConfig": frozenset({"name", "volumeType", "provisioning", "filesystem", "encryption", "mount"}),
    "ExtensionServiceConfig": frozenset({"name", "configFiles", "environment"}),
    "WatchdogTimerConfig": frozenset({"device", "timeout"}),
}
#: Lists that a patch replaces. Talos appends to all others.
_REPLACED = frozenset({"podSubnets", "serviceSubnets", "rules"})


class ConfigError(Exception):
    """The reason for which Talos does not accept a configuration."""


def parse(text: str) -> list[Object]:
    """The documents of a configuration or a patch. Raises `ConfigError` for unknown kinds and keys."""
    try:
        documents = [one for one in yaml.load_all(text, yaml.CSafeLoader) if one]
    except yaml.YAMLError as error:
        raise ConfigError(f"failed to parse config: {str(error).splitlines()[0]}") from None
    for one in documents:
        if not isinstance(one, dict):
            raise ConfigError("missing kind")
        kind = one.get("kind", "")
        if kind and kind not in _DOCUMENTS:
            raise ConfigError(
                f'error decoding document {one.get("apiVersion", "")}/{kind}/ (line 1): "{kind}" "{one.get("apiVersion", "")}": not registered'
            )
        unknown = _unknown_keys(one)
        if unknown:
            place = f"{one.get('apiVersion', '')}/{kind}/{one.get('name', '')}" if kind else "v1alpha1"
            raise ConfigError(f"error decoding document {place} (line 1): unknown keys found during decoding:\n{yaml.safe_dump(unknown)}")
    return documents


def _unknown_keys(document: Object) -> Object:
    if document.get("kind"):
        known = _DOCUMENTS[document["kind"]] | {"apiVersion", "kind"}
        return {key: value for key, value in document.items() if key not in known}
    out = {key: value for key, value in document.items() if key not in _TOP_KEYS}
    for section, known in (("machine", _MACHINE_KEYS), ("cluster", _CLUSTER_KEYS)):
        unknown = {key: value for key, value in (document.get(section) or {}).items() if key not in known}
        if unknown:
            out[section] = unknown
    return out


def dump(documents: Iterable[Object]) -> str:
    return "---\n".join(yaml.dump(one, Dumper=yaml.CSafeDumper, sort_keys=False, width=10_000) for one in documents)


def patched(documents: Sequence[Object], patches: Iterable[Object]) -> list[Object]:
    """Merges patches into the documents of the same kind and name. Others are added."""
    out = [dict(one) for one in documents]
    for patch in patches:
        key = patch.get("kind", ""), patch.get("name", "")
        place = next((n for n, one in enumerate(out) if (one.get("kind", ""), one.get("name", "")) == key), None)
        if place is None:
            out.append(dict(patch))
        else:
            out[place] = _merged(out[place], patch)
    return out


def _merged(old: Any, new: Any, key: str = "") -> Any:
    if isinstance(old, Mapping) and isinstance(new, Mapping):
        both = {**old, **{name: _merged(old[name], value, name) if name in old else value for name, value in new.items()}}
        return {name: value for name, value in both.items() if new.get(name) != {"$patch": "delete"}}
    if isinstance(old, list) and isinstance(new, list) and key not in _REPLACED:
        return [*old, *new]
    return new


def generate(name: str, endpoint: str, secrets: Object, kind: str, kubernetes: str, install: Object) -> list[Object]:
    """The configuration for one type of machine, before any patch. `secrets`: the bundle of `gen secrets`."""
    certs, is_control_plane = secrets["certs"], kind == CONTROL_PLANE

    def pair(authority: str) -> Object:
        return {"crt": certs[authority]["crt"], "key": certs[authority]["key"] if is_control_plane else ""}

    version = kubernetes.removeprefix("v")
    kubelet = {"image": f"ghcr.io/siderolabs/kubelet:v{version}", "defaultRuntimeSeccompProfileEnabled": True, "disableManifestsDirectory": True}
    host_dns = {"enabled": True, "forwardKubeDNSToHost": True}
    machine: Object = {
        "type": kind, "token": secrets["trustdinfo"]["token"], "ca": pair("os"), "certSANs": [],
        "kubelet": kubelet,
        "network": {}, "install": {**install, "wipe": False, "grubUseUKICmdline": True},
        "features": {"diskQuotaSupport": True, "kubePrism": {"enabled": True, "port": 7445}, "hostDNS": host_dns},
    }  # fmt: skip
    cluster: Object = {
        **secrets["cluster"], "controlPlane": {"endpoint": endpoint}, "clusterName": name,
        "network": {"dnsDomain": "cluster.local", "podSubnets": ["10.244.0.0/16"], "serviceSubnets": ["10.96.0.0/12"]},
        "token": secrets["secrets"]["bootstraptoken"], "ca": pair("k8s"),
        "discovery": {"enabled": True, "registries": {"kubernetes": {"disabled": True}, "service": {}}},
    }  # fmt: skip
    if is_control_plane:
        machine["nodeLabels"] = {"node.kubernetes.io/exclude-from-external-load-balancers": ""}
        cluster |= {
            "secretboxEncryptionSecret": secrets["secrets"]["secretboxencryptionsecret"], "aggregatorCA": pair("k8saggregator"),
            "serviceAccount": {"key": certs["k8sserviceaccount"]["key"]}, "etcd": {"ca": pair("etcd")},
            **{part: {"image": f"registry.k8s.io/{image}:v{version}"} for part, image in (
                ("apiServer", "kube-apiserver"), ("controllerManager", "kube-controller-manager"), ("proxy", "kube-proxy"),
                ("scheduler", "kube-scheduler"))},
        }  # fmt: skip
    return [
        {"version": "v1alpha1", "debug": False, "persist": True, "machine": machine, "cluster": cluster},
        {"apiVersion": "v1alpha1", "kind": "HostnameConfig", "auto": "stable"},
    ]


@dataclass(frozen=True)
class Config:
    """A configuration as the machine uses it."""

    documents: list[Object]

    @cached_property
    def machine(self) -> Object:
        return self._main.get("machine") or {}

    @cached_property
    def cluster(self) -> Object:
        return self._main.get("cluster") or {}

    @property
    def _main(self) -> Object:
        return next((one for one in self.documents if not one.get("kind")), {})

    def _of_kind(self, kind: str) -> list[Object]:
        return [one for one in self.documents if one.get("kind") == kind]

    @property
    def is_control_plane(self) -> bool:
        return bool(self.machine.get("type") == CONTROL_PLANE)

    @property
    def node_labels(self) -> dict[str, str]:
        """The labels that Talos gives to the Node."""
        return {str(key): str(value) for key, value in (self.machine.get("nodeLabels") or {}).items()}

    @property
    def hostname(self) -> str:
        return self.node_name.partition(".")[0]

    @property
    def node_name(self) -> str:
        """Reproduces facts/talos#names-with-dots."""
        named = next((one.get("hostname", "") for one in self._of_kind("HostnameConfig")), "")
        whole = str(named or (self.machine.get("network") or {}).get("hostname", ""))
        return whole if (self.machine.get("kubelet") or {}).get("registerWithFQDN") else whole.partition(".")[0]

    @property
    def addresses(self) -> list[str]:
        """The addresses of the machine's links."""
        return [str(one["address"]).partition("/")[0] for link in self._of_kind("LinkConfig") for one in link.get("addresses") or ()]

    @property
    def virtual_addresses(self) -> list[str]:
        return [str(one["name"]) for one in self._of_kind("Layer2VIPConfig")]

    @property
    def endpoint(self) -> str:
        return str((self.cluster.get("controlPlane") or {}).get("endpoint", ""))

    @property
    def authority(self) -> str:
        """The CA of Kubernetes, in base64."""
        return str((self.cluster.get("ca") or {}).get("crt", ""))

    @property
    def install_disk(self) -> str:
        return str((self.machine.get("install") or {}).get("disk", ""))

    @property
    def accepts_pods(self) -> bool:
        return not self.is_control_plane or bool(self.cluster.get("allowSchedulingOnControlPlanes"))

    def validate(self) -> None:
        """Raises `ConfigError` with all reasons, as Talos lists them."""
        errors: list[str] = []
        if not self.machine:
            errors.append("machine instructions are required")
        if not self.endpoint:
            errors.append("cluster controlplane endpoint is required")
        elif urlsplit(self.endpoint).scheme != "https":
            errors.append("invalid controlplane endpoint: url scheme must be https")
        install = self.machine.get("install") or {}
        if not install.get("disk") and not install.get("diskSelector"):
            errors.append("either install disk or diskSelector should be defined")
        if self.machine.get("type") not in (CONTROL_PLANE, WORKER):
            errors.append(f'unknown machine type "{self.machine.get("type", "")}"')
        elif self.is_control_plane and not (self.machine.get("ca") or {}).get("key"):
            errors.append("issuing CA key is required for controlplane nodes (.machine.ca.key)")
        elif not self.is_control_plane and (self.machine.get("ca") or {}).get("key"):
            errors.append("issuing Talos API CA key is not allowed on non-controlplane nodes (.machine.ca)")
        errors += self._document_errors()
        if errors:
            noun = "error" if len(errors) == 1 else "errors"
            raise ConfigError(f"{len(errors)} {noun} occurred:\n" + "".join(f"\t* {one}\n" for one in errors) + "\n")

    def _document_errors(self) -> list[str]:
        out: list[str] = []
        for one in self._of_kind("HostnameConfig"):
            if "auto" not in one and not one.get("hostname"):
                out.append("either 'auto' or 'hostname' must be set")
            if one.get("hostname") and one.get("auto", "off") not in ("off", False):  # YAML 1.1 reads `off` as false
                out.append("'auto' and 'hostname' cannot be set at the same time")
        for one in self._of_kind("Layer2VIPConfig"):
            try:
                ipaddress.ip_address(str(one.get("name", "")))
            except ValueError:
                out.append(f'name must be a valid IP address: ParseAddr("{one.get("name", "")}"): unable to parse IP')
            if not one.get("link"):
                out.append("link must be specified")
        out += ["link selector is required" for one in self._of_kind("LinkAliasConfig") if not (one.get("selector") or {}).get("match")]
        return out
