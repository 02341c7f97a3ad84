"""Files that must not be in Git, and the contents of requirements.lock."""

import re
import subprocess
from pathlib import Path

import pytest

#: Folders that exist only on the machines of users and builds. They are written in parts, so that this file does not match.
MACHINE_PATHS = re.compile("|".join(re.escape("/" + folder + "/") for folder in ("work", "root", "farm", "Users", "opt/wheels")))


@pytest.fixture
def tracked(repo: Path) -> list[Path]:
    if not (repo / ".git").exists():
        pytest.skip("not a git checkout")
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=repo, capture_output=True, text=True, check=True).stdout
    return [repo / name for name in listed.split("\0") if name and (repo / name).exists()]


@pytest.mark.world("subprocess")
def test_no_ignored_file_is_tracked(repo: Path, tracked: list[Path]) -> None:
    """For example, a journal would be copied to each clone."""
    ignored = subprocess.run(["git", "ls-files", "--cached", "--ignored", "--exclude-standard"], cwd=repo, capture_output=True, text=True, check=True)
    assert ignored.stdout == ""
    assert tracked


@pytest.mark.world("subprocess")
def test_no_file_contains_a_path_of_one_machine(repo: Path, tracked: list[Path]) -> None:
    found = []
    for file in tracked:
        try:
            text = file.read_text()
        except UnicodeDecodeError:
            continue
        found += [f"{file.relative_to(repo)}:{n}" for n, line in enumerate(text.splitlines(), 1) if MACHINE_PATHS.search(line)]
    assert found == []


@pytest.mark.parametrize(("file", "least"), [("requirements.lock", 20), ("tests/servers/browser/requirements.lock", 2)])
def test_lock_file_has_hashes_and_no_index(repo: Path, file: str, least: int) -> None:
    """`make` installs with `--require-hashes` from the index that pip is configured for."""
    text = (repo / file).read_text()
    assert "://" not in text
    assert "--index" not in text
    assert "--find-links" not in text
    packages = re.findall(r"^[a-z0-9-]+==.*?(?=^[a-z0-9-]+==|\Z)", text, re.MULTILINE | re.DOTALL)
    assert len(packages) > least
    assert [package.split(" ")[0] for package in packages if "--hash=sha256:" not in package] == []


def test_lock_file_contains_all_dependencies(repo: Path) -> None:
    """`make` installs the project itself without its dependencies."""
    import tomllib

    project = tomllib.loads((repo / "pyproject.toml").read_text())
    declared = project["project"]["dependencies"] + project["dependency-groups"]["dev"]
    locked = set(re.findall(r"^([a-z0-9-]+)==", (repo / "requirements.lock").read_text(), re.MULTILINE))
    assert {text.split(">")[0].split("[")[0].strip() for text in declared} <= locked
