"""Volumes that are nearly full, and volumes that cannot store everything. Each is an image with a real file system."""

import ctypes
import os
import shutil
import struct
import subprocess
import time
from contextlib import ExitStack

import pytest

from portkey_migrate.data.copy.volume_copy.blocks import BLOCK
from portkey_migrate.data.copy.volume_copy.tree import KEPT, WORK
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import DEFAULT_ACL, change, checksum, describe, mounted, unpacked, write

pytestmark = [pytest.mark.world("subprocess", "sleep"), pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount an image")]
MIB = 1 << 20


@pytest.fixture
def moved(tmp_path):
    """Two volumes of the same size, after the move of one that is 90 % full. During the move a folder was renamed, and its large file changed."""
    with mounted(tmp_path / "k3s", 32) as k3s, mounted(tmp_path / "talos", 32) as talos:
        for number in range(100):
            write(k3s / "first" / f"photo-{number}", os.urandom(BLOCK), mtime=number)
        write(k3s / "first" / "database", os.urandom(shutil.disk_usage(k3s).free - shutil.disk_usage(k3s).total // 10))
        with Copy(k3s, talos, tmp_path) as copy:
            copy.send("early")
            change((k3s / "first").rename(k3s / "data") / "database", 100, b"xx")
            assert copy.send("last", mark="move")["sent_bytes"] < 2 * BLOCK
        assert describe(talos) == describe(k3s)
        yield k3s, talos


def test_full_volume_comes_back_with_a_renamed_folder_although_the_receiver_is_killed(moved, tmp_path):
    k3s, talos = moved
    earlier = checksum(k3s / "data" / "database")
    change((talos / "data").rename(talos / "renamed") / "database", 5 * MIB, os.urandom(MIB // 2))
    with Copy(talos, k3s, tmp_path) as back:
        back.start_receiver(changes=60)
        back.ask("last", keep="back", expect="move", since_mark=True)
        assert back.wait() is None
        back.start_receiver()
        kept = back.wait()["kept"]
        assert describe(k3s) == describe(talos)
        assert (kept["folder"], kept["files"]) == (f"{KEPT}-back.tar", 1)

        shutil.copy(k3s / "renamed" / "database", tmp_path / "earlier")
        back.receiver.run("unpatch", f"{unpacked(k3s)}/back-blocks/data/database", str(tmp_path / "earlier"))
    assert checksum(tmp_path / "earlier") == earlier


def test_full_volume_gets_its_own_files_back(moved, tmp_path):
    k3s, talos = moved
    before = describe(k3s)
    database = (talos / "data").rename(talos / "renamed") / "database"
    change(database, 0, b"xx")
    os.truncate(database, 20 * MIB)
    with Copy(talos, k3s, tmp_path) as back:
        back.send("early", keep="back")
        back.restore()
    assert describe(k3s) == before


@pytest.mark.parametrize("way_out", ["waiver", "other place"])
def test_copy_back_without_room_for_the_replaced_blocks_says_so_before_it_changes_anything(moved, tmp_path, way_out):
    k3s, talos = moved
    before = describe(k3s)
    change(talos / "data" / "database", 0, os.urandom(8 * MIB))
    with Copy(talos, k3s, tmp_path) as back:
        for kind in ("early", "last"):
            refused = back.result(kind, keep="back")
            assert (refused["reason"], 8 * MIB < refused["room"]["needed"] < 12 * MIB) == ("no-room-to-keep", True)
        assert describe(k3s) == before

        if way_out == "waiver":
            assert "kept" not in back.send("last", keep="back", discard=True)
        else:
            (tmp_path / "place").mkdir()
            back.keep_in = tmp_path / "place"
            back.start_receiver()
            folder = back.send("last", keep="back")["kept"]["folder"]
            assert checksum(back.keep_in / folder / "data" / "database") == before["data/database"][4]
    assert describe(k3s) == describe(talos)


@pytest.mark.parametrize("way_out", ["waiver", "other place", "restore"])
def test_copy_back_that_runs_out_of_room_stays_marked_and_has_ways_out(moved, tmp_path, way_out):
    k3s, talos = moved
    before = describe(k3s)
    change(talos / "data" / "database", 0, b"xx")
    with Copy(talos, k3s, tmp_path) as back:
        back.send("early", keep="back")
        change(talos / "data" / "database", 0, os.urandom(8 * MIB))
        assert (back.result("last", keep="back")["reason"], (k3s / WORK).exists()) == ("no-room-to-keep", True)
        if way_out == "restore":
            back.restore()
        elif way_out == "waiver":
            back.send("last", keep="back", discard=True)
        else:
            (tmp_path / "place").mkdir()
            back.keep_in = tmp_path / "place"
            back.start_receiver()
            back.send("early", keep="back")
            assert describe(k3s)["data/database"] == describe(talos)["data/database"]
            back.keep_in = None
            assert "another volume, which is not mounted" in back.restore()["error"]
            back.keep_in = tmp_path / "place"
            back.restore()
    assert describe(k3s) == (describe(talos) if way_out == "waiver" else before)


@pytest.fixture
def onto(tmp_path):
    """Starts a copy to a new file system. Its arguments are those of `mkfs.ext4`."""
    with ExitStack() as stack:

        def start(*options):
            (tmp_path / "source").mkdir()
            target = stack.enter_context(mounted(tmp_path / "target", 8, "mkfs.ext4", "-q", *options))
            return stack.enter_context(Copy(tmp_path / "source", target, tmp_path))

        yield start


@pytest.mark.parametrize(
    ("files", "size", "error"), [(1, 9 * MIB, "bytes free, but 9,437,184 are needed"), (100, 0, "more files, but 100 are needed")]
)
def test_data_that_does_not_fit_is_refused_before_anything_is_sent(onto, files, size, error):
    copy = onto("-N", "32")
    for number in range(files):
        write(copy.source / str(number), os.urandom(size))
    refused = copy.result("early")
    assert (refused["reason"], error in refused["error"], [path.name for path in copy.target.iterdir()]) == ("no-room", True, ["lost+found"])


def test_times_that_the_target_cannot_store_get_the_nearest_one_with_a_warning(onto):
    """Small inodes store whole seconds, until 2038."""
    copy = onto("-I", "128")
    write(copy.source / "now", "x", mtime=1_700_000_000_123_456_789)
    write(copy.source / "2400", "x", mtime=13_569_465_600 * 10**9)
    assert copy.send("early")["warnings"] == ["'2400' has a time that the receiver cannot store. It gets the nearest one"]
    copy.send("last")
    assert [(copy.target / name).stat().st_mtime_ns for name in ("now", "2400")] == [1_700_000_000 * 10**9, (2**31 - 1) * 10**9]


def test_attribute_that_is_too_large_for_the_target_is_named(onto):
    copy = onto("-b", "1024")
    os.setxattr(write(copy.source / "file", "x"), "user.large", bytes(3000))
    assert "cannot set the attribute user.large (3,000 bytes) of 'file'" in copy.result("early")["error"]


@pytest.mark.skipif(not shutil.which("setpriv"), reason="it takes capabilities from the receiver")
def test_what_the_receiver_may_not_set_is_named(copy):
    copy.receiver.prefix = ["setpriv", "--bounding-set=-setfcap,-chown"]
    copy.start_receiver()
    os.setxattr(write(copy.source / "ping", "x"), "security.capability", struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0))
    assert copy.send("last")["warnings"] == ["The receiver refuses the attribute security.capability of 'ping'. It is not copied"]
    os.chown(write(copy.source / "owned", "x"), 999, 999)
    assert copy.result("last")["error"] == "The receiver cannot set the owner of 'owned': Operation not permitted"


@pytest.mark.parametrize("attribute", ["system.posix_acl_default", "user.checksum"])
def test_lost_attribute_is_in_the_result_of_each_pass_until_the_source_has_none(tmp_path, attribute):
    """Ramfs stores no attributes, and reports no free room."""
    source, target = tmp_path / "source", tmp_path / "target"
    for folder in (source / "payroll", target):
        folder.mkdir(parents=True)
    os.setxattr(source / "payroll", attribute, DEFAULT_ACL)
    for number in range(30):
        os.mknod(source / f"device-{number}", 0o020600)
    with ExitStack() as stack:
        if subprocess.run(["mount", "-t", "ramfs", "none", target], check=False).returncode:
            pytest.skip("this machine cannot mount a file system")
        stack.callback(subprocess.run, ["umount", "--lazy", target], check=True)
        copy = Copy(source, target, tmp_path)
        copy.receiver.prelude = "from volume_copy import disk\ndisk.free_bytes = lambda *_: 1 << 30\n"
        stack.enter_context(copy)
        results = [copy.send(kind) for kind in ("early", "early", "last")]
        assert [result.get("lost_acl") for result in results] == ["'payroll'"] * 3
        assert results[0]["warnings"][3:] == [
            "at least one more file is a device and is not copied",
            f"The receiver refuses the attribute {attribute} of 'payroll'. It is not copied",
        ]
        os.removexattr(source / "payroll", attribute)
        assert "lost_acl" not in copy.send("last")


@pytest.mark.skipif(not shutil.which("mkfs.xfs"), reason="it needs XFS")
@pytest.mark.parametrize("folder", ["talos", "talos/deep", "k3s"])
def test_files_that_were_exchanged_on_xfs_since_the_mark_are_read(tmp_path, folder):
    with mounted(tmp_path / "disk", 300, "mkfs.xfs", "-q") as disk:
        k3s, talos = disk / "k3s", disk / "talos"
        for name in ("active", "staged", "deep/active", "deep/staged"):
            write(k3s / name, name, mtime=1)
        with Copy(k3s, talos, tmp_path) as copy:
            for kind in ("early", "last"):
                time.sleep(0.02)  # a file that is written in the tick of the proof would be read again
                copy.send(kind, mark="move")
        assert not ctypes.CDLL(None).renameat2(0, bytes(disk / folder / "active"), 0, bytes(disk / folder / "staged"), 2)  # mv --exchange
        with Copy(talos, k3s, tmp_path) as back:
            back.send("last", keep="back", expect="move", since_mark=True)
        assert describe(k3s) == describe(talos)
