"""Numbers of bytes: their units, and how messages write them."""

MIB = 2**20
GIB = 2**30


def mebibytes(size: float) -> str:
    """A number of bytes as `1.5 MiB`."""
    return f"{size / MIB:.1f} MiB"
