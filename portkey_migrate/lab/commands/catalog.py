"""The commands of operators, as the lab runs them: `kubectl`, `helm` and `ansible-playbook`.

A command is a function (world, argv, stdin) that returns `{code, stdout, stderr, takes}`. A command that waits returns `then` as well: the command
line that continues it after `takes` seconds. If the caller kills it before, it does not continue.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import ansible, helm, kubectl, restic, talosctl
from portkey_migrate.lab.world import Simulation

COMMANDS: dict[str, Callable[[Any, Sequence[str], str], Result]] = {
    "kubectl": kubectl.kubectl,
    "helm": helm.helm,
    "ansible-playbook": ansible.ansible_playbook,
    "talosctl": talosctl.talosctl,
    "restic": restic.restic,
}
_CHANGES: dict[str, Callable[[Sequence[str]], bool]] = {
    "kubectl": kubectl.changes,
    "helm": helm.changes,
    "ansible-playbook": ansible.changes,
    "talosctl": talosctl.changes,
    "restic": restic.changes,
}


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    """Whether a command line changes something, so that faults and crash points can hit it."""
    return argv[0] in _CHANGES and _CHANGES[argv[0]](argv)
