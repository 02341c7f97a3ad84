"""A DHCP server on K3s. `tests/e2e/areas/machines/test_dhcp_server.py` finds a real one on its machine."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.programs import Program
from portkey_migrate.core.model.hardware import Hardware, Link
from portkey_migrate.inspection.network.dhcp_servers import serves_dhcp
from portkey_migrate.machines.k3s.dhcp import stopped_servers
from portkey_migrate.planning.home import left_out
from tests.machines.k3s.three_servers import server
from tests.support import homes
from tests.support.accepting import accepting
from tests.support.speedtest import make_object

ADDRESS = "192.168.0.12"
HARDWARE = Hardware(links=(Link("eth0", addresses=(f"{ADDRESS}/24",)),))
LISTENS = 'udp UNCONN 0 0 0.0.0.0:67 0.0.0.0:* users:(("pihole-FTL",pid=702,fd=4))\n'
GROUP = "/proc/702/cgroup:0::/kubepods.slice/kubepods-besteffort.slice/kubepods-besteffort-pod1a2b_3c4d.slice/cri-containerd-5e.scope\n"


def pi_hole(active):
    variables = [{"name": "FTLCONF_dhcp_active", "value": active}] if active else []
    return {"name": "main", "image": "pihole/pihole:2026.02.0", "env": variables, "ports": [{"containerPort": 67, "protocol": "UDP"}]}


def home_with(active="true", *, is_bound=True, is_evening=False, **of_pod):
    """Pi-hole runs on the agent metal1, which has to go first."""
    agent = server("metal1")
    agent["metadata"]["labels"] = {"kubernetes.io/hostname": "metal1"}
    labels = {"app": "pihole"}
    spec = {"containers": [pi_hole(active)], "hostNetwork": True, "nodeSelector": agent["metadata"]["labels"] if is_bound else {}, **of_pod}
    template = {"metadata": {"labels": labels}, "spec": spec}
    workload = make_object("StatefulSet", "pihole", "pihole", spec={"replicas": 1, "selector": {"matchLabels": labels}, "template": template})
    pod = make_object("Pod", "pihole-0", "pihole", owner=("StatefulSet", "pihole"), spec={**spec, "nodeName": "metal1"}, status={"phase": "Running"})
    pod["metadata"] |= {"uid": "1a2b-3c4d", "labels": labels}
    objects = [{"apiVersion": "v1", **found} for found in (server("metal0"), agent, make_object("Namespace", "pihole", ""), pod)]
    return replace(homes.home_with_objects([*objects, {**workload, "apiVersion": "apps/v1"}]), all_at_once=is_evening)


def context_of(home, folder, sockets=""):
    homes.answer(homes.write(home, folder))
    hosts = SimpleNamespace(output=lambda _, line: sockets if "ss -Htulpn" in line else GROUP)
    return homes.context_of(home, homes.load(folder), "pihole", hosts=hosts)


def results(context, **changes):
    return [*stopped_servers(context, replace(context.plan.nodes["metal1"], **changes), ADDRESS, HARDWARE)]


@pytest.mark.parametrize(
    ("home", "is_stopped"),
    [
        ({}, True),
        ({"active": "false"}, False),
        ({"active": "", "is_evening": True}, False),
        ({"is_bound": False}, False),
        ({"is_bound": False, "is_evening": True}, True),
    ],
)
def test_init_and_the_check_name_a_server_that_stops(tmp_path, home, is_stopped):
    found = home_with(**home)
    assert any("pihole serves DHCP" in warning for warning in left_out(found)) == is_stopped
    assert [result.verdict for result in results(context_of(found, tmp_path))] == ["block"] * is_stopped


@pytest.mark.parametrize(("host_port", "verdicts"), [(67, ["block"]), (None, [])])
def test_server_in_the_network_of_its_pod_is_found_if_the_lan_reaches_it(tmp_path, host_port, verdicts):
    container = {"name": "main", "image": "technitium/dns-server", "ports": [{"containerPort": 67, "hostPort": host_port, "protocol": "UDP"}]}
    context = context_of(home_with(hostNetwork=False, containers=[container]), tmp_path)
    assert [result.verdict for result in results(context)] == verdicts


def test_server_that_was_turned_on_in_its_web_interface_and_each_way_on(tmp_path):
    context = context_of(home_with(""), tmp_path, LISTENS)
    (refusal,) = results(context)
    assert (refusal.verdict, refusal.fixes[-1].to_copy) == ("block", "- app/pihole:dhcp:pihole/pihole")

    def with_plan(**changes):
        return replace(context, plan=replace(context.plan, **changes))

    assert results(replace(context, plan=accepting(context.plan, refusal.fixes[-1].to_copy)))[0].verdict == "ok"
    (on_a_vm,) = results(context, vm=104)
    assert (on_a_vm.verdict, on_a_vm.message.rpartition(", ")[2]) == ("block", "so devices get no IP address from it")
    assert results(with_plan(phases=context.plan.phases[::-1], acceptances=())) == [], "it has moved to Talos by then"


@pytest.mark.parametrize(
    ("image", "argument", "serves"),
    [
        ("dockurr/dnsmasq", "--dhcp-range=192.168.0.50,192.168.0.99,12h", True),
        ("dockurr/dnsmasq", "--dhcp-range=192.168.0.0,proxy", False),
        ("dockurr/dnsmasq", "#dhcp-range=192.168.0.50,192.168.0.99", False),
        ("networkboot/dhcpd:1.3", "eth0", True),
        ("example/dhcpd-exporter", "", False),
    ],
)
def test_server_is_recognized_by_its_settings(image, argument, serves):
    assert serves_dhcp(Program({"image": image, "args": [argument]}, {})) == serves
