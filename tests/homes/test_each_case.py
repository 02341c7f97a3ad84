"""No file of `cases` is forgotten."""

import re
from pathlib import Path

from tests.homes.machines import MACHINES

HERE = Path(__file__).parent


def test_each_case_is_loaded_by_a_test():
    tests = "".join(file.read_text() for file in HERE.glob("test_*.py"))
    assert [case.stem for case in HERE.glob("cases/*.yaml") if f'"{case.stem}"' not in tests] == []


def test_each_case_with_machines_meets_a_real_api_server():
    with_machines = {case.stem for case in HERE.glob("cases/*.yaml") if re.search(r"kind: Node\b", case.read_text())}
    assert with_machines <= {machines.parts[0] for machines in MACHINES.values()}
