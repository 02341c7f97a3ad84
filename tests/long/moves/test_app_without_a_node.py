"""An app with a volume of Ceph that a drain has left without a node on K3s, as its plan accepts."""

import pytest
import yaml

from portkey_migrate.commands.rehearsal import processes, repeated_advance, run, subjects
from tests.support.lab_operator import REPO, LabOperator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
APP = "app/vaultwarden"
#: Only the first machine has the device that the app requests.
WORLD = """
like: portkey-start
clusters:
  source:
    nodes: {metal1: {resources: {gpu.intel.com/i915: "0"}}}
    platform: {intel-device-plugins-gpu: {daemonset: intel-gpu/intel-gpu-plugin, image: "intel/intel-gpu-plugin:1", labels: {app: intel-gpu-plugin}}}
apps: {vaultwarden: {requests: {gpu.intel.com/i915: "1"}}}
"""


def test_move_of_a_waiting_app_is_rolled_back_and_repeated(tmp_path):
    home, world = subjects.write_world_plan(REPO, tmp_path / "plan", ("speedtest", "pairdrop", "excalidraw", "vaultwarden")), tmp_path / "world.yaml"
    world.write_text(WORLD)
    operator = LabOperator(home, tmp_path / "state", None, tmp_path / "operator")
    for file, change in (
        ("migration", lambda plan: plan["nodes"]["metal2"].update({"accept-waiting": ["vaultwarden"]})),
        ("apps", lambda plan: plan["apps"]["vaultwarden"].pop("window")),
    ):
        path = home / "phases" / f"{file}.yaml"
        change(plan := yaml.safe_load(path.read_text()))
        path.write_text(yaml.safe_dump(plan, sort_keys=False))
    processes.import_modules()
    with run.start_rehearsal(run.RehearsalRequest("all", world=str(world), draws=False), home, operator.state, tmp_path) as rehearsal:
        operator.lab = rehearsal.lab
        operator.wait(run.WARM_UP_SECONDS)
        assert repeated_advance.advance_to(rehearsal, "app/speedtest"), rehearsal.commands[-1]
        assert rehearsal.advance(APP, "transferred"), rehearsal.commands[-1]
        back = operator.run_command("rollback", APP, "-y")
        assert (back.code, "no node on K3s" in back.err) == (0, True), back.err
        assert rehearsal.advance(APP, "protected"), rehearsal.commands[-1]
        assert "The rest of the plan takes at least" in operator.run_command("status").out
        alone = operator.run_command("rollback", APP, "-y")
        assert (alone.code, "migrate rollback all" in alone.err) == (3, True), alone.err
        assert rehearsal.run_command("rollback", "all").code == 0, rehearsal.commands[-1]
        operator.wait(120)
        assert operator.lab.ask("users")["vaultwarden"]["serves"] == "source"
