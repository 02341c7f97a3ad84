"""`migrate finish` in the lab: what it refuses, and that each kill is followed by the same end."""

import json
import shutil

import pytest

from portkey_migrate.core.model.tasks import FINISH_TASK
from portkey_migrate.journal.read import load
from tests.long.moves.test_small_plan import PLAN, advance_until_done
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
FINISH = ("finish", "--confirm", "two-apps")


def said(result):
    return " ".join((result.out + result.err).split())


def temporary(operator):
    operator.wait(120)  # Kubernetes needs time to delete a namespace
    return [name for name in operator.lab.ask("verdict", request={"apps": []})["leftovers"] if name.startswith("target") and "/pm-" in name]


def attempts(operator):
    return sum(row.attempt for move in load(operator.state).open if move.transition.subject == FINISH_TASK for row in move.rows)


def test_finish_is_refused_until_all_apps_are_committed_and_continues_after_kills(tmp_path):
    with lab_operator(tmp_path, "small", PLAN) as operator:
        assert operator.run_command("advance", "app", "alpha", "--to", "prepared", "-y", "--confirm", "two-apps").code == 0
        for argv, words in {
            FINISH: "alpha (prepared) and beta (planned)",
            ("adopt", "app", "beta", "-y"): "beta still runs on K3s",
            ("forget", "app", "beta", "--confirm", "two-apps"): "beta is not gone",
        }.items():
            refused = operator.run_command(*argv)
            assert (refused.code, words in said(refused)) == (3, True), refused
        for app, state in (("alpha", "protected"), ("alpha", "committed"), ("beta", "protected")):
            operator.wait(86400 if state == "committed" else 0)
            assert operator.run_command("advance", "app", app, "--to", state, "-y", "--confirm", "two-apps").code == 0
        refusal = said(operator.run_command(*FINISH))
        assert ("not committed yet: beta (protected)" in refusal, "forget" in refusal) == (True, False), refusal
        advance_until_done(operator)
        assert all("migrate finish" in said(result) for result in (operator.results[-1], operator.run_command("status")))
        assert "no-name-ends-with-k3s" in said(operator.run_command(*FINISH))
        assert operator.run_command("finish", "--dry-run", "-o", "json").error["next"] == ["migrate finish --dry-run"]
        for app in ("alpha", "beta"):
            operator.lab.ask("point", host=f"{app}.lab.test", address="10.0.0.160")

        changes = operator.lab.ask("ledger", ours=True)
        preview = operator.run_command("finish", "--dry-run", "-o", "json")
        assert preview.code == 0, preview
        assert {"K3s", "Talos"} <= {listed["place"] for listed in json.loads(preview.out)["removed"]}
        assert {"place": "K3s", "what": "stopped app, without a fence", "name": "alpha"} in json.loads(preview.out)["stays"]
        unconfirmed = operator.run_command("finish", "-y", "--confirm", "other")
        assert (unconfirmed.code != 0, "the rollback of alpha, beta" in said(unconfirmed)) == (True, True), unconfirmed
        assert (operator.lab.ask("ledger", ours=True), FINISH_TASK in operator.states()) == (changes, False)
        assert temporary(operator)

        operator.kill(*FINISH, when=lambda: attempts(operator) == 1)
        assert "migrate finish" in said(operator.run_command("status"))
        assert "is being finished" in said(operator.run_command("rollback", "all", "-y"))
        operator.kill("finish", when=lambda: operator.states()["app/alpha"] == "reclaimed")
        finished = operator.run_command("finish")
        assert finished.code == 0, finished
        assert (temporary(operator), operator.states()["app/beta"]) == ([], "reclaimed")
        deleted = [line["kind"] for line in operator.lab.ask("ledger", ours=True) if line["verb"] == "delete" and line["name"].startswith("pm-fence")]
        assert deleted == sorted(deleted, key=lambda kind: kind != "ValidatingAdmissionPolicyBinding") != []
        assert "beta" in (operator.state / "closing-report.md").read_text()
        assert not (operator.state / "undo").exists()
        assert "Next: migrate guard" in said(operator.run_command("status", "app", "beta"))
        checked = operator.run_command("preflight")
        assert (checked.code, "is finished" in said(checked), "migrate advance" in said(checked)) == (0, True, False), checked
        for argv, code in {("finish",): 0, ("guard",): 0, ("status",): 0, ("report",): 0, ("history",): 0, ("rollback", "all", "-y"): 3}.items():
            result = operator.run_command(*argv)
            assert result.code == code, result


def test_task_of_existing_plans_removes_the_same_objects_and_finish_still_sees_what_is_left_on_k3s(tmp_path):
    home = shutil.copytree(PLAN, tmp_path / "home")
    (home / "phases" / "apps.yaml").write_text("apps: {alpha: {method: stateless, soak: 1h}}\n")
    (home / "phases" / "2-second.yaml").write_text("goal: K3s ends\nneeds: {phase/1-first: closed}\ndo: [{task: free-k3s-disks}]\n")
    with lab_operator(tmp_path, "small", home) as operator:
        while operator.states().get("phase/1-first") != "closed":
            assert operator.run_command("advance", "-y", "--confirm", "two-apps").code == 0
            operator.wait(7200)
        operator.lab.ask("point", host="alpha.lab.test", address="10.0.0.160")
        assert temporary(operator)
        advance_until_done(operator)
        assert temporary(operator) == []
        refused = operator.run_command(*FINISH)
        assert (refused.code, "beta" in said(refused)) == (3, True), refused
