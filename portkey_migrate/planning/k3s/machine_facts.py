"""What `migrate init` learns from the machines of K3s themselves. It changes nothing on them, and goes on without one that does not answer."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from portkey_migrate.core.errors import MigrateError, Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.ports import Tasks
from portkey_migrate.systems.k3s import hardware
from portkey_migrate.systems.k3s.hosts import Hosts, Machine
from portkey_migrate.systems.k3s.mounts import Location, locate
from portkey_migrate.systems.k3s.processor import Processor, read_processor

#: Seconds. A little more than ssh waits for a connection, so that it can give its own reason.
LOGIN_TIMEOUT = 12.0


@dataclass(frozen=True)
class MachineFacts:
    """One machine. All is empty if it was not read."""

    hardware: Hardware = field(default_factory=Hardware)
    processor: Processor | None = None
    name_servers: tuple[str, ...] = ()
    folders: Mapping[str, Location] = field(default_factory=dict)
    unread: str = ""  # why it could not be read
    remedy: str | Fix = ""


def read_machines(hosts: Hosts, tasks: Tasks, folders: Mapping[Machine, Collection[str]]) -> dict[str, MachineFacts]:
    """The facts by the name of the machine. All are read side by side, each with the disks of its `folders`."""
    jobs = [(machine.name, partial(_read, hosts, str(machine), paths)) for machine, paths in folders.items()]
    found = {}
    for machine, result in zip(folders, tasks.run_all(jobs), strict=True):
        if isinstance(result, MigrateError):
            found[machine.name] = MachineFacts(unread=result.why or result.what)
        elif isinstance(result, BaseException):
            raise result
        else:
            found[machine.name] = result
    return found


def _read(hosts: Hosts, machine: str, folders: Collection[str]) -> MachineFacts:
    reason, remedy = hosts.obstacle(machine, timeout=LOGIN_TIMEOUT)
    if reason:
        return MachineFacts(unread=reason, remedy=remedy)
    read = partial(hosts.output, machine)
    locations = {}
    for folder in folders:
        with suppress(Unreachable):  # a folder that does not exist yet stays a decision
            locations[folder] = Location.parse(read(locate(folder)))
    return MachineFacts(hardware.read_devices(hosts, machine), read_processor(read), hardware.read_name_servers(read), locations)
