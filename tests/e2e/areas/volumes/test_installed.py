"""An app that Talos has already, stopped, gets the data of K3s. A stand-in does what the Prometheus operator does with the replicas."""

import json

import pytest

from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site import platforms
from tests.e2e.site.waiting import Repeated, wait_for

PROMETHEUSES = "/apis/monitoring.coreos.com/v1/namespaces/metrics/prometheuses"
STATEFUL_SET = "/apis/apps/v1/namespaces/metrics/statefulsets/prometheus-main"


def operate(cluster):
    prometheus, stateful_set = cluster.get(f"{PROMETHEUSES}/main"), cluster.get(STATEFUL_SET)
    if prometheus["spec"]["replicas"] != stateful_set["spec"]["replicas"]:
        owner = {
            "apiVersion": prometheus["apiVersion"],
            "kind": "Prometheus",
            "name": "main",
            "uid": prometheus["metadata"]["uid"],
            "controller": True,
        }
        cluster.patch(STATEFUL_SET, {"metadata": {"ownerReferences": [owner]}, "spec": {"replicas": prometheus["spec"]["replicas"]}})


def prometheus(case):
    """On both clusters. It runs on K3s."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(platforms.CUSTOM_RESOURCES, "prometheus", [("monitoring.coreos.com/v1", True, "Prometheus")])
        (definition,) = platforms.definitions("prometheus")
    for cluster in case.clusters:
        cluster.kubectl("apply", "--filename=-", stdin=json.dumps(definition))
        wait_for("the kind Prometheus", lambda cluster=cluster: cluster.get(PROMETHEUSES))
        cluster.kubectl("apply", f"--filename={CASES / 'metrics.yaml'}")
    case.source.patch(f"{PROMETHEUSES}/main", {"spec": {"replicas": 1}})
    operate(case.source)
    operators = Repeated(lambda: list(map(operate, case.clusters)), 0.5)
    case.cleanups.callback(operators.stop)


@pytest.mark.ends_home
@in_home("copies", prometheus)
def test_history_of_a_prometheus_is_copied_into_a_claim_that_talos_lacked(case):
    entry = {"method": "copy", "installed": True, "select": [{"namespace": "metrics", "names": ["Prometheus/main"]}], "soak": "1s", "outage": "10m"}
    case.edit("apps.yaml", {"apps": {"metrics": {**entry, "trial": "run"}}})
    (case.folder / "phases" / "9-metrics.yaml").write_text("goal: The history is on Talos\ndo:\n- app: metrics\n")
    case.migrate("advance app metrics --to protected -y")
    assert (case.served_by("http://metrics.home.arpa/"), case.faults()) == ("cellar", [])
    case.migrate("rollback app metrics --to planned -y")
    assert (case.served_by("http://metrics.home.arpa/"), case.faults()) == ("attic", [])
    assert case.target.get("/api/v1/namespaces/metrics/persistentvolumeclaims")["items"] == []
