"""Each third-party library is imported only in the places listed here. This includes lazy imports.

Otherwise more commands would load the library, and replacing it would affect more packages.
"""

import ast
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

#: Where a library may be imported: folders (with a slash at the end) and files in portkey_migrate/.
PLACES: dict[str, tuple[str, ...]] = {
    "apprise": ("systems/message_sender.py", "commands/session/notifications.py"),
    "click": ("commands/cli/",),
    "cronsim": ("inspection/storage/schedules.py", "lab/controllers/jobs.py"),
    "cryptography": (
        "journal/age_passphrase.py",
        "systems/kube/certificates.py",
        "systems/local/certificate_details.py",
        "systems/talos/client_files.py",
        "systems/talos/signing_key.py",
    ),
    "dns": ("systems/k3s/probes.py", "systems/local/home_network.py"),
    "durationpy": ("apps/", "data/backup_tools/", "inspection/", "lab/"),
    "filelock": ("journal/lock.py",),
    "jinja2": ("commands/web/", "core/templates.py"),
    "kubernetes": ("systems/kube/",),
    "proxmoxer": ("systems/proxmox/",),
    "psutil": ("journal/file.py", "commands/session/commands.py", "systems/local/home_network.py"),
    "pydantic": ("core/plan/", "core/sizes.py", "core/model/stored_values.py"),
    "pydantic_core": ("core/model/stored_values.py",),
    "pyrage": ("journal/age_passphrase.py", "journal/encryption.py", "systems/k3s/object_file.py"),
    "requests": ("systems/proxmox/",),
    "rich": ("commands/report/", "commands/cli/live_lines.py"),
    "segno": ("commands/web/",),
    "socks": ("systems/kube/http_client.py",),
    "sqlalchemy": ("journal/",),
    "sqlite3": ("journal/", "data/copy/volume_copy/"),
    "sqlmodel": ("journal/",),
    "starlette": ("commands/web/",),
    "structlog": ("systems/local/log.py",),
    "transitions": ("moves/state_machines/lifecycle.py",),
    "trustme": ("lab/connection/https_server.py",),
    "urllib3": ("systems/kube/",),
    "uvicorn": ("commands/web/",),
    "yaml": (
        "apps/gitops/repository.py",
        "core/yaml_writer.py",
        "systems/traefik.py",
        "core/plan/",
        "lab/",
        "commands/rehearsal/subjects.py",
        "commands/session/recovery/named_files.py",
        "systems/settings.py",
        "systems/helm_yaml.py",
        "systems/kube/helm_values.py",
        "systems/rendered_charts.py",
        "systems/local/credential_files.py",
        "systems/k3s/k3s_service.py",
        "systems/talos/documents.py",
        "systems/talos/talosctl.py",
    ),
}
#: Packages that are imported under another name.
IMPORTED_AS = {"dnspython": "dns", "pyyaml": "yaml"}


def imported_libraries(source: str) -> Iterator[str]:
    """The top-level names of all imports in a file, also lazy and dynamic ones."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name.split(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.level == 0 and node.module:
            yield node.module.split(".")[0]
        elif isinstance(node, ast.Call) and node.args and isinstance(node.args[0], ast.Constant) and isinstance(node.args[0].value, str):
            called = node.func.attr if isinstance(node.func, ast.Attribute) else getattr(node.func, "id", "")
            if called in ("import_module", "__import__", "find_spec"):
                yield node.args[0].value.split(".")[0]


def misplaced_imports(package: Path) -> list[str]:
    found = []
    for file in sorted(package.rglob("*.py")):
        path = file.relative_to(package).as_posix()
        for name in sorted(set(imported_libraries(file.read_text()))):
            places = PLACES.get(name)
            if places is None and (name in sys.stdlib_module_names or name == "portkey_migrate"):
                continue
            if places is None:
                found.append(f"{path}: {name} is not in PLACES")
            elif not any(path.startswith(place) if place.endswith("/") else path == place for place in places):
                found.append(f"{path}: {name} may be imported only in {' or '.join(places)}")
    return found


def test_libraries_are_imported_only_in_their_places(repo: Path) -> None:
    assert misplaced_imports(repo / "portkey_migrate") == []


@pytest.mark.parametrize(
    "line",
    [
        "import sqlmodel",
        "from sqlalchemy.orm import Session",
        "def late():\n    import kubernetes.client",
        "importlib.import_module('rich.console')",
        "import numpy",
    ],
)
def test_misplaced_import_is_found(tmp_path: Path, line: str) -> None:
    (tmp_path / "engine").mkdir()
    (tmp_path / "engine" / "module.py").write_text(line)
    assert len(misplaced_imports(tmp_path)) == 1


def test_each_dependency_is_imported_in_its_place(repo: Path) -> None:
    project = tomllib.loads((repo / "pyproject.toml").read_text())["project"]
    declared = [*project["dependencies"], *(name for extra in project["optional-dependencies"].values() for name in extra)]
    names = {IMPORTED_AS.get(name, name) for name in (text.split(">")[0].split("[")[0].strip() for text in declared)}
    assert names <= set(PLACES)
    assert set(PLACES) - names == {"pydantic_core", "socks", "sqlite3"}
    package = repo / "portkey_migrate"
    for name in sorted(names):
        places = [package / place for place in PLACES[name]]
        files = [file for place in places for file in (place.rglob("*.py") if place.is_dir() else [place])]
        assert any(name in imported_libraries(file.read_text()) for file in files), f"{name} is a dependency, but its place does not import it"
