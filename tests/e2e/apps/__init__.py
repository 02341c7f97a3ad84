"""Real apps. The file of each has the function `image` and the class `Users`; its manifest is in `cases/apps`."""

import importlib
import sys


def load(name):
    """The file of an app. It is imported only when it is needed, because only `tests/e2e/run` installs the libraries of the clients."""
    from tests.e2e import programs

    if str(programs.clients_folder()) not in sys.path:
        sys.path.append(str(programs.clients_folder()))
    return importlib.import_module(f"{__name__}.{name.replace('-', '_')}")
