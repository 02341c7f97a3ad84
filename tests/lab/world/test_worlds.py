"""The lab's worlds: their initial state, copies and credentials."""

import json
import pickle
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.lab.connection import kubeconfig
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.verdict.fingerprint import fingerprint
from portkey_migrate.lab.verdict.judge import users
from portkey_migrate.lab.world import START
from portkey_migrate.lab.worlds import catalog as worlds


@pytest.mark.parametrize("name", worlds.names())
def test_new_world_serves_its_users_and_a_copy_develops_equally(name: str) -> None:
    world = worlds.make(name, 3)
    copy = pickle.loads(pickle.dumps(world))  # noqa: S301 (created in this line)
    assert {status["serves"] for status in users(world).values()} == {"source"}
    assert world.now == world.started == START
    assert world.store.ledger == []
    for simulation in (world, copy):
        list(simulation.environment.ingresses.values())[-1].is_down = True
        simulation.store.patch("source", "Deployment", *_first_deployment(simulation), {"spec": {"replicas": 3}}, INITIAL_WRITER)
        simulation.run_until(simulation.now + 300)
    assert fingerprint(world) == fingerprint(copy)
    assert world.store.versions == copy.store.versions


def _first_deployment(world: Any) -> tuple[str, str]:
    app = next(iter(world.environment.facts["apps"]))
    return app, app


def test_seed_determines_the_world() -> None:
    """Another seed results in other UIDs and latencies."""
    first, second, other = worlds.make("portkey", 5), worlds.make("portkey", 5), worlds.make("portkey", 6)
    assert json.dumps(first.store.list("source", "Pod")) == json.dumps(second.store.list("source", "Pod"))
    assert (first.store.get("source", "Namespace", "", "kube-system") or {})["metadata"]["uid"] != (
        other.store.get("source", "Namespace", "", "kube-system") or {}
    )["metadata"]["uid"]
    assert fingerprint(first) == fingerprint(second)


def test_each_secret_value_and_credential_contains_the_canary(tmp_path: Path) -> None:
    """A search for the canary finds any leak."""
    import base64

    world = worlds.make("portkey", 3)
    values = [value for cluster in ("source", "target") for secret in world.store.list(cluster, "Secret") for value in secret["data"].values()]
    assert len(values) >= 8
    assert all(world.canary in base64.b64decode(value).decode() for value in values)
    assert all(world.canary in token for tokens in world.tokens.values() for token in tokens)
    assert world.canary in kubeconfig.write(world, tmp_path)["kubeconfig"].read_text()


def test_kubeconfig_has_a_context_and_a_ca_for_each_cluster(tmp_path: Path) -> None:
    """Only the owner can read the files."""
    world = worlds.make("small", 3)
    paths = kubeconfig.write(world, tmp_path)
    config = yaml.safe_load(paths["kubeconfig"].read_text())
    assert [entry["name"] for entry in config["contexts"]] == ["source", "target"]
    assert len({entry["cluster"]["certificate-authority-data"] for entry in config["clusters"]}) == 2
    assert {path.stat().st_mode & 0o777 for path in paths.values()} == {0o600}
    assert yaml.safe_load(paths["settings"].read_text())["target"] == {"kubeconfig": str(paths["kubeconfig"]), "context": "target"}


def test_world_as_found_lacks_the_changes_of_phase_0() -> None:
    """These are a fixed revision for the source, paused sync on the target, and an ApplicationSet that tolerates a pause."""
    found, ready = worlds.make("portkey-as-found", 3), worlds.make("portkey", 3)

    def sync_settings(world: Any, cluster: str) -> tuple[str, bool, bool]:
        app = world.store.get(cluster, "Application", "argocd", "speedtest")["spec"]
        appset = world.store.get(cluster, "ApplicationSet", "argocd", "apps")["spec"]
        return app["source"]["targetRevision"], "automated" in app["syncPolicy"], "ignoreApplicationDifferences" in appset

    assert [sync_settings(found, cluster) for cluster in ("source", "target")] == [("master", True, False), ("master", True, False)]
    assert [sync_settings(ready, cluster) for cluster in ("source", "target")] == [("k3s-frozen", True, True), ("master", False, True)]


def test_unknown_world_is_rejected_with_a_list_of_the_worlds() -> None:
    with pytest.raises(KeyError, match=f"no world is named portky; choose one of {', '.join(worlds.names())}"):
        worlds.make("portky", 1)
