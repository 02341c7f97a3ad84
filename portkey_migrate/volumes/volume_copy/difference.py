"""What has to change on the receiver, so that both volumes are equal."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from .tree import Entry, Tree


@dataclass
class Difference:
    contents: list[int] = field(default_factory=list)  # files that have to be sent, by their place in the list of the sender
    others: list[Entry] = field(default_factory=list)  # everything that needs no contents, such as links, or only other metadata
    extra: list[str] = field(default_factory=list)  # what only the receiver has. A folder comes before its contents
    example: str = ""


def compare(theirs: Sequence[Entry], ours: Tree, their_checksums: Mapping[str, str], our_checksums: Mapping[str, str]) -> Difference:
    """Without checksums, a file with the same size and time counts as equal."""
    difference = Difference()
    rest = {entry.path: entry for entry in ours.entries}
    for index, entry in enumerate(theirs):
        own = rest.pop(entry.path, None)
        if entry.kind == "file" and (
            own is None
            or (own.kind, own.size, own.mtime) != (entry.kind, entry.size, entry.mtime)
            or our_checksums.get(entry.path) != their_checksums.get(entry.path)
        ):
            difference.contents.append(index)
        elif own != entry:
            difference.others.append(entry)
        else:
            continue
        difference.example = f"{entry.path!r} is {own} on the receiver, and {entry} on the sender"
    difference.extra = list(rest)
    return difference
