"""A commit is no downtime. If it stops, its app goes on serving on Talos, and the other apps go on moving."""

import json
import shutil

import pytest

from portkey_migrate.commands.cli import journal_status
from portkey_migrate.journal import outages, read
from portkey_migrate.lab.gitops.flux import ApplyError, Kustomizations
from tests.releases import outcomes, replay
from tests.releases.stories import SOAK
from tests.support.lab_operator import lab_operator

#: That release has recorded the start of an outage in each commit that announces a restart.
COMMITTED = replay.Point("e8ad31ab", "commit", "committed")
NEEDS_OPERATOR = 7


def outages_in(state):
    return outages.outages([entry.move.transition for entry in read.history(state) if entry.move and entry.subject == "app/photos"])


@pytest.fixture
def flux_fault(tmp_path, monkeypatch):
    """While this file exists, Flux on Talos fails for photos with its text. The lab is another process."""
    file, apply_all = tmp_path / "fault", Kustomizations._apply_all

    def apply_or_fail(controller, world, kustomization, artifact):
        if file.exists() and (controller.cluster, kustomization["metadata"]["name"]) == ("target", "photos"):
            raise ApplyError(file.read_text())
        return apply_all(controller, world, kustomization, artifact)

    monkeypatch.setattr(Kustomizations, "_apply_all", apply_or_fail)
    return file


@pytest.mark.world("fork")
def test_app_whose_commit_has_stopped_is_not_down_and_holds_up_no_other(tmp_path, flux_fault):
    with lab_operator(tmp_path, "attic", shutil.copytree(COMMITTED.folder, tmp_path / "plan")) as operator:
        operator.change_plan("apps:\n", "apps:\n  blog: { method: stateless, soak: 10m, http: /healthz }\n")
        operator.change_plan("- app: photos\n", "- app: photos\n  - app: blog\n", "1-apps.yaml")
        outcomes.run(operator, "advance", "app", "photos", "--to", "protected")
        operator.wait(SOAK)
        flux_fault.write_text("spec is immutable")
        failed = operator.run_command("advance")
        said = " ".join(failed.err.split())
        assert (failed.code, "spec is immutable" in said, " down" in said) == (NEEDS_OPERATOR, True, False), said
        assert operator.apps_down() == []
        assert "Its users stay on Talos" in journal_status.read(str(operator.home), str(operator.state), utc=True).headline
        found = " ".join(operator.run_command("guard").out.split())
        assert ('its controller says "spec is immutable"' in found, " down" in found) == (True, False), found

        assert operator.run_command("advance").code == NEEDS_OPERATOR
        assert operator.states()["app/blog"] == "prepared"
        outcomes.run(operator, "advance", "app", "blog", "--to", "protected")

        flux_fault.unlink()
        operator.wait(2 * SOAK)
        outcomes.run(operator, "advance", "app", "photos")
        commits = [entry.move.transition for entry in read.history(operator.state) if entry.move and entry.move.transition.reaches == "committed"]
        assert [(commit.outcome, commit.down_from) for commit in commits] == [("done", None)]


@pytest.mark.parametrize(("point", "has_ended"), [("in-commit", []), ("committed", []), ("downtime-of-rollback", [False]), ("rolled-back", [True])])
def test_outage_that_a_release_began_in_a_commit_counts_only_from_a_rollback(point, has_ended, tmp_path, monkeypatch):
    state = replay.unpack(COMMITTED._replace(name=point), tmp_path, monkeypatch)
    _of_move, *later = outages_in(state)
    assert [outage.until is not None for outage in later] == has_ended
    assert all(outage.began.direction == "back" and outage.seconds() < SOAK for outage in later)
    [app] = journal_status.read(str(tmp_path / "plan"), str(state), utc=True).apps
    assert (app.down_since is None) == all(has_ended)


@pytest.mark.world("fork")
@pytest.mark.parametrize("point", ["committed", "downtime-of-rollback"])
def test_rollback_after_such_a_commit_ends_its_own_outage(point, tmp_path, monkeypatch):
    with replay.operator_at(COMMITTED._replace(name=point), tmp_path, monkeypatch) as operator:
        operator.wait(SOAK if point == "committed" else 0)
        events = outcomes.run(operator, "rollback", "app", "photos", "--events", "jsonl").err.splitlines()
        [seconds] = (event["for"] for line in events if line.startswith("{") and (event := json.loads(line))["event"] == "up")
        assert 0 < seconds == outages_in(operator.state)[-1].seconds() < SOAK
        assert operator.apps_down() == []
