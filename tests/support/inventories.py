"""Makes the inventory of an app that has one workload and one host."""

from dataclasses import replace

from portkey_migrate.core.model import AppInventory, Host, Member, Volume
from portkey_migrate.core.model.relays import BY_RELAYS, Relay, RelayPort


def make_inventory(
    name: str,
    *volumes: Volume,
    host: str = "",
    path: str = "/",
    port: int = 80,
    tls_secret: str = "",
    secrets: tuple[str, ...] = (),
    addresses: tuple[str, str] = ("192.0.2.31", "192.0.2.32"),
    backup: bool = False,
) -> AppInventory:
    """All its objects have the name of the app, and are in a namespace of this name."""
    members = (Member("Deployment", name, 1, name),)
    hosts = (Host(host or f"{name}.example", path, name, name, name, port, tls_secret),)
    backups = (f"{name}/{name}",) if backup else ()
    return AppInventory((name,), members, hosts, tuple(f"{name}/{secret}" for secret in secrets), *addresses, volumes, backups)


def with_relay(inventory: AppInventory) -> AppInventory:
    """As a new move records it. Without this, an inventory is that of a move which an earlier release has begun."""
    (name,) = inventory.namespaces
    relay = Relay(name, name, {"app": name}, {"app": name}, (RelayPort(80),))
    return replace(inventory, traffic=BY_RELAYS, relays=(relay,))


def make_image(name: str, image: str, *, pool: str = "ceph-block", csi_secrets: tuple[str, ...] = ()) -> Volume:
    """A claim of this name, in a namespace of this name, with an RBD image."""
    return Volume(name, name, "pvc-1", "1Gi", "ceph-block", pool, image, csi_secrets)
