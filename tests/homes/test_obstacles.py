"""If no order works, `init` names each cause once in at most ten lines, and an order is found after its lines were followed."""

import re

import pytest

from portkey_migrate.inspection.assignment.objects import ObjectMeta
from tests.homes.machines import agent
from tests.homes.remedies import fix_of, with_pods
from tests.support import longhorn_homes
from tests.support.manifests import manifest, website

FINISH = "plan-can-finish"
DESK = {"key": "desk", "value": "true", "effect": "NoSchedule"}


@pytest.fixture(autouse=True)
def _terminal(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")


def apps(count):
    for number in range(count):
        yield manifest(f"Namespace//app{number}")
        yield from website(f"app{number}", f"app{number}")


def obstacles(home):
    """Plans, or plans again. Returns each obstacle as one line."""
    screen = home.migrate("init", *(["--replan"] if (home.folder / "phases").exists() else [])).out
    home.decide(way="copy", method="copy")
    found = re.findall(r"(?ms)^! No order.*?(?=\n\n)", screen)
    for lines in map(str.splitlines, found):
        assert (len(lines) <= 10, max(map(len, lines)) <= 80) == (True, True), "\n".join(lines)
    assert ("Next: migrate init --replan" in screen) == bool(found)
    assert not any("No order" in doubt for doubt in home.plan.doubts)
    return [" ".join(part.replace("\\\n", "").split()) for part in found]


def can_finish(home):
    return {check["verdict"] for check in home.preflight() if check["check"] == FINISH} <= {"ok", "warn"}


def node(home, name):
    return home.k3s.objects["Node", "", name]


@pytest.mark.parametrize("count", [1, 40])
def test_taint_is_named_once(load, count):
    home = load("one-machine", {**agent("cellar", "192.0.2.12", "8Gi"), "spec": {"taints": [DESK]}}, *apps(count))
    (said,) = obstacles(home)
    assert "Pods have to run on cellar, and do not tolerate the taint desk=true:NoSchedule" in said
    assert said.endswith("kubectl --context k3s taint node cellar desk:NoSchedule-")
    if count == 1:
        assert "desk:NoSchedule-" in fix_of(home, FINISH)
    node(home, "cellar")["spec"] = {}
    assert not obstacles(home)


def test_only_the_taint_that_is_in_the_way_is_named(load):
    home = load("three-machines", *apps(1))
    for name in ("cellar", "porch"):
        node(home, name)["spec"] = {"taints": [DESK]}
    (said,) = obstacles(home)
    (name,) = re.findall(r"taint node (\w+) desk", said)
    node(home, name)["spec"] = {}
    assert (obstacles(home), can_finish(home)) == ([], True)


def test_two_causes_are_named_together(load):
    home = load("one-machine", {**agent("cellar", "192.0.2.12", "8Gi"), "spec": {"taints": [DESK]}}, *apps(1))
    node(home, "attic")["spec"] = {"unschedulable": True}
    taint, cordon = obstacles(home)
    assert ("taint node cellar" in taint, "uncordon attic" in cordon) == (True, True)


def test_cause_without_lines_is_named_beside_a_taint_and_without_an_evening_that_would_fail(load):
    """On Talos, the label of a control plane has no value."""
    selector = {"node-role.kubernetes.io/control-plane": "true"}
    selecting = [with_pods(found, nodeSelector=selector) if found["kind"] == "Deployment" else found for found in apps(30)]
    home = load("one-machine", {**agent("cellar", "192.0.2.12", "8Gi"), "spec": {"taints": [DESK]}}, *selecting, *apps(1))
    taint, labels = obstacles(home)
    assert "desk:NoSchedule-" in taint
    assert ("and 27 more: app1 needs labels or devices that no Talos node has" in labels, "all-at-once" in labels) == (True, False)


def test_one_command_frees_a_machine_of_any_number_of_last_replicas(load):
    def volumes(machines):
        for number in range(24):
            yield from longhorn_homes.app(f"app{number}", 1, [machines[number % len(machines)]])

    def load_with(*parts):
        return longhorn_homes.with_disks(load(*longhorn_homes.longhorn(1), *parts))

    home = load_with(*volumes(longhorn_homes.MACHINES))
    (said,) = obstacles(home)
    (evicted,) = re.findall(r"patch nodes.longhorn.io (\w+) --type=merge", said)
    for key in [key for key in home.k3s.objects if key[0].startswith("Replica")]:
        del home.k3s.objects[key]
    of_longhorn = longhorn_homes.longhorn_node(evicted, longhorn_homes.DEFAULT_DISK)
    of_longhorn["spec"] |= {"allowScheduling": False, "evictionRequested": True}
    home.k3s.put(of_longhorn, *volumes([name for name in longhorn_homes.MACHINES if name != evicted]))
    assert (obstacles(home), next(iter(home.plan.nodes))) == ([], evicted)
    assert not [*home.folder.glob("talos/longhorn*")]  # Longhorn on Talos uses the disk of that machine again


def test_app_from_git_gets_a_label_in_place_of_the_name_of_its_machine(load):
    home = load("three-machines", "pinned-folder")
    (said,) = obstacles(home)
    assert "label node porch stands-for-porch=true" in said
    assert 'Deployment player and CronJob player-tidy with: nodeSelector: { stands-for-porch: "true" }' in said
    ObjectMeta(node(home, "porch")).labels["stands-for-porch"] = "true"
    for key in (("Deployment", "player", "player"), ("CronJob", "player", "player-tidy")):
        home.k3s.put(with_pods(home.k3s.objects[key], nodeSelector={"stands-for-porch": "true"}))
    assert (obstacles(home), can_finish(home), home.plan.node_names) == ([], True, {})
    first = next(iter(home.plan.nodes.values()))
    assert "stands-for-porch" in home.read(first.machine.patches[-1])
