"""Workloads that have no replicas to scale: DaemonSets, and those that are switched off."""

from tests.e2e.site.waiting import wait_for

DAEMON_SET = "/apis/apps/v1/namespaces/beacon/daemonsets/beacon"
DEPLOYMENT = "/apis/apps/v1/namespaces/beacon/deployments/beacon"


def pods(cluster):
    listed = cluster.get("/api/v1/namespaces/beacon/pods?labelSelector=app,!portkey-migrate.io/relay")["items"]
    return [pod["metadata"]["labels"]["app"] for pod in listed]


def test_daemon_set_moves_and_returns_beside_a_workload_that_is_off(case):
    case.deploy("beacon.yaml")
    case.init_as_written()
    source, target = case.source, case.target
    before = source.get(DAEMON_SET)["spec"]

    case.migrate("advance app beacon --to protected -y")
    assert case.served_by("http://beacon.home.arpa/") == "cellar"
    assert (pods(source), pods(target)) == ([], ["beacon"])

    target.patch(DEPLOYMENT, {"spec": {"replicas": 1}})
    wait_for("the Pod that the owner has started", lambda: "console" in pods(target))
    case.migrate("rollback app beacon -y")
    assert case.served_by("http://beacon.home.arpa/") == "attic"
    assert (pods(source), pods(target)) == (["beacon"], [])
    assert source.get(DAEMON_SET)["spec"] == before
    assert case.faults() == []
