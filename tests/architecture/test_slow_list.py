"""A slow test that is renamed would return to `make test` unnoticed."""

from tests.slow import LISTED


def test_list_of_slow_tests_names_only_tests_that_exist(repo):
    for line in sorted(LISTED):
        file, _, function = line.partition("::")
        assert (repo / file).is_file(), f"correct this line of tests/slow.txt: {line}"
        assert not function or f"def {function}(" in (repo / file).read_text(encoding="utf-8"), f"correct this line of tests/slow.txt: {line}"
