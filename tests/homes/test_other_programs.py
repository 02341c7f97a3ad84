"""Programs that run on a node outside K3s. `tests/e2e/areas/machines/test_other_programs.py` finds a real one."""

import re

import pytest

from tests.support.manifests import ingress, manifest, website, workload

CHECK = "no-program-is-lost-with-the-node"
ATTIC = "192.0.2.11"
OF_K3S = """\
udp UNCONN 0 0 0.0.0.0:8472 0.0.0.0:*
udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=90,fd=13))
tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=100,fd=3))
tcp LISTEN 0 4096 *:6443 *:* users:(("k3s-server",pid=200,fd=14))
tcp LISTEN 0 4096 *:9100 *:* users:(("node_exporter",pid=300,fd=3))
udp UNCONN 0 0 0.0.0.0:45123 0.0.0.0:* users:(("rsyslogd",pid=350,fd=5))
tcp LISTEN 0 4096 127.0.0.1:5432 0.0.0.0:* users:(("postgres",pid=400,fd=3))
"""
OTHERS = """\
tcp LISTEN 0 4096 *:3000 *:* users:(("grafana",pid=500,fd=9))
tcp LISTEN 0 4096 0.0.0.0:8581 0.0.0.0:* users:(("docker-proxy",pid=600,fd=4))
udp UNCONN 0 0 0.0.0.0:53 0.0.0.0:* users:(("pihole-FTL",pid=700,fd=4))
"""
GROUPS = "/proc/300/cgroup:0::/kubepods.slice/kubepods-pod1.slice/a.scope\n/proc/500/cgroup:0::/system.slice/grafana-server.service\n"
CONTAINERS = "homebridge 0.0.0.0:8581->8581/tcp, [::]:8581->8581/tcp\nwatchtower 8080/tcp\nk8s_coredns_coredns-5d_kube-system_0 \n"


def route_to(port, address=ATTIC):
    labels = {"kubernetes.io/service-name": "gauges"}
    return [
        manifest("Service/panel/gauges", {"ports": [{"port": 80, "targetPort": port}]}),
        manifest("EndpointSlice/panel/gauges", labels=labels, endpoints=[{"addresses": [address]}], ports=[{"port": port}]),
        ingress("panel", "gauges"),
    ]


@pytest.fixture
def planned(load):
    def plan(*objects, has_programs=True, resolver="192.0.2.1", sockets="", jobs="", **options):
        def ssh(machine, line):
            is_attic = has_programs and machine == "attic"
            answers = {
                "-Htulpn": OF_K3S + OTHERS * is_attic + sockets * (machine == "attic"),
                "/etc/systemd/system/*": "k3s.service\n" + "grafana-server.service\nmeter.service\n" * is_attic + jobs * (machine == "attic"),
                "/cgroup": GROUPS,
                "podman": CONTAINERS * is_attic,
                "^nameserver": f"nameserver {resolver}",
            }
            return next((answer for words, answer in answers.items() if words in line), None)

        home = load("three-machines", manifest("Namespace//panel"), *website("panel", "blog"), *objects)
        home.ssh = ssh
        home.init(decides=False, **options)
        home.decide()
        return home

    return plan


def results(home):
    return [check for check in home.preflight() if check["check"] == CHECK and check["verdict"] != "ok"]


def test_node_with_only_k3s_and_its_pods_passes(planned):
    assert results(planned(has_programs=False)) == []


def accept(home, result):
    lines = re.findall(r"(?m)^- node/attic:other-program:\S+", result["fix"])
    plan = home.read("phases/migration.yaml")
    key = "\naccept-losses:"
    (home.folder / "phases/migration.yaml").write_text((plan if key in plan else plan + key).replace(key, "\n".join([key, *lines])))
    return [line.rpartition(":")[2] for line in lines]


def test_programs_containers_and_services_block_until_each_is_accepted(planned):
    home = planned(*route_to(3000, "192.0.2.200"))
    [result] = results(home)
    assert result["verdict"] == "block"
    programs = "pihole-FTL (port 53), grafana (port 3000), the container homebridge (port 8581), meter.service and the container watchtower"
    assert f"attic also runs {programs}." in result["why"]
    assert accept(home, result) == ["pihole-FTL", "grafana", "homebridge", "meter.service", "watchtower"]
    assert results(home) == []


def test_timers_and_cron_jobs_block_until_each_is_accepted(planned):
    home = planned(has_programs=False, jobs="restic@nas.timer\n/var/spool/cron/crontabs/root\n")
    [result] = results(home)
    assert result["verdict"] == "block"
    assert "attic also runs restic@nas.timer and the cron jobs of /var/spool/cron/crontabs/root." in result["why"]
    assert accept(home, result) == ["restic@nas.timer", "/var/spool/cron/crontabs/root"]
    assert results(home) == []


def test_name_that_only_begins_like_one_of_kubernetes_blocks(planned):
    socket = 'tcp LISTEN 0 4096 *:8001 *:* users:(("kubectl",pid=800,fd=3))\n'
    [result] = results(planned(has_programs=False, sockets=socket, jobs="k3s-backup.service\n"))
    assert "attic also runs kubectl (port 8001) and k3s-backup.service." in result["why"]


@pytest.mark.parametrize("all_at_once", [False, True])
@pytest.mark.parametrize(("port", "program"), [(3000, "grafana"), (8581, "the container homebridge")])
def test_route_to_a_program_blocks_until_it_is_accepted(planned, port, program, all_at_once):
    home = planned(*route_to(port), all_at_once=all_at_once)
    assert "it points to the node attic" in home.read("phases/apps.yaml")
    [result] = results(home)
    assert result["verdict"] == "block"
    assert f"Service panel/gauges points to {program} on attic" in result["why"]
    accepted = accept(home, result)
    assert ("panel/gauges" in accepted, program.split()[-1] in accepted) == (True, False)
    assert results(home) == []


def test_service_that_leads_to_a_port_of_k3s_or_of_a_pod_is_not_named(planned):
    [result] = results(planned(*route_to(9100)))
    assert "panel/gauges" not in result["why"]


@pytest.mark.parametrize(
    ("objects", "resolver", "name"),
    [
        ([], ATTIC, "cellar"),
        ([manifest("ConfigMap/kube-system/coredns-custom", data={"a.server": f"lan {{\n  forward . {ATTIC}:53\n}}"})], "192.0.2.1", "coredns-custom"),
        ([workload("Deployment/panel/bot", pods={"dnsConfig": {"nameservers": [ATTIC]}})], "192.0.2.1", "panel"),
    ],
    ids=["node", "coredns", "pod"],
)
def test_dns_setting_that_leads_to_a_program_blocks(planned, objects, resolver, name):
    [result] = results(planned(*objects, resolver=resolver))
    assert (result["verdict"], "points to pihole-FTL on attic" in result["why"]) == ("block", True)
    assert name in result["fix"]
