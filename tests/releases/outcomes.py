"""Takes a migration that a release has begun to its end, or back to its beginning, and lets the lab judge the whole of it."""

from portkey_migrate.commands.rehearsal.run import ROLLED_BACK, SETTLE_SECONDS
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.read import load
from tests.releases.stories import SOAK

MAX_COMMANDS = 6
FIRST_STATES = {"planned", "todo", "k3s", "pending"}
LAST_STATES = {"committed", "done", "joined", "closed"}
#: Talos replaces K3s in these stories, or takes the address of its ingress, so apps restart on other nodes or are down together.
WITH_MACHINES = ("node", "all-at-once", "addresses", "failed-installation")
INSIDE_A_ROLLBACK = ("downtime-of-rollback", "in-removal", "first-pass-back", "half-switched-back")
#: By story: the task that relocates the app's volumes, and the node that has them before the story and at its end.
RELOCATIONS = {"relocation": ("on-k3s", "attic", "porch"), "relocation-on-talos": ("on-talos", "attic", "cellar")}
#: By story: the losses of which the releases only warned its plan. The upgrade steps tell the owner to paste the lines that the refusal prints.
LOSSES = {"all-at-once": "node/solo:addresses:kube-system/traefik, phase/1-all-at-once:missing:Secret/global-secrets/global-secrets"}


def run(operator, *argv):
    result = operator.run_command(*argv)
    assert result.code == 0, f"migrate {' '.join(argv)}\n{result.out}{result.err}"
    return result


def accept_loss(home, line):
    plan = home / "phases" / "migration.yaml"
    plan.write_text(f"{plan.read_text()}accept-losses: [{line}]\n")


def continue_to_the_end(operator, point):
    if point.story in LOSSES:
        accept_loss(operator.home, LOSSES[point.story])
    if point.name in INSIDE_A_ROLLBACK:
        assert operator.run_command("advance").code == ROLLED_BACK, "`advance` completes the rollback first"
    for _ in range(MAX_COMMANDS):
        run(operator, "advance")
        if {state for subject, state in operator.states().items() if subject.startswith("phase/")} == {"closed"}:
            break
        operator.wait(SOAK)
    assert {subject.state for subject in load(operator.state, page=None).subjects if subject.phase} <= LAST_STATES
    reasons = reasons_against(operator, point)
    assert reasons == [], reasons


def roll_back_to_the_beginning(operator, point):
    run(operator, "rollback", "all")
    assert set(operator.states().values()) <= FIRST_STATES
    reasons = reasons_against(operator, point)
    if point.story == "all-at-once":  # K3s continues with its own files, as the question before this rollback says
        reasons = [reason for reason in reasons if not (point.name in ("protected", "committed") and "acknowledged writes" in reason)]
    assert reasons == [], reasons


def reasons_against(operator, point):
    """What the lab has found wrong since its start: lost writes, two writers, apps on the wrong cluster, objects left behind."""
    operator.wait(SETTLE_SECONDS)
    plan, states = load_plan(operator.home), operator.states()
    apps = [
        {"name": app.name, "method": app.method, "strategy": app.strategy, "state": states[f"app/{app.name}"], "outage_budget_seconds": app.outage}
        for app in plan.apps.values()
    ]
    if point.story in RELOCATIONS:
        task, old, new = RELOCATIONS[point.story]
        fence = f"pm-fence-{ReadOnlyJournal(operator.state).transitions(f'task/{task}')[-1].found['own_name']}"
        apps[0] |= {"machine": new, "fences": [fence]} if states[f"task/{task}"] == "done" else {"machine": old}
    return operator.lab.ask("verdict", request={"apps": apps, "machines": point.story in WITH_MACHINES})["reasons"]
