"""Talos gets the versions that K3s runs, or the plan says why not."""

import re

import pytest
import yaml

from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.planning.files.files import migration
from portkey_migrate.planning.platform import charts, doubts
from tests.support.homes import home_with_objects
from tests.support.manifests import manifest, workload


def cluster(*images, kubernetes="v1.34.7+k3s1", label=""):
    """Two nodes, and workloads that come from manifests."""
    nodes = [manifest(f"Node//n{number}", status={"nodeInfo": {"kubeletVersion": kubernetes}}) for number in range(2)]
    labels = {"app.kubernetes.io/version": label}
    return [*nodes, *(workload(f"Deployment/parts/part{number}", image=image, labels=labels) for number, image in enumerate(images))]


def changes(home):
    return [doubt.partition(" to ")[0] for doubt in doubts.of_platform(home) if re.search(" is (down|up)graded ", doubt)]


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "reason"),
    [("v1.34.7+k3s1", "v1.34.7", "as on K3s"), ("v1.32.1+k3s1", VERSIONS["kubernetes"].proposed, "does not support v1.32.1 of K3s")],
)
def test_new_cluster_gets_the_kubernetes_of_k3s_unless_that_is_too_old(on_k3s, on_talos, reason):
    text = migration(home_with_objects(cluster(kubernetes=on_k3s)))
    assert (yaml.safe_load(text)["target"]["kubernetes"], reason in text, "downgraded" in text) == (on_talos, True, False)


@pytest.mark.parametrize(
    ("images", "label", "chart", "version"),
    [
        (["mirror.example:5000/longhornio/longhorn-manager@sha256:0a"], "v1.9.2", "longhorn", "1.9.2"),
        (["longhornio/longhorn-manager:v1.11.1@sha256:0a"], "", "longhorn", "1.11.1"),
        (["longhornio/csi-attacher:v4.10.0", "longhornio/longhorn-manager:v1.12.1-hotfix-1"], "", "longhorn", "1.12.1"),
    ],
)
def test_component_from_manifests_gets_the_chart_of_its_version(images, label, chart, version):
    home = home_with_objects(cluster(*images, label=label))
    assert ([release.version for release in charts.releases(home) if release.chart == chart], changes(home)) == ([version], [])


@pytest.mark.parametrize(
    ("on_k3s", "on_talos", "change"),
    [
        (cluster(kubernetes="v1.99.1+k3s1"), [], "Kubernetes is downgraded from v1.99.1"),
        (cluster(), cluster(kubernetes="v1.33.0"), "Kubernetes is downgraded from v1.34.7"),
        (cluster("cilium/cilium:v1.99.0"), [], "Cilium is downgraded from 1.99.0"),
        (cluster("rancher/mirrored-metrics-server:v0.99.0"), [], "metrics-server is downgraded from 0.99.0"),
        (cluster("traefik:3.10.0"), cluster("traefik:3.9.0"), "traefik is downgraded from 3.10.0"),
    ],
)
def test_older_or_other_major_version_is_a_doubt(on_k3s, on_talos, change):
    assert changes(home_with_objects(on_k3s, on_talos)) == [change]


def test_ingress_nginx_gets_one_doubt_about_its_end():
    assert migration(home_with_objects(cluster("ingress-nginx/controller:v1.12.0"))).count("no security fixes") == 1
