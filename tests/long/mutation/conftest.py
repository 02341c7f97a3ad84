"""Mutation tests run only with `make test-lab`, because each one runs several complete moves."""

from pathlib import Path
from typing import Any

import pytest

from tests.long.mutation.table import ROWS, Row, lines

FOLDER = Path(__file__).parent


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if FOLDER in item.path.parents:
            item.add_marker(pytest.mark.world("fork"))


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Send the results to the process that prints the table. All tests of a mutation run in the same process."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["rows"] = [vars(row) for row in ROWS.values()]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    ROWS.update({row["name"]: Row(**row) for row in getattr(node, "workeroutput", {}).get("rows", ())})


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if ROWS:
        terminalreporter.section("mutations")
        for line in lines():
            terminalreporter.line(line)
