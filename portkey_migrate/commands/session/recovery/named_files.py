"""Finds the files that a plan needs from its directory: phases/, the files for Talos, and the patches, values, charts and scripts that it names."""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import yaml

_OF_THE_PLAN = "{plan}/"
#: A path inside a longer value, such as a line for a shell.
_WORD = re.compile(r"(?:\{plan\}/)?[^\s\"'`=@,;:<>|&(){}]+")


def files_of_plan(home: Path, state: Path) -> set[Path]:
    """A directory counts only after `{plan}/`, because values such as `talos` and `apps` are also usual names of directories."""
    phases = {path for path in home.glob("phases/[!.]*") if path.is_file()}
    values = {value for path in phases for value in _values_in(path)}
    words = {*values, *(word for value in values for word in (*_WORD.findall(value), *re.findall(r"\{plan\}/.*", value)))}
    found = {path for path in home.glob("talos/*.yaml") if path.is_file()}
    for word in words:
        name = Path(word.removeprefix(_OF_THE_PLAN))
        if name.is_absolute() or ".." in name.parts or not name.parts:
            continue
        with suppress(OSError, ValueError):  # most words are no paths
            below = (home / name).rglob("*") if word.startswith(_OF_THE_PLAN) else ()
            found.update(path for path in (home / name, *below) if path.is_file())
    return phases | {path for path in found if state == home or state not in path.parents}


def _values_in(path: Path) -> Iterator[str]:
    with suppress(yaml.YAMLError):  # a rollback also runs with a plan that is invalid
        yield from (token.value for token in yaml.scan(path.read_bytes(), yaml.CSafeLoader) if isinstance(token, yaml.ScalarToken))
