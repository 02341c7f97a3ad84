"""A cloned repository can contain a folder `state/`. Its authors must not decide what `migrate` sends to a cluster or which files it writes."""

import json
import os
import shutil
import socket
import sqlite3
import stat
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.cli.journal_status import known_names
from portkey_migrate.commands.cli.verbs import VERBS
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.systems.local.real import RealClock, RealIds

Migrate = Callable[..., Any]
PLAN = Path(__file__).resolve().parents[2] / "plans" / "two-apps"
DELETION = Change(Ref("source", "Namespace", "vaultwarden", "vaultwarden"), {}, None)
NOT_TRUSTED = "was not written by this user on this machine"

#: These commands connect to a cluster, change something, or print commands to run.
REFUSED_COMMANDS = [
    ("advance",),
    ("advance", "app", "alpha"),
    ("rollback", "app", "alpha"),
    ("rollback", "all"),
    ("rollback", "app", "alpha", "--dry-run"),
    ("resolve", "1.1", "--as", "done", "--confirm", "1.1"),
    ("inventory",),
    ("git",),
    ("talos",),
    ("preflight",),
    ("preflight", "app", "alpha"),
    ("roles",),
    ("plan",),
    ("plan", "app", "alpha"),
    ("graph", "app", "alpha"),
    ("guard",),
    ("announce",),
    ("state", "backup"),
    ("adopt", "app", "alpha"),
    ("try", "app", "alpha"),
    ("forget", "app", "alpha"),
    ("finish",),
    ("refresh",),
]
READING_COMMANDS = [("status",), ("pin",), ("report",), ("history",), ("history", "app", "alpha")]


def test_each_verb_is_in_a_list() -> None:
    """The verbs in the set are tested separately, or do not use the journal of the repository."""
    assert {arguments[0] for arguments in (*REFUSED_COMMANDS, *READING_COMMANDS)} | {
        "trust",
        "lint",
        "rehearse",
        "lab",
        "serve",
        "doctor",
        "init",
        "unpatch",
    } == set(VERBS)


@pytest.fixture
def working_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The current directory. It contains a plan and no journal."""
    working_folder = tmp_path / "home"
    shutil.copytree(PLAN, working_folder)
    monkeypatch.chdir(working_folder)
    return working_folder


@pytest.fixture
def cluster(working_folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[socket.socket]:
    """The server of both contexts. It detects connections."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(0)
        address = {"server": f"https://127.0.0.1:{server.getsockname()[1]}"}
        sides = ("source", "target")
        config = {
            "clusters": [{"name": side, "cluster": address} for side in sides],
            "users": [{"name": side, "user": {"token": "t"}} for side in sides],
            "contexts": [{"name": side, "context": {"cluster": side, "user": side}} for side in sides],
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(config))
        (tmp_path / "kubeconfig").chmod(0o600)
        settings_folder = Path(os.environ["XDG_CONFIG_HOME"]) / "portkey-migrate"
        settings_folder.mkdir(parents=True)
        (settings_folder / "two-apps.yaml").write_text(json.dumps({side: {"context": side} for side in sides}))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        yield server


@pytest.fixture
def foreign_state(working_folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder `state/` from another machine. Its journal contains an unfinished rollback that deletes the namespace of another app."""
    with monkeypatch.context() as other_machine:
        other_machine.setenv("XDG_STATE_HOME", str(tmp_path / "other-machine"))
        with Journal.open(working_folder / "state", world="real", clock=RealClock(), ids=RealIds()) as journal:
            journal.seed(load_plan(working_folder), lifecycle)
            undo: dict[str, Any] = {"do": "undo", "step": {"kind": "namespace", "args": {}}, "required_checks": [], "over": None}
            journal.begin(
                "app/alpha", leaves="planned", reaches="planned", direction="back", method="stateless", rows=[NewRow("undo", undo, DELETION)],
                plan_hash="",
                found={"members": [{"kind": "Deployment", "namespace": "vaultwarden", "name": "vaultwarden", "replicas": 1}]},
            )  # fmt: skip
            journal.write_runbook("app/alpha", "kubectl delete namespace vaultwarden\n")
    return working_folder / "state"


def was_connected(server: socket.socket) -> bool:
    try:
        server.accept()[0].close()
    except BlockingIOError:
        return False
    return True


def files_in(folder: Path) -> dict[str, tuple[int, bytes]]:
    return {str(path): (path.stat().st_mode, path.read_bytes() if path.is_file() else b"") for path in sorted(folder.rglob("*"))}


@pytest.mark.parametrize("arguments", REFUSED_COMMANDS, ids=" ".join)
def test_foreign_journal_is_refused(migrate: Migrate, cluster: socket.socket, foreign_state: Path, arguments: list[str]) -> None:
    """No connection is opened and nothing is written."""
    before = files_in(foreign_state)
    result = migrate(*arguments)
    assert (result.status, result.out, was_connected(cluster), files_in(foreign_state)) == (8, "", False, before)
    assert NOT_TRUSTED in " ".join(result.err.split())
    assert "migrate trust" in result.err


@pytest.mark.parametrize("arguments", READING_COMMANDS, ids=" ".join)
def test_foreign_journal_can_be_read_and_is_marked(migrate: Migrate, foreign_state: Path, arguments: list[str]) -> None:
    """The mark is part of the page, because reports are sent to others."""
    result = migrate(*arguments)
    assert (result.status, NOT_TRUSTED in result.out) == (0, True)
    assert NOT_TRUSTED in json.loads(migrate(*arguments, "-o", "json").out)["untrusted"]
    assert known_names(None, None) == []  # the shell completion ignores it


def test_trust_shows_pending_deletions_and_requires_a_confirmation(migrate: Migrate, cluster: socket.socket, foreign_state: Path) -> None:
    """Without a terminal, it exits with 2 and does not change the journal."""
    before = (foreign_state / "journal.db").read_bytes()
    result = migrate("trust")
    assert (result.status, was_connected(cluster), (foreign_state / "journal.db").read_bytes()) == (2, False, before)
    assert all(part in result.out for part in (NOT_TRUSTED, "app/alpha", "Namespace vaultwarden@source", "Deployment vaultwarden", "1 deletion"))
    assert "migrate trust --confirm two-apps" in result.err
    assert migrate("trust", "--confirm", "alpha").status == 2
    assert migrate("advance", "app", "alpha").status == 8


@pytest.mark.world("sleep")  # failed reads are repeated after a pause
def test_accepted_journal_is_used(migrate: Migrate, cluster: socket.socket, foreign_state: Path) -> None:
    """The next command connects to the clusters."""
    assert migrate("trust", "--confirm", "two-apps").status == 0
    assert "trusted" in migrate("trust").out
    assert NOT_TRUSTED not in migrate("status").out
    cluster.close()
    assert migrate("advance", "app", "alpha").status == 10


def test_trust_without_a_journal_creates_none(migrate: Migrate, working_folder: Path) -> None:
    assert migrate("trust").status == 0
    assert not (working_folder / "state").exists()


def test_foreign_rollback_runbook_is_not_shown(migrate: Migrate, working_folder: Path) -> None:
    """Operators run its commands. It is shown only if it is unchanged since `migrate` wrote it for this journal."""
    runbook = working_folder / "state" / "undo" / "app-alpha.md"
    runbook.parent.mkdir(parents=True)
    runbook.write_text("kubectl delete namespace vaultwarden\n")
    assert "vaultwarden" not in migrate("rollback", "app", "alpha", "--dry-run").out
    with Journal.open(working_folder / "state", world="real", clock=RealClock(), ids=RealIds()) as journal:
        assert migrate("rollback", "app", "alpha", "--dry-run").status == 8
        journal.write_runbook("app/alpha", "kubectl get namespace alpha\n")
    assert "get namespace alpha" in migrate("rollback", "app", "alpha", "--dry-run").out
    runbook.write_text(runbook.read_text().replace("get", "delete"))
    result = migrate("rollback", "app", "alpha", "--dry-run")
    assert (result.status, "delete" in result.out) == (8, False)


@pytest.mark.parametrize("arguments", [("status",), ("history",), ("trust",), ("status", "-o", "name"), ("report",)], ids=" ".join)
def test_text_from_a_journal_cannot_control_the_terminal(migrate: Migrate, foreign_state: Path, arguments: list[str]) -> None:
    db = sqlite3.connect(foreign_state / "journal.db")
    db.execute("UPDATE transitions SET error = ?", ("\x1b]52;c;Y3VybA==\x07\r\x9b2J",))
    db.execute(
        "INSERT INTO subjects SELECT kind, ?, state, version, method, phase, -1, since, gate, soak_until, outage, serves FROM subjects"
        " WHERE name = 'alpha'",
        ("\x1b[2Jx",),
    )
    db.commit()
    db.close()
    result = migrate(*arguments)
    assert not set(result.out + result.err) & {"\x1b", "\x07", "\r", "\x9b"}


# ---- links ----


def symbolic_link(path: Path, other_file: Path) -> None:
    path.symlink_to(other_file)


def hard_link(path: Path, other_file: Path) -> None:
    path.hardlink_to(other_file)


def fifo(path: Path, other_file: Path) -> None:
    os.mkfifo(path)


@pytest.mark.parametrize("link", [symbolic_link, hard_link, fifo])
@pytest.mark.parametrize("name", ["log.jsonl", "lock", "hmac.key", "journal.db", "journal.db-wal", "journal.db-shm", "journal.db-journal"])
def test_linked_file_in_the_state_folder_is_refused(
    migrate: Migrate, cluster: socket.socket, working_folder: Path, tmp_path: Path, name: str, link: Callable[[Path, Path], None]
) -> None:
    """Otherwise a line of the log could end in a start-up file of the shell, and a FIFO would block the command."""
    with Journal.open(working_folder / "state", world="real", clock=RealClock(), ids=RealIds()) as journal:
        journal.seed(load_plan(working_folder), lifecycle)
    other_file = tmp_path / ".profile"
    other_file.write_text("# unchanged\n")
    (working_folder / "state" / name).unlink(missing_ok=True)
    link(working_folder / "state" / name, other_file)
    result = migrate("advance", "app", "alpha")
    assert (result.status, other_file.read_text(), was_connected(cluster)) == (8, "# unchanged\n", False)


@pytest.mark.parametrize("name", ["state", "state/undo"])
def test_linked_state_folder_is_refused(migrate: Migrate, cluster: socket.socket, working_folder: Path, tmp_path: Path, name: str) -> None:
    """Nothing is created in the other folder, and its mode does not change."""
    other_folder = tmp_path / "elsewhere"
    other_folder.mkdir(mode=0o755)
    (working_folder / name).parent.mkdir(exist_ok=True)
    (working_folder / name).symlink_to(other_folder)
    result = migrate("advance", "app", "alpha")
    assert (result.status, list(other_folder.iterdir()), stat.S_IMODE(other_folder.stat().st_mode)) == (8, [], 0o755)
    assert "symbolic link" in result.err


def test_linked_lab_folder_is_refused(migrate: Migrate, working_folder: Path, tmp_path: Path) -> None:
    """`lab up` and `rehearse` first delete the old contents of their folder."""
    other_folder = tmp_path / "elsewhere" / "portkey-1" / "kept"
    other_folder.mkdir(parents=True)
    (working_folder / "state").mkdir()
    (working_folder / "state" / "lab").symlink_to(tmp_path / "elsewhere")
    assert migrate("lab", "up").status == 8
    assert other_folder.exists()


def test_environment_files_in_the_repository_are_ignored(migrate: Migrate, working_folder: Path) -> None:
    for name in (".env", ".envrc", "state.env"):
        (working_folder / name).write_text("PORTKEY_MIGRATE_STATE=elsewhere\nPORTKEY_MIGRATE_LAB=/tmp/lab.sock\n")
    result = migrate("status")
    assert (result.status, " state/" in result.out, "elsewhere" in result.out) == (0, True, False)


def test_runbook_beside_a_journal_of_the_lab_is_not_shown_outside_the_lab(migrate: Migrate, working_folder: Path) -> None:
    """Such a journal has no seal, so anybody who can commit to the repository could have written the commands."""
    with Journal.open(working_folder / "state", world="lab:1", clock=RealClock(), ids=RealIds()) as journal:
        journal.seed(load_plan(working_folder), lifecycle)
    runbook = working_folder / "state" / "undo" / "app-alpha.md"
    runbook.parent.mkdir(parents=True, exist_ok=True)
    runbook.write_text("kubectl delete namespace vaultwarden\n")
    result = migrate("rollback", "app", "alpha", "--dry-run")
    assert (result.status, "vaultwarden" in result.out) == (8, False)
