"""A new VM gets the Pods of the K3s nodes, so it needs their registry logins."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import NodeInventory, Observation
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.machines.talos.installation import talos_gets_the_registries
from portkey_migrate.systems.k3s.k3s_service import K3sService
from tests.support.manifests import manifest

REGISTRIES = "/etc/rancher/k3s/registries.yaml:configs: {ghcr.io: {auth: {username: anna, password: secret}}}"


@pytest.mark.parametrize(("patched", "verdict"), [(["metal2"], "block"), (["metal2", "metal3"], "ok")])
def test_new_vm_needs_the_logins_of_k3s(home, patched, verdict):
    (home.folder / "own.yaml").write_text("{kind: RegistryAuthConfig, name: ghcr.io, username: anna, password: secret}")
    for name in patched:
        node = home.plan.nodes[name]
        home.plan.nodes[name] = replace(node, machine=replace(node.machine, patches=("own.yaml",)))
    on_k3s = manifest("Node//metal2", status={"addresses": [{"type": "InternalIP", "address": home.addresses["metal2"]}]})
    home.systems["source"] = SimpleNamespace(read=lambda _: Observation(on_k3s), list=lambda *_: ([], ""))
    home.systems["hosts"] = SimpleNamespace(output=lambda *_: REGISTRIES, service=lambda *_, **__: K3sService())
    context = home.context("metal2")
    context.machine = NodeInventory("metal2", home.addresses["metal2"], hardware=Hardware())
    result = talos_gets_the_registries(context)
    assert (result.verdict, "metal3 needs a RegistryAuthConfig" in result.message) == (verdict, verdict == "block")
