"""Each kind of second access to a copied folder is found, and none that leads to other files or does no harm."""

from types import SimpleNamespace

import pytest

from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model.plan import Selector
from portkey_migrate.core.model.ways import VolumeSettings
from portkey_migrate.data.discovery import read_data
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.storage.folder_access import FolderAccesses
from tests.support.manifests import manifest, plan, service, workload

ADDRESSES = {"attic": "192.0.2.11", "shed": "192.0.2.12"}
NODES = [manifest(f"Node//{name}", status={"addresses": [{"address": address}]}) for name, address in ADDRESSES.items()]
NAS = "192.0.2.5"
COPY = VolumeSettings("copy")


def on(node):
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}]}}


def host_path(path):
    return {"hostPath": {"path": path}}


def nfs(path, server=ADDRESSES["attic"]):
    return {"nfs": {"server": server, "path": path}}


def local(path, node="attic"):
    return {"local": {"path": path}, "nodeAffinity": on(node)}


def smb(source):
    return {"csi": {"driver": "smb.csi.k8s.io", "volumeAttributes": {"source": source}}}


def mounting(name, *volumes, node="attic", kind="Deployment", reads=False, container=None, **settings):
    """A workload in the namespace `home`."""
    volumes = [{"name": f"v{number}", **volume} for number, volume in enumerate(volumes)]
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}", "readOnly": reads} for volume in volumes]
    main = {"name": "main", "image": f"registry.example/{name}:1", "volumeMounts": mounts, **(container or {})}
    pods = {"containers": [main], "volumes": volumes, "nodeSelector": {"kubernetes.io/hostname": node} if node else {}}
    return [workload(f"{kind}/home/{name}", pods=pods, **settings)]


def claim_of(name):
    return {"persistentVolumeClaim": {"claimName": name}}


def bound(name, source):
    return [
        manifest(f"PersistentVolumeClaim/home/{name}", {"volumeName": name}, status={"phase": "Bound"}),
        manifest(f"PersistentVolume//{name}", {"claimRef": {"namespace": "home", "name": name}, **source}, status={"phase": "Bound"}),
    ]


def claiming(name, source, **settings):
    return [*mounting(name, claim_of(name), **settings), *bound(name, source)]


def file_server(volume):
    return [*mounting("server", volume), service("home", "server", clusterIP="10.43.0.9")]


def refusal(objects, *, members=("notes",), leave_behind=None, **settings):
    """Why the app `notes` is refused, with the remedies; "" if it is not."""
    written = plan({"notes": {"select": (Selector("home", names=members),), **settings}}, leave_behind=leave_behind)
    app, assignment = written.apps["notes"], assign(ClusterObjects.from_manifests([*NODES, *objects]), written)
    context = SimpleNamespace(plan=written, remembered=lambda _, compute: compute(), list=lambda *_: ())
    try:
        read_data(app, assignment, read_workloads(app, assignment), context, "copied")
    except Blocked as error:
        return f"{error.what}\n{error.why}"
    return ""


COPIED = {
    "hostPath": mounting("notes", host_path("/srv/notes")),
    "local volume": claiming("notes", local("/srv/notes")),
    "hostPath volume": claiming("notes", host_path("/srv/notes")),
    "export": claiming("notes", nfs("/srv/notes")),
}
OTHERS = {
    "hostPath": lambda path, node: mounting("other", host_path(path), node=node),
    "local volume": lambda path, node: claiming("other", local(path, node), node=""),
    "hostPath volume": lambda path, node: claiming("other", host_path(path), node=node),
    "claim on an export": lambda path, node: claiming("other", nfs(path, node)),
    "mount of an export": lambda path, node: mounting("other", nfs(path, ADDRESSES[node])),
}
NOTES = COPIED["local volume"]


@pytest.mark.parametrize("copied", COPIED)
@pytest.mark.parametrize("other", OTHERS)
def test_other_writer_is_refused_in_the_folder_above_it_and_inside_it_but_not_elsewhere(copied, other):
    def is_refused(path, node="attic"):
        return "has the same files as" in refusal([*COPIED[copied], *OTHERS[other](path, node)])

    assert [is_refused(path) for path in ("/srv/notes", "/srv", "/srv//notes/2027/")] == [True] * 3
    assert [is_refused("/srv/notes-old"), is_refused("/srv/notes", "shed")] == [False] * 2


@pytest.mark.parametrize(
    "other",
    [
        mounting("other", host_path("/")),
        mounting("other", host_path("/srv"), kind="DaemonSet", node="", reads=True),
        mounting("other", host_path("/srv"), container={"image": "registry.k8s.io/sig-storage/local-volume-provisioner:v2.8.0"}),
        mounting("other", host_path("/srv/notes"), kind="Pod", status={"phase": "Succeeded"}),
        mounting("other", host_path("/srv/notes"), node="", spec={"replicas": 0}),
        [*mounting("other", host_path("/srv/notes"), claim_of("cache"), kind="CronJob", node=""), *bound("cache", local("/cache", "shed"))],
        mounting("other", nfs("/srv/notes", NAS)),
        claiming("other", nfs("/")),
        claiming("other", smb("//attic/srv/notes")),
        bound("unused", local("/srv/notes")),
    ],
)
def test_harmless_mount_raises_no_alarm(other):
    assert refusal([*NOTES, *other]) == ""


@pytest.mark.parametrize(
    ("other", "lines"),
    [
        (mounting("other", host_path("/srv")), {"host-paths": ("/srv/",)}),
        (mounting("other", host_path("/srv")), {"objects": ("Deployment/home/other",), "host-paths": ("/srv",)}),
        (claiming("other", local("/srv")), {"claims": ("home/other",)}),
        (mounting("other", nfs("/srv")), {"nfs": ("192.0.2.11:/srv",)}),
    ],
)
def test_what_the_plan_leaves_behind_gets_no_second_copy(other, lines):
    assert "a copy would separate them" in refusal([*NOTES, *other])
    assert refusal([*NOTES, *other], leave_behind=lines) == ""


def test_writer_that_is_left_behind_without_its_folder_is_a_known_loss():
    lines = {"objects": ("Deployment/home/other",)}
    said = refusal([*NOTES, *mounting("other", host_path("/srv"))], leave_behind=lines)
    assert ("- app/notes:separate-copies:home/other" in said, "host-paths" in said) == (True, True)
    assert refusal([*NOTES, *mounting("other", host_path("/srv"), reads=True)], leave_behind=lines) == ""


@pytest.mark.parametrize("settings", [{"reads": True}, {"spec": {"replicas": 0}}])
def test_mount_that_does_not_write_is_a_known_loss(settings):
    objects = [*NOTES, *mounting("other", host_path("/srv/notes"), **settings)]
    assert "- app/notes:separate-copies:home/other" in refusal(objects)


def test_remedy_within_one_app_is_one_claim():
    claim = bound("notes", local("/srv/notes"))
    said = refusal([*mounting("notes", claim_of("notes"), host_path("/srv/notes/2027")), *claim])
    assert "let all of them mount only PVC home/notes, with a subPath for a directory in it (docs" in said
    assert refusal([*mounting("notes", claim_of("notes")), *claim]) == ""


def test_remedy_for_a_folder_around_a_claim_is_that_folder_in_one_app():
    other = mounting("other", host_path("/srv"))
    said = refusal([*NOTES, *other])
    assert "mount only the hostPath /srv, with a subPath for a directory in it. Then, in phases/apps.yaml, combine it and Deployment" in said
    assert refusal([*mounting("notes", host_path("/srv")), *bound("notes", local("/srv/notes")), *other], members=("notes", "other")) == ""


def test_claim_that_stays_in_the_app_without_a_mount_is_left_out():
    objects = [*mounting("notes", host_path("/srv")), *bound("old", local("/srv/notes"))]
    said = refusal(objects, members=("notes", "PersistentVolumeClaim/old"))
    assert "leave-behind: [PersistentVolumeClaim/home/old]" in said
    assert refusal(objects, leave_behind={"objects": ("PersistentVolumeClaim/home/old",)}) == ""


def test_stated_copy_separates_only_claims():
    stated = {"volumes": {"home/notes": COPY}}
    assert refusal([*NOTES, *claiming("other", local("/srv"))], **stated) == ""
    assert "/srv of Deployment home/other" in refusal([*NOTES, *mounting("other", host_path("/srv"))], **stated)


@pytest.mark.parametrize("other", [claiming("other", nfs("/tank", "NAS.example.")), mounting("other", nfs("/tank/notes/2027", "nas.example"))])
def test_copy_of_a_share_outside_k3s_is_refused_while_another_mounts_it_again(other):
    said = refusal([*claiming("notes", nfs("/tank/notes", "nas.example")), *other], volumes={"home/notes": COPY})
    assert "let both clusters mount the share: remove home/notes from `volumes`" in said


def test_two_claims_on_a_share_outside_k3s_can_both_state_their_copies():
    objects = [*claiming("notes", nfs("/tank/notes", NAS)), *claiming("other", nfs("/tank", NAS))]
    assert refusal(objects, members=("notes", "other"), volumes={"home/notes": COPY, "home/other": COPY}) == ""


@pytest.mark.parametrize("path", ["/v0/notes", "/notes"])
def test_share_of_a_pod_leads_to_its_folder_but_the_pod_is_no_other_user(path):
    objects = [*claiming("notes", nfs(path, "10.43.0.9")), *file_server(host_path("/srv"))]
    assert refusal(objects) == ""
    assert "/srv/notes of Deployment home/other" in refusal([*objects, *mounting("other", host_path("/srv/notes"))])
    assert "PVC home/other" in refusal([*objects, *claiming("other", nfs(path, "server.home.svc.cluster.local"))])


def test_claim_of_a_stateful_set_has_a_user():
    template = {"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}
    other = mounting("other", kind="StatefulSet", spec=template, container={"volumeMounts": [{"name": "data", "mountPath": "/data"}]})
    assert "PVC home/data-other-0" in refusal([*COPIED["hostPath"], *other, *bound("data-other-0", local("/srv/notes/0"))])


def test_others_in_the_folder_of_a_volume_are_named():
    objects = [*NODES, *NOTES, *mounting("saver", host_path("/srv")), *bound("unused", nfs("/srv/notes")), *claiming("far", local("/srv", "shed"))]
    cluster = SimpleNamespace(list=lambda _, kind, *__: [found for found in objects if found["kind"] == kind])
    accesses = FolderAccesses(cluster)
    assert [other.what for other in accesses.beside(accesses.of_volume(NOTES[-1]))] == ["/srv of Deployment home/saver", "PVC home/unused"]
