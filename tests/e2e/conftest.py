"""The network, the two clusters and the installed wheel, which all tests of a run share."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from portkey_migrate.rehearsal import sampling
from tests.e2e.case import Case
from tests.e2e.operating import install_wheel
from tests.e2e.site import hardware
from tests.e2e.site.cluster import K3S, TALOS, Cluster
from tests.e2e.site.k3s_host import K3sHost
from tests.e2e.site.network import Site, is_private_network
from tests.e2e.site.talos_machine import TalosMachine

#: A sample has the tests of these files, all tests that need no cluster, and one other.
WHOLE_MIGRATIONS = ("test_all_at_once.py", "test_rolling.py", "test_vaultwarden.py")


def pytest_collection_modifyitems(items):
    sample = sampling.sample_from_environment()
    if not sample.is_complete:
        slow = [item for item in items if "clusters" in item.fixturenames and item.path.name not in WHOLE_MIGRATIONS]
        chosen = sample.choose([item for item in slow if "flux" not in item.fixturenames], 1, "e2e")
        items[:] = [item for item in items if item not in slow or item in chosen]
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
    for cluster in clusters:  # the fence of an app outlives its namespace, and would block the next app of that name
        for resource in ("validatingadmissionpolicybindings", "validatingadmissionpolicies"):
            cluster.request("DELETE", f"/apis/admissionregistration.k8s.io/v1/{resource}")


@pytest.fixture
def machine(site):
    """A machine of this test alone, on which nothing runs."""
    machine = site.add_machine("shed", "192.168.1.30")
    yield machine
    machine.remove()


@pytest.fixture
def disks():
    """The disks of `k3s_host` and `talos`. A test gets other ones with `@pytest.mark.parametrize("disks", …)`."""
    return [hardware.k3s_disk()]


@pytest.fixture
def k3s_host(machine, disks):
    """The machine with sshd, and with a unit of K3s that starts no cluster."""
    host = K3sHost(machine, disks)
    host.start()
    yield host
    host.stop()


@pytest.fixture
def talos(machine, disks):
    """The machine with the Talos ISO on a USB stick, before `start_from_iso`. Its bootstrap starts no cluster."""
    talos = TalosMachine(machine, [*disks, hardware.boot_stick("sdz")], kubernetes=False)
    yield talos
    talos.stop()
