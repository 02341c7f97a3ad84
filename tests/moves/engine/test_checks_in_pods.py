"""Before a transition, the checks that enter Pods run side by side."""

import threading
from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model.results import block, not_yet, ok
from portkey_migrate.moves.engine.entry_checks import results_from_pods, run_check
from portkey_migrate.systems.local.real import RealTasks
from tests.support.copied_claims import context_of


def in_pods(name, run):
    return CheckDefinition(name, run, enters_pods=True)


def context_with_threads():
    return replace(context_of([]), ports=SimpleNamespace(tasks=RealTasks()))


def test_checks_that_enter_pods_run_at_the_same_time_and_no_other_runs_with_them():
    both = threading.Barrier(2, timeout=60)

    def meet(result):
        both.wait()
        return result

    definitions = [in_pods("a", lambda _: meet(ok())), CheckDefinition("b", lambda _: ok()), in_pods("c", lambda _: meet(block("data")))]
    assert results_from_pods(context_with_threads(), definitions) == {"a": ok(), "c": block("data")}


def test_check_without_a_final_result_is_left_to_its_turn():
    def fail(_):
        raise Unreachable("K3s does not answer")

    assert results_from_pods(context_with_threads(), [in_pods("a", fail), in_pods("b", lambda _: not_yet("starting"))]) == {}


def test_known_result_is_reported_and_weighed_without_a_second_look():
    def has_no_data(_):
        """No Pod has data."""
        return ok()

    context = context_with_threads()
    events = []
    check = CheckDefinition("a", has_no_data, blocks=False)
    record = run_check(context, "app/notes", check, datetime(2027, 1, 1, tzinfo=UTC), events.append, block("data"))
    assert (record.result.verdict, record.result.message) == ("warn", "data")
    assert [event["verdict"] for event in events] == ["warn"]
