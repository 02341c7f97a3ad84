from __future__ import annotations

from collections.abc import Iterator
from contextlib import chdir
from pathlib import Path

import pytest

from portkey_migrate.data.copy.volume_copy import disk
from tests.data.volume_copy.processes import Copy


@pytest.fixture
def copy(tmp_path: Path) -> Iterator[Copy]:
    """From `source` to `target`, with both sides running."""
    (tmp_path / "source").mkdir()
    with Copy(tmp_path / "source", tmp_path / "target", tmp_path) as copy:
        yield copy


@pytest.fixture
def recorded_changes(tmp_path):
    """On other file systems, such as a /tmp in memory, each pass reads all files."""
    with chdir(tmp_path):
        if disk.file_system_type() not in disk.RECORD_EACH_CHANGE:
            pytest.skip("a pass skips unchanged files only on ext4, XFS and Btrfs, and TMPDIR is on none of them")
