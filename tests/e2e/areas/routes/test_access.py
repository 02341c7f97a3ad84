"""Callers reach an app on the other cluster by the names that they have always used, and whoever was kept out stays out."""

import base64
import json
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from portkey_migrate.traffic.relays import haproxy
from tests.e2e.case import CASES
from tests.e2e.journey import Journey, Stage, commands
from tests.e2e.judge.outsiders import Outsider, open_ports
from tests.e2e.judge.users import PATIENCE, ask
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site import policies
from tests.e2e.site.cluster import NEW_KEY
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

APPS = ("stock", "reports")
#: A request that needs the database may fail while stock is down.
USERS = {f"http://{name}.home.arpa/": "stock" for name in ("stock", "reports", "ledger")} | {"http://stranger.home.arpa/": "reports"}
#: The name of a headless Service changes with its Pod. CoreDNS repeats its last answer for 5 s, and a further second is rounding.
DNS_CACHE = {"http://reports.home.arpa/": 6, "http://ledger.home.arpa/": 6}
ENTRANCE = "pm-entrance/pm-entrance"
HELPERS = ("portkey-migrate.io/relay", "portkey-migrate.io/entrance")
STOCK = ("http://stock.stock/", "tcp://db.stock:5432", "tcp://db-0.db.stock:5432")


def call(caller, url, patience=PATIENCE / 2):
    """What a Pod of the app reports gets from an address, on the cluster where it runs."""
    return ask("GET", f"http://{caller}.home.arpa/call?to={url}&patience={patience}")


def admitted_to_stranger(urls):
    with ThreadPoolExecutor(len(urls)) as threads:
        return [url for url, answer in zip(urls, threads.map(lambda url: call("stranger", url, 1.5), urls), strict=True) if answer.status == 200]


def deploy(case):
    case.site.set_addresses([url.split("/")[2] for url in USERS], case.source.machine.address)
    case.source.kubectl("apply", f"--filename={CASES / 'stock.yaml'}")
    # The first request creates the table, which two cannot do at once.
    wait_for("the database", lambda: all(ask("GET", f"http://{name}.home.arpa/ids").status == 200 for name in ("reports", "ledger")))
    case.start_users(USERS)


def prepare_stock(case):
    case.init()
    return case.migrate("advance app stock --to prepared -y")


def move(app):
    def to_committed(case):
        case.migrate(f"advance app {app} --to protected -y")
        time.sleep(1)  # the soak
        return case.migrate(f"advance app {app} --to committed -y")

    return to_committed


def helper_pods(cluster):
    pods = [pod for pod in cluster.get("/api/v1/pods")["items"] if set(HELPERS) & set(pod["metadata"].get("labels", ()))]
    return {pod["metadata"]["uid"]: pod for pod in pods}


def kill_relays_and_entrances(case):
    """Each request to a caller now passes a relay and an entrance of both clusters. `migrate` does not run."""
    began, before = time.time(), {cluster: helper_pods(cluster) for cluster in case.clusters}
    for cluster, pods in before.items():
        assert all(any(label in pod["metadata"]["labels"] for pod in pods.values()) for label in HELPERS)
        for pod in pods.values():
            cluster.request("DELETE", "/api/v1/namespaces/{namespace}/pods/{name}".format_map(pod["metadata"]), {"gracePeriodSeconds": 1})

    def are_replaced(cluster):
        pods = helper_pods(cluster)
        ready = [uid for uid, pod in pods.items() if any(status["ready"] for status in pod["status"].get("containerStatuses", ()))]
        wanted = [pod for pod in before[cluster].values() if "deletionTimestamp" not in pod["metadata"]]
        return len(ready) == len(wanted) and not set(pods) & set(before[cluster])

    wait_for("new relays and entrances", lambda: all(map(are_replaced, case.clusters)))
    wait_for("answers through them", lambda: all(ask("POST", url).status == 200 for url in USERS for _ in range(10)))
    case.excused_outages.append((began, time.time()))


def where(stock, reports):
    return {"stock": stock, "reports": reports}


STAGES = [
    Stage("before", deploy, where("attic", "attic")),
    Stage("stock-prepared", prepare_stock, where("attic", "attic"), ("stock",)),
    Stage("stock-moved", move("stock"), where("cellar", "attic"), ("stock",)),
    Stage("caller-prepared", commands("advance app reports --to prepared"), where("cellar", "attic"), APPS),
    Stage("both-moved", move("reports"), where("cellar", "cellar"), APPS),
    Stage("stock-back", commands("rollback app stock"), where("attic", "cellar"), APPS),
    Stage("relays-killed", kill_relays_and_entrances, where("attic", "cellar"), APPS),
    Stage("planned", commands(f"rollback all --confirm {PLAN_NAME}"), where("attic", "attic")),
]


@pytest.fixture(scope="module")
def journey(open_case, clusters):
    with policies.enforced(clusters), open_case() as case:
        yield Journey(case, STAGES)


@pytest.fixture(scope="module")
def ports_before(clusters):
    return {cluster: open_ports(cluster) for cluster in clusters}


@pytest.fixture(scope="module")
def outsider(journey):
    """The Pod that the policy of stock keeps out. It begins once the policy is in force."""
    journey.go_to(STAGES[0])
    outsider = Outsider(lambda: admitted_to_stranger(STOCK))
    yield outsider
    outsider.stop()


@pytest.fixture(scope="module", params=STAGES, ids=str)
def stage(ports_before, journey, outsider, request):
    return journey.go_to(request.param)


def cluster_of(journey, node):
    (cluster,) = (cluster for cluster in journey.case.clusters if cluster.machine.name == node)
    return cluster


@pytest.mark.parametrize("caller", ["reports", "ledger"])
def test_caller_writes_to_postgresql(stage, caller):
    """`reports` has the name of the Service in a Secret, and `ledger` uses the name of the Pod. The other one reads what was written."""
    written = ask("POST", f"http://{caller}.home.arpa/")
    assert (written.status, written.node) == (200, stage.nodes["reports"]), written
    (reader,) = {"reports", "ledger"} - {caller}
    assert written.content["id"] in ask("GET", f"http://{reader}.home.arpa/ids").content["ids"]


def test_every_call_and_every_request_reaches_the_cluster_that_runs_the_app(journey, stage):
    assert {call("reports", "http://stock.stock/").content.get("called") for _ in range(20)} == {stage.nodes["stock"]}
    for address in journey.addresses(stage, "stock"):
        assert {ask("GET", "http://stock.home.arpa/", at=address).node for _ in range(20)} == {stage.nodes["stock"]}


def test_headless_service_stays_headless(journey, stage):
    for cluster in journey.case.clusters[: len(journey.addresses(stage, "stock"))]:
        assert cluster.get("/api/v1/namespaces/stock/services/db")["spec"]["clusterIP"] == "None"


def test_pod_that_the_policy_keeps_out_reaches_no_service_and_no_pod_of_the_namespace(journey, stage):
    cluster = cluster_of(journey, stage.nodes["reports"])
    services = [service["spec"] for service in cluster.get("/api/v1/namespaces/stock/services")["items"]]
    urls = [f"tcp://{spec['clusterIP']}:{port['port']}" for spec in services if spec["clusterIP"] != "None" for port in spec["ports"]]
    addresses = filter(None, (pod["status"].get("podIP") for pod in cluster.get("/api/v1/namespaces/stock/pods")["items"]))
    urls += [f"tcp://{address}:{port}" for address in addresses for port in (5432, 8080)]
    assert admitted_to_stranger([*STOCK, *urls]) == []
    assert [call("reports", url).status for url in STOCK] == [200] * len(STOCK)
    assert call("stranger", "http://reports.reports/").status == 200


@pytest.mark.usefixtures("stage")
def test_pod_that_the_policy_keeps_out_was_admitted_at_no_time(outsider):
    assert outsider.admissions() == []


def test_no_port_that_migrate_opens_answers_a_guest(journey, stage, ports_before, guest):
    for cluster in journey.case.clusters:
        if not stage.routes_on_talos:  # the port of the detour ends with its namespace
            wait_for("the end of the entrance", lambda cluster=cluster: not cluster.get("/api/v1/namespaces/pm-entrance"))
        opened = {port: owner for port, owner in open_ports(cluster).items() if port not in ports_before[cluster]}
        assert ENTRANCE in opened.values() if stage.routes_on_talos else opened == {}
        for url in (f"{scheme}://stock.home.arpa:{port}/" for port in opened for scheme in ("http", "https")):
            assert guest.call(ask, "GET", url, at=cluster.machine.address, patience=3).status == 0


def relay_files(cluster, namespace, workload):
    secrets = cluster.get(f"/api/v1/namespaces/{namespace}/secrets")["items"]
    (data,) = (secret["data"] for secret in secrets if secret["metadata"]["name"].startswith(f"pm-relay-{workload}"))
    return {name: base64.b64decode(content).decode() for name, content in data.items()}


def through_entrance(address, port, server_name, certificate, patience):
    """What an HTTP request gets that enters as a relay's does: the app's answer, or None."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate)
    with socket.create_connection((address, port), patience) as plain:
        try:
            with context.wrap_socket(plain, server_hostname=server_name) as connection, connection.makefile("rb") as incoming:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                body = incoming.read().partition(b"\r\n\r\n")[2]
        except ssl.SSLError, ConnectionError, TimeoutError:
            return None
    return json.loads(body) if body else None


@pytest.mark.stages("stock-prepared", "stock-moved", "caller-prepared", "both-moved", "stock-back")
def test_entrance_leads_to_an_app_only_with_the_certificate_of_its_relay(journey, stage, guest, tmp_path):
    serving = cluster_of(journey, stage.nodes["stock"])
    (other,) = (cluster for cluster in journey.case.clusters if cluster is not serving)
    (port,) = (port for port, owner in open_ports(serving).items() if owner == ENTRANCE)
    own = relay_files(other, "stock", "stock")
    server_name = haproxy.server_name("source" if serving is journey.case.source else "target", "8080")

    def says(certificate, patience=3):
        """A certificate for another Service lets the request wait for that one."""
        file = tmp_path / "certificate.pem"
        file.write_text(certificate)
        answer = guest.call(through_entrance, serving.machine.address, port, server_name, file if certificate else None, patience)
        return answer and answer["says"]

    assert says(own["tls.pem"], PATIENCE) == "in stock"
    subject = run("openssl", "x509", "-noout", "-subject", "-nameopt", "compat", input=own["tls.pem"]).strip().removeprefix("subject=")
    forged = run("openssl", "req", "-x509", *NEW_KEY, "-subj", subject, "-keyout", "-")
    certificates = {
        "none": "",
        "the same names, of another authority": forged,
        "of the relay on the entrance's own cluster": relay_files(serving, "stock", "stock")["tls.pem"],
        "of another workload of the app": relay_files(other, "stock", "db")["tls.pem"],
    }
    if "reports" in stage.routes_on_talos:
        certificates["of another app"] = relay_files(other, "reports", "reports")["tls.pem"]
    assert [name for name, certificate in certificates.items() if says(certificate) == "in stock"] == []


@pytest.mark.usefixtures("stage")
def test_users_lost_no_write_and_no_request_outside_a_downtime(journey):
    assert journey.case.faults(lag=DNS_CACHE) == []


@pytest.mark.stages("planned")
def test_last_rollback_leaves_nothing_behind(journey, stage):
    assert "did not create" not in journey.printed[stage.name]
    kinds = "namespaces,services,secrets,configmaps,deployments,replicasets,pods,networkpolicies,resourcequotas"
    for cluster in journey.case.clusters:
        wait_for("the end of the Pods", lambda cluster=cluster: not helper_pods(cluster))
        wait_for("the end of the entrance", lambda cluster=cluster: not cluster.get("/api/v1/namespaces/pm-entrance"))
        assert [name for name in cluster.kubectl("get", kinds, "--all-namespaces", "--output=name").split() if "/pm-" in name] == []
