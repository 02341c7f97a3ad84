"""Each volume has a way of its own, and `migrate init` proposes the method of the weakest one."""

from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App
from portkey_migrate.core.model.plan import Selector
from portkey_migrate.core.model.ways import VolumeSettings
from portkey_migrate.data.discovery import _concurrent_shares, list_mounts, read_data
from portkey_migrate.inspection.assignment.assignment import assign, propose
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.k3s.proposed_methods import propose_methods
from tests.support.journals import EMPTY_PLAN
from tests.support.manifests import plan

NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "attic"}, "status": {"addresses": [{"address": "192.168.1.10"}]}}
BOUND = {"apiVersion": "v1", "status": {"phase": "Bound"}}
LONGHORN = {"csi": {"driver": "driver.longhorn.io", "volumeAttributes": {"share": "true"}}}
RBD = {"csi": {"driver": "rook-ceph.rbd.csi.ceph.com", "volumeAttributes": {"pool": "pool", "imageName": "csi-vol-1"}}}
CEPHFS = {"csi": {"driver": "rook-ceph.cephfs.csi.ceph.com", "volumeAttributes": {"fsName": "files"}}}
NFS = {"nfs": {"server": "192.168.1.5", "path": "/films"}}
SMB = {"csi": {"driver": "smb.csi.k8s.io", "volumeAttributes": {"source": "//nas.home.example/shows"}}}


def workload(name, *volumes, kind="Deployment", image="registry.example/app:1", labels=None, env=()):
    volumes = [{"name": f"v{n}", **volume} for n, volume in enumerate(volumes)]
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    pods = {"containers": [{"name": "main", "image": image, "volumeMounts": mounts, "env": list(env)}], "volumes": volumes}
    labels = labels or {"app": name}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pods}}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": name}, "spec": spec}


def app_with_claims(name, **sources):
    objects = [workload(name, *({"persistentVolumeClaim": {"claimName": claim}} for claim in sources))]
    for claim, source in sources.items():
        place, volume = {"namespace": name, "name": claim}, f"{name}-{claim}"
        objects += [
            {**BOUND, "kind": "PersistentVolumeClaim", "metadata": place, "spec": {"volumeName": volume}},
            {**BOUND, "kind": "PersistentVolume", "metadata": {"name": volume}, "spec": {"claimRef": place, **source}},
        ]
    return objects


def assigned(*objects):
    return propose(ClusterObjects.from_manifests([NODE, *objects]))


def ways(assignment):
    return {mount.name: mount.way for mount in list_mounts(assignment, None)}


@pytest.mark.parametrize(
    ("source", "way", "method"),
    [
        (RBD, "rebind", "handover"),
        (CEPHFS, "rebind", "handover"),
        (NFS, "remount", "shared"),
        (SMB, "remount", "shared"),
        ({"csi": {"driver": "any.name", "volumeAttributes": {"server": "nas", "share": "/tank", "subDir": "a"}}}, "remount", "shared"),
        ({"nfs": {"server": "192.168.1.10", "path": "/srv"}}, "copy", "copy"),
        (LONGHORN, "copy", "copy"),
        ({"csi": {"driver": "org.democratic-csi.local-hostpath"}}, "copy", "copy"),
        ({"hostPath": {"path": "/var/lib/data"}}, "copy", "copy"),
    ],
)
def test_storage_of_a_claim_decides_its_way(source, way, method):
    assignment = assigned(*app_with_claims("feeds", data=source))
    assert ways(assignment) == {"feeds/data": way}
    assert propose_methods(assignment)["feeds"].method == method


def test_ceph_that_runs_in_k3s_is_copied():
    osd = workload("rook-ceph", image="quay.io/ceph/ceph:v19", labels={"app": "rook-ceph-osd"})
    assignment = assigned(osd, *app_with_claims("papers", data=RBD, files=CEPHFS))
    assert ways(assignment) == {"papers/data": "copy", "papers/files": "copy"}
    assert propose_methods(assignment)["papers"][:2] == ("copy", "its Ceph cluster is lost when K3s is decommissioned")


def test_only_the_local_volume_of_a_mixed_app_is_copied():
    assignment = assigned(*app_with_claims("video", config=LONGHORN, films=NFS, shows=SMB, index=RBD))
    assert ways(assignment) == {"video/config": "copy", "video/films": "remount", "video/shows": "remount", "video/index": "rebind"}
    proposal = propose_methods(assignment)["video"]
    assert (proposal.method, proposal.settings) == ("copy", {"volumes": {"video/index": "rebind"}})


def test_plan_says_that_local_claims_on_one_folder_get_separate_copies():
    local = {"local": {"path": "/pool/photos"}}
    proposal = propose_methods(assigned(*app_with_claims("photos", library=local, cache=local, index=LONGHORN)))["photos"]
    assert proposal.settings == {"volumes": {"photos/cache": "copy", "photos/library": "copy"}}
    assert "get separate copies" in proposal.reason


def test_talos_without_the_driver_gets_a_copy_of_an_image_but_not_of_a_share():
    proposals = propose_methods(assigned(*app_with_claims("papers", data=RBD), *app_with_claims("shows", data=SMB)), ["rancher.io/local-path"])
    assert (proposals["papers"].method, proposals["shows"].method) == ("copy", "shared")


def test_apps_that_write_to_one_share_move_one_at_a_time():
    music, tank, films = ({"nfs": {"server": "192.168.1.5", "path": path}} for path in ("/tank/music", "/tank", "/films"))
    provisioner = workload("nfs", {"nfs": {"server": "192.168.1.5", "path": "/"}}, env=[{"name": "PROVISIONER_NAME", "value": "nfs"}])
    proposals = propose_methods(assigned(workload("music", music), workload("tagger", tank), workload("films", films), provisioner))
    assert proposals["music"].settings == {"concurrent-shares": ["192.168.1.5:/tank/music"]}
    assert proposals["tagger"].settings == {"concurrent-shares": ["192.168.1.5:/tank"]}
    assert (proposals["films"].method, proposals["films"].settings) == ("shared", {})


def test_folder_of_a_node_is_copied_but_no_socket_device_or_folder_of_the_system():
    others = [{"path": "/dev/ttyUSB0"}, {"path": "/opt/tool", "type": "Socket"}, {"path": "/"}, {"path": "/var/lib/kubelet/pods"}]
    assignment = assigned(workload("game", *({"hostPath": place} for place in ({"path": "/srv/world/"}, *others))))
    assert [mount.data() for mount in list_mounts(assignment, None)] == [
        {"hostPath": "/srv/world", "apps": ["game"], "way": "copy", "storage": "host-path"}
    ]
    assert propose_methods(assignment)["game"].method == "copy"


def test_folders_of_a_workload_in_no_app_are_listed_too():
    folders = ({"hostPath": {"path": path}} for path in ("/var/log", "/srv/metrics", "/srv/world"))
    assignment = assigned(workload("agent", *folders, NFS, kind="DaemonSet"), workload("game", {"hostPath": {"path": "/srv/world"}}))
    listed = [(mount.name, mount.apps) for mount in list_mounts(assignment, None)]
    assert listed == [("/srv/metrics", ()), ("/srv/world", ("game",)), ("192.168.1.5:/films", ())]


def test_operator_decides_about_folders_that_cannot_be_copied():
    agent = workload("agent", {"hostPath": {"path": "/srv/state"}}, kind="DaemonSet")
    proposals = propose_methods(assigned(agent, workload("tool", {"hostPath": {"path": "/srv/tool.ini", "type": "File"}})))
    assert {name: (proposal.method, proposal.uncopied_folders) for name, proposal in proposals.items()} == {
        "agent": ("stateless", ("/srv/state",)),
        "tool": ("stateless", ("/srv/tool.ini",)),
    }


def recorded(objects, method, **settings):
    """What a move of the app `video` records about its data."""
    assignment, app = assigned(*objects), App("video", method, (), 0.0, 0.0, **settings)
    context = SimpleNamespace(plan=EMPTY_PLAN, remembered=lambda _, compute: compute(), list=lambda *_: ())
    return read_data(app, assignment, read_workloads(app, assignment), context, {"copy": "copied", "stateless": "none"}.get(method, "same-volume"))


OWN_NFS = {"nfs": {"server": "192.168.1.10", "path": "/srv"}}
WORLD = {"hostPath": {"path": "/srv/world"}}


def test_method_copy_copies_all_but_shares_unless_the_plan_corrects_it():
    objects = app_with_claims("video", config=LONGHORN, films=NFS, shows=SMB, index=RBD)
    volumes = recorded(objects, "copy")["volumes"]
    assert [(volume.way, volume.image) for volume in volumes] == [("copy", ""), ("remount", ""), ("remount", ""), ("copy", "")]
    corrected = {"video/films": VolumeSettings("copy", "longhorn"), "video/index": VolumeSettings("rebind")}
    _, films, _, index = recorded(objects, "copy", volumes=corrected)["volumes"]
    assert (films.way, films.target_class, index.way, index.image) == ("copy", "longhorn", "rebind", "csi-vol-1")


@pytest.mark.parametrize(
    ("objects", "method", "settings", "refusal"),
    [
        (app_with_claims("video", films=NFS), "copy", {}, "none of its volumes is copied"),
        (app_with_claims("video", config=LONGHORN, films=NFS), "shared", {}, "Talos cannot use its volume on longhorn"),
        (app_with_claims("video", config=LONGHORN), "copy", {"volumes": {"video/config": VolumeSettings("rebind")}}, "its way cannot be rebind"),
        (app_with_claims("video", config=LONGHORN), "copy", {"volumes": {"video/confg": VolumeSettings("copy")}}, "but the app has video/config"),
        (
            app_with_claims("video", a=OWN_NFS, b=OWN_NFS) + app_with_claims("other", c=OWN_NFS),
            "copy",
            {},
            "same files as PVC other/c and PVC video/b",
        ),
        (app_with_claims("video", a=OWN_NFS), "copy", {"concurrent_shares": ("192.168.1.10:/srv",)}, "is copied, so the app would no longer see"),
        (app_with_claims("video", films=NFS), "shared", {"concurrent_shares": ("nas:/films",)}, "but the app writes to 192.168.1.5:/films"),
        ([workload("video", WORLD)], "stateless", {}, "which its method does not copy"),
        ([workload("video", WORLD, kind="DaemonSet")], "copy", {}, "a DaemonSet has one on each node"),
        ([workload("video", WORLD), {**NODE, "metadata": {"name": "shed"}}], "copy", {}, "it can be on any of attic, shed"),
    ],
)
def test_move_that_would_lose_or_separate_data_is_refused(objects, method, settings, refusal):
    with pytest.raises(Blocked, match=refusal):
        recorded(objects, method, **settings)


@pytest.mark.parametrize("source", [LONGHORN, OWN_NFS])
@pytest.mark.parametrize("settings", [{}, {"volumes": {"video/files": VolumeSettings("copy")}}])
def test_claim_that_another_app_mounts_is_not_copied(source, settings):
    """The copy or the restore for the second app would replace what the first one has written on Talos."""
    video, *claim = app_with_claims("video", files=source)
    tagger = workload("tagger", {"persistentVolumeClaim": {"claimName": "files"}})
    tagger["metadata"]["namespace"], tagger["spec"]["replicas"] = "video", 0
    objects = ClusterObjects.from_manifests([NODE, video, tagger, *claim])
    context = SimpleNamespace(plan=EMPTY_PLAN, remembered=lambda _, compute: compute(), list=lambda *_: ())

    def volumes_with(**apps):
        written = plan({name: {"select": (Selector("video", names=names),), **settings} for name, names in apps.items()})
        app, assignment = written.apps["video"], assign(objects, written)
        return read_data(app, assignment, read_workloads(app, assignment), context, "copied")["volumes"]

    with pytest.raises(Blocked, match="PVC video/files cannot be copied, because app tagger mounts it too"):
        volumes_with(video=("video",), tagger=("tagger",))
    assert [volume.way for volume in volumes_with(video=("video", "tagger"))] == ["copy"]


def test_plan_decides_whether_the_history_of_a_prometheus_is_copied():
    dashboards, *history = app_with_claims("metrics", history=LONGHORN)
    owner = {"apiVersion": "monitoring.coreos.com/v1", "kind": "Prometheus", "name": "main", "controller": True}
    prometheus = {**owner, "metadata": {"name": "main", "namespace": "metrics"}, "spec": {"replicas": 0}}
    created = {**dashboards, "kind": "StatefulSet", "metadata": {"name": "prometheus-main", "namespace": "metrics", "ownerReferences": [owner]}}
    objects = ClusterObjects.from_manifests([workload("metrics"), prometheus, created, *history])

    def history_with(*names, **settings):
        written = plan({"metrics": {"select": (Selector("metrics", names=("metrics", *names)),)}}, **settings)
        return [(mount.way, mount.apps) for mount in list_mounts(assign(objects, written), written)]

    assert history_with() == [("copy", ())]
    assert history_with("PersistentVolumeClaim/history") == [("copy", ("metrics",))]
    assert history_with(leave_behind={"claims": ("metrics/history",)}) == [("left-behind", ())]
    assert history_with("Prometheus/main") == [("copy", ("metrics",))]


def test_app_that_only_reads_a_share_may_name_it_as_concurrent():
    assert _concurrent_shares(App("music", "handover", (), 0, 0, concurrent_shares=("nas:/music",)), [], []) == ()
