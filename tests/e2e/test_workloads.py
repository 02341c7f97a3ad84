"""Workloads that have no replicas to scale: DaemonSets, and those that are switched off."""

from tests.e2e.site.waiting import wait_for

DAEMON_SET = "/apis/apps/v1/namespaces/relay/daemonsets/relay"
DEPLOYMENT = "/apis/apps/v1/namespaces/relay/deployments/relay"


def pods(cluster):
    return [
        pod["metadata"]["labels"]["app"] for pod in cluster.get("/api/v1/namespaces/relay/pods")["items"] if pod["metadata"].get("ownerReferences")
    ]


def test_daemon_set_moves_and_returns_beside_a_workload_that_is_off(case):
    case.deploy("relay.yaml")
    case.init()
    source, target = case.source, case.target
    before = source.get(DAEMON_SET)["spec"]

    case.migrate("advance app relay --to protected -y")
    assert case.served_by("http://relay.home.arpa/") == "cellar"
    assert (pods(source), pods(target)) == ([], ["relay"])

    target.patch(DEPLOYMENT, {"spec": {"replicas": 1}})
    wait_for("the Pod that the owner has started", lambda: "console" in pods(target))
    case.migrate("rollback app relay -y")
    assert case.served_by("http://relay.home.arpa/") == "attic"
    assert (pods(source), pods(target)) == (["relay"], [])
    assert source.get(DAEMON_SET)["spec"] == before
    assert case.faults() == []
