"""Which system runs on a machine that has got its configuration, and what its owner has to do if that is not Talos.

A failed installation, a power cut or a wrong boot order can take Talos away at any time (facts/talos#a-failed-installation).
"""

from collections.abc import Callable, Iterable
from enum import Enum

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable, Usage
from portkey_migrate.core.model import Node, Ref
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, block, not_yet
from portkey_migrate.machines.talos.discovery import address_of
from portkey_migrate.systems.k3s import hardware
from portkey_migrate.systems.talos.api import talos_of

MACHINES = Ref("talos", "Machine", "", "")
#: Seconds of a wait between two looks at a machine. One that has just got its configuration can still answer as in maintenance.
_INTERVAL = 20.0
#: Seconds of silence that a restart does not explain.
_RESTART = 180.0
_CORRECT_THE_PLAN = "check `nameserver`, `gateway`, `installer` and the patches in phases/migration.yaml"
_BY_THE_SCREEN = "If it is off, switch it on. If the ISO has halted, remove the stick and restart it. If it finds no system, boot the ISO again"


class Running(Enum):
    """Each value follows the name of the machine in a sentence."""

    TALOS = "runs Talos with its configuration"
    MAINTENANCE = "is in maintenance mode again, so its installation has failed"
    OLD_SYSTEM = "has booted its old system again, so its installation has failed"
    OLD_SYSTEM_BESIDE_TALOS = "has booted its old system, although Talos is on another disk"
    UNKNOWN = "does not answer"


def running_on(context: Context, node: Node) -> Running:
    machine = talos_of(context).machine(address_of(context, node))
    if machine["configured"]:
        return Running.TALOS
    if machine["stage"] == "maintenance":
        return Running.MAINTENANCE
    old = old_system(context, node) if machine["stage"] == "absent" else None
    if old is None:
        return Running.UNKNOWN
    return Running.OLD_SYSTEM_BESIDE_TALOS if any(disk.has_talos for disk in old.disks) else Running.OLD_SYSTEM


def old_system(context: Context, node: Node) -> Hardware | None:
    """The hardware as the old system reports it now. None: that system does not answer. A VM has no disk from which it could start."""
    if node.vm:
        return None
    try:
        return hardware.read(context, f"{node.name}@{address_of(context, node)}")
    except Unreachable, Usage, Blocked:
        return None


def remedy(node: Node, running: Running) -> list[str]:
    match running:
        case Running.TALOS:
            return [f"if a value for {node.name} is wrong, correct it in phases/migration.yaml or its patches. The next `migrate advance` sends it"]
        case Running.MAINTENANCE | Running.OLD_SYSTEM:
            return [f"{_CORRECT_THE_PLAN}. The next `migrate advance` installs Talos again with these values"]
        case Running.OLD_SYSTEM_BESIDE_TALOS:
            return [
                f"put the disk with Talos first in the boot order of {node.name}, and restart it",
                "if Talos does not boot from that disk, erase it with `wipefs --all`. The next `migrate advance` then installs it again",
            ]
        case Running.UNKNOWN if node.board:
            return [f"check the power and the cable of {node.name}. If it still does not answer, rewrite its new card and boot from it"]
        case Running.UNKNOWN:
            return [f"look at the screen of {node.name}. {_BY_THE_SCREEN}"]


def while_talos_runs(context: Context, nodes: Iterable[Node], look: Callable[[], CheckResult]) -> CheckResult:
    """The result of `look`. Its wait ends as soon as one of these machines runs another system, and else says what the owner can do."""
    try:
        result = look()
    except Unreachable as error:
        result = not_yet(": ".join(filter(None, (error.what, error.why))), watch=MACHINES, waits_for="an answer").normal_for(120)
    if result.verdict != "not-yet":
        context.forget(_Wait)
        return result
    wait = context.once(_Wait)
    for node, running in wait.look_at(nodes):
        advice = remedy(node, running)
        if running is Running.UNKNOWN:
            message = f"{node.name} {running.value}: {advice[0]}" if wait.seconds_of_silence() > _RESTART else result.message
            result = result.changed(message=message, fix=advice).having(owner_can_mend=not node.vm)
        elif running is not Running.TALOS:
            return block(f"{node.name} {running.value}", advice, cluster="talos", owner_can_mend=True)
        elif not result.fixes:
            result = result.changed(fix=advice)
    return result


class _Wait:
    """What one wait has seen of its machines. A look can take a connection over ssh, so it is rarer than the check that waits."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._looked_at = context.clock.monotonic()
        self._answered_at = self._looked_at
        self._found: list[tuple[Node, Running]] = []

    def look_at(self, nodes: Iterable[Node]) -> list[tuple[Node, Running]]:
        if self._context.clock.monotonic() - self._looked_at >= _INTERVAL:
            self._found = [(node, running_on(self._context, node)) for node in nodes]
            self._looked_at = self._context.clock.monotonic()
            if all(running is not Running.UNKNOWN for _, running in self._found):
                self._answered_at = self._looked_at
        return self._found

    def seconds_of_silence(self) -> float:
        return self._looked_at - self._answered_at
