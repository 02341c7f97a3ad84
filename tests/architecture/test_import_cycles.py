"""No module imports itself through others. A cycle hides which module can be read first."""

from graphlib import CycleError, TopologicalSorter

import grimp
import pytest


@pytest.mark.parametrize("with_the_lab", [False, True])
def test_no_module_imports_itself_through_others(*, with_the_lab: bool) -> None:
    """Imports inside of functions count, and outside the lab also those for type annotations."""
    graph = grimp.build_graph("portkey_migrate", exclude_type_checking_imports=with_the_lab, cache_dir=None)
    modules = [module for module in graph.modules if with_the_lab or module.split(".")[1:2] != ["lab"]]
    imports = {module: graph.find_modules_directly_imported_by(module) for module in modules}
    try:
        TopologicalSorter(imports).prepare()
    except CycleError as error:
        cycle = " -> ".join(reversed(error.args[1]))
        raise AssertionError(cycle) from None
