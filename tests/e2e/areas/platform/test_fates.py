"""Each object of the platform arrives whatever its name, a Schedule only at the end, and what no controller makes again blocks that end."""

import json
from contextlib import ExitStack

import pytest

from tests.e2e.case import CASES, OwnClusters
from tests.e2e.real_platform import carry_all_components
from tests.e2e.site import platforms

SCHEDULE = "/apis/velero.io/v1/namespaces/velero/schedules/nightly"
STATE = "/apis/light.example.org/v1/namespaces/default/nmstates/nmstate"
COPIED = (STATE, "/api/v1/namespaces/kube-system/configmaps/k3s-backup", "/api/v1/namespaces/attic/secrets/unused-tls")


class Home(OwnClusters):
    def _run_init(self):
        self.migrate(f"init --source-context {self.source.name} --target-context {self.target.name}")
        carry_all_components(self)


@pytest.fixture
def home(tmp_path, installed, site, monkeypatch):
    kinds = [("velero.io/v1", False, "Schedule"), ("light.example.org/v1", False, "NMState")]
    monkeypatch.setitem(platforms.CUSTOM_RESOURCES, "fates", kinds)
    with ExitStack() as stack:
        home = Home(tmp_path, installed, site, stack, ("coredns", "traefik"))
        platforms.define(home.source, ["fates"])
        home.source.kubectl("create", "--field-manager=portainer", "--filename=-", stdin=(CASES / "fates.yaml").read_text())
        home.deploy("blog.yaml")
        yield home


def add_owned_account(cluster):
    """No controller runs that would create it on Talos."""
    owner = {"apiVersion": "light.example.org/v1", "kind": "NMState", "name": "nmstate", "uid": cluster.get(STATE)["metadata"]["uid"]}
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "handler", "namespace": "default", "ownerReferences": [owner]}}
    cluster.kubectl("create", "--filename=-", stdin=json.dumps(account))


def content(cluster, path):
    return {field: value for field, value in cluster.get(path).items() if field != "metadata"}


def test_objects_arrive_whatever_their_names_and_each_fate_is_verified(home):
    add_owned_account(home.source)
    home.init()
    home.advance_until("task/copy-platform is done")
    assert [content(home.target, path) for path in COPIED] == [content(home.source, path) for path in COPIED]
    assert "nightly" not in home.target.kubectl("get", "schedules.velero.io", "--all-namespaces")

    home.do("advance app blog --to protected")
    home.site.set_addresses(["blog.home.arpa"], home.target.machine.address)
    said = home.advance_until("Talos has no counterpart of ServiceAccount/default/handler")
    assert len(home.accept_losses(said)) == 1
    assert "Both clusters will act on Schedule/velero/nightly" in home.advance_until("task/copy-what-acts-outside is done")
    assert content(home.target, SCHEDULE) == content(home.source, SCHEDULE)

    home.advance_until("migrate finish")
    home.source.kubectl("patch", "schedule.velero.io/nightly", "--namespace=velero", "--type=merge", '--patch={"spec":{"schedule":"0 3 * * *"}}')
    assert "migrate advance task copy-what-acts-outside" in home.do("finish", status=3)
    home.do("advance task copy-what-acts-outside")
    assert home.target.get(SCHEDULE)["spec"] == {"schedule": "0 3 * * *"}
    home.do("finish")
    assert home.faults() == []
