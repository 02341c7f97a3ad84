"""The commands of operators, as the lab runs them.

A command is a function (world, argv, stdin) that returns `{code, stdout, stderr, takes}`. A command that waits returns `then` as well: the command
line that continues it after `takes` seconds. If the caller kills it before, it does not continue.
"""

from collections.abc import Callable, Sequence

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import ansible, helm, kubectl, restic, talosctl
from portkey_migrate.lab.machines import machine
from portkey_migrate.lab.storage import rbd
from portkey_migrate.lab.world import Simulation

#: Program → the function that runs it, and the one that says whether a command line changes something.
COMMANDS: dict[str, tuple[Callable[[Simulation, Sequence[str], str], Result], Callable[[Simulation, Sequence[str]], bool]]] = {
    "kubectl": (kubectl.kubectl, kubectl.changes),
    "helm": (helm.helm, helm.changes),
    "ansible-playbook": (ansible.ansible_playbook, ansible.changes),
    "talosctl": (talosctl.talosctl, talosctl.changes),
    "restic": (restic.restic, restic.changes),
    "rbd": (rbd.rbd, rbd.changes),
    "ceph": (rbd.ceph_command, rbd.changes),
    "ssh": (machine.ssh, machine.ssh_changes),
}


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    """Whether a command line changes something, so that faults and crash points can hit it."""
    return argv[0] in COMMANDS and COMMANDS[argv[0]][1](world, argv)
