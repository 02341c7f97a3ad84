"""The texts for the operator that earlier releases have stored, and that no longer hold."""

from portkey_migrate.journal.stored_texts import STOP_AT_A_FAILURE

#: The topics of open warnings that no command would close. Each command now creates the key of the copies by itself.
OBSOLETE_WARNINGS = frozenset({"copies-have-no-key"})


def warning_about_runbook(name: str, runbook: str) -> str:
    """The warning for a rollback runbook that has to be written again; "" for one of today."""
    if STOP_AT_A_FAILURE in runbook:
        return ""
    return (
        f"Warning: an earlier release wrote {name}. Its commands neither wait for Pods to end nor stop at a wrong checksum. "
        "The next `advance` or `rollback` writes it again."
    )
