"""The content of a copy of the journal: a tar.gz with all that another computer needs (docs/trouble/recovery.md#open-a-copy-by-hand).

copy.json        the `Manifest`
state/           journal.db, hmac.key, the rollback runbooks and the recorded plans
plan/            phases/, and the files beside it that the plan uses
credentials/     the secrets and the kubeconfig of Talos, the password of the exports, and the key for copies
settings.yaml    the settings of the operator
"""

import io
import json
import tarfile
from collections.abc import Mapping
from dataclasses import asdict, dataclass, fields
from pathlib import PurePosixPath
from typing import Final

from portkey_migrate.core.errors import CopyRefused, NewerSchema

FORMAT: Final = 1
STATE, PLAN, CREDENTIALS, SETTINGS = "state", "plan", "credentials", "settings.yaml"
_MANIFEST: Final = "copy.json"
_COMPRESSION: Final = 6  # the default of 9 takes three times as long


@dataclass(frozen=True)
class Manifest:
    plan: str  # its name
    lineage: str
    world: str
    position: tuple[int, ...]  # as `Position`
    clusters: Mapping[str, str]  # by side: the uid of its kube-system
    repository: str  # for exports; "": the plan has none
    made: str  # the time, in UTC
    who: str
    format: int = FORMAT


@dataclass(frozen=True)
class Archive:
    manifest: Manifest
    files: Mapping[str, bytes]  # by path

    def below(self, folder: str) -> dict[str, bytes]:
        """The files of one folder, by their path in it."""
        return {path.removeprefix(f"{folder}/"): content for path, content in self.files.items() if path.startswith(f"{folder}/")}

    def packed(self) -> bytes:
        out = io.BytesIO()
        with tarfile.open(fileobj=out, mode="w:gz", compresslevel=_COMPRESSION) as tar:
            for path, content in {_MANIFEST: json.dumps(asdict(self.manifest), indent=2).encode(), **self.files}.items():
                member = tarfile.TarInfo(path)
                member.size, member.mode = len(content), 0o600
                tar.addfile(member, io.BytesIO(content))
        return out.getvalue()

    @classmethod
    def unpack(cls, packed: bytes, name: str) -> Archive:
        """`name`: of the copy, for errors. Nothing is written to a disk."""
        try:
            with tarfile.open(fileobj=io.BytesIO(packed), mode="r:gz") as tar:
                files = {member.name: content.read() for member in tar if member.isfile() and (content := tar.extractfile(member))}
            values = json.loads(files.pop(_MANIFEST))
            if values["format"] > FORMAT:
                raise NewerSchema(f"{name} has format {values['format']}, and this version reads format {FORMAT}", why="Install a newer version")
            known = {field.name: values[field.name] for field in fields(Manifest) if field.name in values}
            manifest = Manifest(**{**known, "position": tuple(values["position"])})
        except tarfile.TarError, EOFError, OSError, KeyError, TypeError, ValueError:
            raise CopyRefused(f"{name} is not a copy of a journal", why="`migrate state backup` did not write it") from None
        if outside := next((path for path in files if path.startswith("/") or ".." in PurePosixPath(path).parts), ""):
            raise CopyRefused(f"{name} is not a copy of a journal", why=f"It has a file outside of its directories: {outside!a}")
        return cls(manifest, files)
