"""The exports of a home in which everything moves at once, with the real restic."""

import json
import mmap
import os
import shlex
import shutil
import stat
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import SendRefused, Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.data.exports.repository import PASSWORD, TRIAL, Exports, Job
from portkey_migrate.data.exports.steps import BackUpVolume, EndExport, Export, ExportObjects, TryRestore
from portkey_migrate.systems.local.real import RealRun
from portkey_migrate.systems.talos.private_folder import PrivateFolder
from tests.support.cluster_with_pods import Cluster
from tests.support.fake_clock import FakeClock
from tests.support.journals import EMPTY_PLAN

pytestmark = pytest.mark.world("subprocess", "sleep")
APP, CLAIM = "notes", "data"


@dataclass
class Node(Cluster):
    """K3s with one node, which runs the commands of Pods. Each claim is a folder."""

    folder: Path = Path()
    cache: Path = Path()
    size: str = ""  # of each volume that is restored to; "": no limit

    def log_of(self, pod):
        return (self.folder / f"{pod}.log").read_text().splitlines()

    def send(self, change, seen, token):
        if change.ref.kind == "PersistentVolumeClaim" and change.after is None:
            shutil.rmtree(self.folder / change.ref.name)
        return super().send(change, seen, token)

    def run(self) -> None:
        for ref in [one for one in self.objects if one.kind == "Pod"]:
            pod = self.objects[ref][0]
            if "status" not in pod:
                pod["status"] = {"phase": "Succeeded" if self._run(ref.name, pod["spec"]) == 0 else "Failed"}

    def _run(self, name: str, spec: Any) -> int:
        (container,), (volume,) = spec["containers"], spec["volumes"]
        claim = self.folder / volume["persistentVolumeClaim"]["claimName"]
        claim.mkdir(exist_ok=True)
        secret = container["envFrom"][0]["secretRef"]["name"]
        variables = next(one["stringData"] for ref, (one, _, _) in self.objects.items() if (ref.kind, ref.name) == ("Secret", secret))
        variables = variables | {variable["name"]: variable["value"] for variable in container["env"]}
        # The paths of the container are made relative to a folder, in which the claim is mounted in a mount namespace of its own.
        root, (mount,) = self.folder.parent / "root", container["volumeMounts"]
        place = root / mount["mountPath"].lstrip("/")
        place.mkdir(parents=True, exist_ok=True)
        source = ["-t", "tmpfs", "-o", f"size={self.size}", "tmpfs"] if self.size and not mount["readOnly"] else ["--bind", str(claim)]
        script = f"{shlex.join(['mount', *source, str(place)])} && exec {shlex.join(word.lstrip('/') for word in container['command'])}"
        ran = subprocess.run(
            ["unshare", "--mount", *(["--map-root-user"] if os.getuid() else []), "sh", "-c", script],
            cwd=root,
            env={"PATH": os.environ["PATH"], "RESTIC_CACHE_DIR": str(self.cache), **variables},
            capture_output=True,
            text=True,
            check=False,
            timeout=600,
        )
        (self.folder / f"{name}.log").write_text(ran.stdout + ran.stderr)
        return ran.returncode


@dataclass
class Home:
    folder: Path
    objects: str = '{"Secret": []}'
    place: str = ""
    clock: FakeClock = field(default_factory=FakeClock)
    results: dict[str, CheckResult] = field(default_factory=dict)

    def __post_init__(self) -> None:
        (self.folder / "node" / CLAIM).mkdir(parents=True)
        self.place = self.place or f"local:{self.folder}/exports"
        self.k3s = Node(self.clock, side="source", folder=self.folder / "node", cache=self.folder / "cache")
        self.k3s.put("PersistentVolumeClaim", CLAIM, spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
        self.clock.after_sleep = self.k3s.run
        self.exports = self.connect("first password")
        self.files, self.trial = (self.folder / "node" / name for name in (CLAIM, Job(APP, CLAIM, TRIAL, "first").helper))

    def export(self, copy):
        """Saves the volume, and returns the result of its trial restore."""
        saved = self.run(BackUpVolume(APP, CLAIM, copy))
        assert saved.verdict == "ok", saved.message
        result = self.run(TryRestore(APP, CLAIM, copy))
        self.exports.send(Change(EndExport(APP, CLAIM, copy).ref(None), {}, None), Observation(None), "3.2#1")
        return result

    def connect(self, password: str, key: str = "key") -> Exports:
        files = PrivateFolder(self.folder / key)
        return Exports(
            {"source": self.k3s},
            self.clock,
            RealRun(),
            ["restic", "--cache-dir", str(self.folder / "cache")],
            self.place,
            files,
            lambda: password,
            lambda: self.objects,
        )

    def run(self, step: Any) -> CheckResult:
        unused: Any = None
        systems: Any = {"source": self.k3s, "exports": self.exports}
        context = Context(
            f"app/{APP}", "pm-1a2b-3", self.clock, systems, unused, unused, plan=EMPTY_PLAN, migration=NothingBegun(), results=self.results
        )
        change = Change(step.ref(context), None, step.desired(Observation(None), context), step.sent_only(context))
        self.exports.send(change, Observation(None), "3.1#1")
        self.clock.sleep(1)
        self.results[step.name] = step.verify(change, context)
        return self.results[step.name]


@pytest.fixture
def home(tmp_path: Path) -> Home:
    if shutil.which("restic") is None:
        pytest.fail("restic is not on the PATH. Debian and conda-forge have it", pytrace=False)
    return Home(tmp_path)


def test_objects_of_k3s_are_read_again(home: Home) -> None:
    home.objects = json.dumps({"Secret": [{"data": {"password": "geheim ☂"}}]})
    assert home.exports.read(ExportObjects().ref(Any)).object is None  # type: ignore[arg-type] # the step ignores it
    home.run(ExportObjects())
    assert home.exports.objects() == home.objects
    assert not [file for file in (home.folder / "exports").rglob("*") if file.is_file() and b"geheim" in file.read_bytes()]


def test_volume_is_saved_and_its_restore_compared(home: Home) -> None:
    files = home.folder / "node" / CLAIM
    (files / "notes.db").write_bytes(os.urandom(100_000))
    (files / "link").symlink_to("notes.db")
    assert home.run(BackUpVolume(APP, CLAIM, "first")).verdict == "ok"
    result = home.run(TryRestore(APP, CLAIM, "first"))
    assert result.verdict == "ok"
    (restored,) = [one for one in (home.folder / "node").iterdir() if one.is_dir() and one != files]
    assert (restored / "notes.db").read_bytes() == (files / "notes.db").read_bytes()
    assert (restored / "link").is_symlink()
    (size,) = home.exports.sizes()
    assert (size["of"], size["bytes"]) == (f"{APP}.{CLAIM}", 100_000)


def test_other_password_does_not_open_the_repository(home: Home) -> None:
    home.run(ExportObjects())
    stranger = home.connect("another password", key="other key")
    with pytest.raises(SendRefused, match="wrong password"):
        stranger.send(Change(ExportObjects().ref(Any), None, {"saved": "x"}), Observation(None), "3.1#1")  # type: ignore[arg-type] # the step ignores it
    (home.folder / "key" / PASSWORD).write_text("another password")
    with pytest.raises(Unreachable) as raised:
        home.exports.objects()
    assert raised.value.why == "wrong password or no key found"


def test_folder_of_the_operator_is_no_place_for_volumes(tmp_path: Path) -> None:
    home = Home(tmp_path, place=f"{tmp_path}/exports")
    with pytest.raises(SendRefused, match="Pods cannot reach"):
        home.run(BackUpVolume(APP, CLAIM, "first"))
    assert not any(one.kind == "Pod" for one in home.k3s.objects)


def test_empty_and_unchanged_volumes_are_exported(home):
    assert home.export("first").message == "0 files and directories are equal"
    assert home.exports.sizes()[0]["bytes"] == 0
    (home.files / "notes.db").write_bytes(b"x" * 33)
    home.export("first")
    result = home.export("last")
    assert result.message == "1 files and directories are equal"
    assert Export.required(home.results[BackUpVolume(APP, CLAIM, "last").name]).bytes == 33


def test_owner_and_mode_of_the_volume_itself_are_restored(home):
    (home.files / "PG_VERSION").write_text("15")
    owner = os.getuid() or 999  # only root can give a folder away
    os.chown(home.files, owner, -1)
    home.files.chmod(0o2750)
    assert home.export("first").verdict == "ok"
    assert (home.trial.stat().st_uid, stat.S_IMODE(home.trial.stat().st_mode)) == (owner, 0o2750)


def test_last_export_has_a_write_through_mmap_that_changed_no_time(home):
    (home.files / "notes.db").write_bytes(bytes(4096))
    with (home.files / "notes.db").open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[0] = 1
        home.export("first")
        memory[1] = 2
    assert home.export("last").verdict == "ok"
    assert (home.trial / "notes.db").read_bytes()[:2] == b"\x01\x02"


def test_sparse_file_fits_into_a_volume_smaller_than_its_size(home):
    home.k3s.size = "8m"
    with (home.files / "disk.img").open("wb") as file:
        file.seek(40_000_000)
        file.write(b"x")
    assert home.export("first").verdict == "ok"


def test_full_trial_volume_is_named_as_the_reason_and_not_used_again(home):
    home.k3s.size = "1m"
    (home.files / "photo").write_bytes(os.urandom(3_000_000))
    result = home.export("first")
    assert result.verdict == "block"
    assert result.message.endswith("volume/photo: no space left on device")
    assert [ref.name for ref in home.k3s.objects if ref.kind == "PersistentVolumeClaim"] == [CLAIM]


@pytest.mark.parametrize(("status", "verdict"), [(0, "not-yet"), (403, "block")])
def test_log_that_cannot_be_read_is_not_taken_for_a_missing_snapshot(home, status, verdict):
    home.k3s.log_status = status
    result = home.run(BackUpVolume(APP, CLAIM, "first"))
    assert (result.verdict, result.message.partition(":")[0]) == (verdict, "restic has ended, and its result cannot be read")


@pytest.mark.parametrize("has_password", [False, True])
def test_apps_that_begin_together_create_one_repository(home, has_password):
    if has_password:
        PrivateFolder(home.folder / "key").create(PASSWORD, "of an earlier repository")
    home.clock.after_sleep = lambda: time.sleep(0.05)
    together = threading.Barrier(4)

    def begin(tag):
        together.wait()
        home.connect(f"password {tag}").send(Change(ExportObjects().ref(None), None, {"saved": tag}), Observation(None), "3.1#1")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(begin, "abcd"))
    assert len(list((home.folder / "exports" / "keys").iterdir())) == 1
    assert home.exports.objects() == home.objects
