"""The plan of a rehearsal: without the apps that the simulated clusters do not have."""

import shutil
from pathlib import Path

from portkey_migrate.commands.rehearsal import subjects
from portkey_migrate.commands.session import session

APPS = ("speedtest", "vaultwarden")


def test_absent_apps_are_left_out_with_the_needs_for_them(repo: Path, tmp_path: Path) -> None:
    plan = session.load_plan(subjects.write_world_plan(repo, tmp_path / "plan", APPS))
    assert set(plan.apps) == {*APPS}
    moved = {item.subject.removeprefix("app/") for phase in plan.phases for row in phase.items for item in row if item.subject.startswith("app/")}
    assert moved == {*APPS}
    assert {"metal0", "metal3"} <= set(plan.nodes)


def test_plan_of_a_rollback_ends_before_the_disks_of_k3s_are_destroyed(repo: Path, tmp_path: Path) -> None:
    home = shutil.copytree(repo / "phases", tmp_path / "home" / "phases").parent
    (home / "talos").symlink_to(repo / "talos")
    with (home / "phases" / "5-cleanup.yaml").open("a") as last:
        last.write("  - task: free-k3s-disks\n  - {task: retire-k3s-kubeconfig, ask: Is it deleted}\n")
    plan = session.load_plan(subjects.write_world_plan(home, tmp_path / "plan", APPS, rolls_back=True))
    assert {"task/free-k3s-disks", "task/retire-k3s-kubeconfig"}.isdisjoint(plan.subjects())
    assert "task/no-problem-for-a-week" in plan.subjects()


def test_usb_device_is_left_out_with_the_machine_that_gets_it(tmp_path):
    (tmp_path / "home" / "phases").mkdir(parents=True)
    (tmp_path / "home" / "phases" / "apps.yaml").write_text("apps: {radio: {method: handover, usb: {node: metal1, mapping: zigbee}}}")
    for node, is_kept in (("metal1", False), ("metal2", True)):
        plan = subjects.write_world_plan(tmp_path / "home", tmp_path / node, ["radio"], [f"node/{node}"])
        assert ("zigbee" in (plan / "phases" / "apps.yaml").read_text()) == is_kept
