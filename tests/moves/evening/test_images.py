"""Which images would end with K3s, and which ones a registry is asked for."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.core.model import Member, Phase
from portkey_migrate.core.model.plan import PhaseItem
from portkey_migrate.moves.evening.pulls import AskRegistries, images_to_pull
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.recipes import stop_and_start
from portkey_migrate.moves.registry import check_by_id
from tests.support.demanding_app import all_at_once, home_with
from tests.support.manifests import manifest, plan, website
from tests.support.two_clusters import balanced

DIGEST = f"sha256:{'1' * 64}"


def home_that_runs(folder, policy, image_id=f"docker.io/library/bot@{DIGEST}"):
    spec = {"containers": [{"name": "main", "image": "bot:1", "imagePullPolicy": policy}]}
    status = {"containerStatuses": [{"name": "main", "imageID": image_id}]}
    pod = manifest("Pod/wiki/wiki-abc-1", spec, labels={"app": "wiki", "pod-template-hash": "abc"}, status=status)
    pod["metadata"]["ownerReferences"] = [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "wiki-abc", "controller": True}]
    return all_at_once(home_with(pod, pods=spec), folder)


@pytest.mark.parametrize(("policy", "verdict"), [("Never", "block"), ("IfNotPresent", "block"), ("Always", "ok")])
def test_imported_image_blocks_unless_each_start_pulls_it(tmp_path, policy, verdict):
    home = home_that_runs(tmp_path, policy, image_id=DIGEST)
    assert home.check("images-outlive-k3s").verdict == verdict


@pytest.mark.parametrize(
    ("policy", "shares", "asked"),
    [("Always", (), [f"bot:1@{DIGEST}"]), ("Always", ("nas:/a",), [f"bot:1@{DIGEST}"]), ("IfNotPresent", (), [f"bot:1@{DIGEST}"]), ("Never", (), [])],
)
def test_no_pull_moves_a_tag_that_a_pod_takes_from_its_node(tmp_path, policy, shares, asked):
    home = home_that_runs(tmp_path, policy)
    inventory = replace(home.inventory(), shares=shares)
    assert [*images_to_pull(home.context(inventory), inventory.members[0])] == asked


def test_app_with_data_gets_the_digest_that_ran_before_it_stopped(tmp_path):
    home = home_that_runs(tmp_path, "Always")
    context = home.context(replace(home.inventory(), shares=("nas:/a",)))
    context.results = {"starts-need-no-registry": home.check("starts-need-no-registry")}
    del home.systems["source"].objects["Pod", "wiki", "wiki-abc-1"]
    (container,) = CopyObject("Deployment", "wiki", "wiki").content(context)["spec.template.spec.containers"]
    assert container["image"] == f"bot:1@{DIGEST}"


@pytest.mark.parametrize(
    ("registry", "lines", "words"),
    [
        ("ghcr.io", ["hub wiki"], "no image was found that only K3s has"),
        ("hub.example", ["hub", "wiki"], "no image was found that only K3s has"),
        ("hub.example", ["hub wiki"], "app/hub, which does not start before it"),
        ("192.0.2.30:5000", ["wiki", "hub"], "app/hub, which does not start before it"),
        ("localhost:30500", ["hub", "wiki"], "no image was found that only K3s has"),
        ("wiki.example", ["hub", "wiki"], "no other app brings"),
        ("192.0.2.1:5000", ["hub", "wiki"], "no other app brings"),
    ],
)
def test_registry_on_k3s_has_to_be_an_app_that_starts_earlier(tmp_path, registry, lines, words):
    at_address = balanced("hub", "open", "192.0.2.30", selector={"app": "hub"}, ports=[{"port": 5000}])
    at_nodes = balanced("hub", "nodes", "", selector={"app": "hub"}, type="NodePort", ports=[{"port": 5000, "nodePort": 30500}])
    home = all_at_once(home_with(*website("hub", "hub"), at_address, at_nodes, image=f"{registry}/wiki:1"), tmp_path)
    rows = tuple(tuple(PhaseItem(f"app/{app}", "protected") for app in line.split()) for line in lines)
    apps = {**home.plan.apps, **plan({"hub": {"method": "stateless"}}).apps}
    home.plan = replace(home.plan, apps=apps, phases=(Phase("evening", "", rows),))
    context = home.context(home.inventory())
    context.migration.recorded = {f"app/{name}": read_inventory(app, home.context(), "none") for name, app in apps.items()}.get
    assert words in check_by_id("images-outlive-k3s").run(context).message


@pytest.mark.parametrize(("policy", "asked"), [("Always", ["bot:1"]), ("IfNotPresent", [])])
def test_rolling_move_asks_for_the_images_that_an_operators_pods_always_pull(policy, asked):
    home = home_with()
    operated = Member("Pad.home.example", "pad", 1, "wiki", stopped={"spec.parked": True})
    inventory = home.inventory()
    inventory = replace(inventory, members=(*inventory.members, operated))
    context = home.context(inventory)
    context.pods = lambda *_, **__: [manifest("Pod/wiki/pad-0", {"containers": [{"name": "main", "image": "bot:1", "imagePullPolicy": policy}]})]
    assert [*images_to_pull(context, operated)] == asked
    steps = stop_and_start.forward(home.app, inventory)["quiesced"]
    assert [step.member for step in steps if isinstance(step, AskRegistries)] == ["pad"]
