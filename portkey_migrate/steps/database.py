"""Saves a dump of a database on the operator's machine, while the app still runs on the source."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.cluster.context import Context
from portkey_migrate.model import Change, Fields, Observation, Ref
from portkey_migrate.steps import Step
from portkey_migrate.volumes.databases import DUMP, SYSTEM, place_of


@dataclass(frozen=True)
class DumpDatabase(Step):
    """Saves one complete dump. It is a copy for emergencies, and is not restored by `migrate`."""

    kind: ClassVar[str] = "dump-database"
    verbs: ClassVar[tuple[str, ...]] = ()
    timeout: ClassVar[float] = 3600.0
    stays: ClassVar[bool] = True
    namespace: str
    member: str
    container: str

    @property
    def name(self) -> str:
        return f"dump:source/{self.member}/{self.container}"

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, DUMP, "", f"{context.key}-{self.member.replace('/', '-')}-{self.container}.sql")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"complete": True}

    def sent_only(self, context: Context) -> Fields:
        return place_of(context, "source", self.member, self.container)

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()
