"""What `migrate` creates lets nobody in who was kept out before, and leads calls to the cluster that serves the app."""

import subprocess
import sys

import pytest

from tests.e2e.judge.users import ask
from tests.e2e.site.waiting import wait_for

STATUS = """
import sys, urllib.error, urllib.request
try:
    print(urllib.request.urlopen(urllib.request.Request(sys.argv[1], headers={"Host": "store.home.arpa"}), timeout=5).status)
except OSError as error:
    print(getattr(error, "code", 0))
"""


@pytest.fixture
def status_for_guest(site, clusters):
    """Asks from a machine of the home network that no allow list names. 0: no answer. Traefik sees its address, as allow lists need."""
    guest = site.add_machine("visitor", "192.168.1.99")
    traefik = "/api/v1/namespaces/kube-system/services/traefik"
    for cluster in clusters:
        cluster.patch(traefik, {"spec": {"externalTrafficPolicy": "Local"}})
    # A connection between the two Traefiks that an earlier test has left open would go on hiding its origin.
    clusters[1].kubectl("--namespace=kube-system", "delete", "pods", "--selector=app.kubernetes.io/name=traefik")
    clusters[1].wait_for_workloads("kube-system")
    yield lambda url: int(subprocess.check_output([*guest.enter, sys.executable, "-S", "-c", STATUS, url]))
    for cluster in clusters:
        cluster.patch(traefik, {"spec": {"externalTrafficPolicy": "Cluster"}})
    guest.remove()


def opened_on_talos(case):
    names = (service["metadata"]["name"] for service in case.target.get("/api/v1/namespaces/store/services")["items"])
    return {name for name in names if name.startswith("pm-calls-")}


def called_nodes():
    return {ask("GET", "http://front.home.arpa/call").content.get("called") for _ in range(20)}


def test_only_the_other_cluster_reaches_a_called_service(case, status_for_guest):
    """Nor does the probe admit the guest. Where a node port is needed, only-nodes-reach-called-services warns in the question."""
    case.deploy("guarded.yaml")
    case.init()
    assert status_for_guest("http://192.168.1.10/") == 403

    questions = []
    case.migrate("advance app store --to protected", answer=lambda question: questions.append(question) or "y")
    assert called_nodes() == {"cellar"}

    probe = case.source.get("/apis/networking.k8s.io/v1/namespaces/store/ingresses/pm-probe-store")
    prefix = probe["spec"]["rules"][0]["http"]["paths"][0]["path"].rpartition("/")[0]
    for path in ("/", "/.portkey-migrate/", "/.portkey-migrate/healthz", "/.portkey-migrate/admin", f"{prefix}/admin", f"{prefix}/healthz/../admin"):
        assert status_for_guest(f"http://192.168.1.10{path}") == 403, path

    with_address, without = (case.target.get(f"/api/v1/namespaces/store/services/pm-calls-{name}")["spec"]["ports"][0] for name in ("api", "store"))
    assert ("nodePort" in with_address, status_for_guest("http://192.168.1.20:8080/")) == (False, 0)
    assert f"everybody in your network can reach store/store at port {without['nodePort']} of each Talos node" in questions[-1]
    assert "see K3s as the address of every client" in questions[-1]

    # The caller moves after the app that it calls, as in the plans of `init`.
    case.migrate("advance app front --to protected -y")
    assert (case.served_by("http://front.home.arpa/"), called_nodes()) == ("cellar", {"cellar"})
    case.migrate("rollback app store -y")
    wait_for("the calls to reach K3s", lambda: called_nodes() == {"attic"})
    assert case.faults() == []


@pytest.mark.usefixtures("status_for_guest")  # the allow list needs the addresses of clients
def test_service_that_was_opened_for_a_caller_is_no_part_of_the_called_app(case):
    """On Talos it would be opened again, at a node port."""
    case.deploy("guarded.yaml")
    case.init()
    case.migrate("advance app front --to prepared -y")
    case.migrate("advance app store --to prepared -y")
    assert opened_on_talos(case) == {"pm-calls-api", "pm-calls-store"}
    case.migrate("rollback app store --to planned -y")
    assert opened_on_talos(case) == set()
