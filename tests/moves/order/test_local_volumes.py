"""The tasks with which `migrate init` frees a machine and returns the volumes, their proof, and where `migrate plan` says that data ends."""

from dataclasses import dataclass, replace

import pytest

from portkey_migrate.commands.report.data_places import data_blocks, places_of_data
from portkey_migrate.core.errors import PlanInvalid
from tests.moves.order.homes import HOSTNAME, App, Machine, Planned
from tests.support.homes import load
from tests.support.manifests import manifest, website

PROVISIONER = "rancher.io/local-path"
LOCAL_PATH = {**manifest("StorageClass.storage.k8s.io//local-path"), "provisioner": PROVISIONER, "volumeBindingMode": "WaitForFirstConsumer"}
HOME = (Machine("server", is_server=True, disk=500), Machine("left"), Machine("right"), LOCAL_PATH)


@dataclass(frozen=True)
class Local(App):
    """Its volume comes from local-path."""

    def manifests(self):
        found = super().manifests()
        volume = next(one for one in found if one["kind"] == "PersistentVolume")
        volume["metadata"]["annotations"] = {"pv.kubernetes.io/provisioned-by": PROVISIONER}
        volume["spec"] |= {"storageClassName": "local-path", "local": {"path": f"/var/lib/rancher/k3s/storage/{self.name}"}}
        replica_set = manifest(f"ReplicaSet/{self.name}/{self.name}-1", owner=found[0])
        found[-1]["metadata"]["ownerReferences"] = [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"{self.name}-1", "controller": True}]
        return [*found, replica_set]


FILMS, NOTES, WIKI = Local("films", data_on="server", size=50), Local("notes", data_on="left", size=5), Local("wiki", data_on="right")


def relocations(planned, side):
    destinations = (task.destination for task in planned.plan.tasks.values() if task.destination)
    return {destination.app: destination.machine for destination in destinations if destination.side == side}


def decline(planned):
    file = planned.folder / "phases" / "migration.yaml"
    file.write_text(file.read_text().replace("return-volumes: true", "return-volumes: false"))
    planned.plan = load(planned.folder)


def test_machine_with_the_least_data_is_freed_and_each_volume_returns(tmp_path):
    planned = Planned(tmp_path, *HOME, FILMS, NOTES, WIKI)
    assert (planned.order[0], relocations(planned, "source")) == ("right", {"wiki": "server"})
    assert relocations(planned, "target") == {"films": "server", "notes": "left", "wiki": "right"}
    assert not planned.obstacles
    assert "one more short downtime for films and notes." in planned.written
    assert planned.proof().verdict == "ok"
    assert {place.app: [*place.at_the_end] for place in places_of_data(planned.plan)} == {"films": ["server"], "notes": ["left"], "wiki": ["right"]}


def test_all_at_once_plan_returns_no_volume_because_each_is_restored_on_its_node(tmp_path):
    planned = Planned(tmp_path, *HOME, FILMS, NOTES, WIKI, all_at_once=True)
    assert (relocations(planned, "source"), relocations(planned, "target")) == ({}, {})
    assert "return-volumes" not in planned.written
    assert {place.app: [*place.at_the_end] for place in places_of_data(planned.plan)} == {"films": ["server"], "notes": ["left"], "wiki": ["right"]}


def test_app_has_to_fit_on_the_node_on_which_its_volume_is_restored(tmp_path):
    """Talos itself takes memory that K3s had left to the app."""
    planned = Planned(tmp_path, HOME[0], Machine("left", memory=2), LOCAL_PATH, replace(NOTES, memory=1.8), all_at_once=True)
    assert "left gets the volumes of Deployment notes/notes, and has no capacity" in planned.proof().message
    assert "node-names" in str(planned.proof().fixes)
    planned.plan = replace(planned.plan, node_names={"left": "server"})
    assert planned.proof().passes


def test_volume_of_a_node_that_joins_later_is_restored_on_another_one(tmp_path):
    planned = Planned(tmp_path, *HOME, NOTES, all_at_once=True)
    planned.rewrite("[{app: notes, to: transferred}, node: server, app: notes, node: left, node: right]")
    assert planned.proof().passes
    assert [[*place.at_the_end] for place in places_of_data(planned.plan)] == [["server"]]


def test_nothing_is_freed_if_a_machine_is_free(tmp_path):
    assert relocations(Planned(tmp_path, *HOME, FILMS, NOTES), "source") == {}


def test_another_machine_is_freed_if_the_free_one_has_a_taint(tmp_path):
    planned = Planned(tmp_path, HOME[0], HOME[1], Machine("right", is_tainted=True), LOCAL_PATH, FILMS, NOTES)
    assert (planned.order[0], relocations(planned, "source"), planned.obstacles) == ("left", {"notes": "server"}, "")
    assert planned.proof().passes


def test_home_without_local_data_has_no_decision(tmp_path):
    assert "return-volumes" not in Planned(tmp_path, *HOME, App("blog")).written


@pytest.mark.parametrize(
    "staying",
    [
        [App("wiki", data_on="right")],
        [replace(WIKI, pods={"nodeSelector": {HOSTNAME: "right"}})],
        [WIKI, *website("saver", "saver", pods={"nodeSelector": {HOSTNAME: "right"}, "volumes": [{"name": "v", "hostPath": {"path": "/srv"}}]})],
    ],
    ids=["made by hand", "selects its machine", "beside a hostPath"],
)
def test_machine_whose_data_cannot_simply_leave_is_passed_over(tmp_path, staying):
    planned = Planned(tmp_path, *HOME, FILMS, NOTES, *staying)
    assert (planned.order[0], relocations(planned, "source")) == ("left", {"notes": "server"})


def apart_from(app):
    term = {"topologyKey": HOSTNAME, "namespaceSelector": {}, "labelSelector": {"matchLabels": {"app": app}}}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


@pytest.mark.parametrize(
    "apps", [(FILMS, replace(WIKI, pods=apart_from("films"))), (replace(FILMS, pods=apart_from("wiki")), WIKI)], ids=["its own", "of the other Pod"]
)
def test_no_task_leads_to_a_machine_that_an_anti_affinity_forbids(tmp_path, apps):
    planned = Planned(tmp_path, *HOME, NOTES, *apps)
    assert relocations(planned, "source") == {"wiki": "left"}
    assert relocations(planned, "target") == {"notes": "left"}


@pytest.mark.parametrize(("pattern", "has_tasks"), [("{{ .PVC.Namespace }}/{{ .PVC.Name }}", False), ("{{ .PVC.Name }}-{{ .PVName }}", True)])
def test_no_task_takes_a_directory_away_that_a_new_pvc_would_find_by_its_name(tmp_path, pattern, has_tasks):
    planned = Planned(tmp_path, *HOME[:-1], {**LOCAL_PATH, "parameters": {"pathPattern": pattern}}, FILMS, NOTES)
    assert bool(relocations(planned, "target")) == has_tasks


def test_no_task_leads_to_a_cordoned_machine(tmp_path):
    planned = Planned(tmp_path, replace(HOME[0], is_cordoned=True), *HOME[1:], FILMS, NOTES, WIKI)
    assert "server" not in relocations(planned, "source").values()


def test_volume_goes_where_its_pod_has_room(tmp_path):
    planned = Planned(tmp_path, *HOME, replace(FILMS, memory=6), NOTES, replace(WIKI, memory=3))
    assert relocations(planned, "source") == {"wiki": "left"}


def test_declined_return_leaves_the_data_on_the_first_machine(tmp_path):
    planned = Planned(tmp_path, *HOME, FILMS, NOTES, WIKI)
    decline(planned)
    assert (relocations(planned, "source"), relocations(planned, "target")) == ({"wiki": "server"}, {})
    assert planned.plan.phases[-1].name.endswith("end-of-k3s")
    assert {tuple(place.at_the_end) for place in places_of_data(planned.plan)} == {("right",)}


def test_plan_warns_if_data_goes_from_a_disk_to_a_card(tmp_path):
    planned = Planned(tmp_path, *HOME, FILMS, NOTES)

    def warnings():
        nodes = {**planned.plan.nodes, "right": replace(planned.plan.nodes["right"], board="rpi_5")}
        return [block.text for block in data_blocks(places_of_data(replace(planned.plan, nodes=nodes))) if getattr(block, "prefix", "") == "! "]

    assert warnings() == []
    decline(planned)
    assert warnings()[0].startswith("The data of films goes from a disk of server to the SD card of right")


@pytest.mark.parametrize(
    ("rows", "obstacle"),
    [
        ("node: right, {task: free, volumes: {app: wiki, to: server, cluster: k3s}}, app: wiki", "right has data of wiki"),
        ("{task: free, volumes: {app: wiki, to: left, cluster: k3s}}, node: left, app: notes, app: wiki", "left has data of notes and wiki"),
        ("{task: free, volumes: {app: wiki, to: attic, cluster: k3s}}", "K3s has no node attic"),
        (
            (
                "{task: free, volumes: {app: wiki, to: left, cluster: k3s}}, node: right, app: notes, "
                "{task: back, volumes: {app: notes, to: left, cluster: talos}}"
            ),
            "Talos has no node left",
        ),
    ],
)
def test_proof_follows_the_volumes(tmp_path, rows, obstacle):
    assert obstacle in Planned(tmp_path, *HOME, FILMS, NOTES, WIKI).rewrite(f"[{rows}]").proof().message


@pytest.mark.parametrize(
    ("row", "fault"),
    [
        ("{task: back, volumes: {app: note, to: left, cluster: k3s}}", "apps.yaml has no app with this name"),
        ("{task: back, volumes: {app: notes, to: left, cluster: talos}}, app: notes", "task/back begins before app/notes is committed"),
        ("{task: back, ask: 'Now?', volumes: {app: notes, to: left, cluster: k3s}}", "cannot have both ask and volumes"),
        ("{app: notes, volumes: {app: notes, to: left, cluster: k3s}}", "only a task can have this key"),
        ("{task: back, volumes: {app: notes, to: left}}", "cluster"),
    ],
)
def test_faulty_task_is_named(tmp_path, row, fault):
    with pytest.raises(PlanInvalid) as caught:
        Planned(tmp_path, *HOME, NOTES).rewrite(f"[{row}]")
    assert [text for text in caught.value.faults if fault in text], caught.value.faults
