"""Requirements for all steps, formats, errors, checks and scenarios. New ones are tested automatically."""

import re
from dataclasses import fields, is_dataclass
from importlib import import_module

import pytest

from portkey_migrate.commands.cli.subjects import KIND_NAMES
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.core import errors
from portkey_migrate.core.model.tasks import ADOPTED, FINISH
from portkey_migrate.core.model.trials import TRIAL
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.moves import kinds, methods, registry

#: 1 is an unexpected error.
EXIT_STATUSES = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 130}


def _error_classes(root: type[Exception]) -> list[type[errors.MigrateError]]:
    subclasses = [error for child in root.__subclasses__() for error in _error_classes(child)]
    return [root, *subclasses] if issubclass(root, errors.MigrateError) else subclasses


ERRORS = {error.__name__: error for error in _error_classes(errors.MigrateError) if error.__module__ == errors.__name__}


@pytest.mark.parametrize("kind", registry.STEPS)
def test_step_is_a_documented_dataclass(kind: str) -> None:
    """A dataclass without a docstring gets a generated one, which begins with its name."""
    step = registry.STEPS[kind]
    assert re.fullmatch(r"[a-z0-9]+(-[a-z0-9]+)*", kind)
    assert is_dataclass(step)
    assert (step.__doc__ or "").strip()
    assert not (step.__doc__ or "").startswith(f"{step.__name__}(")


def test_each_step_says_what_it_wants():
    """`migrate plan` asks for that, also of a step that computes its change in another way. Two only mark a place in a recipe."""
    assert [kind for kind, step in registry.STEPS.items() if step.desired is Step.desired] == ["add-stand-ins", "remove-stand-ins"]


@pytest.mark.parametrize("name", formats.names())
def test_format_renders_the_status_without_a_journal(name: str) -> None:
    """There are no subjects yet, so `-o name` has nothing to print."""
    page = status_page.nothing_begun("state/")
    text = formats.render(page, name, Terminal())
    if name == "name":
        assert text == ""
    else:
        assert page.headline in text
        assert text.endswith("\n")
    assert "\x1b" not in text


@pytest.mark.parametrize("name", sorted(ERRORS))
def test_error_has_a_unique_code_and_an_exit_status_and_is_listed(name: str) -> None:
    """The list is in the docstring of the module."""
    error = ERRORS[name]
    assert re.fullmatch(r"PKM-\d{4}", error.code)
    assert [other.__name__ for other in ERRORS.values() if other.code == error.code] == [name]
    assert error.exit in EXIT_STATUSES
    assert name in re.findall(r"\w+", errors.__doc__ or "")


@pytest.mark.parametrize("check_id", sorted(registry.CHECKS))
def test_check_has_a_case_in_which_it_fails(check_id, repo):
    """The case is a scenario of the lab, or a test on real programs whose file names the check."""
    check = registry.CHECKS[check_id]
    assert check.scenario or check.real_case
    assert not check.scenario or check.scenario in scenarios.registry()
    if check.real_case:
        file, _, test = check.real_case.partition("::")
        (path,) = (repo / "tests" / "e2e").glob(file if "/" in file else f"areas/*/{file}")
        source = path.read_text()
        assert f"def {test}(" in source
        assert check_id in source


@pytest.mark.parametrize("name", [name for name, scenario in scenarios.registry().items() if scenario.subject == "app" and not scenario.passes])
def test_scenario_has_a_check(name: str) -> None:
    assert [check.id for check in registry.CHECKS.values() if check.scenario == name] != []


def _modules_that_match(repo, pattern):
    files = (file for file in sorted((repo / "portkey_migrate").rglob("*.py")) if re.search(pattern, file.read_text(), re.MULTILINE))
    return [import_module(".".join(file.relative_to(repo).with_suffix("").parts)) for file in files]


def test_each_module_with_steps_or_checks_is_listed(repo):
    def defines_some(module):
        definitions = [*registry.steps_of(module), *(check.run for check in registry.checks_of(module))]
        return any(definition.__module__ == module.__name__ for definition in definitions)

    assert set(filter(defines_some, _modules_that_match(repo, r"^@check|^class \w+\("))) == set(registry.MODULES)


def test_no_two_steps_or_checks_have_the_same_id():
    assert {step for module in registry.MODULES for step in registry.steps_of(module)} == set(registry.STEPS.values())
    checks = {check for module in registry.MODULES for check in registry.checks_of(module)}
    assert sorted(check.id for check in checks) == list(registry.CHECKS)


def test_each_method_is_listed(repo):
    values = [value for module in _modules_that_match(repo, r"\bMethod\(") for value in vars(module).values()]
    values += [member for value in values if isinstance(value, tuple) for member in value]
    assert {value.name for value in values if isinstance(value, Method)} == {*methods.METHODS, ADOPTED, FINISH, TRIAL}


def test_command_line_knows_each_kind():
    assert tuple(kinds.KINDS) == KIND_NAMES


def test_name_of_each_step_has_only_attributes_of_that_step():
    """A format is text, so mypy cannot see this."""
    for step in (step for step in registry.STEPS.values() if step.name is Step.name):
        assert set(re.findall(r"\{(\w+)", step.name_format)) <= {*dir(step), *(field.name for field in fields(step))}, step.kind
