"""Real apps go from `migrate init` to `migrate finish`, each with a trial and a rollback, while their own clients write.

RELEASE=1 tests/e2e/run tests/e2e/areas/trials/test_real_apps.py -s                  # all ten, in place of two
APPS=ntfy,wordpress tests/e2e/run tests/e2e/areas/trials/test_real_apps.py -s        # only these, and the apps that they call
"""

import os
from contextlib import ExitStack

import pytest
import yaml

from tests.e2e.apps.home import Home, say
from tests.e2e.operating import PLAN_NAME
from tests.e2e.selection import IS_RELEASE
from tests.e2e.site.waiting import wait_for

#: Home Assistant moves before Mosquitto, and Node-RED after it, so that calls cross in both directions.
APPS = ("wordpress", "redis", "dnsmasq", "home-assistant", "mosquitto", "node-red", "prometheus", "syncthing", "mongodb", "ntfy")
USUAL_APPS = ("ntfy", "syncthing")
#: A sample ends after the rollbacks, which halves its time.
IS_SAMPLE = bool(os.environ.get("SAMPLE"))


def chosen_apps(default=APPS):
    if names := os.environ.get("APPS"):
        return names.split(",")
    return default


@pytest.fixture
def home(case):
    with ExitStack() as stack:
        yield Home(case, chosen_apps(APPS if IS_RELEASE else USUAL_APPS), stack)


def do(case, command):
    """Runs a command on a terminal, and agrees to all that it asks."""
    say(command)
    return case.migrate(command, answer=lambda question: PLAN_NAME if question.endswith("to confirm:") else "y")


def write_plan(case):
    """The plan stays as users get it, apart from the soak."""
    case.migrate("init --source-context attic --target-context cellar")
    apps = yaml.safe_load((case.folder / "phases" / "apps.yaml").read_text())["apps"]
    case.edit("apps.yaml", {"apps": {name: {"soak": "1s"} for name in apps}})
    settings = case.folder / "phases" / "migration.yaml"
    # The Pods of an operator that an earlier test has removed can still be ending.
    settings.write_text(settings.read_text().replace("{ decide: [carry, leave] }", "leave"))
    case.migrate(f"pin --replace --confirm {PLAN_NAME}")
    if "dnsmasq" in apps:
        assert case.accept_losses(case.migrate("preflight app dnsmasq", status=3)) == ["app/dnsmasq:client-address"]
    return set(apps)


def move(home, client):
    """Returns whether the app has passed its trial."""
    client.before_move()
    output = do(home.case, f"advance app {client.name} --to protected")
    home.check_writes(client, "in the move")
    return f"The trial of app/{client.name} passed" in output


def roll_back(home, client):
    client.before_rollback()
    do(home.case, f"rollback app {client.name}")
    home.check_writes(client, "in the rollback")
    if exposed := client.exposed_files():
        home.add_fault(client, f"gives away what the rollback has kept: {exposed}")


def move_for_good(home, client):
    do(home.case, f"advance app {client.name} --to protected")
    do(home.case, f"advance app {client.name} --to committed")
    home.check_writes(client, "in the second move")


def finish(home):
    assert {app["state"] for app in home.case.reports.apps().values()} == {"committed"}, "\n".join(home.all_faults())
    if home.case.start("guard").wait():
        home.faults.append("`migrate guard` reports a problem, although all apps work")
    for client in home.clients.values():
        home.check_requests(client)  # while the relays and their logs exist
    home.change_dns()
    assert any("Next, to end the migration: migrate finish" in do(home.case, "advance") for _ in range(15))
    do(home.case, "finish")
    for client in home.clients.values():
        with home.attending(client):
            home.check_writes(client, "at the end")
        home.check_requests(client)
    wait_for("the end of all that is temporary", lambda: not home.case.target.objects_of_migrate())


# paho leaves its socket open when the handshake of a WebSocket times out, as it does in a downtime.
@pytest.mark.filterwarnings("ignore:unclosed <socket.socket:ResourceWarning:paho.mqtt.client")
@pytest.mark.timeout(3 * 3600)
def test_real_apps_move_and_come_back_without_a_lost_write_or_a_failed_request(home):
    case = home.case
    assert home.faults == []
    assert write_plan(case) == set(home.clients)
    trials = {}
    for name, client in home.clients.items():
        with home.attending(client):
            trials[name] = move(home, client)
            roll_back(home, client)
            if not IS_SAMPLE:
                move_for_good(home, client)
        home.check_requests(client)
    say(f"passed their trial: {trials}")
    if not IS_SAMPLE:
        finish(home)

    assert not home.all_faults(), "\n".join(home.all_faults())
    if case.target.has_cilium:  # no other network of the site can isolate a trial
        assert sum(trials.values()) >= 0.9 * len(trials), trials
