"""An app that the real kustomize-controller deploys."""

import pytest

from tests.e2e.case import CASES
from tests.e2e.site.flux import API, Flux
from tests.e2e.site.waiting import wait_for

URL = "http://notes.home.arpa/"


@pytest.fixture
def flux(case):
    flux = Flux(case.site, case.source, case.target, {"notes": (CASES / "notes.yaml").read_text()})
    yield flux
    flux.remove()


def is_applied(cluster):
    kustomization = cluster.get(f"{API}/notes") or {}
    return not kustomization.get("spec", {}).get("suspend") and kustomization.get("status", {}).get("lastAppliedRevision")


@pytest.mark.usefixtures("flux")
def test_flux_does_not_start_an_app_on_k3s_while_it_runs_on_talos(case):
    wait_for("Flux on K3s", lambda: is_applied(case.source))
    case.start_users()
    case.init()

    case.migrate("advance app notes --to protected -y")
    assert case.served_by(URL) == "cellar"
    assert not is_applied(case.source)
    assert case.faults() == []

    case.migrate("rollback app notes -y")
    assert case.served_by(URL) == "attic"
    assert is_applied(case.source)
    assert case.faults() == []
