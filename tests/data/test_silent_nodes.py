"""A silent node, which does not respond: `migrate` waits for it, or adds its writer to the blocklist of Ceph if the plan allows that."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Observation, Ref, Volume
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.data.volumes.ceph import Blocklist
from portkey_migrate.moves.registry import check_by_id
from tests.support.vaultwarden import APP, NAME, WRITER, Clusters, lease, node

LATER = "2026-01-10T13:30:05.000000Z"
SCALE = Scale("source", "Deployment", NAME, NAME, 0)
SCALE_DOWN = Change(Ref("source", "Deployment", NAME, NAME), {"spec.replicas": 1}, {"spec.replicas": 0})
WRITER_IS_KNOWN = ok("open", nodes=["metal0"], addresses={"csi-vol-1": WRITER})


def _run_check(clusters: Clusters, check: str, at: float) -> CheckResult:
    clusters.clock.at = at
    return check_by_id(check).run(clusters.context())


def _verify_scale_down(clusters: Clusters, at: float) -> CheckResult:
    clusters.clock.at = at
    clusters.source.get("Deployment", "vaultwarden")["spec"]["replicas"] = 0
    return SCALE.verify(SCALE_DOWN, clusters.context())


@pytest.fixture
def blocklisting(clusters: Clusters) -> Clusters:
    """The plan allows the blocklist."""
    clusters.app = replace(APP, silent_node="blocklist")
    clusters.results["writer-is-known"] = WRITER_IS_KNOWN
    return clusters


def test_lease_must_be_renewed_after_the_last_pod_is_gone(clusters: Clusters) -> None:
    """An earlier renewal proves nothing."""
    clusters.stop_source()
    assert _run_check(clusters, "source-is-quiet", 0).verdict == "ok"
    assert _run_check(clusters, "node-is-responsive", 1).verdict == "not-yet"
    clusters.source.put(lease("metal1", LATER))  # another node does not count if the node of the writer is known
    clusters.results["writer-is-known"] = WRITER_IS_KNOWN
    assert _run_check(clusters, "node-is-responsive", 2).verdict == "not-yet"
    clusters.source.put(lease("metal0", LATER))
    assert _run_check(clusters, "node-is-responsive", 3).verdict == "ok"


def test_all_nodes_must_respond_if_the_node_of_the_writer_is_unknown(clusters: Clusters) -> None:
    """This happens after a crash."""
    clusters.stop_source()
    assert _run_check(clusters, "node-is-responsive", 0).verdict == "not-yet"
    clusters.source.put(lease("metal0", LATER))
    assert "metal1" in _run_check(clusters, "node-is-responsive", 1).message
    clusters.source.put(lease("metal1", LATER))
    assert _run_check(clusters, "node-is-responsive", 2).verdict == "ok"


def _report_volumes(clusters: Clusters, *in_use: str) -> None:
    clusters.source.put(node("metal0", "192.168.0.11", *in_use))


def test_node_responds_by_reporting_that_a_volume_is_no_longer_in_use(clusters: Clusters) -> None:
    """Its Lease can follow seconds later (facts/kubernetes#volumes-in-use)."""
    clusters.results["writer-is-known"] = WRITER_IS_KNOWN
    clusters.stop_source()
    assert _run_check(clusters, "source-is-quiet", 0).verdict == "ok"
    assert _run_check(clusters, "node-is-responsive", 1).verdict == "not-yet"
    _report_volumes(clusters, "pvc-of-another-app")
    assert _run_check(clusters, "node-is-responsive", 2).verdict == "ok"


def test_volume_that_was_unmounted_before_the_last_pod_ended_proves_nothing(clusters: Clusters) -> None:
    """Another Pod of the app, which does not use that volume, may still run."""
    clusters.results["writer-is-known"] = WRITER_IS_KNOWN
    assert _run_check(clusters, "node-is-responsive", 0).verdict == "not-yet"
    clusters.stop_source()
    _report_volumes(clusters, "pvc-of-another-app")
    assert _run_check(clusters, "node-is-responsive", 1).verdict == "not-yet"
    assert _run_check(clusters, "node-is-responsive", 2).verdict == "not-yet"


def _not_ready(clusters: Clusters) -> None:
    clusters.source.get("Node", "metal0", "")["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]


def _deleted(clusters: Clusters) -> None:
    clusters.source.remove("Node", "metal0", "")


def _created_by_hand(clusters: Clusters) -> None:
    """Kubernetes has deleted the Lease with the Node that owned it."""
    _report_volumes(clusters)
    clusters.source.remove("Lease", "metal0", "kube-node-lease")


def _taken_for_detached(clusters: Clusters) -> None:
    """Kubernetes does this if a node has not responded for six minutes."""
    clusters.source.get("Node", "metal0", "")["status"]["volumesAttached"] = []


@pytest.mark.parametrize("change", [_not_ready, _deleted, _created_by_hand, _taken_for_detached])
def test_changes_that_others_make_to_a_node_are_no_response(clusters: Clusters, change: Callable[[Clusters], None]) -> None:
    clusters.results["writer-is-known"] = WRITER_IS_KNOWN
    clusters.stop_source()
    assert _run_check(clusters, "node-is-responsive", 0).verdict == "not-yet"
    change(clusters)
    assert _run_check(clusters, "node-is-responsive", 1).verdict == "not-yet"


def test_restarted_pod_invalidates_the_recorded_reports(clusters: Clusters) -> None:
    """A report from before the Pod started does not prove that it has ended."""
    pod = clusters.source.get("Pod", "vaultwarden-1")
    clusters.stop_source()
    _run_check(clusters, "source-is-quiet", 0)
    clusters.source.put(pod, lease("metal0", LATER))
    assert _run_check(clusters, "node-is-responsive", 1).verdict == "not-yet"
    clusters.source.remove("Pod", "vaultwarden-1")
    assert _run_check(clusters, "node-is-responsive", 2).verdict == "not-yet"


def test_move_waits_for_a_silent_node_by_default(clusters: Clusters) -> None:
    assert _verify_scale_down(clusters, 0).verdict == "not-yet"
    assert _verify_scale_down(clusters, 100).verdict == "not-yet"


def test_silent_node_results_in_a_warning_after_twenty_seconds(blocklisting: Clusters) -> None:
    """The result contains the time of the next check, because no watched object may change."""
    first = _verify_scale_down(blocklisting, 0)
    assert (first.verdict, first.retry_after) == ("not-yet", 20.0)
    assert _verify_scale_down(blocklisting, 19).verdict == "not-yet"
    second = _verify_scale_down(blocklisting, 21)
    assert (second.verdict, second.values["silent"]) == ("warn", True)


@pytest.mark.parametrize("other", ["copied PVC", "share"])
def test_move_waits_for_a_silent_node_that_can_write_outside_ceph(blocklisting: Clusters, other: str) -> None:
    """The blocklist would stop only its writes to the image."""
    inventory, local = blocklisting.inventory, Volume(NAME, "files", "pvc-2", "1Gi", "local-path", way="copy")
    data = {"shares": ("nas:/files",)} if other == "share" else {"volumes": (*inventory.volumes, local)}
    blocklisting.inventory = replace(inventory, **data)
    _verify_scale_down(blocklisting, 0)
    assert _verify_scale_down(blocklisting, 21).verdict == "not-yet"


def test_node_that_renews_its_lease_is_not_silent(blocklisting: Clusters) -> None:
    """Its Pod may still write data, which a blocklist entry would lose."""
    _verify_scale_down(blocklisting, 0)
    blocklisting.source.put(lease("metal0", LATER))
    assert _verify_scale_down(blocklisting, 15).verdict == "not-yet"
    assert _verify_scale_down(blocklisting, 30).verdict == "not-yet"
    assert _verify_scale_down(blocklisting, 36).verdict == "warn"


def test_no_writer_is_blocked_while_its_node_responds(blocklisting: Clusters) -> None:
    step = Blocklist("csi-vol-1")
    view = blocklisting.context()
    assert step.ref(view).name == "nobody"
    assert step.desired(Observation(None), view) is None


def test_recorded_address_is_blocked_after_a_warning(blocklisting: Clusters) -> None:
    """It was recorded while the app ran, because Ceph does not list a client that does not respond."""
    blocklisting.results["scale-to-0:source/vaultwarden"] = CheckResult("warn", {"silent": True})
    step = Blocklist("csi-vol-1")
    assert step.ref(blocklisting.context()) == Ref("ceph", "Blocklist", "", WRITER)
    assert step.desired(Observation(None), blocklisting.context()) == {"address": WRITER}


def test_move_stops_if_no_address_was_recorded(blocklisting: Clusters) -> None:
    blocklisting.results.clear()
    blocklisting.results["node-is-responsive"] = CheckResult("warn", {"silent": True})
    with pytest.raises(Blocked, match="address was not recorded"):
        Blocklist("csi-vol-1").ref(blocklisting.context())


def test_target_can_start_while_the_silent_writer_is_blocked(blocklisting: Clusters) -> None:
    """The check runs before each attempt. If somebody removed the entry, it waits again."""
    blocklisting.stop_source()
    blocklisting.changes["blocklist:ceph/csi-vol-1"] = Change(Ref("ceph", "Blocklist", "", WRITER), None, {"address": WRITER})
    blocklisting.ceph.blocklist.add(WRITER)
    assert _run_check(blocklisting, "node-is-responsive", 0).verdict == "warn"
    blocklisting.ceph.blocklist.clear()
    assert _run_check(blocklisting, "node-is-responsive", 1).verdict == "not-yet"


def test_rollback_waits_for_the_node_of_a_blocked_writer(blocklisting: Clusters) -> None:
    """The old Pod could write again after the entry is removed."""
    blocklisting.stop_source()
    blocklisting.changes["blocklist:ceph/csi-vol-1"] = Change(Ref("ceph", "Blocklist", "", WRITER), None, {"address": WRITER})
    blocklisting.ceph.blocklist.add(WRITER)
    assert _run_check(blocklisting, "source-pods-have-ended", 0).verdict == "not-yet"
    blocklisting.source.put(lease("metal0", LATER))
    assert _run_check(blocklisting, "source-pods-have-ended", 1).verdict == "ok"


def test_rollback_waits_for_a_node_that_has_left_k3s(clusters: Clusters) -> None:
    """Responses of other nodes do not count."""
    clusters.stop_source()
    clusters.results["writer-is-known"] = WRITER_IS_KNOWN
    clusters.source.remove("Lease", "metal0", "kube-node-lease")
    for at in (0, 100):
        clusters.source.put(lease("metal1", f"2026-01-10T13:3{at // 100}:05.000000Z"))
        result = _run_check(clusters, "source-pods-have-ended", at)
        assert (result.verdict, result.message) == ("not-yet", "metal0 has not responded since the last Pod ended")


def test_source_that_was_never_stopped_can_serve_at_once(clusters: Clusters) -> None:
    clusters.source.remove("Pod", "vaultwarden-1")
    assert _run_check(clusters, "source-pods-have-ended", 0).verdict == "ok"
