"""`migrate lab down` deletes only what `migrate lab up` has created, whatever the environment or a foreign record file contains."""

import json
import os
import shlex
import signal
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.rehearsal import lab_session, run
from portkey_migrate.core.errors import Unreachable, UnsafeFile, Usage

pytestmark = [pytest.mark.world("subprocess"), pytest.mark.world("fork")]
LAB, STATE = "PORTKEY_MIGRATE_LAB", "PORTKEY_MIGRATE_STATE"


@pytest.fixture(autouse=True)
def temporary_folder(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Its path is short enough for a Unix socket. Labs that are still running after the test are killed."""
    with tempfile.TemporaryDirectory(prefix="pm-test-") as path:
        monkeypatch.setattr(tempfile, "tempdir", path)
        yield Path(path)
        for started in list(lab_session._started):
            lab_session._wait_for_exit(started, kill=True)


@pytest.fixture
def home(home: Path, tmp_path: Path) -> Path:
    """The folder of the plan."""
    (tmp_path / "phases").symlink_to(home / "phases")
    return tmp_path


def start_lab(home: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Path, Path]:
    """Start a lab. Return its folder and the folder of the journal."""
    exports = lab_session.up(world="small", seed=3, folder=home)
    for name, value in exports.items():
        monkeypatch.setenv(name, value)
    return Path(exports[LAB]).parent, Path(exports[STATE])


def point_to(monkeypatch: pytest.MonkeyPatch, path: Path, state: Path, *, record: bool = True) -> None:
    """Set the variables, and by default write a record file, so that they point to a folder that no lab has created."""
    monkeypatch.setenv(LAB, str(path))
    monkeypatch.setenv(STATE, str(state))
    if record:
        state.mkdir(parents=True, exist_ok=True)
        (state / "lab.json").write_text(json.dumps({"socket": str(path), "control": str(path), "pid": os.getpid()}))


def files_in(folder: Path) -> list[str]:
    return sorted(str(path.relative_to(folder)) for path in folder.rglob("*"))


def test_down_removes_the_labs_folder_and_keeps_its_journal(home: Path, temporary_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The next `lab up` with the same seed works."""
    folder, state = start_lab(home, monkeypatch)
    assert files_in(folder) == ["control.sock", "kubeconfig", "lab.sock", "settings.yaml"]
    lab_session.down()
    assert files_in(temporary_folder) == []
    assert state.is_dir()
    assert not (state / "lab.json").exists()
    start_lab(home, monkeypatch)
    lab_session.down()


def test_down_cleans_up_after_a_lab_that_was_killed(home: Path, temporary_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its sockets still exist."""
    folder, _ = start_lab(home, monkeypatch)
    os.kill(lab_session._started[str(folder / "lab.sock")], signal.SIGKILL)
    lab_session.down()
    assert files_in(temporary_folder) == []


def test_down_after_the_temporary_folder_was_emptied_removes_the_record(home: Path, monkeypatch: pytest.MonkeyPatch, temporary_folder: Path) -> None:
    """For example, after a restart of the machine."""
    point_to(monkeypatch, temporary_folder / "pm-lab-gone" / "lab.sock", home / "state")
    lab_session.down()
    assert files_in(home / "state") == []


@pytest.mark.parametrize("exported", [(), (LAB,), (STATE,), (LAB, STATE)])
def test_down_without_a_running_lab_is_an_error_with_the_next_command(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], exported: tuple[str, ...]
) -> None:
    """The folder that the variables point to is not changed."""
    journal = home / "state" / "journal.db"
    journal.parent.mkdir()
    journal.write_text("journal")
    for name in exported:
        monkeypatch.setenv(name, str(home / "state" / ("lab.sock" if name == LAB else "")))
    assert main(["lab", "down"]) == 2
    assert "migrate lab up" in capsys.readouterr().err
    assert journal.read_text() == "journal"


def test_down_twice_is_an_error(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    start_lab(home, monkeypatch)
    lab_session.down()
    with pytest.raises(Usage, match="no lab runs"):
        lab_session.down()


def test_record_cannot_point_to_a_folder_outside_the_temporary_one(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Not even to an empty one with the correct name and mode."""
    folder = home / "pm-lab-photos"
    folder.mkdir(mode=0o700)
    point_to(monkeypatch, folder / "lab.sock", home / "state")
    with pytest.raises(Usage, match="so it is not removed"):
        lab_session.down()
    assert folder.is_dir()


@pytest.mark.parametrize("difference", ["a file", "a file named as a socket", "a folder", "a link", "another prefix", "open to others", "dots"])
def test_folder_that_no_lab_has_created_is_kept(home: Path, temporary_folder: Path, monkeypatch: pytest.MonkeyPatch, difference: str) -> None:
    """Each of these differences is sufficient."""
    photos = home / "photos"
    photos.mkdir()
    (photos / "one.jpg").write_text("x")
    folder = temporary_folder / ("pm-other" if difference == "another prefix" else "pm-lab-1234")
    if difference == "a link":
        folder.symlink_to(photos)
    else:
        folder.mkdir(mode=0o755 if difference == "open to others" else 0o700)
    if difference in ("a file", "a file named as a socket"):
        (folder / ("lab.sock" if "socket" in difference else "one.jpg")).write_text("x")
    if difference == "a folder":
        (folder / "control.sock").mkdir()
    path = folder / ".." / "pm-lab-1234" / "lab.sock" if difference == "dots" else folder / "lab.sock"
    if difference == "dots":
        (folder / "one.jpg").write_text("x")
    before = files_in(temporary_folder), files_in(photos)
    point_to(monkeypatch, path, home / "state")
    with pytest.raises(Usage, match="so it is not removed"):
        lab_session.down()
    assert (files_in(temporary_folder), files_in(photos)) == before
    assert (home / "state" / "lab.json").exists()


def test_process_in_a_foreign_record_is_not_killed(home: Path, temporary_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`lab down` does not wait for it either."""
    child = os.fork()
    if not child:
        signal.pause()
        os._exit(0)
    try:
        point_to(monkeypatch, temporary_folder / "pm-lab-gone" / "lab.sock", home / "state", record=False)
        (home / "state").mkdir()
        (home / "state" / "lab.json").write_text(json.dumps({"socket": os.environ[LAB], "pid": child}))
        lab_session.down()
        assert os.waitpid(child, os.WNOHANG) == (0, 0)
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


@pytest.mark.parametrize(
    "record", ["", "[]", "3", '{"socket": 3}', '{"socket": "\\u0000"}', '{"socket": "/\\u0000/lab.sock"}', '{"control": "/run/x"}']
)
def test_invalid_record_is_ignored(home: Path, monkeypatch: pytest.MonkeyPatch, record: str) -> None:
    """`lab down` finds no lab, and `lab up` can start one."""
    state = run.journal_folder(home, "small", 3)
    state.mkdir(parents=True)
    (state / "lab.json").write_text(record)
    monkeypatch.setenv(LAB, "/run/x")
    monkeypatch.setenv(STATE, str(state))
    with pytest.raises(Usage, match="no lab runs"):
        lab_session.down()
    assert run.empty_journal_folder(state).is_dir()


def test_rehearsal_keeps_the_journal_of_a_running_lab(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It would use the same folder, so it is refused."""
    _, state = start_lab(home, monkeypatch)
    for restart in (lambda: run.empty_journal_folder(state), lambda: lab_session.up(world="small", seed=3, folder=home)):
        with pytest.raises(Usage, match="a lab is already running in"):
            restart()
    assert lab_session.wait(1)
    lab_session.down()


@pytest.mark.parametrize("linked", ["state/lab", "state/lab/small-3"])
def test_rehearsal_deletes_nothing_through_a_link(home: Path, linked: str) -> None:
    """A cloned repository can contain a link to another folder of the user."""
    other_folder = home / "theirs"
    (other_folder / "small-3").mkdir(parents=True)
    (other_folder / "small-3" / "one.jpg").write_text("x")
    (home / linked).parent.mkdir(parents=True)
    (home / linked).symlink_to(other_folder)
    with pytest.raises(UnsafeFile, match="symbolic link"):
        run.empty_journal_folder(run.journal_folder(home, "small", 3))
    assert files_in(other_folder) == ["small-3", "small-3/one.jpg"]


def test_lab_that_does_not_start_leaves_nothing(home: Path, temporary_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`lab down` could not find it, because no variable was exported."""
    monkeypatch.setattr(lab_session, "_START_TIMEOUT", -1.0)
    with pytest.raises(Unreachable):
        lab_session.up(world="small", seed=3, folder=home)
    assert files_in(temporary_folder) == []
    assert not list((home / "state").rglob("lab.json"))
    assert lab_session._started == {}


def test_lab_does_not_replace_an_existing_file(tmp_path: Path) -> None:
    """The user can choose the path of its socket."""
    from portkey_migrate.lab.connection.server import Server
    from portkey_migrate.lab.worlds import catalog as worlds

    (tmp_path / "notes").write_text("x")
    with pytest.raises(OSError, match="in use"):
        Server(worlds.make("small", 1), str(tmp_path / "notes"), None)
    assert (tmp_path / "notes").read_text() == "x"


def test_lines_to_export_are_quoted(home: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    """Users paste them into a shell, and a folder can have any name."""
    folder = home / "$(touch owned) it's"
    folder.mkdir()
    (folder / "phases").symlink_to(home / "phases")
    monkeypatch.chdir(folder)
    assert main(["lab", "up", "--world", "small", "--seed", "4"]) == 0
    lines = [shlex.split(line) for line in capsys.readouterr().out.splitlines()]
    for _, setting in lines:
        name, _, value = setting.partition("=")
        monkeypatch.setenv(name, value)
    assert [len(line) for line in lines] == [2, 2]
    lab_session.down()


def test_socket_of_another_program_gets_no_request(home: Path, temporary_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`lab down` checks the folder before it connects."""
    folder = temporary_folder / "run"
    folder.mkdir()
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as other_socket:
        other_socket.bind(str(folder / "control.sock"))
        other_socket.listen()
        other_socket.setblocking(False)  # noqa: FBT003 - the signature of the socket module
        point_to(monkeypatch, folder / "lab.sock", home / "state")
        with pytest.raises(Usage, match="so it is not removed"):
            lab_session.down()
        with pytest.raises(BlockingIOError):
            other_socket.accept()


def test_folder_of_a_planted_record_is_kept(temporary_folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It looks like the folder of a lab, but no `migrate lab up` of this user has recorded it."""
    folder, state = temporary_folder / "pm-lab-own", tmp_path / "state"
    folder.mkdir(mode=0o700)
    (folder / "kubeconfig").write_text("keys")
    state.mkdir()
    (state / "lab.json").write_text(json.dumps({"socket": str(folder / "lab.sock")}))
    monkeypatch.setenv(LAB, str(folder / "lab.sock"))
    monkeypatch.setenv(STATE, str(state))
    with pytest.raises(Usage, match="was not created by"):
        lab_session.down()
    assert (folder / "kubeconfig").exists()
