"""Images in homes with several architectures. In `boards`, the app runs on attic, which is arm64 like porch, and cellar is amd64."""

import pytest
import yaml

from portkey_migrate.core.ports import HttpReply
from tests.homes.machines import give_attic_32_bits, taint_cellar
from tests.homes.remedies import blocks, build_images_for, fix_of, pods_of, with_pods
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import claim, manifest, workload

CHECK = "images-fit-the-machines"
NOTES = ("Deployment", "notes", "notes")


def select_as_printed(home):
    lines = fix_of(home, CHECK).partition("\n")[2].partition("in its manifest")[0]
    home.k3s.put(with_pods(home.k3s.objects[NOTES], **yaml.safe_load(lines)))


def test_no_registry_is_asked_about_an_app_if_all_machines_are_alike(load):
    home = load("three-machines", manifest("Namespace//notes"), workload("Deployment/notes/notes", image="example.org/notes:1"))
    asked = []
    offline = home.network.get
    home.network.get = lambda url, *_: asked.append(url) or offline()
    home.init()
    assert home.findings() == {}
    assert not [url for url in asked if "example.org" in url]


def test_image_for_all_machines_passes_and_an_unknown_one_blocks(load):
    home = load("boards")
    home.init()
    assert home.findings()["app/notes", CHECK] == "block"
    build_images_for(home, "amd64", "arm64")
    assert ("app/notes", CHECK) not in home.findings()


@pytest.mark.parametrize("architectures", [["arm64"], ["arm", "arm64"]])
def test_app_has_to_select_the_machines_for_its_image_before_an_evening(load, architectures):
    home = load("boards")
    home.init(all_at_once=True)
    if "arm" in architectures:
        give_attic_32_bits(home)
    build_images_for(home, *architectures)
    assert blocks(home) == {CHECK}
    assert "plan-can-finish" in blocks(home, "task", "begin-downtime")
    select_as_printed(home)
    assert blocks(home) == set()


def test_init_first_converts_a_machine_for_the_image(load):
    home = load("boards")
    build_images_for(home, "arm64")
    home.init()
    assert home.order.index("node/porch") < home.order.index("app/notes") < home.order.index("node/cellar")


def test_order_in_which_talos_has_no_machine_for_an_image_cannot_finish(load):
    home = load("boards")
    home.init()
    build_images_for(home, "arm64")
    assert "plan again: migrate init --replan\n" in fix_of(home, "plan-can-finish")


def test_drain_sends_no_pod_to_a_machine_without_its_image(load):
    home = load("boards")
    home.init()
    home.k3s.put(with_pods(home.k3s.objects[NOTES], nodeName="cellar"))
    del pods_of(home.k3s.objects[NOTES])["nodeName"]
    build_images_for(home, "amd64")
    assert "kubernetes.io/arch: amd64" in fix_of(home, CHECK, "node", "cellar")
    assert "node/cellar" in next(result["why"] for result in home.preflight() if result["check"] == "plan-can-finish")


def test_app_does_not_move_to_a_talos_without_a_machine_for_its_image(load):
    home = load("boards", talos=fresh_talos())
    home.init()
    build_images_for(home, "arm64")
    assert blocks(home, "app", "notes") == {CHECK}
    assert "first give Talos a node with arm64" in fix_of(home, CHECK)


def test_image_of_32_bits_blocks_until_the_owner_accepts_it(load):
    home = load("boards")
    home.init()
    give_attic_32_bits(home)
    build_images_for(home, "arm")
    assert blocks(home) == {CHECK, "plan-can-finish"}
    home.edit("phases/migration.yaml", "accept-losses:", f"accept-losses:\n{fix_of(home, CHECK).splitlines()[-1]}\n")
    assert blocks(home) == set()


def test_files_of_postgresql_do_not_move_from_32_bits(load):
    database = workload("StatefulSet/notes/db", image="example.org/postgres:17", claims=["data"])
    pods_of(database)["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    home = load("one-machine", manifest("Namespace//notes"), database, *claim("notes", "data", local={"path": "/data"}))
    home.k3s.objects["PersistentVolumeClaim", "notes", "data"]["spec"]["resources"] = {"requests": {"storage": "1Gi"}}
    home.init(all_at_once=True)
    give_attic_32_bits(home)
    build_images_for(home, "arm", "arm64")
    assert "restore a dump" in fix_of(home, CHECK)


@pytest.mark.parametrize("all_at_once", [False, True])
def test_taint_keeps_an_app_from_the_machine_without_its_image(load, all_at_once):
    home = load("boards")
    taint_cellar(home)
    build_images_for(home, "arm64")
    home.init(all_at_once=all_at_once)
    assert CHECK not in blocks(home, "app", "notes")


def test_drain_is_refused_until_the_other_nodes_have_an_imported_image(load):
    notes = workload("Deployment/notes/notes", image="notes:built-here")
    pods_of(notes)["containers"][0]["imagePullPolicy"] = "Never"
    home = load("three-machines", manifest("Namespace//notes"), notes)
    home.init()
    home.k3s.put(with_pods(notes, nodeName="cellar"))
    (result,) = (result for result in home.preflight("node", "cellar") if result["check"] == CHECK)
    assert result["verdict"] == "block"
    assert "notes:built-here" in result["why"]
    for node in (found for key, found in home.k3s.objects.items() if key[0] == "Node"):
        node["status"]["images"] = [{"names": ["docker.io/library/notes:built-here"]}]
    assert CHECK not in blocks(home, "node", "cellar")


def test_pod_shows_an_imported_image_that_its_node_does_not_list(load):
    notes, twin = (workload(f"Deployment/notes/{name}", image="notes:built-here") for name in ("notes", "twin"))
    pods_of(notes)["containers"][0]["imagePullPolicy"] = "Never"
    home = load("three-machines", manifest("Namespace//notes"), notes, twin)
    home.init()
    home.k3s.put(with_pods(notes, nodeName="cellar"))
    home.k3s.objects["Node", "", "porch"]["status"]["images"] = [{"names": ["notes:built-here"]}]
    home.k3s.put(with_pods(twin, nodeName="attic"))
    assert CHECK not in blocks(home, "node", "cellar")


def test_registry_that_limits_requests_is_asked_again_later(load):
    home = load("boards")
    home.init()
    elsewhere = home.network.get
    home.network.get = lambda url, *request: HttpReply(429, {}, b"") if "example.org" in url else elsewhere(url, *request)
    assert "run the command again later" in fix_of(home, CHECK).splitlines()[0]
    build_images_for(home, "amd64", "arm64")
    assert CHECK not in blocks(home)


def operated(**pods):
    """A custom resource, and the StatefulSet that its operator has made."""
    resource = manifest("Alertmanager.monitoring.coreos.com/alerts/main", {"replicas": 1, **pods})
    made = workload("StatefulSet/alerts/alertmanager-main", image="example.org/alertmanager:1", pods=pods, owner=resource)
    made["metadata"]["ownerReferences"][0]["controller"] = True
    return [resource, made]


def test_pods_of_an_operator_have_to_select_the_machines_for_their_image(load):
    home = load("boards", manifest("Namespace//alerts"), *operated())
    home.init(all_at_once=True)
    build_images_for(home, "arm64")
    assert "give the Pods of Alertmanager main this setting" in fix_of(home, CHECK, "app", "alerts")
    for changed in operated(nodeSelector={"kubernetes.io/arch": "arm64"}):
        home.k3s.put(changed)
    assert CHECK not in blocks(home, "app", "alerts")


def test_custom_resource_that_names_a_node_of_k3s_blocks_until_it_allows_both(load):
    home = load("three-machines", manifest("Namespace//alerts"), *operated(nodeSelector={"kubernetes.io/hostname": "attic"}), talos=fresh_talos())
    home.init()
    assert yaml.safe_load(home.read("phases/migration.yaml"))["node-names"] == {"attic": "shed"}
    assert "remove that selector, or also allow shed" in fix_of(home, CHECK, "app", "alerts")
    terms = [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["attic", "shed"]}]}]
    for changed in operated(affinity={"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}):
        home.k3s.put(changed)
    assert CHECK not in blocks(home, "app", "alerts")
