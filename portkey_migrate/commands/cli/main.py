"""The command line: one file for each verb in `verbs/`. It parses arguments, asks the operator and prints results."""

import atexit
import gc
import sys
from collections.abc import Sequence

lazy from portkey_migrate.commands.cli import error_handler, root  # so that Ctrl-C during the import of `root` prints no traceback

#: Most objects of a command are its modules, which stay. With Python's default, the garbage collector visits them again and again.
OBJECTS_PER_COLLECTION = 50_000


def main(argv: Sequence[str] | None = None) -> int:
    """The console entry point. Returns the exit status."""
    if argv is None:  # the process is this command
        gc.set_threshold(OBJECTS_PER_COLLECTION)
        atexit.register(gc.freeze)  # or Python frees each class and function, just before the system frees all memory at once
    arguments = list(sys.argv[1:] if argv is None else argv)
    return error_handler.report_errors(lambda: root.run(arguments), arguments)
