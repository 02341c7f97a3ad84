"""The generated commands that upgrade Talos, pasted into a shell that does not stop at errors by itself."""

import re
import subprocess

import pytest

from portkey_migrate.commands.session.talos import write_folder
from portkey_migrate.machines.talos.patch_files import Machine
from portkey_migrate.systems.talos.configuration import Setup

pytestmark = pytest.mark.world("subprocess")
TALOSCTL = 'calls=0; talosctl() { echo "$1 $3"; calls=$((calls + 1)); [ $calls != $failing ]; }\n'


@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_nothing_follows_a_failed_upgrade_or_an_unhealthy_cluster(home, shell):
    health = "health 192.168.0.11"
    machines = []
    calls = [health]
    for name, node in home.plan.nodes.items():
        machines.append(Machine(Setup.of(node, home.plan, address=f"{home.addresses[name]}/24", mac=home.macs[node.vm], disk="/dev/vdb")))
        calls += [f"upgrade {home.addresses[name]}", health]
    write_folder(home.folder / "machines", machines, home.plan, home.credentials)
    block = re.search(r"(?s)## Upgrade Talos.*?```sh\n(.*?)```", (home.folder / "machines/README.md").read_text())[1]

    def paste(failing):
        ran = subprocess.run([shell], input=f"failing={failing}; {TALOSCTL}{block}", capture_output=True, text=True, check=False)
        return ran.returncode, ran.stdout.splitlines()

    assert paste(failing=0) == (0, [*calls, "These machines now run Talos the-new-version."])
    for failing in range(1, len(calls) + 1):
        assert paste(failing) == (1, calls[:failing])
