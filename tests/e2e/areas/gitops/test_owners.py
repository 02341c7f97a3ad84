"""After a commit and after a rollback, an app follows its owner's changes as a twin does that `migrate` has never touched.

Each revision has another image and another value in a ConfigMap, and lacks an environment variable, keys and annotations of the one before.

    tests/e2e/run tests/e2e/areas/gitops/test_owners.py -k "helm4 and commit"    # moves only this app
"""

from contextlib import closing

import pytest

from tests.e2e.deployers import DEPLOYERS
from tests.e2e.operating import PLAN_NAME
from tests.e2e.owned_home import Homes, selected_deployers
from tests.e2e.site.waiting import wait_for


@pytest.fixture(scope="module")
def journey(tmp_path_factory, installed, site, request):
    with closing(Homes(tmp_path_factory, installed, site, selected_deployers(request))) as homes:
        yield homes


@pytest.fixture(scope="module", params=DEPLOYERS, ids=lambda deployer: deployer.name)
def deployer(request):
    """With this scope, pytest runs both tests of a deployer before those of the next one."""
    return request.param


def assert_that_it_follows(home, deployer, cluster, number):
    complaints = home.upgrade(deployer, cluster, number)

    assert complaints + home.differences_from_twin(deployer, cluster, number) == []
    cluster.wait_for_workloads(deployer.app)
    wait_for("an answer of the new revision", lambda: home.served_by(f"http://{deployer.app}.home.arpa/") == cluster.name, 60)


def test_talos_follows_the_owner_after_the_commit(journey, deployer):
    home = journey.of(deployer)

    assert_that_it_follows(home, deployer, home.target, 2)


def test_k3s_follows_the_owner_after_a_rollback(journey, deployer):
    """The rollback brings the image and the ConfigMap of the second revision to K3s."""
    home = journey.of(deployer)
    home.upgrade(deployer, home.target, 2)
    home.target.wait_for_workloads(deployer.app)

    home.migrate(f"rollback app {deployer.app} -y --confirm {PLAN_NAME}")

    assert_that_it_follows(home, deployer, home.source, 3)
