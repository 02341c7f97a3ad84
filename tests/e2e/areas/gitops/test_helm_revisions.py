"""Helm replaces the Secret of a revision that it supersedes, and a rollback leaves the revision that it has added on Talos."""

from contextlib import closing

from tests.e2e.deployers import DEPLOYERS
from tests.e2e.operating import PLAN_NAME
from tests.e2e.owned_home import Homes
from tests.e2e.runbook import paste


def revisions_check(home, app):
    [result] = (result for result in home.json(f"preflight app {app}")["checks"] if result["check"] == "app-is-not-on-the-target")
    return result


def test_app_moves_again_after_upgrades_on_both_clusters(tmp_path_factory, installed, site):
    [helm] = (deployer for deployer in DEPLOYERS if deployer.name == "helm4")
    with closing(Homes(tmp_path_factory, installed, site, [helm])) as homes:
        home = homes.of(helm)
        assert home.upgrade(helm, home.target, 2) == []
        home.target.wait_for_workloads(helm.app)

        home.migrate(f"rollback app {helm.app} --to planned -y --confirm {PLAN_NAME}")
        before = revisions_check(home, helm.app)
        assert home.upgrade(helm, home.source, 3) == []
        home.source.wait_for_workloads(helm.app)
        after = revisions_check(home, helm.app)

        assert (before["verdict"], after["verdict"]) == ("warn", "block")
        assert paste(home, after["fix"][after["fix"].index("kubectl") :]) == 0
        home.do(f"advance app {helm.app} --to committed -y")
        assert home.upgrade(helm, home.target, 2) == []
