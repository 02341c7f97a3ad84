"""Reads one YAML file: its data, and the line and column of each value.

PyYAML only parses the file. We convert the nodes to data ourselves, because PyYAML's constructor is slower than its parser, reads `22:30` as
1350 and `on` as true, and accepts duplicate keys.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.core.plan import secrets
from portkey_migrate.core.plan.faults import Fault
from portkey_migrate.core.plan.secrets import Certainty
from portkey_migrate.core.sizes import MIB

Loc = Sequence[str | int]
KEY = "[key]"  # pydantic ends a location with it if the key is wrong and not its value
_MAX_DEPTH = 20
_MAX_SIZE = 4 * MIB  # parsing needs about 100 times the size of a file in memory
#: What libyaml says if a line is indented less than its predecessor, and not as an earlier key or entry.
_WRONG_LEVEL = ("did not find expected key", "did not find expected '-' indicator")
_MERGE = "<<"  # https://yaml.org/type/merge.html
_SECRET_FOUND = "a secret in plain text; remove it, and replace the secret if this file is in Git"  # noqa: S105 (a message)
#: `method: {decide: [copy, stateless]}` stands for a value that the operator has to choose. `migrate init` writes it.
DECIDE = "decide"
UNDECIDED = "is not decided yet"


_TAG = "tag:yaml.org,2002:"
_SCALAR_PATTERNS = (
    (_TAG + "bool", re.compile(r"true|True|TRUE|false|False|FALSE"), "tTfF"),
    (_TAG + "null", re.compile(r"~|null|Null|NULL|"), "~nN"),
    (_TAG + "int", re.compile(r"[-+]?[0-9]{1,18}"), "-+0123456789"),
    (_TAG + "float", re.compile(r"[-+]?(?:[0-9]+\.[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]+)?"), "-+0123456789."),
)
_BY_FIRST_CHARACTER = {first: [(tag, shape) for tag, shape, firsts in _SCALAR_PATTERNS if first in firsts] for first in "tTfF~nN-+0123456789."}
_BY_FIRST_CHARACTER[""] = [(_TAG + "null", re.compile(""))]


class _Parser(yaml.CSafeLoader):
    """Recognizes values as in YAML 1.2, which editors use to check the schema."""

    def resolve(self, kind: Any, value: Any, implicit: Any) -> str:
        """The tag of a node without an explicit one. The parser calls this for each node, so it has to be fast."""
        if kind is not yaml.ScalarNode:
            return _TAG + ("map" if kind is yaml.MappingNode else "seq")
        if implicit[0]:
            for tag, shape in _BY_FIRST_CHARACTER.get((value or "")[:1], ()):
                if shape.fullmatch(value or ""):
                    return tag
        return _TAG + "str"


_SCALARS: Mapping[str, Callable[[str], Any]] = {
    _TAG + "str": str,
    _TAG + "bool": lambda text: text.lower() == "true",
    _TAG + "null": lambda _text: None,
    _TAG + "int": int,
    _TAG + "float": float,
}


@dataclass
class Undecided:
    """Replaces a value that the operator has not decided yet, which is already reported as a fault."""

    choices: Any  # a list of possible values, or a text that describes the value


@dataclass
class Document:
    """A file that was read. If it could not be, `value` is None and `faults` says why."""

    file: str  # for messages: phases/apps.yaml
    value: Any = None
    faults: list[Fault] = field(default_factory=list)
    root: Any = None
    lines_with_likely_secrets: list[int] = field(default_factory=list)
    _converted: dict[int, Any] = field(default_factory=dict)
    _merged: dict[int, list[Any]] = field(default_factory=dict)  # mapping → the mappings whose keys it gets with `<<`
    _keys: dict[int, dict[str, tuple[Any, Any]]] = field(default_factory=dict)  # cache: mapping → key → its position and its value

    def fault(self, loc: Loc, what: str, got: str = "") -> Fault:
        """A fault with the position of a value, or of its key if `loc` ends with KEY. If there is no value, the position of the nearest key above."""
        line, column, shown = self._locate(loc)
        return Fault(self.file, line, column, shown, what, got)

    def line(self, loc: Loc) -> int:
        return self._locate([*loc, KEY])[0]

    def _locate(self, loc: Loc) -> tuple[int, int, str]:
        """The line, the column and the path, for example `apps.vaultwarden.outage`."""
        if self.root is None:
            return 1, 1, ".".join(map(str, loc))
        node, shown = self.root, []
        key_mark = mark = node.start_mark
        for part in loc:
            if part == KEY:
                mark = key_mark
            elif isinstance(part, int) and not isinstance(node, yaml.SequenceNode):
                continue  # a single item of `do` was wrapped into a row, which is not in the file
            else:
                shown.append(str(part))
                found = self._child(node, part)
                if found is None:
                    node, mark = None, key_mark
                else:
                    key_mark, node = found
                    mark = node.start_mark
        return mark.line + 1, mark.column + 1, ".".join(shown)

    def _child(self, node: Any, part: str | int) -> tuple[Any, Any] | None:
        """The position of a part of a node (of its key in a mapping), and the part."""
        if isinstance(node, yaml.MappingNode):
            if id(node) not in self._keys:
                self._keys[id(node)] = {key.value: (key.start_mark, value) for key, value in node.value if isinstance(key, yaml.ScalarNode)}
            return self._keys[id(node)].get(str(part)) or self._merged_child(node, part)
        if isinstance(node, yaml.SequenceNode) and isinstance(part, int) and part < len(node.value):
            return node.value[part].start_mark, node.value[part]
        return None

    def _merged_child(self, node: Any, part: str | int) -> tuple[Any, Any] | None:
        """Like `_child`, for a key that a mapping gets from another one."""
        source = next((source for source in self._merged.get(id(node), ()) if part in self._converted[id(source)]), None)
        return None if source is None else self._child(source, part)

    def convert(self, node: Any, loc: tuple[str | int, ...] = ()) -> Any:
        """Converts a node to data. Adds a fault for each unsupported value, and replaces it with None."""
        if type(node) is yaml.ScalarNode:
            try:
                return _SCALARS[node.tag](node.value)
            except KeyError, ValueError:
                return self._add_fault(node, loc, "unsupported type; use text, a number, true or false")
        if id(node) in self._converted:
            return self._converted[id(node)]  # an alias
        if len(loc) > _MAX_DEPTH:
            return self._add_fault(node, loc, "is nested too deeply")
        self._converted[id(node)] = None
        if type(node) is yaml.SequenceNode:
            made: Any = [self.convert(one, (*loc, n)) for n, one in enumerate(node.value)]
        else:
            made = self._mapping(node, loc)
        self._converted[id(node)] = made
        return made

    def _mapping(self, node: Any, loc: tuple[str | int, ...]) -> dict[str, Any] | Undecided:
        if [key.value for key, _ in node.value] == [DECIDE]:
            choices = self.convert(node.value[0][1], loc)
            self._add_fault(node, loc, _question(choices), is_undecided=True)
            return Undecided(choices)
        made: dict[str, Any] = {}
        for key_node, value_node in node.value:
            key = key_node.value
            if type(key_node) is not yaml.ScalarNode:
                self._add_fault(key_node, loc, "a key should be text")
                continue
            if key in made:
                remedy = "remove one of them" if type(value_node) is yaml.ScalarNode else "move its entries below the first one"
                self._add_fault(key_node, (*loc, key), f"duplicate key; {remedy}", repr(key))
            made[key] = self._merge(node, value_node, loc) if key == _MERGE else self.convert(value_node, (*loc, key))
        return {**made.pop(_MERGE, {}), **made}

    def _merge(self, node: Any, value_node: Any, loc: tuple[str | int, ...]) -> dict[str, Any]:
        """The keys that `<<` adds to a mapping. Of several mappings, the first one that has a key wins."""
        merged: dict[str, Any] = {}
        for source in value_node.value if type(value_node) is yaml.SequenceNode else [value_node]:
            values = self.convert(source, (*loc, _MERGE))
            if isinstance(values, dict):
                merged = {**values, **merged}
                self._merged.setdefault(id(node), []).append(source)
            else:
                self._add_fault(source, (*loc, _MERGE), "should be another mapping, or a list of them")
        return merged

    def _add_fault(self, node: Any, loc: Loc, what: str, got: str = "", *, is_undecided: bool = False) -> None:
        mark = node.start_mark
        self.faults.append(Fault(self.file, mark.line + 1, mark.column + 1, ".".join(map(str, loc)), what, got, is_undecided=is_undecided))


def first_bytes(path: Path) -> bytes:
    """The content of a file, or just enough of it for `read` to refuse it."""
    with path.open("rb") as file:
        return file.read(_MAX_SIZE + 1)


def read(file: str, data: bytes) -> Document:
    """Reads a file from its bytes. Errors are added to `faults` and not raised."""
    if len(data) > _MAX_SIZE:
        return Document(file, faults=[Fault(file, 1, 1, "", f"is larger than {_MAX_SIZE // MIB} MiB, the limit for a plan file")])
    try:
        text = data.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        before = data[: error.start]
        return Document(file, faults=[Fault(file, before.count(b"\n") + 1, error.start - before.rfind(b"\n"), "", "is not UTF-8")])
    document = Document(file)
    for match in secrets.matches(text, Certainty.SURE):
        document.faults.append(Fault(file, *_line_and_column(text, match.start()), "", _SECRET_FOUND, secret=True))
    document.lines_with_likely_secrets = sorted({_line_and_column(text, match.start())[0] for match in secrets.matches(text, Certainty.LIKELY)})
    try:
        document.root = yaml.compose(text, _Parser)
    except yaml.YAMLError as error:
        document.faults.append(_syntax_fault(file, text, error))
        return document
    except RecursionError:
        document.faults.append(Fault(file, 1, 1, "", "is nested too deeply"))
        return document
    if document.root is None:
        document.faults.append(Fault(file, 1, 1, "", "is empty"))
        return document
    if document.faults or secrets.may_have_secret_keys(text):
        document.faults += _hide_secrets(file, document.root, (), set())
    document.value = document.convert(document.root)
    return document


def _question(choices: Any) -> str:
    """`choices`: a list of possible values, or a text that describes the value."""
    wanted = f"one of: {', '.join(map(_as_written, choices))}" if isinstance(choices, list) else choices
    return f"{UNDECIDED}; replace `{{{DECIDE}: …}}` with {wanted}"


def _line_and_column(text: str, offset: int) -> tuple[int, int]:
    return text.count("\n", 0, offset) + 1, offset - text.rfind("\n", 0, offset)


def _syntax_fault(file: str, text: str, error: yaml.YAMLError) -> Fault:
    """The parser's message, without the parts of the file that it quotes, because they can contain a secret."""
    mark = getattr(error, "problem_mark", None)
    message = str(getattr(error, "problem", "") or getattr(error, "reason", "") or "cannot be read")
    problem = re.sub(r"(['\"`])(.*?)\1", lambda quote: quote[0] if re.fullmatch(r"[^\w]+|<[a-z ]+>", quote[2]) else "…", message, flags=re.DOTALL)
    line, column = (mark.line + 1, mark.column + 1) if mark is not None else (1, 1)
    content = "".join(text.split("\n")[line - 1 : line])
    if re.match(r" *\t", content):
        problem = "the line is indented with a tab; use spaces"
    elif content.lstrip().startswith("```"):
        problem = "the line is a Markdown code fence; remove it"
    elif problem in _WRONG_LEVEL and content.startswith(" ") and not content[: column - 1].strip():
        problem = "the indentation of the line does not fit the lines above it"
    return Fault(file, line, column, "", f"invalid YAML: {problem}")


def _is_secret(value: str, loc: tuple[str, ...]) -> bool:
    """In `accept-losses`, a colon follows the name of an app, which can be `one-time-secret`."""
    return secrets.has_secret(value.replace(":", " ", 1) if loc[:1] == ("accept-losses",) else value, Certainty.SURE_IN_A_VALUE)


def _hide_secrets(file: str, node: Any, loc: tuple[str, ...], seen: set[int]) -> Iterator[Fault]:
    """Replaces each secret in the tree, so that no later message can contain it, and reports its position."""
    if isinstance(node, yaml.ScalarNode) and _is_secret(node.value, loc):
        node.value = secrets.HIDDEN
        yield Fault(file, node.start_mark.line + 1, node.start_mark.column + 1, ".".join(loc), _SECRET_FOUND, secret=True)
    if isinstance(node, yaml.ScalarNode) or id(node) in seen or len(loc) > _MAX_DEPTH:
        return
    seen.add(id(node))
    if isinstance(node, yaml.SequenceNode):
        for n, one in enumerate(node.value):
            yield from _hide_secrets(file, one, (*loc, str(n)), seen)
    elif isinstance(node, yaml.MappingNode):
        for n, (key, value) in enumerate(node.value):
            if not isinstance(key, yaml.ScalarNode):
                continue
            yield from _hide_secrets(file, key, loc, seen)
            here = (*loc, key.value)
            if secrets.is_secret_key(key.value) and value.value not in ("", None):
                node.value[n] = (key, yaml.ScalarNode(_TAG + "str", secrets.HIDDEN, value.start_mark, value.end_mark))
                yield Fault(file, key.start_mark.line + 1, key.start_mark.column + 1, ".".join(here), _SECRET_FOUND, secret=True)
            else:
                yield from _hide_secrets(file, value, here, seen)


def _as_written(choice: Any) -> str:
    return str(choice).lower() if isinstance(choice, bool) else str(choice)
