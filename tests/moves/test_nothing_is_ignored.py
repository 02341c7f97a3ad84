"""What an app needs and `migrate` cannot move refuses that app by name, and no other one."""

from dataclasses import replace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App, Cluster, Plan, Selector
from portkey_migrate.inspection.assignment.reading import unassigned_objects
from portkey_migrate.moves.inventory import read_inventory
from tests.support.speedtest import APP, make_object

SPEEDTEST = replace(APP, members=(), select=(Selector("speedtest", names=("speedtest",)),))
NEIGHBOUR = App("neighbour", "stateless", (), 300.0, 0.0, select=(Selector("speedtest", names=("neighbour",)),))
GATEWAY, DATABASE = "gateway.networking.k8s.io/v1", "db.example.org/v1"


@pytest.fixture(autouse=True)
def neighbour(clusters):
    """A second app in the same namespace."""
    template = {"metadata": {"labels": {"app": "neighbour"}}, "spec": {"containers": [{"name": "c"}]}}
    clusters.source.put(make_object("Deployment", "neighbour", spec={"template": template}))
    return template["spec"]["containers"][0]


def context_of(clusters, app=SPEEDTEST):
    context = clusters.context()
    context.plan = Plan("home", "UTC", Cluster("k3s"), Cluster("talos"), {}, {app.name: app, "neighbour": NEIGHBOUR}, {}, (), {}, "", "")
    return context


def http_route():
    spec = {"hostnames": ["speed.example.org"], "rules": [{"backendRefs": [{"name": "speedtest", "port": 80}]}]}
    return [make_object("HTTPRoute", "web", apiVersion=GATEWAY, spec=spec)]


def database():
    cluster = make_object("Cluster", "db", apiVersion=DATABASE, spec={})
    return [cluster, make_object("Pod", "db-1", owner=("Cluster", "db"), spec={"containers": [{"name": "c"}]})]


def selecting(*names):
    return replace(SPEEDTEST, select=(Selector("speedtest", names=("speedtest", *names)),))


@pytest.mark.parametrize(
    ("objects", "app", "message"),
    [
        (database(), selecting("Cluster/db"), "Cluster.db.example.org speedtest/db is run by an operator"),
        ([*database(), make_object("Secret", "keys", owner=("Cluster", "db"))], SPEEDTEST, "its Secret keys comes from the operator of Cluster"),
        ([make_object("Pod", "alone", spec={"containers": [{"name": "c"}]})], selecting("Pod/alone"), "Pod speedtest/alone belongs to no Deployment"),
        ([make_object("PersistentVolumeClaim", "old", spec={})], selecting("PersistentVolumeClaim/old"), "PVC speedtest/old would not move"),
    ],
)
def test_only_its_own_app_is_refused(clusters, objects, app, message):
    clusters.source.put(*objects)
    context = context_of(clusters, app)
    with pytest.raises(Blocked, match=message):
        read_inventory(app, context, "none")
    assert [member.name for member in read_inventory(NEIGHBOUR, context, "none").members] == ["neighbour"]


def test_route_moves_with_its_app_unless_the_plan_leaves_it_behind(clusters):
    clusters.source.put(*http_route())
    assert len(read_inventory(SPEEDTEST, context_of(clusters), "none").routes) == 2
    app = replace(SPEEDTEST, objects_left_behind=("HTTPRoute.gateway.networking.k8s.io/speedtest/web",))
    assert [route.kind for route in read_inventory(app, context_of(clusters, app), "none").routes] == ["Ingress"]


def test_kind_that_may_not_be_listed_refuses_the_app(clusters):
    clusters.source.hidden = {"HTTPRoute.gateway.networking.k8s.io"}
    with pytest.raises(Blocked, match="may not list HTTPRoute"):
        read_inventory(SPEEDTEST, context_of(clusters), "none")


def test_route_that_was_added_after_the_move_began_is_unassigned(clusters):
    """The move has not recorded it, so it would end with K3s."""
    recorded = read_inventory(SPEEDTEST, context_of(clusters), "none")
    clusters.source.put(*http_route())
    context = context_of(clusters)
    assert not any("Route" in name for name in unassigned_objects(context))
    context.migration.reached, context.migration.recorded = lambda subject, _: subject == "app/speedtest", lambda _: recorded
    assert "HTTPRoute.gateway.networking.k8s.io/speedtest/web" in unassigned_objects(context.refresh())
