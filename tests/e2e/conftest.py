"""The network, the two clusters and the installed wheel, which all tests of a run share."""

import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from portkey_migrate.systems.kube.http_client import HttpClient
from portkey_migrate.systems.local.real import RealTransport
from tests.e2e import durations, programs, selection
from tests.e2e.case import Case
from tests.e2e.operating import install_release, install_wheel
from tests.e2e.shared_home import SharedHome, share_of
from tests.e2e.site import cilium, hardware, policies, roomy_disk, traefik, volsync
from tests.e2e.site.api_server import ApiServer
from tests.e2e.site.cluster import K3S, TALOS, Cluster
from tests.e2e.site.k3s_host import K3sHost
from tests.e2e.site.network import COMPUTER, Site, is_private_network
from tests.e2e.site.talos_machine import TalosMachine
from tests.homes.conftest import CASES
from tests.support.loaded_home import LoadedHome
from tests.support.samples import sample_from_environment

RUN_ENDS = pytest.StashKey()
HOME_ENDS = pytest.StashKey()


def pytest_configure(config):
    config.addinivalue_line("markers", "stages(*names): the test runs only at these stages of its file's journey")
    config.addinivalue_line("markers", "home(name, share): set by `in_home` of shared_home.py")
    config.addinivalue_line("markers", "begins_home: the test runs first in its shared home, where no app has begun to move")
    config.addinivalue_line("markers", "ends_home: the test runs last in its shared home, and no other can use that afterwards")
    config.addinivalue_line("markers", "for_releases: the test runs only with RELEASE=1, or if its file is named")
    # A sample runs beside other suites, and a release repeats more.
    if sample_from_environment().is_complete and not selection.IS_RELEASE:
        config.pluginmanager.register(durations.Recorder())


def _is_at_its_stage(item):
    marker = item.get_closest_marker("stages")
    return marker is None or item.callspec.params["stage"].name in marker.args


@pytest.hookimpl(trylast=True)  # pytest sorts the tests by their fixtures first
def pytest_collection_modifyitems(config, items):
    named_files = {Path(argument.partition("::")[0]).resolve() for argument in config.args}
    items[:] = selection.wanted(filter(_is_at_its_stage, items), named_files)
    items[:] = selection.ordered(selection.sampled(items, sample_from_environment(), durations.read()))
    for item in items:
        if Path(__file__).parent in item.path.parents:
            item.add_marker(pytest.mark.world("subprocess", "sleep", "network"))
            item.add_marker(pytest.mark.timeout(3600))  # a whole migration on a busy computer passes the usual limit


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item, nextitem):
    """Nobody needs clean clusters after the last test."""
    item.session.stash[RUN_ENDS] = nextitem is None
    item.stash[HOME_ENDS] = nextitem is None or selection.home_of(nextitem) != selection.home_of(item) or item.get_closest_marker("ends_home")


@pytest.fixture(scope="session")
def site(tmp_path_factory, request):
    if not is_private_network():
        pytest.exit("These tests change the network, so they run only in one of their own. Next: tests/e2e/run", returncode=2)
    root = tmp_path_factory.mktemp("site")
    roomy_disk.mount_if_needed(root)
    site = Site(root)
    yield site
    site.close()
    if request.session.testsfailed:
        roomy_disk.keep_logs_of_pods(root)
    # The disks of the machines are large. The logs stay, in case a test has failed.
    for folder in site.folder.iterdir():
        if folder != site.logs and not request.session.testsfailed:
            shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture(scope="session")
def installed(tmp_path_factory):
    """The folder with the command `migrate` of the wheel."""
    return install_wheel(tmp_path_factory.mktemp("wheel"))


@pytest.fixture(scope="session")
def planner_with_charts(tmp_path_factory):
    """The same of release 0.4.0, whose plans install the whole platform from charts. It needs that commit in the checkout."""
    return install_release(tmp_path_factory.mktemp("release"), "9ab15901")


@pytest.fixture(scope="session")
def clusters(site):
    """K3s on the machine attic and Talos with Cilium on cellar, each with Traefik and local-path."""
    attic, cellar = site.add_machine("attic", "192.168.1.10"), site.add_machine("cellar", "192.168.1.20")
    both = [Cluster(attic, K3S), Cluster(cellar, TALOS, network=cilium.NETWORK)]
    try:
        with ThreadPoolExecutor() as threads:
            list(threads.map(Cluster.start, both))
        yield both
    finally:
        for cluster in both:
            cluster.stop()


@pytest.fixture(scope="session")
def open_case(tmp_path_factory, installed, site, clusters, request):
    """Makes a case on the shared clusters, as a context. A fixture of a whole file uses it where a test would use `case`."""

    @contextmanager
    def opened():
        case = Case(tmp_path_factory.mktemp("case"), installed, site, *clusters)
        try:
            with case.cleanups:
                yield case
        finally:
            site.registry.reset()
            case.stop_users() if request.session.stash.get(RUN_ENDS, False) else case.clean_up()

    return opened


@pytest.fixture(scope="session")
def shared_home(open_case):
    return SharedHome(open_case)


@pytest.fixture
def case(open_case, shared_home, request):
    """The test's own home on the shared clusters, or the one that `in_home` names. After a failure, that is built again for the remaining tests."""
    home = selection.home_of(request.node)
    if home is None:
        with open_case() as case:
            yield case
        return
    remaining = request.session.items[request.session.items.index(request.node) :]
    failures = request.session.testsfailed
    goes_on = False
    try:
        case = shared_home.enter([share_of(item) for item in remaining if selection.home_of(item) == home])
        environment = dict(case.environment)
        yield case
        case.forget_users()
        case.environment = environment
        case.site.registry.reset()
        goes_on = request.session.testsfailed == failures and not request.node.stash.get(HOME_ENDS, True)
    finally:
        if not goes_on:
            shared_home.close()


@pytest.fixture
def served_home(site, tmp_path, monkeypatch):
    """Puts cases of tests/homes on real API servers, and returns the home and the server of its K3s. The names of its machines have dots."""
    servers = {}
    real_call = HttpClient.call

    def start(*cases, talos=()):
        text = "\n---\n".join((CASES / f"{case}.yaml").read_text() for case in cases)
        home = LoadedHome(tmp_path, monkeypatch, yaml.safe_load_all(text.replace("porch", "porch.lan").replace("cellar", "cellar.lan")), talos)
        for loaded, distribution, address in ((home.k3s, K3S, "192.168.1.61"), (home.talos, TALOS, "192.168.1.62")):
            if loaded:
                servers[loaded.name] = ApiServer(site.add_machine(f"api-{loaded.name}", address), distribution)
                servers[loaded.name].start_with(loaded)
        home.network.connect = RealTransport().connect
        monkeypatch.setattr(HttpClient, "call", real_call)
        monkeypatch.setenv("KUBECONFIG", ":".join(server.named(name) for name, server in servers.items()))
        monkeypatch.setenv("PATH", str(programs.find("kubectl").parent), prepend=os.pathsep)
        return home, servers["k3s"]

    yield start
    for server in servers.values():
        server.remove()


@pytest.fixture
def gateway_api(clusters):
    """Traefik also serves Gateway API."""
    with traefik.gateway_api(clusters):
        yield


@pytest.fixture
def client_addresses(clusters):
    """Traefik sees the address of each client."""
    with traefik.client_addresses(clusters):
        yield


@pytest.fixture
def enforced_policies(clusters):
    """Both clusters enforce their NetworkPolicies."""
    with policies.enforced(clusters):
        yield


@pytest.fixture(scope="session")
def guest(site):
    """Another machine of the home network, which no allow list names: `guest.call(ask, "GET", url)`."""
    return site.add_machine("guest", "192.168.1.77")


@pytest.fixture
def backups(case, tmp_path):
    """VolSync on both clusters. Returns the one of K3s."""
    case.site.computer.start("backups", ["rclone", "serve", "restic", "--config=", f"--addr={COMPUTER}:8001", tmp_path / "backups"])
    controllers = [volsync.VolSync(cluster) for cluster in case.clusters]
    yield controllers[0]
    for controller in controllers:
        controller.remove()
    case.site.computer.stop("backups")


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
    """The machine with the Talos ISO on a USB stick, before `start_from_iso`."""
    talos = TalosMachine(machine, [*disks, hardware.boot_stick("sdz")])
    yield talos
    talos.stop()
