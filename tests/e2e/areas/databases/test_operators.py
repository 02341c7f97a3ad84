"""Workloads that an operator runs move and come back."""

import threading
from functools import partial

import pytest
import yaml

from tests.e2e.areas.gitops.test_claims_in_git import policies
from tests.e2e.areas.gitops.test_flux import is_applied
from tests.e2e.case import CASES
from tests.e2e.shared_home import Renamed, in_home
from tests.e2e.site.cloudnative_pg import cloudnative_pg
from tests.e2e.site.flux import Flux
from tests.e2e.site.waiting import wait_for

ORDERS = "http://orders.home.arpa/"
CLUSTER = "/apis/postgresql.cnpg.io/v1/namespaces/orders/clusters/orders-db"
#: PostgreSQL counts a sparse file in this folder as a part of its size.
HOLE = "/var/lib/postgresql/data/pgdata/base/hole"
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


@pytest.fixture(scope="module")
def postgres_operator(clusters):
    with cloudnative_pg(clusters):
        yield


def deploy_orders_as(name, case):
    Renamed("orders", name)(case)
    case.source.wait_for_workloads(name)
    # The first Pod has waited for the creation of the database, which the estimate of the downtime would count as its start.
    case.source.kubectl("delete", "pods", f"--namespace={name}", f"--selector=app={name}", "--grace-period=1")
    case.source.wait_for_workloads(name)


@pytest.fixture
def flux(postgres_operator, case):
    """It deploys the app with two instances."""
    flux = Flux(case.site, case.source, case.target, {"orders": (CASES / "orders.yaml").read_text().replace("instances: 1", "instances: 2")})
    wait_for("Flux on K3s", lambda: is_applied(case.source, "orders"))
    wait_for_instances(case.source)
    case.start_users()
    case.init()
    yield
    case.stop_users()
    flux.remove()


def wait_for_instances(cluster):
    wait_for("both instances", lambda: cluster.get(CLUSTER).get("status", {}).get("readyInstances") == 2)


def in_primary(cluster, *command):
    return cluster.kubectl("exec", "--namespace=orders", cluster.get(CLUSTER)["status"]["currentPrimary"], "--container=postgres", "--", *command)


def volume(cluster, app="orders"):
    return cluster.get(f"/api/v1/namespaces/{app}/persistentvolumeclaims/{app}-db-1")["spec"]["volumeName"]


@pytest.mark.usefixtures("flux")
def test_cloudnative_pg_moves_and_comes_back_by_replication(case):
    spec, first_volume = case.source.get(CLUSTER)["spec"], volume(case.source)
    case.kill_in_downtime("advance app orders --to protected -y", "stop-writes")
    case.migrate("advance app orders --to protected -y")
    assert case.served_by(ORDERS) == "cellar"
    assert case.target.get(CLUSTER)["spec"] == spec
    wait_for_instances(case.target)
    case.migrate("advance app orders --to committed -y")
    wait_for("Flux on Talos", lambda: is_applied(case.target, "orders"))
    assert case.target.get(CLUSTER)["spec"] == spec
    assert [policies(case.target)[f"orders-db-{n}"] for n in (1, 2)] == ["Retain", "Retain"]

    in_primary(case.target, "truncate", "--size=1T", HOLE)
    assert "a new volume on K3s has" in case.migrate("rollback app orders -y", status=7)
    assert (case.served_by(ORDERS), volume(case.source)) == ("cellar", first_volume)
    in_primary(case.target, "rm", HOLE)

    case.kill_in_downtime("rollback app orders -y", "promote")
    case.migrate("rollback app orders -y")
    assert case.served_by(ORDERS) == "attic"
    assert case.faults() == []
    assert case.source.get(CLUSTER)["spec"] == spec
    assert volume(case.source) != first_volume
    assert set(policies(case.target).values()) == {"Delete"}
    assert case.source.get(f"/api/v1/persistentvolumes/{first_volume}")["status"]["phase"] == "Released"
    wait_for("Flux on K3s", lambda: is_applied(case.source, "orders"))
    wait_for_instances(case.source)


@in_home("cloudnative-pg", partial(deploy_orders_as, "quotes"))
@pytest.mark.usefixtures("postgres_operator")
def test_app_returns_by_itself_if_the_promoted_cluster_never_starts(case):
    def cordon(question):
        assert ", database quotes-db " in question
        case.target.kubectl("cordon", "cellar")
        return "y"

    kept = volume(case.source, "quotes")
    case.migrate("advance app quotes --to prepared -y")
    case.edit("apps.yaml", {"apps": {"quotes": {"outage": "2m"}}})
    try:
        assert "Pods ready" in case.migrate("advance app quotes --to protected", answer=cordon, status=6)
    finally:
        case.target.kubectl("uncordon", "cellar")
    assert (case.served_by("http://quotes.home.arpa/"), volume(case.source, "quotes")) == ("attic", kept)
    assert case.faults() == []
    case.migrate("rollback app quotes --to planned -y")  # it needs no waiver, because Talos has no write of its own
    case.edit("apps.yaml", {"apps": {"quotes": {"called": False}}})  # the next test cuts the link that a stand-in would need


@pytest.mark.ends_home
@in_home("cloudnative-pg", partial(deploy_orders_as, "orders"))
@pytest.mark.usefixtures("postgres_operator")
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
        found
        for found in yaml.safe_load_all((CASES / "notes.yaml").read_text().replace("notes", "pad").replace("pad:1", "pad"))
        if found["kind"] == "Deployment"
    )
    deployment["metadata"]["ownerReferences"] = [{"apiVersion": "home.example/v1", "kind": "Pad", "name": "pad", "uid": pad["metadata"]["uid"]}]
    deployment["spec"]["replicas"] = 0 if pad["spec"].get("parked") else 1
    return deployment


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
    case.cleanups.callback(thread.join)
    case.cleanups.callback(stop.set)


def deploy_pad(case):
    case.apply("pad.yaml")
    wait_for("the Deployment of the operator", lambda: case.source.workloads("pad"))


@in_home("servers", operator_of_pads, deploy_pad)
def test_workload_of_any_operator_moves_when_the_plan_says_how_it_is_stopped(case):
    assert "stop: {Pad.home.example:" in case.migrate("advance app pad -y", status=3)
    case.edit("apps.yaml", {"apps": {"pad": {"stop": {"Pad.home.example": {"spec.parked": True}}}}})
    assert "can start only while the registry answers" in case.migrate("advance app pad --to protected -y")  # starts-need-no-registry
    assert case.served_by("http://pad.home.arpa/") == "cellar"
    case.migrate("rollback app pad -y")
    assert case.served_by("http://pad.home.arpa/") == "attic"
    assert case.faults() == []
    case.migrate("preflight app pad")
