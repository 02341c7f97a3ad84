"""What K3s brings along, installed with Helm on a new Talos cluster."""

from pathlib import Path

import pytest
import yaml

from tests.lab.platform.conftest import Cluster, cluster, ready  # noqa: F401 (fixtures)

REPOSITORIES = {
    "traefik": "https://traefik.github.io/charts",
    "metallb": "https://metallb.github.io/metallb",
    "local-path-provisioner": "https://charts.containeroo.ch",
    "flux2": "https://fluxcd-community.github.io/helm-charts",
}
CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: default}
spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: user, namespace: default}
spec:
  containers: [{name: user, image: busybox}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
"""


def install(operator: Cluster, chart: str, *options: str) -> None:
    operator.ok(
        "helm", "upgrade", "--install", chart, chart, "--repo", REPOSITORIES[chart], "--namespace", chart, "--create-namespace",
        "--kube-context", "target", "--wait", *options,
    )  # fmt: skip


def test_traefik_gets_an_address_from_metallb(ready: Cluster) -> None:  # noqa: F811 (the fixture)
    ready.label("metallb")
    install(ready, "metallb")
    pool = {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "home", "namespace": "metallb"}}
    ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump({**pool, "spec": {"addresses": ["192.168.0.160-192.168.0.169"]}}))
    install(ready, "traefik")
    ready.wait(5)
    ingress = ready.world.environment.ingresses["target"]
    assert (ingress.name, ingress.address(ready.world)) == ("target/traefik", "192.168.0.160")
    ready.ok("helm", "uninstall", "traefik", "--namespace", "traefik", "--kube-context", "target")
    ready.wait(5)
    assert "target" not in ready.world.environment.ingresses


@pytest.mark.parametrize(("privileged", "path", "phase"), [
    (True, "/var/mnt/volumes", "Bound"), (False, "/var/mnt/volumes", "Pending"), (True, "/opt/local-path-provisioner", "Pending"),
], ids=["right", "baseline", "read-only"])  # fmt: skip
def test_local_path_needs_a_namespace_with_rights_and_a_folder_below_var(
    ready: Cluster,  # noqa: F811 (the fixture)
    tmp_path: Path,
    *,
    privileged: bool,
    path: str,
    phase: str,
) -> None:
    if privileged:
        ready.label("local-path-provisioner")
    values = tmp_path / "values.yaml"
    values.write_text(yaml.safe_dump({"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [path]}]}))
    install(ready, "local-path-provisioner", "--values", str(values))
    ready.kubectl("apply", "-f", "-", stdin=CLAIM)
    ready.wait(60)
    assert (ready.world.store.get("target", "PersistentVolumeClaim", "default", "data") or {})["status"]["phase"] == phase


def test_flux_runs_after_its_installation(ready: Cluster) -> None:  # noqa: F811 (the fixture)
    assert not ready.world.store.serves("target", "Kustomization")
    install(ready, "flux2")
    assert ready.world.store.serves("target", "Kustomization")
    assert "target/kustomize-controller" in ready.world.controllers
