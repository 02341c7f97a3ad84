"""No request fails in a move, a rollback or an automatic rollback. Each user and caller of each cluster opens ten connections a second."""

import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import pytest

from tests.e2e.callers import CALLER, call, intrude, wait_for_callers
from tests.e2e.case import CASES
from tests.e2e.judge import unexcused
from tests.e2e.judge.outsiders import Outsider
from tests.e2e.judge.users import Answer, User, ask
from tests.e2e.site.waiting import Repeated

pytestmark = pytest.mark.for_releases

RATE = 10
PATIENCE = 120  # seconds, of users. It is above the default `connection-wait`, so that a request fails only where the wait of the product ends
POSTGRES = 30432
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
APART = """\
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: wiki}}, topologyKey: kubernetes.io/hostname}]
      containers:"""
# A login for each request can take the wiki as long as the time between two requests. It then falls behind without any move, and the requests
# that it has accepted end with its Pod. The callers of the first test are the ones that open a connection to PostgreSQL for each request.
KEEP_CONNECTION = """\
        env:
        - {name: KEEP_CONNECTION, value: "yes"}"""


@pytest.fixture(autouse=True)
def _patient_users(monkeypatch):
    monkeypatch.setitem(ask.__kwdefaults__, "patience", PATIENCE)


class Reader:
    """Like a user, for an attempt that writes nothing."""

    def __init__(self, attempt, rate=RATE):
        self.answers, self._threads = [], ThreadPoolExecutor(RATE * PATIENCE)
        self._sender = Repeated(lambda: self._threads.submit(lambda: self.answers.append(attempt())), 1 / rate)

    def faulty_writes(self):
        return []

    def stop(self):
        self._sender.stop()
        self._threads.shutdown()


def greet_postgres(address):
    """Asks whether the server speaks TLS, as each client does first."""
    sent = time.time()
    try:
        with socket.create_connection((address, POSTGRES), PATIENCE) as connection:
            connection.sendall(struct.pack("!IHH", 8, 1234, 5679))
            reply = connection.recv(1).decode()
    except OSError as error:
        reply = repr(error)
    return Answer(sent, time.time(), 200 if reply in ("N", "S") else 0, {"reply": reply})


def fail_to_move(case, app):
    """Talos refuses to put the relay on standby, which is the step after the start, or for a bridged relay the one before."""
    rule = {"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["replicasets"]}
    validation = {"expression": f"!object.metadata.name.startsWith('pm-relay-{app}')"}
    specs = {
        "validatingadmissionpolicies": {"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]},
        "validatingadmissionpolicybindings": {"policyName": "broken", "validationActions": ["Deny"]},
    }
    for resource, spec in specs.items():
        case.target.request("POST", f"{ADMISSION}/{resource}", {"metadata": {"name": "broken"}, "spec": spec}).raise_for_status()
    output = case.migrate(f"advance app {app} --to protected -y", status=None)
    assert "was rolled back" in output
    for resource in specs:
        case.target.request("DELETE", f"{ADMISSION}/{resource}/broken").raise_for_status()
    return output


def move(case, app):
    return case.migrate(f"advance app {app} --to protected -y")


def move_with_a_kill(case, app):
    case.kill_in_downtime(f"advance app {app} --to protected -y", "source-is-quiet")
    return move(case, app)


def roll_back(case, app):
    return case.migrate(f"rollback app {app} -y")


def faults(case, app, clients, moving=move):
    """`clients`: by name, a function that starts one at the address of a cluster."""
    for action in (fail_to_move, moving, roll_back):
        with ExitStack() as stack:
            users = {f"{name} on {cluster.name}": start(cluster.machine.address) for name, start in clients.items() for cluster in case.clusters}
            for user in users.values():
                stack.callback(user.stop)
            output = action(case, app)
        downtimes = case.downtimes()
        if "turned away" not in output:
            yield f"{action.__name__} of {app} has not counted the connections"
        for name, user in users.items():
            who, longest = f"{action.__name__} of {app}, {name}", max(answer.ended - answer.sent for answer in user.answers)
            failed = [answer for answer in user.answers if answer.status != 200]
            print(f"{who}: {len(failed)} of {len(user.answers)} failed, longest wait {longest:.1f} s", failed[:1])  # noqa: T201 - pytest shows it
            failed = unexcused(failed, downtimes)
            yield from (f"{who}: {fault}" for fault in (*failed[:1], *failed[1:][-1:], *user.faulty_writes()))


def prepare(case, *apps):
    """The callers are not in the plan, so that each cluster keeps its own."""
    case.source.wait_for_workloads(*apps)
    case.site.set_addresses([f"{app}.home.arpa" for app in apps], case.source.machine.address)
    case.init()
    for cluster in case.clusters:
        cluster.kubectl("apply", f"--filename={CASES / 'callers.yaml'}")
    for app in apps:
        case.migrate(f"advance app {app} --to prepared -y")


@pytest.mark.usefixtures("enforced_policies")
def test_users_and_callers_of_sqlite_and_postgres_only_wait(case):
    case.source.kubectl("apply", f"--filename={CASES / 'notes.yaml'}", f"--filename={CASES / 'waiting.yaml'}")
    prepare(case, "notes", "postgres")
    if case.target.has_cilium:  # elsewhere such a caller can fail when the relay goes on standby (docs/reference/traffic.md#networkpolicies)
        case.target.kubectl("apply", f"--filename={CASES / 'caller-egress.yaml'}")
    wait_for_callers(case)
    of_notes = {
        "user": lambda address: User("http://notes.home.arpa/", address, RATE),
        "caller": lambda address: Reader(partial(call, address, CALLER, "http://notes.notes/")),
    }
    of_postgres = {
        "user": lambda address: Reader(partial(greet_postgres, address)),
        "caller": lambda address: User(f"http://{address}:{CALLER}/", rate=RATE),
    }
    with ExitStack() as stack:
        outsiders = [Outsider(partial(intrude, cluster)) for cluster in case.clusters]
        for outsider in outsiders:
            stack.callback(outsider.stop)
        found = [*faults(case, "notes", of_notes, move_with_a_kill)]
        found += [f"admitted to {place}" for outsider in outsiders for place in outsider.admissions()]
    found += faults(case, "postgres", of_postgres)
    assert not found, "\n".join(found)  # pytest would cut the list off, and with it a lost write


def test_users_only_wait_for_an_app_that_needs_its_database_and_avoids_its_own_labels(case):
    manifest = (CASES / "wiki.yaml").read_text().replace("      containers:", APART, 1).replace("        env:", KEEP_CONNECTION, 1)
    case.source.kubectl("apply", "--filename=-", stdin=manifest)
    prepare(case, "wiki")
    found = [*faults(case, "wiki", {"user": lambda address: User("http://wiki.home.arpa/", address, RATE)})]
    assert not found, "\n".join(found)
