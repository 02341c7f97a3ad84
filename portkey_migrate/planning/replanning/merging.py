"""Merges three versions of a part of a plan: what `migrate init` wrote, what the owner has made of it, and what `init` proposes today."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from portkey_migrate.core.plan.home import WRITTEN_ONCE
from portkey_migrate.core.yaml_writer import value as written
from portkey_migrate.planning.replanning.parts import Part, is_question

Path = tuple[str, ...]
_NO_VALUE = object()
#: Lists whose items come and go one by one. Any other list, such as a command, is one value.
_SETS = {"doubts", "copy-kinds", "patches", "copies"}
_OF_THE_ORDER = {"becomes", "accept-waiting", "node-names", "return-volumes"}
_NAMED_ENTRIES = {"apps", "nodes", "node-names", "components", "not-copied"}


@dataclass
class Merge:
    """The owner's version wins wherever it differs from what `init` wrote."""

    keeps_order: bool  # whether the phases keep the owner's order
    knows_edits: bool  # whether it is known what `init` wrote
    kept: list[str] = field(default_factory=list)  # a sentence for each edit against which a new proposal has lost

    def of(self, path: Path, wrote: Part | None, owners: Part | None, proposed: Part | None) -> Part | None:
        """None: there is no such part."""
        follows_order = bool(path) and (path[0] in _OF_THE_ORDER or (path[0] == "nodes" and path[-1] in _OF_THE_ORDER))
        if ".".join(path) in WRITTEN_ONCE or (follows_order and self.keeps_order):
            return owners
        if not self.knows_edits and (path == ("doubts",) or (follows_order and path[-1] == "becomes")):
            wrote = owners
        if proposed is None and _has_ended(path, wrote, owners):
            return None
        if _is_same(wrote, proposed):
            return owners
        if _merges_children(path, owners, proposed):
            merged = self._of_children(path, wrote, owners, proposed)
            return proposed if _is_same(wrote, owners) and _value(merged) == _value(proposed) else merged
        if _value(owners) == _value(wrote) or (owners and is_question(owners.value)):
            return proposed and _with_comments(proposed, wrote, owners)
        if owners and proposed and proposed.value not in (owners.value, _value(wrote)) and not _is_asked_again(wrote, proposed):
            self.kept.append(f"{'.'.join(path)} stays as you have it. `init` proposes {written(proposed.value)}")
        return owners

    def _of_children(self, path: Path, wrote: Part | None, owners: Part | None, proposed: Part | None) -> Part | None:
        versions = [part.children if part else {} for part in (wrote, owners, proposed)]
        if path == ("nodes",) and proposed and not self.knows_edits:
            versions[0] = {name: node for name, node in versions[1].items() if name not in proposed.children}
        children = {}
        for key in _keys(*versions):
            if child := self.of((*path, key), *(version.get(key) for version in versions)):
                children[key] = child
        frame = owners if owners and owners.children else proposed
        if frame is None or not children:
            return proposed if proposed and not proposed.children else None
        if proposed and proposed.head is not None and not frame.is_item and children != frame.children:
            frame = frame.in_lines()
        return _with_new_comments(frame, wrote, proposed).with_children(children)


def _value(part: Part | None) -> Any:
    return _NO_VALUE if part is None else part.value


def _is_same(one: Part | None, other: Part | None) -> bool:
    return one is other or (one is not None and other is not None and (one.value, one.text) == (other.value, other.text))


def _has_ended(path: Path, wrote: Part | None, owners: Part | None) -> bool:
    """Whether a part goes with its proposal even if it is edited. A node that the owner has added was never proposed."""
    if path[:-1] == ("nodes",):
        return wrote is not None and not (owners and "new" in owners.children)
    if path == ("return-volumes",):  # its answer is about the tasks that came with the question
        return wrote is not None
    return path == ("all-at-once",) or path[:-1] == ("apps",)


def _is_asked_again(wrote: Part | None, proposed: Part) -> bool:
    """A question with the same choices, or without any, has its answer."""
    return is_question(proposed.value) and (wrote is None or not isinstance(proposed.value["decide"], list))


def _merges_children(path: Path, owners: Part | None, proposed: Part | None) -> bool:
    parts = [part for part in (owners, proposed) if part is not None]
    if path and (path[-1] in _SETS or path[:-1] == ("not-copied",)):
        return all(isinstance(part.value, list) for part in parts)
    are_mappings = all(isinstance(part.value, dict) and not is_question(part.value) for part in parts)
    return are_mappings and (None not in (owners, proposed) or (len(path) == 1 and path[0] in _NAMED_ENTRIES))


def _keys(wrote: Mapping[str, Part], owners: Mapping[str, Part], proposed: Mapping[str, Part]) -> Sequence[str]:
    """In the proposed order, unless the owner has chosen one. Each other key follows its predecessor."""
    is_reordered = [key for key in owners if key in wrote] != [key for key in wrote if key in owners]
    leading, others = (owners, proposed) if is_reordered or not wrote else (proposed, owners)
    keys = [*leading]
    position = 0
    for key in others:
        if key not in leading:
            keys.insert(position, key)
        position = keys.index(key) + 1
    return keys


def _with_comments(proposed: Part, wrote: Part | None, owners: Part | None) -> Part:
    """The proposed value, with the comments that the owner has written."""
    if wrote is None or owners is None:
        return proposed
    if owners.comment and owners.comment != wrote.comment:
        proposed = replace(Part.of(proposed.key, proposed.value, owners.comment), above=proposed.above)
    return replace(proposed, above=owners.above) if owners.above != wrote.above else proposed


def _with_new_comments(frame: Part, wrote: Part | None, proposed: Part | None) -> Part:
    """The comments around a mapping follow the proposal, unless the owner has changed them."""
    if wrote is None or proposed is None:
        return frame
    if frame.above == wrote.above:
        frame = replace(frame, above=proposed.above)
    if frame.comment != wrote.comment or frame.comment == proposed.comment or frame.key is None:
        return frame
    renewed = replace(Part.of(frame.key, frame.value, proposed.comment), above=frame.above, indent=frame.indent)
    return renewed if frame.head is None else renewed.in_lines()
