"""Output of another program that is changed, empty or cut off. It is unknown, and must never be taken for "there is nothing"."""

from collections.abc import Iterator
from contextlib import contextmanager

from portkey_migrate.core.errors import Unreachable

_QUOTED = 200  # characters


def not_understood(what: str, program: str, output: str | None) -> Unreachable:
    """The error for an answer to a question about `what`. `output`: None if it can contain secrets."""
    printed = "something unexpected" if output is None else ascii(output[:_QUOTED]) if output.strip() else "nothing"
    return Unreachable(f"the answer of {program} about {what} could not be parsed", why=f"it printed {printed}")


@contextmanager
def parsing(what: str, program: str, output: str | None) -> Iterator[None]:
    """Turns a parser's failure into `not_understood`. So a parser takes each value that it needs by its key, without a default."""
    try:
        yield
    except ValueError, LookupError, TypeError, AttributeError:
        raise not_understood(what, program, output) from None
