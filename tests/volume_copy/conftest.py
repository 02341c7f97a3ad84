from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.volume_copy.processes import Copy


@pytest.fixture
def copy(tmp_path: Path) -> Iterator[Copy]:
    """From `source` to `target`, with both sides running."""
    (tmp_path / "source").mkdir()
    with Copy(tmp_path / "source", tmp_path / "target", tmp_path) as copy:
        yield copy
