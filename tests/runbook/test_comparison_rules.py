"""When the comparison with the runbook fails, and how it is printed."""

from __future__ import annotations

from typing import Any

from benchmarks.runbook_compared import MIGRATE, RUNBOOK, WITHOUT_SELF_HEAL, table, unexpected_results
from benchmarks.runbook_page import replication_destination
from portkey_migrate.lab.network.dns import Dns


def rows(**changes: dict[str, Any]) -> list[dict[str, Any]]:
    """The expected results of one seed, with the changes of a test."""
    good = {RUNBOOK: (5000, 3000.0), WITHOUT_SELF_HEAL: (1200, 600.0), MIGRATE: (0, 0.0)}
    figures = {name: {"lost_writes": lost, "double_writer_seconds": double, "outage_seconds": 20.0} for name, (lost, double) in good.items()}
    return [{"row": name, "seed": 1, **values, **changes.get(name, {})} for name, values in figures.items()]


def test_expected_comparison_has_no_error() -> None:
    assert unexpected_results(rows()) == []


def test_runbook_without_lost_writes_is_an_error() -> None:
    assert unexpected_results(rows(runbook={"lost_writes": 0})) == ["seed 1: the runbook's lost_writes is 0"]


def test_self_heal_without_an_effect_is_an_error() -> None:
    assert unexpected_results(rows(runbook_without_self_heal={"double_writer_seconds": 3000.0})) == [
        "seed 1: without self-heal, the time with two writers is not shorter"
    ]


def test_any_loss_by_migrate_is_an_error() -> None:
    assert unexpected_results(rows(ours={"lost_writes": 1})) == ["seed 1: the lost_writes of migrate is 1"]
    assert unexpected_results(rows(ours={"double_writer_seconds": 0.1})) == ["seed 1: the double_writer_seconds of migrate is 0.1"]


def test_table_shows_ranges_over_all_seeds() -> None:
    """docs/reliability.md contains this table."""
    two_seeds = [*rows(), *({**row, "seed": 2} for row in rows(runbook={"lost_writes": 5400}))]
    lines = table(two_seeds).splitlines()
    assert lines[2] == "| runbook | 5,000 to 5,400 | 3,000 | 20 |"
    assert lines[4] == "| `migrate advance app vaultwarden` | 0 | 0 | 20 |"


def test_restore_destination_is_that_of_the_runbook() -> None:
    """It has no `copyMethod`, and the benchmark must not correct that."""
    spec = replication_destination(17)["spec"]
    assert spec["trigger"] == {"manual": "restore-17"}
    assert spec["restic"]["destinationPVC"] == "vaultwarden"
    assert "copyMethod" not in spec["restic"]


def test_entry_for_a_host_overrides_the_wildcard() -> None:
    dns = Dns({"*.lab.test": "10.0.0.1"})
    dns.point("a.lab.test", "10.0.0.2")
    assert (dns.resolve("a.lab.test"), dns.resolve("b.lab.test"), dns.resolve("elsewhere")) == ("10.0.0.2", "10.0.0.1", "")
