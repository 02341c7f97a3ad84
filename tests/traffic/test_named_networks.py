"""Settings of an app that name a network of K3s, such as its trusted proxies."""

import json
import os
import subprocess
from dataclasses import replace
from ipaddress import IPv4Network

import pytest

from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.model.answers import Answer
from portkey_migrate.inspection.network.cluster_networks import pod_network, pods_of
from portkey_migrate.traffic.answers.checks import ANY_DIFFERENCE, compare
from portkey_migrate.traffic.answers.named_networks import Network, explain_refusal, remedy_for, settings_in
from portkey_migrate.traffic.answers.record import Comparison, Request, differences
from tests.support.demanding_app import all_at_once, home_with
from tests.support.fake_clock import FakeClock
from tests.support.vaultwarden import clusters

__all__ = ["clusters"]
K3S, TALOS = [IPv4Network("10.42.0.0/24")], [IPv4Network("10.244.1.0/24")]
BOTH = ["10.42.0.0/16", "10.244.0.0/16"]
PODS = Network("Pod", K3S, TALOS)


def with_networks(clusters, of_talos):
    clusters.source.get("Node", "metal0", "")["spec"]["podCIDR"] = str(K3S[0])
    clusters.target.get("Node", "metal2", "")["spec"]["podCIDR"] = str(of_talos)
    return clusters.context()


def search(repo, folder, **variables):
    command = ["sh", repo / "portkey_migrate/traffic/answers/find_networks.sh", folder]
    return subprocess.run(command, env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True, check=True).stdout


def places_without_talos(output, *, of_proxies):
    found = (setting for setting in settings_in(output, "main") if setting.is_about_proxies == of_proxies)
    return [setting.place for setting in found if PODS.missed_by(setting.ranges)]


@pytest.mark.parametrize(("before", "now"), [(200, 400), (302, 403)])
def test_new_refusal_names_both_pod_networks(clusters, before, now):
    assert "in 10.42.0.0/16, the Pod CIDR of K3s: add 10.244.0.0/16" in explain_refusal(before, now, with_networks(clusters, TALOS[0]))


@pytest.mark.parametrize(("before", "now", "of_talos"), [(200, 500, TALOS[0]), (401, 403, TALOS[0]), (200, 400, K3S[0]), (200, 400, "")])
def test_other_differences_are_not_blamed_on_proxies(clusters, before, now, of_talos):
    assert explain_refusal(before, now, with_networks(clusters, of_talos)) == ""


@pytest.mark.world("subprocess")
def test_search_finds_only_lists_that_lack_talos_and_prints_no_secret(tmp_path, repo):
    settings = "http:\n  trusted_proxies:\n    - 10.42.0.0/16\n  password: hunter2\n"
    files = {
        "my configuration.yaml": settings,
        "configuration.yaml.bak": settings,
        "both.yaml": f"{settings}    - 10.244.0.0/16\n",
        "wide.ini": "TRUSTED_PROXIES = 10.0.0.0/8",
        "qBittorrent.conf": "WebUI\\AuthSubnetWhitelist=10.42.0.0/16\r\n",
        "state.json": '{"version": "10.42.1", "client": "10.42.0.7", "other": "110.42.0.0/16"}',
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    output = search(repo, tmp_path, TRUSTED_PROXIES="hunter2,10.42.0.0/16", NO_PROXY="10.42.0.0/16")
    assert "hunter2" not in output
    assert places_without_talos(output, of_proxies=True) == ["variable TRUSTED_PROXIES", f"{tmp_path}/my configuration.yaml"]
    assert set(places_without_talos(output, of_proxies=False)) == {f"{tmp_path}/my configuration.yaml", f"{tmp_path}/qBittorrent.conf"}


SPELLINGS = [
    "allow 10.42.0.0/16;",
    "Allow from 10.42.0.0/255.255.0.0",
    "host all all 10.42.0.0   255.255.0.0 trust",
    "range=10.42.0.1-10.42.255.254",
    "hosts allow = 10.42. 127.",
    "'app'@'10.42.%'",
    "<allow>10.42.*.*</allow>",
    r'allow="10\.42\.\d+\.\d+"',
    r'{"allowed": ["10.42.0.0\/16"], "pattern": "^10\\.42\\."}',
]


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("text", SPELLINGS)
def test_each_spelling_of_a_network_is_found_in_files_and_in_objects(tmp_path, repo, text):
    (tmp_path / "settings").write_bytes(b"\xef\xbb\xbf\0" + text.encode())
    [setting] = settings_in(search(repo, tmp_path), "main")
    assert set(setting.named) == set(networks_in(text)) == {IPv4Network("10.42.0.0/16")}


def test_list_with_the_part_of_one_node_is_missed_only_if_talos_has_more():
    parts = [IPv4Network(f"10.42.{number}.0/24") for number in range(2)]
    assert Network("Pod", parts[:1], parts).missed_by(parts[:1]) == parts[:1]
    assert Network("Pod", parts[:1], parts).missed_by([IPv4Network("10.42.0.0/16")]) == []
    assert Network("Pod", parts, parts).missed_by(parts[:1]) == []


@pytest.mark.world("subprocess")
@pytest.mark.parametrize(
    ("stable", "pending", "is_imported", "found"),
    [
        (BOTH, None, True, []),
        (BOTH[:1], None, True, [".storage/http"]),
        (BOTH[:1], BOTH, True, [".storage/http"]),
        ([], BOTH[:1], True, [".storage/http"]),
        (BOTH, None, False, ["configuration.yaml"]),
    ],
    ids=["corrected", "not corrected", "not confirmed", "just imported", "not imported"],
)
def test_only_the_list_counts_that_home_assistant_uses(tmp_path, repo, stable, pending, is_imported, found):
    data = {"stable": {"trusted_proxies": stable}, "pending": pending and {"trusted_proxies": pending}, "yaml_migration_done": is_imported}
    (tmp_path / ".storage").mkdir()
    (tmp_path / ".storage/http").write_text(json.dumps({"key": "http", "data": data}, indent=2))
    (tmp_path / "configuration.yaml").write_text("http:\n  trusted_proxies: [10.42.0.0/16]\n")
    output = search(repo, tmp_path)
    places = places_without_talos(output, of_proxies=True)
    assert set(places_without_talos(output, of_proxies=False)) <= set(places)
    assert places == [f"{tmp_path}/{name}" for name in found]
    for place in places:
        assert ("10.244.0.0/16 under Settings" in remedy_for(place, TALOS)) == is_imported


def test_lasting_refusal_ends_the_wait_of_a_downtime(clusters):
    clusters.clock = FakeClock()
    clusters.source.get("Node", "metal0", "")["spec"]["podCIDR"] = str(K3S[0])
    clusters.target.get("Node", "metal2", "")["spec"]["podCIDR"] = str(TALOS[0])
    comparison = Comparison(clusters.context(), clusters.inventory, "app/vaultwarden", in_downtime=True)
    request = Request("host", "host", lambda: list(differences(comparison.context, comparison.places[0], "target", Answer(200), Answer(400))))
    assert compare(comparison, "answers", [request], ANY_DIFFERENCE, "target").verdict == "not-yet"
    clusters.clock.sleep(10)
    result = compare(comparison, "answers", [request], ANY_DIFFERENCE, "target")
    assert (result.verdict, result.message.endswith("add 10.244.0.0/16 to its list of trusted proxies")) == ("block", True)


@pytest.mark.parametrize(
    ("written", "is_own_configuration", "expected"),
    [
        ("machine: {}", False, "10.44.0.0/16"),
        ("machine: {}", True, "10.244.0.0/16"),
        ("cluster: {network: {podSubnets: [10.50.0.0/16, 'fd00::/56']}}", False, "10.50.0.0/16"),
        ("{kind: KubeNetworkConfig, podSubnets: [10.50.0.0/16]}", True, "10.50.0.0/16"),
    ],
)
def test_evening_takes_the_pod_network_that_the_machine_will_get(tmp_path, written, is_own_configuration, expected):
    (tmp_path / "own.yaml").write_text(written)
    home = all_at_once(home_with(), tmp_path, "own.yaml")
    machine = replace(home.plan.nodes["attic"], config="own.yaml" if is_own_configuration else "")
    home.plan = replace(home.plan, nodes={"attic": machine}, target=replace(home.plan.target, facts={"pods": "10.44.0.0/16"}))
    assert pod_network(pods_of(home.context(home.inventory()), "target")) == expected
