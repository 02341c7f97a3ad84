"""The shell scripts that run in the container of a database server. They need only a POSIX shell and the programs of the server.

Each engine has one file with a function for each action. `login` tries the users and passwords that the container's environment names
(facts/databases#logins), so no password leaves the container.
"""

from collections.abc import Sequence
from importlib.resources import files
from importlib.resources.abc import Traversable
from typing import Literal

from portkey_migrate.core.text import shell_line

Action = Literal["describe", "count", "dump", "restore"]

#: How the last line of a complete dump begins, for each engine.
END_MARKS = {
    "postgres": ("-- PostgreSQL database cluster dump complete", "-- The dump of one database is complete"),
    "mariadb": ("-- Dump completed on ",),
}


def command(engine: str, action: Action, *arguments: str) -> Sequence[str]:
    """The words that run an action. The arguments reach it as arguments, never as a part of the script."""
    script = "\n".join(file.read_text() for file in _files_of(engine))
    return ["sh", "-c", f'{script}\n"$@"', "sh", action, *arguments]


def typed_command(engine: str, action: Action, *arguments: str) -> str:
    """The same command on one line, for the operator's shell, which reads the script from the installed files."""
    return f"""sh -c "$(cat {shell_line(_files_of(engine))})"'; "$@"' {shell_line(["sh", action, *arguments])}"""


def _files_of(engine: str) -> list[Traversable]:
    return [files(__name__).joinpath(name) for name in ("common.sh", f"{engine}.sh")]
