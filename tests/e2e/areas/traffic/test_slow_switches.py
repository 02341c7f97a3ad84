"""Users and callers only wait while Cilium lags, and what `migrate` counts is what they have felt."""

import json
import os
import signal
import subprocess
import time
from contextlib import ExitStack, contextmanager
from functools import partial

import pytest

from tests.e2e.areas.traffic.test_kept_connections import LONG_WAIT
from tests.e2e.areas.traffic.test_waiting import PATIENCE, Reader
from tests.e2e.callers import CALLER, call
from tests.e2e.case import CASES
from tests.e2e.judge.users import User, ask
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import Repeated, wait_for

FROZEN = 8  # seconds
#: The agent is frozen after each of these steps and their undos, and so also before the switch that comes next.
SWITCHES = ("open-to", "close-to", "activate-relay", "stand-by-relay", "select-only-relays", "lead-back", "end-lead-back", "scale-up", "scale-to-0")
OWN_REQUESTS = 10  # at most, of `migrate` through K3s


@pytest.fixture
def slow_switches(case, monkeypatch):
    """Prepares apps with a `connection-wait`."""

    def prepare(wait, *apps):
        case.edit("migration.yaml", {"connection-wait": wait})
        for app in apps:
            case.migrate(f"advance app {app} --to prepared -y")

    monkeypatch.setitem(ask.__kwdefaults__, "patience", PATIENCE)
    return prepare


def show(*words):
    print(*words, flush=True)  # noqa: T201 - pytest shows it


@contextmanager
def freezer():
    """Gives a function that stops the agent until `FROZEN` seconds from now. A run sees only its own processes."""
    agent = int(subprocess.check_output(["pgrep", "--oldest", "--exact", "cilium-agent"]))
    until = 0.0

    def freeze():
        nonlocal until
        until = time.monotonic() + FROZEN
        os.kill(agent, signal.SIGSTOP)

    thawing = Repeated(lambda: time.monotonic() > until and os.kill(agent, signal.SIGCONT), 0.1)
    try:
        yield freeze
        wait_for("the end of the last freeze", lambda: time.monotonic() > until + 1)
    finally:
        thawing.stop()
        os.kill(agent, signal.SIGCONT)


def run_with_freezes(case, command):
    """Returns all that the command has waited for."""
    waits = set()
    with freezer() as freeze, case.start(f"{command} -y --events jsonl", stderr=subprocess.PIPE) as process:
        for line in process.stderr:
            event = json.loads(line) if line.startswith("{") else {"event": "text", "why": line}
            if event["event"] == "down" or (event["event"] == "step" and event["name"].removeprefix("undo-").partition(":")[0] in SWITCHES):
                freeze()
            if event["event"] == "wait":
                waits.add(event["waits_for"])
            elif not event.get("guard"):
                show(f"{time.time():.1f}", event.get("name", event["event"]), event.get("why", ""))
    assert process.returncode == 0
    return waits


def last_count(case):
    rows = []
    for entry in case.json("history")["entries"]:
        rows += (entry["transition"] or {}).get("rows", [])
    return [row["answer"]["values"] for row in rows if row["name"].startswith("count-connections:")][-1]


def faults_with_freezes(case, app, command, waits):
    with ExitStack() as stack:
        users = {}
        for cluster in case.clusters:
            calling = partial(call, cluster.machine.address, CALLER, f"http://{app}.{app}/")
            wait_for("the caller", lambda calling=calling: calling().status == 200)
            users[f"user on {cluster.name}"] = User(f"http://{app}.home.arpa/", cluster.machine.address, 3)
            users[f"caller on {cluster.name}"] = Reader(calling, 3)
        for user in users.values():
            stack.callback(user.stop)
        waits |= run_with_freezes(case, command)
    for name, user in users.items():
        failed = [answer for answer in user.answers if answer.status != 200]
        longest = max(answer.ended - answer.sent for answer in user.answers)
        show(f"{command}, {name}: {len(failed)} of {len(user.answers)} failed, longest wait {longest:.1f} s")
        yield from (f"{command}, {name}: {fault}" for fault in (*failed[:1], *failed[1:][-1:], *user.faulty_writes()))


@pytest.mark.ends_home
@in_home("long-wait", "notes.yaml", "blog.yaml", users=False)
def test_no_request_fails_while_cilium_is_frozen_at_each_switch(case, slow_switches):
    if not case.target.has_cilium:
        pytest.skip("kube-proxy has no agent of Cilium to freeze")
    slow_switches(LONG_WAIT, "notes", "blog")
    for cluster in case.clusters:
        cluster.kubectl("apply", f"--filename={CASES / 'callers.yaml'}")
    found = []
    waits = set()
    for app in ("notes", "blog"):
        for command in (f"advance app {app} --to protected", f"rollback app {app}"):
            found += faults_with_freezes(case, app, command, waits)
    assert not found, "\n".join(found)
    assert "Cilium to follow" in waits
    assert last_count(case)["given_up"] == 0


def test_count_of_a_downtime_over_the_wait_fits_that_of_the_clients(case, slow_switches):
    case.deploy("notes.yaml")
    case.stop_users()  # their connections would be counted too
    case.init()
    slow_switches("10s", "notes")
    user = User("http://notes.home.arpa/", case.source.machine.address)
    try:
        case.kill_in_downtime("advance app notes --to protected -y", "source-is-quiet")
        wait_for("requests that fail", lambda: sum(answer.status != 200 for answer in user.answers) >= 5 * OWN_REQUESTS)
        output = case.migrate("advance app notes --to protected -y")
    finally:
        user.stop()
    counted = last_count(case)
    failed = sum(answer.status != 200 for answer in user.answers)
    waits = [answer.ended - answer.sent for answer in user.answers if answer.status == 200 and answer.ended - answer.sent >= 1]
    show(f"clients: {len(waits)} waited, the longest {max(waits):.1f} s, {failed} failed. Counted: {counted}")
    assert failed <= counted["given_up"] <= failed + OWN_REQUESTS
    assert 0 < counted["waited"] <= len(waits) + 2 * OWN_REQUESTS  # a client also waits for the app's answer
    assert 5 <= counted["longest_wait"] <= max(waits) + 1
    for screen in (output, case.migrate("history"), case.migrate("report")):
        assert f"; {counted['given_up']} other" in screen
    assert list(user.faulty_writes()) == []
