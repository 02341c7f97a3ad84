"""No file of `cases` is forgotten."""

from pathlib import Path

HERE = Path(__file__).parent


def test_each_case_is_loaded_by_a_test():
    tests = "".join(file.read_text() for file in HERE.glob("test_*.py"))
    assert [case.stem for case in HERE.glob("cases/*.yaml") if f'"{case.stem}"' not in tests] == []
