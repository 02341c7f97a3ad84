"""Talos gets the versions that K3s runs, or the plan says why not."""

import pytest
import yaml

from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.planning.files.files import migration
from portkey_migrate.planning.platform import installs
from tests.support.homes import home_with_objects
from tests.support.manifests import manifest, workload


def cluster(*images, kubernetes="v1.34.7+k3s1", label=""):
    """Two nodes, and workloads that come from manifests."""
    nodes = [manifest(f"Node//n{number}", status={"nodeInfo": {"kubeletVersion": kubernetes}}) for number in range(2)]
    labels = {"app.kubernetes.io/version": label}
    return [*nodes, *(workload(f"Deployment/parts/part{number}", image=image, labels=labels) for number, image in enumerate(images))]


def changes(home):
    return [doubt.partition(" to ")[0] for doubt in installs.doubts(home) if " goes " in doubt]


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "reason"),
    [("v1.34.7+k3s1", "v1.34.7", "as on K3s"), ("v1.32.1+k3s1", VERSIONS["kubernetes"].proposed, "does not support v1.32.1 of K3s")],
)
def test_new_cluster_gets_the_kubernetes_of_k3s_unless_that_is_too_old(on_k3s, on_talos, reason):
    text = migration(home_with_objects(cluster(kubernetes=on_k3s)))
    assert (yaml.safe_load(text)["target"]["kubernetes"], reason in text, "goes back" in text) == (on_talos, True, False)


@pytest.mark.parametrize(
    ("images", "label", "chart", "version"),
    [
        (["fluxcd/kustomize-controller:v1.9.5"], "v2.9.5", "flux2", "2.19.1"),
        (["fluxcd/kustomize-controller:v1.4.0"], "v2.4.0", "flux2", "2.14.1"),
        (["jetstack/cert-manager-controller:v1.21.1@sha256:0a", "me/cert-manager-webhook-dns:3.0.0"], "", "cert-manager", "v1.21.1"),
        (["mirror.example:5000/jetstack/cert-manager-controller@sha256:0a"], "v1.16.2", "cert-manager", "v1.16.2"),
        (["longhornio/csi-attacher:v4.10.0", "longhornio/longhorn-manager:v1.12.1-hotfix-1"], "", "longhorn", "1.12.1"),
    ],
)
def test_component_from_manifests_gets_the_chart_of_its_version(images, label, chart, version):
    home = home_with_objects(cluster(*images, label=label))
    assert ([release.version for release in installs.releases(home) if release.chart == chart], changes(home)) == ([version], [])


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "change"),
    [
        (cluster(kubernetes="v1.99.1+k3s1"), [], "Kubernetes goes back from v1.99.1"),
        (cluster(), cluster(kubernetes="v1.33.0"), "Kubernetes goes back from v1.34.7"),
        (cluster("cilium/cilium:v1.99.0"), [], "Cilium goes back from 1.99.0"),
        (cluster("fluxcd/source-controller:v1.99.0", label="v2.99.0"), [], "flux-system goes back from 2.99.0"),
        (cluster("rancher/mirrored-metrics-server:v0.99.0"), [], "metrics-server goes back from 0.99.0"),
        (cluster("traefik:2.11.2"), [], "traefik goes up from 2.11.2"),
        (cluster("traefik:3.10.0"), cluster("traefik:3.9.0"), "traefik goes back from 3.10.0"),
    ],
)
def test_older_or_other_major_version_is_a_doubt(on_k3s, on_talos, change):
    assert changes(home_with_objects(on_k3s, on_talos)) == [change]


@pytest.mark.parametrize(("tag", "words"), [("v1.12.0", "no chart with 1.12.0 of K3s"), ("latest", "no chart with the version of K3s")])
def test_ingress_nginx_gets_its_last_release_and_one_doubt_about_its_end(tag, words):
    home = home_with_objects(cluster(f"ingress-nginx/controller:{tag}"))
    (task,) = (item for item in installs.tasks(home) if item.values["task"] == "install-ingress-nginx")
    assert ("4.15.1" in task.values["run"], words in task.comment) == (True, True)
    assert migration(home).count("no security fixes") == 1
