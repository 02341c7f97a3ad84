"""`ssh` joins its arguments to one line for a remote shell. A name from a cluster must not become a command there."""

import json
import os
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.text import is_plain, shell_line
from portkey_migrate.systems.ceph import Ceph
from portkey_migrate.systems.local.real import RealRun

#: Behaves like ssh and sshd: options, a host, and the rest as one line for a shell.
SSH = """#!/bin/sh
while case "$1" in -*) true;; *) false;; esac; do shift 2; done
shift
exec sh -c "$*"
"""
#: Records its arguments, and prints the output that the caller expects.
RBD = """#!/bin/sh
for word in "$@"; do printf '%s\\0' "$word"; done >> "$TYPED"
printf '\\n' >> "$TYPED"
case " $* " in *" status "*|*" info "*) echo '{"id": "1a", "watchers": []}';; *) echo '[]';; esac
"""
WRAPPERS = {
    "no shell": (),
    "ssh": ("ssh", "shire"),
    "ssh with options": ("ssh", "-p", "22", "-i", "key", "shire"),
    "a wrapper by its path": ("/usr/bin/env", "ssh", "shire"),
    "a wrapper before ssh": ("env", "LANG=C", "ssh", "shire"),
    "ssh behind ssh": ("ssh", "jump", "ssh", "shire"),
}
HOSTILE = [
    "x;touch OWNED;#", "$(touch OWNED)", "`touch OWNED`", "x\ntouch OWNED\n", "x|touch OWNED", "x&touch OWNED&", "x>OWNED", "';touch OWNED;'",
    '";touch OWNED;"', "x\\", "*", "~", "$HOME", "{a,b}", "x y", "x#y", "x!y", "--id=admin", "-x", "", "x\n", "ñ", "\u202ex", "\x1b[2Jx", "x\0",
]  # fmt: skip
POOL, IMAGE, SNAPSHOT, ADDRESS = "ceph-blockpool", "csi-vol-0b1c_2.3", "pm-1a2b-3-t0", "192.168.0.11:0/4711"


@pytest.fixture
def received_arguments(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[], list[list[str]]]:
    """Put `ssh`, `rbd` and `ceph` on the PATH. Return a function that reads the arguments of the last two."""
    for name, text in (("ssh", SSH), ("rbd", RBD), ("ceph", RBD)):
        file = tmp_path / "bin" / name
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)
        file.chmod(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    monkeypatch.setenv("TYPED", str(tmp_path / "typed"))

    def read_arguments() -> list[list[str]]:
        file = tmp_path / "typed"
        return [line.split("\0")[:-1] for line in file.read_text().split("\n")[:-1]] if file.exists() else []

    return read_arguments


def ceph_with(wrapper: tuple[str, ...]) -> Ceph:
    return Ceph(RealRun(), (*wrapper, "rbd"), (*wrapper, "ceph"))


def snapshot(pool: str = POOL, image: str = IMAGE, name: str = SNAPSHOT) -> Change:
    return Change(Ref("ceph", "Snapshot", pool, f"{image}@{name}"), None, {"name": name})


def blocklist_entry(address: str = ADDRESS) -> Change:
    return Change(Ref("ceph", "Blocklist", "", address), None, {"address": address})


#: Each use of a name in a command.
USES: dict[str, Callable[[Ceph, str], Any]] = {
    "list snapshots: pool": lambda ceph, name: ceph.read(snapshot(pool=name).ref),
    "list snapshots: image": lambda ceph, name: ceph.read(snapshot(image=name).ref),
    "create snapshot: pool": lambda ceph, name: ceph.send(snapshot(pool=name), Observation(None), "1"),
    "create snapshot: image": lambda ceph, name: ceph.send(snapshot(image=name), Observation(None), "1"),
    "create snapshot: snapshot": lambda ceph, name: ceph.send(snapshot(name=name), Observation(None), "1"),
    "delete snapshot: snapshot": lambda ceph, name: ceph.send(snapshot(name=name).inverse, Observation({}), "1"),
    "list watchers: image": lambda ceph, name: ceph.watchers(POOL, name),
    "show image: pool": lambda ceph, name: ceph.image_id(name, IMAGE),
    "list changes: image": lambda ceph, name: ceph.changed_bytes(POOL, name, since=SNAPSHOT),
    "list changes: snapshot": lambda ceph, name: ceph.changed_bytes(POOL, IMAGE, since=name),
    "manual command: image": lambda ceph, name: ceph.manual_commands(snapshot(image=name)),
    "read blocklist: address": lambda ceph, name: ceph.read(blocklist_entry(name).ref),
    "add to blocklist: address": lambda ceph, name: ceph.send(blocklist_entry(name), Observation(None), "1"),
    "remove from blocklist: address": lambda ceph, name: ceph.send(blocklist_entry(name).inverse, Observation({}), "1"),
    "manual command: address": lambda ceph, name: ceph.manual_commands(blocklist_entry(name).inverse),
}


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("use", USES)
def test_name_with_shell_syntax_is_rejected_before_any_command(use: str, received_arguments: Callable[[], list[list[str]]], tmp_path: Path) -> None:
    """The error shows control characters as escapes."""
    for name in HOSTILE:
        with pytest.raises(Blocked) as caught:
            USES[use](ceph_with(WRAPPERS["ssh"]), name)
        assert ascii(name) in caught.value.what
        assert caught.value.what.isprintable()
    assert received_arguments() == []
    assert sorted(file.name for file in tmp_path.iterdir()) == ["bin"]


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_arguments_arrive_unchanged_through_each_wrapper(wrapper: str, received_arguments: Callable[[], list[list[str]]]) -> None:
    """Some wrappers have options of ssh or two shells."""
    ceph = ceph_with(WRAPPERS[wrapper])
    ceph.read(snapshot().ref)
    ceph.send(snapshot(), Observation(None), "1")
    ceph.watchers(POOL, IMAGE)
    ceph.changed_bytes(POOL, IMAGE, since=SNAPSHOT)
    ceph.send(blocklist_entry(), Observation(None), "1")
    ceph.may_unlist()
    mount, json_format = ["--client-mount-timeout", "5"], ["--format", "json"]
    assert received_arguments() == [
        [*mount, "snap", "ls", f"{POOL}/{IMAGE}", *json_format],
        [*mount, "snap", "create", f"{POOL}/{IMAGE}@{SNAPSHOT}"],
        [*mount, "status", f"{POOL}/{IMAGE}", *json_format],
        [*mount, "diff", "--from-snap", SNAPSHOT, f"{POOL}/{IMAGE}", *json_format],
        ["--connect-timeout", "5", "osd", "blocklist", "add", ADDRESS, "604800"],
        ["--connect-timeout", "5", "osd", "blocklist", "rm", "192.0.2.1:0/1"],
    ]


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_pasted_command_has_the_same_arguments_as_that_of_the_tool(wrapper: str, received_arguments: Callable[[], list[list[str]]]) -> None:
    """The rollback runbook contains such commands."""
    ceph = ceph_with(WRAPPERS[wrapper])
    ceph.send(blocklist_entry().inverse, Observation({}), "1")
    ceph.send(snapshot().inverse, Observation({}), "1")
    for change in (blocklist_entry().inverse, snapshot().inverse):
        subprocess.run(["sh", "-c", shell_line(ceph.manual_commands(change)[0])], check=True, capture_output=True)
    sent, pasted = received_arguments()[:2], received_arguments()[2:]
    assert pasted == sent


@given(st.text())
def test_plain_name_needs_no_quotes_in_a_shell(name: str) -> None:
    if is_plain(name):
        assert shlex.quote(name) == name
        assert not name.startswith("-")


def test_invalid_address_in_the_output_of_ceph_is_rejected() -> None:
    """It is read while the app runs. When its node does not respond, it is too late to reject it."""
    from portkey_migrate.core.ports import CommandResult

    output = json.dumps({"watchers": [{"address": "192.168.0.11:0/1;touch OWNED"}]})
    with pytest.raises(Blocked, match="touch OWNED"):
        Ceph(lambda *_: CommandResult(0, output, ""), ("rbd",), ("ceph",)).watchers(POOL, IMAGE)
