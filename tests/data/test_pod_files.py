"""Which files outside of persistent volumes stop a move. tests/e2e/areas/volumes/test_pod_files.py lists and saves them in real Pods."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.core.ports import CommandResult
from portkey_migrate.data.pod_files.check import look_into_pods
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.k3s.hosts import Hosts
from tests.support import speedtest
from tests.support.speedtest import clusters, pod  # noqa: F401 - a fixture

IN_IMAGE, CREATED, BEFORE_REBOOT, IN_INIT, AT_START, LATER = 1000, 5000, 6000, 8990, 9001, 20000
NO_SHELL = CommandResult(1, "", 'exec: "sh": executable file not found in $PATH')
FORBIDDEN = CommandResult(1, "", 'Error from server (Forbidden): cannot create resource "pods/exec"')
NO_PROXY = CommandResult(1, "", 'Error from server (Forbidden): cannot get resource "nodes/proxy"')
NO_SSH = SimpleNamespace(lets_root_in=lambda _: False)


def timestamp(seconds):
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def listing(*lines):
    return CommandResult(0, "".join(f"{line}\n" for line in (*lines, "listed")), "")


@pytest.fixture
def look(clusters):  # noqa: F811 - a fixture
    def run_check(*replies, mount="", image="app", left=(), folder="", node=None, kubelet=None, side="source"):
        """`replies`: of `kubectl`, in order. `mount`: VOLUME:PATH of an emptyDir, or of the volume `claim`. An init container has it too.

        `node`: what a command on the node returns. `kubelet`: the bytes of the container's own files in its statistics.
        """
        name, _, path = mount.partition(":")
        container = {"name": "c", "image": image, "volumeMounts": [{"name": name, "mountPath": path}] if mount else []}
        running = pod("speedtest-1")
        running["metadata"]["creationTimestamp"] = timestamp(CREATED)
        running["spec"] = {"nodeName": "metal0", "containers": [container], "initContainers": [{**container, "name": "init"}]}
        running["spec"]["volumes"] = [{"name": name, "persistentVolumeClaim" if name == "claim" else "emptyDir": {}}]
        init = {"terminated": {"startedAt": timestamp(IN_INIT), "finishedAt": timestamp(IN_INIT)}}
        running["status"] |= {"phase": "Running", "initContainerStatuses": [{"name": "init", "state": init}]}
        running["status"]["containerStatuses"] = [{"name": "c", "state": {"running": {"startedAt": timestamp(AT_START - 1)}}}]
        running["metadata"]["uid"] = "5f1c"
        machine = speedtest.node("metal0")
        machine["status"]["addresses"] = [{"type": "InternalIP", "address": "192.0.2.10"}]
        getattr(clusters, side).put(running, machine)
        usage = {"podRef": {"uid": "5f1c"}, "containers": [{"name": "c", "rootfs": {"usedBytes": kubelet}}]}
        summary = NO_PROXY if kubelet is None else CommandResult(0, json.dumps({"pods": [usage]}), "")
        context, answers = clusters.context(), iter(replies)
        context.runner = lambda argv, _: summary if "--raw" in argv else next(answers)
        context.plan = replace(context.plan, pod_files_left_behind=tuple(f"speedtest/{entry}" for entry in left))
        context.systems = {**context.systems, "databases": SimpleNamespace(login=lambda _: {"folder": folder})}
        context.systems["hosts"] = node or NO_SSH
        return check_by_id("no-data-ends-with-a-pod").run(context) if side == "source" else look_into_pods(context, side, [running])

    return run_check


@pytest.mark.parametrize(
    ("mount", "path", "written", "verdict"),
    [
        ("storage:/var/lib/grafana", "/var/lib/grafana/grafana.db", AT_START, "block"),
        ("storage:/var/lib/grafana", "/var/lib/grafana/plugins/clock/module.js", AT_START, "ok"),
        ("prometheus-main-db:/prometheus", "/prometheus/wal/00000001", AT_START, "block"),
        ("config:/config", "/config/app.yaml", IN_INIT, "ok"),
        ("config:/config", "/config/app.yaml", IN_IMAGE, "ok"),
        ("config:/config", "/config/app.yaml", LATER, "block"),
        ("config:/config", "/config/app.yaml", BEFORE_REBOOT, "block"),
        ("config:/config", "/config/logs/app.txt", LATER, "ok"),
        ("config:/etc/nginx", "/etc/nginx/nginx.conf", LATER, "ok"),
        ("www:/www", "/www/env.js", AT_START, "ok"),
        ("www:/www", "/www/page.html", LATER, "block"),
        ("model-cache:/models", "/models/index.db", LATER, "ok"),
        ("temp-sensor-data:/readings", "/readings/today.csv", LATER, "block"),
        ("claim:/data", "/data/app.db", LATER, "ok"),
        ("claim:/data", "/database/app.db", LATER, "block"),
        ("claim:/bitnami", "/data/dump.rdb", LATER, "block"),
        ("data:/data", "/data/dump.rdb", LATER, "block"),
        ("data:/data", "/data/appendonlydir/appendonly.aof.1.incr.aof", LATER, "block"),
        ("", "/config/config.xml", AT_START, "block"),
        ("", "/config/caddy/autosave.json", AT_START, "ok"),
        ("", "/app/config/env.js", AT_START, "ok"),
        ("claim:/data", "/var/www/html/config/config.php", AT_START, "block"),
        ("claim:/data", "/var/www/html/env.js", AT_START, "ok"),
        ("claim:/data", "/etc/app/config/app.ini", AT_START, "ok"),
        ("", "/app/public/uploads/cat.jpg", LATER, "block"),
        ("", "/app/data/countries.db", IN_IMAGE, "ok"),
        ("", "/etc/pihole/gravity.db", LATER, "block"),
        ("", "/var/lib/tailscale/tailscaled.state", LATER, "block"),
        ("", "/tmp/data/work.db", LATER, "block"),  # noqa: S108 - a path in a container
        ("", "/tmp/data/work.json", LATER, "ok"),  # noqa: S108 - a path in a container
        ("", "/tmp/metrics/gauge_livesum_17.db", LATER, "ok"),  # noqa: S108 - a path in a container
        ("", "/app/reports/summary_2026.db", LATER, "block"),
        ("", "/app/state/cache.sqlite", LATER, "block"),
        ("", "/var/lib/ntfy/cache.db", LATER, "block"),
        ("", "/app/tmp/cache.db", LATER, "ok"),
        ("", "/app/aliases.db", LATER, "block"),
        ("", "/etc/aliases.db", AT_START, "ok"),
        ("", "/app/plugins/votes/votes.sqlite", LATER, "block"),
        ("sessions:/sessions", "/sessions/whatsapp.db", AT_START, "block"),
        ("", "/usr/local/lib/node_modules/app/app.db", LATER, "block"),
        ("", "/home/node/.cache/thumbnails/index.db", LATER, "ok"),
        ("", "/home/node/.pki/nssdb/cert9.db", LATER, "ok"),
        ("", "/data/app.log.1", LATER, "ok"),
        ("", "/home/node/.app/config", AT_START, "block"),
        ("", "/home/node/.config/app/settings", AT_START, "block"),
        ("", "/home/node/.pm2/state", AT_START, "ok"),
        ("", "/app/backend/.web_secret_key", AT_START, "warn"),
        ("", "/app/keyboard.js", AT_START, "ok"),
        ("", "/notes.json", LATER, "block"),
        ("", "/srv/wiki/page.md", LATER, "block"),
        ("", "/home/node/.mongodb/mongosh/config", LATER, "warn"),
        ("", "/.mongodb/mongosh/config", LATER, "warn"),
        ("", "/app/.state/orders.json", LATER, "block"),
    ],
)
def test_place_name_and_time_of_a_file_decide(look, mount, path, written, verdict):
    assert look(listing(f"file 10 {written} {path}"), mount=mount).verdict == verdict


@pytest.mark.parametrize(("folder", "left", "verdict"), [("mnesia", [], "block"), ("mnesia", ["speedtest:/data/mnesia"], "ok"), ("logs", [], "ok")])
def test_folder_in_a_claim_that_is_named_after_the_pod(look, folder, left, verdict):
    assert look(listing(f"named /data/{folder}/rabbit@speedtest-1"), mount="claim:/data", left=left).verdict == verdict


def test_files_that_a_sidecar_fetches_are_no_data(look):
    assert look(listing(f"file 10 {LATER} /config/a.yaml"), mount="config:/config", image="kiwigrid/k8s-sidecar:1").verdict == "ok"


@pytest.mark.parametrize(("entry", "verdict"), [("speedtest:/data", "ok"), ("speedtest:", "ok"), ("speedtest:/dat", "block"), ("b:/data", "block")])
def test_plan_leaves_behind_one_folder_of_one_workload(look, entry, verdict):
    result = look(listing(f"file 10 {LATER} /data/ids"), left=[entry])
    assert result.verdict == verdict
    assert [*result.accepted] == (["leave-behind: speedtest/speedtest:/data"] if verdict == "ok" else [])


@pytest.mark.parametrize(
    ("lines", "folder", "left", "verdict"),
    [
        ([], "/srv/pg", [], "ok"),
        (["mount /linked"], "/linked/pg", [], "ok"),
        (["image-volume /srv/pg"], "/srv/pg", [], "block"),
        ([], "/cache/pg", [], "block"),
        ([], "/cache/pg", ["speedtest:"], "block"),
        ([], "/cache/pg", ["speedtest:/cache/pg"], "ok"),
        ([f"file 3 {AT_START} /pg/PG_VERSION"], "", [], "block"),
    ],
)
def test_data_folder_of_a_server_has_to_be_in_a_claim(look, lines, folder, left, verdict):
    assert look(listing(*lines), mount="claim:/srv", image="postgres:17", folder=folder, left=left).verdict == verdict


@pytest.mark.parametrize(
    ("reply", "mount", "reason"),
    [
        (NO_SHELL, "config:/config", "has no shell"),
        (CommandResult(0, "mount /\n", ""), "www:/www", "is cut off"),
        (CommandResult(127, "", "kubectl: not found"), "data:/data", "kubectl: not found"),
    ],
)
def test_files_that_could_not_be_listed_are_unknown_until_the_plan_leaves_them(look, reply, mount, reason):
    result = look(reply, reply, mount=mount)
    assert (result.verdict, reason in result.message, '"speedtest/speedtest:/"' in result.fix) == ("unknown", True, True)
    assert look(reply, reply, mount=mount, left=["speedtest:"]).verdict == "ok"


def test_role_without_exec_gets_only_the_remedy_that_lets_the_move_begin(look):
    result = look(FORBIDDEN, FORBIDDEN, mount="data:/data")
    assert (result.verdict, "pods/exec" in result.message) == ("unknown", True)
    assert result.fix == "apply the roles that `migrate roles` prints"
    assert look(FORBIDDEN, FORBIDDEN, mount="data:/data", left=["speedtest:"]).verdict == "ok"


def test_rollback_only_names_what_could_not_be_listed(look):
    result = look(NO_SHELL, NO_SHELL, mount="config:/config", side="target")
    assert (result.verdict, "its image has no shell" in result.for_the_question) == ("warn", True)


@pytest.mark.parametrize(("lines", "verdict"), [([], "ok"), ([f"file 10 {LATER} ./app/app.db"], "block")])
def test_container_without_a_shell_is_read_from_its_node(look, lines, verdict):
    node = SimpleNamespace(lets_root_in=lambda _: True, output=lambda *_: listing(*lines).stdout)
    assert look(NO_SHELL, NO_SHELL, node=node).verdict == verdict


@pytest.mark.parametrize(("used", "verdict"), [(28_672, "warn"), (500_000, "unknown")])
def test_without_a_shell_and_ssh_only_files_that_the_kubelet_counts_block(look, used, verdict):
    assert look(NO_SHELL, NO_SHELL, kubelet=used).verdict == verdict


def test_node_that_does_not_answer_is_asked_once(look):
    calls = []
    node = Hosts(lambda *call: calls.append(call) or CommandResult(255, "", "Connection timed out"), None, None)
    assert [look(NO_SHELL, NO_SHELL, node=node, kubelet=0).verdict for _ in range(3)] == ["warn"] * 3
    assert len(calls) == 1


def test_store_of_an_image_without_a_shell_blocks(look):
    result = look(NO_SHELL, NO_SHELL, mount="storage:/loki")
    assert (result.verdict, result.message.partition(":/loki ")[2]) == ("block", "(emptyDir, size unknown: its image has no shell)")
    assert look(NO_SHELL, NO_SHELL, mount="storage:/loki", left=["speedtest:"]).verdict == "ok"


def test_one_lost_connection_hides_no_data(look):
    assert look(CommandResult(1, "", "connection reset"), listing(f"file 10 {LATER} /data/ids")).verdict == "block"


def test_unreadable_folder_of_a_volume_is_unknown(look):
    reply = replace(listing(), stderr="find: './root': Permission denied\nfind: './data/own': Permission denied\n")
    result = look(reply, mount="data:/data")
    assert (result.verdict, result.message.rpartition("Pod: ")[2]) == ("unknown", "speedtest/speedtest:/data/own (permission denied)")
