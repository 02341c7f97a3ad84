"""How the results for several objects become that of one check."""

from portkey_migrate.core.model.results import block, first_problem, ok, warn


def test_warning_is_not_hidden_by_a_later_object_that_is_fine():
    assert first_problem([warn("old"), ok("fresh")], ok()).message == "old"
    assert first_problem([warn("old"), block("missing"), ok("fresh")], ok()).message == "missing"
