"""What the screens read of a trial."""

from datetime import UTC, datetime

import pytest

from portkey_migrate.core.model.results import ok
from portkey_migrate.journal import read
from portkey_migrate.journal.rows import NewRow, Subject
from portkey_migrate.journal.trials import RecordedTrial

TRIAL = {"subject": "task/migrate-try-a", "method": "trial", "found": {}}


@pytest.fixture
def trial(journal, begin):
    """A trial that has begun. Its names are written out, because journals have them."""
    journal.end_transition(begin(journal).id, state="prepared", outcome="done")
    journal.add_subject(Subject("task", "migrate-try-a", "todo", 0, "trial", position=-1))
    return begin(journal, "todo", "done", rows=[NewRow("judge-trial", {"do": "step"})], **TRIAL)


@pytest.mark.usefixtures("trial")
def test_interrupted_trial_is_shown_with_its_app_and_not_as_a_move(state):
    snapshot = read.load(state)
    assert snapshot.trials["app/a"][1:3] == (None, True)
    assert snapshot.open == []
    assert TRIAL["subject"] not in [subject.id for subject in snapshot.subjects]


def test_result_outlives_the_trial_but_not_the_preparation(journal, begin, trial):
    journal.done(journal.row(trial.id, 1), None, ok("passed", outcome="passed", start_seconds=3.2, findings=["Its Pods are ready"]))
    journal.end_transition(trial.id, state="done", outcome="done")
    journal.end_transition(begin(journal, "done", "todo", direction="back", rows=[], **TRIAL).id, state="todo", outcome="done")

    recorded = journal.latest_trials()["app/a"]
    assert (recorded.result.summary, recorded.is_left) == ("passed, with a start in 4s", False)

    journal.end_transition(begin(journal, "prepared", "planned", direction="back").id, state="planned", outcome="done")
    begin(journal)
    assert journal.latest_trials() == {}


def test_trial_with_an_obstacle_is_not_called_unfinished():
    trial = RecordedTrial(datetime(2027, 1, 1, tzinfo=UTC), None, is_left=False, obstacle="Talos enforces no policies")
    assert (trial.summary, trial._replace(obstacle="").summary) == ("could not run", "has not finished")
