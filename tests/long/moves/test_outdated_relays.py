"""What `guard` and `refresh` do when the clusters change under the relays. blog has moved, and feeds has a stand-in."""

import itertools
from contextlib import contextmanager

import pytest

from tests.long.moves.owner import K3S, TALOS, Owner, owner_of
from tests.long.moves.plans import attic_with_a_copy
from tests.releases import outcomes, replay

pytestmark = pytest.mark.world("fork")
POLICY, WRONG = "NetworkPolicy", 9


def admitting(*teams):
    peers = [{"namespaceSelector": {"matchLabels": {"team": team}}} for team in teams]
    return {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": peers}]}


def add_policy(owner, side, name="callers"):
    owner.create(side, POLICY, name, apiVersion="networking.k8s.io/v1", spec=admitting("a", "b"))


@contextmanager
def home(folder, *, is_guarded=False):
    with owner_of(folder, attic_with_a_copy(folder), app="blog") as blog:
        feeds = Owner(blog.operator, "feeds")
        plan = blog.operator.home / "phases" / "migration.yaml"
        plan.write_text(f"{plan.read_text()}\naccept-losses: [app/blog:policies, app/feeds:policies]\n")  # nothing in this world enforces any
        for owner in (blog, feeds) if is_guarded else ():
            add_policy(owner, K3S)
        blog.expect(0, "advance app blog --to protected -y --confirm attic")
        assert blog.expect(0, "guard") == ""
        yield blog, feeds


def refresh(owner, finding):
    owner.operator.wait(10)
    assert finding in owner.expect(WRONG, "guard")
    assert finding in owner.expect(0, "refresh -y")
    assert "out of date" not in owner.expect(0, "guard")


def add_port(owner, side):
    ports = owner.get(side, "Service", owner.app)["spec"]["ports"]
    owner.patch(side, "Service", owner.app, spec={"ports": [*ports, {"name": "more", "port": 9090, "targetPort": 9090, "protocol": "TCP"}]})


def test_policies_follow_in_both_directions_and_ours_end_with_the_last_one(tmp_path):
    with home(tmp_path, is_guarded=True) as (blog, feeds):
        for owner, runs_on, other in ((blog, TALOS, K3S), (feeds, K3S, TALOS)):
            for teams in ("a", "ab"):
                owner.patch(runs_on, POLICY, "callers", spec=admitting(*teams))
                refresh(owner, f"NetworkPolicy {owner.app}/callers")
                assert owner.get(other, POLICY, "callers")["spec"] == admitting(*teams)
            owner.delete(runs_on, POLICY, "callers")
            owner.operator.wait(10)
            assert owner.get(runs_on, POLICY, f"pm-to-{owner.app}") is None
            refresh(owner, f"NetworkPolicy {owner.app}/callers")
            assert [owner.get(other, POLICY, name) for name in ("callers", f"pm-relay-{owner.app}")] == [None, None]


def test_first_policy_reaches_the_relay_and_the_last_rollback_removes_ours(tmp_path):
    with home(tmp_path) as (blog, feeds):
        ways = ((blog, TALOS, K3S), (feeds, K3S, TALOS))
        for owner, runs_on, other in ways:
            add_policy(owner, runs_on)
            refresh(owner, f"NetworkPolicy {owner.app}/callers")
            assert owner.get(other, POLICY, "callers")["spec"]["ingress"] == admitting("a", "b")["ingress"]
            assert owner.get(runs_on, POLICY, f"pm-to-{owner.app}")["metadata"]["ownerReferences"][0]["name"] == "callers"
        blog.expect(0, "rollback all -y --confirm attic")
        ours = itertools.product((blog, feeds), (K3S, TALOS), ("to", "relay", "standby"))
        assert not any(owner.get(side, POLICY, f"pm-{name}-{owner.app}") for owner, side, name in ours)


def test_entrance_stays_out_while_the_relay_cannot_get_the_policy(tmp_path):
    with home(tmp_path) as (blog, _):
        blog.create(K3S, "Pod", "neighbour", spec={"containers": blog.pod(TALOS)["containers"]}, status={"phase": "Pending"})
        add_policy(blog, TALOS)
        assert "Change it there yourself" in blog.expect(7, "refresh -y")
        assert (blog.get(K3S, POLICY, "callers"), blog.get(TALOS, POLICY, "pm-to-blog")) == (None, None)


def test_new_ports_and_a_renumbered_node_reach_the_relays(tmp_path):
    with home(tmp_path) as (blog, feeds):
        add_port(feeds, K3S)
        assert "migrate refresh" in feeds.expect(3, "advance app feeds -y")
        refresh(feeds, "pm-relay-feeds@target has different ports")
        for side in (K3S, TALOS):
            add_port(blog, side)
        refresh(blog, "pm-relay-blog@source has different ports")
        services = (feeds.get(K3S, "Service", "pm-to-feeds"), feeds.get(TALOS, "Service", "feeds"), blog.get(TALOS, "Service", "pm-to-blog"))
        assert [service["spec"]["ports"][-1]["port"] for service in services] == [9090] * 3
        addresses = blog._request("get", TALOS, "Node", "", "cellar")["status"]["addresses"]
        blog.patch(TALOS, "Node", "cellar", status={"addresses": [*addresses, {"type": "InternalIP", "address": "192.168.1.99"}]})
        refresh(blog, "does not know the node 192.168.1.99")
        feeds.expect(0, "advance app feeds -y")
        assert blog.seen_by_users()["outage_seconds"] == 0


@pytest.mark.parametrize("command", ["refresh", "advance task migrate-refresh"])
def test_refresh_ends_after_kills_without_a_failed_request(tmp_path, command):
    with home(tmp_path) as (blog, _):
        replicas, plan = blog.get(K3S, "ReplicaSet", "pm-relay-blog")["spec"]["replicas"], blog.operator.home / "phases" / "migration.yaml"
        plan.write_text(f"{plan.read_text()}\nconnection-wait: 1m\n")
        assert "pm-entrance@source has different settings" in blog.expect(0, "guard")
        add_port(blog, TALOS)
        for last in range(2, 16, 2):
            points = itertools.count(1)
            blog.operator.kill("refresh", "-y", when=lambda points=points, last=last: next(points) == last)
        assert "advance task migrate-refresh" in blog.expect(0, "status")
        blog.expect(0, f"{command} -y")
        assert "✔" not in blog.expect(0, "refresh -y")
        assert (blog.seen_by_users()["outage_seconds"], blog.get(K3S, "ReplicaSet", "pm-relay-blog")["spec"]["replicas"]) == (0, replicas)
        blog.expect(0, "rollback app blog --to planned -y --confirm attic")


def test_app_is_not_stopped_while_a_replaced_policy_shuts_the_entrance_out(tmp_path):
    with home(tmp_path, is_guarded=True) as (_, feeds):
        feeds.expect(0, "advance app feeds -y")
        feeds.delete(TALOS, POLICY, "callers")
        add_policy(feeds, TALOS)
        feeds.operator.wait(10)
        assert "replaced the policies of NetworkPolicy feeds/pm-to-feeds@target" in feeds.expect(3, "advance app feeds -y --confirm attic")
        refresh(feeds, "policies of the relays in feeds")
        feeds.expect(0, "advance app feeds -y --confirm attic")


def test_stand_in_follows_a_renamed_workload(tmp_path):
    with home(tmp_path) as (blog, feeds):
        feeds.create(K3S, "Deployment", "reader", spec=feeds.get(K3S, "Deployment", "feeds")["spec"])
        feeds.delete(K3S, "Deployment", "feeds")
        refresh(feeds, "no longer stands in for any workload")
        assert [bool(feeds.get(TALOS, "ReplicaSet", f"pm-relay-{name}")) for name in ("feeds", "reader")] == [False, True]
        blog.expect(0, "rollback app blog --to planned -y --confirm attic")
        assert (feeds.get(TALOS, "ReplicaSet", "pm-relay-reader"), feeds.get(K3S, "Service", "pm-to-reader")) == (None, None)


@pytest.mark.parametrize("name", ["92156944/calls/caller-moved", "92156944/copy/committed", "1ea84a22/copy/protected"])
def test_relays_of_a_release_are_refreshed_and_rolled_back(name, tmp_path, monkeypatch):
    point = next(point for point in replay.points() if str(point) == name)
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        owner = Owner(operator, "")
        assert "pm-entrance@target has different settings" in owner.expect(0, "guard")
        owner.expect(0, "refresh -y")
        assert "✔" not in owner.expect(0, "refresh -y")
        outcomes.roll_back_to_the_beginning(operator, point)


def test_an_entrance_that_was_made_without_cilium_is_named_before_the_downtime(tmp_path):
    with owner_of(tmp_path, attic_with_a_copy(tmp_path), app="notes") as notes:
        notes.expect(0, "advance app notes --to prepared -y --confirm attic")
        assert "not made for Cilium" not in notes.expect(0, "preflight app notes")
        pods = {"metadata": {"labels": {"k8s-app": "cilium"}}, "spec": {"containers": [{"name": "agent", "image": "quay.io/cilium/cilium:v1.20.5"}]}}
        spec = {"selector": {"matchLabels": {"k8s-app": "cilium"}}, "template": pods}
        Owner(notes.operator, "kube-system").create(K3S, "DaemonSet", "cilium", apiVersion="apps/v1", spec=spec)
        assert "the entrance of K3s was not made for Cilium" in notes.expect(0, "preflight app notes")
        notes.expect(0, "refresh -y")
        assert "not made for Cilium" not in notes.expect(0, "preflight app notes")


def test_guard_names_a_relay_without_a_pod_after_a_rollback(tmp_path):
    with home(tmp_path) as (blog, _):
        blog.expect(0, "rollback app blog -y")
        blog.expect(0, "guard")
        blog.patch(TALOS, "ReplicaSet", "pm-relay-blog", spec={"replicas": 0})
        blog.operator.wait(120)
        assert "has no ready Pod, so users and callers on Talos do not reach its app" in blog.expect(WRONG, "guard")
