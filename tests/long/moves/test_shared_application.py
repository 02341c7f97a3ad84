"""Two apps of one Application of Argo CD move and roll back one at a time."""

import shutil

import pytest
import yaml

from portkey_migrate.core.model import value_at
from portkey_migrate.lab import copies
from tests.support.lab_operator import REPO, lab_operator
from tests.support.manifests import workload

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
PLAN = REPO / "tests" / "plans" / "one-application"
POLICY = {"prune": True, "selfHeal": True}


@pytest.fixture
def operator(tmp_path):
    with lab_operator(tmp_path, str(PLAN / "world.yaml"), PLAN) as operator:
        yield operator


def migrate(operator, command):
    result = operator.run_command(*command.split(), "-y", *(["--confirm", "one-application"] if command.startswith("advance") else []))
    assert result.code == 0, result.out + result.err[-1500:]


def clusters(operator):
    """The policy of the Application on K3s and on Talos, and the Deployments and Services of the apps on Talos."""
    operator.lab.ask("save", path=str(operator.folder / "world"), state=False)
    store = copies.load(operator.folder / "world").store
    policies = [value_at(store.get(side, "Application", "argocd", "house"), "spec.syncPolicy.automated") for side in ("source", "target")]
    names = [f"{kind} {found['metadata']['name']}" for kind in ("Deployment", "Service") for found in store.list("target", kind, "house")]
    return *policies, sorted(name for name in names if " pm-" not in name)


def test_sync_on_k3s_is_paused_until_the_last_app_is_back(operator):
    migrate(operator, "advance app alpha --to protected")
    services = ["Service alpha", "Service beta", "Service nas"]  # a planned app has its Services on Talos, for its callers
    assert clusters(operator) == (None, None, ["Deployment alpha", *services])
    migrate(operator, "advance app beta --to protected")
    migrate(operator, "rollback app alpha --to planned")
    assert clusters(operator) == (None, None, ["Deployment beta", *services])
    migrate(operator, "rollback app beta --to planned")
    assert clusters(operator) == (POLICY, None, [])


def test_sync_on_talos_begins_with_the_last_commit_and_ends_with_any_rollback(operator):
    migrate(operator, "advance app alpha --to protected")
    migrate(operator, "advance app beta --to protected")
    operator.wait(120)
    migrate(operator, "advance app alpha --to committed")
    assert clusters(operator)[:2] == (None, None)
    migrate(operator, "advance app beta --to committed")
    assert clusters(operator)[:2] == (None, POLICY)
    migrate(operator, "rollback app alpha")
    assert clusters(operator)[:2] == (None, None)


def test_agent_that_the_plan_carries_arrives_with_the_last_commit(tmp_path):
    plan = shutil.copytree(PLAN, tmp_path / "plan")
    world = yaml.safe_load((plan / "world.yaml").read_text())
    agent = workload("DaemonSet/house/shipper", pods={"hostPID": True}, spec={"selector": {"matchLabels": {"app": "shipper"}}})
    world["apps"]["house"]["objects"].append(agent)
    (plan / "world.yaml").write_text(yaml.safe_dump(world))
    with (plan / "phases/migration.yaml").open("a") as settings:
        settings.write("components: {shipper: carry}\n")
    with lab_operator(tmp_path, str(plan / "world.yaml"), plan) as operator:
        for _gate in ("prepared", "protected", "committed"):
            migrate(operator, "advance phase 1-apps")
            operator.wait(200)
        assert clusters(operator)[:2] == (None, POLICY)
        assert copies.load(operator.folder / "world").store.get("target", "DaemonSet", "house", "shipper") is not None


def test_apps_that_move_side_by_side_do_not_replace_each_others_sync(operator):
    for _gate in ("prepared", "protected", "committed"):
        operator.wait(120)
        migrate(operator, "advance phase 1-apps")
    assert set(operator.states().values()) == {"committed", "closed"}
    assert clusters(operator)[:2] == (None, POLICY)
