"""Release 0.4.0 moves an app of each deployer. After `migrate doctor --repair` of this version, the app follows its owner as its twin does."""

from contextlib import closing
from functools import cache

import pytest

from tests.e2e import programs
from tests.e2e.deployers import DEPLOYERS
from tests.e2e.operating import PLAN_NAME, install_wheel
from tests.e2e.owned_home import Homes, selected_deployers
from tests.e2e.site.network import run

pytestmark = pytest.mark.for_releases

RELEASE = "9ab15901"
#: What the second revision lacks, by the objects that 0.4.0 copies with it.
OF_THE_SECRET = {"login data.until-2"}
OF_ALL_OBJECTS = {
    *OF_THE_SECRET,
    "settings data.until-2",
    "APP spec.template.spec.containers[web].env[until-2]",
    "APP metadata.annotations.home.arpa/until-2",
}
#: Helm 4 got its fields back in 0.4.0, and Argo CD creates its objects itself, both except for Secrets. On the client, both compare
#: with their last manifest.
STILL_IN_EFFECT = {
    **dict.fromkeys(("kubectl-client", "kubectl-server", "flux"), OF_ALL_OBJECTS),
    **dict.fromkeys(("helm4", "argocd-server"), OF_THE_SECRET),
    **dict.fromkeys(("helm3", "argocd-client"), frozenset()),
}


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """The folder with its command `migrate`."""
    folder = tmp_path_factory.mktemp("release")
    try:
        run("git", "-C", programs.REPOSITORY, "archive", "--prefix=source/", f"--output={folder / 'source.tar'}", RELEASE)
    except ChildProcessError:
        pytest.skip(f"this checkout does not have the commit {RELEASE}")
    run("tar", "-x", "-C", folder, "-f", folder / "source.tar")
    return install_wheel(folder, folder / "source")


@pytest.fixture(scope="module")
def journey(tmp_path_factory, release, site, request):
    with closing(Homes(tmp_path_factory, release, site, selected_deployers(request))) as homes:
        yield homes


@pytest.fixture(scope="module", params=DEPLOYERS, ids=lambda deployer: deployer.name)
def deployer(request):
    return request.param


def repair(home, installed, deployer, cluster):
    """Repairs with this version, and pastes the printed commands for one app. Returns the settings that they have deleted."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(home.environment, "PATH", f"{installed}:{home.environment['PATH']}")
        assert "canary" not in home.migrate("doctor --repair -y")
        found = home.json("doctor --repair")
    side = "target" if cluster is home.target else "source"
    settings = [one for one in found["stillInEffect"] if (one["cluster"], one["namespace"]) == (side, deployer.app)]
    assert found["toRepair"] == []
    assert [one for one in found["notApplied"] if one["namespace"] == deployer.app] == []
    run("bash", "-e", "-c", "\n".join(one["delete"] for one in settings), env=home.environment)
    return {f"{one['name']} {one['field']}".replace(deployer.app, "APP") for one in settings}


@cache
def with_second_revision(home):
    """A repair mends all apps, so each of them gets the revision before the first one."""
    for deployer in home.deployers:
        home.upgrade(deployer.forcing(), home.target, 2)
    return home


def test_talos_follows_the_owner_after_the_repair(journey, installed, deployer):
    """The owner has deployed the second revision before the repair, and deploys the third one after it."""
    home = with_second_revision(journey.of(deployer))
    talos = home.target
    kept = [line for line in home.differences_from_twin(deployer, talos, 2) if "until-2 " in line and "is None" not in line]

    deleted = repair(home, installed, deployer, talos)

    assert deleted == STILL_IN_EFFECT[deployer.name]
    assert bool(kept) == bool(deleted)
    assert home.upgrade(deployer, talos, 3) + home.differences_from_twin(deployer, talos, 3) == []


def test_k3s_follows_the_owner_after_a_rollback_and_the_repair(journey, installed, deployer):
    home = with_second_revision(journey.of(deployer))
    home.upgrade(deployer.forcing(), home.target, 2)
    home.target.wait_for_workloads(deployer.app)
    home.migrate(f"rollback app {deployer.app} -y --confirm {PLAN_NAME}")
    home.upgrade(deployer.forcing(), home.source, 2)

    deleted = repair(home, installed, deployer, home.source)

    assert deleted == set()
    assert home.upgrade(deployer, home.source, 3) + home.differences_from_twin(deployer, home.source, 3) == []


def test_repair_works_after_the_finish_and_without_k3s(journey, tmp_path_factory, release, installed, site):
    journey.close()
    [deployer] = (one for one in DEPLOYERS if one.name == "kubectl-client")
    with closing(Homes(tmp_path_factory, release, site, [deployer])) as homes:
        home = homes.of(deployer)
        site.set_addresses([f"{deployer.app}.home.arpa"], home.target.machine.address)
        home.migrate(f"finish --confirm {PLAN_NAME}")
        home.source.stop()
        home.environment |= {"KUBECONFIG": str(home.target.kubeconfig), "PATH": f"{installed}:{home.environment['PATH']}"}
        assert "migrate doctor --repair" in home.migrate("doctor", status=None)
        assert "Nothing has applied" in home.migrate("doctor --repair")
        home.upgrade(deployer, home.target, 2)

        assert repair(home, installed, deployer, home.target) == OF_ALL_OBJECTS

        assert "--repair" not in home.migrate("doctor", status=None)
        assert home.upgrade(deployer, home.target, 3) + home.differences_from_twin(deployer, home.target, 3) == []
