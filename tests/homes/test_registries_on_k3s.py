"""`talos-gets-the-registries` refuses a registry that stops, and a mirror that Talos would ask for other names."""

import json
from base64 import b64encode

import pytest
import yaml

from tests.homes.remedies import add_patch
from tests.support.manifests import manifest, website

CHECK = "talos-gets-the-registries"
ATTIC = "192.0.2.11"


def mirror(name, url, *, has_fallback=True, **endpoint):
    document = {"apiVersion": "v1alpha1", "kind": "RegistryMirrorConfig", "name": name, "endpoints": [{"url": url, **endpoint}]}
    return json.dumps({**document, "skipFallback": not has_fallback})


def result_of(home):
    return next(found for found in home.preflight("node", "attic") if found["check"] == CHECK)


def with_registries(home, text):
    home.ssh = lambda _, line: f"/etc/rancher/k3s/registries.yaml:{text}" if "registries.yaml" in line else None
    home.init()
    return home


def test_only_source_of_the_installer_may_not_be_on_the_node(load):
    home = load("three-machines")
    home.init()
    add_patch(home, mirror("*", f"http://{ATTIC}:5000", has_fallback=False))
    result = result_of(home)
    assert (result["verdict"], "needs them for its installation" in result["why"]) == ("block", True)
    add_patch(home, mirror("*", f"http://{ATTIC}:5000"))
    assert result_of(home)["verdict"] == "ok"


def test_registry_of_an_app_may_not_stop_with_the_node(load):
    deployment, *others = website("blog", "blog")
    deployment["spec"]["template"]["spec"]["containers"][0]["image"] = f"{ATTIC}:5000/blog:1"
    home = with_registries(load("three-machines", manifest("Namespace//blog"), deployment, *others), "mirrors: {unused.example: {endpoint: [a]}}")
    result = result_of(home)
    assert (result["verdict"], f"- node/attic:registry:{ATTIC}:5000" in result["fix"]) == ("block", True)
    add_patch(home, mirror(f"{ATTIC}:5000", "http://nas.example:5000"))
    assert result_of(home)["verdict"] == "ok"


@pytest.mark.parametrize(("selector", "verdict"), [({"kubernetes.io/hostname": "attic"}, "block"), ({}, "ok")])
def test_registry_behind_the_ingress_may_not_wait_for_the_node(load, selector, verdict):
    deployment, service, route = website("hub", "hub", pods={"nodeSelector": selector})
    template = deployment["spec"]["template"]
    spec = {**template["spec"], "nodeName": "attic"}
    pod = manifest("Pod/hub/hub-1", spec, labels=template["metadata"]["labels"], owner=deployment, status={"phase": "Running"})
    pod["metadata"]["ownerReferences"][0]["controller"] = True
    home = load("three-machines", manifest("Namespace//hub"), deployment, service, route, pod)
    home.init()
    plan = yaml.safe_load(home.read("phases/migration.yaml"))
    plan["nodes"]["attic"]["accept-waiting"] = ["hub"]
    (home.folder / "phases/migration.yaml").write_text(yaml.safe_dump(plan))
    add_patch(home, mirror("*", f"https://{route['spec']['rules'][0]['host']}", has_fallback=False))
    assert result_of(home)["verdict"] == verdict


def test_rewrite_needs_a_path_on_talos(load):
    home = with_registries(load("three-machines"), "mirrors: {ghcr.io: {endpoint: ['https://harbor.example'], rewrite: {'^(.*)': 'cache/$1'}}}")
    add_patch(home, mirror("ghcr.io", "https://harbor.example"))
    result = result_of(home)
    assert (result["verdict"], "- node/attic:registry:ghcr.io" in result["fix"]) == ("block", True)
    add_patch(home, mirror("ghcr.io", "https://harbor.example/v2/cache", overridePath=True))
    assert result_of(home)["verdict"] == "ok"


LOGIN = "configs: {ghcr.io: {auth: {username: anna, password: kept-secret}}}"


def login(**values):
    return json.dumps({"apiVersion": "v1alpha1", "kind": "RegistryAuthConfig", "name": "ghcr.io", **values})


def test_login_has_to_be_that_of_k3s(load):
    home = with_registries(load("three-machines"), LOGIN)
    add_patch(home, login(username="anna", password="kept-secert"))
    result = result_of(home)
    assert (result["verdict"], "- node/attic:registry:ghcr.io" in result["fix"], "kept-se" in str(result)) == ("block", True, False)
    for same in (login(username="anna", password="kept-secret"), login(auth=b64encode(b"anna:kept-secret").decode())):
        add_patch(home, same)
        assert result_of(home)["verdict"] == "ok"
