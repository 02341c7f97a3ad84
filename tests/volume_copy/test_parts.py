"""What whole copies on one machine cannot show."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest

from portkey_migrate.volumes.volume_copy import program_files
from portkey_migrate.volumes.volume_copy.connection import CopyError
from portkey_migrate.volumes.volume_copy.difference import compare
from portkey_migrate.volumes.volume_copy.hashing import checksums
from portkey_migrate.volumes.volume_copy.sender import check_space
from portkey_migrate.volumes.volume_copy.tree import Rules, scan
from tests.volume_copy.processes import Copy
from tests.volume_copy.volumes import write


def test_program_fits_into_a_config_map() -> None:
    assert sum(len(text.encode()) for text in program_files().values()) < 1 << 20


def test_space_is_checked_before_files_are_sent() -> None:
    gigabyte = 1 << 30
    check_space([gigabyte, gigabyte], replaced=0, free=2 * gigabyte)
    with pytest.raises(CopyError, match="has 2,147,483,647 bytes free, but 2,147,483,648 are needed"):
        check_space([gigabyte, gigabyte], replaced=0, free=2 * gigabyte - 1)
    check_space([gigabyte] * 10, replaced=10 * gigabyte, free=gigabyte)


def test_volume_with_whole_seconds_is_equal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """ext4 stores whole seconds if its inodes are small, as on small volumes."""
    monkeypatch.chdir(tmp_path)
    file = write(Path("file"), "x", mtime=1_700_000_000_123_456_789)
    sent = scan(Rules(10**9)).entries
    os.utime(file, ns=(1_700_000_000 * 10**9,) * 2)
    assert compare(sent[1:], scan(Rules(10**9)), {}, {}).contents == []
    assert compare(sent[1:], scan(Rules()), {}, {}).contents == []


def test_attribute_that_the_target_cannot_store_is_ignored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    os.setxattr(write(Path("file"), "x"), "user.tag", b"1")
    assert scan(Rules()).entries[1].attributes == {"user.tag": "1"}
    assert scan(Rules(unsupported=["user.tag"])).entries[1].attributes == {}


@pytest.mark.world("subprocess")
def test_checksums_of_many_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """More than one process computes."""
    monkeypatch.chdir(tmp_path)
    for number in range(1200):
        Path(f"{number}").write_bytes(b"x" * (number % 2))
    seen = []
    found = checksums({str(number): number % 2 for number in range(1200)}, lambda files, size: seen.append((files, size)))
    assert [list(found.values()).count(value) for value in sorted(set(found.values()))] == [600, 600]
    assert sum(files for files, _ in seen) == 1200
    assert sum(size for _, size in seen) == 600


@pytest.mark.world("subprocess")
def test_terminated_pod_ends_at_once(copy: Copy) -> None:
    """The first process of a container gets only the signals that it handles."""
    copy.receiver.terminate()
    assert copy.receiver.wait() == 128 + signal.SIGTERM
