"""The Pods of a throwaway copy start before their first pass."""

from portkey_migrate.core.errors import SendRefused
from portkey_migrate.data.copy.copies import FIRST
from portkey_migrate.moves.trial.volumes import CopyForTrial, EndTrialCopy, StartTrialCopy
from tests.data.copy.test_copies import Home
from tests.support.cluster_with_pods import APP

START = StartTrialCopy(APP, APP, "source", FIRST, trial=APP)
COPY = CopyForTrial(APP, APP, "source", FIRST, trial=APP, limit=9)


def test_pods_copy_nothing_until_the_first_pass_asks_the_same_ones():
    home = Home()
    home.attempt(START)
    assert home.copies.read(COPY.ref(home.context())).object is None
    for cluster in home.clusters.values():
        cluster.refusal = lambda change: None if change.call == "patch" else SendRefused(403, "Forbidden", "a helper was replaced")

    home.start(COPY)

    assert home.request()["throwaway"] == 9
    assert home.request()["to"].startswith(home.pod("target")["status"]["hostIP"])


def test_first_pass_creates_a_sender_that_was_refused():
    home = Home()
    home.clusters["source"].refusal = lambda change: SendRefused(403, "Forbidden", "no") if change.ref.kind == "Pod" else None
    home.attempt(START)
    assert home.helpers("source") == []
    home.clusters["source"].refusal = lambda _: None

    home.start(COPY)

    assert home.request()["throwaway"] == 9


def test_removal_ends_pods_that_have_made_no_pass():
    end = EndTrialCopy(APP, APP, "source", FIRST, trial=APP)
    assert end.rolls_back({START.name: Home().attempt(START)})
    assert not end.rolls_back({})
