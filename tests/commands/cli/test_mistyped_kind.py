"""A verb that takes a kind without a name suggests the nearest kind."""

import pytest

from portkey_migrate.commands.cli.root import run
from portkey_migrate.core.errors import Usage


def test_graph_suggests_the_kind():
    with pytest.raises(Usage, match="did you mean app") as raised:
        run(["graph", "ap"])
    assert raised.value.hint == "migrate graph app"
