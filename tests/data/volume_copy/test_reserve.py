"""What a trial leaves free: the rule, and the copies that follow it."""

import os
from types import SimpleNamespace

import pytest

from portkey_migrate.core.sizes import GIB, MIB
from portkey_migrate.data.copy.volume_copy import reserve
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import write

ENOUGH_MEMORY = "from volume_copy import reserve\nreserve._shortage_of_memory = str\n"


def disk(size, free, inodes=100):
    return SimpleNamespace(f_frsize=GIB, f_blocks=size, f_bavail=free, f_files=100, f_favail=inodes)


@pytest.fixture
def node(monkeypatch, tmp_path):
    def describe(own=None, volume=None, mount="/storage/pvc-1 /volume rw - ext4", total=8000, available=4000, cache=0):
        own = own or disk(100, 50)
        memory = {"MemTotal": total, "MemAvailable": available, "AnonPages": 100, "Shmem": 0, "Active(file)": cache}
        (tmp_path / "memory").write_text("".join(f"{name}: {size << 10} kB\n" for name, size in memory.items()))
        (tmp_path / "mounts").write_text(f"1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 {mount} device rw\n")
        monkeypatch.setattr(reserve, "_MEMORY", tmp_path / "memory")
        monkeypatch.setattr(reserve, "_MOUNTS", tmp_path / "mounts")
        monkeypatch.setattr(reserve.os, "statvfs", lambda folder: volume if volume and folder == "/volume" else own)

    return describe


@pytest.mark.parametrize(
    ("facts", "spare"),
    [
        ({}, 30),
        ({"volume": disk(10, 3)}, 1),
        ({"volume": disk(4000, 300), "mount": "/ /volume rw - nfs4"}, 295),
        ({"volume": disk(10, 1), "mount": "/ /volume rw shared:7 - ext4"}, 1),
    ],
    ids=["disk-of-the-node", "second-disk", "large-share", "own-file-system"],
)
def test_reserve_depends_on_who_else_uses_the_disk(node, facts, spare):
    node(**facts)
    assert reserve.spare_bytes("/volume") == spare * GIB
    assert reserve.shortage(["/volume"]) == ""


@pytest.mark.parametrize(
    ("facts", "words"),
    [
        ({"own": disk(100, 19)}, "19,456 MiB free on its disk, and a trial leaves 20,480 MiB"),
        ({"own": disk(100, 50, inodes=9)}, "inodes"),
        ({"volume": disk(10, 1)}, "on the disk of its volumes"),
        ({"available": 399}, "399 MiB of free memory"),
        ({"total": 1000, "available": 200}, "a trial leaves 256 MiB"),
        ({"cache": 7700}, "200 MiB of free memory"),
    ],
)
def test_shortage_is_named_before_the_kubelet_would_evict(node, facts, words):
    node(**facts)
    assert words in reserve.shortage(["/volume"])


def on_disk_with(free):
    """The prelude of a receiver whose node has one disk of 100 MiB. `free`: an expression for its free MiB."""
    return f"{ENOUGH_MEMORY}import os\nos.statvfs = lambda _: os.statvfs_result((4096, {MIB}, 100, 0, {free}, 0, 0, 0, 0, 255))\n"


@pytest.mark.world("subprocess", "sleep")
@pytest.mark.parametrize(
    ("free", "reason", "has_begun"),
    [("23", None, True), ("21", "no-room", False), ("19", "no-reserve", False), ("19 if os.listdir() else 50", "no-reserve", True)],
    ids=["fits", "too-large", "short-before", "filled-by-others"],
)
def test_only_a_throwaway_copy_leaves_the_reserve(tmp_path, free, reason, has_begun):
    write(tmp_path / "source" / "data", os.urandom(2 * MIB))
    copy = Copy(tmp_path / "source", tmp_path / "target", tmp_path)
    copy.receiver.prelude = on_disk_with(free)
    with copy:
        assert copy.result("early", throwaway=5 * GIB).get("reason") == reason
        assert any(copy.target.iterdir()) == has_begun
        assert (copy.target / "data").exists() == (reason is None)
        assert copy.result("early")["phase"] == "done"
