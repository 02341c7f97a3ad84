"""Writes the operator's files for the lab's clusters: a kubeconfig with both contexts, and the settings of `migrate` that name it.

Reproduces facts/platform-components#charts-with-dependencies.
"""

import base64
import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import yaml

from portkey_migrate.lab.initial_objects import kubeconfig_text, pem
from portkey_migrate.lab.initial_objects import token as bearer
from portkey_migrate.lab.platform.components import COMPONENTS
from portkey_migrate.lab.pve.endpoints import HOST, PORT

if TYPE_CHECKING:
    from portkey_migrate.lab.connection.https_server import HttpsServer
    from portkey_migrate.lab.world import Simulation


def cluster_without_https(world: Simulation, side: str) -> dict[str, str]:
    """The `cluster` entry of a kubeconfig for a lab without an HTTPS server.

    Only `migrate` uses it, which reaches that lab over a socket without TLS. So the CA is no certificate, which would take 0.1 s to make. It only
    identifies the cluster: two names of one cluster have one CA, and a copy of a world keeps its CAs.
    """
    cluster = world.hosts.get(f"{side}.lab", side)
    initial = base64.b64encode(pem(f"{world.name} {world.seed} authority {cluster}").encode()).decode()
    return {"server": f"https://{side}.lab:6443", "certificate-authority-data": world.environment.authorities.get(cluster, initial)}


def kubeconfig(world: Simulation, https: HttpsServer | None = None) -> str:
    """The kubeconfig as text. `https`: the server that kubectl connects to."""
    clusters = {side: https.kubeconfig_cluster(side) if https else cluster_without_https(world, side) for side in sorted(world.tokens)}
    return kubeconfig_text({side: (cluster, bearer(world, side)) for side, cluster in clusters.items()})


def write(world: Simulation, folder: Path, https: HttpsServer | None = None) -> dict[str, Path]:
    """Writes `kubeconfig` and `settings.yaml` into a folder, readable only by their owner. Returns both paths."""
    path, settings = folder / "kubeconfig", folder / "settings.yaml"
    _write_private(path, kubeconfig(world, https))
    settings_of: dict[str, object] = {side: {"kubeconfig": str(path), "context": side} for side in sorted(world.tokens)}
    settings_of["repo"] = "/repo"  # commands in the lab are simulated, so it does not have to exist
    settings_of["ceph"] = {"rbd": ["rbd"], "ceph": ["ceph"]}
    if HOST in world.hosts:
        token = folder / "proxmox-token"
        _write_private(token, world.pve.secret)
        settings_of["proxmox"] = {"url": f"https://{HOST}:{PORT}", "token": f"file:{token}", "fingerprint": pve_certificate(world)}
    if write_checkout(world, folder / "operator" / "repository"):
        settings_of["repo"] = str(folder / "operator" / "repository")
    _write_private(settings, yaml.safe_dump(settings_of))
    return {"kubeconfig": path, "settings": settings}


def pve_certificate(world: Simulation) -> str:
    """SHA-256 of Proxmox's certificate, as the settings pin it."""
    return hashlib.sha256(f"{world.name} {world.seed} pve certificate".encode()).digest().hex(":").upper()


def _write_private(path: Path, text: str) -> None:
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as file:
        file.write(text)


# ---- Git checkout ----
# Writes the operator's Git checkout: the charts that a world's file lists, with their dependencies.

#: A template that lets the Pods of a release use the host.
_NAMESPACE = """apiVersion: v1
kind: Namespace
metadata:
  name: {{ .Release.Namespace }}
  labels:
    pod-security.kubernetes.io/enforce: privileged
"""


def write_checkout(world: Simulation, folder: Path) -> bool:
    """Writes all charts into a folder. False: the world has none."""
    charts: Mapping[str, Mapping[str, Any]] = world.environment.facts.get("charts") or {}
    for path, chart in charts.items():
        target = folder / path
        (target / "templates").mkdir(parents=True, exist_ok=True)
        dependencies = [
            {"name": name, "version": version, "repository": COMPONENTS[name].repository} for name, version in chart["dependencies"].items()
        ]
        definition = {"apiVersion": "v2", "name": Path(path).name, "version": "0.0.0", "dependencies": dependencies}
        (target / "Chart.yaml").write_text(yaml.safe_dump(definition, sort_keys=False))
        (target / "values.yaml").write_text(yaml.safe_dump(chart.get("values", {})))
        if chart.get("privileged"):
            (target / "templates" / "namespace.yaml").write_text(_NAMESPACE)
        for name, obj in chart.get("templates", {}).items():
            (target / "templates" / f"{name}.yaml").write_text(yaml.safe_dump(obj, sort_keys=False))
    return bool(charts)
