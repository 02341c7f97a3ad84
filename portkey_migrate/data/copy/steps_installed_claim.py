"""Creates a claim for an app that Talos has already."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Fields, Observation
from portkey_migrate.data.copy.steps import MakeEmptyClaim


@dataclass(frozen=True)
class MakeMissingClaim(MakeEmptyClaim):
    """Creates an empty claim unless the app has one of this name. A copy into that one keeps the files that it replaces."""

    kind: ClassVar[str] = "missing-claim"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if observed.object is not None else super().desired(observed, context)
