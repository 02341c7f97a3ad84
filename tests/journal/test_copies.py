"""The encrypted copy of a journal: its key, its content, its Secrets, and the stored format."""

import base64
import json
import random
import shutil
from contextlib import contextmanager
from dataclasses import replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pyrage
import pytest

from portkey_migrate.commands.session.recovery.journal_copies import JournalCopies
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.errors import CopyRefused, NewerSchema, NoReply, SendRefused, Usage
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import archive, encryption, restoration
from portkey_migrate.journal.archive import Archive, Manifest
from portkey_migrate.journal.encryption import CopyKey
from portkey_migrate.journal.writer import Journal
from portkey_migrate.systems.kube import journal_secrets
from portkey_migrate.systems.kube.http_client import ApiReply, RequestFailed
from portkey_migrate.systems.kube.journal_secrets import JournalSecrets, StoredCopy
from portkey_migrate.systems.local.real import RealClock, RealIds
from portkey_migrate.systems.settings import Settings
from tests.long.lost_computer import PASSPHRASE, lab_key

FIXTURE = Path(__file__).parents[1] / "releases" / "copy_format_1"
TWO_APPS = Path(__file__).parents[1] / "plans" / "two-apps"
MANIFEST = Manifest("home", "a" * 32, "real", (0, 5, 2), {"source": "uid"}, "", "2026-01-01T00:00:00+00:00", "ada")
KEY = lab_key()
WITH_WORK_FACTOR_4 = base64.b64decode(
    "YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IHNjcnlwdCBrQlNOam9lV2pqY2Q5QXVxcXZvbWNBIDQKSnZTNDdmK1l0ZWNlanVwMytBN2gweDUvWk93YVYwMnJySVpXdUNw"
    "VWhXdwotLS0gdEdXZmxUMlVBbTBITlJaVTRoTGV5THNqczBtMkRxa2pUdFd5WDk3MHEzMAq8hgZOqWE9UtJF84hnQJ34iL3EQJ+1mhrCzslskDxzYkWI/p4sWe4="
)


def opened(encrypted, passphrase=PASSPHRASE):
    return encryption.decrypt(encrypted, KEY.identity.encode(), passphrase, "on K3s")


def test_copy_opens_only_with_its_passphrase_and_only_unchanged():
    encrypted = KEY.encrypt(b"journal")
    assert opened(encrypted) == opened(KEY.encrypt(b"journal", as_text=True)) == b"journal"
    with pytest.raises(CopyRefused):
        opened(encrypted, "a different passphrase")
    changed = [encrypted[:n] + bytes([encrypted[n] ^ 1]) + encrypted[n + 1 :] for n in range(len(encrypted))]
    for content in (*changed, encrypted[:-1], encrypted + b"x", b""):
        with pytest.raises(CopyRefused):
            opened(content)


def test_copy_that_somebody_else_has_encrypted_is_refused():
    other = replace(KEY, recipient=str(pyrage.x25519.Identity.generate().to_public()))
    with pytest.raises(CopyRefused):
        opened(other.encrypt(b"journal"))
    assert KEY.recipient.encode() not in KEY.encrypt(b"journal") + KEY.identity.encode()


def test_work_factor_of_a_faster_computer_is_not_left_to_age(monkeypatch):
    """Age times scrypt, and refuses a factor that would take about 16 s. On this double of a starved processor, that is each one above 1."""
    decrypt = pyrage.passphrase.decrypt

    def starved(encrypted, passphrase):
        if not encrypted.splitlines()[1].endswith(b" 1"):
            raise pyrage.DecryptError("Excessive work parameter for passphrase")
        return decrypt(encrypted, passphrase)

    monkeypatch.setattr(pyrage.passphrase, "decrypt", starved)
    assert encryption.decrypt_file(WITH_WORK_FACTOR_4, PASSPHRASE, Path("journal.age")) == b"journal"


def test_backup_is_refused_with_any_changed_byte_or_a_work_factor_that_no_computer_chooses():
    good = WITH_WORK_FACTOR_4
    assert pyrage.passphrase.decrypt(good, PASSPHRASE) == b"journal"
    changed = [good[:n] + bytes([good[n] ^ 1]) + good[n + 1 :] for n in range(len(good))]
    for content in (*changed, good.replace(b" 4\n", b" 40\n"), good[:-1], b"", b"-----BEGIN AGE ENCRYPTED FILE-----\nY"):
        with pytest.raises(CopyRefused):
            encryption.decrypt_file(content, PASSPHRASE, Path("journal.age"))


def test_short_passphrase_is_refused():
    with pytest.raises(Usage, match="fewer than 12"):
        CopyKey.new("hunter2")


@pytest.mark.parametrize(
    ("packed", "error"),
    [
        (b"not an archive", CopyRefused),
        (Archive(MANIFEST, {"state/../../.profile": b""}).packed(), CopyRefused),
        (Archive(replace(MANIFEST, format=archive.FORMAT + 1), {}).packed(), NewerSchema),
    ],
    ids=["other content", "file outside", "newer format"],
)
def test_unusable_content_is_refused(packed, error):
    with pytest.raises(error):
        Archive.unpack(packed, "the copy")


class Secrets:
    """The Secrets of an API server, whose connection breaks before its nth request."""

    def __init__(self):
        self.objects, self.requests, self.breaks_at, self.written, self._versions = {}, 0, 0, 0, count(1)

    def call_once(self, method, path, body, _timeout):
        self.requests += 1
        if self.requests == self.breaks_at:
            raise RequestFailed("connection reset", timed_out=False)
        name = body["metadata"]["name"] if method == "POST" else path.rpartition("/")[2]
        if method != "POST" and name not in self.objects:
            return ApiReply(404, b"{}")
        if method == "DELETE":
            return ApiReply(200, json.dumps(self.objects.pop(name)).encode())
        if method == "PATCH":
            assert body["metadata"]["resourceVersion"] == self.objects[name]["metadata"]["resourceVersion"]
        if body is not None:
            assert sum(len(base64.b64decode(value)) for value in body["data"].values()) < 1024 * 1024
            annotations = self.objects.get(name, body)["metadata"]["annotations"] | body["metadata"]["annotations"]
            self.objects[name] = {**body, "metadata": {"annotations": annotations, "resourceVersion": str(next(self._versions))}}
            self.written += sum(map(len, body["data"].values()))
        return ApiReply(200, json.dumps(self.objects[name]).encode())


def stored(number, size, files=0):
    return StoredCopy("a" * 32, (0, number, 1), KEY.identity.encode(), bytes([number]) * size, bytes([number]) * files, str(number) if files else "")


def test_no_secret_reaches_one_mebibyte():
    secrets, copy = JournalSecrets(Secrets()), stored(1, 2 * 1024 * 1024)
    secrets.write(copy)
    assert secrets.read() == copy


@pytest.mark.parametrize("files", [(0, 0), (0, 25), (25, 15), (25, 0)], ids=str)
@pytest.mark.parametrize(("old_size", "new_size"), [(5, 35), (35, 5), (35, 25)])
def test_write_that_is_cut_off_at_any_request_leaves_the_earlier_copy(monkeypatch, old_size, new_size, files):
    monkeypatch.setattr(journal_secrets, "PART_SIZE", 10)
    for request in count(1):
        server = Secrets()
        secrets, old, new = JournalSecrets(server), stored(2, old_size, files[0]), stored(3, new_size, files[1])
        secrets.write(stored(1, 35))
        secrets.write(old)
        server.breaks_at = server.requests + request
        try:
            secrets.write(new)
        except NoReply:
            assert secrets.read(with_files=True) == old
        else:
            break
    server.breaks_at = 0
    assert (request > 2, secrets.read(with_files=True)) == (True, new)
    secrets.delete(new.lineage)
    assert server.objects == {}


@pytest.mark.parametrize(
    "other", [stored(1, 5), replace(stored(3, 5), lineage="b" * 32), stored(3, 9 * 1024 * 1024)], ids=["older", "other", "too large"]
)
def test_stored_copy_is_not_replaced_by_an_unfit_one(other):
    secrets = JournalSecrets(Secrets())
    secrets.write(stored(2, 5))
    with pytest.raises(SendRefused):
        secrets.write(other)
    secrets.delete("b" * 32)
    assert secrets.read() == stored(2, 5)


class Forbidden:
    def call_once(self, *_):
        return ApiReply(403, b"{}")


@contextmanager
def copies_in(server, settings, events, home=TWO_APPS, key=KEY):
    plan = load_plan(home)
    if key is not None:
        key.save(settings.credentials(plan.name))
    connections = SimpleNamespace(plan=plan, settings=settings, ports=SimpleNamespace(clock=RealClock(), run=None, ids=RealIds()))
    with Journal.open(Path(settings.path).with_name("state"), world="real", clock=RealClock(), ids=RealIds()) as journal:
        copies = JournalCopies(journal, connections, events.append, lambda _: None)
        copies.use(({"source": server}, {"source": ()}))
        yield copies


def test_command_whose_role_may_store_no_copy_goes_on_with_one_warning(tmp_path):
    events = []
    with copies_in(Forbidden(), Settings(str(tmp_path / "settings.yaml")), events) as copies:
        assert [copies.store() for _ in range(3)] == [False] * 3
    assert [(event["text"].startswith("Warning"), "migrate roles" in event["text"]) for event in events] == [(True, True)]


def test_generated_passphrase_is_private_ignored_by_git_and_opens_the_copy(tmp_path):
    server, events, settings = Secrets(), [], Settings(str(tmp_path / "settings.yaml"))
    with copies_in(server, settings, events, key=None) as copies:
        assert copies.store()
    file, stored_copy = settings.credentials("two-apps") / encryption.PASSPHRASE_FILE, JournalSecrets(server).read()
    passphrase = file.read_text().strip()
    assert Archive.unpack(encryption.decrypt(stored_copy.content, stored_copy.identity, passphrase, "on K3s"), "it").manifest.plan == "two-apps"
    assert (len(passphrase.replace("-", "")), file.stat().st_mode & 0o777, file.with_name(".gitignore").read_text()) == (32, 0o600, "*\n")
    assert [(str(file) in event["text"], passphrase in event["text"]) for event in events] == [(True, False)]


@pytest.mark.parametrize(("typed", "error"), [([PASSPHRASE, "another passphrase"], "differ"), (["short", "short"], "fewer than 12")])
def test_mistyped_passphrase_creates_no_key(tmp_path, typed, error):
    settings = Settings(str(tmp_path / "settings.yaml"))
    with copies_in(Secrets(), settings, [], key=None) as copies, pytest.raises(Usage, match=error):
        copies.require_key(lambda _: typed.pop(0))
    assert not settings.credentials("two-apps").exists()


def plan_that_names(folder, words, files):
    home = shutil.copytree(TWO_APPS, folder / "home")
    task = {"task": "mine", "run": ["true", *words], "done": ["true"]}
    (home / "phases" / "9-own.yaml").write_text(json.dumps({"goal": "It has run", "do": [task]}))
    for name, content in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_bytes(content)
    return home


def content_of(server):
    found = JournalSecrets(server).read(with_files=True)
    copy = Archive.unpack(opened(found.content), "the copy")
    return copy.joined(opened(found.files), "the copy") if found.files else copy


def test_copy_has_each_file_that_the_plan_names_and_writes_large_ones_once(tmp_path):
    large = random.Random(1).randbytes(1_500_000)  # noqa: S311 (it only has to be incompressible)
    named = {"crds.yaml": large, ".values/a.yaml": b"a", "b.prod.yaml": b"b", "my values.yaml": b"c", "chart/templates/d.yaml": b"d"}
    words = ["{plan}/crds.yaml", "--values={plan}/.values/a.yaml", "cat b.prod.yaml | wc", "{plan}/my values.yaml", "{plan}/chart", "downloads"]
    home, server = plan_that_names(tmp_path, words, {**named, "downloads/talos.iso": b"not named"}), Secrets()
    with copies_in(server, Settings(str(tmp_path / "settings.yaml")), [], home) as copies:
        assert [copies.store() for _ in range(5)] == [True] * 5
    files = content_of(server).below(archive.PLAN)
    assert {path: content for path, content in files.items() if not path.startswith("phases/")} == named
    assert server.written < 2 * len(large)


def test_large_files_of_another_copy_are_refused():
    rest, _ = Archive(MANIFEST, {"plan/a": bytes(300_000)}).split()
    with pytest.raises(CopyRefused, match="was changed"):
        rest.joined(archive.pack({"plan/a": bytes(300_001)}), "the copy")


def test_copy_that_is_too_large_names_its_largest_file(tmp_path, monkeypatch):
    monkeypatch.setattr(journal_secrets, "PART_SIZE", 10_000)
    home, events = plan_that_names(tmp_path, ["{plan}/tool"], {"tool": random.Random(1).randbytes(900_000)}), []  # noqa: S311 (as above)
    with copies_in(Secrets(), Settings(str(tmp_path / "settings.yaml")), events, home) as copies:
        assert not copies.store()
    assert "the limit is 32; the largest file is plan/tool" in events[0]["text"]


@pytest.mark.parametrize(("passphrase", "warnings"), [(PASSPHRASE, 0), ("a different passphrase", 1)])
def test_command_that_has_stored_a_copy_warns_of_a_changed_passphrase(tmp_path, passphrase, warnings):
    replace_file(tmp_path / "passphrase", passphrase.encode())
    settings, events = Settings(str(tmp_path / "settings.yaml"), values={"passphrase": f"file:{tmp_path / 'passphrase'}"}), []
    with copies_in(Secrets(), settings, events) as copies:
        assert (copies.store(), events) == (True, [])
        copies.close(lambda: None)
    assert ["--new-passphrase" in event["text"] for event in events] == [True] * warnings


@pytest.mark.parametrize(("attempts", "kept"), [(0, 0), (7, 1)], ids=["known", "newer"])
def test_newer_copy_in_a_cluster_that_was_silent_at_the_takeover_is_kept_and_named_once(tmp_path, attempts, kept):
    server, events = Secrets(), []
    with copies_in(server, Settings(str(tmp_path / "settings.yaml")), events) as copies:
        JournalSecrets(server).write(StoredCopy(copies.journal.lineage, (0, attempts, 1), KEY.identity.encode(), KEY.encrypt(b"journal")))
        copies.journal.record_takeover(1)
        copies.journal.record_takeover(2)
        assert (copies.store(), copies.store()) == (True, True)
    folders = [*tmp_path.glob("state/*.missed-*")]
    assert (len(folders), JournalSecrets(server).read().position[0]) == (kept, 2)
    for folder, event in zip(folders, events, strict=True):
        assert str(folder) in event["text"]
        assert encryption.decrypt((folder / "copy.age").read_bytes(), (folder / "key.age").read_bytes(), PASSPHRASE, "here") == b"journal"


def test_copy_of_format_1_opens_with_the_original_values_of_its_downtime(tmp_path):
    """The fixture is the Secret that a move of vaultwarden has stored when the operator confirmed the downtime."""
    content = encryption.decrypt((FIXTURE / "part").read_bytes(), (FIXTURE / "key.age").read_bytes(), PASSPHRASE, "on K3s")
    copy = Archive.unpack(content, "the fixture")
    assert {"phases/apps.yaml", "talos/all.yaml"} <= copy.below(archive.PLAN).keys()
    (tmp_path / "key").mkdir()
    (tmp_path / "key" / encryption.KEY_FILE).write_bytes(copy.below(archive.CREDENTIALS)[encryption.KEY_FILE])
    assert CopyKey.load(tmp_path / "key") == KEY
    restoration.install(tmp_path / "state", copy.below(archive.STATE), 7, RealClock(), RealIds())
    with Journal.open(tmp_path / "state", world=copy.manifest.world, clock=RealClock(), ids=RealIds()) as journal:
        stop = journal.forecast("app/vaultwarden").steps["quiesced"]["scale-to-0:source/vaultwarden"]
        assert (stop.change.before, stop.undo[0].after) == ({"spec.replicas": 1},) * 2
        assert (journal.position(), journal.next_transition_id()) == (copy.manifest.position, 1008)
        assert "app/vaultwarden" in journal.unrestored()
        assert journal.secret_key()
