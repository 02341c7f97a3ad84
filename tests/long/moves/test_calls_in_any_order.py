"""Calls between apps follow each move and each rollback, also to an app that is still planned."""

import itertools
import shutil
from contextlib import ExitStack

import pytest
import yaml

from portkey_migrate.lab.network.users import Callers
from portkey_migrate.lab.verdict.judge import leftovers
from tests.long.moves.test_sharing import Operator
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
PLAN = REPO / "tests" / "plans" / "attic"
APPS = ("blog", "feeds", "notes")  # a HelmRelease, a Kustomization, and plain manifests with a volume


def write_plan(home, apps):
    """The apps can move in any order."""
    (home / "phases" / "apps.yaml").write_text(yaml.safe_dump({"apps": apps}))
    for phase in (home / "phases").glob("[0-9]*"):
        phase.unlink()
    (home / "phases" / "1-apps.yaml").write_text(yaml.safe_dump({"goal": "The apps have moved", "do": [[{"app": app} for app in apps]]}))


@pytest.fixture
def start(tmp_path):
    def start_lab(**settings):
        home = tmp_path / "home"
        shutil.copytree(PLAN / "phases", home / "phases")
        methods = {"blog": "stateless", "feeds": "stateless", "notes": "copy", "photos": "copy"}
        apps = {name: {"method": method, "soak": "1s", **settings.get(name, {})} for name, method in methods.items()}
        write_plan(home, apps)
        opened = labs.enter_context(lab_operator(tmp_path, str(PLAN / "ring.yaml"), home))
        return Operator(home, opened.state, opened.lab, tmp_path)

    with ExitStack() as labs:
        yield start_lab


def commit(operator, app):
    operator.migrate(f"advance app {app} --to protected")
    operator.wait(2)
    operator.migrate(f"advance app {app} --to committed")


def last_answers(world):
    """For each called app: the clusters that answer its callers now."""
    users = world.environment.users
    return {app: {users.series[client.name][-1].answered_by for client in users.callers_of(app)} - {"idle"} for app in APPS}


def failures_outside_downtimes(world):
    users = world.environment.users
    for client in (client for client in users.clients.values() if isinstance(client, Callers)):
        downtimes = users.outages(client.folder, world.started, world.now) if client.folder == "notes" else ()
        for interval in users.series[client.name]:
            # Users and callers notice the end of a downtime at slightly different moments. Those on Talos begin to wait half a second earlier.
            earlier = 1.5 if " on target " in client.name else 1
            is_in_downtime = any(start - earlier <= interval.start and interval.end <= end + 1 for start, end in downtimes)
            if interval.answered_by == "none" and not is_in_downtime:
                yield f"{client.name} from {interval.start} to {interval.end}, outside {downtimes}"


def on(*on_talos):
    return {app: {"target" if app in on_talos else "source"} for app in APPS}


@pytest.mark.parametrize(("first", "second", "third"), list(itertools.permutations(APPS)))
def test_no_call_fails_outside_the_downtime_of_the_called_app(start, first, second, third):
    operator = start()
    commit(operator, first)
    assert last_answers(operator.world()) == on(first)
    operator.migrate(f"advance app {second} --to protected")
    operator.migrate(f"rollback app {first} --to planned")
    assert last_answers(operator.world()) == on(second)
    for app in (third, first):
        operator.migrate(f"advance app {app} --to protected")
    assert last_answers(operator.world()) == on(*APPS)

    for app in (second, first, third):
        operator.migrate(f"rollback app {app} --to planned")
    world = operator.world()
    assert last_answers(world) == on()
    assert list(failures_outside_downtimes(world)) == []
    assert leftovers(world) == []


def test_only_the_first_preparation_creates_stand_ins(start):
    operator = start(photos={"called": False})
    operator.migrate("advance app blog --to prepared")
    world = operator.world()
    relays = {
        found["metadata"]["namespace"] for found in world.store.list("target", "ReplicaSet") if found["metadata"]["name"].startswith("pm-relay")
    }
    assert relays == set(APPS)
    assert "stand-in" in operator.run_command("history", "app/blog", "-o", "json").out
    operator.migrate("advance app feeds --to prepared")
    assert "stand-in:" not in operator.run_command("history", "app/feeds", "-o", "json").out


def test_rollback_of_an_interrupted_preparation_removes_the_stand_ins(start):
    operator = start()
    points = itertools.count()
    operator.kill("advance", "app", "blog", "--to", "prepared", "-y", when=lambda: next(points) == 130)
    assert any(found["namespace"] == "feeds" for found in leftovers(operator.world()))
    operator.migrate("rollback app blog --to planned")
    assert leftovers(operator.world()) == []


def test_argo_cd_takes_a_stand_in_over_and_a_rollback_leaves_it(tmp_path):
    plan, home = REPO / "tests" / "plans" / "two-apps", tmp_path / "home"
    shutil.copytree(plan / "phases", home / "phases")
    apps = {name: {"method": "stateless", "soak": "1s"} for name in ("alpha", "beta")}
    write_plan(home, apps)
    with lab_operator(tmp_path, str(plan / "calling.yaml"), home) as opened:
        operator = Operator(home, opened.state, opened.lab, tmp_path)
        commit(operator, "alpha")
        before = operator.world().store.get("target", "Service", "alpha", "alpha")["metadata"]["uid"]
        operator.migrate("advance app beta --to protected")
        operator.migrate("rollback app alpha --to planned")
        assert operator.world().store.get("target", "Service", "alpha", "alpha")["metadata"]["uid"] == before
        operator.migrate("rollback app beta --to planned")
        world = operator.world()
    assert (list(failures_outside_downtimes(world)), leftovers(world)) == ([], [])
    assert {interval.answered_by for interval in world.environment.users.series["beta on target to alpha.alpha.svc.cluster.local:8080"]} == {
        *("idle", "target", "source")
    }
