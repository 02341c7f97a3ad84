"""The search of a StatefulSet's files for the addresses of its Pods, with this computer's shell in place of the container's."""

import subprocess

import pytest

from portkey_migrate.apps.workloads import saved_addresses
from portkey_migrate.core.model import Member
from tests.support.inventories import inventory_with
from tests.support.manifests import workload
from tests.support.two_clusters import TwoClusters


@pytest.mark.world("subprocess")
@pytest.mark.parametrize(
    ("file", "text", "is_found"),
    [
        ("nodes.conf", "a1 10.42.0.2:6379@16379 master", True),
        ("nodes.conf", "a0 10.42.0.1:6379@16379 myself", False),
        ("nodes.conf", "a9 10.42.0.21:6379@16379 master", False),
        ("server.log", "replica 10.42.0.2 has connected", False),
    ],
)
def test_only_the_address_of_another_pod_outside_a_log_is_a_finding(tmp_path, monkeypatch, file, text, is_found):
    (tmp_path / file).write_text(text)
    redis = workload("StatefulSet/wiki/redis")
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    pods = [workload(f"Pod/wiki/redis-{n}", claims=["data"], owner=redis, status={**ready, "podIP": f"10.42.0.{n + 1}"}) for n in range(3)]
    pods[0]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "."}]
    in_container = lambda _context, _pod, _name, *words: subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: E731 (a double)
    monkeypatch.setattr(saved_addresses, "run_in", in_container)
    context = TwoClusters([redis, *pods], []).context(inventory_with(Member("StatefulSet", "redis", 3, "wiki"), applications=("wiki",)))

    found = [(result.verdict, file in result.message, result.fixes[-1].to_copy) for result in saved_addresses.saved_addresses(context)]

    assert found == ([("block", True, "- app/wiki:pod-addresses:redis")] if is_found else [])
