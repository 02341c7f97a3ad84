"""A cluster that did not exist: what it has, and what it gets from each component."""

import base64
from pathlib import Path

import yaml

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.connection import kubeconfig
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, token
from portkey_migrate.lab.worlds import catalog as worlds
from tests.lab.platform.conftest import Cluster

INGRESS = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: speedtest, namespace: speedtest}
spec:
  ingressClassName: nginx
  tls: [{hosts: [speedtest.themainfreak.com], secretName: speedtest-tls}]
  rules:
    - host: speedtest.themainfreak.com
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: speedtest, port: {number: 80}}}}]}
"""


def _get(cluster: Cluster, path: str) -> Response:
    headers = {"authorization": f"Bearer {token(cluster.world, 'target')}"}
    reply = handle(cluster.world, "target", Request("GET", path, {}, headers))
    assert isinstance(reply, Response)
    return reply


def test_nothing_reaches_the_target_before_its_bootstrap(tmp_path: Path) -> None:
    """The operator's files have no context for it either."""
    world = worlds.make("portkey-start", 3)
    assert "target" not in world.hosts.values()
    assert not [name for name in world.controllers if name.startswith("target/")]
    assert all(not objects for objects in world.store.objects["target"].values())
    paths = kubeconfig.write(world, tmp_path)
    assert [one["name"] for one in yaml.safe_load(paths["kubeconfig"].read_text())["contexts"]] == ["source"]
    assert "target" not in yaml.safe_load(paths["settings"].read_text())


def test_nodes_become_ready_with_the_network(cluster: Cluster) -> None:
    cluster.wait(300)
    assert cluster.kubectl("get", "nodes", "--no-headers").count("NotReady") == 2
    cluster.installed("cilium")
    cluster.kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=2m")


def test_custom_resource_is_served_only_after_its_definition(ready: Cluster) -> None:
    path = "/apis/volsync.backube/v1alpha1/namespaces/default/replicationsources"
    missing = _get(ready, path)
    assert (missing.status, missing.body) == (404, b"404 page not found\n")
    assert b"volsync.backube" not in _get(ready, "/apis").body
    ready.installed("volsync")
    assert _get(ready, path).status == 200
    assert b"volsync.backube" in _get(ready, "/apis").body


def test_volsync_acts_only_when_snapshots_are_defined(ready: Cluster) -> None:
    ready.installed("volsync")
    ready.wait(60)
    assert "target/volsync" not in ready.world.controllers
    crds = "https://raw.githubusercontent.com/kubernetes-csi/external-snapshotter/v8.3.0/client/config/crd"
    ready.kubectl("apply", "--server-side", "-f", f"{crds}/snapshot.storage.k8s.io_volumesnapshots.yaml")
    ready.kubectl("wait", "--for=condition=established", "crd/volumesnapshots.snapshot.storage.k8s.io")
    ready.wait(60)
    assert "target/volsync" in ready.world.controllers


def test_ingress_gets_its_address_from_the_pool(ready: Cluster) -> None:
    ready.installed("ingress-nginx")
    ready.wait(5)
    assert ready.world.environment.ingresses["target"].address(ready.world) == "192.168.0.160"


def test_new_nodes_request_no_certificate(ready):
    """A request would remain after the rollback of its machine, and the verdict would count it as a difference."""
    assert ready.world.store.list("target", "CertificateSigningRequest") == []


def test_pod_security_refuses_privileged_pods_without_an_error_of_helm(ready: Cluster) -> None:
    assert ready.install("kured")["code"] == 0
    ready.wait(60)
    assert ready.kubectl("get", "ds", "-n", "kured", "kured", "-o", "jsonpath={.status.currentNumberScheduled}") == "0"
    ready.label("kured")
    ready.kubectl("rollout", "status", "ds/kured", "-n", "kured", "--timeout=2m")


def test_storage_needs_the_operator_first(ready: Cluster) -> None:
    assert 'no matches for kind "CephCluster"' in ready.install("rook-ceph-cluster")["stderr"]
    ready.label("rook-ceph")
    ready.installed("rook-ceph")
    ready.installed("rook-ceph-cluster")
    ready.wait(5)
    assert ready.kubectl("get", "storageclass", "ceph-block", "-o", "jsonpath={.provisioner}") == "rook-ceph.rbd.csi.ceph.com"
    connected = ["wait", "--for=jsonpath={.status.phase}=Connected", "cephcluster/rook-ceph", "-n", "rook-ceph"]
    assert ready.error("kubectl", "--context", "target", *connected, "--timeout=2m").startswith("error: timed out waiting for the condition")
    for kind, name in (("Secret", "rook-csi-rbd-node"), ("Secret", "rook-csi-rbd-provisioner"), ("ConfigMap", "rook-ceph-mon-endpoints")):
        ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(ready.world.store.get("source", kind, "rook-ceph", name)))
    ready.kubectl(*connected, "--timeout=2m")


def test_external_secrets_generates_passwords_if_none_were_copied(ready: Cluster) -> None:
    external = {
        "apiVersion": "external-secrets.io/v1",
        "kind": "ExternalSecret",
        "metadata": {"name": "app", "namespace": "default"},
        "spec": {"target": {"name": "app"}, "data": [{"secretKey": "PASSWORD", "remoteRef": {"key": "restic-password"}}]},
    }

    def password() -> str:
        ready.kubectl("wait", "--for=create", "secret/app", "--timeout=2m")
        return base64.b64decode(ready.kubectl("get", "secret", "app", "-o", "jsonpath={.data.PASSWORD}")).decode()

    ready.installed("external-secrets")
    ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(external))
    assert "generated" in password()
    ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(ready.world.store.get("source", "Secret", "global-secrets", "global-secrets")))
    changed = {**external, "metadata": {"name": "app", "namespace": "default", "annotations": {"force-sync": "1"}}}
    ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(changed))
    ready.wait(5)
    assert password() == f"{ready.world.canary}-restic-password"


def test_cert_manager_orders_a_certificate_only_if_the_secret_is_missing(ready: Cluster) -> None:
    ready.installed("cert-manager", "--set", "crds.enabled=true")
    ready.kubectl("apply", "-f", "-", stdin="apiVersion: v1\nkind: Namespace\nmetadata: {name: speedtest}\n")
    copied = ready.world.store.get("source", "Secret", "speedtest", "speedtest-tls")
    assert copied is not None
    ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(copied))
    ready.kubectl("apply", "-f", "-", stdin=INGRESS)
    ready.wait(600)
    assert ready.world.controllers["target/cert-manager"].orders == []  # type: ignore[attr-defined] # the controller of that name
    ready.world.store.delete("target", "Secret", "speedtest", "speedtest-tls", INITIAL_WRITER)
    ready.wait(600)
    new = ready.world.store.get("target", "Secret", "speedtest", "speedtest-tls")
    assert new is not None
    assert new["data"] != copied["data"]


def test_argocd_starts_every_app_unless_its_list_is_empty(ready: Cluster) -> None:
    ready.installed("argo-cd")
    ready.wait(5)
    template = {
        "metadata": {"name": "{{.name}}"},
        "spec": {
            "project": "default",
            "source": {"repoURL": "https://git.lab/portkey/cluster.git", "targetRevision": "master", "path": "{{.path}}"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "{{.name}}"},
            "syncPolicy": {"syncOptions": ["CreateNamespace=true"], "automated": {"prune": True, "selfHeal": True}},
        },
    }
    appset = {"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet", "metadata": {"name": "apps", "namespace": "argocd"}}

    def apply(generator: object) -> list[str]:
        ready.kubectl(
            "apply", "-f", "-", stdin=yaml.safe_dump({**appset, "spec": {"goTemplate": True, "generators": [generator], "template": template}})
        )
        ready.wait(120)
        return ready.kubectl("get", "applications", "-n", "argocd", "-o", "name").split()

    assert apply({"list": {"elements": []}}) == []
    everything = apply({"git": {"repoURL": "https://git.lab/portkey/cluster.git", "revision": "master", "directories": [{"path": "apps/*"}]}})
    assert len(everything) == 4
    assert ready.world.store.get("target", "Deployment", "speedtest", "speedtest") is not None
    vaultwarden = ready.world.store.get("target", "Application", "argocd", "vaultwarden")
    assert vaultwarden is not None
    assert 'Make sure the "ReplicationSource" CRD is installed' in str(vaultwarden["status"]["operationState"])
