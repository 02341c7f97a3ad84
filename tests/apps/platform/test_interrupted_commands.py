"""A command of a task runs once. After an interruption `done` decides whether it has to run again."""

import sqlite3
from contextlib import closing

import pytest

from portkey_migrate.core.errors import Interrupted, MigrateError, NeedsOperator
from portkey_migrate.moves.control.transitions import Outcome
from tests.support.console import TOKEN, Console


def done(result: Outcome | MigrateError | None) -> bool:
    if isinstance(result, MigrateError):
        raise result
    return result is not None and result.state == "done"


def test_command_runs_once_with_the_values_of_its_placeholders(console: Console) -> None:
    assert done(console.advance())
    assert done(console.advance())
    assert console.machine.ran == [
        ["helm", "upgrade", "--install", "cilium", "/repo/cilium", "--values", "/repo/cilium.yaml", "--kube-context", "talos"]
    ]
    assert console.machine.attended[0].environment["KUBECONFIG"].endswith("/kubeconfig")


def test_command_is_not_run_if_the_task_is_already_done(console: Console) -> None:
    console.machine.installed = True
    assert done(console.advance())
    assert console.machine.ran == []


def test_attempt_is_on_disk_before_the_command_runs(console: Console) -> None:
    recorded: list[tuple[int, str]] = []

    def read_journal() -> None:
        with closing(sqlite3.connect(f"file:{console.state / 'journal.db'}?mode=ro", uri=True)) as db:
            recorded.extend(db.execute("SELECT attempt, undo FROM rows WHERE name = 'run:install-cilium'"))

    console.machine.before_run = read_journal
    assert done(console.advance())
    assert [attempt for attempt, _ in recorded] == [1]
    assert "uninstall" in recorded[0][1]


@pytest.mark.parametrize(("event", "runs"), [("killed before", 2), ("killed during", 2), ("killed after", 1)])
def test_next_command_continues_after_a_kill(console: Console, event: str, runs: int) -> None:
    """It does not run again if it had reached its goal, although its result was not recorded."""
    console.machine.events = [event]
    assert console.advance() is None
    assert done(console.advance())
    assert len(console.machine.ran) == runs


@pytest.mark.parametrize("event", ["failed", "useless", "time-out", "time-out, but done", "failed, but done", "failed late"])
def test_failed_command_waits_for_the_operator(console: Console, event: str) -> None:
    """Also one that exits with 0 while the task is not done. The next `advance` runs it again, whatever `done` says."""
    console.machine.events = [event]
    failed = console.advance()
    assert isinstance(failed, NeedsOperator)
    assert len(console.machine.ran) == 1
    assert done(console.advance())
    assert len(console.machine.ran) == 2


@pytest.mark.parametrize(("release", "runs"), [("failed", 1), ("pending-install", 1), ("deployed", 0), ("missing", 0)])
def test_task_whose_pods_run_is_not_done_with_an_unfinished_release(console, release, runs):
    """Without any release, the component was installed in another way."""
    console.machine.installed, console.machine.release = True, release
    assert done(console.advance())
    assert len(console.machine.ran) == runs


def test_release_of_a_killed_installation_is_not_done(console):
    console.machine.events = ["killed late"]
    assert console.advance() is None
    assert done(console.advance())
    assert len(console.machine.ran) == 2


@pytest.mark.parametrize(
    "failure",
    [
        "The connection to the server 192.168.0.99:6443 was refused - did you specify the right host or port?",
        "Error: could not read the secret: connection refused",  # shown with a word masked
        pytest.param(f"Error: {'could not apply; ' * 400}connection refused", id="too long to be shown"),
        "Error: Kubernetes cluster unreachable: Get https://192.168.0.99:6443/version: dial tcp 192.168.0.99:6443: connect: connection refused",
        "Unable to connect to the server: EOF",
        "error: rpc error: code = DeadlineExceeded desc = context deadline exceeded",
        'Error: failed calling webhook "webhook.cert-manager.io": dial tcp 10.43.0.7:443: connect: operation not permitted',
        'Error: failed calling webhook "webhook.cert-manager.io": no endpoints available for service "cert-manager-webhook"',
    ],
)
def test_command_runs_again_after_a_failed_connection(console: Console, failure: str) -> None:
    console.machine.failure = failure
    console.machine.events = ["disconnected", "disconnected, but done"]
    assert done(console.advance())
    assert len(console.machine.ran) == 3


def test_command_is_not_repeated_for_longer_than_its_limit(console: Console) -> None:
    console.machine.events = ["disconnected"] * 100
    failed = console.advance()
    assert isinstance(failed, NeedsOperator)
    assert "context deadline exceeded" in failed.what
    assert len(console.machine.ran) < 12


@pytest.mark.parametrize("other", [("helm", "uninstall", "flannel"), ("ansible-playbook", "talos.yaml", "--limit", "metal2")])
def test_command_with_other_effects_is_not_repeated(console: Console, other: tuple[str, ...]) -> None:
    """Also if another command of the task has failed."""
    console.change_task(run=(other, console.task.commands.run[0]))
    console.machine.output = "metal2                     : ok=3    changed=1    unreachable=0"
    console.machine.events = ["useless", "disconnected"]
    assert isinstance(console.advance(), NeedsOperator)
    assert len(console.machine.ran) == 2


def test_release_of_an_interrupted_installation_has_to_be_removed(console: Console) -> None:
    console.machine.events = ["failed"]
    console.machine.output = "Error: UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress"
    failed = console.advance()
    assert isinstance(failed, NeedsOperator)
    assert "remove the release with `helm uninstall`" in failed.what


def test_playbook_without_a_matching_machine_has_failed(console: Console) -> None:
    console.change_task(run=(("ansible-playbook", "talos.yaml", "--limit", "metal2"),))
    console.machine.output = "skipping: no hosts matched"
    failed = console.advance()
    assert isinstance(failed, NeedsOperator)
    assert "matched no host" in failed.what
    console.machine.installed, console.machine.output = False, "metal2                     : ok=3    changed=1    unreachable=0"
    assert done(console.advance())


@pytest.mark.parametrize(("answers", "state", "runs"), [(["yes"], "done", 1), (["", "yes"], "done", 2), (["", ""], "", 1), ([None, None], "", 1)])
def test_operator_decides_if_the_cluster_does_not_answer(console: Console, answers: list[str | None], state: str, runs: int) -> None:
    """It was successful; run it again; stop; and without a terminal."""
    console.machine.events = ["killed during"]
    assert console.advance() is None
    console.machine.answers, console.operator.answers = False, answers
    console.machine.before_run = lambda: setattr(console.machine, "answers", True)
    result = console.advance()
    assert len(console.machine.ran) == runs
    if state:
        assert done(result)
    else:
        assert isinstance(result, NeedsOperator)
        assert "resolve" in str(result.failed.hint)


def test_ctrl_c_leaves_the_result_to_the_next_command(console: Console) -> None:
    console.machine.events = ["failed"]
    console.machine.before_run = lambda: setattr(console, "stopping", True)
    assert isinstance(console.advance(), Interrupted)
    console.stopping, console.machine.before_run = False, lambda: None
    assert done(console.advance())
    assert len(console.machine.ran) == 2


@pytest.mark.parametrize("event", ["", "killed before", "killed during", "killed after"])
def test_rollback_runs_the_undo_until_the_task_is_not_done(console: Console, event: str) -> None:
    assert done(console.advance())
    console.machine.events = [event]
    result = console.rollback() or console.rollback()
    assert isinstance(result, Outcome)
    assert (result.state, console.machine.installed) == ("todo", False)
    assert len(console.machine.ran) == (3 if event in ("killed before", "killed during") else 2)


def test_rollback_without_an_undo_leaves_everything_in_place(console: Console) -> None:
    console.change_task(undo=())
    assert done(console.advance())
    result = console.rollback()
    assert isinstance(result, Outcome)
    assert (result.state, console.machine.installed, len(console.machine.ran)) == ("todo", True, 1)


def test_undo_of_a_task_that_is_no_longer_in_the_plan_is_the_recorded_one(console: Console) -> None:
    assert done(console.advance())
    console.is_planned = False
    result = console.rollback()
    assert isinstance(result, Outcome)
    assert (result.state, console.machine.installed) == ("todo", False)


@pytest.mark.parametrize(("answers", "state", "runs"), [(["", "yes"], "todo", 5), (["yes"], "todo", 3), ([None, None], "", 3)])
def test_operator_decides_after_a_part_of_the_undo(console: Console, answers: list[str | None], state: str, runs: int) -> None:
    """The task is no longer done after the first command, so `done` does not show whether the second one has run."""
    console.change_task(undo=(("helm", "uninstall", "cilium"), ("helm", "uninstall", "cilium-crds")))
    assert done(console.advance())
    console.machine.events = ["", "failed"]
    assert isinstance(console.rollback(), NeedsOperator)
    console.operator.answers = answers
    result = console.rollback()
    assert len(console.machine.ran) == runs
    assert result.state == state if isinstance(result, Outcome) else not state


def test_command_is_not_repeated_while_the_cluster_refuses_connections(console: Console) -> None:
    """`kubectl` exits with 1 then, as it does if the task is not done."""
    console.machine.events = ["killed after"]
    assert console.advance() is None
    console.machine.refuses = True
    assert isinstance(console.advance(), NeedsOperator)
    console.machine.refuses = False
    assert done(console.advance())
    assert len(console.machine.ran) == 1


def test_output_of_done_is_shown_without_secrets(console: Console) -> None:
    console.machine.events, console.machine.done_output = ["useless"], f"DB_PASSWORD=hunter22 {TOKEN}"
    failed = console.advance()
    assert isinstance(failed, NeedsOperator)
    assert "DB_PASSWORD=" in failed.what
    assert "hunter22" not in failed.what
    assert TOKEN not in failed.what


def test_history_that_cannot_be_read_stops_the_task_before_its_command(console):
    console.machine.installed, console.machine.release = True, "unreadable"
    stopped = console.advance()
    assert console.machine.ran == []
    assert 'has no status: {"revisions": []}' in f"{stopped.what} {stopped.why}"


def test_only_the_command_that_lacks_a_definition_is_repeated(console):
    console.change_task(run=(console.task.commands.run[0], ("helm", "upgrade", "pool", "./pool")), timeout=900.0)
    console.machine.output, console.machine.events = 'no matches for kind "Pool"', ["", *["failed"] * 30]
    assert done(console.advance())
    assert ["pool" in words for words in console.machine.ran] == [False, *[True] * 31]


@pytest.mark.parametrize(("verb", "attempts"), [("upgrade", 7), ("install", 1)])
def test_definition_that_no_task_brings_is_named_within_a_minute(console, verb, attempts):
    console.change_task(run=(("helm", verb, "pool", "./pool"),), timeout=900.0)
    console.machine.output, console.machine.events = 'no matches for kind "Pool"', ["failed"] * 100
    assert 'kind "Pool". See why' in console.advance().what
    assert len(console.machine.ran) == attempts
