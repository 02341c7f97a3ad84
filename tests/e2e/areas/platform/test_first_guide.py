"""docs/start/try-it.md works with the installed package, outside the checkout and with only the libraries that it declares."""

import os

import pytest

from docs.generators.screens_guides import try_it
from docs.generators.screens_shell import new_shell
from portkey_migrate import __version__
from tests.e2e import programs
from tests.e2e.operating import install_wheel


@pytest.fixture
def installed_from_git(tmp_path):
    """It has the newest commit, without uncommitted changes."""
    if not (programs.REPOSITORY / ".git").exists():
        pytest.skip("this copy of the project has no Git URL")
    return install_wheel(tmp_path, f"git+{programs.REPOSITORY.as_uri()}")


@pytest.mark.usefixtures("site")  # it switches the loopback device on, at which the lab listens
@pytest.mark.parametrize("installation", ["installed", "installed_from_git"])
def test_installed_package_runs_the_first_guide(installation, request):
    with new_shell() as shell:
        shell.variables["PATH"] = f"{request.getfixturevalue(installation)}:{os.defpath}"
        assert f"portkey-migrate {__version__}" in shell.type("migrate --version")
        screens = dict(try_it(shell))
    assert "notes now runs on Talos (state: protected)." in screens["try-move"]
    assert " ".join(" ".join(screens["try-failure"]).split()).count("runs and is not ready") == 1
    assert any(line.startswith("✔ clean") for line in screens["try-verdict"])
