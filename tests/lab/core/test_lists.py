"""A scenario, a program or an operating system that is missing from its list is noticed."""

import ast
from pathlib import Path

from portkey_migrate import lab
from portkey_migrate.lab.programs import containers, program
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.worlds.hardware import SYSTEMS


def definitions(folder, node_type):
    """Reads the source, because nothing imports a file that is missing from its list."""
    files = (Path(lab.__file__).parent / folder).glob("*.py")
    return [node for file in files for node in ast.parse(file.read_text(encoding="utf-8")).body if isinstance(node, node_type)]


def subclasses(folder, parent):
    children = {node.name for node in definitions(folder, ast.ClassDef) if parent in map(ast.unparse, node.bases)}
    return children.union(*(subclasses(folder, child) for child in children))


def test_each_scenario_is_listed_under_a_name_of_its_own():
    declared = [
        function.name.replace("_", "-")
        for function in definitions("scenarios", ast.FunctionDef)
        if any(ast.unparse(decorator).startswith("scenario(") for decorator in function.decorator_list)
    ]
    assert sorted(declared) == scenarios.names()


def test_each_scenario_has_a_sentence_as_its_summary():
    assert [name for name, scenario in scenarios.registry().items() if not scenario.summary.endswith(".")] == []


def test_each_program_is_listed():
    assert subclasses("programs", "Program") == {class_.__name__ for class_ in containers.PROGRAMS.values()}
    assert set(containers.PROGRAMS) == program.NAMES


def test_each_operating_system_is_listed():
    assert subclasses("machines", "System") == {type(system).__name__ for system in SYSTEMS}
