"""Host names that an app resolves only through the /etc/hosts of its node."""

import pytest

from tests.homes.remedies import add_patch, blocks, fix_of
from tests.support.manifests import manifest, workload

CHECK = "machine-reaches-what-talos-needs"
#: The lab's DNS server answers 192.0.2.1 for each name.
HOSTS = "127.0.0.1 localhost\n192.0.2.40 Broker unused # camera\n192.0.2.1 router\n192.0.2.11 attic\n"
ON_HOST = {"hostNetwork": True}


def with_app(load, setting, pods):
    home = load("three-machines", manifest("Namespace//lights"), workload("Deployment/lights/lights", env=[setting], pods=pods))
    home.ssh = lambda _, line: HOSTS if " /etc/hosts " in line else None
    home.init()
    return home


def test_name_from_the_hosts_file_blocks_until_talos_gets_it(load):
    home = with_app(load, "mqtt://broker:1883", ON_HOST)
    patch = fix_of(home, CHECK, "node", "attic")
    assert "hostnames: [broker]" in patch
    add_patch(home, patch)
    assert CHECK not in blocks(home, "node", "attic")


@pytest.mark.parametrize(
    ("setting", "pods"),
    [
        ("broker:1883", {}),
        ("broker:1883", {**ON_HOST, "hostAliases": [{"ip": "192.0.2.40", "hostnames": ["broker"]}]}),
        ("/data/broker router:80 localhost:80 attic:80 camera:80", ON_HOST),
    ],
    ids=["pod network", "alias", "other names"],
)
def test_app_that_does_not_need_the_hosts_file_passes(load, setting, pods):
    assert CHECK not in blocks(with_app(load, setting, pods), "node", "attic")
