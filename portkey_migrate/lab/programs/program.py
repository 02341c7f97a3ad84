"""Programs in containers whose work matters to the lab. All other containers only run.

A program is recognised by its name among the words of a container's command: `python -m volume_copy …`.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.lab.objects.store import Object

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: The kubelet needs the names without the programs, which `PROGRAMS` in `containers.py` lists.
NAMES = frozenset({"pull_only", "restic", "volume_copy"})


class Exit(NamedTuple):
    """The process has ended with this status."""

    status: int


class Program:
    """The process of one container. Its attributes are its memory, and `log` is what it has printed."""

    def __init__(self, cluster: str, pod: Object, arguments: Sequence[str]) -> None:
        self.cluster, self.pod, self.arguments = cluster, pod, arguments
        self.log: list[str] = []

    def step(self, world: Simulation, now: float) -> float | Exit | None:
        """Does what is due. Returns when to continue, or how it has ended. None: it waits for somebody else."""
        raise NotImplementedError

    def stop(self, world: Simulation) -> None:
        """The process was killed."""


def words_of(pod: Object) -> tuple[str, list[str]]:
    """The name of a Pod's program and its arguments; "" if it runs none of these."""
    for container in pod["spec"]["containers"]:
        words = [str(word) for word in (*(container.get("command") or ()), *(container.get("args") or ()))]
        for n, word in enumerate(words):
            name = word.rpartition("/")[2].removesuffix(".py")
            if name in NAMES:
                return name, words[n + 1 :]
    return "", []
