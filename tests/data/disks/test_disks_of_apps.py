"""Which disks can move, and the order in which a move and a rollback mount them. tests/e2e/areas/machines/test_data_disks.py runs the commands."""

import shlex
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import yaml

from portkey_migrate.commands.session.recovery.from_snapshots import find_snapshot_set
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Refused, Unreachable
from portkey_migrate.core.items import Question
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Node, Observation, Selector
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, ROLLING
from portkey_migrate.core.model.ways import VolumeSettings
from portkey_migrate.core.recipes import applicable
from portkey_migrate.data.disks.steps import data_disks_are_mounted, data_disks_can_move, data_disks_have_left_k3s, require_access_to_disks
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.machines.k3s.local_data import data_on_machines_is_in_the_plan
from portkey_migrate.machines.talos import discovery
from portkey_migrate.moves import methods
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.order.needs import Needs
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback.question import work_by_hand
from portkey_migrate.moves.rollback.without_talos import waits_for_talos
from portkey_migrate.planning.files.files import app_entry, migration
from portkey_migrate.planning.files.folders import refusals
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.systems.k3s.mounts import Location
from tests.support.accepting import accepting
from tests.support.fake_cluster import FakeCluster
from tests.support.homes import answer, context_of, home_with_objects, load, planning_case, write
from tests.support.manifests import assigned, claim, manifest, of_kustomization, of_release, plan, workload

UUID = "0b9c6a0e-4f3d-4f0b-9d59-6a1e0c7f2b22"
PLACE = Location("", "/mnt/disk", "ext4", "/", UUID, "part", "0:0 755", "defaults,nofail", "", "")
ON_DISK = VolumeSettings("disk")
OBJECTS = [
    *planning_case("media-disk-in-the-machine"),
    manifest("Node//strong", {}, labels={"kubernetes.io/hostname": "strong"}, status={"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]}),
]
NODES = {name: Node(name, 0, "worker") for name in ("strong", "small", "tiny")}
PLAYER = {"outage": 900, "volumes": {"/mnt/disk": ON_DISK}}
FETCHER = workload("Deployment/fetcher/fetcher", pods={"volumes": [{"name": "films", "hostPath": {"path": "/mnt/disk/films"}}]})


def hosts_with(place, links=()):
    """`links`: pairs of a folder and the path to which it leads."""
    hosts = SimpleNamespace(place=place)

    def output(_, line):
        if line.startswith("for folder in"):
            return "".join(f"{dict(links).get(folder, folder)}\n" for folder in shlex.split(line.partition(";")[0])[3:]) + "end\n"
        return "\n".join(hosts.place._replace(path=shlex.split(line.partition(")")[0])[-1])) + "\n"

    hosts.output = output
    return hosts


def player(more=(), place=PLACE, node_names=(("strong", "small"),), links=(), accepted=(), **settings):
    """The context of the app, with its inventory."""
    whole = replace(plan({"player": PLAYER | settings}), nodes=NODES, node_names=dict(node_names))
    whole = accepting(whole, *accepted)
    systems = {"source": FakeCluster([*OBJECTS, *more]), "hosts": hosts_with(place, links)}
    context = Context("app/player", "", None, systems, None, None, migration=NothingBegun(), app=whole.apps["player"], plan=whole)
    context.inventory = read_inventory(context.app, context, methods.METHODS[context.app.method].guarantee.data)
    context.migration.expected = context.migration.recorded = lambda _: context.inventory
    return context


def recipes(context):
    method = methods.method_for("copy", context.app.strategy)
    forward = [item for items in method.forward(context.app, context.inventory).values() for item in items]
    return forward, method.back(context.app, context.inventory)["prepared"]


def test_init_asks_about_the_outermost_folder():
    home = Home("home", "UTC", Contents.of(ClusterObjects.from_manifests(OBJECTS)))
    assert yaml.safe_load("\n".join(app_entry(home, home.apps[0])))["player"]["volumes"] == {"/mnt/disk": {"way": {"decide": ["copy", "disk"]}}}
    assert [*refusals(home)] == []


@pytest.mark.parametrize("at_once", [False, True])
def test_init_says_that_the_apps_of_a_carried_disk_become_one(at_once):
    home = replace(home_with_objects(OBJECTS), all_at_once=at_once)
    assert ("into one" in "".join(app_entry(home, home.apps[0]))) != at_once


@pytest.mark.parametrize(
    ("node", "metadata", "number"), [("attic", of_kustomization("tv"), 1), ("cellar", of_kustomization("tv"), 0), ("attic", {}, 0)]
)
def test_init_names_an_app_that_git_keeps_on_a_node_of_k3s(node, metadata, number):
    app = workload("Deployment/tv/tv", pods={"nodeSelector": {"kubernetes.io/hostname": node}}, **metadata)
    home = home_with_objects([app, manifest("Kustomization/flux-system/tv"), manifest("Node//attic")], [manifest("Node//cellar")])
    assert [sentence.partition(".")[0] for sentence in refusals(home)] == ["Git pins tv to a node that Talos does not have"] * number


def test_answers_to_the_questions_of_init_suffice_for_a_disk(tmp_path):
    """Of the two other machines, only one runs Talos when the app moves."""
    pod = manifest("Pod/fetcher/fetcher", {**FETCHER["spec"]["template"]["spec"], "nodeName": "strong"}, owner=FETCHER)
    home = home_with_objects([*planning_case("_three-machines"), FETCHER, pod])
    apps = write(home, tmp_path) / "phases" / "apps.yaml"
    apps.write_text(apps.read_text().replace("decide: [copy, ", "decide: ["))
    answer(tmp_path)
    context = context_of(home, load(tmp_path), "fetcher", hosts=hosts_with(PLACE))
    assert (context.app.method, [disk.target_node for disk in context.inventory.disks]) == ("handover", ["small"])


def test_init_writes_the_version_of_an_existing_talos_for_talosctl():
    home = home_with_objects(OBJECTS, [manifest("Node//cellar", {}, status={"nodeInfo": {"osImage": "Talos (v1.12.7)"}})])
    assert yaml.safe_load(migration(home))["target"]["talos"] == "v1.12.7"


def test_folders_inside_each_other_move_with_one_disk():
    inventory = player().inventory
    assert [volume.claim for volume in inventory.copied] == ["library"]
    assert [volume.path_on_disk for volume in inventory.reused] == ["films", ".portkey-migrate-disk/top"]
    assert [(disk.uuid, disk.node, disk.target_node) for disk in inventory.disks] == [(UUID, "strong", "small")]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"place": PLACE._replace(mount="/")}, "it is on /, which the system needs"),
        ({"place": PLACE._replace(file_system="vfat")}, "Talos finds only ext4 and xfs"),
        ({"place": PLACE._replace(device_type="lvm")}, "not a whole disk or partition .lvm"),
        ({"place": PLACE._replace(root="/media")}, "bind mount"),
        ({"place": PLACE._replace(other_mounts="/boot")}, "the disk also has /boot"),
        ({"place": PLACE._replace(clones="/dev/sdc1")}, "/dev/sdc1 has the same UUID"),
        ({"place": PLACE._replace(options="defaults")}, "has to boot without it"),
        ({"place": PLACE._replace(options="nofail,x-systemd.automount")}, "has to boot without it"),
        ({"place": PLACE._replace(clones="\nWelcome")}, "is not known"),
        ({"outage": 300}, "no time to carry it"),
        ({"node_names": ()}, "which Talos"),
        ({"method": "singleton"}, "its method keeps no data"),
        ({"more": [FETCHER]}, "would be taken from /mnt/disk/films of Deployment fetcher/fetcher"),
        ({"more": claim("other", "music", local={"path": "/mnt/disk/music"})}, "would be taken from PVC other/music"),
        ({"more": claim("other", "music", local={"path": "/music"}), "links": [("/music", "/mnt/disk/music")]}, "other/music.*symbolic link"),
        ({"more": [manifest("Node.longhorn.io/longhorn-system/strong", {"disks": {"a": {"path": "/mnt/disk/a"}}})]}, "Longhorn's disk /mnt/disk/a"),
        ({"place": PLACE._replace(top="1000:1000 755")}, "only root can create files"),
        ({"place": PLACE._replace(top="0:100 2775")}, "only root can create files"),
        ({"method": "handover", "volumes": {"/mnt/disk": ON_DISK, "player/library": ON_DISK}}, "is not a directory on a single node"),
        ({"volumes": {"/mnt/disk": ON_DISK, "/mnt/disc": ON_DISK}}, "the plan names the volume /mnt/disc"),
    ],
)
def test_refusal_before_anything_changes(change, reason):
    with pytest.raises(Blocked, match=reason):
        player(**change)


def test_question_names_the_accepted_loss_of_the_owner_of_the_top_directory():
    context = player(place=PLACE._replace(top="1000:1000 755"), accepted=["app/player:disk-owner:/mnt/disk"], strategy=ALL_AT_ONCE)
    assert "Known loss: Talos sets the top directory of /mnt/disk" in data_disks_can_move(context).for_the_question


def test_local_volume_moves_with_its_disk_unless_a_chart_defines_it():
    more = [workload("Deployment/player/radio", claims=["music"]), *claim("player", "music", local={"path": "/mnt/disk/music"})]
    volumes = {"/mnt/disk": ON_DISK, "player/music": ON_DISK}
    assert data_on_machines_is_in_the_plan(player(more, volumes=volumes)).verdict == "ok"
    more[-1]["metadata"] |= of_release("player", "radio")
    with pytest.raises(Blocked, match="the path that it has on K3s"):
        player(more, volumes=volumes)


def test_one_app_can_have_a_folder_in_two_namespaces():
    forward, _ = recipes(player([FETCHER], select=(Selector("player"), Selector("fetcher"))))
    assert len({item.name for item in forward if item.name.startswith("folder-claim")}) == 3


def test_disk_stays_in_its_machine_for_several_apps_if_everything_moves_at_once():
    forward, back = recipes(player([FETCHER], PLACE._replace(options="defaults"), strategy=ALL_AT_ONCE))
    items = [item for item in (*forward, *back) if "mount-on" in item.name]
    assert [(item.kind, item.disk.target_address) for item in items] == [("mount-on-talos", "192.0.2.1"), ("mount-on-k3s", "192.0.2.1")]


@pytest.mark.parametrize("strategy", [ROLLING, ALL_AT_ONCE])
def test_each_start_needs_the_mounted_disk(strategy):
    forward, back = recipes(player(strategy=strategy))
    starts = [item for item in forward if stored_items.effect_of(item) == "starts:target"]
    starts += [item for item in back if stored_items.effect_of(item) in ("starts:source", "allows-starts:source")]
    assert ["data-disks-are-mounted" in item.required_checks for item in starts] == [True] * 3


@pytest.mark.parametrize(
    ("last", "expected"),
    [
        ("source-is-quiet", []),
        ("unmount-on-k3s", ["question", "mount-on-k3s"]),
        ("mount-on-talos", ["unmount-on-talos", "question", "mount-on-k3s"]),
    ],
)
def test_rollback_fetches_the_disk_from_as_far_as_it_has_come(last, expected):
    context = player()
    forward, back = recipes(context)
    names = [item.name for item in forward]
    begun = dict.fromkeys(names[: [name.partition(":")[0] for name in names].index(last) + 1])
    of_disks = [item for item in back if "mount-on" in item.name or isinstance(item, Question)]
    assert [item.name.partition(":")[0] for item in applicable(of_disks, begun, switchover_attempted=False)] == expected
    assert [waits_for_talos(NewRow(item.name, stored_items.to_data(item)), context) for item in of_disks] == [True, False, False]


def test_question_before_a_rollback_says_what_a_person_has_to_do():
    assert work_by_hand(player()) == "You have to carry the disk /mnt/disk of strong back from small while the app is down. "
    assert work_by_hand(player(strategy=ALL_AT_ONCE)) == ""
    assert "`while-stopped`" in work_by_hand(player(while_stopped={"k3s": "Is the stick back?"}))


@pytest.mark.parametrize(("broken", "ready", "is_refused"), [("hosts", "True", True), ("talos", "True", True), ("talos", "False", False)])
def test_rollback_needs_access_to_the_machines_that_run(broken, ready, is_refused):
    context, node = player(), manifest("Node//small", status={"conditions": [{"type": "Ready", "status": ready}]})
    context.systems |= {"target": FakeCluster([node]), "hosts": Mock(), "talos": Mock()}
    context.systems[broken].read.side_effect = Unreachable("no access")
    with pytest.raises(Unreachable) if is_refused else nullcontext():
        require_access_to_disks(context)


def test_checks_fail_for_another_disk_and_for_a_container_that_keeps_it():
    context = player(strategy=ALL_AT_ONCE)
    hosts = context.systems["hosts"]
    assert data_disks_can_move(context).verdict == "ok"
    hosts.place, hosts.read = PLACE._replace(uuid="other"), lambda _: Observation({"mounted": False, "user": "7 (exporter)"})
    context.systems["talos"] = SimpleNamespace(is_mounted=lambda *_: False)
    assert not any(check(context).passes for check in (data_disks_can_move, data_disks_have_left_k3s, data_disks_are_mounted))
    assert not data_disks_are_mounted(replace(context, rolling_back=True)).passes


@pytest.mark.parametrize(("install_disk", "erased"), [("", ("/dev/sda",)), ("/dev/sdb", ())])
def test_talos_is_never_installed_on_a_data_disk(monkeypatch, install_disk, erased):
    disks = Disk("/dev/sda", 1, serial="A", mounts=("/",), has_k3s=True), Disk("/dev/sdb", 9, serial="B", content=("ext4",), mounts=("/mnt/disk",))
    monkeypatch.setattr(discovery.hardware, "read", lambda *_: Hardware(disks))
    assert discovery.survey(player(strategy=ALL_AT_ONCE), replace(NODES["strong"], install_disk=install_disk), "192.0.2.1").erased == erased


def test_order_puts_the_app_on_the_machine_that_gets_its_disk():
    (pod,) = Needs(assigned(OBJECTS, {"player": PLAYER}), player().plan).apps["player"].on_talos
    assert pod.machines == {"small"}


def test_snapshots_are_not_restored_after_a_move_has_begun_with_a_disk():
    context = player()
    with pytest.raises(Refused, match="the disk /mnt/disk of strong"):
        find_snapshot_set(SimpleNamespace(plan=replace(context.plan, nodes={})), context)
