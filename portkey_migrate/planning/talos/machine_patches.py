"""The patches with which `migrate init` gives Talos the VLANs of the machines and the flags of K3s."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import is_prerelease
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import is_custom
from portkey_migrate.inspection.nodes.devices import NVIDIA_LABEL
from portkey_migrate.machines.talos import links, options, token_signing
from portkey_migrate.planning.home import Home, once_per_home
from portkey_migrate.planning.k3s.machines import Machine
from portkey_migrate.planning.k3s.networks import networks_of
from portkey_migrate.planning.kubernetes_version import AS_ON_K3S, kubernetes_for_talos
from portkey_migrate.systems.talos import flags, vlans
from portkey_migrate.systems.talos.documents import Document
from portkey_migrate.systems.talos.schematics import NVIDIA_PATCH

#: facts/talos#nvidia
_FOR_NVIDIA = {
    "machine": {
        "kernel": {"modules": [{"name": name} for name in ("nvidia", "nvidia_uvm", "nvidia_drm", "nvidia_modeset")]},
        "sysctls": {"net.core.bpf_jit_harden": "1"},
        "nodeLabels": {NVIDIA_LABEL: "true"},
    }
}
_ABOUT_GATES = (
    "K3s has objects whose kinds need these flags. Check them if you raise `target.kubernetes`: the API server does not start with an unknown gate."
)
_ABOUT_THE_ISSUER = "Talos issues ServiceAccount tokens as K3s did. With this issuer, its secrets also get the signing key of K3s."


class Patch(NamedTuple):
    file: str
    comment: str
    documents: Sequence[Document]

    @property
    def text(self) -> str:
        return f"# {self.comment}\n" + "---\n".join(map(yaml_writer.document, self.documents))


def patches_of(home: Home, machine: Machine) -> list[Patch]:
    name = machine.name
    of_cluster = flags.of_control_plane(home.source.all("Node")) if name in home.order.control_planes else []
    of_kubelet = flags.of_kubelet(home.source.cluster[ObjectKey("Node", "", name)])
    of_vlans = vlans.patch(machine.facts.hardware, machine.address, str(networks_of(home.source).pods))
    patches = [
        Patch("talos/control-plane-flags.yaml", "The flags of the K3s servers that are safe on Talos.", flags.patch(of_cluster)),
        Patch("talos/feature-gates.yaml", _ABOUT_GATES, flags.gates(of_cluster) if _needs_the_gates_of_k3s(home) else []),
        Patch(f"talos/kubelet-{name}.yaml", f"The flags of the kubelet on {name} that are safe on Talos.", flags.patch(of_kubelet)),
        Patch(NVIDIA_PATCH, "For the nodes with an NVIDIA GPU.", [_FOR_NVIDIA] if machine in home.with_nvidia else []),
        Patch(f"talos/vlans-{name}.yaml", f"The VLANs of {name}, as on K3s. net0 is the network interface with the node's IP address.", [*of_vlans]),
    ]
    return [patch for patch in patches if patch.documents]


@once_per_home
def patches_of_all(home: Home) -> list[Patch]:
    """Workers ignore the issuer. All nodes get it, so that a control plane which is added later has it too."""
    documents = token_signing.issuer_patch(home.assignment, home.source.all("Node")) if home.converted else []
    return [Patch("talos/token-issuer.yaml", _ABOUT_THE_ISSUER, documents)] if documents else []


@once_per_home
def _needs_the_gates_of_k3s(home: Home) -> bool:
    """Whether K3s has an object of a gated kind, and Talos gets the same version of Kubernetes."""
    built_in = (found for key, found in home.source.cluster.items() if not is_custom(key))
    return kubernetes_for_talos(home)[1] == AS_ON_K3S and any(is_prerelease(found["apiVersion"]) for found in built_in)


def files(home: Home) -> dict[str, str]:
    own = [*patches_of(home, machine) for machine in home.converted]
    return {patch.file: patch.text for patch in (*patches_of_all(home), *own)}


def doubts(home: Home) -> Iterator[str]:
    """What no patch has. For machines that are converted, a check names the flags."""
    nodes = home.source.all("Node")
    if not home.converts_machines:
        found = flags.of_control_plane(nodes)
        found += [*flags.of_kubelet(node) for node in nodes]
        if found:
            yield f"K3s runs with {options.described(found)}. Set those that you need on Talos: docs/guides/convert-a-node.md#k3s-flags."
    unwritten = ((links.unwritable(one.facts.hardware, one.address), one.name) for one in home.converted if not one.is_on_vpn)
    for what, names in grouped((links.named(found), name) for found, name in unwritten if found).items():
        yield f"No patch was written for {what} of {listed(names)}. `migrate preflight` prints what to do."
