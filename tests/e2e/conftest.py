"""The network, the two clusters and the installed wheel, which all tests of a run share."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.e2e.case import Case
from tests.e2e.operating import install_wheel
from tests.e2e.site.cluster import K3S, TALOS, Cluster
from tests.e2e.site.network import Site, is_private_network


def pytest_collection_modifyitems(items):
    for item in items:
        if Path(__file__).parent in item.path.parents:
            item.add_marker(pytest.mark.world("subprocess", "sleep", "network"))


@pytest.fixture(scope="session")
def site(tmp_path_factory, request):
    if not is_private_network():
        pytest.exit("These tests change the network, so they run only in one of their own. Next: tests/e2e/run", returncode=2)
    site = Site(tmp_path_factory.mktemp("site"))
    yield site
    site.close()
    # The disks of the machines are large. The logs stay, in case a test has failed.
    for folder in site.folder.iterdir():
        if folder != site.logs and not request.session.testsfailed:
            shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture(scope="session")
def installed(tmp_path_factory):
    """The folder with the command `migrate` of the wheel."""
    return install_wheel(tmp_path_factory.mktemp("wheel"))


@pytest.fixture(scope="session")
def clusters(site):
    """K3s on the machine attic and Talos on cellar, each with Traefik and local-path."""
    both = [Cluster(site.add_machine("attic", "192.168.1.10"), K3S), Cluster(site.add_machine("cellar", "192.168.1.20"), TALOS)]
    with ThreadPoolExecutor() as threads:
        list(threads.map(Cluster.start, both))
    yield both
    for cluster in both:
        cluster.stop()


@pytest.fixture
def case(tmp_path, installed, site, clusters):
    case = Case(tmp_path, installed, site, *clusters)
    yield case
    case.clean_up()
