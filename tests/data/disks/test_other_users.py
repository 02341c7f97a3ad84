"""What else could use, redefine or give up a data disk while its app moves."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Cluster, Observation, Selector
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.data.disks.steps import data_disks_can_move
from portkey_migrate.machines.k3s.local_data import node_disk_has_no_data
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.k3s import mounts
from tests.data.disks.test_disks_of_apps import FETCHER, NODES, ON_DISK, player, recipes
from tests.support.fake_cluster import FakeCluster
from tests.support.manifests import claim, manifest, workload

SHARE = {"nfs": {"server": "192.0.2.1", "path": "/mnt/disk/books"}}
RADIO = [workload("Deployment/player/radio", claims=["music"]), *claim("player", "music", local={"path": "/mnt/disk/music"})]
WITH_MUSIC = {"/mnt/disk": ON_DISK, "player/music": ON_DISK}


@pytest.mark.parametrize(("output", "passes"), [("device=/dev/sdb1\n", False), ("", True)])
def test_talos_mounts_no_disk_that_k3s_would_mount_at_its_next_start(output, passes):
    context = player()
    context.systems["hosts"].read = lambda _: Observation(mounts.parse(f"{output}end\n"))
    names = [item.name for item in recipes(context)[0]]
    before_the_mount = names[names.index("mount-on-talos:strong/mnt/disk") - 1]
    assert before_the_mount == "data-disks-are-disconnected"
    assert check_by_id(before_the_mount).run(context).passes == passes


@pytest.mark.parametrize("more", [claim("books", "books", **SHARE), [workload("Deployment/books/books", pods={"volumes": [{"name": "a", **SHARE}]})]])
def test_disk_is_not_taken_from_an_app_that_mounts_it_by_nfs(more):
    with pytest.raises(Blocked, match=r"would be taken from .*books/books"):
        player(more)


def test_disk_is_not_taken_from_another_workload_with_the_same_claim():
    own = (Selector("player", names=("Deployment/player", "Deployment/radio")),)
    with pytest.raises(Blocked, match="would be taken from Deployment player/tagger"):
        player([*RADIO, workload("Deployment/player/tagger", claims=["music"])], volumes=WITH_MUSIC, select=own)


def test_volume_that_only_its_application_lists_is_refused():
    """Argo CD can mark its objects with any label."""
    application = manifest("Application.argoproj.io/argocd/disks", status={"resources": [{"kind": "PersistentVolume", "name": "player-music"}]})
    with pytest.raises(Blocked, match="the path that it has on K3s"):
        player([*RADIO, application], volumes=WITH_MUSIC)


def test_volume_of_an_application_in_another_cluster_is_refused():
    tracked = manifest("PersistentVolume//player-music", RADIO[-1]["spec"], annotations={"argocd.argoproj.io/tracking-id": "disks:/PersistentVolume"})
    with pytest.raises(Blocked, match="the path that it has on K3s"):
        player([*RADIO[:-1], tracked], volumes=WITH_MUSIC)


def test_nobody_is_advised_to_give_up_a_disk_that_has_not_moved_yet():
    context = player([FETCHER], method="handover", strategy=ALL_AT_ONCE, select=(Selector("fetcher"),))
    context.plan = replace(context.plan, leave_behind={"claims": ["player/library"]})
    del context.systems["source"].objects["Deployment", "player", "player"]
    assert "have to be committed first" in node_disk_has_no_data(replace(context, node=NODES["strong"])).fix


@pytest.mark.parametrize(("version", "verdict"), [("v1.10.7", "block"), ("v1.12.6", "ok")])
def test_old_talos_is_refused_before_the_app_stops(version, verdict):
    context = player(strategy=ALL_AT_ONCE)
    context.plan = replace(context.plan, target=Cluster("talos", facts={"talos": version}))
    assert data_disks_can_move(context).verdict == verdict


@pytest.mark.parametrize("snapshots", [[], [{"name": "weekly"}]])
def test_question_names_the_snapshots_of_the_vm_that_has_the_disk(snapshots):
    context = player()
    context.systems["target"] = FakeCluster([manifest("Node//small", {}, status={"addresses": [{"type": "InternalIP", "address": "192.0.2.2"}]})])
    context.systems["talos"] = SimpleNamespace(read=lambda _: Observation(None))
    context.systems["proxmox"] = SimpleNamespace(list=lambda _kind, vm: (snapshots if vm == "101" else [], ""))
    (disk,) = context.inventory.disks
    volumes = tuple(replace(volume, disk=replace(disk, target_address="192.0.2.2")) for volume in context.inventory.volumes if volume.disk)
    context = replace(context.refresh(), inventory=replace(context.inventory, volumes=volumes))
    context.plan = replace(context.plan, nodes=NODES | {"strong": replace(NODES["strong"], vm=101)})
    assert ("VM 101 has snapshots (weekly)" in data_disks_can_move(context).for_the_question) == bool(snapshots)
