"""The Ceph cluster that both Kubernetes clusters use: RBD images with snapshots and clients, and the blocklist.

For the verdict, an image also records which writes it contains, and when each client had it open for writing. The rest behaves as measured: a
frozen client remains listed as a watcher for 30 s, a thawed one continues to write, and only the blocklist stops it. Like the real one, it does
not know that its clients belong to two Kubernetes clusters.

Reproduces facts/ceph#watchers, facts/ceph#frozen-writers, facts/ceph#two-writers, facts/ceph#blocklist and facts/simplifications#volumes.
"""

import math
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.lab.storage.records import Records, union

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


POOL = "ceph-blockpool"
#: Seconds for which a silent client remains listed as a watcher (facts/ceph#watchers).
WATCHER_TIMEOUT = 30.0
#: The data from before the lab started, so that an image is never empty.
INITIAL_RECORDS: Records = ((-1_000_000, 0),)

NodeKey = tuple[str, str]  # cluster, node


class WritePeriod(NamedTuple):
    """The time during which a client had the image open for writing."""

    start: float
    end: float
    at: NodeKey


class Snapshot(NamedTuple):
    id: int
    name: str
    t: float
    content: Records


@dataclass
class Client:
    """A node that has mapped an image."""

    at: NodeKey
    address: str  # 192.168.0.12:0/3752621242
    number: int
    cookie: int
    opened: float  # start of its writes; -1 while it is frozen or blocked
    frozen: float | None = None
    blocked: bool = False  # its writes fail with 108, even after its entry is removed (facts/ceph#blocklist)

    @property
    def writes(self) -> bool:
        return self.frozen is None and not self.blocked


@dataclass
class Image:
    pool: str
    name: str
    id: str
    size: int
    item: str  # the data item: namespace/claim; "" for a temporary copy
    base: Records
    since: float  # writes after this time are not in `base` yet
    created: float
    snapshots: list[Snapshot] = field(default_factory=list)
    clients: dict[NodeKey, Client] = field(default_factory=dict)
    ended: list[Client] = field(default_factory=list)  # clients whose machine was switched off: still listed for a while
    write_periods: list[WritePeriod] = field(default_factory=list)


class Ceph:
    """The part `ceph` of the simulation."""

    def __init__(self) -> None:
        self.images: dict[tuple[str, str], Image] = {}
        self.blocklist: dict[str, float] = {}  # address → end time
        self.caps = {"blocklist-rm": True}
        self.last_client_number = 4000
        self.deleted: list[Image] = []  # deleted images, which may contain the only copy of a write

    # ---- images ----

    def create_image(self, world: Simulation, pool: str, name: str, size: int, item: str, base: Records = ()) -> Image:
        image_id = f"{world.rng('ceph/ids').getrandbits(48):012x}"
        image = self.images[pool, name] = Image(pool, name, image_id, size, item, base, world.now, world.now)
        return image

    def remove_image(self, world: Simulation, image: Image) -> bool:
        """Returns False if the image has watchers (exit status 16)."""
        if self.watchers(world, image):
            return False
        del self.images[image.pool, image.name]
        self.deleted.append(image)
        return True

    def content(self, world: Simulation, image: Image) -> Records:
        """All records that the image contains now."""
        return union(image.base, world.environment.users.records_in(image.name, image.since, world.now))

    def restart_records(self, world: Simulation) -> None:
        """Moves the writes so far into each image's `base`, and starts new counts."""
        for image in self.images.values():
            image.base, image.since = self.content(world, image), world.now
            image.write_periods.clear()
            for client in image.clients.values():
                if client.opened >= 0:
                    client.opened = world.now

    # ---- clients ----

    def map_image(self, world: Simulation, at: NodeKey, node_ip: str, image: Image, *, writes: bool = True) -> Client:
        """A node maps an image. `writes=False`: nothing on the node writes to it."""
        draw = world.rng(f"ceph/clients/{'/'.join(at)}")
        self.last_client_number += 1
        address = f"{node_ip}:0/{draw.randrange(10**9, 4 * 10**9)}"
        client = image.clients[at] = Client(at, address, self.last_client_number, draw.randrange(10**14, 2 * 10**14), world.now if writes else -1.0)
        world.environment.users.update(world)
        return client

    def unmap_image(self, world: Simulation, at: NodeKey, image: Image) -> None:
        client = image.clients.pop(at, None)
        if client is not None:
            self._end_writes(world, image, client)
        world.environment.users.update(world)

    def freeze_client(self, world: Simulation, at: NodeKey) -> None:
        """A node froze, with all its clients."""
        for image in self.images.values():
            client = image.clients.get(at)
            if client is not None and client.frozen is None:
                self._end_writes(world, image, client)
                client.frozen = world.now

    def thaw_client(self, world: Simulation, at: NodeKey) -> None:
        """The node's clients register again and continue to write, unless they are on the blocklist.

        So do those that Ceph no longer listed as watchers (facts/ceph#frozen-writers).
        """
        for image in self.images.values():
            client = image.clients.get(at)
            if client is None or client.frozen is None:
                continue
            client.frozen = None
            if client.writes:
                client.opened = world.now

    def end_client(self, world: Simulation, at: NodeKey) -> None:
        """A node was switched off, with all its clients."""
        for image in self.images.values():
            client = image.clients.pop(at, None)
            if client is not None:
                self._end_writes(world, image, client)
                client.frozen = world.now if client.frozen is None else client.frozen
                image.ended.append(client)

    def watchers(self, world: Simulation, image: Image) -> list[Client]:
        """As `rbd status` lists them."""
        image.ended = [one for one in image.ended if one.frozen is not None and world.now - one.frozen < WATCHER_TIMEOUT]
        clients = [*image.clients.values(), *image.ended]
        out = [one for one in clients if not one.blocked and (one.frozen is None or world.now - one.frozen < WATCHER_TIMEOUT)]
        return sorted(out, key=lambda one: one.number)

    def writable(self, at: NodeKey, image: Image) -> bool:
        client = image.clients.get(at)
        return client is not None and client.writes

    # ---- snapshots ----

    def snapshot(self, world: Simulation, image: Image, name: str) -> Snapshot:
        snapshot = Snapshot(max((one.id for one in image.snapshots), default=3) + 1, name, world.now, self.content(world, image))
        image.snapshots.append(snapshot)
        return snapshot

    # ---- the blocklist ----

    def blocked_addresses(self, now: float) -> dict[str, float]:
        return {address: until for address, until in sorted(self.blocklist.items()) if until > now}

    def block_client(self, world: Simulation, address: str, until: float) -> None:
        """The client's next write fails. The command itself returns later (facts/ceph#blocklist)."""
        self.blocklist[address] = until
        for image in self.images.values():
            for client in image.clients.values():
                if client.address == address:
                    self._end_writes(world, image, client)
                    client.blocked = True
        world.environment.users.update(world)

    # ---- private ----

    @staticmethod
    def _end_writes(world: Simulation, image: Image, client: Client) -> None:
        """Ends the client's writes now."""
        if client.opened >= 0:
            image.write_periods.append(WritePeriod(client.opened, world.now, client.at))
            client.opened = -1.0


def write_periods(image: Image) -> list[WritePeriod]:
    """All times during which the image was open for writing, including those that last."""
    return image.write_periods + [WritePeriod(client.opened, math.inf, client.at) for client in image.clients.values() if client.opened >= 0]
