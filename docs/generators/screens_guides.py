"""What the operator of each start guide types, and the names of the screens that result."""

from __future__ import annotations

import re
from collections.abc import Iterator

from docs.generators.screens_shell import ScreenError, Shell
from portkey_migrate.commands.rehearsal.run import ROLLED_BACK
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from tests.support.homes import answer

NamedScreens = Iterator[tuple[str, list[str]]]
_INVALID_PLAN = 2


def try_it(shell: Shell) -> NamedScreens:
    """One app moves and returns, and the move of another one fails."""
    shell.type("mkdir playground && cd playground")
    _start_lab(shell, "attic")
    yield "try-init", shell.type("migrate init")
    yield "try-prepare", shell.type("migrate advance app notes")
    yield "try-move", shell.type("migrate advance app notes")
    shell.type("migrate lab wait 1h")
    yield "try-rollback", shell.type("migrate rollback app notes")
    shell.type("migrate advance app photos")
    shell.type("migrate lab break target-never-ready app photos")
    yield "try-failure", shell.type("migrate advance app photos", ROLLED_BACK)
    yield "try-verdict", shell.type("migrate lab verdict")
    shell.type("migrate lab down")
    shell.type("unset PORTKEY_MIGRATE_LAB PORTKEY_MIGRATE_STATE")


def three_machines(shell: Shell) -> NamedScreens:
    """A whole migration, with one rollback."""
    shell.type("mkdir home && cd home")
    _start_lab(shell, "portkey-start")
    yield "init", shell.type("migrate init")
    yield "lint", shell.type("migrate lint", _INVALID_PLAN)
    answer(shell.folder)
    shell.type("migrate lint")
    yield "plan", shell.type("migrate plan")
    shell.type("migrate doctor")
    shell.type("migrate inventory")
    yield "preflight", shell.type("migrate preflight")
    yield "state-backup", shell.type("migrate state backup")
    yield "ready", shell.type("migrate advance")
    shell.type("migrate preflight")
    yield "convert-machine", shell.type("migrate advance")
    yield "platform", shell.type("migrate advance")
    shell.type("migrate advance app excalidraw --to protected")
    shell.type("migrate lab wait 48h")
    shell.type("migrate advance")
    yield from _app_with_data(shell)
    yield from _other_apps(shell)
    yield "git", shell.type("migrate git")
    _leave_out_git(shell)
    yield "end-of-k3s", shell.type("migrate advance")
    shell.type("migrate finish --dry-run")
    yield "finish", shell.type("migrate finish")
    yield "guard", shell.type("migrate guard")
    shell.type("migrate lab verdict")


def _start_lab(shell: Shell, world: str) -> None:
    shell.type(f'eval "$(migrate lab up --world {world})"')
    if not shell.has_lab:  # `eval` succeeds even then, and the next commands would look for real clusters
        raise ScreenError(f"The lab has not started. To see why: migrate lab up --world {world}")


def _app_with_data(shell: Shell) -> NamedScreens:
    shell.type("migrate advance task vm-snapshots")
    yield "prepare-app", shell.type("migrate advance app vaultwarden")
    yield "move-app", shell.type("migrate advance app vaultwarden")
    yield "status", shell.type("migrate status")
    shell.type("migrate lab wait 1h")
    yield "rollback-app", shell.type("migrate rollback app vaultwarden")
    shell.type("migrate advance app vaultwarden")


def _other_apps(shell: Shell) -> NamedScreens:
    yield "prepare-other-apps", shell.type("migrate advance")
    yield "move-other-apps", shell.type("migrate advance")
    shell.type("migrate lab wait 48h")
    yield "commit-app", shell.type("migrate advance app vaultwarden")
    yield "commit-other-apps", shell.type("migrate advance")


def _leave_out_git(shell: Shell) -> None:
    """The lab has no repository to which the operator could push."""
    for phase in (shell.folder / "phases").glob("*-end-of-k3s.yaml"):
        phase.write_text(re.sub(rf"  - task: {GIT_TAKES_OVER}\b.*\n", "", phase.read_text(encoding="utf-8")), encoding="utf-8")


GUIDES = {"docs/start/try-it.md": try_it, "docs/start/three-machines.md": three_machines}
