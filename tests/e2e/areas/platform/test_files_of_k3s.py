"""An app from a HelmChart and a file in `server/manifests` reach Talos. No controller of K3s runs: the test applies what those leave."""

import json
from contextlib import ExitStack
from string import Template

import pytest
import yaml

from tests.e2e.case import CASES, OwnClusters
from tests.e2e.releases import helm
from tests.e2e.runbook import paste
from tests.e2e.site import charts, platforms
from tests.e2e.site.network import run

PASSWORD = "canary-of-the-chart"
VALUES = {"says": "welcome", "replicas": 1, "word": PASSWORD}
MIDDLEWARE = "/apis/traefik.io/v1alpha1/namespaces/kube-system/middlewares/metrics-auth"
FURTHER_OBJECTS = """
---
{apiVersion: v1, kind: Secret, metadata: {name: charted}, stringData: {word: "{{ .Values.word }}"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: for-k3s}}
"""


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield OwnClusters(tmp_path, installed, site, stack, ("coredns", "traefik"))


def chart_of_the_app():
    objects = (CASES / "blog.yaml").read_text().partition("---\n")[2].replace("blog", "charted")
    return objects.replace("hello", '"{{ .Values.says }}"').replace("replicas: 2", "replicas: {{ .Values.replicas }}") + FURTHER_OBJECTS


def made_for(chart):
    """What helm-controller has created to install a HelmChart."""
    annotations = {"owner-gvk": "helm.cattle.io/v1, Kind=HelmChart", "owner-name": "charted", "owner-namespace": "kube-system"}
    marks = {"annotations": {f"objectset.rio.cattle.io/{name}": text for name, text in annotations.items()}}
    owner = {"apiVersion": chart["apiVersion"], "kind": chart["kind"], "name": "charted", "uid": chart["metadata"]["uid"], "controller": True}
    owned = {**marks, "namespace": "kube-system", "ownerReferences": [owner]}
    container = {"name": "helm", "image": "rancher/klipper-helm:v0.9.10"}
    pods = {"spec": {"serviceAccountName": "helm-charted", "restartPolicy": "OnFailure", "containers": [container]}}
    binding = {
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "helm-charted", "namespace": "kube-system"}],
    }
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "helm-charted", **owned}},
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "chart-values-charted", **owned}, "stringData": {"values": "says: hello"}},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "chart-content-charted", **owned}},
        # Without completions, it is complete without a Pod.
        {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": "helm-install-charted", **owned},
            "spec": {"completions": 0, "template": pods},
        },
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "helm-kube-system-charted", **marks}}
        | binding,
    ]


def deploy_as_k3s_does(home, folder):
    k3s = home.source
    server = charts.serve(home.site, folder, {"charted": "1.0.0"}, charted=chart_of_the_app)
    home.stack.callback(server.server_close)
    home.stack.callback(server.shutdown)
    definitions = "".join(map(json.dumps, platforms.definitions("k3s-charts")))
    k3s.kubectl("create", "--field-manager=k3s-supervisor@porch", "--filename=-", stdin=definitions)
    k3s.kubectl("wait", "--for=condition=Established", "--timeout=10m", "--filename=-", stdin=definitions)
    files = Template((CASES / "files-of-k3s.yaml").read_text()).substitute(repository=charts.URL, password=PASSWORD)
    k3s.kubectl("create", "--field-manager=deploy@porch", "--filename=-", stdin=files)
    chart = k3s.get("/apis/helm.cattle.io/v1/namespaces/kube-system/helmcharts/charted")
    k3s.kubectl("create", "--field-manager=helm-controller@porch", "--filename=-", stdin="".join(map(json.dumps, made_for(chart))))
    settings = (f"--set={name}={value}" for name, value in VALUES.items())
    helm(k3s, "install", "charted", folder / "charted", "--namespace=charted", "--create-namespace", *settings)


def advance_to_the_commit(home):
    for _ in range(20):
        assert "✖ PKM-" not in home.do("advance --once", status=None)
        if home.reports.apps().get("charted", {}).get("state") == "committed":
            return
    raise AssertionError("`migrate advance` does not commit the app")


def test_app_from_a_helm_chart_and_a_file_of_the_owner_arrive_and_helm_upgrades_the_app(home, tmp_path):
    (tmp_path / "charts").mkdir()
    deploy_as_k3s_does(home, tmp_path / "charts")
    home.start_users()
    home.init(charted={"leave-behind": ["ConfigMap/charted/for-k3s"]})

    advance_to_the_commit(home)
    home.site.set_addresses(["charted.home.arpa"], home.target.machine.address)
    home.advance_until("migrate finish")
    assert "talos/helm/charted.charted/upgrade.sh" in home.do("finish")
    assert home.faults() == []
    home.stop_users()

    folder = home.folder / "talos/helm/charted.charted"
    assert yaml.safe_load((folder / "values.yaml").read_text()) == VALUES
    run("git", "init", cwd=home.folder)
    run("git", "add", "--all", cwd=home.folder)
    assert PASSWORD not in run("git", "diff", "--cached", "--text", cwd=home.folder)

    assert paste(home, f"sh {folder}/upgrade.sh loft --set says=goodbye --wait") == 0
    assert json.loads(helm(home.target, "get", "values", "charted", "--namespace=charted", "--output=json")) == VALUES | {"says": "goodbye"}
    assert "for-k3s" not in home.target.kubectl("get", "configmaps", "--namespace=charted")
    assert home.target.get(MIDDLEWARE)["spec"] == home.source.get(MIDDLEWARE)["spec"]
