"""The warnings that commands have shown, until their cause is gone. Each is one row of the table `meta`."""

import json
from collections.abc import Mapping
from typing import NamedTuple

from portkey_migrate.journal.earlier_releases.texts import OBSOLETE_WARNINGS

_PREFIX = "warning "


class OpenWarning(NamedTuple):
    subject: str  # "": it is about the whole migration
    topic: str  # the id of a check, or the topic of a note
    text: str
    seen_by: tuple[str, ...] = ()  # see `moves/control/repeated_warnings.py`

    def stored(self) -> str:
        return json.dumps(self._asdict())

    @classmethod
    def of(cls, stored: str) -> OpenWarning:
        values = json.loads(stored)
        return cls(values["subject"], values["topic"], values["text"], tuple(values["seen_by"]))


def row_name(subject: str, topic: str) -> str:
    return f"{_PREFIX}{topic} {subject}"


def open_warnings(meta: Mapping[str, str]) -> list[OpenWarning]:
    """The row of a warning whose cause is gone is empty."""
    stored = (OpenWarning.of(value) for name, value in sorted(meta.items()) if name.startswith(_PREFIX) and value)
    return [warning for warning in stored if warning.topic not in OBSOLETE_WARNINGS]
