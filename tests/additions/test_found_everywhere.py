"""A new check, step, app, report format, error or quirk needs changes in at most two files, and a check one line on its arrow.

Each example is added to a copy of the repository. Then the generated pages, the plan and the tests must contain it without further changes.
docs/architecture.md lists the files for each kind of addition.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.additions.project_copy import MIGRATE, ProjectCopy


@dataclass(frozen=True)
class Edit:
    """A new file if `old` is empty, otherwise a replacement in an existing file."""

    file: str
    new: str
    old: str = ""


@dataclass(frozen=True)
class Effect:
    """A command, and a text that it prints only after the addition."""

    argv: tuple[str, ...]
    output: str


@dataclass(frozen=True)
class Addition:
    edits: tuple[Edit, ...]
    effects: tuple[Effect, ...]

    @property
    def files(self) -> set[str]:
        return {edit.file for edit in self.edits}


ARROWS = "portkey_migrate/kinds/lifecycles/app.py"
COLLECT = ("-m", "pytest", "--collect-only", "-q", "-p", "no:randomly", "-p", "no:cacheprovider")
#: Prints the steps of a stateless app.
STEPS = """
from portkey_migrate import recipes
from portkey_migrate.model import App
from tests.inventories import make_inventory
app = App("speedtest", "stateless", ("speedtest",), 0.0, 0.0)
found = make_inventory("speedtest")
for state, items in recipes.methods()["stateless"].forward(app, found).items():
    for item in items:
        print(state, item.name)
"""
PLAN = """
from pathlib import Path
from portkey_migrate import session
plan = session.load_plan(Path())
for name, app in plan.apps.items():
    print(f"app/{name}", app.method, plan.phase_of(f"app/{name}"))
"""

CHECK = '''"""Whether the moon is up."""

from __future__ import annotations

from portkey_migrate.checks import check
from portkey_migrate.cluster.context import Context
from portkey_migrate.model.results import CheckResult, ok


@check(scenario="moon-is-down", sources="facts/kubernetes#silent-nodes")
def moon_is_up(context: Context) -> CheckResult:
    """The moon is up."""
    return ok("seen", cluster="both")
'''
SCENARIO = '''"""The moon is down."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, app: str) -> None:
    """Change nothing."""


SCENARIO = Scenario("moon-is-down", "The moon is down.", apply)
'''
STEP = '''"""A flag in a namespace."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.cluster.context import Context
from portkey_migrate.model import Fields, Observation, Ref
from portkey_migrate.steps import Step


@dataclass(frozen=True)
class PlantFlag(Step):
    """Create a ConfigMap with a flag."""

    kind: ClassVar[str] = "plant-flag"
    namespace: str

    @property
    def name(self) -> str:
        return f"plant-flag:target/{self.namespace}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "ConfigMap", self.namespace, "pm-flag")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"data.flag": "up"}
'''
FORMAT = '''"""A constant text."""

from __future__ import annotations

from portkey_migrate.report.pages import Page
from portkey_migrate.report.terminal import Terminal


def render(page: Page, terminal: Terminal) -> str:
    return "the moon rises"
'''
QUIRK = '''"""The tide comes in."""

from portkey_migrate.lab.quirks import Quirk

QUIRK = Quirk("tide-comes-in", summary="The tide comes in twice a day.")
'''

ADDITIONS: dict[str, Addition] = {
    "check": Addition(
        (
            Edit("portkey_migrate/checks/moon.py", CHECK),
            Edit("portkey_migrate/lab/scenarios/moon_is_down.py", SCENARIO),
            Edit(ARROWS, 'PREPARATION = (\n    "moon-is-up",\n', old="PREPARATION = (\n"),
        ),
        (
            Effect(("-m", "portkey_migrate.checks.page"), "| `moon-is-up` | The moon is up."),
            Effect((*COLLECT, "tests/checks", "tests/architecture/test_registries.py"), "test_check_has_a_case_in_which_it_fails[moon-is-up]"),
            Effect((*MIGRATE, "graph", "app"), "moon-is-up"),
            Effect(("-c", "from portkey_migrate.lab import scenarios; print(scenarios.names())"), "'moon-is-down'"),
        ),
    ),
    "step": Addition(
        (
            Edit("portkey_migrate/steps/flag.py", STEP),
            Edit(
                "portkey_migrate/recipes/apps/stateless.py",
                "from portkey_migrate.steps.flag import PlantFlag\nfrom portkey_migrate.steps.items import ",
                old="from portkey_migrate.steps.items import ",
            ),
            Edit(
                "portkey_migrate/recipes/apps/stateless.py",
                "            *copy_secrets(inventory),\n            PlantFlag(inventory.namespaces[0]),\n",
                old="            *copy_secrets(inventory),\n",
            ),
        ),
        (
            Effect(("-c", STEPS), "prepared plant-flag:target/speedtest"),
            Effect((*COLLECT, "tests/architecture/test_registries.py"), "test_step_is_a_documented_dataclass[plant-flag]"),
        ),
    ),
    "app": Addition(
        (
            Edit("phases/apps.yaml", "  moonbase:\n    method: stateless\n  speedtest:\n", old="  speedtest:\n"),
            Edit("phases/2-platform-and-first-apps.yaml", "{ app: moonbase }, { app: speedtest }", old="{ app: speedtest }"),
        ),
        (
            Effect(("-c", PLAN), "app/moonbase stateless 2-platform-and-first-apps"),
            Effect((*MIGRATE, "graph", "app", "moonbase"), "stateDiagram-v2"),
        ),
    ),
    "report format": Addition(
        (Edit("portkey_migrate/report/formats/moon.py", FORMAT),),
        (
            Effect((*MIGRATE, "status", "--state", "none", "-o", "moon"), "the moon rises"),
            Effect(("-m", "portkey_migrate.cli.reference_page"), ", moon,"),
            Effect((*COLLECT, "tests/architecture/test_registries.py"), "test_format_renders_the_status_without_a_journal[moon]"),
        ),
    ),
    "error": Addition(
        (
            Edit(
                "portkey_migrate/errors.py",
                'class NotClean(MigrateError):\n    code, exit = "PKM-1101", 11\n\n\nclass TooFar(MigrateError):\n    code, exit = "PKM-1201", 1\n',
                old='class NotClean(MigrateError):\n    code, exit = "PKM-1101", 11\n',
            ),
            Edit("portkey_migrate/errors.py", "\n      TooFar                         1   the moon\n", old="\n      NotClean "),
        ),
        (Effect((*COLLECT, "tests/architecture/test_registries.py"), "[TooFar]"),),
    ),
    "quirk": Addition(
        (Edit("portkey_migrate/lab/quirks/tide.py", QUIRK),),
        (
            Effect((*COLLECT, "tests/architecture/test_registries.py"), "test_quirk_has_a_summary[tide-comes-in]"),
            Effect(("-c", "from portkey_migrate.lab import quirks; print(quirks.names())"), "'tide-comes-in'"),
        ),
    ),
}


@pytest.fixture(scope="module")
def shared_project(repo: Path, tmp_path_factory: pytest.TempPathFactory) -> ProjectCopy:
    return ProjectCopy.of(repo, tmp_path_factory.mktemp("additions"))


@pytest.fixture
def project(shared_project: ProjectCopy) -> Iterator[ProjectCopy]:
    yield shared_project
    shared_project.restore()


@pytest.mark.parametrize("kind", sorted(ADDITIONS))
def test_addition_changes_at_most_two_files_and_is_found(project: ProjectCopy, kind: str) -> None:
    """The linter accepts it, too."""
    addition = ADDITIONS[kind]
    assert len(addition.files - {ARROWS}) <= 2
    before = [project.run(*effect.argv) for effect in addition.effects]
    for edit in addition.edits:
        project.write(edit.file, edit.new, edit.old)
    after = [project.run(*effect.argv) for effect in addition.effects]
    for effect, old, new in zip(addition.effects, before, after, strict=True):
        assert effect.output not in old.stdout + old.stderr
        assert effect.output in new.stdout + new.stderr
    python = [name for name in sorted(addition.files) if name.endswith(".py")]
    linted = project.run("-m", "ruff", "check", "--no-cache", "--output-format", "concise", *python) if python else None
    assert linted is None or linted.returncode == 0, linted.stdout
