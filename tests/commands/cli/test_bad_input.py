"""Invalid input causes one clear error and the correct exit status. Nothing is written."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.journal.writer import Journal
from portkey_migrate.systems.local.real import RealClock, RealIds

Migrate = Callable[..., Any]
PLAN = Path(__file__).resolve().parents[2] / "plans" / "two-apps"


@pytest.fixture
def plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A working folder with the small plan of the tests."""
    working_folder = tmp_path / "home"
    shutil.copytree(PLAN, working_folder)
    monkeypatch.chdir(working_folder)
    return working_folder


def files_in(folder: Path) -> dict[str, bytes]:
    """The contents of all files, to detect changes."""
    return {str(file.relative_to(folder)): file.read_bytes() for file in sorted(folder.rglob("*")) if file.is_file()}


def _add_cycle(working_folder: Path) -> None:
    _add_needs(working_folder, "alpha", {"app/beta": "committed"})


def _add_needs(working_folder: Path, app: str, needs: dict[str, str]) -> None:
    file = working_folder / "phases" / "apps.yaml"
    document = yaml.safe_load(file.read_text(encoding="utf-8"))
    document["apps"][app] = {**(document["apps"][app] or {}), "needs": needs}
    file.write_text(yaml.safe_dump(document), encoding="utf-8")


def _add_secret(working_folder: Path) -> None:
    file = working_folder / "phases" / "apps.yaml"
    document = yaml.safe_load(file.read_text(encoding="utf-8"))
    document["apps"]["alpha"] = {**(document["apps"]["alpha"] or {}), "tell": "PVEAPIToken=root@pam!x=11111111-2222-3333-4444-555555555555"}
    file.write_text(yaml.safe_dump(document), encoding="utf-8")


def _add_unknown_key(working_folder: Path) -> None:
    file = working_folder / "phases" / "apps.yaml"
    document = yaml.safe_load(file.read_text(encoding="utf-8"))
    document["apps"]["alpha"] = {**(document["apps"]["alpha"] or {}), "soka": "48h"}
    file.write_text(yaml.safe_dump(document), encoding="utf-8")


@pytest.mark.parametrize(("break_plan", "message"), [(_add_cycle, "alpha"), (_add_secret, "secret"), (_add_unknown_key, "did you mean soak?")])
@pytest.mark.parametrize("arguments", [("lint",), ("advance", "app", "alpha"), ("rollback", "all"), ("preflight",), ("plan",)])
def test_invalid_plan_exits_with_2_and_the_position_of_the_fault(
    migrate: Migrate, plan: Path, break_plan: Callable[[Path], None], message: str, arguments: tuple[str, ...]
) -> None:
    """The value of a secret is not shown."""
    break_plan(plan)
    before = files_in(plan)
    result = migrate(*arguments)
    assert (result.status, result.out, files_in(plan)) == (2, "", before)
    assert "phases/apps.yaml:" in result.err
    assert message in result.err.lower()
    assert "11111111-2222" not in result.err
    assert "Traceback" not in result.err


def test_missing_kubeconfig_exits_with_2_and_writes_nothing(migrate: Migrate, plan: Path) -> None:
    before = files_in(plan)
    result = migrate("advance", "app", "alpha")
    assert (result.status, files_in(plan)) == (2, before)
    assert "KUBECONFIG" in result.err


def _kubeconfig(path: Path, server: str) -> None:
    clusters = [{"name": side, "cluster": {"server": server}} for side in ("source", "target")]
    contexts = [{"name": side, "context": {"cluster": side, "user": side}} for side in ("source", "target")]
    users = [{"name": side, "user": {"token": "canary-of-a-token"}} for side in ("source", "target")]
    path.write_text(
        yaml.safe_dump({"apiVersion": "v1", "kind": "Config", "clusters": clusters, "contexts": contexts, "users": users}), encoding="utf-8"
    )
    path.chmod(0o600)


@pytest.mark.world("sleep")  # failed reads are repeated after 0.2 s
def test_unreachable_api_exits_with_10_and_begins_no_transition(migrate: Migrate, plan: Path, tmp_path: Path) -> None:
    """The token is not shown."""
    _kubeconfig(tmp_path / "kubeconfig", "https://127.0.0.1:9")
    result = migrate(
        "advance",
        "app",
        "alpha",
        "--kubeconfig",
        str(tmp_path / "kubeconfig"),
        "--source-context",
        "source",
        "--target-context",
        "target",
        "-o",
        "json",
    )
    document = json.loads(result.out)
    assert (result.status, document["exit"], document["kind"]) == (10, 10, "Error")
    assert "canary-of-a-token" not in result.out + result.err
    assert not (plan / "state" / "journal.db").exists()


@pytest.mark.parametrize("content", [b"this is no database at all, and longer than any header\n" * 40, b""])
@pytest.mark.parametrize("arguments", [("status",), ("report",), ("history",)])
def test_file_that_is_no_journal_exits_with_8_and_is_not_changed(migrate: Migrate, plan: Path, content: bytes, arguments: tuple[str, ...]) -> None:
    (plan / "state").mkdir(mode=0o700)
    (plan / "state" / "journal.db").write_bytes(content)
    before = files_in(plan)
    result = migrate(*arguments)
    assert (result.status, files_in(plan), "Traceback" in result.err) == (8, before, False)


def test_journal_of_the_lab_exits_with_8_outside_the_lab(migrate: Migrate, plan: Path, tmp_path: Path) -> None:
    """For example, the variable for the lab was removed, but not the one for its state folder. No connection is opened."""
    kubeconfig = tmp_path / "kubeconfig"
    _kubeconfig(kubeconfig, "https://127.0.0.1:9")
    Journal.open(plan / "state", world="lab:1", clock=RealClock(), ids=RealIds()).close()
    before = files_in(plan)
    result = migrate("advance", "app", "alpha", "--kubeconfig", str(kubeconfig), "--source-context", "source", "--target-context", "target")
    assert (result.status, files_in(plan)) == (8, before)
    assert "lab:1" in result.err
