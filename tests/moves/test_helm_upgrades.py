"""The directories in `talos/helm/`. tests/servers/conformance/test_helm_upgrades.py runs their scripts with Helm."""

import subprocess

import pytest
import yaml

from portkey_migrate.apps.platform.k3s_charts import chart_words
from portkey_migrate.commands.session.git import write_rebuild
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves.rebuild.page import Needs, Rebuild
from portkey_migrate.moves.rebuild.upgrades import Upgrade, files_of
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.moves.test_rebuild import CANARY, helm_chart
from tests.support.manifests import manifest, service

pytestmark = pytest.mark.world("subprocess")
MEMOS = ObjectKey("release", "memos", "memos")
ASKING = service("memos", "memos", loadBalancerIP="192.0.2.80")


def files(rendered=(), on_talos=(), chart=None, values=None, unread=None):
    running = ChartValues(values or {}, "memos", "1.2.0", yaml.safe_dump_all(rendered))
    return files_of(MEMOS, running, chart, ClusterObjects.from_manifests(on_talos, unread))


def write(home, upgrade):
    return write_rebuild(Rebuild("", {}, Needs(), [upgrade]), home)


def test_values_of_a_helm_chart_are_written_and_git_takes_none_of_them(tmp_path):
    page = write(tmp_path, Upgrade(MEMOS, files(chart=(), values={"greeting": CANARY})))
    folder = tmp_path / "talos/helm/memos.memos"
    assert yaml.safe_load((folder / "values.yaml").read_text()) == {"greeting": CANARY}
    assert (folder.stat().st_mode & 0o077, len(page.upgrades), CANARY in str(page)) == (0, 1, False)
    added = subprocess.run(["sh", "-ec", "git init -q; git add .; git diff --cached"], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert ("upgrade.sh" in added.stdout, CANARY in added.stdout) == (True, False)


@pytest.mark.parametrize(("may_lack_values", "stays"), [(True, True), (False, False)])
def test_values_outlast_a_run_without_k3s_and_an_outdated_patch_does_not(tmp_path, may_lack_values, stays):
    folder = tmp_path / "talos/helm/memos.memos"
    write(tmp_path, Upgrade(MEMOS, files([ASKING], chart=(), values={"greeting": CANARY})))
    assert (folder / "patches/kustomization.yaml").exists()
    write(tmp_path, Upgrade(MEMOS, {}, may_lack_values))
    assert ((folder / "values.yaml").exists(), (folder / "patches/kustomization.yaml").exists()) == (stays, False)


def test_release_that_talos_has_whole_needs_no_files():
    assert files([ASKING], [ASKING], values={"greeting": CANARY}) == {}
    assert files(chart=(), values={"global": {"systemDefaultRegistry": ""}}) == {}


def test_values_of_the_owners_own_release_are_not_written():
    found = files([ASKING], [service("memos", "memos")], values={"greeting": CANARY})
    assert ("loadBalancerIP" in found["patches/kustomization.yaml"], CANARY in str(found)) == (True, False)


def test_object_of_a_kind_that_was_not_listed_is_not_taken_out():
    assert files([manifest("Endpoints/memos/nas"), manifest("Role/memos/memos")], unread={"Role": "forbidden"}) == {}


def test_script_names_the_chart_in_the_version_that_runs():
    (command,) = helm_chart(repo="https://charts.example.org", version="1.x")
    words = chart_words(command, ChartValues({}, "memos", "1.2.0"))
    assert 'helm upgrade "$release" memos --repo https://charts.example.org --version 1.2.0' in files(chart=words)["upgrade.sh"]


@pytest.mark.parametrize("command", [None, ()])
def test_traefik_of_k3s_gets_the_published_chart(command):
    words = chart_words(command, ChartValues({}, "traefik", "40.1.4+up40.1.0"))
    assert words == ("traefik", "--repo", "https://traefik.github.io/charts", "--version", "40.1.0")
