"""The real Cilium stays inside its node, and carries a migration from `migrate init` to `migrate finish`."""

import json
import socket
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

import pytest
import yaml

from portkey_migrate.core.model.known_products import VERSIONS
from tests.e2e import programs
from tests.e2e.callers import CALLER, OUTSIDER, call, intrude, wait_for_callers
from tests.e2e.case import CASES
from tests.e2e.judge import unexcused
from tests.e2e.judge.announcements import Announcements
from tests.e2e.judge.outsiders import Outsider
from tests.e2e.judge.users import User
from tests.e2e.operating import PLAN_NAME
from tests.e2e.shared_home import in_home
from tests.e2e.site import cilium, control_groups
from tests.e2e.site.network import kernel_settings, run
from tests.e2e.site.waiting import wait_for

pytestmark = pytest.mark.skipif(cilium.NETWORK != "cilium", reason="the shared Talos cluster has kube-proxy")

EXTERNAL_ADDRESS = "192.168.1.240"
BLOG_SERVICE = "/api/v1/namespaces/blog/services/blog"


def attached_programs(control_group):
    return [program["name"] for program in json.loads(run("bpftool", "--json", "cgroup", "show", control_group).strip() or "[]")]


def test_cilium_replaces_kube_proxy_and_leaves_the_computer_as_it_was(site, clusters):
    target = clusters[1]
    (node,) = target.nodes
    status = " ".join(cilium.in_agent(target, "cilium-dbg", "status", "--verbose").split())
    assert cilium.in_agent(target, "cilium-agent", "--version").split()[1] == VERSIONS["cilium"].proposed
    assert "KubeProxyReplacement: True" in status
    assert "Socket LB Coverage: Full" in status
    assert "KUBE-SERVICES" not in run(*node.enter, "iptables-save")

    assert "cil_sock4_connect" in attached_programs(node.control_group)
    assert [name for name in attached_programs(control_groups.root()) if name.startswith("cil_")] == []
    assert "cilium" not in run("ip", "link")
    assert list(Path("/sys/fs/bpf").rglob("cilium*")) == []
    assert cilium.in_agent(target, "cat", "/host/proc/sys/kernel/timer_migration").strip() == "0", "the agent has changed its copy"
    # Only the computer's own network namespace has the settings of the network that hold for all.
    assert not {"bpf_jit_enable", "fb_tunnels_only_for_init_net"} & {*cilium.in_agent(target, "ls", "/host/proc/sys/net/core").split()}
    assert kernel_settings() == site.first_kernel_settings


def test_a_connection_from_outside_lasts_only_while_a_service_selects_its_pod(case):
    """The facts for which a cluster with Cilium gets another entrance and two more Services."""
    target, address = case.target, case.target.machine.address
    target.kubectl("apply", f"--filename={CASES / 'callers.yaml'}")
    target.kubectl("--namespace=callers", "expose", "pod", "caller", "--name=second", "--port=8080")
    wait_for("the Services", lambda: all(call(address, port, "tcp://second:8080").status == 200 for port in (CALLER, OUTSIDER)))

    def close(service):
        target.patch(f"/api/v1/namespaces/callers/services/{service}", {"spec": {"selector": {"role": "none"}}})
        wait_for("a call that fails", lambda: "No route to host" in call(address, OUTSIDER, f"tcp://{service}:8080").content.get("error", ""))

    def is_answered(connection, patience):
        connection.settimeout(patience)
        with suppress(OSError):
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return connection.recv(100).startswith(b"HTTP")
        return False

    with socket.create_connection((address, CALLER)) as first, socket.create_connection((address, CALLER)) as second:
        close("caller")
        assert is_answered(first, 120)
        close("second")
        pod = target.get("/api/v1/namespaces/callers/pods/caller")["status"]["podIP"]
        wait_for("Cilium to forget the Pod", lambda: f"{pod}:" not in cilium.in_agent(target, "cilium-dbg", "bpf", "lb", "list", "--backends"))
        assert not is_answered(second, 3)


def blog_with_an_external_address(case):
    case.apply("blog.yaml")
    case.source.patch(BLOG_SERVICE, {"spec": {"externalIPs": [EXTERNAL_ADDRESS]}})


@pytest.mark.ends_home
@in_home("pool", blog_with_an_external_address, users=False)
def test_preflight_names_an_external_address_that_cilium_would_announce(case, guest, request):
    _pool, policy = yaml.safe_load_all((programs.REPOSITORY / "talos" / "load-balancer.yaml").read_text())
    case.target.kubectl("create", "--filename=-", stdin=json.dumps(policy))
    request.addfinalizer(partial(case.target.kubectl, "delete", "ciliuml2announcementpolicy", "all"))
    assert "external IP" not in case.migrate("preflight app blog")
    case.target.patch("/apis/cilium.io/v2alpha1/ciliuml2announcementpolicies/all", {"spec": {"externalIPs": True}})
    assert f"may announce the external IP {EXTERNAL_ADDRESS} (Service blog/blog)" in case.migrate("preflight app blog", status=3)

    case.target.kubectl("apply", f"--filename={CASES / 'blog.yaml'}")
    case.target.patch(BLOG_SERVICE, {"spec": {"externalIPs": [EXTERNAL_ADDRESS]}})
    with closing(Announcements(guest, [case.target.machine], [EXTERNAL_ADDRESS])) as announcements:
        assert wait_for("an answer by ARP", lambda: announcements.turns[EXTERNAL_ADDRESS]) == ["cellar"]


def advance_until(case, is_reached):
    for _ in range(15):
        if is_reached(case.migrate("advance --once", answer=lambda question: PLAN_NAME if question.endswith("to confirm:") else "y")):
            return
    raise AssertionError("`migrate advance` does not get further")


@pytest.mark.usefixtures("enforced_policies")
def test_migration_with_a_rollback_fails_no_request_and_admits_no_outsider(case):
    """Each cluster has users, a caller that writes to PostgreSQL, and an outsider whom a policy refuses."""
    case.deploy("notes.yaml", "waiting.yaml", "blog.yaml")
    case.init()
    case.edit("migration.yaml", {"leave-behind": {"objects": ["Pod/callers/caller", "Pod/callers/outsider"]}})
    for cluster in case.clusters:
        cluster.kubectl("apply", f"--filename={CASES / 'callers.yaml'}")
    for app in ("blog", "notes"):
        case.migrate(f"advance app {app} --to prepared -y")
    addresses = [cluster.machine.address for cluster in case.clusters]
    wait_for_callers(case)
    with ExitStack() as stack:
        users = [User(url, case.target.machine.address) for url in case.judge.addresses]
        callers = [User(f"http://{address}:{CALLER}/", rate=2) for address in addresses]
        outsiders = [Outsider(partial(intrude, cluster)) for cluster in case.clusters]
        for client in (*users, *callers, *outsiders):
            stack.callback(client.stop)

        advance_until(case, lambda _: {app["state"] for app in case.reports.apps().values()} == {"committed"})
        case.migrate(f"rollback app notes -y --confirm {PLAN_NAME}")
        assert case.served_by("http://notes.home.arpa/") == "attic"
        advance_until(case, lambda _: case.reports.apps()["notes"]["state"] == "committed")
        callers[0].stop()  # K3s ends
        assert [*callers[0].faulty_writes(), *outsiders[0].admissions()] == []
        case.source.kubectl("delete", "namespace", "callers")
        case.site.set_addresses(["blog.home.arpa", "notes.home.arpa"], case.target.machine.address)
        advance_until(case, lambda output: "Next, to end the migration: migrate finish" in output)
        case.migrate(f"finish --confirm {PLAN_NAME}")
        assert outsiders[1].admissions() == []

    assert [*case.faults(), *(fault for user in (*users, callers[1]) for fault in user.faulty_writes())] == []
    answers = [answer for user in (*case.judge.users.values(), *users, *callers) for answer in user.answers]
    failed = [answer for answer in answers if answer.status != 200]
    print(f"{len(failed)} of {len(answers)} requests failed")  # noqa: T201 - pytest shows it
    assert unexcused(failed, case.downtimes()) == []
    wait_for("the end of all that is temporary", lambda: not case.target.objects_of_migrate())
