"""Decrypts the files of values that are encrypted with SOPS, with the operator's own `sops`. The result stays in memory."""

import json
from collections.abc import Callable, Mapping, Sequence
from functools import reduce
from pathlib import Path
from typing import Any, NamedTuple

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model.tasks import VALUES_OF_K3S, Words
from portkey_migrate.core.ports import NOT_FOUND, RunCommand
from portkey_migrate.core.text import visible
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import documents_in_file, is_encrypted

_TIMEOUT = 60.0  # seconds
_LONGEST = 300  # characters of an error of sops


class Decrypted(NamedTuple):
    """A command for Helm, and the values that it reads from its standard input."""

    words: Words
    values: Mapping[str, Any]


def decrypted(installation: helm.Installation, of_k3s: Mapping[str, Any], path_of: Callable[[str], Path], run: RunCommand) -> Decrypted | None:
    """None: no file is encrypted. Helm has one standard input, so that gets the first encrypted file and all later ones. Raises `Blocked`."""
    files = installation.values_of("--values")
    layers = [of_k3s if VALUES_OF_K3S.fullmatch(file) else next(iter(documents_in_file(path_of(file))), {}) for file in files]
    if not any(map(is_encrypted, layers)):
        return None
    first = next(n for n, file in enumerate(files) if is_encrypted(layers[n]) or VALUES_OF_K3S.fullmatch(file))
    plain = []
    for file, layer in zip(files[first:], layers[first:], strict=True):
        if not (VALUES_OF_K3S.fullmatch(file) or path_of(file).is_file()):
            raise Blocked(f"{path_of(file)} is not a file")
        plain.append(_decrypt(path_of(file), run) if is_encrypted(layer) else layer)
    return Decrypted(installation.with_files([*files[:first], "-"]).words, reduce(helm.merged, plain, dict[str, Any]()))


def _decrypt(file: Path, run: RunCommand) -> Mapping[str, Any]:
    ran = run(["sops", "--decrypt", "--output-type", "json", str(file)], _TIMEOUT)
    if not ran.code:
        return dict(json.loads(ran.stdout))
    problem = "`sops` is not installed" if ran.code == NOT_FOUND else f"sops says: {_words(ran.stderr.splitlines())}"
    remedy = "Install sops and your key on this computer. Or remove that file from `run`, and `download-charts` lists what differs without it"
    raise Blocked(f"{file} is encrypted with SOPS, and {problem}. {remedy}")


def _words(lines: Sequence[str]) -> str:
    return visible(" ".join(" ".join(line.strip(" |") for line in lines).split()))[:_LONGEST].rstrip(".")
