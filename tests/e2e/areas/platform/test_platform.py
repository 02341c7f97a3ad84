"""A Talos cluster that lacks one component and the settings of K3s gets them: as a copy, or with the real Helm for a plan of 0.4.0."""

import json
import re
from functools import partial
from http.server import SimpleHTTPRequestHandler

import pytest

from tests.e2e.case import CASES
from tests.e2e.operating import PLAN_NAME
from tests.e2e.releases import CUSTOM_DNS, helm, stopped_chart
from tests.e2e.shared_home import in_home
from tests.e2e.site import charts
from tests.e2e.site.waiting import wait_for

COREFILE = "/api/v1/namespaces/kube-system/configmaps/coredns"
CERTS = "/apis/apps/v1/namespaces/edge/deployments/certs"
OWN_ZONE = "\noffice:53 {\n  hosts {\n    192.0.2.10 nas.office\n  }\n}\n"
LATER_ZONE = "\nshed:53 {\n  hosts {\n    192.0.2.11 saw.shed\n  }\n}\n"
DEFINITION = """\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: clusterissuers.cert-manager.io}
spec:
  group: cert-manager.io
  names: {kind: ClusterIssuer, plural: clusterissuers}
  scope: Cluster
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
"""


@pytest.fixture
def chart(case, tmp_path_factory):
    """A chart in place of that of cert-manager, in a repository. Afterwards the clusters lose what outlives a namespace."""
    folder, corefile = tmp_path_factory.mktemp("charts"), case.target.get(COREFILE)["data"]
    chart = stopped_chart(folder, "cert-manager", "quay.io/jetstack/cert-manager-controller:v1.18.2")
    (chart / "templates/definition.yaml").write_text(DEFINITION)
    helm(case.source, "package", chart, "--destination", folder)
    helm(case.source, "repo", "index", folder, "--url", charts.URL)
    server = case.site.serve(charts.PORT, partial(SimpleHTTPRequestHandler, directory=folder))
    yield chart
    server.shutdown()
    server.server_close()
    case.target.patch(COREFILE, {"data": corefile})
    for cluster in case.clusters:
        added = ("crd/clusterissuers.cert-manager.io", "storageclass/kept", "configmap/coredns-custom")
        cluster.kubectl("delete", "--ignore-not-found", "--namespace=kube-system", *added)


def agree(question):
    return PLAN_NAME if question.endswith("to confirm:") else "y"


def resolved(cluster, name):
    program = f"import socket; print(socket.gethostbyname('{name}.'))"
    return cluster.kubectl("exec", "--namespace=blog", "deployment/blog", "--", "/usr/bin/python3", "-c", program).strip()


def coredns_pods(cluster):
    pods = cluster.get("/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns")["items"]
    return {pod["metadata"]["name"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}


def install_cert_manager(case, chart):
    """Returns the command that upgrades it."""
    source = case.source
    upgrade = partial(helm, source, "upgrade", "--install", "certs", chart, "--namespace=edge", "--create-namespace", "--reuse-values")
    upgrade(f"--set=greeting=canary-in-a-value,login=dns-login,service.loadBalancerIP={source.machine.address},service.port=81")
    wait_for("the ClusterIssuer", lambda: source.kubectl("apply", f"--filename={CASES / 'platform-settings.yaml'}"))
    source.kubectl("apply", "--filename=-", stdin=CUSTOM_DNS)
    case.deploy("blog.yaml")
    source.kubectl("annotate", "--namespace=blog", "ingress/blog", "cert-manager.io/cluster-issuer=acme")
    return upgrade


def test_platform_is_checked_copied_and_compared(case, chart):
    source, target = case.source, case.target
    upgrade = install_cert_manager(case, chart)
    corefile = source.get(COREFILE)["data"]
    case.cleanups.callback(source.patch, COREFILE, {"data": corefile})
    source.patch(COREFILE, {"data": {"Corefile": corefile["Corefile"] + OWN_ZONE}})
    source.patch(CERTS, {"spec": {"template": {"spec": {"volumes": [{"name": "data", "hostPath": {"path": "/data/certs"}}]}}}})
    case.init()
    refusal = case.migrate("advance task platform-fits-talos", status=None)
    assert "platform-can-be-copied" in refusal
    assert "mounts /data/certs, which Talos does not have" in refusal
    source.patch(CERTS, {"spec": {"template": {"spec": {"volumes": None}}}})
    assert "settings-are-on-target" in case.blocking_checks("app blog")

    screens = [case.migrate(f"advance task {task}") for task in ("platform-fits-talos", "copy-platform")]
    assert "nothing to do" in case.migrate("advance task copy-platform")
    upgrade("--set=service.port=82")
    assert "platform-copy-is-current" in case.migrate("preflight task copy-platform", status=3)
    screens.append(case.migrate("advance task copy-platform"))
    assert helm(target, "get", "values", "certs", "--namespace=edge") == helm(source, "get", "values", "certs", "--namespace=edge")

    source.patch(COREFILE, {"data": {"Corefile": corefile["Corefile"] + OWN_ZONE + LATER_ZONE}})
    helm(target, "upgrade", "certs", chart, "--namespace=edge", "--reuse-values", "--set=service.loadBalancerIP=null,note=talos")
    history = helm(target, "history", "certs", "--namespace=edge")
    for _ in range(2):
        upgrade("--set=note=k3s")
    case.migrate("advance task copy-platform")
    assert helm(target, "history", "certs", "--namespace=edge") == history
    case.migrate("advance app blog --to protected -y")
    assert [resolved(target, name) for name in ("printer.lan", "nas.office", "saw.shed")] == ["192.0.2.9", "192.0.2.10", "192.0.2.11"]

    assert "Talos lacks" not in case.migrate("preflight task nothing-is-forgotten", status=None)
    target.kubectl("delete", "storageclass/kept")
    refusal = case.migrate("preflight task nothing-is-forgotten", status=None)
    assert "Talos lacks StorageClass/kept" in refusal
    for command in re.findall(r"migrate (\w+ task copy-platform)", refusal):
        case.migrate(command, answer=agree)
    source.kubectl("delete", "storageclass/kept")
    verdict = " ".join(case.migrate("preflight task nothing-is-forgotten", status=None).split())
    assert "1 check blocks" not in verdict
    assert "K3s has lost StorageClass/kept" in verdict
    assert case.faults() == []
    assert [path for path in case.folder.rglob("*") if path.is_file() and b"canary-in-a" in path.read_bytes()] == []
    assert "canary-in-a" not in "".join(screens)


@pytest.mark.for_releases
def test_talos_gets_the_values_and_settings_of_k3s(case, chart, planner_with_charts):
    source, target = case.source, case.target
    upgrade = install_cert_manager(case, chart)
    case.planner = planner_with_charts
    case.init()
    phase = case.folder / "phases/1-platform.yaml"
    phase.write_text(phase.read_text().replace("https://charts.jetstack.io", charts.URL))
    assert "settings-are-on-target" in case.blocking_checks("app blog")

    screens = [case.migrate(f"advance task {task}", answer=agree) for task in ("download-charts", "copy-what-charts-name")]
    upgrade("--set=service.port=82")
    with_old_corefile = coredns_pods(target)
    screens += [case.migrate(f"advance task {task}", answer=agree) for task in ("install-cert-manager", "copy-platform-settings")]
    assert not with_old_corefile & coredns_pods(target)
    values = json.loads(helm(target, "get", "values", "certs", "--namespace=edge", "--output=json"))
    assert values == {"greeting": "canary-in-a-value", "login": "dns-login", "service": {"port": 82}, "installCRDs": True}
    for path, field in (
        ("/apis/cert-manager.io/v1/clusterissuers/acme", "spec"),
        ("/apis/storage.k8s.io/v1/storageclasses/kept", "reclaimPolicy"),
        *((f"/api/v1/namespaces/edge/secrets/{name}", "data") for name in ("acme-account", "dns-login")),
    ):
        assert target.get(path)[field] == source.get(path)[field]

    case.migrate("advance app blog --to protected -y")
    assert resolved(target, "printer.lan") == "192.0.2.9"
    assert resolved(target, "api.internal") == resolved(target, "kubernetes.default.svc.cluster.local")
    assert case.faults() == []
    assert "greeting: ***" in (case.folder / "state/runs/install-cert-manager-2.log").read_text()
    assert [path for path in case.folder.rglob("*") if path.is_file() and b"canary-in-a" in path.read_bytes()] == []
    assert "canary-in-a" not in "".join(screens)


def misspelt_dns(case):
    case.cleanups.callback(case.target.patch, COREFILE, {"data": case.target.get(COREFILE)["data"]})
    for cluster in case.clusters:
        case.cleanups.callback(cluster.kubectl, "delete", "--ignore-not-found", "--namespace=kube-system", "configmap/coredns-custom")
    case.source.kubectl("apply", "--filename=-", stdin=CUSTOM_DNS.replace("hosts {", "hostz {"))


@in_home("tasks", misspelt_dns, "blog.yaml")
def test_corefile_that_coredns_refuses_is_shown_and_can_be_corrected(case):
    refusal = case.migrate("advance task copy-platform", answer=agree, status=6)
    for words in ("Unknown directive 'hostz'", "edit configmap coredns", "make the same correction on K3s", "The new Corefile stays"):
        assert words in refusal

    corrected = case.target.get(COREFILE)["data"]["Corefile"].replace("hostz", "hosts")
    case.target.patch(COREFILE, {"data": {"Corefile": corrected}})
    case.source.kubectl("apply", "--filename=-", stdin=CUSTOM_DNS)
    case.migrate("advance task copy-platform", answer=agree)
    case.migrate("advance app blog --to protected -y")
    wait_for("the name of coredns-custom", lambda: resolved(case.target, "printer.lan") == "192.0.2.9")
    assert case.faults() == []
