"""`migrate git` for homes whose platform comes from Argo CD or from a HelmChart."""

import base64
import gzip
import json

import yaml

from portkey_migrate.core.cluster.names import MADE_BY
from tests.support.loaded_home import fresh_talos


def test_argo_cd_that_deploys_only_the_monitoring_gets_its_application(load):
    home = load("one-machine", "rules-of-a-chart")
    home.init(all_at_once=True)
    assert ("copy-applications" in home.plan.tasks, "remove-zero-replicas" in home.plan.tasks) == (True, False)
    assert "Talos gets no root" in " ".join(str(home.migrate("git")).split())
    assert "replicas" not in home.read("git/talos-apps/application/argocd/monitoring.yaml")


def test_root_that_also_deploys_argo_cd_does_so_on_talos_without_its_child(load):
    home = load("one-machine", "root-that-also-deploys-argo-cd")
    home.init(all_at_once=True)
    assert "does not get" not in str(home.migrate("git"))
    parent = "root"
    assert f"path: {parent}" in home.read(f"git/talos-apps/application/argocd/{parent}.yaml")
    stubs = home.read(f"git/talos-apps/skipped-on-talos/{parent}/objects.yaml")
    assert ("name: wiki" in stubs, "argocd-cm" in stubs, "argocd-server" in stubs) == (True, False, False)


def test_copied_release_of_a_helm_chart_gets_its_values_and_a_script(load):
    place = {"name": "reloader", "namespace": "kube-system"}
    spec = {"repo": "https://charts.example.org", "chart": "reloader", "valuesContent": "word: canary"}
    stayed = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "for-k3s"}}
    release = {"config": {"word": "canary"}, "chart": {"metadata": {"name": "reloader", "version": "2.1.0"}}, "manifest": json.dumps(stayed)}
    labels = {"owner": "helm", "name": "reloader", "status": "deployed", "version": "1"}
    revision = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {**place, "name": "sh.helm.release.v1.reloader.v1", "labels": labels, "annotations": {MADE_BY: "pm-1"}},
        "type": "helm.sh/release.v1",
        "data": {"release": base64.b64encode(base64.b64encode(gzip.compress(json.dumps(release).encode()))).decode()},
    }
    home = load(
        "one-machine", {"apiVersion": "helm.cattle.io/v1", "kind": "HelmChart", "metadata": place, "spec": spec}, talos=[*fresh_talos(), revision]
    )
    home.init()
    printed = str(home.migrate("git"))
    assert ("talos/helm/kube-system.reloader/upgrade.sh" in printed, "canary" in printed) == (True, False), printed
    assert yaml.safe_load(home.read("talos/helm/kube-system.reloader/values.yaml")) == release["config"]
    assert "--repo https://charts.example.org --version 2.1.0" in home.read("talos/helm/kube-system.reloader/upgrade.sh")
    assert "for-k3s" in home.read("talos/helm/kube-system.reloader/patches/kustomization.yaml")
