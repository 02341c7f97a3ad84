"""`migrate init --replan` loses nothing that the owner has written, and nothing that `init` has read from a node."""

import json
import random
import re

import pytest

from portkey_migrate.core.ports import CommandResult
from tests.support.longhorn_homes import MACHINES, SSD, apps, longhorn, longhorn_node, with_disks
from tests.support.manifests import manifest, website

UNREACHABLE = 10
ROW = re.compile(r"(?m)^  - .*\n(?:    .*\n)*")
COMMENT = "  # Unplug the disk with the photos first.\n"


def files_of(home):
    return {str(file.relative_to(home.folder)): file.read_text() for folder in ("phases", "talos") for file in (home.folder / folder).iterdir()}


def phases_of(home):
    return sorted(home.folder.glob("phases/[0-9]*.yaml"))


def site(name):
    return [manifest(f"Namespace//{name}"), *website(name, name)]


@pytest.fixture
def home(load):
    home = load("three-machines", "init-containers", *site("blog"), *site("shop"))
    home.init()
    return home


def move_task(home, name, to):
    [source] = (file for file in phases_of(home) if f"  - task: {name}" in file.read_text())
    [task] = (row for row in ROW.findall(source.read_text()) if re.match(rf"  - task: {name}\s", row))
    source.write_text(source.read_text().replace(task, ""))
    last_row = [*ROW.finditer(to.read_text())][-1]
    to.write_text(to.read_text()[: last_row.end()] + task + to.read_text()[last_row.end() :])


def rename_phase(home, file, stem):
    name = f"{file.stem.partition('-')[0]}-{stem}"
    for other in (home.folder / "phases").iterdir():
        other.write_text(re.sub(rf"phase/{file.stem}\b(?!-)", f"phase/{name}", other.read_text()))
    file.rename(file.with_stem(name))


class RandomOwner:
    """Each method is one edit that leaves a plan which loads."""

    def __init__(self, home, seed):
        self.home = home
        self.random = random.Random(seed)  # noqa: S311 (a seed makes a failure repeatable)

    def _change_a_line(self, pattern, change, files=None):
        places = [(file, found) for file in files or phases_of(self.home) for found in re.finditer(pattern, file.read_text())]
        if places:
            file, found = self.random.choice(places)
            file.write_text(found.string[: found.start()] + change(found[0]) + found.string[found.end() :])

    def _word(self):
        return f"own{self.random.randrange(10**6)}"

    def comment_above_a_line(self):
        files = sorted((self.home.folder / "phases").iterdir())
        self._change_a_line(r"(?m)^ {0,2}[a-z-].*\n", lambda line: f"{line[: len(line) - len(line.lstrip())]}# {self._word()}\n{line}", files)

    def comment_after_a_row(self):
        self._change_a_line(r"(?m)^  - [^#\n]*[\w}\]]$", lambda row: f"{row} # {self._word()}")

    def add_a_task(self):
        self._change_a_line(ROW, lambda row: f'{row}  - task: {self._word()}\n    ask: "Has everybody been told?"\n')

    def move_a_task(self):
        move_task(self.home, self.random.choice(["install-metrics-server", "talos-etcd-snapshot"]), self.random.choice(phases_of(self.home)[2:]))

    def rename_a_phase(self):
        rename_phase(self.home, self.random.choice(phases_of(self.home)), self._word())

    def change_a_goal(self):
        self._change_a_line(r"(?m)^goal: .*", lambda _: f"goal: The step {self._word()} is done")

    def let_a_phase_soak(self):
        self._change_a_line(r"(?m)^do:", lambda line: f"soak: 3d\n{line}", [file for file in phases_of(self.home) if "soak" not in file.read_text()])

    def exchange_two_apps(self):
        other = {"blog": "shop", "shop": "blog"}
        for file in phases_of(self.home):
            file.write_text(re.sub(r"(?<=app: )(blog|shop)\b", lambda name: other[name[0]], file.read_text()))

    def change_a_setting(self):
        self._change_a_line(r"soak: \w+", lambda _: f"soak: {self.random.randrange(1, 9)}d", [self.home.folder / "phases/apps.yaml"])

    def change_a_file_for_talos(self):
        self._change_a_line(r"\Z", lambda _: f"# {self._word()}\n", sorted((self.home.folder / "talos").iterdir()))

    def edit(self):
        name = self.random.choice([name for name in vars(RandomOwner) if not name.startswith("_") and name != "edit"])
        getattr(self, name)()
        return name


@pytest.mark.parametrize("seed", range(8))
def test_plan_with_random_edits_stays_as_it_is_if_the_cluster_does(home, seed):
    owner = RandomOwner(home, seed)
    for _ in range(2):
        edits = [owner.edit() for _ in range(6)]
        before = files_of(home)
        assert "the plan needs no change" in home.migrate("init", "--replan").text, edits
        assert files_of(home) == before, edits


def test_comment_above_a_node_stays_if_the_cluster_gets_an_app(home):
    row = "  - { node: attic, to: joined }"
    home.edit("phases/5-end-of-k3s.yaml", row, COMMENT + row)
    home.k3s.put(*site("wiki"))
    assert "wiki" in home.migrate("init", "--replan").text
    assert COMMENT + row in home.read("phases/5-end-of-k3s.yaml")


def test_comment_stays_at_an_app_that_gets_another_row(home):
    [file] = (file for file in phases_of(home) if "app: shop" in file.read_text())
    row = next(row for row in ROW.findall(file.read_text()) if "app: shop" in row)
    home.edit(file, row, COMMENT + row)
    home.k3s.put(*site("wiki"))
    home.migrate("init", "--replan")
    assert row not in file.read_text()
    assert any(COMMENT + new in file.read_text() for new in ROW.findall(file.read_text()) if "app: shop" in new)


def test_moved_task_and_renamed_phase_stay_if_the_cluster_gets_an_app(home):
    home.edit("phases/4-apps.yaml", "\ndo:", "soak: 7d\n\ndo:")
    rename_phase(home, home.folder / "phases/4-apps.yaml", "weekend")
    move_task(home, "install-metrics-server", phases_of(home)[-1])
    names = [file.name for file in phases_of(home)]
    for app in ("wiki", "zoo"):
        home.k3s.put(*site(app))
        home.migrate("init", "--replan")
        assert [file.name for file in phases_of(home)] == names
        assert f"app: {app}" in home.read("phases/4-weekend.yaml")
        assert "soak: 7d" in home.read("phases/4-weekend.yaml")
        assert home.order[-1] == "task/install-metrics-server"


@pytest.mark.parametrize("by_release", [False, True], ids=["recorded", "plan-of-0.4.0"])
def test_node_that_can_no_longer_be_read_is_refused_and_keeps_its_values(load, by_release):
    home = with_disks(load(*longhorn(), *apps(), *(longhorn_node(name, SSD) for name in MACHINES)), mount="/mnt/ssd")
    home.init()
    if by_release:
        seen = json.loads(home.read("state/seen.json"))
        del seen["summary"]["read"]
        (home.folder / "state/seen.json").write_text(json.dumps(seen))
    before = files_of(home)
    home.ssh = lambda _machine, _line: CommandResult(255, "", "Permission denied (publickey).")
    refusal = home.migrate("init", "--replan")
    assert refusal.code == UNREACHABLE
    assert "Permission denied (publickey)" in refusal.text
    assert files_of(home) == before


def test_node_that_was_never_read_does_not_stop_a_new_plan(load):
    home = load("three-machines", *site("blog"))
    home.ssh = lambda _machine, _line: CommandResult(255, "", "Permission denied (publickey).")
    home.init()
    assert home.migrate("init", "--replan").code == 0
