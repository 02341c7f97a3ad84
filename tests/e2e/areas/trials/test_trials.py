"""Trials by `migrate try` and within a move, while users write on K3s."""

import json
import math
import re
import shlex
import subprocess
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler

import pytest

from tests.e2e.areas.volumes.test_copies import MIB, SmallDisk
from tests.e2e.case import CASES
from tests.e2e.judge import announced_downtimes
from tests.e2e.judge.users import ask
from tests.e2e.selection import repetitions
from tests.e2e.shared_home import in_home
from tests.e2e.site import cilium
from tests.e2e.site.waiting import wait_for

PRIVILEGED = ("metadata: {name: notes}", "metadata: {name: notes, labels: {pod-security.kubernetes.io/enforce: privileged}}")

with_policies = pytest.mark.skipif(cilium.NETWORK == "kube-proxy", reason="nothing enforces NetworkPolicies")


def leftovers(case):
    """The namespaces and volumes of Talos, and the helpers on K3s."""
    volumes = case.target.get("/api/v1/persistentvolumes")["items"]
    helpers = case.source.kubectl("get", "pods,secrets,configmaps", "--all-namespaces", "--output=name").split()
    namespaces = case.target.kubectl("get", "namespaces", "--output=name").split()
    return {*namespaces, *(volume["metadata"]["name"] for volume in volumes), *(name for name in helpers if "/pm-copy" in name)}


def wait_for_the_end_of_earlier_trials(case):
    """The table of volumes has the namespace of each claim."""
    wait_for("the end of earlier trials", lambda: "pm-try-" not in case.target.kubectl("get", "namespaces,persistentvolumes"))


def deploy_changed(case, manifest, *replacements):
    text = (CASES / manifest).read_text()
    for old, new in replacements:
        assert old in text
        text = text.replace(old, new)
    case.source.kubectl("apply", "--filename=-", stdin=text)


def deploy_like_notes(case, app, container, *replacements):
    """`container`: one more line for its container."""
    deploy_changed(case, "notes.yaml", *replacements, ("notes", app), ("        env:", f"        {container}\n        env:"))


def starting_only_if(condition):
    script = f"{condition} && exec /app/web.py"
    return f"command: [bash, -c, {json.dumps(script)}]"


def deploy_wiki(case):
    headless = ("spec: {selector: {app: db}", "spec: {clusterIP: None, selector: {app: db}")
    deploy_changed(case, "wiki.yaml", ("@db/", "@db.wiki.svc.cluster.local/"), headless)


@with_policies
@in_home("trials", deploy_wiki)
def test_app_with_a_database_passes_on_its_data_and_the_move_has_nothing_of_the_trial(case):
    assert "only a prepared app can be tried" in case.migrate("try app wiki -y", status=3)
    assert "migrate try app wiki" in case.migrate("advance app wiki -y")
    assert "no terminal to ask on" in case.migrate("try app wiki --no-input", status=2)
    saved = ask("POST", "http://wiki.home.arpa/").content["id"]

    outcome = case.json("try app wiki --keep -y")

    assert (outcome["exit"], outcome["trial"]["result"]) == (0, "passed")
    assert (outcome["trial"]["namespace"], outcome["trial"]["kept"]) == ("pm-try-wiki", True)
    (command,) = outcome["trial"]["portForward"]
    with subprocess.Popen(shlex.split(command), env=case.environment, stdout=subprocess.PIPE) as forward:
        try:
            forward.stdout.readline()
            assert saved in ask("GET", "http://127.0.0.1:8080/ids").content["ids"]
            of_trial = ask("POST", "http://127.0.0.1:8080/").content["id"]
        finally:
            forward.terminate()
    assert "passed, with a start in" in case.migrate("status")
    assert "Its last trial passed, with a start in" in case.migrate("advance app wiki", answer=lambda _: "y")
    assert "namespace/pm-try-wiki" not in leftovers(case)
    assert case.served_by("http://wiki.home.arpa/") == "cellar"
    assert of_trial not in ask("GET", "http://wiki.home.arpa/ids").content["ids"]
    assert case.faults() == []


@with_policies
def test_kept_trial_of_a_forgotten_app_is_named_and_removed(case):
    case.source.kubectl("apply", f"--filename={CASES / 'blog.yaml'}")
    case.source.wait_for_workloads("blog")
    case.init()
    case.migrate("advance app blog -y")
    case.migrate("try app blog --keep -y")
    case.source.kubectl("delete", "namespace", "blog")

    assert "Its trial stays on Talos" in case.migrate("forget app blog --confirm home")
    assert "Talos, trial: app/blog" in case.migrate("finish -o wide --confirm home")
    wait_for("the end of the namespace", lambda: "namespace/pm-try-blog" not in leftovers(case))


@with_policies
@in_home("trials", "lock-with-host-name.yaml", trials=True)
def test_lock_file_with_the_host_name_of_the_running_pod_does_not_fail_the_trial(case):
    assert (case.source.volume_folder("torrents", "torrents") / "lock").read_text().startswith("torrents-")
    assert "The trial of app/torrents passed" in case.migrate("advance app torrents --to protected -y")
    assert case.served_by("http://torrents.home.arpa/") == "cellar"
    assert case.faults() == []


def deploy_drafts(case):
    """The app reads from its volume how it behaves on Talos."""
    script = (
        "grep -qs $NODE_NAME /data/crash && { echo no licence for this machine; exit 3; }; [ $NODE_NAME = attic ] || . /data/env; exec /app/web.py"
    )
    deploy_like_notes(case, "drafts", f"command: [bash, -c, {json.dumps(script)}]")


@with_policies
@in_home("trials", deploy_drafts)
def test_trial_fails_with_the_cause_and_says_which_volume_was_too_large(case):
    case.migrate("advance app drafts -y")
    wait_for_the_end_of_earlier_trials(case)
    before = leftovers(case)
    folder = case.source.volume_folder("drafts", "drafts")
    case.use_printed_roles()

    (folder / "crash").write_text("cellar")
    output = case.migrate("try app drafts", status=3, answer=lambda _: "y")
    assert "The trial of app/drafts failed" in output
    assert "container web ended with status 3" in output
    assert "no licence for this machine" in output
    assert "copied while it ran" in output

    assert "PVC drafts/drafts was empty, because it holds" in case.migrate("try app drafts -y --copy-up-to 1Ki")

    (folder / "crash").unlink()
    refuses_proxies = """sed -i 's/setting("PASSWORD") in .* else (401/not self.headers["X-Forwarded-For"] else (400/' /app/web.py"""
    (folder / "env").write_text(refuses_proxies)
    output = case.migrate("try app drafts -y", status=3)
    assert "answers 400; K3s answers 200" in output
    assert "trusted proxies" not in output  # both clusters have the same Pod CIDR, so that list is not the cause

    assert case.json("status app drafts")["apps"][0]["trial"] == {"result": "failed", "startSeconds": None}
    assert "did not work in its last trial" in case.migrate("advance app drafts --no-input", status=2)
    wait_for("the end of the volumes", lambda: leftovers(case) == before)
    assert case.faults() == []


@pytest.fixture
def small_disk(case):
    disk = SmallDisk(case.target, 90)
    yield disk
    disk.remove()


@with_policies
def test_trial_leaves_the_reserve_of_talos_and_the_app_moves_without_it(case, small_disk):
    """The real copies take 40 MiB. Either throwaway copy would leave the reserve, but not both. No users write, so the sizes stay."""
    claim = {
        "metadata": {"name": "more", "namespace": "notes"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }
    grows_in_a_trial = "(! grep -q pm-try /etc/resolv.conf || [ ! -e /more/film ] || head -c 20M /dev/zero >/more/cache)"
    deploy_like_notes(
        case,
        "notes",
        starting_only_if(grows_in_a_trial),
        ("apiVersion: apps/v1", f"{json.dumps({'apiVersion': 'v1', 'kind': 'PersistentVolumeClaim', **claim})}\n---\napiVersion: apps/v1"),
        ("volumeMounts: [", "volumeMounts: [{name: more, mountPath: /more}, "),
        ("volumes: [", "volumes: [{name: more, persistentVolumeClaim: {claimName: more}}, "),
    )
    case.source.wait_for_workloads("notes")
    case.site.set_address("notes.home.arpa", case.source.machine.address)
    for name in ("notes", "more"):
        (case.source.volume_folder("notes", name) / "film").write_bytes(b"x" * 20 * MIB)
    case.init(trials=True)
    case.migrate("advance app notes -y")

    assert "With a smaller `--copy-up-to`" in case.migrate("try app notes", status=3, answer=lambda _: "y")
    assert "was empty" in case.migrate("try app notes -y --copy-up-to 1Mi")

    small_disk.resize(115)
    assert re.search(r"node cellar has \d+ MiB free on the disk of its volumes", case.migrate("try app notes -y", status=3))

    small_disk.resize(60)
    assert "--confirm home" in case.migrate("advance app notes -y", status=2)
    assert case.json("advance app notes -y --confirm home")["trial"]["result"] == "not-tried"
    assert case.served_by("http://notes.home.arpa/") == "cellar"


@contextmanager
def server_in_the_network(site, port):
    """The paths that a server in the home network was asked for."""
    paths = set()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            paths.add(self.path)

    server = site.serve(port, Handler)
    try:
        yield paths
    finally:
        server.shutdown()
        server.server_close()


@pytest.fixture
def outside_server(site):
    with server_in_the_network(site, 8099) as paths:
        yield paths


@with_policies
@in_home("trials", "notes.yaml", "herald.yaml")
def test_trial_reaches_nobody_and_leaves_nothing_after_a_kill_at_any_step(case, outside_server):
    case.migrate("advance app herald -y")
    wait_for_the_end_of_earlier_trials(case)
    before = leftovers(case)

    with case.start("try app herald -y --events jsonl", stderr=subprocess.PIPE) as process:
        lines = [*process.stderr]

    assert process.returncode == 0
    events = [json.loads(line) for line in lines if line.startswith("{")]
    steps = list(dict.fromkeys(event["name"] for event in events if event["event"] == "step"))
    for step in repetitions(steps, 3):
        case.kill_after("try app herald -y", step)
        case.migrate("rollback app herald")
        wait_for(f"the end of a trial that was killed after {step}", lambda: leftovers(case) == before)
    case.kill_after("try app herald -y", "trial-pod")
    case.kill_after("try app herald -y", "trial-pod")
    assert "has not finished" in case.migrate("status")
    case.migrate("advance app herald -y")

    assert "namespace/pm-try-herald" not in leftovers(case)
    assert outside_server == {"/herald"}
    callers = {id_.rpartition("-")[0] for id_ in ask("GET", "http://notes.home.arpa/ids").content["ids"] if "herald" in id_}
    assert callers == {"herald"}
    assert [file.name for file in case.target.volume_folder("herald", "herald").glob("ran-in-*")] == ["ran-in-herald"]
    assert case.faults() == []


@pytest.mark.skipif(cilium.NETWORK != "kube-proxy", reason="Cilium enforces NetworkPolicies")
def test_trial_is_refused_before_the_app_starts_if_policies_have_no_effect(case, outside_server):
    case.deploy("notes.yaml", "herald.yaml")
    case.init(trials=True)
    assert "migrate try" not in case.migrate("advance app herald -y")

    assert "does not enforce the NetworkPolicy" in case.migrate("try app herald -y", status=3)

    assert "namespace/pm-try-herald" not in leftovers(case)
    status = case.migrate("status app herald")
    assert "could not run" in status
    assert "does not enforce the NetworkPolicy" in status
    assert "Its trial on Talos was skipped: nothing on Talos is known to enforce" in case.migrate("advance app herald", answer=lambda _: "y")
    assert case.served_by("http://herald.home.arpa/") == "cellar"
    assert outside_server == {"/herald"}
    case.migrate("rollback all -y")
    assert case.faults() == []


@with_policies
def test_move_tries_an_app_that_calls_others_with_the_printed_roles_and_after_kills(case, outside_server):
    case.deploy("notes.yaml", "herald.yaml")
    case.init_as_written()
    case.use_printed_roles()
    assert "migrate try app herald" in case.migrate("advance app herald -y")
    assert "A failure stops the move" in case.migrate("advance app herald --dry-run")

    for step in ("trial-pod", "judge-trial"):
        case.kill_after("advance app herald -y", step)
        assert "namespace/pm-try-herald" in leftovers(case)
    assert case.downtimes() == []
    trial = case.json("advance app herald -y")["trial"]

    assert trial["result"] == "passed"
    assert "It has tried to reach Service notes/notes and 192.168.1.1:8099" in trial["findings"][1]
    assert case.served_by("http://herald.home.arpa/") == "cellar"
    wait_for_the_end_of_earlier_trials(case)
    assert outside_server == {"/herald"}
    assert case.faults() == []


@with_policies
@in_home("trials", "peers-by-full-name.yaml", trials=True, users=False)
def test_pods_of_a_stateful_set_reach_each_other_by_their_full_names(case):
    case.migrate("advance app ring -y")

    assert "tried to reach" not in case.migrate("try app ring -y")


def deploy_memos(case):
    deploy_like_notes(case, "memos", starting_only_if("grep -qx memos /var/run/secrets/kubernetes.io/serviceaccount/namespace"))


@with_policies
@in_home("trials", deploy_memos, trials=True)
def test_app_that_fails_only_in_a_trial_moves_with_the_line_that_the_refusal_prints(case):
    refusal = case.migrate("advance app memos --to protected -y", status=3)

    assert not announced_downtimes(case.json("history")).get("memos")
    assert case.accept_losses(refusal) == ["app/memos:trial"]
    assert "Its last trial failed, which the plan accepts" in case.migrate("advance app memos", answer=lambda _: "y")
    assert case.served_by("http://memos.home.arpa/") == "cellar"
    assert case.faults() == []


def deploy_feeds(case):
    case.cleanups.enter_context(server_in_the_network(case.site, 8098))
    deploy_like_notes(case, "feeds", starting_only_if("timeout 3 bash -c ': </dev/tcp/192.168.1.1/8098'"), PRIVILEGED)


def deploy_todo(case):
    deploy_like_notes(case, "todo", "securityContext: {seccompProfile: {type: Unconfined}}", PRIVILEGED)


@with_policies
@pytest.mark.parametrize(
    ("app", "sentence"),
    [
        pytest.param("feeds", "Its last trial was inconclusive", marks=in_home("trials", deploy_feeds, trials=True)),
        pytest.param("todo", "Its trial on Talos was skipped:", marks=in_home("trials", deploy_todo, trials=True)),
    ],
    ids=["needs-a-server", "is-not-admitted"],
)
def test_app_moves_if_its_trial_says_nothing_about_it(case, app, sentence):
    assert sentence in case.migrate(f"advance app {app} --to protected --confirm home", answer=lambda _: "y")
    assert case.served_by(f"http://{app}.home.arpa/") == "cellar"
    assert case.faults() == []


def deploy_shows(case):
    """A downloader with a VPN shares the claim. Once the volume has the file `needs-vpn`, the web app starts only beside that downloader."""
    beside_downloader = "(! [ -e /data/needs-vpn ] || { rm -f /data/tunnel; sleep 2; [ -e /data/tunnel ]; })"
    slower_on_talos = "([ $NODE_NAME = attic ] || sleep 8)"
    deploy_like_notes(case, "shows", starting_only_if(f"{beside_downloader} && {slower_on_talos}"), PRIVILEGED)
    container = {
        "name": "downloader",
        "image": "registry.example/shows:1",
        "command": ["bash", "-c", "while touch /data/tunnel; do sleep 1; done"],
        "securityContext": {"capabilities": {"add": ["NET_ADMIN"]}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "shows"}}
    pods = {"containers": [container], "volumes": [volume], "terminationGracePeriodSeconds": 1}
    labels = {"app": "downloader"}
    downloader = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "downloader", "namespace": "shows"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pods}},
    }
    case.source.kubectl("apply", "--filename=-", stdin=json.dumps(downloader))


@with_policies
@in_home("shared-claim", deploy_shows, trials=True)  # the judge of any other test would report the two writers of this app
def test_workload_that_cannot_be_cut_off_is_left_out_and_excuses_a_failure(case):
    lack = "A trial lacks Deployment downloader: it adds the capabilities NET_ADMIN, so it cannot be cut off."
    needs_vpn = case.source.volume_folder("shows", "shows") / "needs-vpn"
    case.migrate("advance app shows -y")

    needs_vpn.touch()
    output = case.migrate("try app shows -y", status=3)
    assert "was inconclusive" in output
    assert lack in output

    needs_vpn.unlink()
    trial = case.json("try app shows -y")["trial"]
    assert trial["result"] == "passed"
    assert "answered as on K3s" in trial["findings"][0]
    assert lack in trial["findings"]

    move = case.migrate("advance app shows", answer=lambda _: "y")
    assert lack in move
    assert f"start as in its trial {math.ceil(trial['startSeconds'])}s" in move
    assert case.served_by("http://shows.home.arpa/") == "cellar"
    share_their_claim = r"two writers: downloader-\S+ on (\S+) and shows-\S+ on \1 could both write to shows/shows"
    assert [fault for fault in case.faults() if not re.fullmatch(share_their_claim, fault)] == []
