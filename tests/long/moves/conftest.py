"""Each of these tests moves apps or whole homes in a lab of its own."""

from pathlib import Path

import pytest

from tests.planning import conftest
from tests.support import message_server
from tests.support.lab_operator import REPO
from tests.support.samples import sample_from_environment

home_of, server = conftest.home_of, message_server.server


def pytest_collection_modifyitems(items):
    """A sample has a sixteenth of these tests."""
    moves = sorted((item for item in items if item.path.parent == Path(__file__).parent), key=lambda item: item.nodeid)
    left_out = set(moves) - set(sample_from_environment().choose(moves, len(moves) // 16, "moves"))
    items[:] = [item for item in items if item not in left_out]


@pytest.fixture
def home() -> Path:
    """The folder that contains the plan."""
    return REPO
