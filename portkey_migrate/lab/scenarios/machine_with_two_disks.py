"""Talos finds another disk than the one that was chosen for it (facts/talos#the-right-disk)."""

import json
from collections.abc import Sequence
from typing import Any

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.scenarios.talosctl import real_talosctl, replace_talosctl
from portkey_migrate.lab.world import Simulation

OTHER_DISKS = [{"metadata": {"id": name}, "spec": {"dev_path": f"/dev/{name}", "size": 53687091200}} for name in ("sdx", "sdy")]


def talosctl_with_other_disks(world: Simulation, argv: Sequence[str], stdin: str) -> dict[str, Any]:
    found = real_talosctl(world, argv, stdin)
    return {**found, "stdout": "".join(map(json.dumps, OTHER_DISKS))} if "disks" in argv and not found["code"] else found


def apply(world: Simulation, _node: str) -> None:
    replace_talosctl(world, talosctl_with_other_disks)


SCENARIO = Scenario("machine-with-two-disks", "Each machine shows Talos two disks that cannot be told apart.", apply, subject="node")
