"""Keeps the encrypted copy of the journal in the restic repository of the exports, for the time in which no cluster exists.

The password of the repository is lost with the computer. So the repository gets a second key, which the passphrase of the copies opens.
"""

import json
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from portkey_migrate.core.errors import CopyRefused, NoReply
from portkey_migrate.core.ports import CommandResult, RunCommand
from portkey_migrate.data.exports.repository import restic_message
from portkey_migrate.systems.kube.journal_secrets import StoredCopy, parse_position, position_text
from portkey_migrate.systems.output import parsing

_HOST, _FILE = "portkey-migrate-journal", "journal.json"
_NO_REPOSITORY, _WRONG_PASSWORD = 10, 12  # exit statuses of restic. 0.17.0 has none for the second
_SECONDS = 30.0


@dataclass
class JournalSnapshots:
    """Its methods raise `NoReply` if restic fails."""

    run: RunCommand
    restic: Sequence[str]
    repository: str
    password: str  # of the second key
    _has_key: bool = False

    def write(self, copy: StoredCopy, first_password: Path) -> None:
        """`copy` has its content as text. `first_password`: the file with which the exports open the repository."""
        if not self._has_key:
            with self._password_file() as own:
                if _is_wrong_password(self._call(own, "cat", "config")):
                    _output(self._call(first_password, "key", "add", "--new-password-file", str(own), "--host", _HOST))
            self._has_key = True
        text = json.dumps({"key.age": copy.identity.decode(), "copy.age": copy.content.decode()})
        tag = f"{copy.lineage}.{position_text(copy.position)}"
        _output(self._call(first_password, "backup", "--json", "--stdin", "--stdin-filename", _FILE, "--host", _HOST, "--tag", tag, stdin=text))

    def read(self) -> StoredCopy | None:
        """The newest copy of the journal that has stored the latest snapshot."""
        with self._password_file() as own:
            listed = self._call(own, "snapshots", "--json", "--host", _HOST)
            if listed.code == _NO_REPOSITORY or _is_wrong_password(listed):
                return None  # the second key is added with the first copy
            with parsing("the copies of the journal", "restic", listed.stdout):
                tags = [(*snapshot["tags"][0].partition(".")[::2], snapshot["id"]) for snapshot in json.loads(_output(listed)) or ()]
            if not tags:
                return None
            lineage, position, id_ = max(reversed([tag for tag in tags if tag[0] == tags[-1][0]]), key=lambda tag: parse_position(tag[1]))
            text = _output(self._call(own, "dump", id_, f"/{_FILE}"))
        try:
            values = json.loads(text)
            return StoredCopy(lineage, parse_position(position), values["key.age"].encode(), values["copy.age"].encode())
        except ValueError, KeyError, TypeError, AttributeError:
            raise CopyRefused(f"snapshot {id_[:8]} in the repository for exports is not a copy of a journal") from None

    @contextmanager
    def _password_file(self) -> Iterator[Path]:
        with tempfile.NamedTemporaryFile("w", prefix="portkey-migrate-") as file:
            file.write(self.password)
            file.flush()
            yield Path(file.name)

    def _call(self, password: Path, *arguments: str, stdin: str = "") -> CommandResult:
        return self.run([*self.restic, *arguments, "--repo", self.repository, "--password-file", str(password)], _SECONDS, stdin)


def _is_wrong_password(result: CommandResult) -> bool:
    return result.code == _WRONG_PASSWORD or (result.code != 0 and "wrong password" in result.stderr)


def _output(result: CommandResult) -> str:
    if result.code:
        raise NoReply(restic_message(result.stderr))
    return result.stdout
