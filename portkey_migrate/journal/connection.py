"""Runs the statements of SQLModel on a connection that `file.py` or `read.py` has opened and checked.

The owner of the connection begins and ends transactions itself. It is in autocommit mode, so a statement outside of one leaves none open.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from contextvars import ContextVar

from sqlalchemy import Connection, NullPool, event
from sqlalchemy.engine import ExceptionContext
from sqlmodel import create_engine

_opened: ContextVar[sqlite3.Connection] = ContextVar("opened")
#: One engine serves all connections, because it keeps the compiled statements.
_ENGINE = create_engine("sqlite://", creator=lambda: _opened.get(), poolclass=NullPool, pool_reset_on_return=None)  # noqa: PLW0108 - a creator with a parameter is given the pool's record


@event.listens_for(_ENGINE, "handle_error")
def _unwrap(context: ExceptionContext) -> BaseException:
    """Raises the error of sqlite3 itself, by which `commit.py` recognizes a failed write. The wrapper would also print the values of the row."""
    context.is_disconnect = False  # otherwise Ctrl-C during a query closes the connection, and the held statements are lost
    return context.original_exception


@contextmanager
def connected(db: sqlite3.Connection) -> Iterator[Connection]:
    """SQLModel's view of `db`. Both are closed at the end."""
    with closing(db):
        token = _opened.set(db)
        try:
            connection = _ENGINE.connect()
        finally:
            _opened.reset(token)
        try:
            yield connection
        finally:
            with suppress(sqlite3.ProgrammingError):  # `db` is closed already
                connection.close()


# An engine rolls back its first connection, which would end the transaction of a reader.
with connected(sqlite3.connect(":memory:")):
    pass
