"""The commands `rbd` and `ceph`: arguments in; exit status, stdout and stderr out.

Each takes 0.3-0.6 s, as with `kubectl exec` into the toolbox. As measured, booleans in the JSON are strings, exit status 1 is ambiguous, and
`ceph osd blocklist ls` prints a document followed by `[]`.

Reproduces facts/ceph#exit-codes-and-json, facts/ceph#snapshots-and-rollbacks, facts/ceph#measuring-changes, facts/ceph#blocklist and
facts/simplifications#volumes.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from errno import EACCES, EEXIST, EINVAL, ENOENT, EPERM
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.commands.command_line import VALUE, Arguments, CommandError, Result, parse_command
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.storage.ceph import Image, Snapshot, ceph
from portkey_migrate.lab.storage.records import count, minus

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


_HOUR = 3600.0
_FORMAT = {"format": VALUE}
_OF_RBD = {"status": _FORMAT, "info": _FORMAT, "snap ls": _FORMAT, "diff": {**_FORMAT, "from-snap": VALUE}, "snap create": {}, "snap rm": {}}
_OF_CEPH = {"osd blocklist ls": _FORMAT, "osd blocklist add": {}, "osd blocklist rm": {}}
_ADDRESS = re.compile(r"\d+(\.\d+){3}(:\d+(/\d+)?)?")


def _parse(argv: Sequence[str]) -> tuple[str, Arguments]:
    commands, timeout = (_OF_RBD, "client-mount-timeout") if argv[0] == "rbd" else (_OF_CEPH, "connect-timeout")
    return parse_command(argv, commands, {timeout: VALUE}, {})


def _result(world: Simulation, code: int, stdout: str = "", stderr: str = "") -> Result:
    return {"code": code, "stdout": stdout, "stderr": stderr, "takes": world.latency("rbd")}


def _record_write(world: Simulation, verb: str, kind: str, name: str, *, changed: bool, status: int) -> None:
    """Records a write in the ledger. Ceph has no users, so the writer is the session whose command runs."""
    ledger = world.store.ledger
    ledger.append({
        "seq": len(ledger) + 1, "t": world.now, "cluster": "ceph", "actor": "rbd", "session": world.command_session, "token": "", "verb": verb,
        "kind": kind, "namespace": "", "name": name, "changed": changed, "status": status,
    })  # fmt: skip


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    """Whether a command changes something and so gets faults and crash points. Removing a blocklist entry that does not exist does not."""
    try:
        name, arguments = _parse(argv)
    except CommandError:
        return False
    is_listed = any(word in ceph(world).blocklist for word in arguments.words)
    return name in ("snap create", "snap rm", "osd blocklist add") or (name == "osd blocklist rm" and is_listed)


def _printed(arguments: Arguments, data: Any) -> str:
    """Without `--format json` it is a text for people, which the lab does not imitate."""
    return json.dumps(data, separators=(",", ":")) if arguments.get("format") == "json" else f"Result: {data}\n"


# ---- rbd ----


def rbd(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    try:
        name, arguments = _parse(argv)
    except CommandError as error:
        return _result(world, EPERM, "", f"rbd: {error}\n")
    if not arguments.words:
        return _result(world, EINVAL, "", "rbd: image name was not specified\n")
    path, _, snap = arguments.words[0].partition("@")
    pool, _, image_name = path.rpartition("/")
    image, since = ceph(world).image(pool, image_name), arguments.get("from-snap")
    if image is None or (since and _snapshot(image, since) is None):
        log_line = "7f1 -1 librbd::image::OpenRequest: failed to retrieve name: (2) No such file or directory\n"
        stdout = "[]" if name == "diff" else ""  # as if nothing was written
        return _result(world, ENOENT, stdout, f"{log_line}rbd: error opening image {path}: (2) No such file or directory\n")
    if name == "snap create":
        return _snap_create(world, image, snap)
    if name == "snap rm":
        return _snap_rm(world, image, snap)
    return _result(world, 0, _printed(arguments, _read(world, name, image, _snapshot(image, since))))


def _read(world: Simulation, command: str, image: Image, since: Snapshot | None) -> Any:
    match command:
        case "status":
            return {"watchers": [{"address": one.address, "client": one.number, "cookie": one.cookie} for one in ceph(world).watchers(world, image)]}
        case "info":
            return {"name": image.name, "id": image.id, "size": image.size}
        case "snap ls":
            return [{"id": one.id, "name": one.name, "size": image.size, "protected": "false"} for one in image.snapshots]
        case _:  # diff: the extents written since a snapshot, one of 4 KiB for each record
            written = count(minus(ceph(world).content(world, image), since.content if since is not None else ()))
            return [{"offset": 4096 * n, "length": 4096, "exists": "true"} for n in range(min(written, image.size // 4096))]


def _snapshot(image: Image, name: str) -> Snapshot | None:
    return next((one for one in image.snapshots if one.name == name), None)


def _snap_create(world: Simulation, image: Image, snap: str) -> Result:
    if not snap:
        return _result(world, EINVAL, "", "rbd: snapshot name was not specified\n")
    if _snapshot(image, snap) is not None:
        _record_write(world, "create", "Snapshot", f"{image.name}@{snap}", changed=False, status=EEXIST)
        return _result(world, EEXIST, "", "Creating snap: 10% complete...failed.\nrbd: failed to create snapshot: (17) File exists\n")
    ceph(world).snapshot(world, image, snap)
    _record_write(world, "create", "Snapshot", f"{image.name}@{snap}", changed=True, status=0)
    return _result(world, 0, "", "Creating snap: 100% complete...done.\n")


def _snap_rm(world: Simulation, image: Image, snap: str) -> Result:
    snapshot = _snapshot(image, snap)
    if snapshot is None:
        return _result(world, ENOENT, "", "Removing snap: 0% complete...failed.\nrbd: failed to remove snapshot: (2) No such file or directory\n")
    image.snapshots.remove(snapshot)
    _record_write(world, "delete", "Snapshot", f"{image.name}@{snap}", changed=True, status=0)
    return _result(world, 0, "", "Removing snap: 100% complete...done.\n")


# ---- ceph ----


def ceph_command(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    """`ceph osd blocklist ls|add|rm`."""
    try:
        name, arguments = _parse(argv)
    except CommandError as error:
        return _result(world, EINVAL, "", f"Error EINVAL: {error}\n")
    if name == "osd blocklist ls":
        entries = [{"addr": address, "until": timestamp(until)} for address, until in ceph(world).blocked_addresses(world.now).items()]
        return _result(world, 0, f"\n{_printed(arguments, entries)}" + ("[]" if entries else ""), f"listed {len(entries)} entries\n")
    address, *seconds = arguments.words or [""]
    if not _ADDRESS.fullmatch(address):
        return _result(world, EINVAL, "", "Error EINVAL: unable to parse address\n")
    return _block(world, address, float(seconds[0]) if seconds else _HOUR) if name == "osd blocklist add" else _unblock(world, address)


def _block(world: Simulation, address: str, seconds: float) -> Result:
    if "/" not in address:
        return _result(world, EACCES, "", "Error EACCES: access denied\n")  # without a nonce it blocks a whole address
    is_new = address not in ceph(world).blocked_addresses(world.now)
    ceph(world).block_client(world, address, world.now + seconds)
    _record_write(world, "create", "Blocklist", address, changed=is_new, status=0)
    return _result(world, 0, "", f"blocklisting {address} until {timestamp(world.now + seconds)}\n")


def _unblock(world: Simulation, address: str) -> Result:
    if not ceph(world).caps["blocklist-rm"]:
        return _result(world, EACCES, "", "Error EACCES: access denied\n")  # profile rbd may only add and list (facts/ceph#blocklist)
    removed = ceph(world).blocklist.pop(address, None) is not None
    if removed:
        _record_write(world, "delete", "Blocklist", address, changed=True, status=0)
    return _result(world, 0, "", f"un-blocklisting {address}\n" if removed else f"{address} isn't blocklisted\n")
