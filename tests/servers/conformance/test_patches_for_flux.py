"""The patches that keep the addresses of K3s out of a copied component, applied by the real kustomize as both controllers of Flux do."""

import json
import subprocess

import pytest
import yaml

from tests.apps.gitops.test_copied_platform_in_git import (
    ADDRESS,
    GATEWAY_WITH_ADDRESS,
    STAYS,
    TRAEFIK,
    asking,
    flux_folder,
    release_with,
    traefik_release,
)
from tests.apps.gitops.test_flux_folder import specs
from tests.e2e.programs import conda_folder
from tests.support.manifests import service, workload

KUBECTL = conda_folder() / "bin/kubectl"


@pytest.fixture
def build(tmp_path):
    """The objects after the patches, by kind and namespace. kubectl has kustomize built in."""

    def run(objects, patches):
        (tmp_path / "objects.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
        (tmp_path / "kustomization.yaml").write_text(json.dumps({"resources": ["objects.yaml"], "patches": patches}))
        built = subprocess.run([KUBECTL, "kustomize", tmp_path], stdout=subprocess.PIPE, text=True, check=True).stdout
        return {(found["kind"], found["metadata"]["namespace"]): found for found in yaml.safe_load_all(built)}

    return run


def assert_only_the_address_is_gone(built):
    assert ADDRESS not in str(built)
    assert (built["metadata"]["name"], built["metadata"]["annotations"], built["spec"]["type"]) == ("edge", {"note": "stays"}, "LoadBalancer")


def test_kustomization_builds_the_component_without_its_addresses(build):
    contents = [TRAEFIK, asking(), GATEWAY_WITH_ADDRESS, workload("Deployment/shop/edge", image="registry.example/shop:1"), asking("shop")]
    built = build(contents, specs(flux_folder(contents))["edge"]["patches"])
    assert_only_the_address_is_gone(built["Service", "edge"])
    assert built["Gateway", "edge"]["spec"] == {"gatewayClassName": "traefik"}
    assert built["Service", "shop"]["spec"] == asking("shop")["spec"]


@pytest.mark.parametrize("own", [[], [{"kustomize": {"images": [{"name": "traefik", "newTag": "3"}]}}]])
def test_post_renderer_takes_the_address_out_of_a_chart(build, own):
    release, objects = traefik_release(has_address=True, **({"postRenderers": own} if own else {}))
    patched = build([release], specs(flux_folder([release], objects))["edge"]["patches"])["HelmRelease", "edge"]
    *earlier, added = patched["spec"]["postRenderers"]
    assert earlier == own
    assert_only_the_address_is_gone(build(objects, added["kustomize"]["patches"])["Service", "edge"])


def test_post_renderer_takes_out_an_object_that_stays(build):
    release, objects = release_with("ConfigMap/edge/for.k3s")
    patched = build([release], specs(flux_folder([release], objects, **STAYS))["edge"]["patches"])["HelmRelease", "edge"]
    assert set(build(objects, patched["spec"]["postRenderers"][0]["kustomize"]["patches"])) == {("Deployment", "edge")}


def test_patches_still_apply_when_the_owner_has_taken_the_addresses_out_of_git(build):
    patches = specs(flux_folder([TRAEFIK, asking(), GATEWAY_WITH_ADDRESS]))["edge"]["patches"]
    plain = service("edge", "edge") | {"metadata": {"name": "edge", "namespace": "edge"}}
    assert build([plain], patches) == {("Service", "edge"): plain}
