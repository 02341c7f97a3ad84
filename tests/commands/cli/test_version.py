"""`migrate --version` names the commit, however the package was installed. Git and hatchling are the real ones."""

import shutil
import subprocess
import sys
import zipfile

import pytest

from portkey_migrate import RELEASE, __version__
from portkey_migrate.commands.cli.main import main
from portkey_migrate.core.commit import installed_commit
from portkey_migrate.journal import formats

pytestmark = pytest.mark.world("subprocess")
FILES = (
    "pyproject.toml",
    "hatch_build.py",
    "README.md",
    "LICENSE",
    *(f"docs/{name}" for name in ("index.md", "status.png")),
    *(f"portkey_migrate/{name}" for name in ("__init__.py", "core/commit.py", "commit.txt")),
)


def git(folder, *words):
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
    return subprocess.run(["git", *identity, *words], cwd=folder, check=True, capture_output=True, text=True).stdout.strip()


@pytest.fixture
def checkout(tmp_path, repo):
    folder = tmp_path / "checkout"
    for name in ("portkey_migrate/core", "phases", "talos", *(f"docs/{part}" for part in ("start", "guides", "trouble", "reference"))):
        (folder / name).mkdir(parents=True)
        (folder / name / "file").touch()
    for name in (*FILES, ".gitattributes"):
        shutil.copy(repo / name, folder / name)
    (folder / "portkey_migrate" / "commit.txt").write_text("$Format:%H$\n")  # these tests may themselves run in an archive
    git(folder, "init")
    git(folder, "add", ".")
    git(folder, "commit", "-m", "First")
    return folder


def commit_of(folder):
    return installed_commit(str(folder / "portkey_migrate"))


def build(folder, target):
    subprocess.run([sys.executable, "-m", "hatchling", "build", "--target", target], cwd=folder, check=True, capture_output=True)
    return next((folder / "dist").iterdir())


def unpack(archive, folder):
    folder.mkdir()
    subprocess.run(["tar", "-xf", archive, "-C", folder, "--strip-components=1"], check=True)
    return folder


def test_version_names_the_release_and_the_formats(capsys):
    assert main(["--version"]) == 0
    assert capsys.readouterr().out == f"portkey-migrate {__version__}\nReads journal formats {min(formats.UPGRADES)} to 3, writes format 3.\n"


def test_checkout_names_its_current_commit(checkout, tmp_path):
    first = commit_of(checkout)
    assert first == git(checkout, "rev-parse", "HEAD")
    git(checkout, "worktree", "add", "-b", "older", str(tmp_path / "worktree"))
    git(checkout, "commit", "--allow-empty", "-m", "Second")
    for command in (["status"], ["pack-refs", "--all"], ["checkout", "--detach"]):
        git(checkout, *command)
        assert commit_of(checkout) == git(checkout, "rev-parse", "HEAD") != first
        assert commit_of(tmp_path / "worktree") == first


@pytest.mark.parametrize("source", ["checkout", "sdist", "archive"])
def test_wheel_names_the_commit_that_it_was_built_from(checkout, tmp_path, source):
    git(checkout, "archive", "--prefix=project/", "--output", str(tmp_path / "archive.tar"), "HEAD")
    if source != "checkout":
        folder = unpack(build(checkout, "sdist") if source == "sdist" else tmp_path / "archive.tar", tmp_path / "unpacked")
    with zipfile.ZipFile(build(checkout if source == "checkout" else folder, "wheel")) as wheel:
        assert wheel.namelist().count("portkey_migrate/commit.txt") == 1
        assert "portkey_migrate/docs/reference/file" in wheel.namelist(), "messages name the pages of the manual"
        wheel.extractall(tmp_path / "installed")
    assert commit_of(tmp_path / "installed") == git(checkout, "rev-parse", "HEAD")


def test_copy_without_git_has_an_unknown_commit(checkout):
    shutil.rmtree(checkout / ".git")
    shown = subprocess.run([sys.executable, "-c", "import portkey_migrate as p; print(p.__version__)"], cwd=checkout, check=True, capture_output=True)
    assert shown.stdout == f"{RELEASE}+unknown\n".encode()
    assert build(checkout, "wheel").name.endswith(".whl")
