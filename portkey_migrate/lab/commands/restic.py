"""restic on the operator's machine: creates a repository, and saves or prints a file.

Reproduces facts/restic#repositories.
"""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from portkey_migrate.lab.storage.exports import ResticError, Snapshot, find
from portkey_migrate.lab.world import Simulation

_OPTIONS = ("--repo", "--password-file", "--new-password-file", "--host", "--tag", "--stdin-filename")


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    return argv[1] in ("init", "backup", "key")


def restic(world: Simulation, argv: Sequence[str], stdin: str) -> dict[str, Any]:
    """One command. The options that have a value are those that `migrate` uses."""
    takes = world.latency("restic")
    if argv[1:] == ["version"]:
        return {"code": 0, "stdout": "restic 0.18.1 compiled with go1.25.1 on linux/amd64\n", "stderr": "", "takes": takes}
    options = {one: argv[n + 1] for n, one in enumerate(argv[:-1]) if one in _OPTIONS}
    try:
        return {"code": 0, "stdout": _run(world, argv[1], argv[2], options, stdin, takes), "stderr": "", "takes": takes}
    except ResticError as error:
        return {"code": error.code, "stdout": "", "stderr": error.message + "\n", "takes": takes}


def _run(world: Simulation, name: str, argument: str, options: Mapping[str, str], stdin: str, takes: float) -> str:
    part, address, password = world.exports, options["--repo"], _password(options["--password-file"])
    if name == "init":
        part.create(address, password)
        return ""
    repository, host = part.open(world, address, password), options.get("--host", "")
    match name:
        case "snapshots":
            return json.dumps([one.json() for one in repository.snapshots if host in ("", one.host)])
        case "key":
            repository.further_passwords += (_password(options["--new-password-file"]),)
        case "dump":
            return find(repository, argument, host).text
        case "backup":
            one = Snapshot("", host, options["--tag"], world.now, takes, 1, len(stdin), text=stdin)
            return json.dumps({"message_type": "summary", "snapshot_id": part.save(world, repository, one).id})
    return "{}"


def _password(file: str) -> str:
    try:
        return Path(file).read_text(encoding="utf-8")
    except OSError:
        raise ResticError(1, f"Resolving password failed: {file} does not exist") from None
