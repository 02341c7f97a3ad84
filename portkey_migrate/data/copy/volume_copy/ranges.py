"""Compares two indexes by the checksums of ranges of keys. The sender chooses the ranges, which cover all keys but the root.

Each side stores a checksum until an entry in its range changes, so a comparison costs little more than what has changed.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from hashlib import sha256

from .index import END, Index
from .tree import ROOT

_ENTRIES, _PAGE = 32, 512  # in a range, and in the answer to one query
#: Everything that has to be equal about an entry. No two lists of entries give the same bytes. The parameter stands for an unknown checksum.
_RECORD = "CAST(iif(first ISNULL, meta || ifnull(content, ?), x'ff' || first || x'0000') || key || x'0000' AS BLOB)"
_RECORDS = f"SELECT key, {_RECORD} FROM entries WHERE key > ? AND key <= ? ORDER BY key LIMIT {_PAGE}"
#: They differ, so that a range differs if either side lacks the checksum of a file.
_UNKNOWN_TO_SENDER, _UNKNOWN_TO_RECEIVER = b"s" * 32, b"r" * 32


def of_sender(index: Index) -> Iterator[tuple[bytes, bytes]]:
    """The last key and the checksum of each range."""
    after = ROOT
    while after != END:
        stored = index.execute(f"SELECT after, until, checksum FROM ranges WHERE until > ? ORDER BY until LIMIT {_PAGE}", (after,)).fetchall()
        for begins, until, checksum in stored or [(END, END, b"")]:
            if begins != after:
                yield from _divide(index, after, begins)
            if checksum:
                yield until, checksum
            after = until


def _divide(index: Index, after: bytes, end: bytes) -> Iterator[tuple[bytes, bytes]]:
    while after != end:
        rows = index.execute(_RECORDS, (_UNKNOWN_TO_SENDER, after, end)).fetchall()
        ranges = []
        for start in range(0, len(rows) or 1, _ENTRIES):
            part = rows[start : start + _ENTRIES]
            until = end if len(rows) < _PAGE and start + _ENTRIES >= len(rows) else part[-1][0]
            ranges.append((until, after, sha256(b"".join([record for _, record in part])).digest()))
            after = until
        index.database.executemany("INSERT INTO ranges VALUES (?, ?, ?)", ranges)
        yield from ((until, checksum) for until, _, checksum in ranges)


def of_receiver(index: Index, after: bytes, theirs: Sequence[tuple[bytes, bytes]]) -> Iterator[bytes]:
    """Its own checksum for each of the sender's ranges, of which the first begins behind `after`."""
    query = f"SELECT after, until, checksum FROM ranges WHERE until > ? AND until <= ? ORDER BY until LIMIT {4 * len(theirs)}"
    stored = {(begins, until): checksum for begins, until, checksum in index.execute(query, (after, theirs[-1][0]))}
    for until, expected in theirs:
        checksum: bytes = stored.get((after, until), b"")
        if not checksum and (checksum := _compute(index, after, until)) == expected:
            # The stored ranges must not overlap: a change removes only one of them.
            last = index.value("SELECT until FROM ranges WHERE until >= ? ORDER BY until LIMIT 1", until) or END
            index.execute("DELETE FROM ranges WHERE until > ? AND until <= ? AND after < ?", (after, last, until))
            index.execute("INSERT INTO ranges VALUES (?, ?, ?)", (until, after, checksum))
        yield checksum
        after = until


def _compute(index: Index, after: bytes, until: bytes) -> bytes:
    whole = sha256()
    while True:
        rows = index.execute(_RECORDS, (_UNKNOWN_TO_RECEIVER, after, until)).fetchall()
        whole.update(b"".join([record for _, record in rows]))
        if len(rows) < _PAGE:
            return whole.digest()
        after = rows[-1][0]
