"""Three apps call each other while they move and roll back. Both clusters enforce NetworkPolicies."""

import time

import pytest

from tests.e2e.judge import Outage, announced_downtimes, unexcused
from tests.e2e.judge.users import PATIENCE, ask
from tests.e2e.selection import IS_RELEASE
from tests.e2e.shared_home import in_home
from tests.e2e.site import policies
from tests.e2e.site.waiting import Repeated, wait_for

APPS = ("desk", "pair", "safe")
#: Only the first order also checks the relays of desk, and a changed app.
ORDERS = [("desk", "pair", "safe"), ("safe", "pair", "desk")]
#: The caller, the app that it calls, and the address.
CALLS = (
    ("desk", "pair", "http://pair-0.pods.pair:8080/"),
    ("desk", "pair", "http://pair-1.pods.pair.svc.cluster.local:8080/"),
    ("desk", "pair", "http://pods.pair:8080/"),
    ("pair", "safe", "http://safe.safe/"),
    ("safe", "desk", "http://desk.desk/"),
)


def call(caller, address, patience=PATIENCE):
    return ask("GET", f"http://{caller}.home.arpa/call?to={address}&patience={patience}")


class Calls:
    """Makes each of the calls about three times a second."""

    def __init__(self):
        self.answers = {route: [] for route in CALLS}
        self._senders = [Repeated(lambda route=route: self.answers[route].append(call(route[0], route[2])), 0.3) for route in CALLS]

    def stop(self):
        for sender in self._senders:
            sender.stop()

    def failures(self, case):
        """A call needs both apps."""
        downtimes = announced_downtimes(case.json("history"))
        for (caller, called, address), answers in self.answers.items():
            outages = [Outage(start, end, case.longest_wait) for app in (caller, called) for start, end in downtimes.get(app, ())]
            if outside := unexcused(list(answers), outages):
                yield f"{caller} failed {len(outside)} of {len(answers)} times to call {address}: {outside[0]} to {outside[-1]}"


def ring(case):
    """Each test of this home ends with all apps planned."""
    case.cleanups.enter_context(policies.enforced(case.clusters))
    case.apply("ring.yaml")


@pytest.fixture
def calls(case):
    for caller, _, address in CALLS:
        wait_for(f"an answer of {address}", lambda caller=caller, address=address: call(caller, address).status == 200)
    made = Calls()
    yield made
    made.stop()


def expect(case, *on_talos):
    """Each call is answered by the cluster on which the called app runs, and the policy of safe keeps desk out."""
    nodes = {app: "cellar" if app in on_talos else "attic" for app in APPS}
    for caller, called, address in CALLS:
        wanted = {"node": nodes[caller], "called": nodes[called]}
        wait_for(f"{wanted} from {address}", lambda caller=caller, address=address, wanted=wanted: call(caller, address).content == wanted)
    refusal = "timed out" if "desk" in on_talos else "refused"
    assert refusal in call("desk", "http://safe.safe/", patience=1).content["error"]


def objects_of_migrate(cluster):
    kinds = "namespaces,services,replicasets,networkpolicies,secrets,endpointslices"
    names = cluster.kubectl("get", kinds, "--all-namespaces", "--output=name").split()
    return [name for name in names if name.partition("/")[2].startswith("pm-")]


def check_relays_of_desk(case):
    """The budget of desk allows no eviction, and an operator looks for the label managed-by."""
    pods = case.source.get("/api/v1/namespaces/desk/pods?labelSelector=portkey-migrate.io/relay")["items"]
    assert {pod["metadata"]["labels"]["app"] for pod in pods} == {"desk"}
    assert not any("app.kubernetes.io/managed-by" in pod["metadata"]["labels"] for pod in pods)
    name = pods[0]["metadata"]["name"]
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name, "namespace": "desk"}}
    assert case.source.request("POST", f"/api/v1/namespaces/desk/pods/{name}/eviction?dryRun=All", eviction).ok
    selector = case.target.get("/apis/policy/v1/namespaces/desk/poddisruptionbudgets/desk")["spec"]["selector"]
    assert selector == {"matchLabels": {"app": "desk"}}


def check_changed_app_is_refused(case):
    """The relay of safe on Talos lacks a port that its Service has got since."""
    http = {"name": "http", "port": 80, "targetPort": "http"}
    case.source.patch("/api/v1/namespaces/safe/services/safe", {"spec": {"ports": [http, {"name": "metrics", "port": 9090}]}})
    assert "stand-in-is-current" in case.migrate("advance app safe --to prepared -y", status=3)
    case.source.patch("/api/v1/namespaces/safe/services/safe", {"spec": {"ports": [http]}})


@in_home("ring", ring)
@pytest.mark.parametrize(("first", "second", "third"), ORDERS if IS_RELEASE else ORDERS[:1])
def test_calls_follow_each_move_and_rollback(case, calls, first, second, third):
    expect(case)
    case.migrate(f"advance app {first} --to protected -y")
    expect(case, first)
    time.sleep(1)  # the soak
    case.migrate(f"advance app {first} --to committed -y")
    if first == "desk":
        check_changed_app_is_refused(case)
    case.migrate(f"advance app {second} --to protected -y")
    expect(case, first, second)
    if first == "desk":
        check_relays_of_desk(case)

    case.migrate(f"rollback app {first} --to planned -y")
    expect(case, second)
    case.migrate(f"advance app {third} --to protected -y")
    expect(case, second, third)

    for app in (second, third):
        case.migrate(f"rollback app {app} --to planned -y")
    expect(case)
    assert [*case.faults(), *calls.failures(case)] == []
    wait_for("the end of all relays", lambda: not objects_of_migrate(case.source) and not objects_of_migrate(case.target))
    wait_for("the end of the namespaces", lambda: not {*APPS} & {item["metadata"]["name"] for item in case.target.get("/api/v1/namespaces")["items"]})
