"""An app that the real kustomize-controller deploys."""

import pytest

from tests.e2e.areas.rollbacks.test_vaultwarden import BACKUP, backups, snapshots
from tests.e2e.areas.workloads.test_registry import build_after_a_restart, builds_of_notes
from tests.e2e.case import CASES
from tests.e2e.site.flux import API, Flux
from tests.e2e.site.waiting import wait_for

__all__ = ["backups"]
URL = "http://notes.home.arpa/"


@pytest.fixture
def app():
    return "notes"


@pytest.fixture
def flux(case, app):
    flux = Flux(case.site, case.source, case.target, {app: (CASES / f"{app}.yaml").read_text()})
    yield flux
    flux.remove()


def is_applied(cluster, app="notes"):
    kustomization = cluster.get(f"{API}/{app}") or {}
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


def test_tag_from_git_does_not_bring_the_older_build_back_after_a_rollback(case, flux):
    """No other test uses its tag, which the nodes remember."""
    older = case.site.registry.move_tag("notes", "from-git", BUILD="older in Git")
    flux.git.commit({"apps/notes/app.yaml": (CASES / "notes.yaml").read_text().replace("notes:1", "notes:from-git")})
    wait_for("the older build on K3s", lambda: builds_of_notes(case.source) == [older])
    case.init()
    newer = case.site.registry.move_tag("notes", "from-git", BUILD="newer in Git")
    case.migrate("advance app notes --to committed -y")
    wait_for("the newer build on Talos", lambda: builds_of_notes(case.target) == [newer])

    assert "K3s has pulled that tag again" in case.migrate("rollback app notes -y")

    assert is_applied(case.source)
    assert "@sha256" not in case.source.kubectl("get", "--namespace=notes", "deployment/notes", "--output=wide")
    assert build_after_a_restart(case.source) == newer


@pytest.mark.parametrize("app", ["vaultwarden"])
@pytest.mark.usefixtures("backups", "flux")
def test_backup_on_talos_keeps_its_own_repository_when_flux_resumes(case, app):
    """Git has the ReplicationSource, and the Secret with the repository of K3s."""
    wait_for("the first backup", lambda: (case.source.get(BACKUP) or {}).get("status", {}).get("lastSyncTime"))
    case.start_users()
    case.init()

    case.migrate("advance app vaultwarden --to protected -y")
    assert case.faults() == []
    of_k3s = snapshots("vaultwarden")
    case.migrate("advance app vaultwarden --to committed -y")
    assert is_applied(case.target, app)

    case.target.patch(BACKUP, {"spec": {"trigger": {"manual": "after-flux"}}})
    wait_for("a backup on Talos", lambda: case.target.get(BACKUP)["status"].get("lastManualSync") == "after-flux")
    assert (len(snapshots("vaultwarden-talos")), snapshots("vaultwarden")) == (2, of_k3s)
