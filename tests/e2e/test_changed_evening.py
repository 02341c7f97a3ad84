"""An evening whose owner has to change something: the DHCP server runs on K3s, or the installation fails and gets another disk."""

import json

import pytest

from tests.e2e.home import Home
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for


@pytest.fixture
def home(tmp_path, installed, site, machine):
    home = Home(tmp_path, installed, site, machine, [hardware.k3s_disk()])
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", f"{COMPUTER}:8000", tmp_path / "exports"])
    try:
        home.deploy("notes.yaml")
        home.write_plan("--strategy all-at-once")
        home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{COMPUTER}:8000/home"}})
        yield home
    finally:
        home.close()
        site.computer.stop("rest-server")


def test_dhcp_server_blocks_only_if_it_serves_the_network_of_the_machine(home, machine):
    host = home.hosts[machine.name]
    host.run("ip link add virbr0 type bridge && ip address add 192.168.122.1/24 dev virbr0 && ip link set virbr0 up")

    def start_dnsmasq(port, *options):
        """In the network of the machine. The short options are no settings that `migrate` reads, as with a switch in a web interface."""
        arguments = ["--no-daemon", "--leasefile-ro", f"--port={port}", *options]
        pod = {"spec": {"hostNetwork": True}}
        image = "--image=registry.home.arpa:5000/dnsmasq:latest"
        home.source.kubectl("run", f"dnsmasq-{port}", "--namespace=kube-system", image, f"--overrides={json.dumps(pod)}", "--", *arguments)
        wait_for("dnsmasq", lambda: f":{port}" in host.run("ss -Huln"))

    start_dnsmasq(5301)
    assert ":67 " not in host.run("ss -Huln")
    start_dnsmasq(5302, "--bind-interfaces", "--interface=virbr0", "--except-interface=lo", "-F192.168.122.2,192.168.122.9")
    assert "%virbr0:67 " in host.run("ss -Huln")
    assert "serves DHCP" not in json.dumps(home.json("preflight"))
    start_dnsmasq(5303, "--bind-interfaces", "-F192.168.1.0,static")
    assert "dnsmasq serves DHCP" in home.migrate("preflight", status=3)


def test_failed_installation_gets_an_added_disk_and_k3s_comes_back(home, machine):
    talos = home.talos[machine.name]
    talos.finds_installer = lambda: False
    home.do("advance")
    assert "maintenance again" in home.do("advance", status=7)

    added = hardware.empty_disk("sdc")
    home.edit("migration.yaml", {"nodes": {machine.name: {"install-disk": added.symlinks[0]}}})
    assert "has no disk" in home.do("advance", status=3)
    talos.stop()
    talos.disks.append(added)
    talos.finds_installer = lambda: True
    talos.start_from_iso()
    home.do("advance")
    assert f"serial {added.serial}, empty" in home.question_with("gets a new configuration")
    assert talos.system_disk is added

    home.do("rollback all")
    assert home.served_by("http://notes.home.arpa/") == machine.name
    assert home.faults() == []
