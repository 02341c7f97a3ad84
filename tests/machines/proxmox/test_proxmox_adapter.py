"""The Proxmox adapter against an HTTPS server."""

import subprocess
import sys
from http.server import BaseHTTPRequestHandler

import pytest

from portkey_migrate.core.errors import NoReply, SendRefused, UnknownName, Unreachable, Usage
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.lab.pve.vms import Snapshot
from portkey_migrate.systems.proxmox.api import Proxmox
from portkey_migrate.systems.proxmox.http_client import TIMEOUT
from tests.machines.proxmox.conftest import FINGERPRINT, Host, proxy_error
from tests.systems.api_servers import reset_connection

KEY = "pm-1a2b-7"
REF = Ref("proxmox", "Snapshot", "106", KEY)
CREATE = Change(REF, None, {"name": KEY}, {"description": "portkey-migrate", "vmstate": 0})
DELETE = Change(REF, {"name": KEY}, None)
MISSING = Ref("proxmox", "Snapshot", "999", KEY)


def finish_task(host: Host, adapter: Proxmox) -> str:
    """Wait until the newest task has ended, and return its exit status."""
    task = adapter.task("106", name=KEY)
    while task["status"] == "running":
        host.sleep(1.0)
        task = adapter.task("106", name=KEY)
    return str(task["exitstatus"])


def test_snapshot_is_created_read_listed_and_deleted(host: Host) -> None:
    adapter = host.client()
    assert adapter.read(REF) == Observation(None)
    adapter.send(CREATE, Observation(None), "7.1#1")
    assert finish_task(host, adapter) == "OK"
    seen = adapter.read(REF)
    assert CREATE.compare(seen) == "after"
    assert (seen.object or {})["description"] == "portkey-migrate"
    assert KEY in [snapshot["metadata"]["name"] for snapshot in adapter.list("Snapshot", "106")[0]]
    adapter.send(DELETE, seen, "8.1#1")
    assert finish_task(host, adapter) == "OK"
    assert DELETE.compare(adapter.read(REF)) == "after"


def test_current_state_is_not_listed_as_a_snapshot(host: Host) -> None:
    """Proxmox lists it under the name `current`."""
    assert "current" not in [snapshot["name"] for snapshot in host.client().list("Snapshot", "107")[0]]


def test_vms_are_listed_with_their_hosts(host: Host) -> None:
    """The host is not configured, because a VM can move."""
    adapter = host.client()
    assert adapter.vms()["106"]["node"] == "mirkwood"
    assert {vm["metadata"]["name"] for vm in adapter.list("VM")[0]} == {"104", "106", "107", "114"}
    assert adapter.version()["release"] == "9.1"


def test_exit_status_of_a_task_reports_its_failure(host: Host) -> None:
    """The request itself succeeds."""
    adapter = host.client()
    host.pve.vms[106].lock = "backup"
    adapter.send(CREATE, Observation(None), "7.1#1")
    assert finish_task(host, adapter) == "VM is locked (backup)"


def test_snapshots_of_a_locked_vm_are_unknown(host: Host) -> None:
    """Proxmox lists a new snapshot only after its task has ended."""
    adapter = host.client()
    adapter.send(CREATE, Observation(None), "7.1#1")
    with pytest.raises(Unreachable, match="locked"):
        host.client().read(REF)
    finish_task(host, adapter)
    assert host.client().read(REF).object is not None


def test_second_snapshot_of_the_same_name_fails_in_its_task(host: Host) -> None:
    """So a delayed duplicate creates nothing."""
    adapter = host.client()
    adapter.send(CREATE, Observation(None), "7.1#1")
    finish_task(host, adapter)
    adapter.send(CREATE, Observation(None), "7.1#2")
    assert "already used" in finish_task(host, adapter)
    assert [snapshot.name for snapshot in host.pve.vms[106].snapshots].count(KEY) == 1


def test_vm_is_rolled_back_to_its_snapshot(host: Host) -> None:
    """The VM stays off. Only the task shows the rollback, so another process repeats it. A boolean is sent as 0 or 1."""
    adapter, restore = host.client(), Change(Ref("proxmox", "Restore", "106", KEY), {"restored": False}, {"restored": True})
    adapter.send(CREATE, Observation(None), "7.1#1")
    finish_task(host, adapter)
    adapter.send(restore, adapter.read(restore.ref), "9.1#1")
    while adapter.task(106, name=f"{KEY}/rollback")["status"] == "running":
        host.sleep(1.0)
    assert [restore.compare(client.read(restore.ref)) for client in (adapter, host.client())] == ["after", "before"]
    rollbacks = [task.exitstatus for task in host.pve.tasks.values() if task.type == "qmrollback"]
    assert (rollbacks, host.pve.vms[106].status) == (["OK"], "stopped")
    assert next(request.body for request in host.mutating_requests() if request.path.endswith("/rollback")) == "start=0"


def test_each_step_token_is_sent_once(host: Host) -> None:
    adapter = host.client()
    adapter.send(CREATE, Observation(None), "7.1#1")
    with pytest.raises(RuntimeError, match=r"7\.1#1"):
        adapter.send(CREATE, Observation(None), "7.1#1")
    assert [request.headers["x-portkey-step"] for request in host.mutating_requests()] == ["7.1#1"]
    assert all("x-portkey-step" not in request.headers for request in host.requests if request.method == "GET")


@pytest.mark.parametrize("fault", [reset_connection, proxy_error(595, "No route to host"), proxy_error(500, "unexpected")])
@pytest.mark.parametrize("takes_effect", [False, True])
def test_request_without_a_clear_reply_may_have_taken_effect(host: Host, fault: object, takes_effect: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    """It is sent once. Only a later read shows the result."""
    adapter = host.client()
    adapter.read(REF)
    host.faults.append(("POST", takes_effect, fault))  # type: ignore[arg-type] # it is a Fault
    with pytest.raises(NoReply):
        adapter.send(CREATE, Observation(None), "7.1#1")
    assert len(host.mutating_requests()) == 1
    host.sleep(120.0)
    assert (host.client().read(REF).object is not None) is takes_effect


@pytest.mark.parametrize("fault", [reset_connection, proxy_error(596, "Broken pipe")])
def test_read_is_repeated_after_a_broken_connection(host: Host, fault: object) -> None:
    host.faults.append(("GET", False, fault))  # type: ignore[arg-type] # it is a Fault
    assert host.client().vms()["114"]["name"] == "metal3"


def test_read_fails_after_three_broken_connections(host: Host) -> None:
    host.faults += [("GET", False, reset_connection)] * 3
    with pytest.raises(Unreachable) as raised:
        host.client().vms()
    assert f"127.0.0.1:{host.port}" in raised.value.why


def test_read_is_not_repeated_for_a_command_that_must_not_wait(host: Host) -> None:
    host.faults.append(("GET", False, reset_connection))
    with pytest.raises(Unreachable):
        host.client(patient=False).vms()
    assert len(host.requests) == 1


def test_privileges_of_the_token_are_read_by_path(host: Host) -> None:
    """Those on one path include what is granted above it."""
    assert set(host.client().privileges()) == {"/vms", "/storage", "/sdn/zones", "/nodes", "/mapping/usb"}
    host.pve.privileges.discard("VM.Snapshot")
    granted = host.client().privileges("/vms/104")
    assert "VM.PowerMgmt" in granted["/vms/104"]
    assert "VM.Snapshot" not in granted["/vms/104"]


def test_missing_privilege_is_reported_as_a_refusal(host: Host) -> None:
    """Without any privilege, Proxmox returns empty lists."""
    adapter = host.client()
    host.pve.privileges.discard("VM.Snapshot")
    with pytest.raises(SendRefused, match=r"VM\.Snapshot"):
        adapter.send(CREATE, Observation(None), "7.1#1")
    host.pve.privileges.clear()
    assert adapter.list("VM")[0] == []
    assert adapter.read(REF) == Observation(None)


def test_wrong_token_is_rejected_and_not_shown(host: Host) -> None:
    with pytest.raises(Unreachable) as raised:
        host.client(token="migrate@pve!portkey=canary-wrong").vms()
    assert "canary" not in f"{raised.value.what} {raised.value.why}"
    with pytest.raises(Usage) as malformed:
        host.client(token="canary-alone")
    assert "canary" not in f"{malformed.value.what} {malformed.value.why}"


def test_missing_vm_has_no_snapshots(host: Host) -> None:
    """Proxmox returns status 500 for it."""
    adapter = host.client()
    assert adapter.read(MISSING) == Observation(None)
    assert adapter.list("Snapshot", "999") == ([], "")
    with pytest.raises(SendRefused):
        adapter.send(Change(MISSING, None, {"name": KEY}), Observation(None), "7.1#1")


def test_vm_that_has_moved_is_not_reported_without_snapshots(host: Host) -> None:
    """Its old host reports that the VM does not exist."""
    adapter = host.client()
    vms = adapter.vms()
    host.pve.vms[106].node = "rohan"
    host.pve.vms[106].snapshots.append(Snapshot(KEY, "", int(host.world.now), "", vmstate=False))
    assert adapter.read(REF).object is not None
    adapter._listed = lambda: [{"vmid": int(vm), **known} for vm, known in vms.items()]  # an outdated list of VMs
    with pytest.raises(Unreachable, match="no longer on mirkwood"):
        adapter.read(REF)


def test_certificate_must_match_the_pinned_fingerprint(host: Host) -> None:
    """The error contains the fingerprint of the server's certificate."""
    adapter = host.client(fingerprint="AB:" * 31 + "AB")
    with pytest.raises(Unreachable) as raised:
        adapter.vms()
    assert FINGERPRINT in raised.value.why
    assert host.requests == []


def test_without_a_fingerprint_the_certificate_must_be_trusted(host: Host) -> None:
    with pytest.raises(Unreachable, match="not trusted"):
        host.client(fingerprint="").vms()
    assert host.requests == []


@pytest.mark.parametrize("fingerprint", ["AB:" * 19 + "AB", "ab" * 16, "no fingerprint"])
def test_fingerprint_must_be_sha_256(host: Host, fingerprint: str) -> None:
    """SHA-1 and MD5 can be forged. The error shows how to get the right fingerprint."""
    with pytest.raises(Usage, match="should be a SHA-256 fingerprint") as raised:
        host.client(fingerprint=fingerprint)
    assert f"openssl s_client -connect 127.0.0.1:{host.port} </dev/null | openssl x509 -noout -fingerprint -sha256" in raised.value.why


def test_redirect_is_not_followed(host: Host) -> None:
    """It could send the token to another server."""

    def redirect(handler: BaseHTTPRequestHandler) -> None:
        handler.send_response(307)
        handler.send_header("Location", f"https://127.0.0.1:{host.port}/elsewhere")
        handler.send_header("Content-Length", "0")
        handler.end_headers()

    host.faults = [("GET", False, redirect)] * 3
    with pytest.raises(Unreachable, match="does not answer"):
        host.client().vms()
    assert [request.path for request in host.requests if "elsewhere" in request.path] == []


def test_timeout_is_longer_than_those_of_proxmox() -> None:
    """Proxmox waits 10 s for a lock and 30 s for another host."""
    assert TIMEOUT >= 60


def test_manual_commands_use_qm(host: Host) -> None:
    """The second command lists the snapshots."""
    assert host.client().manual_commands(CREATE) == [["qm", "snapshot", "106", KEY], ["qm", "listsnapshot", "106"]]
    assert host.client().manual_commands(DELETE)[0] == ["qm", "delsnapshot", "106", KEY]


def test_unknown_kinds_and_changes_are_errors(host: Host) -> None:
    adapter = host.client()
    with pytest.raises(UnknownName):
        adapter.list("Pod")
    with pytest.raises(UnknownName):
        adapter.send(Change(REF, {"name": KEY}, {"name": "other"}), Observation(None), "7.1#1")
    assert adapter.task("106", name="nothing") == {}


def test_address_without_tls_is_rejected(host: Host) -> None:
    """The token would be sent unencrypted."""
    with pytest.raises(Usage):
        Proxmox("http://192.168.0.2:8006", host.pve.secret, host, host)
    assert Proxmox("192.168.0.2", host.pve.secret, host, host).http.port == 8006


def test_watch_waits_for_a_second(host: Host) -> None:
    """Proxmox has no API for watches."""
    started = host.world.now
    host.client().watch("Snapshot", "106", "", 30.0)
    assert host.world.now - started == 1.0


@pytest.mark.world("subprocess")
def test_import_keeps_tls_warnings_enabled() -> None:
    """Proxmoxer disables them for the whole process. A Kubernetes API without a CA must still cause one."""
    code = "import warnings, portkey_migrate.systems.proxmox, urllib3; warnings.warn('x', urllib3.exceptions.InsecureRequestWarning)"
    result = subprocess.run([sys.executable, "-W", "error", "-c", code], capture_output=True, text=True, check=False)
    assert "InsecureRequestWarning" in result.stderr


# ---- later snapshots ----

DISK = {"scsi0": "local-lvm:vm-106-disk-0,size=32G", "ide2": "hidden:iso/debian.iso,media=cdrom"}


def in_the_way(host, ours=DISK, later=DISK):
    """Three of the snapshots are of the same second, and Proxmox lists them in any order."""
    host.pve.vms[106].snapshots = [
        Snapshot(name, "", time, parent, vmstate=False, config=config)
        for name, time, parent, config in (("old", 5, "", ours), (KEY, 5, "old", ours), ("last", 9, "next", later), ("next", 5, KEY, later))
    ]
    return host.client().snapshots_in_the_way(106, KEY)


@pytest.mark.parametrize(
    ("storage", "refuses"),
    [
        *(({"type": type_}, True) for type_ in ("zfspool", "zfs", "lvm", "of-a-plugin")),
        *(({"type": type_}, False) for type_ in ("lvmthin", "rbd", "dir")),
        ({"type": "dir", "snapshot-as-volume-chain": 1}, True),
        ({"type": "nfs", "snapshot-as-volume-chain": 0}, False),
    ],
)
def test_storage_decides_whether_later_snapshots_prevent_a_restore(host, monkeypatch, storage, refuses):
    monkeypatch.setattr(type(host.pve), "_storage_list", lambda *_: [{"storage": "local-lvm", **storage}])
    assert in_the_way(host) == (["last", "next"] if refuses else [])
    assert host.client().snapshots_in_the_way(106, "last") == []


def test_storage_that_the_token_cannot_see_counts_as_zfs(host):
    assert in_the_way(host) == []
    host.pve.privileges -= {"Datastore.Audit", "Datastore.AllocateSpace"}
    assert in_the_way(host) == ["last", "next"]


@pytest.mark.parametrize("key", ["virtio1", "efidisk0", "tpmstate0"])
def test_only_a_disk_that_both_snapshots_cover_prevents_a_restore(host, key):
    both = {**DISK, key: "tank:vm-106-disk-1"}
    assert in_the_way(host, both, both) == ["last", "next"]
    assert in_the_way(host, both, {**DISK, "unused0": both[key]}) == []
    assert in_the_way(host, DISK, both) == []
