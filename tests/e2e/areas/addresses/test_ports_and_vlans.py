"""The real Cilium closes port 32400 of a node and drops tagged traffic, until it has the values that `migrate init` writes."""

import json
import socket
import struct

import pytest
import requests
import yaml

from portkey_migrate.planning.files.files import files
from tests.e2e import programs
from tests.e2e.site import cilium
from tests.e2e.site.cluster import TALOS, Cluster
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for
from tests.support.manifests import manifest
from tests.support.one_machine import home_with, ingress_at

LOAD_BALANCER = 32400
EXTERNAL_IP = 32410
HOST_PORT = 32469
NODE_PORT_INSIDE = 30080
NODE_PORT_OUTSIDE = 32500  # of the range that `init` writes
OF_PLEX = (LOAD_BALANCER, EXTERNAL_IP, HOST_PORT)
NODE_PORTS = (NODE_PORT_INSIDE, NODE_PORT_OUTSIDE)
TAGS = range(10, 16)
TAGGED = 0x8100
EXPERIMENTAL = 0x88B5  # an EtherType that nothing else sends


def films(address):
    """In kube-system, where Pod Security admits a `hostPort`."""
    labels = {"app": "films"}
    container = {"name": "main", "image": "registry.example/films:1", "ports": [{"containerPort": 8080, "hostPort": HOST_PORT}]}
    pods = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}}}

    def service(name, port, **spec):
        return manifest(f"Service/kube-system/{name}", {"selector": labels, "ports": [{"targetPort": 8080, **port}], **spec})

    return [
        manifest("Deployment/kube-system/films", pods),
        service("balanced", {"port": LOAD_BALANCER, "nodePort": 30123}, type="LoadBalancer"),
        service("external", {"port": EXTERNAL_IP}, externalIPs=[address]),
        *(service(f"at-{number}", {"port": 80, "nodePort": number}, type="NodePort") for number in NODE_PORTS),
    ]


def answers(address, port):
    try:
        return requests.get(f"http://{address}:{port}/healthz", timeout=2).ok
    except requests.ConnectionError:
        return False


def tags_that_pass(machine):
    """Sends a frame with each tag, and one without. A socket for one EtherType gets a frame only after Cilium has let it through.

    A kernel without 802.1Q cannot create the VLAN interfaces, so the frames end at that socket.
    """
    receiver = machine.call(socket.socket, socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(EXPERIMENTAL))
    with receiver, socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as sender:
        sender.bind(("lan", 0))
        addresses = bytes.fromhex(machine.mac.replace(":", "")) + sender.getsockname()[4]
        for tag in (*TAGS, 0):
            sender.send(addresses + (struct.pack("!HH", TAGGED, tag) if tag else b"") + struct.pack("!HH", EXPERIMENTAL, tag) + bytes(44))
        receiver.settimeout(2)
        passed = set()
        try:
            while True:
                passed.add(int.from_bytes(receiver.recv(64)[:2], "big"))
        except TimeoutError:
            return passed


@pytest.fixture
def values_of_init(machine, tmp_path):
    home = home_with(*ingress_at(machine.address), *films(machine.address), address=machine.address)
    file = tmp_path / "cilium.yaml"
    file.write_text(files(home)["talos/cilium.yaml"])
    return file


@pytest.fixture
def talos(machine, values_of_init, tmp_path, monkeypatch):
    """Its Cilium has the values that 0.4.0 wrote."""
    earlier = {key: value for key, value in yaml.safe_load(values_of_init.read_text()).items() if key not in ("bpf", "nodePort")}
    (tmp_path / "earlier.yaml").write_text(json.dumps(earlier))
    monkeypatch.setattr(cilium, "VALUES_OF_INIT", tmp_path / "earlier.yaml")
    monkeypatch.setattr("tests.e2e.site.platforms.assign_load_balancers", lambda _: None)
    cluster = Cluster(machine, TALOS, components=("coredns",), network="cilium")
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()


def test_values_of_init_open_the_ports_of_plex_and_pass_all_vlans(talos, machine, values_of_init):
    talos.kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all(films(machine.address)))
    wait_for("the node ports", lambda: all(answers(machine.address, port) for port in NODE_PORTS))
    wait_for("the address", lambda: talos.get("/api/v1/namespaces/kube-system/services/balanced")["status"]["loadBalancer"])
    assert tags_that_pass(machine) == {0}
    assert [port for port in OF_PLEX if answers(machine.address, port)] == []

    # The commands of the remedy, with the chart and the values of the site.
    helm = (programs.find("helm"), f"--kubeconfig={talos.kubeconfig}", "--namespace=kube-system")
    own = json.dumps(cilium.VALUES_OF_THE_SITE)
    chart = programs.find("cilium-agent").with_name("chart")
    run(*helm, "upgrade", "cilium", chart, "--reuse-values", f"--values={values_of_init}", "--values=-", input=own, env={"HOME": str(talos.folder)})
    talos.kubectl("rollout", "restart", "--namespace=kube-system", "daemonset/cilium")
    talos.kubectl("rollout", "status", "--namespace=kube-system", "daemonset/cilium", "--timeout=600s")

    assert yaml.safe_load(values_of_init.read_text())["nodePort"] == {"range": "30000,32399"}
    wait_for("all VLANs", lambda: tags_that_pass(machine) == {0, *TAGS})
    for port in (*OF_PLEX, *NODE_PORTS):
        wait_for(f"port {port}", lambda port=port: answers(machine.address, port), seconds=60)
        assert requests.get(f"http://{machine.address}:{NODE_PORT_INSIDE}/call?to=http://{machine.address}:{port}/healthz", timeout=20).ok
