"""Earlier releases have counted the rows of one database of PostgreSQL, and left its name out of the names of its tables."""

from collections.abc import Mapping


def with_recorded_names(now: Mapping[str, int], recorded: Mapping[str, int]) -> dict[str, int]:
    """A new count, under the names of the recorded one. That lacks the name of the database, so it cannot be converted by itself."""
    rows: dict[str, int] = {}
    for table, number in now.items():
        server, _, with_database = table.partition(" ")
        without_database = f"{server} {with_database.partition('/')[2]}"
        name = without_database if table not in recorded and without_database in recorded else table
        rows[name] = max(number, rows.get(name, 0))
    return rows
