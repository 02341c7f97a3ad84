"""The one home whose Talos has other Pod and Service networks than K3s, as one that its owner has installed."""

import re
from contextlib import ExitStack

import pytest

from tests.e2e.case import OwnClusters
from tests.e2e.judge.users import ask
from tests.e2e.site.cluster import TALOS_WITH_ITS_OWN_NETWORKS

BLOCKED, ROLLED_BACK = 3, 6


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield OwnClusters(tmp_path, installed, site, stack, ("coredns", "traefik", "local-path"), talos=TALOS_WITH_ITS_OWN_NETWORKS)


def set_resolver(cluster, *setting):
    cluster.kubectl("set", "env", "--namespace=torrents", "deployment/torrents", *setting)
    cluster.kubectl("rollout", "status", "--namespace=torrents", "deployment/torrents")


def mend_the_allow_list(home):
    refusal = home.migrate("preflight app torrents", status=BLOCKED)
    assert re.search(r"10.42.0.0/16 in /data/qBittorrent.conf .* add 10.244.0.0/16 .* - app/torrents:networks:10.42.0.0/16", refusal)
    assert re.search(r"app-needs-no-cluster-ip .* 10.43.0.10 \(Service kube-system/kube-dns\)", refusal)
    settings = home.source.volume_folder("torrents", "torrents") / "qBittorrent.conf"
    settings.write_text(f"{settings.read_text().strip()},10.244.0.0/16\n")
    home.accept_losses("- app/torrents:cluster-ip")
    home.migrate("advance app torrents --to protected -y")
    assert ask("GET", "http://torrents.home.arpa/call").content["called"] == "loft"


def mend_the_trusted_proxies(home):
    proxies = home.source.volume_folder("hearth", "hearth") / "proxies"
    proxies.write_text("10.42.0.0/255.255.0.0")
    refusal = home.migrate("advance app hearth --to protected -y", status=BLOCKED)
    assert re.search(r"app-trusts-the-new-proxies: .* /data/proxies .* add 10.244.0.0/16", refusal)
    proxies.write_text("10.42.0.0/255.255.0.0 10.244.0.0/16")
    home.migrate("advance app hearth --to protected -y")
    home.migrate("rollback app hearth -y")
    assert home.faults() == []

    proxies.write_text("10.42.0.0/16\n" + " " * 200_000)  # the search skips large files, so only the answer of Talos shows it
    assert "add 10.244.0.0/16 to its list of trusted proxies" in home.migrate("advance app hearth --to protected -y", status=ROLLED_BACK)
    assert home.served_by("http://hearth.home.arpa/") == "porch"


def test_settings_that_name_the_networks_of_k3s(home):
    home.apply("trusted-proxy-in-volume.yaml", "pod-network-in-allow-list.yaml")
    set_resolver(home.source, "RESOLVER=10.43.0.10")
    home.start_users()
    home.init()
    mend_the_allow_list(home)
    mend_the_trusted_proxies(home)
