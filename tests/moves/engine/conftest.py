"""The engine reads its steps back from the journal, so it has to know those of the tests."""

import pytest

from portkey_migrate.moves import registry
from tests.support import toy_system
from tests.support.toy_moves import harness

__all__ = ["harness"]


@pytest.fixture(autouse=True)
def _steps_of_the_tests(request, monkeypatch):
    for step in registry.steps_of(toy_system) + registry.steps_of(request.module):
        monkeypatch.setitem(registry.STEPS, step.kind, step)
