"""Apps that start slowly, that others scale, or that call themselves when they start."""

from contextlib import contextmanager

import pytest

from portkey_migrate.core.cluster.names import MARK
from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import Repeated, wait_for

pytestmark = pytest.mark.for_releases

KEDA = f"--filename={CASES / 'keda-definition.yaml'}"
USERS = {f"http://{app}.home.arpa/": app for app in ("forge", "jobs", "login")}


def deploy(case):
    for cluster in case.clusters:
        cluster.kubectl("apply", KEDA)
        case.cleanups.callback(cluster.kubectl, "delete", KEDA)
        cluster.kubectl("wait", "--for=condition=Established", KEDA)
    case.site.set_addresses({"forge.home.arpa", "jobs.home.arpa", "login.home.arpa"}, case.source.machine.address)
    case.apply("slow-start.yaml", "scaler-restores-replicas.yaml", "waits-for-own-public-name.yaml")


with_hard_starts = in_home("starts", deploy, settings={"forge": {"outage": "30m"}}, users=USERS)


def scale_of(app):
    return f"/apis/apps/v1/namespaces/{app}/deployments/{app}/scale"


@contextmanager
def scaler(cluster, app):
    """Gives the app a replica as soon as its Pod ends, as a scaler does that wakes an app for each request."""

    def wake():
        if not cluster.get(scale_of(app))["status"]["replicas"]:
            cluster.patch(scale_of(app), {"spec": {"replicas": 1}})

    repeated = Repeated(wake, 0.3)
    try:
        yield
        wait_for("the scaler's replica", lambda: cluster.get(scale_of(app))["spec"].get("replicas"))
    finally:
        repeated.stop()


@with_hard_starts
def test_slow_app_moves_and_returns(case):
    """The fence of K3s refuses the scaler's Pod for five minutes, after which Kubernetes would wait as long again."""
    with scaler(case.source, "forge"):
        case.migrate("advance app forge --to protected -y")
    assert case.served_by("http://forge.home.arpa/") == "cellar"
    case.migrate("rollback app forge -y")
    assert case.served_by("http://forge.home.arpa/") == "attic"
    replica_sets = case.source.get("/apis/apps/v1/namespaces/forge/replicasets")["items"]
    assert any(MARK in found["metadata"]["annotations"] for found in replica_sets if found["metadata"]["name"].startswith("forge-"))

    case.edit("apps.yaml", {"apps": {"forge": {"outage": "5m"}}})
    assert case.blocking_checks("app forge") == ["start-fits-the-limit"]
    assert case.faults() == []


@with_hard_starts
def test_scaled_app_moves_and_returns(case):
    stop = "-n jobs scale deployment jobs --replicas=0"
    pause = "-n jobs annotate scaledobject.keda.sh jobs --overwrite autoscaling.keda.sh/paused=true autoscaling.keda.sh/paused-replicas-"
    pause += " portkey.dev/paused-for-move=true"
    annotations = "-n jobs get scaledobject.keda.sh jobs --output=jsonpath={.metadata.annotations}"
    assert pause in case.migrate("advance app jobs -y", status=3)
    case.source.kubectl(*pause.split())
    case.migrate("advance app jobs --to protected -y")
    assert "keda.sh/paused" not in case.target.kubectl(*annotations.split())
    assert case.served_by("http://jobs.home.arpa/") == "cellar"

    with scaler(case.target, "jobs"):
        case.migrate("rollback app jobs -y")
    assert case.served_by("http://jobs.home.arpa/") == "attic"
    assert "keda.sh/paused" in case.target.kubectl(*annotations.split())
    assert "keda.sh/paused" not in case.source.kubectl(*annotations.split())
    case.source.kubectl(*pause.split())
    assert case.blocking_checks("app jobs") == ["scalers-are-paused"]
    assert stop in case.migrate("advance app jobs -y", status=3)
    case.target.kubectl(*stop.split())
    case.migrate("preflight app jobs")
    assert case.faults() == []


@with_hard_starts
def test_app_that_calls_itself_moves_as_two(case):
    warnings = case.migrate("preflight app login")
    assert "app-starts-without-its-hosts" in warnings
    assert "Deployment login-proxy names login.home.arpa" in warnings
    proxy = {"method": "stateless", "select": [{"namespace": "login", "names": ["login-proxy"]}]}
    case.edit("apps.yaml", {"apps": {"login-proxy": proxy}})
    for command, node in (("advance app {} --to protected -y", "cellar"), ("rollback app {} -y", "attic")):
        for app, path in (("login", ""), ("login-proxy", "proxy")):
            case.migrate(command.format(app))
            assert case.served_by(f"http://login.home.arpa/{path}") == node
    assert case.faults() == []
