"""Two unknown operators keep a generated key and an ID, each for an object of the platform and for one of an app."""

import json
from contextlib import ExitStack

import pytest
import yaml

from tests.e2e.case import CASES, OwnClusters
from tests.e2e.real_platform import carry_all_components
from tests.e2e.site.waiting import wait_for

FILES = ("secret-owned-by-an-operator.yaml", "state-in-status.yaml")
DERIVED = {
    "apiVersion": "desk.example.org/v1",
    "kind": "Workspace",
    "metadata": {"name": "derived", "namespace": "workspace-system"},
    "spec": {"idFromUid": True},
}


class Home(OwnClusters):
    def _run_init(self):
        self.migrate(f"init --source-context {self.source.name} --target-context {self.target.name}")
        carry_all_components(self)

    def go_on(self, command):
        """The operator of the Workspaces writes `Ready` only together with a new ID, so a Workspace with the ID of K3s never gets it."""
        said = self.do(command, status=None)
        if "✖ PKM-" not in said:
            return said
        assert "no controller has reported on it" in said
        assert all(loss.endswith(":unhealthy") for loss in self.accept_losses(said))
        return self.go_on(command)


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        home = Home(tmp_path, installed, site, stack, ("coredns", "traefik", "local-path"))
        manifests = (manifest for file in FILES for manifest in yaml.safe_load_all((CASES / file).read_text()))
        definitions = [manifest for manifest in manifests if manifest["kind"] == "CustomResourceDefinition"]
        home.source.kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all(definitions))
        home.source.kubectl("wait", "--for=condition=Established", "--filename=-", stdin=yaml.safe_dump_all(definitions))
        home.source.kubectl(
            "apply", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "workspace-system"}})
        )
        home.source.kubectl("apply", "--filename=-", stdin=json.dumps(DERIVED))
        home.deploy(*FILES)
        wait_for("the IDs", lambda: id_of(home.source, "editor", "editor") and id_of(home.source, "workspace-system", "shared"))
        home.init()
        yield home


def key_of(cluster, namespace, name):
    """The key, if its Keyring owns it."""
    keyring = cluster.get(f"/apis/lock.example.org/v1/namespaces/{namespace}/keyrings/{name}")
    for secret in cluster.get(f"/api/v1/namespaces/{namespace}/secrets")["items"]:
        if [owner["uid"] for owner in secret["metadata"].get("ownerReferences", ())] == [keyring["metadata"]["uid"]]:
            return secret["data"]["key"]
    return None


def id_of(cluster, namespace, name):
    return cluster.get(f"/apis/desk.example.org/v1/namespaces/{namespace}/workspaces/{name}").get("status", {}).get("id")


def state_of_the_platform(cluster):
    return key_of(cluster, "keyring-system", "master"), id_of(cluster, "workspace-system", "shared")


def state_of_the_apps(cluster):
    return key_of(cluster, "ledger", "ledger"), id_of(cluster, "editor", "editor")


def test_operators_find_their_keys_and_ids_on_talos(home):
    of_the_platform = state_of_the_platform(home.source)
    of_the_apps = state_of_the_apps(home.source)
    assert all((*of_the_platform, *of_the_apps))

    said = home.do("advance task copy-platform", status=None)
    assert "operators-have-their-state: Workspace/workspace-system/derived has another status.id on Talos" in said
    assert state_of_the_platform(home.target) == of_the_platform
    assert len(home.accept_losses(said)) == 1
    home.do("advance task copy-platform")

    home.kill_after("advance app ledger --to prepared -y", "object:target/Keyring")
    wait_for("a key that the Keyring owns", lambda: key_of(home.target, "ledger", "ledger"))
    home.do("advance app ledger --to protected")
    home.do("advance app editor --to prepared")
    assert state_of_the_apps(home.target) == of_the_apps

    home.target.kubectl(
        "patch", "workspace/editor", "--namespace=editor", "--subresource=status", "--type=merge", '--patch={"status":{"id":"other"}}'
    )
    assert home.blocking_checks("app editor") == ["objects-are-as-prepared"]
    assert f"{of_the_apps[1]}" not in home.last_output
    home.do("rollback app editor --to planned")
    home.do("rollback app ledger --to planned")
    assert state_of_the_apps(home.source) == of_the_apps

    for app in ("ledger", "editor"):
        home.go_on(f"advance app {app} --to protected")
    assert (state_of_the_platform(home.target), state_of_the_apps(home.target)) == (of_the_platform, of_the_apps)
    home.site.set_addresses(["ledger.home.arpa", "editor.home.arpa"], home.target.machine.address)
    assert any("migrate finish" in home.go_on("advance --once") for _ in range(20))
    home.go_on("finish")
    assert home.faults() == []
