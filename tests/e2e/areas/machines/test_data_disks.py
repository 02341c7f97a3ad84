"""A disk with data is carried to Talos and back, or stays in its machine. `test_talos_vm.py` shows the mount by real Talos."""

import json
import re
import shutil
import signal
from contextlib import ExitStack, closing

import pytest

from tests.e2e.home import Home
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site import hardware
from tests.e2e.site.data_disks import LoopDisk, TalosWithDisks, mount_if_configured, use_real_disks
from tests.e2e.site.k3s_host import K3sHost
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import Repeated, wait_for

MOUNT, URL = "/var/mnt/disk", "http://player.home.arpa/"
FILES = {"films/first.mkv": "a film", "music/first.ogg": "a song"}


class Player:
    """The app, its disk, another disk with the same folders, and the person who carries them."""

    def __init__(self, case, host, folder, stack):
        self.case, self.attic, self.cellar = case, host, None
        self.disk, self.other = (stack.enter_context(closing(LoopDisk(folder / name, FILES))) for name in ("disk", "other"))
        use_real_disks(host)
        self.disk.connect(self.attic)
        self.attic.run(f"mkdir -p {MOUNT} && mount {self.disk.device} {MOUNT} && chown 1000:1000 {MOUNT} && chmod 775 {MOUNT}")
        case.deploy("player.yaml")
        self.files = self.files_on(case.source)

    def plan(self):
        case = self.case
        output = case.migrate("init --source-context attic --target-context cellar")
        apps = case.folder / "phases" / "apps.yaml"
        apps.write_text(apps.read_text().replace("{ decide: [copy, disk] }", "disk"))
        case.edit("apps.yaml", {"apps": {"player": {"soak": "1s"}}})
        self.give_access()
        case.migrate(f"pin --replace --confirm {PLAN_NAME}")
        return output

    def give_access(self):
        self.case.edit(self.case.settings, {"hosts": {"ssh": self.attic.ssh("admin"), "sudo": True}, "talos": {"talosctl": self.cellar.talosctl}})

    def set_fstab(self, options):
        self.attic.path("/etc/fstab").write_text(f"UUID={self.disk.uuid} {MOUNT} ext4 {options} 0 2\n")

    def files_on(self, cluster):
        """The device and the inode of files, as the app sees them. A copy has others."""
        files = ("/films/first.mkv", "/music/first.ogg", "/disk/films/first.mkv")
        (pod,) = self.pods(cluster)
        program = f"import os; print([(os.stat(file)[1:3], open(file).read()) for file in {files}])"
        return cluster.kubectl("exec", "--namespace=player", pod, "--", "python3", "-c", program)

    def pods(self, cluster):
        names = (pod["metadata"]["name"] for pod in cluster.get("/api/v1/namespaces/player/pods")["items"])
        return [name for name in names if name.startswith("player-")]

    def do(self, command, status=0, **brings):
        """`brings`: the disk that the person connects to each machine."""

        def answer(question):
            for name, disk in brings.items():
                if f"does {name} run?" in " ".join(question.split())[-60:]:
                    assert self.pods(self.case.source) + self.pods(self.case.target) == []
                    assert all(f"{self.disk.device} " not in machine.run("cat /proc/mounts") for machine in (self.attic, self.cellar))
                    self.disk.connect(None)
                    self.other.connect(None)
                    disk.connect(getattr(self, name))
            return PLAN_NAME if question.rstrip().endswith("confirm:") else "y"

        return self.case.migrate(command, status=status, answer=answer)

    def kill_at_the_question(self, command):
        """Kills `migrate` while it waits for the person who carries the disk."""
        asked = []

        def answer(question):
            if "Is it connected only there" in question:
                asked.append(question)
                return None
            return PLAN_NAME if question.endswith("confirm:") else "y"

        output = self.case.migrate(command, status=-signal.SIGKILL, answer=answer, kill_when=lambda: asked)
        assert self.pods(self.case.source) + self.pods(self.case.target) == []
        return output


@pytest.fixture
def player(case, tmp_path):
    with ExitStack() as stack:
        host = K3sHost(case.source.machine, [])
        host.start()
        stack.callback(shutil.rmtree, host.root)
        stack.callback(host.stop_logins)
        player = Player(case, host, tmp_path, stack)
        player.cellar = TalosWithDisks(case.target.machine, tmp_path / "cellar")
        yield player


def test_app_moves_with_its_disk_and_starts_with_no_other(case, player):
    assert "is refused with the way `copy`: the directory /var/mnt/disk of its K3s node has the same files as PVC player/music," in player.plan()
    assert "root on 192.168.1.10 through ssh" in case.migrate("doctor")
    there = (needs_nofail, still_in_use, other_disk_on_talos, move_is_killed, moves)
    back = (rollback_lacks_access, rollback_is_killed, other_disk_on_k3s, returns)
    for stage in (*there, *back, moves, finishes, restart_without_the_disk):
        stage(case, player)


def needs_nofail(case, player):
    player.set_fstab("defaults")
    assert "the option nofail" in case.migrate("advance app player -y", status=3)
    player.set_fstab("noatime,nofail")
    assert case.accept_losses(case.migrate("advance app player -y", status=3)) == ["app/player:disk-owner"]
    case.migrate("advance app player --to prepared -y")
    player.attic.run(f"chmod 770 {MOUNT}")
    output = player.do("advance app player --to protected", None)
    assert "data-disks-can-move: the disk /var/mnt/disk of attic has changed its UUID, owner or mode" in output
    player.attic.run(f"chmod 775 {MOUNT}")


def still_in_use(case, player):
    """A process with mounts of its own keeps the disk, as a container does. Until it has ended, nobody is asked to carry the disk away."""
    holder = player.attic.run("unshare --mount sleep 900 </dev/null >/dev/null 2>&1 & echo $!").strip()
    output = player.do("advance app player --to protected", None)
    player.attic.run(f"kill {holder}")
    assert re.search(rf"data-disks-have-left-k3s: .*{MOUNT} .*attic .*{holder} \(sleep\)", output)
    assert ("does cellar run?" in output, case.served_by(URL)) == (False, "attic")


def other_disk_on_talos(case, player):
    output = player.do("advance app player --to protected", None, cellar=player.other, attic=player.disk)
    assert re.search(rf"data-disks-are-mounted: .*cellar .*{player.disk.uuid}", output)
    assert (case.served_by(URL), player.files_on(case.source), [*player.cellar.documents.iterdir()]) == ("attic", player.files, [])


def move_is_killed(case, player):
    player.kill_at_the_question("advance app player --to protected")
    assert "Next: migrate advance app player" in case.migrate("status", status=None)


def moves(case, player):
    player.do("advance app player --to protected", cellar=player.disk)
    assert (case.served_by(URL), player.files_on(case.target)) == ("cellar", player.files)


def rollback_lacks_access(case, player):
    for settings in ({"hosts": {"ssh": player.attic.ssh("guest")}}, {"talos": {"talosctl": ["false"]}}):
        case.edit(case.settings, settings)
        assert "Roll back to K3s?" not in player.do("rollback app player", None)
        player.give_access()
        assert case.served_by(URL) == "cellar"


def rollback_is_killed(_case, player):
    question, _, _ = player.kill_at_the_question("rollback app player").partition("Roll back to K3s?")
    assert f"carry the disk {MOUNT} of attic back from cellar" in question


def other_disk_on_k3s(case, player):
    assert f"unable to resolve 'UUID={player.disk.uuid}'" in player.do("rollback app player", 7, attic=player.other)
    player.attic.run(f"mount {player.other.device} {MOUNT}")
    player.disk.connect(player.attic)
    assert f"another disk is mounted at {MOUNT}" in player.do("rollback app player", 7)
    assert player.pods(case.source) == []
    player.attic.run(f"umount {MOUNT}")


def returns(case, player):
    player.do("rollback app player --to planned")
    assert (case.served_by(URL), player.files_on(case.source)) == ("attic", player.files)
    assert player.attic.run(f"stat -c %u:%g:%a {MOUNT}; ls -A {MOUNT}").split() == ["1000:1000:775", "films", "ids", "lost+found", "music"]
    assert "noatime" in player.attic.run(f"findmnt {MOUNT}")


def finishes(case, player):
    player.do("advance app player --to committed")
    assert case.faults() == []
    case.stop_users()
    case.site.set_addresses({"player.home.arpa"}, case.target.machine.address)
    assert "ExistingVolumeConfig" in player.do("finish -o wide")
    assert player.files_on(case.target) == player.files


def restart_without_the_disk(case, player):
    """Talos keeps the empty mount point. Not even the claim for the top folder leads there."""
    at = f"/var/mnt/{player.disk.uuid}"
    case.target.kubectl("scale", "--namespace=player", "deployment/player", "--replicas=0")
    wait_for("the end of the app", lambda: not player.pods(case.target))
    player.cellar.run(f"umount {at}")
    case.target.kubectl("scale", "--namespace=player", "deployment/player", "--replicas=1")
    wait_for("the kubelet's refusal", lambda: "/top is not a directory" in json.dumps(case.target.get("/api/v1/namespaces/player/events")))
    assert player.cellar.run(f"ls -A {at}") == ""


# ---- everything moves at once ----


@pytest.fixture
def player_at_home(tmp_path, installed, site, machine):
    """One machine with a disk for K3s, an empty one, and the disk of the app."""
    with ExitStack() as stack:
        disks = [hardware.k3s_disk(), hardware.empty_disk(), hardware.Disk("sdc", "D300", format="gpt")]
        home = stack.enter_context(closing(Home(tmp_path, installed, site, machine, disks)))
        site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", f"{COMPUTER}:8000", tmp_path / "exports"])
        stack.callback(site.computer.stop, "rest-server")
        player = Player(home, home.hosts[machine.name], tmp_path, stack)
        disks[-1].partitions = [hardware.Partition(player.disk.device.name, hardware.GIB, "ext4", player.disk.uuid, mount=MOUNT)]
        home.hosts[machine.name].find_disks()
        stack.callback(Repeated(lambda: mount_if_configured(home.talos[machine.name], player.disk), 1).stop)
        yield player


def test_disk_stays_in_its_machine_and_is_not_exported(player_at_home):
    for stage in (is_not_erased, moves_at_once, returns_with_its_machine):
        stage(player_at_home.case, player_at_home)


def is_not_erased(home, player):
    player.set_fstab("defaults")
    home.write_plan("--strategy all-at-once")
    home.edit("apps.yaml", {"apps": {"player": {"volumes": {MOUNT: "disk", "player/music": "disk"}}}})
    home.edit("migration.yaml", {"accept-losses": [f"app/player:disk-owner:{MOUNT}"]})
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{COMPUTER}:8000/home"}, "nodes": {"shed": {"install-disk": "/dev/sdc"}}})
    assert "which an app keeps as its data disk" in home.migrate("preflight node shed", status=3)
    home.edit("migration.yaml", {"nodes": {"shed": {"install-disk": "/dev/sdb"}}})


def moves_at_once(home, player):
    home.do("advance --once")
    home.do("advance --once")
    assert "/metal-amd64.iso" in home.question_with("All apps stop now")
    assert player.files_on(home.target) == player.files
    assert home.faults() == []


def returns_with_its_machine(home, player):
    """This host does not read /etc/fstab when it starts, so the app would find an empty mount point."""
    home.stop_users()
    written = {id_ for user in home.judge.users.values() for id_ in user.saved_ids()}
    home.do("rollback all")
    assert player.files_on(home.source) == player.files
    assert written <= set(player.attic.run(f"cat {MOUNT}/ids").split())
    assert player.attic.run(f"stat -c %u:%g:%a {MOUNT}").strip() == "1000:1000:775"
