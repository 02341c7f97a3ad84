"""A command of the plan gets the kubeconfigs of both clusters, and none of their secrets is shown."""

import json
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.errors import NoKubeconfig
from portkey_migrate.systems.local.real import RealRun
from portkey_migrate.systems.settings import Settings


def write(file: Path, context: str, cluster: str, user: str, server: str) -> str:
    """A kubeconfig as K3s and `talosctl` write them."""
    content = {
        "clusters": [{"name": cluster, "cluster": {"server": server}}],
        "users": [{"name": user, "user": {"client-key-data": f"key-of-{server}", "client-certificate-data": "public"}}],
        "contexts": [{"name": context, "context": {"cluster": cluster, "user": user}}],
    }
    file.write_text(json.dumps(content))
    file.chmod(0o600)
    return str(file)


def settings(source: str, source_context: str, target: str, target_context: str, **more: Any) -> Settings:
    sides = {"source": {"kubeconfig": source, "context": source_context}, "target": {"kubeconfig": target, "context": target_context}}
    return Settings("settings.yaml", {**sides, **more})


def shared(settings: Settings) -> str:
    return settings.shared_kubeconfig(settings.contexts())


def test_both_kubeconfigs_are_joined(tmp_path: Path) -> None:
    source = write(tmp_path / "k3s", "default", "default", "default", "k3s")
    target = write(tmp_path / "talos", "admin@talos", "talos", "admin@talos", "talos")
    assert shared(settings(source, "default", target, "admin@talos")) == f"{source}:{target}"
    assert shared(settings(source, "default", source, "default")) == source


@pytest.mark.parametrize("names", [("default", "talos", "talos"), ("talos", "default", "talos"), ("talos", "talos", "default")])
def test_name_that_means_another_cluster_is_refused(tmp_path: Path, names: tuple[str, str, str]) -> None:
    """The entry of the first file would win, so Helm would change K3s instead of Talos."""
    source = write(tmp_path / "k3s", "default", "default", "default", "k3s")
    target = write(tmp_path / "talos", *names, "talos")
    with pytest.raises(NoKubeconfig, match=f"the context {names[0]} of the target"):
        shared(settings(source, "default", target, names[0]))


def test_known_secrets_are_those_of_settings_and_kubeconfigs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Not the public parts, and not a reference to a command, which may ask for a security key."""
    source = write(tmp_path / "k3s", "default", "default", "default", "k3s")
    monkeypatch.setenv("PROXMOX_TOKEN", "token-of-proxmox")
    both = settings(source, "default", source, "default", proxmox={"token": "env:PROXMOX_TOKEN", "other": "cmd:pass show"})
    assert both.secret_values(RealRun(), both.contexts()) == ("token-of-proxmox", "key-of-k3s")
