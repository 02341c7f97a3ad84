"""What `--help`, `--version`, `status` and the shell completion may import, because they have to be fast.

The tests check names, which do not depend on the load of the machine. `benchmarks/cold_start.py` measures the times.
"""

import ast
import json
import re
import shutil
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

from benchmarks.journals import make

PROBE = """
import json, sys
before = set(sys.modules)
sys.argv = ["migrate", *json.loads(sys.argv[1])]
from portkey_migrate.commands.cli.main import main
try:
    status = main()
except SystemExit as ended:
    status = ended.code
print("\\n" + json.dumps([status or 0, sorted(set(sys.modules) - before)]))
"""

#: All that these commands may import of this project. Each other package takes longer than `status` may take in total.
FOR_HELP = ("core", "commands.cli", "journal.formats")
FOR_STATUS = (*FOR_HELP, "commands.report", "journal")
#: The parts of those packages that only moves need.
FOR_MOVES = ("core.steps", "core.checks", "journal.commit", "journal.tables", "journal.writer")


def imported_modules(arguments: list[str], folder: Path, **env: str) -> set[str]:
    """The modules that a command imports in a new process."""
    result = subprocess.run(
        [sys.executable, "-c", PROBE, json.dumps(arguments)],
        cwd=folder,
        env={"PATH": "/usr/bin:/bin", "HOME": str(folder), "PYTHONPATH": str(Path(__file__).parents[2]), **env},
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.stderr == ""
    status, modules = json.loads(result.stdout.splitlines()[-1])
    assert status == 0
    return set(modules)


def beyond(modules: set[str], allowed: tuple[str, ...]) -> set[str]:
    own = {name.removeprefix("portkey_migrate.") for name in modules if name.startswith("portkey_migrate.")} - {"commands", "journal"}
    return {name for name in own if not name.startswith(allowed) or name in FOR_MOVES}


def test_modules_that_are_named_here_exist() -> None:
    assert all(find_spec(f"portkey_migrate.{name}") for name in (*FOR_STATUS, *FOR_MOVES, "commands.cli.verbs"))


def third_party_libraries(modules: set[str]) -> set[str]:
    standard = {*sys.stdlib_module_names, "_missing_stdlib_info"}  # part of Python, although the list omits it
    return {name.split(".")[0] for name in modules} - standard - {"portkey_migrate"}


@pytest.fixture
def working_folder(tmp_path: Path) -> Path:
    (tmp_path / "phases").mkdir()
    return tmp_path


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("arguments", [["--help"], ["--version"]])
def test_help_and_version_import_only_click_and_no_verb(working_folder: Path, arguments: list[str]) -> None:
    modules = imported_modules(arguments, working_folder)
    assert third_party_libraries(modules) == {"click"}
    assert beyond(modules, FOR_HELP) == set()
    assert not [name for name in modules if name.startswith("portkey_migrate.commands.cli.verbs.")]


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("with_journal", [False, True])
def test_status_imports_only_click_and_rich(working_folder: Path, with_journal: bool) -> None:  # noqa: FBT001 - a parameter of the test
    """Neither with a journal nor without one, although there is a plan that it could load."""
    shutil.copytree(Path(__file__).parents[2] / "phases", working_folder / "phases", dirs_exist_ok=True)
    if with_journal:
        make(working_folder / "state", 3)
    modules = imported_modules(["status"], working_folder)
    if with_journal:
        modules |= imported_modules(["status", "app", "app-00001"], working_folder)
        assert "_hashlib" not in modules, "OpenSSL takes 4 MiB"
    assert third_party_libraries(modules) <= {"click", "rich"}
    assert beyond(modules, FOR_STATUS) == set()


@pytest.mark.world("subprocess")
def test_completion_of_a_verb_imports_only_click(working_folder: Path) -> None:
    """The names of the verbs are in a static table."""
    modules = imported_modules([], working_folder, _MIGRATE_COMPLETE="bash_complete", COMP_WORDS="migrate adv", COMP_CWORD="1")
    assert third_party_libraries(modules) == {"click"}
    assert beyond(modules, FOR_STATUS) == set()
    assert not [name for name in modules if name.startswith("portkey_migrate.commands.cli.verbs.")]


@pytest.mark.world("subprocess")
def test_completion_of_a_name_does_not_validate_the_plan(working_folder: Path) -> None:
    modules = imported_modules([], working_folder, _MIGRATE_COMPLETE="bash_complete", COMP_WORDS="migrate advance app a", COMP_CWORD="3")
    assert ("yaml" in modules, "pydantic" in modules) == (True, False)
    assert beyond(modules, FOR_STATUS) == set()


def evaluated_names(annotation):
    """Of an annotation in quotes, a dataclass looks up the first name."""
    if isinstance(annotation, ast.Constant):
        return re.findall(r"^\w+", annotation.value)
    return [part.id for part in ast.walk(annotation) if isinstance(part, ast.Name)]


def lazy_names_in_fields(source):
    tree = ast.parse(source)
    lazy, in_fields = set(), set()
    for node in ast.walk(tree):
        if getattr(node, "is_lazy", False):
            lazy.update(alias.asname or alias.name for alias in node.names)
        elif isinstance(node, ast.ClassDef):
            for field in (line for line in node.body if isinstance(line, ast.AnnAssign)):
                in_fields.update(evaluated_names(field.annotation))
    return lazy & in_fields


def test_no_field_of_a_class_resolves_a_lazy_import(repo):
    """A dataclass evaluates the annotations of its fields when its module loads, which ruff does not notice."""
    sources = {file: file.read_text() for file in (repo / "portkey_migrate").rglob("*.py")}
    found = {file: lazy_names_in_fields(source) for file, source in sources.items() if "\nlazy " in source}

    assert lazy_names_in_fields("lazy from a import B, C, D\nclass E:\n    b: list[B]\n    c: 'C'\n    d: 'list[D]'") == {"B", "C"}
    assert {file: names for file, names in found.items() if names} == {}
