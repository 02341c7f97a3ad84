"""The status page in Chromium. These tests run only if their folder is named: with `make e2e SUITE=services` or `pytest tests/servers/browser`.

They use the Chromium of the system and download no browser. If it is missing, the tests fail.
"""

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import sync_playwright

from tests.commands.web.test_server import serve
from tests.support.migration_journals import Journals

__all__ = ["serve"]

HERE = Path(__file__).parent


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if HERE in item.path.parents:
            item.add_marker(pytest.mark.world("subprocess", "sleep"))


@pytest.fixture(scope="session")
def chromium() -> Iterator[Any]:
    program = shutil.which("chromium") or shutil.which("chromium-browser")
    if program is None:
        pytest.fail("Chromium is not installed. On Debian and Ubuntu: sudo apt-get install chromium", pytrace=False)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program)
        yield browser
        browser.close()


@pytest.fixture(scope="session")
def journals(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Journals]:
    written = Journals(tmp_path_factory.mktemp("journals"))
    yield written
    written.close()
