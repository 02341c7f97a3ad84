"""With the files that `migrate init` writes for one evening, the real Cilium answers at the addresses that K3s had."""

import json

import pytest
import requests

from portkey_migrate.planning.files.files import files
from portkey_migrate.systems.cilium import NO_LOAD_BALANCER
from portkey_migrate.systems.local.home_network import RealHomeNetwork
from tests.e2e.case import CASES
from tests.e2e.site import cilium, registry, traefik
from tests.e2e.site.cluster import TALOS, Cluster
from tests.e2e.site.platforms import addresses_of
from tests.e2e.site.waiting import wait_for
from tests.support.one_machine import home_with, ingress_at


@pytest.fixture
def start_talos(machine, tmp_path, monkeypatch, request):
    """Starts a cluster without ServiceLB, for a home whose ingress has an address."""

    def start(address):
        written = files(home_with(*ingress_at(address), address=machine.address))
        (tmp_path / "cilium.yaml").write_text(written["talos/cilium.yaml"])
        monkeypatch.setattr(cilium, "VALUES_OF_INIT", tmp_path / "cilium.yaml")
        monkeypatch.setattr("tests.e2e.site.platforms.assign_load_balancers", lambda _: None)
        cluster = Cluster(machine, TALOS, network="cilium")
        request.addfinalizer(cluster.stop)
        cluster.start()
        cluster.kubectl("apply", *(f"--filename={CASES / 'apps' / name}.yaml" for name in ("dnsmasq", "ntfy")))
        if pools := written.get("talos/load-balancer.yaml"):
            cluster.kubectl("apply", "--server-side", "--filename=-", stdin=pools)
        return cluster

    return start


def wait_for_ntfy(address):
    wait_for(f"ntfy at {address}", lambda: requests.get(f"http://{address}/v1/health", headers={"Host": "ntfy.home.arpa"}, timeout=5).ok)


def test_ingress_dns_and_an_external_ip_share_the_address_of_the_machine(start_talos, machine):
    talos = start_talos(machine.address)
    talos.kubectl(
        "expose", "--namespace=ntfy", "service/ntfy", "--name=direct", "--port=8080", "--target-port=80", f"--external-ip={machine.address}"
    )
    wait_for_ntfy(machine.address)
    wait_for_ntfy(f"{machine.address}:8080")
    wait_for("DNS over UDP", lambda: RealHomeNetwork().query(machine.address, 53, registry.NAME, 2).has_address)
    in_pod = ("exec", "--namespace=ntfy", "deployment/ntfy", "--")
    wait_for("DNS for a Pod", lambda: "Name:" in talos.kubectl(*in_pod, "nslookup", "-type=a", f"{registry.NAME}.", machine.address))
    assert json.loads(talos.kubectl(*in_pod, "wget", "-qO-", f"http://{machine.address}:8080/v1/health")) == {"healthy": True}

    talos.kubectl("label", "node", machine.name, f"{NO_LOAD_BALANCER}=")
    wait_for("the end of the address", lambda: not addresses_of(talos.get(traefik.SERVICE)))


def test_only_the_ingress_gets_the_address_that_it_had_from_a_pool(start_talos):
    talos = start_talos("192.168.1.200")
    wait_for_ntfy("192.168.1.200")
    (other,) = wait_for("another IP address", lambda: addresses_of(talos.get("/api/v1/namespaces/dnsmasq/services/dns-udp")))
    assert "192.168.1.241" <= other <= "192.168.1.250"
