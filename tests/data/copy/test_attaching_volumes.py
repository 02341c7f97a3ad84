"""The receivers, the placeholder and the app share a node if their volumes attach, and the estimate has the time for that."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.pods.attachments import claims_on_one_node
from portkey_migrate.apps.pods.placeholder_pods import RECORDED_BY, name_of
from portkey_migrate.apps.workloads.placeholders import MakePlaceholder
from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.results import ok
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.data.downtime import downtime_fits_the_limit
from portkey_migrate.inspection.nodes.node_liveness import nodes_responded
from portkey_migrate.inspection.workloads.images import KnownImages
from tests.data.copy.test_copies import DONE, FIRST, TIMED, Home, running
from tests.support.cluster_with_pods import APP

AGAIN = CopyVolume(APP, APP, "source", "again")
OTHER = "pictures"
TOLERATIONS = [{"key": "dedicated", "operator": "Exists"}]


def attaching_home(mode="ReadWriteOnce", **volume):
    """The app's Pod has two claims on both sides. It has run on attic, and its first placeholder was on roof."""
    home = Home()
    volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in (APP, OTHER)]
    pods = {"volumes": volumes, "containers": [{"name": "web", "image": "notes:1"}], "tolerations": TOLERATIONS}
    for side, node in (("source", "attic"), ("target", "roof")):
        cluster = home.clusters[side]
        cluster.put("Deployment", APP, spec={"replicas": 0, "template": {"spec": pods}})
        for claim in (APP, OTHER):
            spec = {"volumeName": claim, "accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}}
            cluster.put("PersistentVolumeClaim", claim, spec=spec)
            cluster.objects[Ref(side, "PersistentVolume", "", claim)] = ({"spec": volume or {"csi": {"driver": "blocks"}}}, "1", claim)
        home.results[RECORDED_BY[side]] = ok(details=KnownImages(nodes_with_images={f"Deployment/{APP}/{APP}": [node]}))
    return home


def preferred(spec):
    terms = value_at(spec, "affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution") or ()
    return [term["preference"]["matchFields"][0]["values"][0] for term in terms]


def named_claims(spec):
    return [volume["persistentVolumeClaim"]["claimName"] for volume in spec["volumes"] if "persistentVolumeClaim" in volume]


def placeholder_of(home):
    talos = home.clusters["target"]
    talos.can_i = lambda **_: {"allowed": True}
    talos.dry_run_pod = lambda spec, **_: {"spec": spec}
    change = MakePlaceholder("target", "again", "Deployment", APP, APP, 0).first_change(Observation(None), home.context())
    return unflatten(change.sent_only)["spec"]


def place_placeholder(home, node):
    home.clusters["target"].put("Pod", name_of("Deployment", APP, 0), spec={"nodeName": node}, status={"phase": "Running"})


def test_first_receiver_prefers_the_node_of_the_placeholder_and_names_no_other_volume():
    home = attaching_home()
    home.start(FIRST)
    spec = home.pod("target")["spec"]
    assert (preferred(spec), named_claims(spec)) == (["roof"], [APP])


def test_receiver_follows_the_other_volume_of_its_pod():
    home = attaching_home()
    home.clusters["target"].put("Pod", "other-receiver", **running("loft", OTHER))
    home.start(FIRST)
    assert preferred(home.pod("target")["spec"]) == ["loft"]


@pytest.mark.parametrize("volume", [{"mode": "ReadWriteMany"}, {"hostPath": {"path": "/data"}}], ids=["shared", "local"])
def test_volume_that_does_not_change_its_node_gets_no_preference(volume):
    home = attaching_home(**volume)
    home.start(FIRST)
    assert preferred(home.pod("target")["spec"]) == preferred(placeholder_of(home)) == []


def test_volume_with_a_topology_is_still_named():
    home = attaching_home(csi={"driver": "lvm"}, nodeAffinity={"required": {}})
    assert named_claims(placeholder_of(home)) == [APP]
    home.start(FIRST)
    assert named_claims(home.pod("target")["spec"]) == [APP, OTHER]


def test_placeholder_prefers_the_node_of_the_receiver_and_cannot_take_its_volume():
    home = attaching_home()
    home.start(FIRST)
    home.pod("target")["spec"]["nodeName"] = "loft"
    spec = placeholder_of(home)
    assert (preferred(spec), named_claims(spec)) == (["loft"], [])


@pytest.mark.parametrize(("node", "is_kept"), [("node", True), ("loft", False)])
def test_receiver_follows_a_placeholder_that_has_found_room_only_on_another_node(node, is_kept):
    home = attaching_home()
    home.start(FIRST)
    before = home.pod("target")
    place_placeholder(home, node)
    home.start(AGAIN)
    assert (home.pod("target") is before) == is_kept
    assert preferred(home.pod("target")["spec"]) == (["roof"] if is_kept else ["loft"])


def test_receiver_that_cannot_follow_is_replaced_only_once():
    """The toy cluster ignores a preference."""
    home = attaching_home()
    home.start(FIRST)
    place_placeholder(home, "loft")
    home.start(AGAIN)
    replaced = home.pod("target")
    home.start(AGAIN)
    assert home.pod("target") is replaced


def test_receiver_of_a_rollback_prefers_the_node_on_which_the_app_will_start():
    home = attaching_home()
    home.start(CopyVolume(APP, APP, "target", "again"))
    spec = home.pod("source")["spec"]
    assert (preferred(spec), spec["tolerations"]) == (["attic"], TOLERATIONS)
    assert OTHER not in named_claims(spec)


@pytest.mark.parametrize(("node", "parts"), [("roof", "copy 1.5s, attach 15s, start"), ("loft", "attach 30s"), (None, "copy 1.5s, start")])
def test_estimate_counts_the_attachment_and_a_change_of_node(node, parts, monkeypatch):
    monkeypatch.setattr("portkey_migrate.data.downtime.pods_of", lambda *_: [])
    home = attaching_home()
    if node:
        home.clusters["target"].put("VolumeAttachment", "csi-1", spec={"nodeName": node, "source": {"persistentVolumeName": APP}})
    change = home.start(TIMED)
    home.answer(**DONE)
    home.results[TIMED.name] = home.verify(TIMED, change)
    assert parts in downtime_fits_the_limit(replace(home.context(), rollback_seconds=180.0)).message


def with_leases(cluster, *nodes):
    for node in nodes:
        cluster.put("Node", node)
        cluster.put("Lease", node, spec={"renewTime": "2026-01-10T10:00:00Z"})


@pytest.mark.parametrize(("stopped_on", "silent"), [("attic", ["attic"]), ("gone", ["attic", "porch"])])
def test_rollback_waits_only_for_the_node_of_k3s_on_which_the_app_was_stopped(stopped_on, silent):
    """A wait for the other nodes is long enough for the volumes to be detached."""
    home = attaching_home()
    with_leases(home.clusters["source"], "attic", "porch")
    home.results["node-is-responsive"] = ok(nodes=[stopped_on])
    assert nodes_responded(replace(home.context(), rolling_back=True), "source").message.startswith(f"{', '.join(silent)} has not responded")


def test_rollback_waits_only_for_the_node_of_talos_on_which_it_has_seen_the_app_end(monkeypatch):
    home = attaching_home()
    with_leases(home.clusters["target"], "loft", "roof")
    ending = [{"metadata": {"name": APP, "deletionTimestamp": "2026-01-10T10:00:00Z"}, **running("roof")}]
    monkeypatch.setattr(Context, "pods", lambda *_: ending)
    stop = Scale("target", "Deployment", APP, APP, 0)
    assert stop.verify(Change(stop.ref(home.context()), {"spec.replicas": 1}, {"spec.replicas": 0}), home.context()).verdict == "not-yet"
    ending.clear()
    assert nodes_responded(home.context(), "target").message.startswith("roof has not responded")


def test_pods_that_share_a_claim_bring_their_other_claims_to_its_node():
    assert claims_on_one_node("a", [{"c", "d"}, {"b", "c"}, {"a", "b"}, {"e"}]) == {"a", "b", "c", "d"}
