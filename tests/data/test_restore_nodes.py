"""On which Talos node an all-at-once migration restores a volume."""

from copy import deepcopy
from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model.results import ok
from portkey_migrate.core.sizes import GIB
from portkey_migrate.data.exports.restore_nodes import place_of_restore
from portkey_migrate.machines.talos.disks import room_on_smaller_disk
from tests.moves.order.homes import HOSTNAME, App, Machine, Planned
from tests.support.fake_cluster import FakeCluster
from tests.support.homes import context_of
from tests.support.manifests import claim, manifest, workload

MACHINES = (Machine("server", is_server=True), Machine("left"), Machine("right"))
NOTES = App("notes", data_on="left")
TAINT = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}


def only_on(node):
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}]}}


def mounting(*claims):
    return [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]


class Evening:
    """The app notes, when all nodes run Talos."""

    def __init__(self, folder, *parts, **of_plan):
        planned = Planned(folder, *MACHINES, *parts, all_at_once=True)
        self.talos = FakeCluster(deepcopy(machine.manifests()[0]) for machine in MACHINES)
        self.context = context_of(planned.home, replace(planned.plan, **of_plan), "notes", target=self.talos)

    def node(self, name):
        return self.talos.objects["Node", "", name]

    def place(self, claim="data"):
        self.context.refresh()
        return place_of_restore(self.context, "notes", claim)

    def node_of(self, claim="data"):
        """None: the scheduler chooses."""
        affinity = self.place(claim).get("affinity")
        terms = affinity["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"] if affinity else ()
        return next((term["matchFields"][0]["values"][0] for term in terms), None)


def test_local_volume_is_restored_on_its_node(tmp_path):
    assert Evening(tmp_path, NOTES).node_of() == "left"


def test_volume_that_names_no_node_is_restored_where_its_pod_has_run(tmp_path):
    objects = NOTES.manifests()
    spec = next(found for found in objects if found["kind"] == "PersistentVolume")["spec"]
    spec["hostPath"] = spec.pop("local")
    del spec["nodeAffinity"]
    assert Evening(tmp_path, *objects).node_of() == "left"


def test_directory_is_restored_on_the_node_that_the_pod_names(tmp_path):
    pods = {"nodeName": "right", "volumes": [{"name": "files", "hostPath": {"path": "/srv"}}]}
    assert Evening(tmp_path, App("notes", pods=pods)).node_of("notes-srv") == "right"


def test_volumes_of_one_app_go_to_two_nodes(tmp_path):
    index = workload("Deployment/notes/notes-index", pods={"volumes": mounting("index")})
    evening = Evening(tmp_path, NOTES, index, *claim("notes", "index", local={"path": "/index"}, nodeAffinity=only_on("right")))
    assert (evening.node_of("data"), evening.node_of("index")) == ("left", "right")


def test_volume_of_no_node_follows_the_local_volume_of_its_pod(tmp_path):
    """Otherwise its restore, which may come first, would create both on any node."""
    objects = NOTES.manifests()
    objects[0]["spec"]["template"]["spec"]["volumes"] += mounting("archive")
    on_longhorn = claim("notes", "archive", csi={"driver": "driver.longhorn.io", "volumeHandle": "archive"})
    assert Evening(tmp_path, *objects, *on_longhorn).node_of("archive") == "left"


@pytest.mark.parametrize("pods", [{}, {"nodeSelector": {HOSTNAME: "left"}}])
def test_node_names_sends_the_volume_to_another_node(tmp_path, pods):
    assert Evening(tmp_path, replace(NOTES, pods=pods), node_names={"left": "right"}).node_of() == "right"


def test_volume_stays_with_a_device_in_spite_of_node_names(tmp_path):
    objects = NOTES.manifests()
    objects[0]["spec"]["template"]["spec"]["volumes"].append({"name": "stick", "hostPath": {"path": "/dev/ttyUSB0"}})
    assert Evening(tmp_path, *objects, node_names={"left": "right"}).node_of() == "left"


def test_scheduler_chooses_if_the_node_has_a_taint_that_the_app_does_not_tolerate(tmp_path):
    evening = Evening(tmp_path, NOTES)
    evening.node("left")["spec"]["taints"] = [TAINT]
    assert evening.node_of() is None


def test_restore_tolerates_the_taint_of_its_node_and_no_failure_of_it(tmp_path):
    evening = Evening(tmp_path, replace(NOTES, pods={"tolerations": [{"operator": "Exists"}]}))
    evening.node("left")["spec"]["taints"] = [TAINT]
    assert (evening.node_of(), evening.place()["tolerations"]) == ("left", [{"key": TAINT["key"], "operator": "Exists"}])


def test_scheduler_chooses_if_the_plan_does_not_convert_the_node(tmp_path):
    evening = Evening(tmp_path, NOTES, nodes={}, phases=())
    del evening.talos.objects["Node", "", "left"]
    assert evening.node_of() is None


def test_restore_waits_for_a_node_that_is_not_ready(tmp_path):
    evening = Evening(tmp_path, NOTES)
    evening.node("left")["status"]["conditions"] = []
    with pytest.raises(Blocked, match="belongs on node left, which is not Ready"):
        evening.place()


def test_repeated_restore_keeps_the_node_that_its_pvc_has_got(tmp_path):
    evening = Evening(tmp_path, NOTES)
    evening.talos.put(*claim("notes", "data", local={"path": "/var/mnt/data"}, nodeAffinity=only_on("right")))
    assert evening.node_of() is None
    evening.talos.put(manifest("PersistentVolumeClaim/notes/data", annotations={"volume.kubernetes.io/selected-node": "right"}))
    assert evening.node_of() is None


@pytest.mark.parametrize(("least", "most", "expected"), [(0, 10, "passes"), (10, 100, "can be accepted"), (100, 100, "is refused")])
def test_disk_that_is_named_in_the_downtime_has_to_hold_the_volumes_of_its_node(tmp_path, least, most, expected):
    context = Evening(tmp_path, NOTES).context
    found = {"content": 200 * GIB, "least_content": {"left": least * GIB}, "most_content": {"left": most * GIB}}
    migration = SimpleNamespace(result_of_row=lambda *_: ok(**found))
    result = room_on_smaller_disk(replace(context, migration=migration, node=context.plan.nodes["left"]), 64 * GIB)
    assert expected == ("passes" if result.passes else "can be accepted" if "node/left:disk-space" in str(result.fixes) else "is refused")
