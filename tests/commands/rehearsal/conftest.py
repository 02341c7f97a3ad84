"""These tests use the plan in phases/. Each one has its own lab and folder."""

from pathlib import Path

import pytest

HOME = Path(__file__).parents[3]


@pytest.fixture
def home() -> Path:
    """The folder that contains the plan."""
    return HOME
