"""A request that has begun is finished, although the ingress controllers of both clusters keep their connections open."""

from contextlib import ExitStack

from tests.e2e.case import CASES
from tests.e2e.judge.users import User, ask
from tests.e2e.shared_home import in_home

# The app ends 0.2 s after SIGTERM, so it cuts off requests that it has got just before.
SLOW_ANSWERS = """\
        env:
        - {name: DELAY, value: "0.5"}"""
#: The manifest of each app. One stops, and the other has no data.
APPS = {"diary": "notes", "news": "blog"}
#: For all tests of the home, because the entrances keep the wait with which they were made.
LONG_WAIT = "2m"


def faults(case, app, command):
    with ExitStack() as stack:
        users = {cluster.name: User(f"http://{app}.home.arpa/", cluster.machine.address) for cluster in case.clusters}
        for user in users.values():
            stack.callback(user.stop)
        case.migrate(command)
    for cluster, user in users.items():
        failed = [answer for answer in user.answers if answer.status != 200]
        summary = f"{command}, through {cluster}: {len(failed)} of {len(user.answers)} requests failed {failed[:1]}"
        print(summary)  # noqa: T201 - pytest shows it
        if failed:
            yield summary
        yield from user.faulty_writes()


def slow_apps(case):
    for app, original in APPS.items():
        manifest = (CASES / f"{original}.yaml").read_text().replace(original, app)
        case.source.kubectl("apply", "--filename=-", stdin=manifest.replace("        env:", SLOW_ANSWERS))


@in_home("long-wait", slow_apps, users=False)
def test_slow_requests_through_either_cluster_are_finished_in_a_move_and_in_a_rollback(case, monkeypatch):
    monkeypatch.setitem(ask.__kwdefaults__, "patience", 180)
    case.edit("migration.yaml", {"connection-wait": LONG_WAIT})  # so that a busy computer excuses no failure
    found = []
    for app in APPS:
        case.migrate(f"advance app {app} --to prepared -y")
        found += faults(case, app, f"advance app {app} --to protected -y")
        found += faults(case, app, f"rollback app {app} -y")
    assert not found, "\n".join(found)
