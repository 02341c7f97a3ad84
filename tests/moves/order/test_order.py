"""The order that `migrate init` writes, and what `plan-can-finish` says about it or about one that was written by hand."""

from dataclasses import replace

import pytest

from portkey_migrate.core.sizes import GIB
from portkey_migrate.inspection.nodes.placement import Place
from tests.moves.order.homes import GPU, HOSTNAME, App, Machine, Planned
from tests.support.accepting import accepting
from tests.support.manifests import claim, manifest, website, workload

THREE = (Machine("server", is_server=True), Machine("small"), Machine("strong", has_gpu=True))
SIX = [Machine(f"{role}{n}", is_server=role == "server") for role in ("agent", "server") for n in (1, 2, 3)]
FARM = ("ants", "bees", "cows")


def test_apps_that_do_not_fit_on_the_first_machine_get_a_second_one(tmp_path):
    planned = Planned(tmp_path, *THREE, *(App(name, 1 / 16, 40) for name in FARM))
    assert planned.order == ["small", "ants", "strong", "bees", "cows", "server"]
    assert planned.proof().verdict == "warn"
    assert all("two control planes for 2d" in text for text in (planned.written, planned.proof().message))


def test_app_that_frees_a_machine_goes_before_those_that_would_fill_talos(tmp_path):
    apps = App("atlas", 3, data_on="server"), App("books", 3, data_on="server"), App("recipes", 3, data_on="strong")
    planned = Planned(tmp_path, *THREE, *apps)
    assert (planned.order, planned.proof().passes) == (["small", "atlas", "recipes", "strong", "books", "server"], True)


def test_many_apps_free_the_next_machine_first_if_their_stand_ins_nearly_fill_talos(tmp_path):
    apps = (App(f"app{n}", data_on=SIX[1 + n % 5].name if n % 2 else "") for n in range(90))
    planned = Planned(tmp_path, *SIX, *apps)
    assert (planned.soaks <= 4, planned.proof().passes) == (True, True)


def test_further_wave_is_preferred_to_a_soak_with_two_control_planes(tmp_path):
    """The relays on Talos end with the commit, which makes room for the last apps."""
    planned = Planned(tmp_path, *THREE, *(App(f"app{n}", 0.535) for n in range(12)))
    assert (planned.soaks, planned.proof().verdict) == (3, "ok")


def test_apps_that_need_all_machines_are_named_as_the_obstacle(tmp_path):
    planned = Planned(tmp_path, *THREE, *(App(name, 1 / 8, 40) for name in FARM))
    assert planned.proof().verdict == "block"
    assert all("Talos (small) has no capacity for Deployment bees/bees: memory" in text for text in (planned.obstacles, planned.proof().message))
    assert "accept-waiting" not in planned.written


@pytest.mark.parametrize(("replicas", "verdict"), [(40, "ok"), (60, "block")])
def test_room_of_all_machines_counts_if_everything_moves_at_once(tmp_path, replicas, verdict):
    assert Planned(tmp_path, *THREE, *(App(name, 1 / 8, replicas) for name in FARM), all_at_once=True).proof().verdict == verdict


def test_app_follows_the_only_machine_with_its_label_at_once_if_its_owner_agrees(tmp_path):
    planned = Planned(tmp_path, *THREE, App("blog"), App("encoder", needs_gpu=True))
    assert planned.order[:2] == ["strong", "encoder"]
    assert "accept-waiting: { decide: [[encoder], []] }" in planned.written
    assert planned.proof().verdict == "ok"
    planned.plan = accepting(planned.plan)
    refusal = planned.proof()
    assert "stops at node/strong" in refusal.message
    assert refusal.fixes[-1].to_copy == "- node/strong:waiting:encoder"
    planned.plan = accepting(planned.plan, refusal.fixes[-1].to_copy)
    assert planned.proof().verdict == "ok"


def test_database_never_waits_for_its_machine(tmp_path):
    database = workload("StatefulSet/shop/shop", image="postgres:17", claims=["data"], pods={"nodeSelector": {GPU: "true"}})
    database["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    planned = Planned(tmp_path, *THREE, database, *claim("shop", "data", nfs={"server": "192.168.1.5", "path": "/shop"}))
    assert "accept-waiting" not in planned.written
    assert "a database has to run on K3s" in planned.rewrite("[node: strong, app: shop]").proof().message


def test_cordoned_machine_has_no_room_for_a_drain(tmp_path):
    (cordoned,) = THREE[0].manifests()
    cordoned["spec"]["unschedulable"] = True
    assert "K3s (server) has no capacity" in Planned(tmp_path, cordoned, THREE[1], App("blog")).proof().message


def test_machine_with_the_last_healthy_replica_stays_until_the_commit(tmp_path):
    notes = [*website("notes", "notes", claims=["data"]), *claim("notes", "data", csi={"driver": "driver.longhorn.io"})]
    healthy = {"volumeName": "notes-data", "healthyAt": "2026-01-01T00:00:00Z"}
    replicas = [manifest(f"Replica.longhorn.io/longhorn-system/{node}", healthy | {"nodeID": node}) for node in ("small", "strong")]
    planned = Planned(tmp_path, *THREE, *notes, *replicas)
    assert (planned.order[:2], planned.proof().verdict) == (["small", "notes"], "ok")
    assert "its last healthy replica" in planned.rewrite("[node: small, node: strong, app: notes]").proof().message


def test_relays_on_k3s_need_room_until_the_users_have_left(tmp_path):
    planned, apps = Planned(tmp_path, *THREE, *(App(f"app{n}", 0) for n in range(56))), ", ".join(f"app: app{n}" for n in range(56))
    assert "no capacity for the relays" in planned.rewrite(f"[node: small, {apps}, node: strong]").proof().message
    assert planned.rewrite(f"[node: small, {apps}, task: names-lead-to-talos, node: strong]").proof().passes


def test_no_app_is_down_if_two_machines_have_its_label(tmp_path):
    planned = Planned(tmp_path, *THREE, Machine("twin", has_gpu=True), App("encoder", needs_gpu=True))
    assert (planned.order[:2], "accept-waiting" in planned.written) == (["strong", "encoder"], False)


def test_app_that_needs_the_machine_with_its_data_is_offered_the_ways_out(tmp_path):
    planned = Planned(tmp_path, *THREE, App("blog"), App("films", data_on="strong", needs_gpu=True))
    assert "films needs the labels or devices of strong, which its data keeps in K3s. Switch to an all-at-once migration" in planned.obstacles
    assert f"{GPU}=true" in planned.proof().fix
    assert planned.proof().verdict == "block"


def test_another_machine_can_stand_for_the_one_that_an_app_selects(tmp_path):
    planned = Planned(tmp_path, *THREE, App("films", data_on="strong", pods={"nodeSelector": {HOSTNAME: "strong"}}))
    for names, verdict in (({}, "block"), ({"strong": "small"}, "ok")):
        planned.plan = replace(planned.plan, node_names=names)
        assert planned.proof().verdict == verdict


def test_servers_become_the_control_planes_and_sixty_apps_soak_side_by_side(tmp_path):
    planned = Planned(tmp_path, *SIX, *(App(f"app{n}", data_on=f"agent{n % 2 + 1}") for n in range(60)))
    assert (planned.control_planes, planned.soaks, planned.proof().verdict) == (["server1", "server2", "server3"], 2, "ok")


def test_agent_joins_before_the_first_app_if_the_servers_take_no_pods(tmp_path):
    planned = Planned(tmp_path, *(replace(machine, is_tainted=machine.is_server) for machine in SIX), App("blog"))
    assert planned.order[:3] == ["server1", "agent1", "blog"]


def test_small_app_goes_first_and_those_of_one_kustomization_stay_together(tmp_path):
    shared = [App("atlas", kustomization="all"), App("zoo", data_on="server", size=9, kustomization="all")]
    own = [App("blog"), App("mail", data_on="server", size=5), App("notes", data_on="server")]
    planned = Planned(tmp_path, *THREE, *shared, *own, manifest("Kustomization.kustomize.toolkit.fluxcd.io/flux-system/all"))
    assert planned.order[1:6] == ["notes", "blog", "mail", "atlas", "zoo"]


def test_platform_takes_room_on_talos(tmp_path):
    platform = workload("Deployment/cert-manager/cert-manager", image="quay.io/jetstack/cert-manager-controller:v1.19.0")
    platform["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"memory": "3Gi"}}
    assert Planned(tmp_path / "bare", *THREE, App("blog", 4)).order[:2] == ["small", "blog"]
    assert Planned(tmp_path / "full", *THREE, App("blog", 4), platform).order[:3] == ["small", "strong", "blog"]


def test_pods_that_avoid_each_other_get_a_machine_each(tmp_path):
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": "dns"}}}
    apart = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    assert Planned(tmp_path, *SIX, App("dns", replicas=3, pods=apart)).order.index("dns") == 3


def test_only_a_measured_volume_blocks(tmp_path):
    planned = Planned(tmp_path, *THREE, App("films", data_on="server", size=500))
    results = [planned.proof(sizes=sizes).verdict for sizes in ({}, {"films/data": 50 * GIB}, {"films/data": 300 * GIB})]
    assert results == ["warn", "ok", "block"]


def test_longhorn_without_known_replicas_is_the_obstacle(tmp_path):
    planned = Planned(tmp_path, *THREE, *website("notes", "notes", claims=["data"]), *claim("notes", "data", csi={"driver": "driver.longhorn.io"}))
    assert all("no healthy replica is known" in text for text in (planned.obstacles, planned.proof().message))


def test_room_of_an_existing_talos_is_what_its_pods_have_left(tmp_path):
    planned, (node,) = Planned(tmp_path, THREE[0], App("blog", 2)), Machine("cellar").manifests()
    assert [planned.proof(joined=[Place(node, {"memory": free * GIB})]).verdict for free in (1, 3)] == ["block", "ok"]
    assert planned.proof(joined=[Place(node, {"memory": GIB})], moved=["blog"]).verdict == "ok"


@pytest.mark.parametrize(
    ("rows", "subject", "why"),
    [
        ("[node: small, app: blog, app: notes]", "app/notes", "no capacity for Deployment notes/notes: memory (needs 4.00 GiB, 1.52 GiB free)"),
        ("[node: small, {app: notes, to: protected}, node: strong, app: notes]", "node/strong", "strong has data of notes"),
        ("[node: small, app: encoder, node: strong]", "app/encoder", "needs the labels or devices of strong, where Talos does not run yet"),
        ("[node: server, app: blog]", "node/server", "removing server would decommission K3s, which still has blog"),
        ("[node: server, node: small]", "node/small", "K3s is decommissioned"),
        ("[node: small, node: strong, app: blog]", "node/strong", "K3s (server) has no capacity for"),
    ],
)
def test_first_point_at_which_a_written_order_stops_is_named(tmp_path, rows, subject, why):
    planned = Planned(tmp_path, *THREE, App("blog", 5), App("notes", 4, data_on="strong"), App("encoder", needs_gpu=True))
    result = planned.rewrite(rows).proof()
    assert (result.verdict, f"the plan stops at {subject} (phases/1-all.yaml:2)" in result.message) == ("block", True), result.message
    assert why in result.message
    assert planned.rewrite(rows + "\naccept: {plan-can-finish: a new machine arrives}").proof().verdict == "warn"


def test_worker_cannot_be_the_first_machine(tmp_path):
    assert "no control plane yet" in Planned(tmp_path, *SIX).rewrite("[node: agent1]").proof().message


def on(machine):
    return {"nodeSelector": {HOSTNAME: machine}}


@pytest.mark.parametrize("pods", [{"nodeName": "server"}, on("server") | {"volumes": [{"name": "stick", "hostPath": {"path": "/dev/ttyUSB0"}}]}])
def test_name_of_a_machine_binds_an_app_also_as_node_name_or_with_a_device(tmp_path, pods):
    planned = Planned(tmp_path, *THREE, App("lights", data_on="server", pods=pods))
    assert (planned.plan.node_names, planned.proof().verdict) == ({"server": "small"}, "ok")
    planned.plan.node_names.clear()
    assert planned.proof().verdict == "block"


def test_each_pinned_app_moves_one_machine_on_if_they_do_not_fit_together(tmp_path):
    planned = Planned(tmp_path, *THREE, *(App(f"on-{name}", 4, data_on=name, pods=on(name)) for name in ("server", "strong")))
    assert (planned.plan.node_names, planned.proof().passes) == ({"strong": "small", "server": "strong"}, True)


@pytest.mark.parametrize(("operator", "works"), [("Exists", True), ("DoesNotExist", False)])
def test_app_selects_the_role_that_a_machine_has_on_talos(tmp_path, operator, works):
    terms = [{"matchExpressions": [{"key": "node-role.kubernetes.io/control-plane", "operator": operator}]}]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    planned = Planned(tmp_path, *THREE, App("blog", pods={"affinity": affinity}))
    assert (planned.proof().passes, not planned.obstacles) == (works, works)


def test_init_names_each_app_that_finds_no_place(tmp_path):
    said = Planned(tmp_path, *THREE, App("blog"), App("whale", 100), App("mammoth", 100), all_at_once=True).obstacles
    assert ("stops at app/mammoth and app/whale: " in said, said.count("has no capacity")) == (True, 1)


def test_app_with_data_that_no_phase_commits_is_named(tmp_path):
    planned = Planned(tmp_path, *THREE, App("notes", data_on="strong"))
    assert "no phase commits notes" in planned.rewrite("[node: small, {app: notes, to: protected}, node: strong]").proof().message


def test_machine_that_is_not_ready_is_neither_first_nor_room(tmp_path):
    (silent,) = THREE[1].manifests()
    silent["status"]["conditions"][0]["status"] = "Unknown"
    planned = Planned(tmp_path / "free", THREE[0], silent, THREE[2], App("blog", 4))
    assert (planned.order[0], "small is not Ready" in planned.proof().message) == ("strong", True)
    planned = Planned(tmp_path / "full", replace(THREE[0], memory=2), silent, THREE[2], App("blog", 4))
    assert "has no capacity for Deployment blog" in planned.rewrite("[node: strong, app: blog]").proof().message


def test_large_apps_start_first_if_everything_moves_at_once_and_init_names_what_cannot_fit(tmp_path):
    apps = [App(f"app{n}", memory) for n, memory in enumerate((2, 2, 2, 5, 5))]
    assert Planned(tmp_path / "fits", *THREE, *apps, all_at_once=True).proof().verdict == "ok"
    said = Planned(tmp_path / "full", *THREE, *apps, App("more", 3), all_at_once=True).obstacles
    assert ("No order was found" in said, "switch to an all-at-once" in said) == (True, False)
