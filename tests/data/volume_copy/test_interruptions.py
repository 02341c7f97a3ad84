"""Killed processes, broken connections, and connections of others."""

import os
import tarfile
from pathlib import Path

import pytest

from portkey_migrate.data.copy.volume_copy.blocks import SEGMENT
from portkey_migrate.data.copy.volume_copy.tree import WORK
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.proxy import Proxy
from tests.data.volume_copy.volumes import describe, write

pytestmark = pytest.mark.world("subprocess", "sleep")

LARGE = "0123456789" * 10_000
NEW = {"same": "same", "changed": "new version", "added/file": "new", "becomes-file": "new file", "becomes-folder/inside": "new directory"}
NEW |= {"large": f"new{LARGE[3:]}", "renamed/large": f"{LARGE}x"}
OLD = {"same": "same", "changed": "old version", "becomes-folder": "old file", "only-here/one": "only here", "becomes-file/old": "only here too"}
OLD |= {"large": f"{LARGE}, which was longer", "old-name/large": f"{LARGE}y"}


def contents(volume: Path) -> set[bytes]:
    packed = set()
    for path in volume.glob("*.tar"):
        with tarfile.open(path) as archive:
            packed |= {archive.extractfile(entry).read() for entry in archive if entry.isfile()}
    return packed | {path.read_bytes() for path in volume.rglob("*") if path.is_file()}


def copy_with_killed_receiver(copy: Copy, changes: int) -> bool:
    """Kills the receiver of a copy back before one of its changes, and starts it again. Returns whether it lived that long."""
    for path, content in NEW.items():
        write(copy.source / path, content)
    for path, content in OLD.items():
        write(copy.target / path, content, mtime=10**18)
    before, had = describe(copy.target), contents(copy.target)
    copy.start_receiver(changes=changes)
    copy.ask("last", keep="back")
    result = copy.wait()
    if was_killed := result is None:
        assert had <= contents(copy.target)
        named = {name: entry for name, entry in describe(copy.target).items() if not name.startswith(".")}
        assert (copy.target / WORK).exists() or named.items() <= before.items() or named.items() <= describe(copy.source).items()
        copy.start_receiver()
        result = copy.wait()
    assert result["sha256"]
    assert describe(copy.target) == describe(copy.source)
    assert had <= contents(copy.target)
    return not was_killed


@pytest.mark.parametrize("changes", [4, 19, 39, 60])
def test_killed_receiver_goes_on(copy, changes):
    lived = copy_with_killed_receiver(copy, changes)
    assert not lived


@pytest.mark.parametrize("limit", [1_500, 1_000_000, 4_001_000])
def test_killed_sender_goes_on(copy, limit):
    for number in range(40):
        write(copy.source / f"file-{number}", os.urandom(100_000))

    def kill(data):
        copy.sender.process.kill()
        return b""

    with Proxy(copy.port, limit, kill) as proxy:
        copy.ask("last", port=proxy.port)
        assert copy.wait() is None
        copy.start_sender()
        assert copy.wait()["sha256"]
    assert describe(copy.target) == describe(copy.source)


@pytest.mark.parametrize("mishap", ["cut", "flipped bit", "new Pod of the receiver"])
def test_broken_connection_is_replaced_and_goes_on_inside_the_file(copy, mishap):
    write(copy.source / "large", os.urandom(12 << 20))

    def happen(data):
        if mishap == "new Pod of the receiver":
            while not (copy.target / "large").exists() or (copy.target / "large").stat().st_blocks * 512 < 9 << 20:
                os.sched_yield()
            copy.receiver.process.kill()
        return bytes([data[0] ^ 1]) + data[1:] if mishap == "flipped bit" else b""

    with Proxy(copy.port, 21 << 19, happen) as proxy:
        copy.ask("last", port=proxy.port)
        if copy.wait() is None:
            copy.receiver.lose_state()
            copy.start_receiver()
        assert copy.wait()["sha256"]
    assert proxy.was_called
    assert proxy.passed_on_last_connection < 4 << 20
    assert describe(copy.target) == describe(copy.source)


def test_new_file_that_is_written_past_the_cache_goes_on_after_a_cut(copy):
    """The cut is inside a piece, and the file ends inside a page."""
    write(copy.source / "large", os.urandom(SEGMENT + (2 << 20) + 77))
    with Proxy(copy.port, SEGMENT - (3 << 19), lambda _: b"") as proxy:
        copy.send("last", port=proxy.port)
    assert proxy.was_called
    assert proxy.passed_on_last_connection < 5 << 20
    assert describe(copy.target) == describe(copy.source)


def test_write_past_the_cache_that_fails_is_reported_and_not_trusted(copy):
    """Its thread fails after the checksums of the last piece were computed."""
    copy.receiver.prelude = f"""
import os
failures = [OSError(28, "No space left on device")]
def pwrite(file, data, offset, pwrite=os.pwrite):
    if offset >= {SEGMENT} and failures:
        raise failures.pop()
    return pwrite(file, data, offset)
os.pwrite = pwrite"""
    copy.start_receiver()
    write(copy.source / "large", os.urandom(SEGMENT + (1 << 20)))
    assert copy.result("last")["reason"] == "no-room"
    assert copy.send("last")["sent_bytes"] < 2 << 20
    assert describe(copy.target) == describe(copy.source)


def test_nothing_crosses_the_network_in_the_clear(copy):
    write(copy.source / "name-of-a-file", b"secret contents " * 10_000)
    seen = []
    with Proxy(copy.port, 50_000, lambda data: seen.append(data) or data) as proxy:
        copy.send("last", port=proxy.port)
    assert (len(seen), b"secret" in seen[0]) == (1, False)


def test_other_key_is_refused(copy):
    write(copy.source / "file", "x")
    key = copy.key.read_bytes()
    copy.key.write_bytes(os.urandom(32))
    copy.start_sender()
    assert "has another key" in copy.result("last")["error"]
    assert list(copy.target.iterdir()) == []
    copy.key.write_bytes(key)
    copy.start_sender()
    copy.send("last")


def test_half_written_volume_is_no_source(copy, tmp_path):
    """It must not be copied over the one with the newest data."""
    write(copy.source / "file", "x")
    copy.send("early")
    with Copy(copy.target, copy.source, tmp_path) as back:
        assert back.result("last")["reason"] == "unfinished-source"
