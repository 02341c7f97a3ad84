"""Fixtures with real servers, and the summary at the end.

These tests run only if their folder is named: with `make e2e SUITE=conformance` or `pytest tests/servers/conformance`.
If a program is missing, the tests fail and name the command that installs it.
"""

import os
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.programs import Missing, find_servers
from tests.servers.conformance.cluster import Cluster, Supervisor
from tests.servers.conformance.crds import DEFINITIONS
from tests.servers.conformance.runners import Real

HERE = Path(__file__).parent
ENV = dict(os.environ)  # read at import, because a test has its own home and cache
REGRESSIONS = sorted((HERE / "regressions").glob("*.yaml"))


#: Files whose tests share an expensive fixture run in one process. Any other file has its own process.
SAME_PROCESS = {"test_contract_on_real_server": "test_settled"}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if HERE in item.path.parents:
            item.add_marker(pytest.mark.world("subprocess", "sleep", "network"))
            item.add_marker(pytest.mark.xdist_group(SAME_PROCESS.get(item.path.stem, item.path.stem)))


@dataclass
class Tally:
    """The numbers for the summary."""

    contract: int = 0
    settled: int = 0
    steps_made: int = 0
    steps_undone: int = 0

    def add(self, other: dict[str, Any]) -> None:
        for name, count in other.items():
            setattr(self, name, getattr(self, name) + count)


_tally = Tally()


@pytest.fixture(scope="session")
def tally() -> Tally:
    return _tally


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Send the numbers of this worker to the process that prints the summary."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["tally"] = asdict(_tally)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    if done := getattr(node, "workeroutput", {}).get("tally"):
        _tally.add(done)


@pytest.fixture(scope="session")
def programs() -> dict[str, Path]:
    try:
        return find_servers()
    except Missing as error:
        pytest.fail(str(error), pytrace=False)


@pytest.fixture(scope="session")
def supervisor(programs: dict[str, Path]) -> Iterator[Supervisor]:
    with Supervisor() as new_supervisor:
        yield new_supervisor


@pytest.fixture(scope="session")
def cluster_without_controllers(supervisor: Supervisor, programs: dict[str, Path]) -> Cluster:
    """A cluster without kube-controller-manager."""
    cluster = Cluster.start(supervisor, programs, "bare", controllers=False)
    cluster.define(DEFINITIONS)
    cluster.restart_server()  # so that a watch cannot start at version 1, as in an older cluster
    return cluster


@pytest.fixture(scope="session")
def cluster_with_controllers(supervisor: Supervisor, programs: dict[str, Path]) -> Cluster:
    """A cluster with kube-controller-manager."""
    cluster = Cluster.start(supervisor, programs, "whole", controllers=True)
    cluster.define(DEFINITIONS)
    return cluster


@pytest.fixture(scope="session")
def real(cluster_without_controllers: Cluster) -> Iterator[Real]:
    server = Real(cluster_without_controllers)
    yield server
    server.close()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the numbers of tests, scripts and steps."""
    if _tally == Tally():
        return
    terminalreporter.section("compared with a real API server")
    for name, value in (
        ("contract tests", _tally.contract),
        ("fixed differences with a regression script", len(REGRESSIONS)),
        ("scripts with the same state after the controllers", _tally.settled),
        ("steps of `migrate` that were done, and undone", f"{_tally.steps_made} and {_tally.steps_undone}"),
    ):
        terminalreporter.line(f"{name:<55} {value}")
