"""The settings name only K3s. `migrate` creates the new cluster with `talosctl`, and moves an app to it."""

from collections.abc import Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.core.model import NEW_NODE
from portkey_migrate.core.model.inventory import NodeInventory
from portkey_migrate.journal.rows import Statement
from portkey_migrate.journal.writer import Journal
from portkey_migrate.lab.connection.kubeconfig import kubeconfig
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.systems.local.real import RealClock, RealIds
from tests.machines.talos.fake_talosctl import Machine, Talosctl
from tests.support.lab_operator import LabOperator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
MIGRATION = """\
schema: portkey.dev/v1
name: two-apps
timezone: Europe/Berlin
source: { kind: k3s }
target: { kind: talos, vip: 192.168.0.99, talos: v1.12.3, kubernetes: v1.35.0 }
nodes:
  new0: { vm: 104, becomes: controlplane, new: { host: gondor, ip: 10.0.0.13, cpu: 4, memory: 8192 } }
"""
APPS = "apps:\n  alpha: { method: stateless }\n"
PHASE = "goal: The new cluster exists\ndo:\n  - task: bootstrap-etcd\n  - { app: alpha, to: prepared }\n"


def run_talosctl(talosctl: Talosctl, world: Simulation, argv: Sequence[str], stdin: str) -> dict[str, Any]:
    result = talosctl(argv, 0.0, stdin)
    return {"code": result.code, "stdout": result.stdout, "stderr": result.stderr, "takes": 0.1}


def make_world() -> Simulation:
    """The new cluster runs, but nobody has a kubeconfig of it."""
    world = worlds.make("small", 1)
    config = yaml.safe_load(kubeconfig(world))
    config["contexts"] = [{"name": "admin@two-apps", "context": {"cluster": "target", "user": "target"}}]
    machine = Machine("bc:24:11:00:00:01", name="new0", role="controlplane")
    talosctl = Talosctl({"10.0.0.13": machine}, kubeconfig=yaml.safe_dump(config))
    world.commands["talosctl"] = partial(run_talosctl, talosctl)
    return world


def write_plan(home: Path) -> Path:
    phases = home / "phases"
    phases.mkdir(parents=True)
    for name, text in {"migration": MIGRATION, "apps": APPS, "1-new-cluster": PHASE}.items():
        (phases / f"{name}.yaml").write_text(text)
    return home


def prepare(operator: LabOperator) -> None:
    """Talos is installed on new0, and the settings do not name the target."""
    folder = Path(operator.lab.path).parent
    settings = yaml.safe_load((folder / "settings.yaml").read_text())
    del settings["target"]
    (folder / "settings.yaml").write_text(yaml.safe_dump(settings))
    credentials = folder / "operator" / "two-apps"
    credentials.mkdir(mode=0o700, parents=True)
    (credentials / "secrets.yaml").touch(mode=0o600)
    (credentials / "secrets.yaml").write_text("cluster: {id: made}\n")


def install_new0(operator: LabOperator) -> None:
    with Journal.open(operator.state, world="lab:1", clock=RealClock(), ids=RealIds()) as journal:
        found = NodeInventory("new0", "10.0.0.13", host="gondor")
        journal.record_statement("node/new0", "installed", Statement(NEW_NODE, asdict(found)))


def test_new_cluster_is_created_and_used(tmp_path: Path) -> None:
    processes.import_modules()
    with processes.lab(make_world, tmp_path / "lab", tmp_path / "state") as lab:
        operator = LabOperator(write_plan(tmp_path / "home"), tmp_path / "state", lab, tmp_path)
        prepare(operator)
        for command in ("status", "lint", "roles", "pin --replace --confirm two-apps", "pin"):
            assert operator.run_command(*command.split()).code == 0, operator.results[-1]
        for command in ("preflight", "preflight app alpha"):
            checked = operator.run_command(*command.split())
            assert (checked.code, "Only K3s was checked" in checked.out, checked.out.splitlines()[-1]) == (0, True, "Next: migrate advance")
        assert "refuses the move at present: Talos does not exist yet" in checked.out
        refused = operator.run_command("advance", "app", "alpha")
        assert refused.code == 3, refused
        assert "Talos does not exist yet" in refused.err
        assert refused.err.endswith(" migrate advance\n")
        install_new0(operator)
        advanced = operator.run_command("advance")
        assert advanced.code == 0, advanced
        assert operator.states()["app/alpha"] == "prepared"
        assert "admin@two-apps" in operator.run_command("pin").out
        refused = operator.run_command("rollback", "task", "bootstrap-etcd")
        assert (refused.code, "these are on the new cluster: alpha" in refused.err) == (3, True), refused
        assert operator.run_command("rollback", "app", "alpha", "--to", "planned").code == 0
        assert operator.run_command("rollback", "task", "bootstrap-etcd").code == 0
        assert "admin@two-apps" not in operator.run_command("pin").out
