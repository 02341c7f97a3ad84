"""Asks a K3s node which other volumes reach the files of a copied one through a symbolic link. Without SSH to the node, none is found."""

from collections.abc import Sequence
from contextlib import suppress
from shlex import join

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import Ref
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.nodes.machine_data import HOST_PATHS
from portkey_migrate.inspection.storage.folder_access import Access, FolderAccesses, Place
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.output import not_understood


def linked_to(context: Context, own: Access, accesses: FolderAccesses) -> list[Access]:
    """The accesses whose paths lie in each other with `own` only after their links are followed."""
    if len(own.places) != 1 or own.share:
        return []
    (place,) = own.places
    known = accesses.beside(own)
    pairs = [
        (other, theirs)
        for theirs, other in accesses.on_host(place.host)
        if other not in known and not own.contains(other) and (HOST_PATHS in (own.key, other.key) or theirs.path[:-1] != place.path[:-1])
    ]
    real = _without_links(context, [place, *(theirs for _, theirs in pairs)]) if pairs else {}
    if not real:
        return []
    return [*dict.fromkeys(other for other, theirs in pairs if real[place] in real[theirs].upwards() or real[theirs] in real[place].upwards())]


def _without_links(context: Context, places: Sequence[Place]) -> dict[Place, Place]:
    """For places of one node. It is empty if the node cannot be asked."""
    name = places[0].host
    machine = f"{name}@{address_of(context.get(Ref('source', 'Node', '', name)).object)}"
    has_access = False
    with suppress(MigrateError, KeyError, ValueError):  # an owner whose nodes are not converted needs no access to them
        has_access = hosts_of(context).lets_root_in(machine)
    if not has_access:
        return {}
    folders = join(f"/{'/'.join(place.path)}" for place in places)
    output = hosts_of(context).output(machine, f'for path in {folders}; do realpath "$path" || echo "$path"; done')
    if len(paths := output.splitlines()) != len(places):
        raise not_understood("the links of a directory", "realpath", output)
    return {place: Place.of(name, path) for place, path in zip(places, paths, strict=True)}
