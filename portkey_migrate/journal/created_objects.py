"""Records the uids of the objects that steps have created. A rollback deletes no others."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager

from sqlalchemy import Connection

from portkey_migrate.core.model import Ref
from portkey_migrate.journal import statements
from portkey_migrate.journal.commit import Commits, Question
from portkey_migrate.journal.queries import Queries, T


class CreatedObjects(Queries):
    """Adds the uids to the journal. A row can have several: a request without a reply may take effect after its object was deleted."""

    def __init__(self, commits: Commits) -> None:
        self._commits = commits

    def created_uids(self, transition: int) -> Mapping[tuple[int, Ref], tuple[str, ...]]:
        """The recorded uids by row and object."""

        def query(db: Connection) -> Mapping[tuple[int, Ref], tuple[str, ...]]:
            uids: dict[tuple[int, Ref], tuple[str, ...]] = {}
            for n, ref, uid in db.execute(statements.CREATED_UIDS, {"its_transition": transition}).all():
                key = (n, Ref(*json.loads(ref)))
                uids[key] = (*uids.get(key, ()), uid)
            return uids

        return self._answer((statements.CREATED_UIDS, transition), query)

    def record_uid(self, transition: int, n: int, ref: Ref, uid: str) -> None:
        """Records a uid with the next commit. A known uid is not recorded again."""
        if uid not in self.created_uids(transition).get((n, ref), ()):
            stored = json.dumps([ref.system, ref.kind, ref.namespace, ref.name])
            self._commits.hold(statements.ADD_CREATED_UID, {"transition": transition, "n": n, "ref": stored, "uid": uid})

    def _read(self) -> AbstractContextManager[Connection]:
        return self._commits.read()

    def _answer(self, question: Question, query: Callable[[Connection], T]) -> T:
        return self._commits.answer(question, query)
