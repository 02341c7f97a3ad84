"""`migrate preflight` gives the plans of releases the verdicts that 9ab15901 has given them. It may add warnings, and nothing that blocks.

That commit has run this file to record them (tests/releases/README.md#verdicts), so it uses only the helpers which that commit has.
"""

import json
import os
import re
import shutil
from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.traffic.answers import named_networks
from tests.homes.conftest import load  # noqa: F401 (a fixture)
from tests.homes.remedies import build_images_for
from tests.releases.replay import HERE
from tests.releases.same_lab import make_world
from tests.releases.stories import STORIES
from tests.support.lab_operator import LabOperator
from tests.support.manifests import manifest, workload

pytestmark = pytest.mark.world("fork")
PLAN = "phases/migration.yaml"
NOTES = [manifest("Namespace//notes"), workload("Deployment/notes/notes")]
#: What `migrate init` of the releases has written. The last one stays in the plan.
ENDINGS = {"0": "", "1": "accept-losses:\n", **{str(n): f"edition: {n}\naccept-losses:\n" for n in (2, 3, 4, 6, 5)}}


def compare(name, printed):
    checks = (check for check in json.loads(printed.out)["checks"] if check["verdict"] not in ("ok", "skip"))
    found = {f"exit {printed.code}", *(f"{check['verdict']} {check['subject']} {check['check']}" for check in checks)}
    if file := os.environ.get("PKM_RECORD_VERDICTS"):
        with Path(file).open("a") as record:
            yaml.safe_dump({name: sorted(found)}, record)
        return
    recorded = set(yaml.safe_load((HERE / "9ab15901/verdicts.yaml").read_text())[name])
    assert {line for line in found if line in recorded or not line.startswith("warn ")} == recorded, name


def recorded_plans():
    """One folder for each text of a plan, because most releases have the same ones."""
    by_text = {}
    for phases in sorted(HERE.glob("*/*/phases")):
        if phases.parent.name != "cloudnative-pg":  # the lab has no such app
            by_text.setdefault("".join(file.read_text() for file in sorted(phases.iterdir())), phases.parent)
    return [str(folder.relative_to(HERE)) for folder in by_text.values()]


@pytest.mark.parametrize("plan", recorded_plans())
def test_recorded_plan(tmp_path, plan):
    story = STORIES.get(Path(plan).name)
    home = shutil.copytree(HERE / plan, tmp_path / "plan")
    state = tmp_path / "state"
    processes.import_modules()
    with processes.lab(lambda: make_world(story.world if story else "portkey", home), tmp_path / "lab", state) as lab:
        compare(plan, LabOperator(home, state, lab, tmp_path).run_command("preflight", "-o", "json"))


# ---- The recorded plans have no edition and accept nothing. These homes have findings that depend on both. ----


def compare_editions(name, home, *subject, line=""):
    """Leaves the plan at edition 5. `line`: one for `accept-losses`, as releases have printed it."""
    beginning = re.sub(r"(?m)^(edition|accept-losses):.*\n", "", home.read(PLAN))
    accepted = {"accepted": f"{ENDINGS['5']}- {line}\n"} if line else {}
    for edition, ending in (accepted | ENDINGS).items():
        (home.folder / PLAN).write_text(beginning + ending)
        compare(f"{name} {edition}", home.migrate("preflight", *subject, "-o", "json"))


@pytest.fixture
def home_with(request):
    def planned(*parts, all_at_once=False):
        home = request.getfixturevalue("load")(*parts)
        home.init(all_at_once=all_at_once)
        return home

    return planned


def test_imported_image(home_with):
    compare_editions("image", home_with("one-machine", "imported-image", all_at_once=True), line="app/bot:images")


def test_address_that_ends(home_with):
    compare_editions("address", home_with("one-machine", "tailscale-service", all_at_once=True), line="app/admin:addresses")


def test_port_of_a_node(home_with):
    notes = workload("Deployment/notes/notes")
    notes["spec"]["template"]["spec"]["hostNetwork"] = True
    compare_editions("host port", home_with("three-machines", NOTES[0], notes), line="app/notes:host-ports")


def test_image_of_another_architecture(home_with):
    home = home_with("boards")
    build_images_for(home, "arm64")
    compare_editions("architecture", home, line="app/notes:architecture")
    home.edit(f"phases/{home.plan.phase_of('app/notes')}.yaml", "\ndo:", "\naccept: {plan-can-finish: it gets another image}\ndo:")
    compare("order accepted", home.migrate("preflight", "-o", "json"))


def test_later_machine(home_with):
    home = home_with("three-machines", *NOTES)
    home.edit(PLAN, home.plan.nodes["attic"].mac, "02:00:00:00:00:07")
    compare_editions("later machine", home, "node", "cellar")
    home.edit(f"phases/{home.plan.phase_of('node/attic')}.yaml", "\ndo:", "\naccept: {plan-can-finish: it gets another card}\ndo:")
    compare("later machine accepted", home.migrate("preflight", "node", "cellar", "-o", "json"))


def test_trusted_proxies(home_with, monkeypatch):
    home = home_with("one-machine", "external-ips", "own-dns", all_at_once=True)
    (node,) = home.k3s.all("Node")
    home.k3s.put({**node, "spec": {"podCIDR": "10.42.0.0/24"}})
    monkeypatch.setattr(named_networks, "run_in", lambda *_: CommandResult(0, "proxies\t10.42.0.0/16\t/config/configuration.yaml", ""))
    # The releases have given Talos other networks than those of K3s.
    (home.folder / PLAN).write_text(home.read(PLAN).replace(": 10.42.0.0/16", ": 10.244.0.0/16").replace(": 10.43.0.0/16", ": 10.96.0.0/12"))
    compare_editions("proxies", home)


# ---- What the preflight of the whole plan finds in the machines ----


def answer_as_a_board(machine, line):
    return "bios\naarch64\n\nRaspberry Pi 4 Model B Rev 1.4\n" if machine == "porch" and "SecureBoot" in line else None


def run_kured_without_its_task(home):
    home.k3s.put(workload("DaemonSet/kube-system/kured", image="ghcr.io/kubereboot/kured:1.17.0"))
    for file in home.folder.glob("phases/[0-9]*"):
        file.write_text(re.sub(r"(?m)^.*task: pause-k3s-reboots.*\n", "", file.read_text()))


FAULTS = {
    "board": lambda home: setattr(home, "ssh", answer_as_a_board),
    "no ssh": lambda home: setattr(home, "ssh", lambda *_: CommandResult(255, "", "Permission denied (publickey).")),
    "other card": lambda home: home.edit(PLAN, home.plan.nodes["attic"].mac, "02:00:00:00:00:07"),
    "other talosctl": lambda home: setattr(home.world.talos, "version", "v1.9.0"),
    "kured": run_kured_without_its_task,
}


@pytest.mark.parametrize("strategy", ["rolling", "all-at-once"])
@pytest.mark.parametrize("fault", FAULTS)
def test_fault_of_a_machine(home_with, fault, strategy):
    home = home_with("three-machines", *NOTES, all_at_once=strategy == "all-at-once")
    FAULTS[fault](home)
    compare_editions(f"{fault} {strategy}", home)
