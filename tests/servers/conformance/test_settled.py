"""After the controllers have finished, the real server and the lab contain the same objects."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.conftest import HERE, Tally
from tests.servers.conformance.difference import Difference, find_difference
from tests.servers.conformance.runners import Real
from tests.servers.conformance.script import load

SETTLED = sorted((HERE / "settled").glob("*.yaml"))


@pytest.fixture(scope="session")
def outcomes(cluster_with_controllers: Cluster, tally: Tally) -> dict[str, Difference | None]:
    """Run all scripts in parallel, because they mostly wait: the PersistentVolume controller looks again only every 15 s."""

    def run_script(path: Path) -> Difference | None:
        real = Real(cluster_with_controllers)
        try:
            return find_difference(load(path), real)
        finally:
            real.close()

    with ThreadPoolExecutor(8) as pool:
        differences = dict(zip((path.stem for path in SETTLED), pool.map(run_script, SETTLED), strict=True))
    tally.settled = len(differences)
    return differences


@pytest.mark.parametrize("path", SETTLED, ids=lambda path: path.stem)
def test_state_after_the_controllers_is_the_same(path: Path, outcomes: dict[str, Difference | None]) -> None:
    difference = outcomes[path.stem]
    if difference is not None:
        pytest.fail(difference.text, pytrace=False)
