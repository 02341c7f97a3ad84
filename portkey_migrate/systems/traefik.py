"""Reads the static configuration of Traefik, which can stand in its variables, in its arguments, or in a file."""

import tomllib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

import yaml

from portkey_migrate.core.cluster.programs import Program
from portkey_migrate.core.model import flatten


def settings_of(program: Program) -> Iterator[tuple[str, Any]]:
    """Each path with its value. Traefik ignores the case of a path. Only a file with resolvers is read."""
    for name, text in program.variables.items():
        yield name.removeprefix("TRAEFIK_").replace("_", "."), text
    words = program.words
    for word, following in zip(words, [*words[1:], ""], strict=False):
        option, has_value, value = word.removeprefix("--").partition("=")
        yield option, value if has_value else following
    for text in program.files:
        if "certificatesresolvers" in text.lower():
            yield from flatten(_parsed(text)).items()


def _parsed(text: str) -> Mapping[str, Any]:
    with suppress(tomllib.TOMLDecodeError):
        return tomllib.loads(text)
    with suppress(yaml.YAMLError):
        if isinstance(content := yaml.load(text, yaml.BaseLoader), dict):  # noqa: S506 (this loader makes only strings)
            return content
    return {}
