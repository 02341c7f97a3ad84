"""The commands `rbd` and `ceph`: arguments in; exit status, stdout and stderr out.

Each takes 0.3-0.6 s, as with `kubectl exec` into the toolbox. As measured, booleans in the JSON are strings, exit status 1 is ambiguous, and
`ceph osd blocklist ls` prints a document followed by `[]`.

Reproduces facts/ceph#exit-codes-and-json, facts/ceph#measuring-changes, facts/ceph#blocklist and facts/simplifications#volumes.
"""

import json
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from typing import Any

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands.command_line import FLAG, VALUE, Arguments, UsageError, parse
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.storage.ceph import Image, Snapshot
from portkey_migrate.lab.storage.records import count, minus
from portkey_migrate.lab.world import Simulation

EPERM, ENOENT, EACCES, EEXIST, EINVAL = 1, 2, 13, 17, 22
_HOUR = 3600.0
_OPTIONS = {
    **dict.fromkeys(("client-mount-timeout", "rados-osd-op-timeout", "rados-mon-op-timeout", "connect-timeout"), VALUE),
    **dict.fromkeys(("format", "from-snap", "pool", "id", "name", "keyring", "conf", "cluster", "mon-host"), VALUE),
    **dict.fromkeys(("no-progress", "whole-object", "all", "pretty-format"), FLAG),
}
_SHORT = {"p": "pool", "n": "name", "c": "conf", "m": "mon-host", "f": "format"}


def _result(world: Simulation, code: int, stdout: str = "", stderr: str = "") -> Result:
    return {"code": code, "stdout": stdout, "stderr": stderr, "takes": world.latency("rbd")}


def _record_write(world: Simulation, verb: str, kind: str, name: str, *, changed: bool, status: int) -> None:
    """Records a write in the ledger. Ceph has no users, so the writer is the session whose command runs."""
    world.store.record("ceph", kind, "", name, Writer("rbd", world.command_session, verb=verb), status, changed=changed)


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    """Whether a command changes something and so gets faults and crash points. Removing a blocklist entry that does not exist does not."""
    try:
        words = parse(argv[1:], _OPTIONS, _SHORT).words
    except UsageError:
        return False
    if argv[0] == "rbd":
        return " ".join(words[:2]) in ("snap create", "snap rm")
    listed = any(word in world.ceph.blocklist for word in words[3:4])
    return words[:3] == ["osd", "blocklist", "add"] or (words[:3] == ["osd", "blocklist", "rm"] and listed)


# ---- rbd ----


def rbd(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    try:
        options = parse(argv[1:], _OPTIONS, _SHORT)
    except UsageError as error:
        return _result(world, EPERM, "", f"rbd: {error}\n")
    words = options.words
    pair = " ".join(words[:2])
    command, rest = (_COMMANDS[pair], words[2:]) if pair in _COMMANDS else (_COMMANDS.get(words[0]) if words else None, words[1:])
    if command is None:
        return _result(world, EPERM, "", f"rbd: error parsing command '{' '.join(words)}'; rbd help lists the commands\n")
    if not rest:
        return _result(world, EINVAL, "", "rbd: image name was not specified\n")
    if options.get("format") and command in (_snap_create, _snap_rm):
        return _result(world, EPERM, "", "rbd: unrecognised option '--format'\n")
    image, snap = _find_image(world, rest[0], options)
    result = None if image is None else command(world, image, snap, options)
    return result or _missing(world, rest[0], "[]" if command is _diff else "")


def _find_image(world: Simulation, spec: str, options: Arguments) -> tuple[Image | None, str]:
    """POOL/IMAGE[@SNAP] → the image and the snapshot's name."""
    path, _, snap = spec.partition("@")
    pool, slash, name = path.rpartition("/")
    return world.ceph.images.get((pool if slash else options.get("pool", "rbd"), name)), snap


def _missing(world: Simulation, name: str, stdout: str) -> Result:
    time = datetime.fromtimestamp(world.now, UTC).isoformat()
    log_line = f"{time} 7f1 -1 librbd::image::OpenRequest: failed to retrieve name: (2) No such file or directory\n"
    return _result(world, ENOENT, stdout, f"{log_line}rbd: error opening image {name}: (2) No such file or directory\n")


def _format_time(t: float) -> str:
    return datetime.fromtimestamp(t, UTC).strftime("%a %b %e %H:%M:%S %Y")


def _output(world: Simulation, options: Arguments, data: Any, text: str) -> Result:
    return _result(world, 0, json.dumps(data, separators=(",", ":")) if options.get("format") == "json" else text)


def _status(world: Simulation, image: Image, snap: str, options: Arguments) -> Result:
    watchers = [{"address": one.address, "client": one.number, "cookie": one.cookie} for one in world.ceph.watchers(world, image)]
    lines = [f"\twatcher={one['address']} client.{one['client']} cookie={one['cookie']}" for one in watchers]
    return _output(world, options, {"watchers": watchers}, "Watchers:\n" + "\n".join(lines) + "\n" if lines else "Watchers: none\n")


def _info(world: Simulation, image: Image, snap: str, options: Arguments) -> Result | None:
    """Prints only the fields that identify an image."""
    if snap and not _snapshot(image, snap):
        return None
    data = {"name": image.name, "id": image.id, "size": image.size}
    return _output(world, options, data, f"rbd image '{image.name}':\n\tsize {image.size} B\n\tid: {image.id}\n")


def _snapshot(image: Image, name: str) -> Snapshot | None:
    return next((one for one in image.snapshots if one.name == name), None)


def _snap_ls(world: Simulation, image: Image, snap: str, options: Arguments) -> Result:
    snapshots = [
        {"id": one.id, "name": one.name, "size": image.size, "protected": "false", "timestamp": _format_time(one.t)} for one in image.snapshots
    ]
    head = "SNAPID  NAME  SIZE  PROTECTED  TIMESTAMP\n" if snapshots else ""
    return _output(world, options, snapshots, head + "".join(f"{one['id']}  {one['name']}  {one['size']}  {one['timestamp']}\n" for one in snapshots))


def _snap_create(world: Simulation, image: Image, snap: str, options: Arguments) -> Result:
    if not snap:
        return _result(world, EINVAL, "", "rbd: snapshot name was not specified\n")
    if _snapshot(image, snap) is not None:
        _record_write(world, "create", "Snapshot", f"{image.name}@{snap}", changed=False, status=EEXIST)
        return _result(world, EEXIST, "", "Creating snap: 10% complete...failed.\nrbd: failed to create snapshot: (17) File exists\n")
    world.ceph.snapshot(world, image, snap)
    _record_write(world, "create", "Snapshot", f"{image.name}@{snap}", changed=True, status=0)
    return _result(world, 0, "", "Creating snap: 100% complete...done.\n")


def _snap_rm(world: Simulation, image: Image, snap: str, options: Arguments) -> Result:
    snapshot = _snapshot(image, snap)
    if snapshot is None:
        return _result(world, ENOENT, "", "Removing snap: 0% complete...failed.\nrbd: failed to remove snapshot: (2) No such file or directory\n")
    image.snapshots.remove(snapshot)
    _record_write(world, "delete", "Snapshot", f"{image.name}@{snap}", changed=True, status=0)
    return _result(world, 0, "", "Removing snap: 100% complete...done.\n")


def _diff(world: Simulation, image: Image, snap: str, options: Arguments) -> Result | None:
    """The extents written since a snapshot: one of 4 KiB for each record. A failing command prints `[]` too."""
    since = options.get("from-snap")
    snapshot = _snapshot(image, since)
    if since and snapshot is None:
        return None
    written = count(minus(world.ceph.content(world, image), snapshot.content if snapshot is not None else ()))
    extents = [{"offset": 4096 * n, "length": 4096, "exists": "true"} for n in range(min(written, image.size // 4096))]
    return _output(world, options, extents, "".join(f"{one['offset']}  {one['length']}  data\n" for one in extents))


#: A command returns None if it cannot open the snapshot.
_COMMANDS: dict[str, Callable[[Simulation, Image, str, Arguments], Result | None]] = {
    "status": _status,
    "info": _info,
    "snap ls": _snap_ls,
    "snap create": _snap_create,
    "snap rm": _snap_rm,
    "diff": _diff,
}

# ---- ceph ----


def ceph_command(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    """`ceph osd blocklist ls|add|rm`."""
    try:
        options = parse(argv[1:], _OPTIONS, _SHORT)
    except UsageError as error:
        return _result(world, EINVAL, "", f"{error}\n")
    words = options.words
    if words[:2] == ["osd", "blocklist"] and len(words) > 2:  # noqa: PLR2004 (osd blocklist VERB)
        return _blocklist(world, words[2], words[3:], options)
    return _result(world, EINVAL, "", f"no valid command found; invalid command: {' '.join(words)}\nError EINVAL: invalid command\n")


def _blocklist(world: Simulation, verb: str, rest: list[str], options: Arguments) -> Result:  # noqa: PLR0911 (one answer each)
    cluster = world.ceph
    if verb == "ls":
        entries = [
            {"addr": address, "until": datetime.fromtimestamp(until, UTC).isoformat()}
            for address, until in cluster.blocked_addresses(world.now).items()
        ]
        if options.get("format") == "json":
            return _result(world, 0, f"\n{json.dumps(entries)}" + ("[]" if entries else ""), f"listed {len(entries)} entries\n")
        return _result(world, 0, "".join(f"{one['addr']} {one['until']}\n" for one in entries), f"listed {len(entries)} entries\n")
    if not rest or not _is_address(rest[0]):
        return _result(world, EINVAL, "", "Error EINVAL: unable to parse address\n")
    address = rest[0]
    if verb == "add":
        if "/" not in address:
            return _result(world, EACCES, "", "Error EACCES: access denied\n")  # without a nonce it blocks a whole address
        new = address not in cluster.blocked_addresses(world.now)
        cluster.block_client(world, address, world.now + (float(rest[1]) if len(rest) > 1 else _HOUR))
        _record_write(world, "create", "Blocklist", address, changed=new, status=0)
        return _result(world, 0, "", f"blocklisting {address} until {datetime.fromtimestamp(cluster.blocklist[address], UTC).isoformat()}\n")
    if verb == "rm":
        if not cluster.caps["blocklist-rm"]:
            return _result(world, EACCES, "", "Error EACCES: access denied\n")  # profile rbd may only add and list (facts/ceph#blocklist)
        removed = cluster.blocklist.pop(address, None) is not None
        if removed:
            _record_write(world, "delete", "Blocklist", address, changed=True, status=0)
        return _result(world, 0, "", f"un-blocklisting {address}\n" if removed else f"{address} isn't blocklisted\n")
    return _result(world, EINVAL, "", f"invalid command: osd blocklist {verb}\nError EINVAL: invalid command\n")


def _is_address(text: str) -> bool:
    host, _, rest = text.partition(":")
    port, slash, nonce = rest.partition("/")
    numbers = host.split(".")
    return len(numbers) == 4 and all(one.isdigit() for one in numbers) and (not rest or port.isdigit()) and (not slash or nonce.isdigit())  # noqa: PLR2004 (an IPv4 address has four parts)
