"""Makes inventories of apps with what `read_inventory` and `with_fences` record for each move."""

from dataclasses import replace

from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.model import AppInventory, Host, Member, Volume
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.relays import BY_RELAYS, Relay, RelayPort
from portkey_migrate.core.model.ways import REBIND


def inventory_with(*members: Member, name: str = "app", **fields) -> AppInventory:
    """An app that has only these workloads, and that no Service selects. `fields` replace those of the inventory."""
    inventory = AppInventory(
        applications=(),
        members=members,
        hosts=(),
        secrets=(),
        source_address="",
        target_address="",
        owned=tuple(f"{member.kind}/{member.namespace}/{member.name}" for member in members),
        own_name=own_name(name),
        fences={"source": BY_POLICY, "target": BY_POLICY},
        traffic=BY_RELAYS,
    )
    return replace(inventory, **fields)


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
    """An app with one workload, its relay and one host. All its objects have the name of the app, and are in a namespace of this name."""
    kinds = ["Deployment", "Service", "Ingress", *(["ReplicationSource"] if backup else [])]
    owned = [f"{kind}/{name}/{name}" for kind in kinds]
    owned += [f"Secret/{name}/{secret}" for secret in (*secrets, tls_secret) if secret]
    owned += [f"PersistentVolumeClaim/{volume.namespace}/{volume.claim}" for volume in volumes if not volume.folder]
    return inventory_with(
        Member("Deployment", name, 1, name),
        name=name,
        applications=(name,),
        hosts=(Host(host or f"{name}.example", path, name, name, name, port, tls_secret),),
        secrets=tuple(f"{name}/{secret}" for secret in secrets),
        source_address=addresses[0],
        target_address=addresses[1],
        volumes=volumes,
        backups=(f"{name}/{name}",) if backup else (),
        owned=tuple(owned),
        relays=(Relay(name, own_name(name), {"app": name}, {"app": name}, (RelayPort(port),)),),
    )


def make_image(name: str, image: str, *, pool: str = "ceph-block", csi_secrets: tuple[str, ...] = ()) -> Volume:
    """A claim of this name, in a namespace of this name, with an RBD image."""
    return Volume(name, name, "pvc-1", "1Gi", "ceph-block", pool, image, csi_secrets, way=REBIND)
