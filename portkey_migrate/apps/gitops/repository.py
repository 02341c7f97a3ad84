"""The values that stand unencrypted in the owner's repository. Only such an inline setting may be written into Talos' folder.

A cluster does not show whether a plugin or a parent has decrypted a value, so the evidence is the last commit of the checkout. Its working tree is
not read: it can have ignored files, and those that git-crypt has decrypted.
"""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

import yaml

from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import CommandResult, System
from portkey_migrate.core.yaml_writer import document

Run = Callable[[Sequence[str], float], CommandResult]

_TIMEOUT = 60.0  # seconds
_LARGEST_FILE = 300_000  # characters; larger ones are definitions and dashboards
_UNREADABLE = (yaml.YAMLError, ValueError, RecursionError)
#: The keys whose text is YAML again.
_NESTED = ("values", "patch")
_OF_FLUX = re.compile(r"\$\{(\w+)[^}]*\}")
_OF_HELM = re.compile(r"\{\{.*?(\w*)\s*(?:\|[^}]*)?-?\}\}")
_LINE_OF_HELM = re.compile(r"(?m)^\s*\{\{.*\}\}\s*$")
#: What stands for a variable of either kind.
_VARIABLE = re.compile(r"<<(\w*)>>")


class PlainValues:
    """Each value counts only with its key, so that a password is not published because another setting is the same word."""

    def __init__(self, read: Callable[[], Iterable[Any]] = tuple) -> None:
        """`read`: returns the documents. It is called at the first question."""
        self._read = read

    def including(self, documents: Iterable[Any]) -> PlainValues:
        more = list(documents)
        return PlainValues(lambda: (*self._read(), *more))

    def has(self, key: str, value: Any) -> bool:
        """Whether all that this setting says is in the repository."""
        return all(self._has_text(name, text) for name, text in _statements({key: value}) if (name, text) != (key, ""))

    @cached_property
    def _texts(self) -> Mapping[str, Collection[str]]:
        texts = defaultdict[str, set[str]](set)
        documents = list(self._read())
        while documents:
            with suppress(RecursionError):
                for key, text in _statements(documents.pop()):
                    texts[key].add(text)
                    if key in _NESTED and ":" in text:
                        documents += _parsed(text)
        return texts

    def _has_text(self, key: str, text: str) -> bool:
        known = self._texts.get(key, ())
        if text in known or any(self._renders(template, text) for template in known):
            return True
        values = without_comments(text) if key == "values" else None
        return values is not None and self.has(key, values)

    def _renders(self, template: str, text: str) -> bool:
        """Whether values of the repository for the variables of a template give this text."""
        parts = _VARIABLE.split(_OF_FLUX.sub(r"<<\1>>", template))
        if len(parts) == 1:
            return False
        choices = ["|".join(re.escape(known) for known in self._texts.get(name, ()) if known) or "(?!)" for name in parts[1::2]]
        pattern = "".join(f"{re.escape(fixed)}(?:{choice})" for fixed, choice in zip(parts[::2], [*choices, ""], strict=True))
        return bool(re.fullmatch(pattern, text))


class Checkout(System):
    """The folder of the setting `repo`."""

    def __init__(self, folder: str, run: Run) -> None:
        self._folder = folder
        self._run = run

    def read(self, ref: Ref) -> Observation:
        raise UnknownName(f"the checkout has no {ref.kind}")

    def send(self, change: Change, observed: Observation, token: str) -> str:
        raise UnknownName("`migrate` changes nothing in the checkout")

    def obstacle(self, url: str) -> str:
        """Why it shows nothing about the repository at this address; "": it does."""
        if not self._folder:
            return "the setting `repo` names no checkout"
        if self._remotes.code:
            return f"Git reports for {self._folder}: {' '.join(self._remotes.stderr.split())}"
        names = {name_of(line.split()[1]) for line in self._remotes.stdout.splitlines() if line.split()[1:]}
        if url and names and name_of(url) not in names:
            return f"{self._folder} has no remote with the name of the repository, {name_of(url)}"
        return ""

    def values(self, url: str) -> PlainValues:
        return PlainValues(lambda: () if self.obstacle(url) else self._documents)

    @cached_property
    def _remotes(self) -> CommandResult:
        return self._run(["git", "-C", self._folder, "remote", "--verbose"], _TIMEOUT)

    @cached_property
    def _documents(self) -> list[Any]:
        options = ["--null", "-I", "--no-color", "--no-line-number", "--no-column", "--no-textconv"]
        found = self._run(["git", "-C", self._folder, "grep", *options, "-e", "", "HEAD", "--", "*.yaml", "*.yml"], _TIMEOUT)
        files = defaultdict[str, list[str]](list)
        for line in found.stdout.split("\n"):
            path, _, content = line.partition("\0")
            files[path].append(f"{content}\n")
        documents = []
        for text in map("".join, files.values()):
            if len(text) <= _LARGEST_FILE:
                documents += documents_in(text)
        return documents


NO_CHECKOUT = Checkout("", lambda *_: CommandResult(1, "", ""))


def name_of(url: str) -> str:
    """One repository has several addresses, which end with the same name."""
    return re.split("[:/]", url.rstrip("/"))[-1].removesuffix(".git").lower()


def documents_in(text: str) -> list[Any]:
    """The documents of a file. A template of Helm is also read without its logic."""
    as_template = _parsed(_OF_HELM.sub(r"<<\1>>", _LINE_OF_HELM.sub("", text))) if "{{" in text else []
    return [*_parsed(text), *as_template]


def without_comments(text: str) -> Mapping[str, Any] | None:
    """The values in a text that says nothing else, because `migrate` or another program has written it."""
    with suppress(*_UNREADABLE):
        values = json.loads(text) if text.startswith("{") else yaml.safe_load(text)
        if isinstance(values, Mapping) and (text.startswith("{") or text == document(values)):
            return values
    return None


def _parsed(text: str) -> list[Any]:
    documents = []
    for part in re.split(r"(?m)^---.*$", text):
        with suppress(*_UNREADABLE):
            documents.append(yaml.load(part, yaml.CBaseLoader))  # noqa: S506 - this loader makes only texts, lists and mappings
    return documents


def _statements(value: Any, key: str = "") -> Iterator[tuple[str, str]]:
    """Each key with "", and each value as a text with its key. A parameter `a.b` says the same as nested values."""
    if isinstance(value, Mapping):
        is_parameter = isinstance(value.get("name"), str) and "value" in value
        for name, inner in value.items():
            if is_parameter and name == "name":
                continue
            segments = re.split(r"\\?\.", value["name"] if is_parameter and name == "value" else str(name))
            yield from ((segment, "") for segment in segments)
            yield from _statements(inner, segments[-1])
    elif isinstance(value, (list, tuple)):
        for inner in value:
            yield from _statements(inner, key)
    elif value is not None:
        yield key, str(value).lower() if str(value) in ("True", "False") else str(value)
