"""Nodes, ports and policies change while relays carry users and callers."""

import time

import pytest

from tests.e2e.areas.traffic.test_calls import Calls, call, expect, objects_of_migrate, ring
from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for

DRAIN = ("--ignore-daemonsets", "--delete-emptydir-data", "--timeout=10m")
WAIT_OF_A_RELAY = 15  # seconds, as in docs/reference/traffic.md#refresh-the-relays
POLICIES = "/apis/networking.k8s.io/v1/namespaces/{}/networkpolicies/{}"


def pods(cluster, label):
    found = cluster.get(f"/api/v1/pods?labelSelector=portkey-migrate.io/{label}")["items"]
    return [pod for pod in found if "deletionTimestamp" not in pod["metadata"]]


def said(case, command, status=0):
    return " ".join(case.migrate(command, status=status).split())


def excuse_a_start_over_the_limit(case):
    """A busy computer can take longer to replace the entrance than a relay promises to wait. No request may fail before one has waited so long."""
    (user,) = case.judge.users.values()
    wait_for("the relay to find the entrance", lambda: case.served_by(user.url) == "shed")
    found = time.time()
    time.sleep(WAIT_OF_A_RELAY)  # for the requests that still wait
    failed = [answer for answer in list(user.answers) if answer.status != 200]
    first = min(failed, key=lambda answer: answer.ended, default=None)
    if first is not None and round(first.ended - first.sent) >= WAIT_OF_A_RELAY:
        case.excused_outages.append((first.sent, found))


@pytest.fixture
def new_node(machine, case):
    """The node shed, which joins Talos when it is started."""
    talos = case.target
    node = talos.add_node(machine)
    yield node
    case.stop_users()
    talos.kubectl("uncordon", "cellar")
    if node.runs:
        talos.kubectl("drain", "shed", "--grace-period=1", *DRAIN)
        node.stop()
        talos.kubectl("delete", "node", "shed")
    talos.nodes.remove(node)
    talos.wait_for_workloads("kube-system", talos.distribution.storage_namespace)


def test_users_do_not_notice_that_a_drain_takes_the_entrance_to_a_new_node(case, new_node):
    talos, manifest = case.target, (CASES / "blog.yaml").read_text()
    case.source.kubectl("apply", "--filename=-", stdin=manifest.replace("{name: SAYS, value: hello}", '{name: DRAIN, value: "8"}'))
    case.start_users()
    case.init()
    case.migrate("advance app blog --to protected -y")
    new_node.start()
    wait_for("the new node", lambda: " Ready " in talos.kubectl("get", "node", "shed", "--ignore-not-found"))
    talos.kubectl("cordon", "cellar")
    talos.kubectl("rollout", "restart", "deployment/blog", "--namespace=blog")
    talos.kubectl("rollout", "restart", "deployment/coredns", "--namespace=kube-system")
    for namespace, name in (("blog", "blog"), ("kube-system", "coredns")):  # Cilium compiles its programs on the new node, and may do so twice
        talos.kubectl("rollout", "status", f"deployment/{name}", f"--namespace={namespace}", "--timeout=15m")

    talos.kubectl("drain", "cellar", *DRAIN)
    talos.wait_for_workloads("pm-entrance", "kube-system")
    assert {pod["spec"]["nodeName"] for pod in pods(talos, "entrance")} == {"shed"}
    excuse_a_start_over_the_limit(case)
    assert (case.served_by("http://blog.home.arpa/"), case.faults()) == ("shed", [])

    assert f"does not know the node {new_node.machine.address}" in said(case, "guard", status=9)
    case.migrate("refresh -y")
    case.migrate("guard")
    assert case.faults() == []


def check_all_pods_are_replaced_under_calls(case):
    ports = [{"name": "http", "port": 80, "targetPort": "http"}, {"name": "more", "port": 81, "targetPort": "http"}, {"name": "new", "port": 9090}]
    case.source.patch("/api/v1/namespaces/safe/services/safe", {"spec": {"ports": ports}})
    case.edit("migration.yaml", {"connection-wait": "9m", "relay-image": "registry.example/haproxy:2"})
    assert "pm-relay-safe@target has different ports" in said(case, "guard", status=9)
    calls = Calls()
    try:
        case.migrate("refresh -y")
        for cluster in case.clusters:
            cluster.wait_for_workloads("pm-entrance")
        case.migrate("guard")
    finally:
        calls.stop()
    assert [answer for answers in calls.answers.values() for answer in answers if answer.status != 200] == []
    running = (pod for cluster in case.clusters for label in ("relay", "entrance") for pod in pods(cluster, label))
    assert {pod["spec"]["containers"][0]["image"] for pod in running} == {"registry.example/haproxy:2"}
    assert call("pair", "http://safe.safe:81/").content == {"node": "cellar", "called": "attic"}


def check_policies_follow_their_owner(case):
    case.source.kubectl("delete", "networkpolicy", "deny", "safe", "--namespace=safe")
    wait_for("an app that is open again", lambda: call("desk", "http://safe.safe/", patience=1).status == 200)
    only_traefik = [{"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}]}]
    case.target.patch(POLICIES.format("pair", "pair"), {"spec": {"ingress": only_traefik}})
    assert "NetworkPolicy pair/pair on K3s differs from the one on Talos" in said(case, "guard", status=9)
    case.migrate("refresh -y")
    case.migrate("guard")
    wait_for("the refusal of desk", lambda: "refused" in str(call("desk", "http://pair.pair/", patience=3).content))
    assert case.target.get(POLICIES.format("safe", ""))["items"] == []
    assert call("pair", "http://safe.safe/").status == 200


@pytest.mark.ends_home
@in_home("ring", ring)
def test_relays_follow_the_plan_and_the_ports_and_policies_of_apps(case):
    case.migrate("advance app pair --to protected -y")
    expect(case, "pair")
    assert "are up to date" in said(case, "refresh")  # without a question
    check_all_pods_are_replaced_under_calls(case)
    assert case.faults() == []
    case.stop_users()  # the app safe is shut between the deletion of its policies and that of ours
    check_policies_follow_their_owner(case)
    case.migrate("rollback app pair --to planned -y")
    wait_for("the end of all relays", lambda: not objects_of_migrate(case.source) and not objects_of_migrate(case.target))
