"""An app that trusts only the proxies of K3s."""

from ipaddress import IPv4Network

import pytest

from portkey_migrate.traffic.answers.trusted_proxies import explain_refusal

K3S, TALOS = [IPv4Network("10.42.0.0/24")], [IPv4Network("10.244.1.0/24")]


@pytest.mark.parametrize(("before", "now"), [(200, 400), (302, 403)])
def test_new_refusal_names_both_pod_networks(before, now):
    assert "in 10.42.0.0/16, the Pod network of K3s: add 10.244.0.0/16" in explain_refusal(before, now, K3S, TALOS)


@pytest.mark.parametrize(("before", "now", "of_talos"), [(200, 500, TALOS), (401, 403, TALOS), (200, 400, K3S), (200, 400, [])])
def test_other_differences_are_not_blamed_on_proxies(before, now, of_talos):
    assert explain_refusal(before, now, K3S, of_talos) == ""
