"""Six real components are copied as they run, without their charts. Afterwards their owner upgrades them as before, and can rebuild them."""

import json
import re
import signal
from contextlib import ExitStack

import pytest
import yaml

from tests.e2e.case import OwnClusters
from tests.e2e.home import Home
from tests.e2e.operating import PLAN_NAME
from tests.e2e.real_platform import APP, COMPONENTS, FIRST_SETTINGS, HOST, RealPlatform, carry_all_components, is_ready
from tests.e2e.releases import helm
from tests.e2e.site import charts, hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for
from tests.e2e.talos_page import follow

pytestmark = pytest.mark.for_releases

REST_SERVER = f"{COMPUTER}:8000"
FATES = {"moves", "copied", "recreated", "replaced", "stays"}
REMAINING_CHARTS = {"cilium", "local-path-provisioner", "metrics-server"}
BEGINS_THE_CONVERSION = "Talos will replace K3s"


class RollingHome(OwnClusters):
    def _run_init(self):
        self.migrate(f"init --source-context {self.source.name} --target-context {self.target.name}")
        carry_all_components(self)
        server = charts.serve(self.site, self.folder.parent / "charts", charts.use_in_plan(self.folder))
        self.stack.callback(server.server_close)
        self.stack.callback(server.shutdown)


class AllAtOnceHome(Home):
    advance_until = OwnClusters.advance_until

    def answer(self, question):
        if BEGINS_THE_CONVERSION in question:
            self.stop_charts()
        return super().answer(question)

    def serve_charts_again(self):
        """Talos' directory in Git has Applications for the remaining charts, so Argo CD reads those."""
        self._charts = charts.serve(self.site, self.folder.parent / "charts", {})


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def rolling_home(tmp_path, installed, site, stack):
    return RollingHome(tmp_path, installed, site, stack, ("coredns", "local-path"), talos_is_empty=True)


@pytest.fixture
def all_at_once_home(tmp_path, installed, site, machine):
    home = AllAtOnceHome(tmp_path, installed, site, machine, [hardware.k3s_disk()])
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", REST_SERVER, tmp_path / "exports"])
    yield home
    home.close()
    site.computer.stop("rest-server")


def install_the_platform(home, stack):
    platform = RealPlatform(home, home.folder.parent / "platform", stack)
    platform.install()
    home.own_namespaces = {APP}
    home.start_users()
    return platform


def assert_that_the_plan_copies_the_platform(home):
    rows = [row for file in home.folder.glob("phases/[0-9]*.yaml") for row in yaml.safe_load(file.read_text())["do"]]
    tasks = [row for row in rows if isinstance(row, dict) and "task" in row]
    assert [task["task"] for task in tasks].count("copy-platform") == 1
    assert {task["task"].removeprefix("install-") for task in tasks if "'helm'" in str(task.get("run"))} <= REMAINING_CHARTS
    assert set(yaml.safe_load((home.folder.parent / "charts/index.yaml").read_text())["entries"]) <= REMAINING_CHARTS
    assert [task for task in tasks if "ask" in task and "component" in task] == []


def assert_that_each_object_has_a_fate(home):
    objects = home.json("inventory")["objects"]
    assert [found for found in objects if found.get("fate") not in FATES] == []
    of_deployments = {found["namespace"]: found["fate"] for found in objects if found["kind"] == "Deployment"}
    assert of_deployments.items() >= {APP: "moves", **dict.fromkeys(COMPONENTS, "copied")}.items()


def kill_and_resume_the_copy(home):
    def has_a_workload():
        return any(map(home.target.workloads, COMPONENTS))

    def agree(question):
        return PLAN_NAME if question.endswith("to confirm:") else "y"

    home.do("advance --once")
    home.migrate("advance --once", status=-signal.SIGKILL, answer=agree, kill_when=has_a_workload)
    assert "task/copy-platform is done" in home.do("advance --once")
    assert home.target.workloads(APP) == []


def repeat_the_copy_after_an_upgrade_on_k3s(home, platform):
    platform.deploy(home.source, "cert-manager", FIRST_SETTINGS | {"OWNER_CHANGES": "during the migration"})
    platform.wait_for_settings(home.source, "cert-manager")
    home.do("advance task copy-platform")
    platform.wait_for_settings(home.target, *COMPONENTS)
    on_k3s, on_talos = (json.loads(helm(cluster, "list", "--namespace=cert-manager", "--output=json")) for cluster in home.clusters)
    assert on_talos == on_k3s


def let_git_take_over(home, platform):
    home.migrate("git")
    platform.commit(home.target, home.folder / "git")
    home.do("advance task git-takes-over")


def finish(home):
    home.advance_until("migrate finish")
    home.do("finish")
    assert home.faults() == []
    assert all(user.saved_ids() for user in home.judge.users.values())
    home.stop_users()  # the owner's upgrades restart Traefik


def assert_that_the_owner_goes_on(home, platform):
    platform.assert_that_it_works(home.target)
    platform.assert_that_the_owner_can_upgrade(home.target)
    platform.assert_that_it_works(home.target)


def rebuild(home, platform):
    page = home.json("git")
    assert (page["needs"]["installations"], page["needs"]["unread"]) == ([], [])
    platform.commit(home.target, home.folder / "git")
    readme = platform.repository.folder / page["readme"]
    follow(readme.parent, home.environment, "Today: save what Git lacks", blanks={"its-context-in-your-kubeconfig": "loft"})
    home.lose_talos()
    for heading in re.findall(r"(?m)^### (.+)", readme.read_text()):
        if heading == "Settings":  # the page says that these need the running platform
            wait_for("the components from Git", lambda: is_ready(home.target))
        follow(readme.parent, home.environment, heading, blanks={"its-context-in-your-kubeconfig": "gable"})


def test_platform_is_copied_upgraded_and_rebuilt_in_a_rolling_migration(rolling_home, stack):
    home = rolling_home
    platform = install_the_platform(home, stack)
    home.init()
    assert_that_the_plan_copies_the_platform(home)
    assert_that_each_object_has_a_fate(home)

    kill_and_resume_the_copy(home)
    repeat_the_copy_after_an_upgrade_on_k3s(home, platform)
    assert "✖" not in home.advance_until("migrate git")
    let_git_take_over(home, platform)
    home.site.set_addresses([HOST], home.target.machine.address)
    finish(home)

    home.source.stop()
    assert_that_the_owner_goes_on(home, platform)
    rebuild(home, platform)
    platform.assert_that_it_works(home.target)


def test_platform_is_copied_to_real_talos_and_upgraded_in_an_all_at_once_migration(all_at_once_home, stack):
    home = all_at_once_home
    platform = install_the_platform(home, stack)
    home.write_plan("--strategy all-at-once")
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{REST_SERVER}/home"}})
    carry_all_components(home)
    assert_that_the_plan_copies_the_platform(home)
    assert_that_each_object_has_a_fate(home)

    home.advance_until("task/copy-platform is done")
    assert home.question_with(BEGINS_THE_CONVERSION)
    home.serve_charts_again()
    home.advance_until("migrate git")  # the task that waits for this commit is in the phase of the last app
    let_git_take_over(home, platform)
    finish(home)
    assert_that_the_owner_goes_on(home, platform)
