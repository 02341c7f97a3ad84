"""The scripts that run beside a database, with real shells, and dumps that are written to a file while they arrive."""

import os
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.data.databases.database_scripts import command
from portkey_migrate.data.databases.servers import DUMP, SYSTEM, TRIAL, Databases
from portkey_migrate.systems.local.real import RealRun

pytestmark = pytest.mark.world("subprocess")
PLACE = {"side": "source", "namespace": "photos", "pod": "photos-1", "container": "db", "engine": "postgres"}
END = b"--\n-- PostgreSQL database cluster dump complete\n--\n\n"


def make_program(folder: Path, name: str, script: str) -> str:
    file = folder / name
    file.write_text(f"#!/bin/sh\n{script}\n")
    file.chmod(0o700)
    return str(file)


@pytest.mark.parametrize(("client", "dump"), [("mysql", "mysqldump"), ("mariadb", "mariadb-dump")])
def test_images_of_mysql_and_mariadb_have_programs_of_other_names(tmp_path: Path, client: str, dump: str) -> None:
    for name in (client, dump):
        make_program(tmp_path, name, f'echo "{name} with $MYSQL_PWD: $*"')
    environment = {"PATH": str(tmp_path), "MYSQL_ROOT_PASSWORD": "secret"}
    for action, program in (("count", client), ("dump", dump)):
        ended = subprocess.run(["/bin/sh", *command("mariadb", action)[1:]], env=environment, capture_output=True, text=True, check=True)
        assert ended.stdout.startswith(f"{program} with secret: --user=root")


def save_dump(folder: Path, monkeypatch: pytest.MonkeyPatch, content: bytes) -> None:
    """`kubectl exec` runs the script on this machine, where `pg_dumpall` prints the content."""
    (folder / "content").write_bytes(content)
    make_program(folder, "psql", "echo on")
    make_program(folder, "pg_dumpall", f"cat {folder}/content")
    kubectl = make_program(folder, "kubectl", 'while [ "$1" != -- ]; do shift; done; shift; exec "$@"')
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    databases = Databases(RealRun(), lambda _: [kubectl], folder / "dumps", None)
    databases.send(Change(Ref(SYSTEM, DUMP, "", "photos.sql"), None, {"complete": True}, PLACE), Observation(None), "1.1")


def test_dump_is_saved_as_it_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A database can have another encoding than UTF-8."""
    content = b"COPY public.asset FROM stdin;\nM\xfcnchen\r\n\\.\n" + END
    save_dump(tmp_path, monkeypatch, content)
    (saved,) = (tmp_path / "dumps").iterdir()
    assert (saved.name, saved.read_bytes(), saved.stat().st_mode & 0o777) == ("photos.sql", content, 0o600)


def test_dump_without_its_end_is_refused_and_deleted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(SendRefused, match="the dump has no end mark"):
        save_dump(tmp_path, monkeypatch, END + b"COPY public.asset FROM stdin;\n" + b"1\n" * 2000)
    assert list((tmp_path / "dumps").iterdir()) == []


def test_test_restore_names_the_reason_why_its_pod_has_ended(tmp_path: Path) -> None:
    """`kubectl exec` only says that the container is gone."""
    (tmp_path / "dumps").mkdir(mode=0o700)
    (tmp_path / "dumps" / "photos.sql").write_bytes(END)
    evicted = {"status": {"phase": "Failed", "reason": "Evicted", "message": "The node was low on resource: ephemeral-storage."}}
    pods = Mock(systems={"source": Mock(read=lambda _: Observation(evicted))})
    kubectl = make_program(
        tmp_path, "kubectl", 'case "$*" in *--stdin*) echo "container not found" >&2; exit 1;; esac; echo "user|root"; echo "scope|all"'
    )
    where = {**PLACE, "dump": "photos.sql", "trial_pod": "pm-try-dump", "trial_content": {}}
    change = Change(Ref(SYSTEM, TRIAL, "", "photos.sql.restored"), None, {"complete": True}, where)
    with pytest.raises(SendRefused, match="its Pod was evicted: The node was low on resource: ephemeral-storage"):
        Databases(RealRun(), lambda _: [kubectl], tmp_path / "dumps", pods).send(change, Observation(None), "1.1")
