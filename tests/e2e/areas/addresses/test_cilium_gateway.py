"""The tasks that `migrate init` writes for Gateways of Cilium, with Cilium's chart and operator, and the published definitions.

The clusters are two API servers. No agent and no Envoy runs, so a Gateway gets its address, but no request.
"""

import json
import os
import re
import shutil
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
import yaml

from portkey_migrate.core.model import unflatten, value_at
from portkey_migrate.inspection.objects.object_rules import cleaned
from portkey_migrate.planning.platform.cilium import GATEWAY_API_VERSION
from tests.e2e import programs
from tests.e2e.site.network import run
from tests.e2e.site.platforms import definitions
from tests.e2e.site.waiting import Repeated, wait_for
from tests.servers.conformance.cluster import Cluster, Supervisor
from tests.servers.conformance.test_install_tasks import NODES, Owner
from tests.support.manifests import manifest, service

ENVIRONMENT = dict(os.environ)  # read at import, because a test has its own home and cache
CASES = programs.REPOSITORY / "tests" / "homes" / "cases"
SETTINGS = {"enable-gateway-api-alpn": "true", "gateway-api-xff-num-trusted-hops": "1", "gateway-api-service-externaltrafficpolicy": "Local"}
PINNED = {"gatewayClassName": "cilium", "addresses": [{"value": "192.0.2.201"}], "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}


@pytest.fixture
def owner(site, tmp_path):
    with Supervisor() as supervisor:
        owner = Owner(tmp_path, Cluster.start_all(supervisor, programs.find_servers(), list(NODES), controllers=False), programs.find("helm"))
        yield owner
        owner.repository.shutdown()
        owner.repository.server_close()


def load_home(owner):
    owner.clusters[0].define(tuple(definitions("gateway")))
    for name in ("three-machines", "cilium-gateway"):
        owner.create("source", (found for found in yaml.safe_load_all((CASES / f"{name}.yaml").read_text()) if "Pool" not in found["kind"]))
    pinned = manifest("Gateway.gateway.networking.k8s.io/gateway/pinned", PINNED)
    owner.create("source", [pinned, manifest("ConfigMap/kube-system/cilium-config", data=SETTINGS)])
    owner.create("target", [manifest("Node//shed", status={"nodeInfo": NODES["target"]})])


def use_local_definitions(owner):
    """The task `download-gateway-api` gets the files of the Go module that Cilium is built with, in place of those on GitHub."""
    module = json.loads(run("go", "mod", "download", "-json", "sigs.k8s.io/gateway-api", cwd=programs.HERE / "go" / "cilium", env=ENVIRONMENT))
    assert module["Version"] == GATEWAY_API_VERSION
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=module["Dir"]))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    file = owner.folder / "talos/gateway-api/kustomization.yaml"
    file.write_text(re.sub(rf"https://\S+/gateway-api/{GATEWAY_API_VERSION}", f"http://127.0.0.1:{server.server_port}", file.read_text()))
    return server


def on_talos(owner, what):
    return json.loads(owner.run(f"kubectl --context=target get {what} --ignore-not-found --output=json") or "{}")


def start_operator(owner, folder):
    """Starts the operator once Helm has created its settings, as a kubelet would."""
    if folder.exists() or not (settings := on_talos(owner, "--namespace=kube-system configmap/cilium-config")):
        return
    folder.mkdir()
    for key, text in settings["data"].items():
        (folder / key).write_text(text)
    talos = owner.clusters[1]
    options = [f"--config-dir={folder}", f"--k8s-kubeconfig-path={talos.kubeconfig}", "--k8s-namespace=kube-system"]
    talos.supervisor.start("operator", [shutil.which("unshare"), "--mount", "--cgroup", str(programs.find("cilium-operator-generic")), *options])


def test_gateways_get_addresses_and_a_private_service_gets_none(owner, tmp_path):
    load_home(owner)
    tasks = owner.init("")
    github = use_local_definitions(owner)
    shutil.rmtree(owner.folder / "phases")
    owner.init()
    helm = tasks["install-cilium"]["run"][0]
    helm[helm.index("--wait")] = "--set=bpf.autoMount.enabled=false"  # no Pod runs, and this server admits no privileged one
    owner.publish(programs.find("cilium-agent").with_name("chart"), helm[helm.index("--version") + 1])
    kubelet = Repeated(lambda: start_operator(owner, tmp_path / "settings"), 1)
    try:
        owner.advance(*(tasks[name] for name in ("download-gateway-api", "install-gateway-api", "install-cilium", "copy-platform")))
    finally:
        github.shutdown()
        github.server_close()
        kubelet.stop()
    assert SETTINGS.items() < on_talos(owner, "--namespace=kube-system configmap/cilium-config")["data"].items()
    for name in ("home", "pinned"):
        (address,) = wait_for(name, lambda name=name: value_at(on_talos(owner, f"--namespace=gateway gateway/{name}"), "status.addresses"))
        assert "192.0.2.241" <= address["value"] <= "192.0.2.250"

    for name in ("tailscale", "metallb"):
        original = service("default", name, type="LoadBalancer", loadBalancerClass=name)
        owner.create("target", [original | unflatten(cleaned("Service", original))])
    wait_for("an address in place of MetalLB's", lambda: on_talos(owner, "service/metallb")["status"]["loadBalancer"])
    assert on_talos(owner, "service/tailscale")["status"]["loadBalancer"] == {}
