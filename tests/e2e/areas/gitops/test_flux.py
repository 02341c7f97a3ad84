"""An app that the real kustomize-controller deploys."""

import pytest

from tests.e2e.areas.arrival.test_registry import build_after_a_restart, builds_of_notes
from tests.e2e.areas.gitops.parts import InGit, platform
from tests.e2e.areas.rollbacks.test_vaultwarden import snapshots
from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site import volsync
from tests.e2e.site.flux import API, Flux
from tests.e2e.site.waiting import wait_for

URL = "http://notes.home.arpa/"
NOTES = (CASES / "notes.yaml").read_text()
BITWARDEN = (CASES / "vaultwarden.yaml").read_text().replace("vaultwarden", "bitwarden")
BACKUP = f"{volsync.API}/namespaces/bitwarden/replicationsources/bitwarden"


@pytest.fixture
def flux(case):
    flux = Flux(case.site, case.source, case.target, {"notes": NOTES})
    yield flux
    flux.remove()


def is_applied(cluster, app="notes"):
    kustomization = cluster.get(f"{API}/{app}") or {}
    return not kustomization.get("spec", {}).get("suspend") and kustomization.get("status", {}).get("lastAppliedRevision")


@pytest.mark.usefixtures("flux")
def test_flux_does_not_start_an_app_on_k3s_while_it_runs_on_talos(case):
    wait_for("Flux on K3s", lambda: is_applied(case.source))
    case.start_users()
    case.init_as_written()

    case.migrate("advance app notes --to protected -y")
    assert case.served_by(URL) == "cellar"
    assert not is_applied(case.source)
    assert case.faults() == []

    case.migrate("rollback app notes -y")
    assert case.served_by(URL) == "attic"
    assert is_applied(case.source)
    assert case.faults() == []


@in_home("git", platform, InGit("notes", NOTES), users=False)
def test_tag_from_git_does_not_bring_the_older_build_back_after_a_rollback(case):
    """No other test uses its tag, which the nodes remember."""
    older = case.site.registry.move_tag("notes", "from-git", BUILD="older in Git")
    case.flux.git.commit({"apps/notes/app.yaml": NOTES.replace("notes:1", "notes:from-git")})
    wait_for("the older build on K3s", lambda: builds_of_notes(case.source) == [older])
    wait_for("an answer of the older build", lambda: case.served_by(URL))
    newer = case.site.registry.move_tag("notes", "from-git", BUILD="newer in Git")
    case.migrate("advance app notes --to committed -y")
    wait_for("the newer build on Talos", lambda: builds_of_notes(case.target) == [newer])

    assert "K3s has pulled that tag again" in case.migrate("rollback app notes -y")

    assert is_applied(case.source)
    assert "@sha256" not in case.source.kubectl("get", "--namespace=notes", "deployment/notes", "--output=wide")
    assert build_after_a_restart(case.source) == newer


@in_home("git", platform, InGit("bitwarden", BITWARDEN))
def test_backup_on_talos_keeps_its_own_repository_when_flux_resumes(case):
    """Git has the ReplicationSource, and the Secret with the repository of K3s."""
    wait_for("the first backup", lambda: (case.source.get(BACKUP) or {}).get("status", {}).get("lastSyncTime"))

    case.migrate("advance app bitwarden --to protected -y")
    assert case.faults() == []
    of_k3s = snapshots("bitwarden")
    case.migrate("advance app bitwarden --to committed -y")
    assert is_applied(case.target, "bitwarden")

    case.target.patch(BACKUP, {"spec": {"trigger": {"manual": "after-flux"}}})
    wait_for("a backup on Talos", lambda: case.target.get(BACKUP)["status"].get("lastManualSync") == "after-flux")
    assert (len(snapshots("bitwarden-talos")), snapshots("bitwarden")) == (2, of_k3s)
