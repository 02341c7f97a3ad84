"""What follows from the answer of Redis and from the plan. tests/e2e/areas/databases/test_memory.py asks real servers."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from portkey_migrate.core.ports import CommandResult
from portkey_migrate.inspection.assignment.assignment import propose
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.planning.files.files import memory_lines
from tests.data.test_pod_files import AT_START, LATER, NO_SHELL, listing, timestamp
from tests.support.accepting import accepting
from tests.support.manifests import manifest, workload
from tests.support.speedtest import clusters, pod  # noqa: F401 - a fixture

SNAPSHOT = listing(f"file 9 {LATER} /data/dump.rdb")
LOG = listing(f"file 9 {LATER} /data/appendonlydir/appendonly.aof.1.incr.aof", f"file 9 {LATER} /data/appendonlydir/appendonly.aof.manifest")
NO_FILES = listing()
DRAGONFLY = {"image": "dragonflydb/dragonfly:v1.30.0"}
NO_PASSWORD = CommandResult(1, "", "NOAUTH Authentication required.")


def answer(**facts):
    facts = {"role": "master", "aof_enabled": 0, "dir": "/data", "save": "3600 1", "db0": "keys=20,expires=0", "db3": "keys=8,expires=1"} | facts
    return CommandResult(0, "".join(f"{name}:{value}\n" for name, value in facts.items()) + "described\n", "")


def claim_at(folder):
    return {"volumeMounts": [{"name": "claim", "mountPath": folder}]}


@pytest.fixture
def look(clusters):  # noqa: F811 - a fixture
    def run_check(stated="", *, files=NO_FILES, reply=None, left=(), name="speedtest", **fields):
        def ask(words, _timeout, stdin):
            assert ("canary" in stdin, "canary" in str(words)) == (True, False)
            return reply or answer()

        running = pod("speedtest-1")
        container = {"name": "c", "image": "redis:8", "args": ["--requirepass", "canary"], **fields}
        running["spec"] = {"nodeName": "metal0", "containers": [container], "volumes": [{"name": "claim", "persistentVolumeClaim": {}}]}
        running["status"] |= {"phase": "Running", "containerStatuses": [{"name": "c", "state": {"running": {"startedAt": timestamp(AT_START)}}}]}
        clusters.source.put(running)
        context = clusters.context()
        context.runner = lambda *_: files
        context.ports = SimpleNamespace(run=ask)
        context.app = replace(context.app, data_in_memory=(name,) if stated == "data" else ())
        if stated == "cache":
            context.plan = accepting(context.plan, f"app/{context.app.name}:in-memory:{name}")
        context.plan = replace(context.plan, pod_files_left_behind=left)
        return check_by_id("no-data-ends-with-a-pod").run(context)

    return run_check


@pytest.mark.parametrize("files", [NO_FILES, SNAPSHOT, LOG])
def test_cache_is_one_decision_that_covers_its_files(look, files):
    result = look("cache", files=files)
    assert (result.verdict, result.for_the_question) == ("ok", "Lost, because the plan marks it as a cache: 28 keys of speedtest/speedtest.")


@pytest.mark.parametrize(
    ("situation", "verdict"),
    [
        ({}, "block"),
        ({"reply": answer(db0="", db3="")}, "block"),
        ({"reply": NO_PASSWORD}, "block"),
        ({"files": NO_SHELL}, "block"),
        ({"left": ("speedtest/speedtest:/data",)}, "block"),
        ({"name": "speedtets"}, "block"),
        (claim_at("/bitnami"), "block"),
        (claim_at("/data") | {"reply": answer(save="")}, "block"),
        (claim_at("/data") | {"reply": NO_PASSWORD}, "warn"),
        (claim_at("/data/"), "ok"),
        (claim_at("/data") | {"reply": answer(save="", aof_enabled=1)}, "ok"),
        ({"reply": answer(role="slave"), "files": LOG}, "ok"),
    ],
)
def test_data_passes_only_if_the_next_pod_gets_the_keys(look, situation, verdict):
    assert look("data", **situation).verdict == verdict


@pytest.mark.parametrize(
    ("situation", "verdict"),
    [
        ({}, "block"),
        ({"files": SNAPSHOT}, "block"),
        ({"files": LOG}, "block"),
        (claim_at("/bitnami") | {"files": SNAPSHOT}, "block"),
        ({"files": LOG, "left": ("speedtest/speedtest:/data",)}, "ok"),
    ],
)
def test_plan_without_the_decision_is_blocked(look, situation, verdict):
    result = look(**situation)
    assert (result.verdict, "28 keys" in result.message) == (verdict, True)


@pytest.mark.parametrize(
    ("stated", "situation", "verdict"),
    [
        ("", {}, "block"),
        ("data", {}, "block"),
        ("cache", {"files": listing(f"file 9 {LATER} /data/dump-summary.dfs")}, "ok"),
        ("", claim_at("/data"), "ok"),
    ],
)
def test_dragonfly_needs_a_claim_or_the_decision(look, stated, situation, verdict):
    assert look(stated, **DRAGONFLY, **situation).verdict == verdict


def test_question_names_memcached_and_needs_no_decision(look):
    result = look(image="memcached:1.6")
    assert (result.verdict, result.for_the_question) == ("ok", "Memcached starts with an empty cache: speedtest/speedtest.")


def test_refusal_of_undecided_keys_prints_the_entry(look):
    assert "in-memory: {speedtest: cache}" in look().fix


@pytest.mark.parametrize(
    ("container", "is_asked"),
    [
        ({}, True),
        ({"image": "docker.io/valkey/valkey:8@sha256:00"}, True),
        ({"image": "example/tools", "command": ["sh", "-c", "sleep 1; exec redis-server"]}, True),
        ({"image": "example/worker", "args": ["--host", "redis-server"]}, False),
        ({"image": "oliver006/redis_exporter"}, False),
        ({"command": ["sh", "-c", "while redis-cli ping; do sleep 9; done"]}, False),
        ({"command": ["redis-server", "/etc/sentinel.conf", "--sentinel"]}, False),
        ({"env": [{"name": "REDIS_REPLICATION_MODE", "value": "replica"}]}, False),
        (claim_at("/data"), False),
        (claim_at("/bitnami"), True),
        (claim_at("/store") | {"args": ["--dir", "/store"]}, False),
        (claim_at("/data") | {"args": ["--save", ""]}, True),
        (claim_at("/data") | {"args": ["--save", "", "--appendonly", "yes"]}, False),
        (DRAGONFLY, True),
        (DRAGONFLY | claim_at("/data"), False),
        (DRAGONFLY | claim_at("/data") | {"args": ["--dbfilename=", "--logtostderr"]}, True),
        (DRAGONFLY | claim_at("/data") | {"args": ["--dir=/snapshots"]}, True),
        (DRAGONFLY | claim_at("/snapshots") | {"args": ["--dir=/snapshots"]}, False),
        (DRAGONFLY | {"args": ["--dir", "s3://saved/keys"]}, False),
    ],
)
def test_init_asks_about_a_server_whose_keys_no_claim_gets(container, is_asked):
    shop = workload("Deployment/shop/shop", pods={"initContainers": [{"name": "c", "image": "redis", "restartPolicy": "Always", **container}]})
    lines = memory_lines(propose(ClusterObjects.from_manifests([shop])), "shop")
    assert yaml.safe_load("\n".join(lines)) == ({"in-memory": {"shop": {"decide": ["cache", "data"]}}} if is_asked else None)


def test_init_asks_only_about_the_workload_of_an_operator_that_has_the_server():
    oven = manifest("Oven.ovens.example.org/oven/oven")
    parts = [workload("Deployment/oven/oven-web", image="redis:7", owner=oven), workload("StatefulSet/oven/oven-db", image="postgres:17", owner=oven)]
    lines = memory_lines(propose(ClusterObjects.from_manifests([oven, *parts])), "oven")
    assert yaml.safe_load("\n".join(lines)) == {"in-memory": {"oven-web": {"decide": ["cache", "data"]}}}
