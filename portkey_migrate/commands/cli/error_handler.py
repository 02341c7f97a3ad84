"""Turns every exception of a command into one error message and an exit status. No traceback is printed."""

import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
lazy import traceback
lazy from datetime import UTC

from portkey_migrate.commands.cli.closed_pipes import discard, write_to_stderr
lazy from portkey_migrate.commands.cli import journal_status, printing
lazy from portkey_migrate.commands.report.failures import Failure
lazy from portkey_migrate.core.errors import JournalUnusable, MigrateError, PlanInvalid
lazy from portkey_migrate.core.hints import Hint
lazy from portkey_migrate.journal.trust import own_folder

INTERRUPTED = 130


def report_errors(command: Callable[[], int], arguments: Sequence[str]) -> int:
    """Runs a command, shows its exception once, and returns the exit status."""
    status = 0
    try:
        status = command()
        sys.stdout.flush()
    except KeyboardInterrupt:
        write_to_stderr("\nStopped. Run the same command to continue.\n")
        return INTERRUPTED
    except BrokenPipeError:  # `migrate history | head`
        discard(sys.stdout)
    except Exception as error:  # noqa: BLE001 - every unexpected exception becomes PKM-0001
        return show(to_migrate_error(error), arguments)
    return status


def to_migrate_error(error: Exception) -> MigrateError:
    """The error itself if it is a `MigrateError`; any other as PKM-0001, with its traceback in a log file."""
    if isinstance(error, MigrateError):
        return error
    log = _write_traceback(error)
    location = f"The traceback is in {log}." if log else "The traceback could not be written to a log file."
    return MigrateError(
        f"unexpected: {type(error).__name__}",
        why=location,
        safe="The journal is on disk. Run the same command to continue: it checks the last step before it repeats it.",
        hint="migrate status",
    )


def show(error: MigrateError, arguments: Sequence[str]) -> int:
    """The error on stderr, and with `-o json` as one document on stdout too. Returns its exit status."""
    sys.stdout.flush()
    if not isinstance(error, JournalUnusable):  # such a journal cannot be trusted, and reading it would leave files beside it
        error.down = journal_status.down_apps(_option_value(arguments, "-C"), _option_value(arguments, "--state"), utc="--utc" in arguments)
    listing = next((verb for verb in ("lint", "preflight") if verb in arguments), "")  # these list all faults of a plan
    if listing and isinstance(error, PlanInvalid) and error.faults:
        error.hint = Hint(f"migrate {listing}", "after you have edited the plan")
    failure = Failure(error, every_fault=bool(listing), tz=UTC if "--utc" in arguments else None, with_logs=sys.stderr.isatty())
    printing.notice(failure, wide=listing == "lint" or _names_format(arguments, "wide"))
    if _names_format(arguments, "json"):
        printing.result(failure, "json")
    return error.exit


def _names_format(arguments: Sequence[str], name: str) -> bool:
    """Whether this output format was requested, even if the command line could not be parsed."""
    pairs = zip(arguments, [*arguments[1:], ""], strict=True)
    return any((word in ("-o", "--output") and value == name) or word in (f"-o{name}", f"--output={name}") for word, value in pairs)


def _option_value(arguments: Sequence[str], option: str) -> str | None:
    """The value of an option, even if the command line could not be parsed."""
    pairs = zip(arguments, [*arguments[1:], ""], strict=True)
    return next((word.partition("=")[2] or value for word, value in pairs if word.partition("=")[0] == option), None)


def _write_traceback(error: Exception) -> Path | None:
    """Appends the traceback to a log of this user. It leaves out the message and local values, because they may contain secrets."""
    root = own_folder()
    frames = traceback.format_list(traceback.extract_tb(error.__traceback__))
    try:
        root.mkdir(mode=0o700, parents=True, exist_ok=True)
        file = os.open(root / "unexpected.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        with os.fdopen(file, "a", encoding="utf-8") as log:
            log.write(f"--- {type(error).__module__}.{type(error).__qualname__}\n{''.join(frames)}")
    except OSError:
        return None
    return root / "unexpected.log"
