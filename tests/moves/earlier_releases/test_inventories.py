"""The inventory of an app has today's form as soon as it is loaded, and gets the recipe that fits its move."""

import json
from dataclasses import asdict, replace

import pytest

from portkey_migrate.core.items import Check, Undo
from portkey_migrate.core.model import App
from portkey_migrate.core.model.inventory import BY_QUOTA, NO_FENCE
from portkey_migrate.core.model.relays import BY_ROUTES
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, ROLLING
from portkey_migrate.core.model.ways import COPY, REBIND, REMOUNT
from portkey_migrate.machines.proxmox.usb import MapUsbDevice
from portkey_migrate.moves.kinds import APPS
from portkey_migrate.moves.methods import method_for
from tests.support.inventories import make_image, make_inventory

APP = App("wiki", "handover", ("wiki",), outage=60.0, soak=0.0, http={})
VOLUME = {"namespace": "wiki", "claim": "data", "volume": "pvc-1", "size": "1Gi", "storage_class": "fast"}
OF_THE_FIRST_BUILD = {
    "applications": ["wiki"],
    "members": [{"kind": "Deployment", "name": "wiki", "replicas": 1, "namespace": "wiki"}],
    "hosts": [],
    "secrets": [],
    "source_address": "192.0.2.31",
    "target_address": "192.0.2.32",
    "calls": [{"namespace": "mail", "name": "smtp", "ports": {"": 25}, "callers": ["Deployment wiki/wiki"]}],
}


def stored_and_loaded(inventory):
    return APPS.restore(json.loads(json.dumps(asdict(inventory))))


def test_inventory_of_today_is_loaded_as_it_was_stored():
    inventory = make_inventory("wiki", make_image("wiki", "csi-vol-1"))
    assert stored_and_loaded(inventory) == inventory


def test_move_without_relays_is_still_one_after_its_next_transition():
    inventory = APPS.restore(OF_THE_FIRST_BUILD)
    assert (inventory.traffic, inventory.target_namespaces) == (BY_ROUTES, ("wiki", "mail"))
    assert stored_and_loaded(inventory) == inventory


@pytest.mark.parametrize(
    ("storage", "volume", "way"),
    [("local-path", {}, COPY), ("ceph-rbd", {"image": "csi-vol-1"}, REBIND), ("nfs", {}, REMOUNT), ("local-path", {"way": ""}, COPY)],
)
def test_volume_gets_the_way_of_its_storage(storage, volume, way):
    inventory = APPS.restore({**OF_THE_FIRST_BUILD, "platforms": {"source": {"volumes": storage}}, "volumes": [VOLUME | volume]})
    assert inventory.volumes[0].way == way


@pytest.mark.parametrize(
    ("stored", "source", "target"),
    [({}, BY_QUOTA, BY_QUOTA), ({"installed": True}, NO_FENCE, NO_FENCE), ({"installed": True, "strategy": ALL_AT_ONCE}, BY_QUOTA, NO_FENCE)],
)
def test_namespace_fence_is_where_its_release_has_put_it(stored, source, target):
    assert APPS.restore(OF_THE_FIRST_BUILD | stored).fences == {"source": source, "target": target}


def test_only_a_move_without_relays_looks_for_node_ports_of_calls():
    forward, check = method_for("handover", ROLLING).forward, Check("only-nodes-reach-called-services")
    assert check in forward(APP, APPS.restore(OF_THE_FIRST_BUILD))["quiesced"]
    assert check not in forward(APP, make_inventory("wiki"))["quiesced"]


def test_usb_device_that_a_preparation_has_mapped_is_released():
    app = replace(APP, usb=("talos-1", "zigbee"))
    assert Undo(MapUsbDevice(*app.usb)) in method_for("handover", ROLLING).back(app, make_inventory("wiki"))["planned"]
