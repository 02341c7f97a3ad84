"""The command line: one file for each verb in `verbs/`. It parses arguments, asks the operator and prints results."""

from __future__ import annotations

import sys
from collections.abc import Sequence


def main(argv: Sequence[str] | None = None) -> int:
    """The console entry point. Returns the exit status."""
    arguments = list(sys.argv[1:] if argv is None else argv)
    from portkey_migrate.commands.cli import error_handler

    def run() -> int:
        from portkey_migrate.commands.cli import root  # imported here, so that Ctrl-C during the import prints no traceback

        return root.run(arguments)

    return error_handler.report_errors(run, arguments)
