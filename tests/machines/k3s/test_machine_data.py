"""No machine gets Talos while it has data that was neither copied nor named in the plan as left behind."""

from dataclasses import replace

import pytest
import yaml

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App, Volume
from portkey_migrate.core.model.ways import COPY, REMOUNT
from portkey_migrate.core.plan.entries.migration import LeaveBehindEntry
from portkey_migrate.moves.registry import check_by_id
from tests.machines.k3s.three_servers import NODE, SERVERS, Home, pod, server
from tests.support.manifests import manifest
from tests.support.speedtest import INVENTORY, make_object

ADDRESS = "192.168.0.13"  # of metal2
NAMES = {"files.lan": ADDRESS, "nas.lan": "192.168.0.41"}


def volume(name="pvc-1", phase="Bound", claim="data", **spec):
    reference = {"claimRef": {"namespace": "notes", "name": claim}} if claim else {}
    return make_object("PersistentVolume", name, "", spec={**reference, **spec}, status={"phase": phase})


def local(*nodes, **values):
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": list(nodes)}]}
    return volume(local={"path": "/data"}, nodeAffinity={"required": {"nodeSelectorTerms": [term]}}, **values)


def nfs(host):
    return volume(nfs={"server": host, "path": "/export"})


def workload(*volumes, kind="Deployment", name="web", labels=None, **spec):
    template = {"template": {"metadata": {"labels": labels or {}}, "spec": {"volumes": list(volumes), **spec}}}
    return make_object(kind, name, "notes", spec={"jobTemplate": {"spec": template}} if kind == "CronJob" else {"replicas": 0, **template})


def folder(path, **more):
    return {"hostPath": {"path": path, **more}}


def on(node):
    return {"nodeSelector": {"kubernetes.io/hostname": node}}


def service(**spec):
    return make_object("Service", "nfs", "notes", spec={"clusterIP": "10.43.0.9", **spec})


def owned_claim(kind):
    return make_object("PersistentVolumeClaim", "data", "notes", owner=(kind, "owner"), spec={"volumeName": "pvc-1"})


def named_like_a_copy(name, **metadata):
    return [local("metal2", claim=name), manifest(f"PersistentVolumeClaim/notes/{name}", {"volumeName": "pvc-1"}, **metadata)]


RESTORE = named_like_a_copy("volsync-notes-dest", owner=manifest("ReplicationDestination/notes/notes"))
NFS_SERVER = [service(selector={"app": "nfs"}), workload(name="nfs", labels={"app": "nfs"}, **on("metal2"))]
SLICE = make_object("EndpointSlice", "nfs", "notes", endpoints=[{"addresses": [ADDRESS]}])
SLICE["metadata"]["labels"] = {"kubernetes.io/service-name": "nfs"}
OSD = workload(folder("/var/lib/rook"), name="osd-0", labels={"app": "rook-ceph-osd"}, **on("metal2"))
LONGHORN = volume(csi={"driver": "driver.longhorn.io"})


def replica(node):
    return make_object("Replica", "r", "longhorn-system", spec={"volumeName": "pvc-1", "nodeID": node})


def context_of(objects, *, leave_behind=None, all_at_once=False, app_leaves=()):
    home = Home(node=replace(NODE, all_at_once=all_at_once))
    home.source.put(*map(server, SERVERS), *objects)
    context = home.context()
    context.plan = replace(
        context.plan,
        apps={"notes": App("notes", "copy", (), 0, 0, leave_behind=app_leaves)},
        nodes=dict.fromkeys(SERVERS, NODE),
        source=replace(context.plan.source, facts={"vip": "192.168.0.100"}),
        leave_behind=leave_behind or {},
    )
    context.resolve = lambda name: [NAMES[name]] if name in NAMES else []
    return context


def run(context, check="node-disk-has-no-data"):
    return check_by_id(check).run(context.refresh())


def inventory(storage):
    way = COPY if storage == "local-path" else REMOUNT
    return replace(INVENTORY, volumes=(Volume("notes", "data", "pvc-1", "1Gi", "", way=way),))


LOST = {
    "claim that no Pod mounts": ([local("metal2")], "PVC notes/data"),
    "volume for several nodes": ([local("metal1", "metal2")], "PVC notes/data"),
    "hostPath volume without a node": ([volume(hostPath={"path": "/data"})], "PVC notes/data"),
    "released volume": ([local("metal2", phase="Released")], "PV pvc-1, whose PVC notes/data was deleted"),
    "volume that never had a claim": ([local("metal2", phase="Available", claim="")], "PV pvc-1"),
    "folder of an app at 0 replicas": ([workload(folder("/srv/files/"))], "/srv/files of Deployment notes/web"),
    "folder of a CronJob": ([workload(folder("/backup"), kind="CronJob")], "/backup of CronJob notes/web"),
    "folder of a DaemonSet below /etc": ([workload(folder("/etc/pihole"), kind="DaemonSet")], "/etc/pihole"),
    "folder in K3s' storage": ([pod("files", volumes=[folder("/var/lib/rancher/k3s/storage/x")])], "Pod files/files"),
    "claim that is named like one of VolSync": (named_like_a_copy("volsync-notes-dest"), "PVC notes/volsync-notes-dest"),
    "claim that is named like a trial": (named_like_a_copy("pm-trial-results"), "PVC notes/pm-trial-results"),
    "restore that an app mounts": ([*RESTORE, workload({"persistentVolumeClaim": {"claimName": "volsync-notes-dest"}})], "volsync-notes-dest"),
    "folder of a Pod that is named like a helper": ([pod("helper-pod-of-mine", volumes=[folder("/srv/files")])], "/srv/files"),
    "NFS by address": ([nfs(ADDRESS)], f"PVC notes/data on NFS ({ADDRESS}:/export)"),
    "NFS by the address of K3s": ([nfs("192.168.0.100")], "on NFS"),
    "NFS by the node's name": ([nfs("Metal2.lan")], "on NFS (Metal2.lan:/export)"),
    "NFS by another name": ([nfs("files.lan")], "on NFS (files.lan:/export)"),
    "NFS by an unknown name": ([nfs("typo.lan")], "whose server this computer cannot resolve"),
    "NFS by CSI": ([volume(csi={"driver": "nfs.csi.k8s.io", "volumeAttributes": {"server": ADDRESS, "share": "/a"}})], f"{ADDRESS}:/a"),
    "NFS by a Service's address": ([nfs("10.43.0.9"), *NFS_SERVER], "10.43.0.9:/export"),
    "NFS by a Service's name": ([nfs("nfs.notes.svc.cluster.local"), *NFS_SERVER], "(nfs.notes.svc.cluster.local:/export)"),
    "NFS by a Service without Pods": ([nfs("10.43.0.9"), service(), SLICE], "10.43.0.9:/export"),
    "NFS in a Pod": ([workload({"nfs": {"server": ADDRESS, "path": "/media"}})], f"NFS directory {ADDRESS}:/media of Deployment notes/web"),
    "Ceph monitor": ([workload(name="mon-a", labels={"app": "rook-ceph-mon"}, **on("metal2"))], "daemons in notes"),
    "claim on Ceph in K3s": ([OSD, volume(csi={"driver": "rook-ceph.rbd.csi.ceph.com"})], "PVC notes/data on Ceph"),
    "Longhorn replica": ([LONGHORN, replica("metal2")], "PVC notes/data on Longhorn"),
}
HARMLESS = {
    "volume of another node": [local("metal1")],
    "replica on another node": [LONGHORN, replica("metal1")],
    "folder on another node": [workload(folder("/srv"), **on("metal1")), pod("files", "metal1", volumes=[folder("/data")])],
    "NAS": [nfs("192.168.0.41"), workload({"nfs": {"server": "nas.lan", "path": "/media"}})],
    "Ceph outside K3s": [volume(csi={"driver": "rook-ceph.rbd.csi.ceph.com"})],
    "platform": [workload(*map(folder, ("/", "/var/log/pods", "/run/k3s", "/var/lib/kubelet/plugins", "/opt/cni/bin")), kind="DaemonSet")],
    "socket": [workload(folder("/opt/agent.sock", type="Socket"))],
    "volume of a trial restore": [local("metal2", claim="pm-trial-0123456789")],
    "restore that no app mounts": RESTORE,
    "kept files": named_like_a_copy("pm-kept-data", annotations={MADE_BY: "1.1"}),
    "helper of local-path": [manifest("Pod/kube-system/helper-pod-create-pvc-1", {"nodeName": "metal2", "volumes": [folder("/srv/storage")]})],
    "ephemeral claim": [local("metal2"), owned_claim("Pod")],
    "cache of VolSync": [local("metal2", claim="volsync-src-notes-cache")],
    "volume that is being deleted": [local("metal2", phase="Released", persistentVolumeReclaimPolicy="Delete")],
}


@pytest.mark.parametrize("check", ["node-disk-has-no-data", "data-on-machines-is-in-the-plan"])
@pytest.mark.parametrize(("objects", "named"), LOST.values(), ids=LOST)
def test_data_blocks_until_the_plan_leaves_it_behind_as_the_advice_says(check, objects, named):
    refused = run(context_of(objects), check)
    assert refused.verdict == "block"
    assert named in refused.message
    advice = yaml.safe_load(refused.fix[refused.fix.index("leave-behind:") :])["leave-behind"]
    accepted = run(context_of(objects, leave_behind=LeaveBehindEntry.model_validate(advice).model_dump(by_alias=True)), check)
    assert accepted.verdict == "ok"
    assert "left behind" in accepted.for_the_question


@pytest.mark.parametrize("objects", HARMLESS.values(), ids=HARMLESS)
def test_what_is_not_lost_with_the_machine_does_not_block(objects):
    assert run(context_of(objects)).message == "no data was found that is only on metal2"


def test_first_machine_of_an_evening_answers_for_all():
    assert "data on metal1" in run(context_of([local("metal1")], all_at_once=True)).message


@pytest.mark.parametrize(("all_at_once", "state"), [(False, "committed"), (True, "transferred")])
@pytest.mark.parametrize(("storage", "verdict"), [("local-path", "ok"), ("nfs", "block")])
def test_volume_counts_as_saved_only_after_its_files_were_copied(all_at_once, state, storage, verdict):
    context = context_of([nfs(ADDRESS)], all_at_once=all_at_once)
    context.migration.recorded = context.migration.expected = lambda _: inventory(storage)
    assert run(context, "data-on-machines-is-in-the-plan").verdict == verdict
    assert run(context).verdict == "block"
    context.migration.reached = lambda *reached: reached == ("app/notes", state)
    assert run(context).verdict == verdict


def test_question_names_the_apps_whose_way_back_leaves_with_the_machine():
    context = context_of([local("metal2")])
    context.migration.recorded, context.migration.reached = lambda _: inventory("local-path"), lambda *_: True
    assert run(context).for_the_question == "Without the volumes on metal2, notes cannot return to K3s."


def test_claim_that_got_another_volume_after_its_copy_is_not_saved():
    context = context_of([local("metal2", name="pvc-2")])
    context.migration.recorded, context.migration.reached = lambda _: inventory("local-path"), lambda *_: True
    assert run(context).verdict == "block"


def test_folder_that_an_app_leaves_behind_is_needed_until_the_app_has_moved():
    context = context_of([workload(folder("/cache"))], app_leaves=("/cache",))
    assert run(context).verdict == "block"
    context.migration.reached = lambda *_: True
    assert "/cache of Deployment notes/web" in run(context).for_the_question


def test_app_that_cannot_move_is_named_beside_its_data():
    def refuse(_):
        raise Blocked("notes: PVC notes/other is Pending")

    context = context_of([local("metal2")])
    context.migration.expected = refuse
    assert run(context, "data-on-machines-is-in-the-plan").message.endswith("an app that cannot move: notes: PVC notes/other is Pending")
