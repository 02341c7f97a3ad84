"""A request that has begun is finished, although the ingress controllers of both clusters keep their connections open."""

from contextlib import ExitStack

from tests.e2e.case import CASES
from tests.e2e.judge.users import User, ask

# The app ends 0.2 s after SIGTERM, so it cuts off requests that it has got just before.
SLOW_ANSWERS = """\
        env:
        - {name: DELAY, value: "0.5"}"""
APPS = ("notes", "blog")  # one that stops, and one without data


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


def test_slow_requests_through_either_cluster_are_finished_in_a_move_and_in_a_rollback(case, monkeypatch):
    monkeypatch.setitem(ask.__kwdefaults__, "patience", 180)
    for app in APPS:
        case.source.kubectl("apply", "--filename=-", stdin=(CASES / f"{app}.yaml").read_text().replace("        env:", SLOW_ANSWERS))
    case.source.wait_for_workloads(*APPS)
    case.site.set_addresses([f"{app}.home.arpa" for app in APPS], case.source.machine.address)
    case.init()
    case.edit("migration.yaml", {"connection-wait": "3m"})  # so that a busy computer excuses no failure
    found = []
    for app in APPS:
        case.migrate(f"advance app {app} --to prepared -y")
        found += faults(case, app, f"advance app {app} --to protected -y")
        found += faults(case, app, f"rollback app {app} -y")
    assert not found, "\n".join(found)
