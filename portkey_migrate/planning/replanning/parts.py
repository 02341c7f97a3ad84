"""A file of a plan as a tree whose parts keep their lines, so that a change of one leaves the comments and the layout of all others."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from typing import Any

from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.core.plan import document
from portkey_migrate.core.plan.document import DECIDE, Undecided
from portkey_migrate.core.plan.faults import messages
from portkey_migrate.core.yaml_writer import entry
from portkey_migrate.core.yaml_writer import value as written

_DASH = "- "
_REMARK = "#"  # begins the key of comments that stand apart from any entry


@dataclass(frozen=True)
class Part:
    """A whole file, an entry of a mapping, or an item of a list. Its lines are not indented."""

    key: str | None  # None: an item or a file
    value: Any
    lines: Sequence[str]
    above: Sequence[str] = ()  # comments and empty lines
    comment: str = ""  # at the end of its first line
    children: Mapping[str, Part] = field(default_factory=dict)  # an item by its value
    head: Sequence[str] | None = None  # the lines before its children; None: these have no lines of their own
    indent: int = 2  # of its children
    is_item: bool = False

    @classmethod
    def of(cls, key: str | None, value: Any, comment: str = "") -> Part:
        """An entry, or without a key an item, on one line."""
        line = entry(key, value) if key is not None else f"{_DASH}{written(value)}"
        lines = [f"{line} # {comment}" if comment else line]
        return cls(key, value, lines, comment=comment, children=_inline_children(value), is_item=key is None)

    @property
    def text(self) -> str:
        return "".join(f"{line}\n" for line in (*self.above, *self.lines))

    def with_children(self, children: Mapping[str, Part]) -> Part:
        if [*children.items()] == [*self.children.items()]:
            return self
        entries = {key: child.value for key, child in children.items() if not key.startswith(_REMARK)}
        value = [*entries.values()] if isinstance(self.value, list) else entries
        if self.head is None or not children:
            return replace(Part.of(self.key, value, self.comment), above=self.above)
        lines = list(self.head)
        for child in children.values():
            lines += [" " * self.indent + line if line else "" for line in (*child.above, *child.lines)]
        if self.is_item and not self.head:
            lines[0] = "-" + lines[0][1:]
        return replace(self, value=value, lines=lines, children=children)

    def with_child(self, key: str, child: Part) -> Part:
        return self.with_children({**self.children, key: child})

    def in_lines(self) -> Part:
        """The same entry, prepared to get a line for each child."""
        return self if self.head is not None else replace(self, head=[entry(self.key or "", None, self.comment)])


def is_question(value: Any) -> bool:
    return isinstance(value, dict) and [*value] == [DECIDE]


def item_key(value: Any) -> str:
    return f"{_DASH}{value!r}"


def plain_text(data: bytes) -> str:
    """The text of a file, however an editor has saved it."""
    return "".join(f"{line}\n" for line in data.decode("utf-8-sig", errors="replace").replace("\r\n", "\n").removesuffix("\n").split("\n"))


def parse(file: str, text: str) -> Part:
    """Raises `PlanInvalid` unless the text is a mapping."""
    read = document.read(file, text.encode())
    faults = [fault for fault in read.faults if not fault.is_undecided]
    if not faults and not isinstance(read.value, dict):
        faults = [read.fault((), "should be a mapping")]
    if faults:
        raise PlanInvalid("the plan cannot be read", why=messages(faults)[0], hint="migrate lint", faults=messages(faults))
    lines = text.removesuffix("\n").split("\n")
    part = _Splitter(lines).part(None, read.root, _plain(read.value), range(len(lines)), 0)
    return replace(part, head=(), indent=0) if part.head is None else replace(part, children=dict(_with_remarks(part.children)))


def _plain(value: Any) -> Any:
    if isinstance(value, Undecided):
        return {DECIDE: value.choices}
    if isinstance(value, dict):
        return {key: _plain(child) for key, child in value.items()}
    return [_plain(item) for item in value] if isinstance(value, list) else value


def _inline_children(value: Any) -> dict[str, Part]:
    if isinstance(value, list):
        return {item_key(item): Part.of(None, item) for item in value}
    return {key: Part.of(key, child) for key, child in value.items()} if isinstance(value, dict) and not is_question(value) else {}


def _with_remarks(children: Mapping[str, Part]) -> Iterator[tuple[str, Part]]:
    """A paragraph of comments gets a part of its own, so that it does not come and go with the entry beside it."""
    for key, child in children.items():
        gap = max((number for number, line in enumerate(child.above) if not line), default=0)
        end = _start_of_comments(child.lines, len(child.lines), 1, 0)
        before = child.above[:gap]
        after = child.lines[end:]
        if any(before):
            yield _remark(before)
        yield key, replace(child, above=child.above[gap if any(before) else 0 :], lines=child.lines[:end])
        if any(after):
            yield _remark(after)


def _remark(lines: Sequence[str]) -> tuple[str, Part]:
    text = "\n".join(lines).strip()
    return text, Part(None, text, lines)


def _start_of_comments(lines: Sequence[str], before: int, first: int, column: int) -> int:
    """The first of the comments and empty lines above a line. A comment that is indented further belongs to the entry before."""
    while before > first and (not lines[before - 1].strip() or lines[before - 1][: column + 1].lstrip().startswith("#")):
        before -= 1
    return before


@dataclass(frozen=True)
class _Splitter:
    lines: Sequence[str]

    def part(self, key: str | None, node: Any, value: Any, span: range, column: int) -> Part:
        """`span`: its lines, without the comments above. `column`: that of its key or dash."""
        part = Part(key, value, self._unindented(span, column), comment=self._comment(node, span.start), children=_inline_children(value))
        starts = self._starts(node, span) if part.children else []
        if not starts or not len(starts) == len(part.children) == len(node.value):
            return part
        inner = node.value[0][0].start_mark.column if isinstance(value, dict) else node.start_mark.column
        firsts = [span.start, *(start + 1 for start in starts)]
        tops = [_start_of_comments(self.lines, start, first, inner) for start, first in zip(starts, firsts, strict=False)]
        nodes = [child for _, child in node.value] if isinstance(value, dict) else node.value
        children = {}
        for (name, inline), child_node, start, (top, end) in zip(part.children.items(), nodes, starts, pairwise([*tops, span.stop]), strict=True):
            child = self.part(inline.key, child_node, inline.value, range(start, end), inner)
            children[name] = replace(child, above=self._unindented(range(top, start), inner), is_item=inline.is_item)
        return replace(part, children=children, head=self._unindented(range(span.start, tops[0]), column), indent=inner - column)

    def _starts(self, node: Any, span: range) -> list[int]:
        """The first line of each child. None has one if they stand in brackets, or at an anchor elsewhere."""
        if node.flow_style or node.start_mark.line not in span:
            return []
        if node.id == "mapping":
            return [key.start_mark.line for key, _ in node.value] if all(key.value != "<<" for key, _ in node.value) else []
        dash = " " * node.start_mark.column + _DASH
        return [number for number in span if f"{self.lines[number]} ".startswith(dash)]

    def _comment(self, node: Any, number: int) -> str:
        after = node.end_mark.column if node.end_mark.line == number else 0
        return self.lines[number][after:].partition(" #")[2].strip()

    def _unindented(self, span: range, column: int) -> list[str]:
        """The first key of an item loses the dash before it."""
        return [line[:column].lstrip(_DASH) + line[column:] for line in self.lines[span.start : span.stop]]
