"""What the owner has added to the Corefile of K3s."""

import pytest

from portkey_migrate.apps.platform.custom_dns import Edits, edits_of, has_own_dns

USUAL = """\
.:53 {
    errors
    health
    ready
    kubernetes cluster.local in-addr.arpa ip6.arpa {
      pods insecure
      fallthrough in-addr.arpa ip6.arpa
    }
    hosts /etc/coredns/NodeHosts {
      ttl 60
      reload 15s
      fallthrough
    }
    prometheus :9153
    cache 30
    loop
    reload
    loadbalance
    import /etc/coredns/custom/*.override
    forward . /etc/resolv.conf
}
import /etc/coredns/custom/*.server
"""
REWRITE = "rewrite name git.home.example traefik.kube-system.svc.cluster.local"
TEMPLATE = 'template IN A home.example {\n      answer "{{ .Name }} 60 IN A 192.0.2.80"\n    }'
SERVER = "lan:53 {\n    forward . 192.0.2.1\n}"


def edits(corefile):
    return edits_of({"data": {"Corefile": corefile}})


def with_line(line):
    return USUAL.replace("    loop\n", f"    loop\n    {line}\n")


@pytest.mark.parametrize("corefile", [USUAL, "", with_line("log"), with_line("# rewrite name a b {"), USUAL.replace("\n", "\r\n")])
def test_usual_corefile_of_k3s_has_no_edits(corefile):
    assert edits(corefile) == Edits([], [], [])


def test_cluster_without_a_corefile_has_no_edits():
    assert not has_own_dns(None)


@pytest.mark.parametrize("rule", [REWRITE, TEMPLATE])
def test_rule_is_carried_with_its_block(rule):
    assert edits(with_line(rule)) == Edits([], [rule], [])


@pytest.mark.parametrize("server", [SERVER, SERVER.replace("lan:53", "home.example.:53"), SERVER.replace("lan:53", "dns://lan.:53")])
def test_server_of_another_zone_is_carried(server):
    assert edits(f"{server}\n{USUAL}") == edits(f"{USUAL}{server}\n") == Edits([server], [], [])


@pytest.mark.parametrize(
    ("corefile", "name"),
    [
        (USUAL.replace("cache 30", "cache 120"), "cache"),
        (USUAL.replace("/etc/resolv.conf", "192.0.2.1"), "forward"),
        (USUAL.replace("      ttl 60", "      192.0.2.9 printer.lan\n      ttl 60"), "hosts"),
        (f"{USUAL}lan:53 {{\n    file /etc/coredns/lan.db\n}}\n", "lan:53"),
    ],
)
def test_edit_that_cannot_be_carried_is_named(corefile, name):
    assert edits(corefile) == Edits([], [], [name])
    assert not has_own_dns({"data": {"Corefile": corefile}})
