"""Apps that share a namespace, a Secret or a claim move and roll back one at a time, in any order."""

import json
import re
import shutil
import sqlite3
from contextlib import ExitStack, closing
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.lab import copies
from portkey_migrate.lab.api.admission import next_pod, start_refusal
from portkey_migrate.lab.api.rights import Rule
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, make
from portkey_migrate.lab.network.connections import call
from portkey_migrate.lab.verdict import cluster_audit
from portkey_migrate.lab.verdict.judge import leftovers
from portkey_migrate.lab.worlds import catalog as worlds
from tests.support.lab_operator import REPO, LabOperator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
APPS = ("films", "music")


def deploy(world, namespace, name, claim=""):
    container = {"name": name, "image": "ghcr.io/rack/status:1.23.16", "envFrom": [{"secretRef": {"name": "common"}}]}
    pod = {"containers": [container]}
    if claim:
        container["volumeMounts"] = [{"name": "data", "mountPath": "/data", "readOnly": True}]
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim, "readOnly": True}}]
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    make(world, "source", {"kind": "Deployment", "metadata": {"name": name, "namespace": namespace}, "spec": spec})


def home_with_two_apps(namespace, claim="", version="", change=None):
    world = worlds.make("rack", 1)
    if world.store.get("source", "Namespace", "", namespace) is None:
        make(world, "source", {"kind": "Namespace", "metadata": {"name": namespace}})
    make(world, "source", {"kind": "Secret", "metadata": {"name": "common", "namespace": namespace}, "data": {"KEY": "dmFsdWU="}})
    for name in APPS:
        deploy(world, namespace, name, claim)
    if version:
        world.releases["source"] = version
    if change:
        change(world)
    world.run_until(world.now + 60)
    return world


class Operator(LabOperator):
    def migrate(self, command, code=0):
        result = self.run_command(*command.split(), "-y")
        assert result.code == code, result.out + result.err
        return " ".join((result.out + result.err).split())

    def world(self):
        self.wait(30)
        self.lab.ask("save", path=str(path := self.folder / f"world-{len(self.results)}"), state=False)
        return copies.load(path)


@pytest.fixture
def start(tmp_path):
    """Starts a lab with the two apps. The plan moves them in parallel."""

    def start_lab(namespace="films", method="singleton", **arguments):
        home = tmp_path / "home"
        shutil.copytree(REPO / "tests" / "plans" / "rack" / "phases", home / "phases")
        apps = {
            name: {"method": method, "outage": "3m", "soak": "1s", "select": [{"namespace": namespace, "labels": {"app": name}}]} for name in APPS
        }
        others = yaml.safe_load((home / "phases" / "apps.yaml").read_text())["apps"]
        (home / "phases" / "apps.yaml").write_text(json.dumps({"apps": others | apps}))
        do = [[{"app": name} for name in APPS], *({"app": name} for name in others)]
        next((home / "phases").glob("[0-9]*")).write_text(json.dumps({"goal": "All apps have moved", "do": do}))
        processes.import_modules()
        lab = labs.enter_context(processes.lab(lambda: home_with_two_apps(namespace, **arguments), tmp_path / "lab", tmp_path / "state"))
        return Operator(home, tmp_path / "state", lab, tmp_path)

    with ExitStack() as labs:
        yield start_lab


def running(world, namespace):
    return {
        pod["metadata"]["labels"]["app"]: cluster
        for cluster in ("source", "target")
        for pod in world.store.list(cluster, "Pod", namespace)
        if pod["metadata"]["labels"]["app"] in APPS
    }


def assert_nothing_is_left(world):
    assert leftovers(world) == []
    labels = [
        label for cluster in ("source", "target") for obj in world.store.list(cluster, "Namespace") for label in obj["metadata"].get("labels", ())
    ]
    assert [label for label in labels if "portkey-migrate" in label] == []


@pytest.mark.parametrize(
    ("namespace", "first", "last"), [("hall", "films", "music"), ("default", "music", "films"), ("kube-system", "films", "music")]
)
def test_last_app_that_returns_deletes_what_both_have_used(start, namespace, first, last):
    operator = start(namespace)
    operator.migrate("advance app films --to protected")
    world = operator.world()
    assert running(world, namespace) == {"films": "target", "music": "source"}
    assert [*cluster_audit.neighbour_reasons(world)] == []
    assert "`migrate` blocks the Pods of app films" in start_refusal(
        world, "source", next_pod(world.store.get("source", "Deployment", namespace, "films"))
    )

    operator.migrate("advance app music --to protected")
    secret = operator.world().store.get("target", "Secret", namespace, "common")
    operator.migrate(f"rollback app {first} --to planned")
    world = operator.world()
    assert running(world, namespace) == {first: "source", last: "target"}
    assert world.store.get("target", "Secret", namespace, "common") == secret
    assert [line for line in world.store.ledger if line["kind"] == "ResourceQuota"] == []

    assert "stays" not in operator.run_command("rollback", "app", last, "--to", "planned", "-y").out
    world = operator.world()
    assert running(world, namespace) == dict.fromkeys(APPS, "source")
    assert (world.store.get("target", "Namespace", "", namespace) is None) == (namespace == "hall")
    assert_nothing_is_left(world)


def test_apps_that_are_prepared_in_parallel_create_each_object_once(start):
    operator = start("hall")
    operator.migrate("advance")
    assert [operator.states()[f"app/{name}"] for name in APPS] == ["prepared", "prepared"]
    ledger = operator.lab.ask("ledger", ours=True)
    creations = sorted(line["kind"] for line in ledger if line["verb"] == "create" and line["name"] in ("hall", "common"))
    assert creations == ["Namespace", "Secret"]
    for name in APPS:
        operator.migrate(f"rollback app {name} --to planned")
    assert operator.world().store.get("target", "Namespace", "", "hall") is None


def test_stand_in_of_a_move_that_has_overtaken_its_app_is_deleted_last(start):
    """The move of films begins first. That of music creates the Service of films, which the move of films then changes."""

    def add_service(world):
        spec = {"selector": {"app": "films"}, "ports": [{"name": "http", "port": 80, "protocol": "TCP", "targetPort": 3001}]}
        make(world, "source", {"kind": "Service", "metadata": {"name": "films", "namespace": "hall"}, "spec": spec})

    operator = start("hall", change=add_service)
    operator.kill("advance", "app", "films", "-y", when=operator.has_moved)
    for name in ("music", "films"):
        operator.migrate(f"advance app {name} --to prepared")
    operator.migrate("rollback app music --to planned")
    output = operator.migrate("rollback app films --to planned")
    assert "undo-object:target/Service/hall/films#2" in output
    assert "deleted outside" not in output
    assert_nothing_is_left(operator.world())


@pytest.mark.parametrize("is_sent", [False, True])
def test_second_app_overtakes_one_that_was_killed_at_the_secret(start, is_sent):
    operator = start("hall")

    def is_at_the_secret():
        if is_sent:
            return any(line["kind"] == "Secret" for line in operator.lab.ask("ledger", ours=True))
        return "secret:target/hall/common" in attempted_steps(operator)

    operator.kill("advance", "app", "films", "-y", when=is_at_the_secret)
    operator.migrate("advance app music")
    operator.migrate("advance app films")
    assert [operator.states()[f"app/{name}"] for name in APPS] == ["prepared", "prepared"]
    operator.migrate("rollback app music --to planned")
    assert operator.world().store.get("target", "Secret", "hall", "common") is not None
    operator.migrate("rollback app films --to planned")
    assert_nothing_is_left(operator.world())


def attempted_steps(operator):
    if not (operator.state / "journal.db").exists():
        return []
    with closing(sqlite3.connect(f"file:{operator.state / 'journal.db'}?mode=ro", uri=True)) as journal:
        return [name for (name,) in journal.execute("SELECT name FROM rows WHERE attempt > 0")]


def test_share_of_two_apps_is_bound_once(start):
    def add_share(world):
        modes = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
        share = {**modes, "capacity": {"storage": "1Ti"}, "nfs": {"server": "10.1.0.5", "path": "/export/library"}}
        make(world, "source", {"kind": "PersistentVolume", "metadata": {"name": "library"}, "spec": share})
        claim = {**modes, "volumeName": "library", "resources": {"requests": {"storage": "1Ti"}}}
        make(world, "source", {"kind": "PersistentVolumeClaim", "metadata": {"name": "library", "namespace": "hall"}, "spec": claim})

    operator = start("hall", "shared", claim="library", change=add_share)
    operator.migrate("advance app films --to protected")
    assert [*cluster_audit.neighbour_reasons(operator.world())] == []
    operator.migrate("advance app music --to protected")
    operator.migrate("rollback app films --to planned")
    world = operator.world()
    assert running(world, "hall") == {"films": "source", "music": "target"}
    assert "deletionTimestamp" not in world.store.get("target", "PersistentVolumeClaim", "hall", "library")["metadata"]
    operator.migrate("rollback app music --to planned")
    assert_nothing_is_left(operator.world())


@pytest.mark.parametrize(("first", "last"), [APPS, APPS[::-1]])
def test_service_that_a_neighbour_calls_stays_until_both_have_returned(start, first, last):
    """The move of the caller creates the Service on Talos as a stand-in, and that of the called app takes it over."""

    def add_call(world):
        spec = {"selector": {"app": "music"}, "ports": [{"name": "http", "port": 80, "protocol": "TCP", "targetPort": 3001}]}
        make(world, "source", {"kind": "Service", "metadata": {"name": "music", "namespace": "hall"}, "spec": spec})
        (container,) = world.store.get("source", "Deployment", "hall", "films")["spec"]["template"]["spec"]["containers"]
        pod = {"containers": [{**container, "env": [{"name": "MUSIC_URL", "value": "http://music/"}]}]}
        world.store.patch("source", "Deployment", "hall", "films", {"spec": {"template": {"spec": pod}}}, INITIAL_WRITER)

    def cluster_that_answers(world, side):
        return call(world, side, {"metadata": {"namespace": "hall"}, "status": {}}, "music:80").cluster

    operator = start("hall", change=add_call)
    operator.migrate("advance app films --to protected")
    assert cluster_that_answers(operator.world(), "target") == "source"
    operator.migrate("advance app music --to protected")
    operator.migrate(f"rollback app {first} --to planned")
    world, music_is_on = operator.world(), "source" if first == "music" else "target"
    assert [cluster_that_answers(world, side) for side in ("source", "target")] == [music_is_on] * 2
    operator.migrate(f"rollback app {last} --to planned")
    assert_nothing_is_left(operator.world())


def test_quota_of_an_old_k3s_is_used_only_where_it_blocks_no_neighbour(start):
    operator = start("hall", version="v1.29.9+k3s1")
    refusal = operator.migrate("advance app films", code=3)
    assert re.search(r"fence-blocks-only-its-app: .*1\.30.*Deployment hall/music", refusal)

    operator.migrate("advance app wiki --to protected")
    world = operator.world()
    assert "exceeded quota: pm-fence-wiki," in start_refusal(world, "source", next_pod(world.store.get("source", "Deployment", "wiki", "wiki")))
    deploy(world, "wiki", "late")
    assert "source/Deployment/wiki/late is not part of a moved app, but its Pods are refused" in next(cluster_audit.neighbour_reasons(world))
    operator.migrate("rollback app wiki --to planned")
    assert_nothing_is_left(operator.world())


def test_role_of_an_earlier_release_gets_one_error_that_names_the_command(start):
    def remove_permission(world):
        groups = ("", "apps", "batch", "authorization.k8s.io", "networking.k8s.io", "discovery.k8s.io", "storage.k8s.io", "coordination.k8s.io")
        for token, user in list(world.tokens["source"].items()):
            rules = (Rule(("list",), ("*",), ("*",)), Rule(("*",), groups, ("*",)))
            world.tokens["source"] = {**world.tokens["source"], token: replace(user, rules=rules)}

    operator = start("hall", change=remove_permission)
    refusal = operator.migrate("advance app films", code=3)
    assert "create, delete, get, patch ValidatingAdmissionPolicy in the cluster on K3s" in refusal
    assert "apply the roles that `migrate roles` prints" in refusal
    assert operator.lab.ask("ledger", ours=True) == []
