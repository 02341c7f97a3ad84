"""The time servers in a configuration, and the check `talos-gets-the-time`."""

from dataclasses import replace

import pytest

from portkey_migrate.core.model import NodeInventory
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.machines.talos.steps import ApplyConfig
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.talos.configuration import Setup
from portkey_migrate.systems.talos.documents import documents

OLD = Hardware(time_servers=("clock.example",), is_synchronized=True)
PATCHES = ("{kind: TimeSyncConfig, ntp: {servers: [own.example]}}", "machine: {time: {disabled: true}}")


def context_with(home, hardware, patch):
    (home.folder / "patch.yaml").write_text(patch)
    context = home.context("metal2")
    context.node = replace(context.node, machine=replace(context.node.machine, patches=("patch.yaml",)))
    context.machine = NodeInventory("metal2", home.addresses["metal2"], hardware=hardware)
    return context


@pytest.mark.parametrize(
    ("hardware", "patch", "passes"),
    [
        (None, "", False),
        (OLD, "", True),
        (replace(OLD, is_synchronized=False), "", False),
        (replace(OLD, time_servers=("192.168.0.1",)), "", False),
        *((None, patch, True) for patch in PATCHES),
    ],
)
def test_machine_without_the_time(home, hardware, patch, passes):
    check, context = check_by_id("talos-gets-the-time"), context_with(home, hardware, patch)
    assert check.id in ApplyConfig("metal2").required_checks
    assert check.run(context).verdict == "ok"
    home.machine("metal2").has_time = False
    result = check.run(context)
    assert (result.passes, "TimeSyncConfig" in result.fix) == (passes, not passes)


@pytest.mark.parametrize("patch", ["", *PATCHES])
def test_servers_of_the_old_system_and_of_dhcp_are_kept_unless_a_patch_sets_the_time(home, patch):
    setup = Setup(**ApplyConfig("metal2").sent_only(context_with(home, OLD, patch))["setup"])
    servers = [document["ntp"]["servers"] for document in documents(setup.patch()) if document.get("kind") == "TimeSyncConfig"]
    assert servers == ([] if patch else [["clock.example", "192.168.0.1", "time.cloudflare.com"]])
