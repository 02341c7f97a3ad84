"""Ceph, through the commands `rbd` and `ceph`. The settings say how they are run.

The exit status of `rbd` is an errno. 1 is ambiguous, and after 110 the outcome is unknown (facts/ceph#commands-that-hang,
facts/ceph#exit-codes-and-json).
"""

import errno
import json
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, cast

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Conflict, NoReply, SendRefused, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import Authorization, CommandResult, RunCommand, System
from portkey_migrate.core.text import PLAIN_NAME_RULE, is_plain
from portkey_migrate.systems.output import parsing

CONNECT = "5"  # seconds to reach a monitor; the default is 300
_TIMEOUT = 45.0  # a command can wait 30 s for the lock of a dead client
_BLOCKED_FOR = "604800"  # seconds until an entry of the blocklist expires: one week
_FORBIDDEN, _EXISTS = 13, 17  # exit statuses of `ceph` and `rbd`
_NO_REPLY = frozenset({110, 124, -9})  # no monitor or OSD answers, our own timeout, or killed: the command may have succeeded
NOBODY = "nobody"  # the name of an entry that is not needed
#: A reserved address (RFC 5737). Removing it from the blocklist changes nothing, but shows whether removal is allowed.
_UNUSED = "192.0.2.1:0/1"
#: IPv4:PORT/NONCE. An IPv6 address has brackets, which a shell would expand.
_ADDRESS = re.compile(r"[0-9.]+:[0-9]+/[0-9]+")


def capabilities(pools: Sequence[str], *, removes_entries: bool) -> dict[str, str]:
    """The capabilities that the Ceph client needs. `profile rbd` cannot remove entries from the blocklist (facts/ceph#blocklist)."""
    monitors = 'profile rbd, allow command "osd blocklist"' if removes_entries else "profile rbd"
    return {"mon": monitors, "osd": ", ".join(f"profile rbd pool={pool}" for pool in pools) or "profile rbd"}


class Ceph(System):
    """Snapshots of RBD images, and the blocklist of the OSDs."""

    def __init__(self, run: RunCommand, rbd: Sequence[str], ceph: Sequence[str]) -> None:
        self._run, self._rbd, self._ceph = run, tuple(rbd), tuple(ceph)

    def read(self, ref: Ref) -> Observation:
        if ref.kind == "Blocklist":
            if ref.name == NOBODY:
                return Observation(None)
            return Observation({"address": ref.name}, "listed", ref.name) if _address(ref.name) in self._listed() else Observation(None)
        image, _, snapshot = ref.name.partition("@")
        with self._json(["snap", "ls", _image_spec(ref.namespace, image)], f"snapshots of {image}", may_be_gone=True) as snapshots:
            id_ = next((str(found["id"]) for found in snapshots if found["name"] == snapshot), "")
        return Observation({"name": snapshot}, id_, id_) if id_ else Observation(None)

    def send(self, change: Change, observed: Observation, token: str) -> str:
        ran = self._run(self._argv(change), _TIMEOUT)
        if ran.code == 0:
            # The address identifies an entry, because no later client gets the same one. Ceph returns no id for a new snapshot.
            return change.ref.name if change.ref.kind == "Blocklist" else ""
        if ran.code == _EXISTS:
            raise Conflict(f"{change.ref} exists")
        if ran.code in _NO_REPLY:
            raise NoReply(f"{change.ref}: no reply within {_TIMEOUT:.0f} s")
        raise SendRefused(ran.code, "rbd" if change.ref.kind == "Snapshot" else "ceph", _error_line(ran))

    def watchers(self, pool: str, image: str) -> Sequence[str]:
        """The addresses of the clients that have an image open."""
        with self._json(["status", _image_spec(pool, image)], f"watchers of {image}") as status:
            return [_address(watcher["address"]) for watcher in status["watchers"]]

    def image_id(self, pool: str, image: str) -> str:
        with self._json(["info", _image_spec(pool, image)], f"image {image}") as info:
            return str(info["id"])

    def changed_bytes(self, pool: str, image: str, *, since: str) -> int:
        """An upper limit of what was written since a snapshot: an extent also counts if its bytes are equal (facts/ceph#measuring-changes)."""
        with self._json(["diff", "--from-snap", _checked(since), _image_spec(pool, image)], f"what was written to {image}") as extents:
            return sum(int(extent["length"]) for extent in extents)

    def may_unlist(self) -> Authorization:
        """Whether our client may remove entries from the blocklist."""
        ran = self._run([*self._ceph, "--connect-timeout", CONNECT, "osd", "blocklist", "rm", _UNUSED], _TIMEOUT)
        if ran.code not in (0, _FORBIDDEN):
            raise Unreachable(f"the permissions in Ceph cannot be read: {_error_line(ran)}", hint="migrate preflight")
        return {"allowed": ran.code == 0, "reason": _error_line(ran) if ran.code else ""}

    def manual_commands(self, change: Change) -> list[list[str]]:
        if change.ref.kind == "Blocklist":
            return [self._argv(change), [*self._ceph, "osd", "blocklist", "ls"]]
        return [self._argv(change), [*self._rbd, "snap", "ls", _image_spec(change.ref.namespace, change.ref.name.partition("@")[0])]]

    def _argv(self, change: Change) -> list[str]:
        if change.ref.kind == "Blocklist":
            address = _address(change.ref.name)
            action = ["rm", address] if change.after is None else ["add", address, _BLOCKED_FOR]
            return [*self._ceph, "--connect-timeout", CONNECT, "osd", "blocklist", *action]
        verb = "rm" if change.after is None else "create"
        image, _, snapshot = change.ref.name.partition("@")
        return [*self._rbd, "--client-mount-timeout", CONNECT, "snap", verb, f"{_image_spec(change.ref.namespace, image)}@{_checked(snapshot)}"]

    def _listed(self) -> set[str]:
        ran = self._run([*self._ceph, "--connect-timeout", CONNECT, "osd", "blocklist", "ls", "--format", "json"], _TIMEOUT)
        if ran.code:
            raise Unreachable(f"the blocklist cannot be read: {_error_line(ran)}", hint="migrate preflight")
        with parsing("the blocklist", "ceph", ran.stdout):
            entries, _end = json.JSONDecoder().raw_decode(ran.stdout.strip())
            return {str(entry["addr"]) for entry in entries}

    @contextmanager
    def _json(self, arguments: Sequence[str], what: str, *, may_be_gone: bool = False) -> Iterator[Any]:
        """The reply of `rbd`, for a block that parses it."""
        ran = self._run([*self._rbd, "--client-mount-timeout", CONNECT, *arguments, "--format", "json"], _TIMEOUT)
        if may_be_gone and ran.code == errno.ENOENT and "error opening image" in ran.stderr:  # a deleted image has no snapshots
            ran = CommandResult(0, "[]", "")
        if ran.code:  # checked first: a command that fails can also print an empty list
            raise Unreachable(f"{what} cannot be read: {_error_line(ran)}", hint="migrate preflight")
        with parsing(what, "rbd", ran.stdout):
            yield json.loads(ran.stdout)


def ceph_of(context: Context) -> Ceph:
    return cast("Ceph", context.system("ceph"))


# The settings can run both commands through ssh, which passes its arguments to a shell as one line (docs/decisions/0023). So each name from
# a cluster is checked before it is used in a command.


def _image_spec(pool: str, image: str) -> str:
    return f"{_checked(pool)}/{_checked(image)}"


def _checked(name: str) -> str:
    if not is_plain(name):
        raise Blocked(f"the name {name[:80]!a} cannot be used in a Ceph command", why=PLAIN_NAME_RULE)
    return name


def _address(address: str) -> str:
    if not _ADDRESS.fullmatch(address):
        raise Blocked(f"the address {address[:80]!a} of a Ceph client is not supported", why="only IPv4:PORT/NONCE is supported")
    return address


def _error_line(ran: CommandResult) -> str:
    """The line with the error. librbd writes log lines before and after it."""
    lines = [line.strip() for line in ran.stderr.splitlines() if line.strip()]
    return next((line for line in lines if line.startswith(("rbd:", "Error"))), lines[-1] if lines else f"exit {ran.code}")[:300]
