"""When a plan that cannot finish keeps a machine from being converted."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Cluster, Node, Phase, PhaseItem, Plan
from portkey_migrate.core.model.results import block
from portkey_migrate.machines.k3s import local_data
from portkey_migrate.moves import registry

NODES = {name: Node(name, 100, "controlplane") for name in ("metal0", "metal1")}
PHASES = tuple(Phase(name, "", ((PhaseItem(f"node/{name}", "joined"),),)) for name in NODES)
PLAN = Plan("home", "UTC", Cluster("k3s"), Cluster("talos"), NODES, {}, {}, PHASES, {}, "", "")


@pytest.fixture
def context(clusters, monkeypatch):
    """The machines are tested in tests/homes."""
    monkeypatch.setattr(local_data, "k3s_machines", lambda _: ())
    ahead = SimpleNamespace(stranded=dict, obstacles=lambda **_: (), obstacles_of_tasks=lambda **_: ())
    context = clusters.context()
    context.plan, context.node = PLAN, NODES["metal0"]
    context.migration.ahead = lambda: ahead
    context.migration.unassigned = tuple
    return context


def verdict(context):
    return registry.check_by_id("plan-can-finish").run(context).verdict


def test_only_the_first_conversion_is_blocked_by_an_app_that_cannot_move(context):
    """A later one can be needed to make room for the apps that can."""
    assert verdict(context) == "ok"
    context.migration.ahead().stranded = lambda: {"shop": block("HTTPRoute shop cannot be moved")}
    assert verdict(context) == "block"
    context.migration.reached = lambda subject, _: subject == "node/metal1"
    assert verdict(context) == "skip"


def test_unassigned_object_blocks_only_a_plan_that_ends_k3s(context):
    context.migration.unassigned = lambda: ["TCPRoute.gateway.networking.k8s.io/games/server"]
    assert verdict(context) == "block"
    context.plan = replace(PLAN, nodes={"metal0": NODES["metal0"]}, phases=PHASES[:1])
    assert verdict(context) == "ok"
    context.plan = replace(PLAN, phases=PHASES[:1])
    assert verdict(context) == "ok"


def test_kind_that_cannot_be_listed_blocks_the_end_of_k3s(context):
    def unread():
        raise Blocked("`migrate` may not list HTTPRoute on K3s")

    context.migration.unassigned = unread
    assert registry.check_by_id("everything-is-assigned").run(context).verdict == "unknown"
