"""What the long suites share."""

import tempfile
from pathlib import Path

import pytest


@pytest.fixture
def scratch():
    """A folder that is deleted after its test. A rehearsal with kills keeps hundreds of copies of its lab, too many for `tmp_path`."""
    with tempfile.TemporaryDirectory(prefix="pm-long-") as folder:
        yield Path(folder)
