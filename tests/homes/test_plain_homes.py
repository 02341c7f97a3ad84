"""Homes without any special trait."""

from tests.homes.remedies import blocks
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, workload

NOTES = [manifest("Namespace//notes"), workload("Deployment/notes/notes")]


def test_one_machine_is_converted_in_an_evening(load):
    home = load("one-machine", *NOTES)
    home.init(all_at_once=True)
    assert home.order.index("task/export-k3s") < home.order.index("node/attic") < home.order.index("task/install-cilium")
    assert home.findings() == {}


def test_owner_of_one_machine_is_told_of_the_evening(load):
    assert "--strategy all-at-once" in load("one-machine", *NOTES).init()


def test_server_of_three_machines_is_converted_last(load):
    home = load("three-machines", *NOTES)
    home.init()
    first, *_, last = (subject for subject in home.order if subject.startswith("node/"))
    assert home.order.index(first) < home.order.index("app/notes") < home.order.index(last)
    assert last == "node/attic"
    assert set(home.plan.nodes) == {"attic", "cellar", "porch"}
    assert home.findings() == {}


def test_init_container_and_sidecar_block_nothing(load):
    home = load("three-machines", "init-containers")
    home.init()
    assert blocks(home) == set()


def test_command_that_confirms_the_clusters_keeps_the_wanted_state(load):
    home = load("one-machine", *NOTES, talos=fresh_talos())
    home.init()
    printed = home.migrate("advance", "app", "notes", "--to", "prepared")
    assert "migrate advance app notes --to prepared --confirm" in printed.text
