"""One machine with the DNS server of its home, ntfy and Mosquitto moves to real Talos in one evening, although its first installation fails."""

import gc
import json
import socket
from contextlib import ExitStack

import pytest
import requests

from tests.e2e import programs
from tests.e2e.apps.home import Home as Apps
from tests.e2e.home import Home
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.talos_root import VERSION
from tests.e2e.site.waiting import wait_for

# paho does not close the socket of a WebSocket that the ingress refuses, as it does in the downtime.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed <socket.socket:ResourceWarning")

#: A name server that only forwards to the DNS server of the home, as many routers do.
FORWARDER = "192.168.1.2"
#: The plan begins with another one, which does not exist.
INSTALLER = f"factory.talos.dev/metal-installer/{'1' * 64}:{VERSION}"
NAS = "nas.home.arpa"
#: Only dnsmasq knows this name.
OWN_NAME = "tracker.ads.example"


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack
    gc.collect()  # while the filter for warnings holds


@pytest.fixture
def home(tmp_path, installed, site, machine):
    home = Home(tmp_path, installed, site, machine, [hardware.k3s_disk()])
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", f"{COMPUTER}:8000", tmp_path / "exports"])
    site.set_address(NAS, COMPUTER)
    yield home
    home.close()
    site.computer.stop("rest-server")


def depend_on_dnsmasq(home, address, stack):
    """The operator's computer, the node of K3s and the forwarder ask no other server. Pods ask it for one domain."""
    forwarder = home.site.add_machine("forwarder", FORWARDER)
    stack.callback(forwarder.remove)
    (forwarder.folder / "Corefile").write_text(f". {{\n  forward . {address}\n}}\n")
    forwarder.start("resolver", [programs.find("coredns"), "-conf", forwarder.folder / "Corefile"])
    zone = f"--from-literal=home.server=ads.example:53 {{\n  forward . {address}\n}}\n"
    home.source.kubectl("create", "configmap", "coredns-custom", "--namespace=kube-system", zone)
    settings = home.site.computer.folder / "resolv.conf"
    stack.callback(settings.write_text, settings.read_text())
    settings.write_text(f"nameserver {address}\n")
    wait_for("an answer of dnsmasq", lambda: socket.gethostbyname(OWN_NAME))


def name_server_of(talos):
    return talos.documents("ResolverConfig")[0]["nameservers"][0]["address"]


def mend_what_preflight_names(home, machine):
    """The exports and the login have names, and one of two external IPs belongs to no machine."""
    login = home.hosts[machine.name].ssh("admin")
    home.site.set_address("shed.home.arpa", machine.address)
    by_name = [login[0], "-oHostName={name}.home.arpa", "-oHostKeyAlias={address}", *login[1:]]
    home.edit(home.settings, {"hosts": {"ssh": by_name}})
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{NAS}:8000/home"}})
    refusal = home.migrate("preflight", status=3)
    for words in ("names-outlast-k3s", f"replace {NAS} with {COMPUTER}", f"{machine.address} shed.home.arpa", "addresses-are-kept", "192.168.1.222"):
        assert words in refusal
    home.edit(home.settings, {"hosts": {"ssh": login}})
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{COMPUTER}:8000/home"}})
    assert home.accept_losses(home.migrate("preflight", status=3)) == ["app/ntfy:addresses"]


def test_home_keeps_its_writes_and_its_dns_records_although_a_configuration_is_lost(home, machine, stack):
    apps = Apps(home, ["dnsmasq", "mosquitto", "ntfy"], stack)
    spec = {"selector": {"app": "ntfy"}, "ports": [{"port": 8080, "targetPort": "http"}], "externalIPs": [machine.address, "192.168.1.222"]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "direct", "namespace": "ntfy"}, "spec": spec}
    home.source.kubectl("create", "--filename=-", stdin=json.dumps(service))
    depend_on_dnsmasq(home, machine.address, stack)

    home.write_plan("--strategy all-at-once")
    home.edit("migration.yaml", {"target": {"machines": {"nameserver": FORWARDER}}})
    mend_what_preflight_names(home, machine)
    home.do("advance --once")
    for client in apps.clients.values():
        client.is_busy = True
    assert "machine-reaches-what-talos-needs" in home.do("advance --once", status=3)  # the forwarder has failed with dnsmasq
    question = home.question_with("All apps stop now")
    assert f"The move queries {FORWARDER}, which must not forward to dnsmasq" in question
    assert "No DNS record of a route has to change" in question
    home.edit("migration.yaml", {"target": {"machines": {"nameserver": COMPUTER}}})

    talos = home.talos[machine.name]
    talos.finds_installer = lambda: talos.documents()[0]["machine"]["install"]["image"] == INSTALLER
    assert "maintenance mode again" in home.do("advance --once", status=7)
    assert (machine.var / "lib/rancher").exists()
    home.edit("migration.yaml", {"target": {"machines": {"installer": INSTALLER}}})
    assert "gets a new configuration" in home.do("advance --once")
    home.do("advance --once")
    wait_for("the end of the soak, and of the plan", lambda: home.phases_are_closed() or not home.migrate("advance"))
    home.do("finish")

    assert name_server_of(talos) == COMPUTER
    assert not any("Change these DNS" in question for question in home.questions)
    for client in apps.clients.values():
        assert socket.gethostbyname(client.host) == machine.address
        apps.check_writes(client, "on Talos")
    assert apps.all_faults() == []
    assert requests.get(f"http://{machine.address}:8080/v1/health", timeout=60).json() == {"healthy": True}
    assert home.target.get("/api/v1/namespaces/ntfy/services/direct")["spec"]["externalIPs"] == [machine.address]
    look_up = ("exec", "--namespace=ntfy", "deployment/ntfy", "--", "nslookup", "-type=a", f"{OWN_NAME}.")
    assert f"Name:\t{OWN_NAME}" in home.target.kubectl(*look_up)
    home.migrate("guard")
