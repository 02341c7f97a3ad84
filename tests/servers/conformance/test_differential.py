"""The real server and the lab get the requests that they once answered differently. Status, reason and all fields must be equal."""

from pathlib import Path

import pytest

from tests.servers.conformance.conftest import REGRESSIONS
from tests.servers.conformance.difference import find_difference
from tests.servers.conformance.runners import Real
from tests.servers.conformance.script import load


@pytest.mark.parametrize("path", REGRESSIONS, ids=lambda path: path.stem)
def test_fixed_difference_does_not_return(path: Path, real: Real) -> None:
    difference = find_difference(load(path), real)
    if difference is not None:
        pytest.fail(difference.text, pytrace=False)
