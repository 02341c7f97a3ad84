"""A namespace is deleted only if it is empty and a quota prevents new objects."""

import pytest

from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.moves.registry import check_by_id
from tests.support.speedtest import Clusters, closed_quota, make_object

HIDDEN = "certificates.cert-manager.io"


@pytest.fixture
def rolled_back(clusters: Clusters) -> Clusters:
    """The clusters after a rollback: the target's namespace contains only the quota and default objects."""
    for key in [key for key in clusters.target.objects if key[1] == "speedtest"]:
        del clusters.target.objects[key]
    clusters.target.put(closed_quota(), make_object("ConfigMap", "kube-root-ca.crt"), make_object("ServiceAccount", "default"))
    return clusters


def run_check(clusters: Clusters) -> CheckResult:
    return check_by_id("namespace-is-empty").run(clusters.context())


@pytest.mark.parametrize("kind", ["ConfigMap", "VolumeSnapshot", "Certificate"])
def test_object_of_any_kind_blocks_the_deletion(rolled_back: Clusters, kind: str) -> None:
    """The result names the object, and the command that deletes the namespace anyway."""
    rolled_back.target.put(make_object(kind, "theirs"))
    result = run_check(rolled_back)
    assert (result.verdict, f"{kind} theirs" in result.message) == ("block", True)
    assert result.fix == "kubectl --context talos delete namespace speedtest"


def test_object_of_another_api_group_is_not_taken_for_a_default_object(rolled_back: Clusters) -> None:
    """Clouds have custom resources of the kind ServiceAccount. Each namespace has an object `kube-root-ca.crt`, but only as a ConfigMap."""
    rolled_back.target.put(make_object("Certificate", "kube-root-ca.crt"))
    assert run_check(rolled_back).verdict == "block"


def test_object_with_an_owner_is_waited_for(rolled_back: Clusters) -> None:
    """Kubernetes deletes a ReplicaSet shortly after its Deployment."""
    rolled_back.target.put(make_object("ReplicaSet", "speedtest-1", owner=("Deployment", "speedtest")))
    assert run_check(rolled_back).verdict == "not-yet"


def test_quota_shows_whether_a_kind_without_list_permission_is_absent(rolled_back: Clusters) -> None:
    """The quota controller can count all objects."""
    rolled_back.target.hidden = {HIDDEN}
    rolled_back.target.put(make_object("Certificate", "theirs"))  # `migrate` cannot list it
    assert run_check(rolled_back).verdict == "ok"
    rolled_back.target.put(closed_quota(Certificate="1"))
    result = run_check(rolled_back)
    assert (result.verdict, f"1 {HIDDEN}" in result.message) == ("not-yet", True)


def test_kind_that_can_be_neither_listed_nor_counted_is_unknown(rolled_back: Clusters) -> None:
    """The result names the missing permission."""
    rolled_back.target.hidden = {HIDDEN}
    del rolled_back.target.objects["ResourceQuota", "speedtest", "pm-fence"]["status"]["used"][f"count/{HIDDEN}"]
    result = run_check(rolled_back)
    assert (result.verdict, f"may not list {HIDDEN}" in result.message) == ("unknown", True)


def test_namespace_without_a_quota_is_unknown(rolled_back: Clusters) -> None:
    """Somebody could create an object between the check and the deletion."""
    del rolled_back.target.objects["ResourceQuota", "speedtest", "pm-fence"]
    assert run_check(rolled_back).verdict == "unknown"


def test_failing_api_is_waited_for_and_named(rolled_back: Clusters) -> None:
    """The result contains the command that deletes the namespace."""
    rolled_back.target.unserved = {"Certificate"}
    result = run_check(rolled_back)
    assert (result.verdict, "certificates.cert-manager.io" in result.message) == ("not-yet", True)
    assert result.fix.endswith("delete namespace speedtest")
