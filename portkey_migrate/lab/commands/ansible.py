"""`ansible-playbook`: reports a success for each machine in `--limit`. The lab does not run the tasks of a playbook.

Reproduces facts/platform-components#ansible and facts/simplifications#platform-components.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from typing import TYPE_CHECKING

from portkey_migrate.lab.commands.command_line import Result

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: A part of the simulation: no play matches a machine.
NO_MACHINES = "ansible-without-machines"


def changes(argv: Sequence[str]) -> bool:
    return "--check" not in argv and "-C" not in argv


def ansible_playbook(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    """A play that matches no host is skipped, and that is no failure."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--limit", "-l", nargs="?")
    limit = parser.parse_known_args(argv[1:])[0].limit
    if NO_MACHINES in world.parts or not limit:
        text = "skipping: no hosts matched\n\nPLAY RECAP\n"
    else:
        text = "The lab runs no task of a playbook.\n\nPLAY RECAP\n" + "".join(f"{host} : ok=1 failed=0\n" for host in limit.split(","))
    return {"code": 0, "stdout": text, "stderr": "", "takes": world.latency("ansible")}
