"""`init` and `preflight` notice the move of an earlier release, and take what they need for that from their one reading of the cluster."""

from collections import Counter

import pytest

from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, website

NOTES = [manifest("Namespace//notes"), *website("notes", "notes")]
FENCE = manifest("ResourceQuota/notes/pm-fence", annotations={"portkey-migrate.io/made-by": "pm-0000-1"})


@pytest.mark.parametrize("cluster", ["K3s", "Talos"])
def test_init_warns_if_the_last_cluster_has_a_temporary_object(load, cluster):
    if cluster == "K3s":
        printed = load("three-machines", *NOTES, FENCE).migrate("init")
    else:
        printed = load("three-machines", *NOTES, talos=[*fresh_talos(), FENCE]).migrate("init", "--target-context", "talos")
    assert printed.code == 0
    assert f"{cluster} has the ResourceQuota notes/pm-fence, which a move has created" in printed.text


def test_preflight_is_refused_if_k3s_has_got_a_temporary_object(load):
    home = load("three-machines", *NOTES)
    home.init()
    home.k3s.put(FENCE)
    printed = home.migrate("preflight")
    assert printed.code == 5
    assert "K3s has the ResourceQuota notes/pm-fence, which a move has created" in printed.text


@pytest.mark.parametrize("command", ["doctor", "preflight"])
def test_fence_that_a_finished_migration_has_left_on_k3s_is_no_alarm(load, command):
    home = load("three-machines", *NOTES, FENCE, talos=fresh_talos())
    home.init()
    assert "under way" not in home.migrate(command).text
    home.talos.put(FENCE)
    assert "under way" in home.migrate(command).text


@pytest.mark.parametrize("command", ["init", "preflight"])
def test_kinds_of_temporary_objects_are_listed_once(load, monkeypatch, command):
    home = load("three-machines", *NOTES)
    home.init()
    requests = Counter()
    call = home.k3s.call

    def counted(method, path, *parts):
        requests[path] += 1
        return call(method, path, *parts)

    monkeypatch.setattr(home.k3s, "call", counted)
    home.migrate(command)
    paths = ("/api/v1/services", "/api/v1/resourcequotas", "/apis/networking.k8s.io/v1/ingresses")
    assert {path: requests[path] for path in paths} == dict.fromkeys(paths, 1)
