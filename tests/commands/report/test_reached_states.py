"""The end of a command on a terminal says where each app runs, and whether it can go back."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from portkey_migrate.commands.report.progress.outcome import OutcomePage
from portkey_migrate.commands.report.progress.reached_states import in_sentences
from portkey_migrate.core.events import StateLine

END = datetime(2026, 1, 12, 13, 31, tzinfo=UTC)
WIKI = StateLine("app/wiki", "protected", END, "Talos", "keeps all writes until K3s ends")


def test_moved_app_has_its_cluster_its_soak_in_local_time_and_its_way_back():
    assert [*in_sentences([WIKI, "Next: migrate advance"], ZoneInfo("Europe/Berlin"))] == [
        "wiki now runs on Talos (state: protected).",
        "Its soak ends on Mon 12 Jan at 14:31 CET. To go back: migrate rollback app wiki",
        "Next: migrate advance",
    ]


def test_several_apps_share_the_latest_soak():
    blog = StateLine("app/blog", "protected", END + timedelta(hours=1), "Talos", "is possible until K3s is decommissioned")
    assert [*in_sentences([blog, WIKI], UTC)][1] == "Their soaks end on Mon 12 Jan at 14:31 UTC."


def test_committed_apps_each_get_the_promise_of_their_own_method():
    promises = {"app/blog": "is possible until K3s is decommissioned", "app/wiki": WIKI.rollback}
    assert [*in_sentences([StateLine(app, "committed", None, "Talos", promise) for app, promise in promises.items()], UTC)][1:3] == [
        "A rollback of blog is possible until K3s is decommissioned.",
        "A rollback of wiki keeps all writes until K3s ends.",
    ]


def test_app_without_a_rollback_of_its_own_is_promised_none():
    assert "rollback" not in " ".join(in_sentences([StateLine("app/wiki", "committed", None, "Talos")], UTC))


def test_app_that_nobody_serves_is_not_said_to_run():
    assert [*in_sentences([StateLine("app/wiki", "prepared")], UTC)] == ["The app wiki is prepared."]


def test_only_the_last_state_of_a_subject_is_told():
    lines = [StateLine("node/barn", "installed"), StateLine("task/bootstrap", "done"), StateLine("node/barn", "joined")]
    assert [*in_sentences(lines, UTC)] == ["The task bootstrap is done.", "barn is now a Talos node (state: joined)."]


def test_scripts_get_the_subject_and_its_state():
    page = OutcomePage("advance", "app/wiki", "protected", 0, [WIKI])
    assert [block.text for block in page.blocks(wide=False)] == ["app/wiki is protected, soaks until 2026-01-12 13:31 UTC"]
    assert page._replace(is_short=True).document()["lines"] == [WIKI]


def test_command_that_comes_too_early_says_that_it_has_done_nothing():
    early = StateLine("app/wiki", "protected", END, "Talos", WIKI.rollback, "nothing to do before that")
    assert [*in_sentences([early], UTC)][2] == "There is nothing to do before that."
    assert early == f"{WIKI}, nothing to do before that"
