"""Reads and writes the files of a plan for `migrate init`. `phases/` is complete at each moment at which it exists."""

import json
import shutil
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from portkey_migrate.commands.session import git
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.plan import document
from portkey_migrate.core.plan.home import SHARED, phase_files, shared_file
from portkey_migrate.core.syncing import READABLE, replace_file
from portkey_migrate.journal import state_files
from portkey_migrate.planning.answers import Choices
from portkey_migrate.planning.replanning.parts import plain_text

#: In `state/`: the files that `migrate init` has last proposed. What differs from them is the owner's.
PROPOSAL = "proposal.json"
#: In `state/`: the files that the last `migrate init --replan` has replaced.
PREVIOUS = "previous-plan"
_UNUSABLE = "unusable-plan"
_NEW = ".phases.new"
_OLD = ".phases.old"
_NOT_FOR_GIT = "# The journal with its key, and credentials that may be copied here.\n/state/\n/k3s.yaml\n/secrets.yaml\nkubeconfig*\ntalosconfig*\n"


def has_plan(folder: Path) -> bool:
    """Also takes back the phases of a command that was killed between the two renames of `replace_plan`."""
    if (folder / _OLD).is_dir() and not (folder / "phases").exists():
        (folder / _OLD).rename(folder / "phases")
    return any((folder / "phases").glob("[!.]*.y*ml"))


def write_new(folder: Path, texts: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """Writes the files that do not exist. Returns those, and the others. An interrupted command can be repeated."""
    if (folder / "phases").is_dir() and any((folder / "phases").iterdir()):
        raise Usage(f"{folder / 'phases'} has files, but no plan", why="`migrate init` writes into an empty directory", hint="ls -A phases")
    folder.mkdir(parents=True, exist_ok=True)
    new, kept = folder / _NEW, []
    shutil.rmtree(new, ignore_errors=True)
    new.mkdir()
    for path, text in texts.items():
        place = new / Path(path).name if path.startswith("phases/") else folder / path
        if place.exists() and not git.is_ours(place):
            kept.append(path)
            continue
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text(text, encoding="utf-8")
    ignore_credentials_in_git(folder)
    with suppress(FileNotFoundError):
        (folder / "phases").rmdir()  # an empty one
    new.rename(folder / "phases")
    return [path for path in texts if path not in kept], kept


def ignore_credentials_in_git(folder: Path) -> None:
    """Writes the `.gitignore` of a plan's folder, unless it has one."""
    with suppress(FileExistsError), (folder / ".gitignore").open("x", encoding="utf-8") as file:
        file.write(_NOT_FOR_GIT)


class Proposal(NamedTuple):
    files: Mapping[str, str] = {}
    choices: Choices = Choices()


def save_proposal(state: Path, proposal: Proposal) -> None:
    content = {"apiVersion": API_VERSION, "kind": "Proposal", "files": proposal.files, "choices": proposal.choices._asdict()}
    state_files.make_folder(state)
    replace_file(state / PROPOSAL, json.dumps(content).encode())


def load_proposal(state: Path) -> Proposal:
    """Empty if there is no record that can be read. A path that leaves the plan's folder is ignored."""
    try:
        content = json.loads(state_files.read(state / PROPOSAL))
        paths = (path for path in content["files"] if path.startswith(("phases/", "talos/", "git/")) and ".." not in Path(path).parts)
        choices = Choices(*([*map(str, content["choices"].get(name, ()))] for name in Choices._fields))
        return Proposal({path: str(content["files"][path]) for path in paths}, choices)
    except FileNotFoundError, ValueError, KeyError, TypeError, AttributeError:
        return Proposal()


def read_files(folder: Path, paths: Iterable[str]) -> dict[str, str]:
    """The files of `phases/`, and those of these paths beside it that exist."""
    of_phases = [*(f"phases/{name}.yaml" for name in SHARED), *(f"phases/{file.name}" for file in phase_files(folder / "phases"))]
    files = {path: _file(folder, path) for path in (*of_phases, *(path for path in paths if not path.startswith("phases/")))}
    return {path: plain_text(document.first_bytes(file)) for path, file in files.items() if file.is_file()}


def _file(folder: Path, path: str) -> Path:
    name = Path(path).stem
    return shared_file(folder / "phases", name) if path.startswith("phases/") and name in SHARED else folder / path


def replace_plan(folder: Path, state: Path, old: Mapping[str, str], new: Mapping[str, str]) -> None:
    """Changes only the files that differ, and keeps what they were in `state/`. The old phases still work with the new files beside them."""
    changed = [path for path in {**old, **new} if old.get(path) != new.get(path)]
    phases = (folder / "phases").resolve()
    for leftover in (state / PREVIOUS, phases.parent / _NEW, phases.parent / _OLD):
        shutil.rmtree(leftover, ignore_errors=True)
    shutil.copytree(phases, state / PREVIOUS / "phases")
    shutil.copytree(phases, phases.parent / _NEW, symlinks=True)
    removed = []
    for path in changed:
        is_phase = path.startswith("phases/")
        file = phases.parent / _NEW / _file(folder, path).name if is_phase else folder / path
        if path in old and not is_phase:
            _write(state / PREVIOUS / path, old[path])
        if path in new:
            _write(file, new[path])
        elif is_phase:
            file.unlink()
        else:
            removed.append(file)
    phases.rename(phases.parent / _OLD)
    (phases.parent / _NEW).rename(phases)
    shutil.rmtree(phases.parent / _OLD)
    for file in removed:
        file.unlink()


def write_copy(folder: Path, copy: Path, texts: Mapping[str, str]) -> None:
    """Writes another version of a plan into an empty folder. Links lead to the other files beside its phases, such as patches."""
    for path, text in texts.items():
        _write(copy / path, text)
    for beside in (Path(), Path("talos")):
        for file in (folder / beside).glob("*"):
            link = copy / beside / file.name
            if not link.exists():
                link.symlink_to(file.absolute())


@contextmanager
def copy_with(folder: Path, texts: Mapping[str, str]) -> Iterator[Path]:
    """Such a version of a plan in a temporary folder."""
    with TemporaryDirectory(prefix="pm-plan-") as name:
        write_copy(folder, Path(name), texts)
        yield Path(name)


def keep_unusable(state: Path, texts: Mapping[str, str]) -> Path:
    """Writes a proposal that does not load below `state/`, and returns its folder."""
    state_files.make_folder(state)
    shutil.rmtree(state / _UNUSABLE, ignore_errors=True)
    for path, text in texts.items():
        _write(state / _UNUSABLE / path, text)
    return state / _UNUSABLE


def _write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    replace_file(file, text.encode(), READABLE)
