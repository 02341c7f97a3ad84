"""Numbers of bytes: their units, and how messages write them."""

lazy from pydantic import ByteSize

MIB = 2**20
GIB = 2**30


def size_text(size: float) -> str:
    """A number of bytes in the largest unit that fits, as `1.5 MiB`."""
    return ByteSize(size).human_readable(separator=" ")
