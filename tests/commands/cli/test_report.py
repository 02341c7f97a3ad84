"""`migrate report` reads the journal and the plan, and contacts no cluster."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.cli import team_status
from portkey_migrate.commands.cli.run_command import SharedOptions
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.model import Plan


def test_html_is_written_to_stdout(migrate: Callable[..., Any], repo: Path, tmp_path: Path) -> None:
    result = migrate("report", "-o", "html", "-C", str(repo), "--state", str(tmp_path / "none"))
    assert (result.status, result.err) == (0, "")
    assert result.out.startswith("<!DOCTYPE html>")
    assert "No downtime. You may have to restart a running speed test." in result.out


def test_faulty_plan_does_not_hide_the_journal(migrate: Callable[..., Any], working_folder: Path) -> None:
    """The page says what is missing."""
    (working_folder / "phases" / "apps.yaml").write_text("apps: [")
    result = migrate("report")
    assert result.status == 0
    assert "so parts of this page are unknown: migrate lint" in result.out
    assert "No app has been moved" in result.out


def test_plan_is_read_again_only_after_a_change(repo: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`migrate serve` asks for the page every few seconds."""
    (tmp_path / "phases").mkdir()
    for file in (repo / "phases").iterdir():
        (tmp_path / "phases" / file.name).write_bytes(file.read_bytes())
    loads: list[Path] = []

    def counted(folder: Path) -> Plan:
        loads.append(folder)
        return load_plan(folder)

    monkeypatch.setattr("portkey_migrate.commands.cli.team_status.load_plan", counted)
    status = team_status.TeamStatus(SharedOptions(str(tmp_path), None))
    assert status.page().users.next[0].notice == status.page().users.next[0].notice
    assert len(loads) == 1
    apps = tmp_path / "phases" / "apps.yaml"
    apps.write_text(apps.read_text().replace("The assistant is not available for about 5 minutes.", "Nothing."))
    assert status.page().users.next[0].notice == "Nothing."
    assert len(loads) == 2


@pytest.mark.parametrize("zone", ["../../etc/passwd", "/etc/passwd", "Mars/Base", "", "a\0b"])
def test_time_zone_from_a_foreign_journal_is_not_opened_as_a_file(zone: str) -> None:
    assert team_status._zone(zone) is None
