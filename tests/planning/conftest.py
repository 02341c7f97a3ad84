"""The homes of the lab, as `migrate init` reads them."""

from collections.abc import Callable

import pytest

from portkey_migrate.planning.home import Home
from tests.support.homes import home


@pytest.fixture
def home_of() -> Callable[[str], Home]:
    """A home of the lab. Tests only read it."""
    return home
