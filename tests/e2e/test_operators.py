"""Workloads that an operator runs move and come back."""

import threading

import pytest
import yaml

from tests.e2e.case import CASES
from tests.e2e.site.cloudnative_pg import cloudnative_pg
from tests.e2e.site.waiting import wait_for

ORDERS = "http://orders.home.arpa/"
CLUSTER = "/apis/postgresql.cnpg.io/v1/namespaces/orders/clusters/orders-db"
CLAIM = "/api/v1/namespaces/orders/persistentvolumeclaims/orders-db-1"
PADS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: pads.home.example}
spec:
  group: home.example
  scope: Namespaced
  names: {kind: Pad, plural: pads}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
"""


@pytest.fixture
def orders(case):
    with cloudnative_pg(case.clusters):
        case.deploy("orders.yaml")
        case.init()
        yield
        case.stop_users()


def volume(cluster):
    return cluster.get(CLAIM)["spec"]["volumeName"]


@pytest.mark.usefixtures("orders")
def test_cloudnative_pg_moves_and_comes_back_by_replication(case):
    spec, first_volume = case.source.get(CLUSTER)["spec"], volume(case.source)
    case.kill_in_downtime("advance app orders --to protected -y", "stop-writes")
    case.migrate("advance app orders --to protected -y")
    assert case.served_by(ORDERS) == "cellar"
    assert case.target.get(CLUSTER)["spec"] == spec
    case.judge.wait_for_requests()
    case.kill_in_downtime("rollback app orders -y", "promote")
    case.migrate("rollback app orders -y")
    assert case.served_by(ORDERS) == "attic"
    assert case.faults() == []
    assert case.source.get(CLUSTER)["spec"] == spec
    assert volume(case.source) != first_volume
    assert case.source.get(f"/api/v1/persistentvolumes/{first_volume}")["status"]["phase"] == "Released"


@pytest.mark.usefixtures("orders")
def test_rollback_empties_k3s_only_while_talos_has_the_database(case):
    def cut_the_link(_question):
        case.source.kubectl("scale", "--namespace=pm-entrance", "deployment/pm-entrance", "--replicas=0")
        case.target.kubectl("delete", "pods", "--namespace=orders", "--selector=portkey-migrate.io/relay")
        return "y"

    case.migrate("advance app orders --to prepared -y")
    assert "replicas-follow" in case.migrate("advance app orders --to protected", answer=cut_the_link, status=3)
    case.source.kubectl("scale", "--namespace=pm-entrance", "deployment/pm-entrance", "--replicas=1")
    wait_for("the entrance", lambda: case.source.get("/apis/apps/v1/namespaces/pm-entrance/deployments/pm-entrance")["status"].get("readyReplicas"))
    case.target.wait_for_workloads("pm-entrance")
    case.migrate("advance app orders --to protected -y")
    assert case.faults() == []
    case.stop_users()
    kept = volume(case.source)
    case.target.patch(CLUSTER, {"metadata": {"annotations": {"cnpg.io/reconciliationLoop": "disabled"}}})
    case.target.kubectl("delete", "pod", "--namespace=orders", "orders-db-1", "--grace-period=1")
    assert "only-the-sender-takes-writes" in case.migrate("rollback app orders -y", status=7)
    case.migrate("rollback app orders --without-copy --confirm home")
    assert (case.served_by(ORDERS), volume(case.source)) == ("attic", kept)
    case.migrate("preflight app orders")
    assert "not copied back" in case.migrate("rollback app orders --to planned -y", status=2)
    case.migrate("rollback app orders --to planned --confirm home")
    assert case.target.get(CLUSTER) is None


def deployment_of(pad):
    """As that of notes."""
    deployment = next(
        found for found in yaml.safe_load_all((CASES / "notes.yaml").read_text().replace("notes", "pad")) if found["kind"] == "Deployment"
    )
    deployment["metadata"]["ownerReferences"] = [{"apiVersion": "home.example/v1", "kind": "Pad", "name": "pad", "uid": pad["metadata"]["uid"]}]
    deployment["spec"]["replicas"] = 0 if pad["spec"].get("parked") else 1
    return deployment


@pytest.fixture
def operator_of_pads(case):
    """It reverts any change of the replicas, as operators do."""
    stop = threading.Event()

    def reconcile():
        while not stop.wait(0.3):
            for cluster in case.clusters:
                if pad := cluster.get("/apis/home.example/v1/namespaces/pad/pads/pad"):
                    path = "/apis/apps/v1/namespaces/pad/deployments/pad?fieldManager=pads&force=true"
                    cluster.request("PATCH", path, deployment_of(pad), "application/apply-patch+yaml")

    for cluster in case.clusters:
        cluster.kubectl("apply", "--filename=-", stdin=PADS)
        cluster.kubectl("wait", "--for=condition=Established", "crd/pads.home.example")
    thread = threading.Thread(target=reconcile)
    thread.start()
    yield
    stop.set()
    thread.join()


@pytest.mark.usefixtures("operator_of_pads")
def test_workload_of_any_operator_moves_when_the_plan_says_how_it_is_stopped(case):
    case.source.kubectl("apply", f"--filename={CASES / 'pad.yaml'}")
    wait_for("the Deployment of the operator", lambda: case.source.workloads("pad"))
    case.start_users()
    case.init()
    assert "stop: {Pad.home.example:" in case.migrate("advance app pad -y", status=3)
    case.edit("apps.yaml", {"apps": {"pad": {"stop": {"Pad.home.example": {"spec.parked": True}}}}})
    case.migrate("advance app pad --to protected -y")
    assert case.served_by("http://pad.home.arpa/") == "cellar"
    case.migrate("rollback app pad -y")
    assert case.served_by("http://pad.home.arpa/") == "attic"
    assert case.faults() == []
    case.migrate("preflight app pad")
