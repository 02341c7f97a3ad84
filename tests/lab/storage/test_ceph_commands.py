"""`rbd` and `ceph` commands: exit codes and output as measured (facts/ceph#exit-codes-and-json)."""

import json
from typing import Any

import pytest

from portkey_migrate.lab.world import Simulation

Operator = Any


def run_command(operator: Operator, *argv: str) -> Any:
    return operator.run(*argv)


def test_each_command_takes_three_to_six_tenths_of_a_second(operator: Operator) -> None:
    """A command in the Rook toolbox Pod takes as long."""
    assert all(0.3 <= run_command(operator, "rbd", "status", operator.image_spec)["takes"] <= 0.6 for _ in range(20))


def test_status_lists_the_node_of_the_pod_as_the_only_watcher(operator: Operator) -> None:
    (watcher,) = json.loads(run_command(operator, "rbd", "--client-mount-timeout", "5", "status", operator.image_spec, "--format", "json")["stdout"])[
        "watchers"
    ]
    assert set(watcher) == {"address", "client", "cookie"}
    node = operator.get("source", "Node", operator.pods("source")[0]["spec"]["nodeName"], "")
    assert watcher["address"].startswith(f"{node['status']['addresses'][0]['address']}:0/")


def test_second_snapshot_of_the_same_name_fails(operator: Operator) -> None:
    """`rbd snap ls` prints booleans as strings."""
    assert run_command(operator, "rbd", "snap", "create", f"{operator.image_spec}@t0")["code"] == 0
    second = run_command(operator, "rbd", "snap", "create", f"{operator.image_spec}@t0")
    assert (second["code"], "rbd: failed to create snapshot: (17) File exists" in second["stderr"]) == (17, True)
    (snapshot,) = json.loads(run_command(operator, "rbd", "snap", "ls", operator.image_spec, "--format", "json")["stdout"])
    assert (snapshot["name"], snapshot["protected"], set(snapshot)) == ("t0", "false", {"id", "name", "size", "protected", "timestamp"})


def test_diff_lists_the_extents_written_after_the_snapshot(operator: Operator) -> None:
    """A failed `rbd diff` also prints `[]`, with exit code 2."""
    run_command(operator, "rbd", "snap", "create", f"{operator.image_spec}@t0")
    diff = ("rbd", "diff", "--from-snap", "t0", operator.image_spec, "--format", "json")
    assert run_command(operator, *diff)["stdout"] == "[]"
    operator.wait(5)
    extents = json.loads(run_command(operator, *diff)["stdout"])
    assert len(extents) == 10
    assert extents[0]["exists"] == "true"
    failed = run_command(operator, "rbd", "diff", "--from-snap", "never", operator.image_spec, "--format", "json")
    assert (failed["code"], failed["stdout"]) == (2, "[]")


@pytest.mark.parametrize(
    ("argv", "code"),
    [
        (("rbd", "status", "ceph-blockpool/none"), 2),
        (("rbd", "info", "ceph-blockpool/none", "--format", "json"), 2),
        (("rbd", "status"), 22),
        (("rbd", "frobnicate", "x"), 1),
        (("rbd", "status", "x", "--nonsense"), 1),
        (("rbd", "snap", "create", "SPEC"), 22),
        (("rbd", "snap", "create", "SPEC@x", "--format", "json"), 1),
        (("rbd", "snap", "rm", "SPEC@never"), 2),
        (("ceph", "osd", "blocklist", "add", "nonsense"), 22),
        (("ceph", "osd", "blocklist", "add", "192.168.0.11"), 13),
        (("ceph", "osd", "blocklist", "rm", "192.0.2.1:0/1"), 0),
        (("ceph", "osd", "frobnicate"), 22),
    ],
)
def test_exit_codes_match_those_of_ceph(argv: tuple[str, ...], code: int, operator: Operator) -> None:
    """See facts/ceph#exit-codes-and-json."""
    assert run_command(operator, *(word.replace("SPEC", operator.image_spec) for word in argv))["code"] == code


def test_blocklist_output_is_followed_by_a_second_document(operator: Operator, world: Simulation) -> None:
    """So the whole output is not valid JSON. Removing an entry needs a capability of its own (facts/ceph#blocklist)."""
    (address,) = operator.watchers()
    assert run_command(operator, "ceph", "osd", "blocklist", "add", address, "600")["code"] == 0
    text = run_command(operator, "ceph", "osd", "blocklist", "ls", "--format", "json")["stdout"]
    entries, end = json.JSONDecoder().raw_decode(text.strip())
    assert ([entry["addr"] for entry in entries], text.strip()[end:]) == ([address], "[]")
    assert operator.serving_cluster() == "none"
    world.ceph.caps["blocklist-rm"] = False
    assert run_command(operator, "ceph", "osd", "blocklist", "rm", address)["code"] == 13
    operator.wait(601)
    assert run_command(operator, "ceph", "osd", "blocklist", "ls", "--format", "json")["stdout"].strip() == "[]"


def test_ledger_records_only_changing_commands_with_their_session(operator: Operator, world: Simulation) -> None:
    world.store.ledger.clear()
    run_command(operator, "rbd", "status", operator.image_spec)
    assert world.store.ledger == []
    world.command_session = "s4"
    run_command(operator, "rbd", "snap", "create", f"{operator.image_spec}@t0")
    (line,) = world.store.ledger
    assert (line["cluster"], line["session"], line["kind"], line["changed"]) == ("ceph", "s4", "Snapshot", True)
