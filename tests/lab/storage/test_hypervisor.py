"""The Proxmox API: the reason phrase contains a rejection, the task contains a failure (facts/proxmox#errors)."""

import json
from typing import Any

import pytest

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.pve.server import Pve
from portkey_migrate.lab.verdict.fingerprint import normalized
from portkey_migrate.lab.world import Simulation


@pytest.fixture
def pve(world: Simulation) -> Pve:
    api: Pve = world.pve
    return api


def call(pve: Pve, method: str, path: str, body: str = "", token: str | None = None) -> Response:
    headers = {"Authorization": f"PVEAPIToken={pve.secret if token is None else token}"} if token != "" else {}
    return pve.handle(Request.of(method, f"/api2/json{path}", headers, body.encode()))


def data(reply: Response) -> Any:
    assert reply.status == 200, (reply.status, reply.reason, reply.body)
    return json.loads(reply.body)["data"]


def task_status(pve: Pve, upid: str) -> Any:
    return data(call(pve, "GET", f"/nodes/{upid.split(':')[1]}/tasks/{upid}/status"))


def snapshot_names(pve: Pve, vm: str = "gondor/qemu/104") -> list[str]:
    return [snapshot["name"] for snapshot in data(call(pve, "GET", f"/nodes/{vm}/snapshot"))]


def test_all_four_node_vms_are_listed_without_a_snapshot_by_migrate(pve: Pve) -> None:
    """metal0 has an old snapshot by somebody else. Proxmox also lists `current`, which is not a snapshot."""
    vms = data(call(pve, "GET", "/cluster/resources?type=vm"))
    assert {(vm["vmid"], vm["name"], vm["node"]) for vm in vms} == {
        (106, "metal0", "mirkwood"), (107, "metal1", "rohan"), (104, "metal2", "gondor"), (114, "metal3", "rivendell"),
    }  # fmt: skip
    assert snapshot_names(pve) == ["current"]
    assert snapshot_names(pve, "mirkwood/qemu/106") == ["before-fedora-39", "current"]


def test_snapshot_is_created_by_a_task_that_locks_the_vm(pve: Pve, world: Simulation) -> None:
    """The task takes 5 to 60 s."""
    upid = data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=pm-1a2b-3&description=before+a+move&vmstate=0"))
    assert len(upid.split(":")) == 9
    assert task_status(pve, upid)["status"] == "running"
    assert data(call(pve, "GET", "/nodes/gondor/qemu/104/status/current"))["lock"] == "snapshot"
    (entry, _) = data(call(pve, "GET", "/nodes/gondor/qemu/104/snapshot"))
    assert (entry["name"], entry["snapstate"]) == ("pm-1a2b-3", "prepare")
    world.run_until(world.now + 61)
    assert (task_status(pve, upid)["status"], task_status(pve, upid)["exitstatus"]) == ("stopped", "OK")
    assert snapshot_names(pve) == ["pm-1a2b-3", "current"]
    assert data(call(pve, "GET", "/nodes/gondor/qemu/104/snapshot"))[1]["parent"] == "pm-1a2b-3"


def test_failed_snapshot_is_reported_only_in_the_task(pve: Pve, world: Simulation) -> None:
    """All requests return 200 and a task ID. Only `exitstatus` shows that no snapshot was created."""
    first = data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=one"))
    locked = data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=two"))
    world.run_until(world.now + 61)
    duplicate = data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=one"))
    world.run_until(world.now + 1)
    statuses = [task_status(pve, upid)["exitstatus"] for upid in (first, locked, duplicate)]
    assert statuses == ["OK", "VM is locked (snapshot)", "snapshot name 'one' already used"]
    assert snapshot_names(pve) == ["one", "current"]


def test_deleting_a_snapshot_updates_the_parent_of_the_next_one(pve: Pve, world: Simulation) -> None:
    """Deleting a missing snapshot fails in the task."""
    for name in ("one", "two"):
        data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", f"snapname={name}"))
        world.run_until(world.now + 61)
    upid = data(call(pve, "DELETE", "/nodes/gondor/qemu/104/snapshot/one"))
    world.run_until(world.now + 61)
    missing = data(call(pve, "DELETE", "/nodes/gondor/qemu/104/snapshot/one"))
    world.run_until(world.now + 61)
    assert task_status(pve, upid)["exitstatus"] == "OK"
    assert "does not exist" in task_status(pve, missing)["exitstatus"]
    (two, _) = data(call(pve, "GET", "/nodes/gondor/qemu/104/snapshot"))
    assert (two["name"], two.get("parent")) == ("two", None)


def test_vm_is_rolled_back_by_a_task(pve: Pve, world: Simulation) -> None:
    """No recipe uses this call (facts/etcd#restored-members), but the contract of the adapter includes it."""
    data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=one"))
    world.run_until(world.now + 61)
    upid = data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot/one/rollback"))
    world.run_until(world.now + 61)
    assert task_status(pve, upid)["exitstatus"] == "OK"
    assert (pve.vms[104].parent, pve.vms[104].status) == ("one", "stopped")


@pytest.mark.parametrize(
    ("body", "param", "message"),
    [
        ("", "snapname", "property is missing and it is not optional"),
        ("snapname=one&vmstate=True", "vmstate", "type check ('boolean') failed - got 'True'"),
        ("snapname=1one", "snapname", "invalid format - invalid configuration ID '1one'\n"),
        (f"snapname={'a' * 41}", "snapname", "value may only be 40 characters long"),
        ("snapname=one&ram=1", "ram", "property is not defined in schema and the schema does not allow additional properties"),
    ],
)
def test_invalid_parameter_is_rejected_by_name(body: str, param: str, message: str, pve: Pve) -> None:
    """For the boolean, see proxmoxer#208."""
    reply = call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", body)
    assert (reply.status, reply.reason) == (400, "Parameter verification failed.")
    assert json.loads(reply.body)["errors"] == {param: message}


def test_reason_phrase_contains_the_rejection(pve: Pve) -> None:
    """A missing VM returns 500, a missing or wrong token 401, a missing permission 403 and an unknown path 501."""
    missing = call(pve, "GET", "/nodes/gondor/qemu/404/snapshot")
    assert (missing.status, missing.reason) == (500, "Configuration file 'nodes/gondor/qemu-server/404.conf' does not exist")
    assert (call(pve, "GET", "/version", token="").reason, call(pve, "GET", "/version", token="x").reason) == ("No ticket", "invalid token value!")
    assert call(pve, "GET", "/version", token="").body == b""
    assert call(pve, "GET", "/nowhere").status == 501
    pve.privileges.discard("VM.Snapshot")
    refused = call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=one")
    assert (refused.status, refused.reason) == (403, "Permission check failed (/vms/104, VM.Snapshot)")
    pve.privileges.discard("VM.Audit")
    assert data(call(pve, "GET", "/cluster/resources?type=vm")) == []


def test_ledger_and_fingerprint_contain_the_snapshot(pve: Pve, world: Simulation) -> None:
    """The fingerprint replaces the name that `migrate` chose with K."""
    world.store.ledger.clear()
    before = normalized(world)
    data(call(pve, "POST", "/nodes/gondor/qemu/104/snapshot", "snapname=pm-1a2b-3"))
    world.run_until(world.now + 61)
    (line,) = [entry for entry in world.store.ledger if entry["cluster"] == "proxmox"]
    assert (line["kind"], line["name"], line["changed"]) == ("Snapshot", "104/pm-1a2b-3", True)
    assert set(normalized(world)["proxmox/VM/104"]) - set(before["proxmox/VM/104"]) == {"snapshots[K].parent"}
