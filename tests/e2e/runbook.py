"""An operator who pastes the commands of a rollback runbook into a shell."""

import subprocess


def blocks_of(case, app):
    return (case.folder / "state" / "undo" / f"app-{app}.md").read_text().split("```")[1::2]


def paste(case, commands):
    """Returns the exit status. The shell does not find `migrate`."""
    environment = {**case.environment, "PATH": case.environment["PATH"].partition(":")[2]}
    return subprocess.run(["sh", "-ec", commands], cwd=case.home, env=environment, stdin=subprocess.DEVNULL, check=False).returncode


def follow_runbook(case, app):
    for commands in blocks_of(case, app):
        assert paste(case, commands) == 0, commands
