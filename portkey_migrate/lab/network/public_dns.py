"""The zone on the internet, and external-dns, which writes the hosts of its cluster's Ingresses into it.

With the policy `sync`, it deletes the names of its owner for which its own cluster has no Ingress.

Reproduces facts/external-dns#owners-and-policies and facts/simplifications#network.
"""

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, is_ready
from portkey_migrate.lab.controllers.ingress import settings_of
from portkey_migrate.lab.objects.store import Object

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

_IMAGE = "/external-dns:"
_INTERVAL = 300.0
_EXCLUDE = "external-dns.alpha.kubernetes.io/exclude"


class Zone:
    """The part `zone` of the simulation."""

    def __init__(self) -> None:
        self.owners: dict[str, str] = {}  # name → the owner in its TXT record
        self.deleted: list[tuple[float, str, str]] = []  # time, name, and the cluster whose external-dns deleted it


class ExternalDns(Controller):
    """The programs of one cluster, wherever they run."""

    name = "external-dns"
    kinds = frozenset({"Ingress", "Pod"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Pod" and _IMAGE not in obj["spec"]["containers"][0]["image"]:
            return
        if kind == "Pod" or old is None or new is None or settings_of(old) != settings_of(new):
            yield ("sync",), _INTERVAL * math.ceil(world.now / _INTERVAL + 0.001) - world.now  # it looks every five minutes

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        ingresses = [one for one in self.list(world, "Ingress") if is_active(one)]
        hosts = {
            rule["host"]
            for one in ingresses
            if one["metadata"].get("annotations", {}).get(_EXCLUDE) != "true"
            for rule in one["spec"].get("rules", ())
            if rule.get("host")
        }
        records = world.zone.owners
        for pod in self.list(world, "Pod"):
            container = pod["spec"]["containers"][0]
            if _IMAGE not in container["image"] or not is_ready(pod):
                continue
            options = dict(one.removeprefix("--").partition("=")[::2] for one in container.get("args", ()))
            owner = options.get("txt-owner-id", "default")
            for host in sorted(hosts):
                records.setdefault(host, owner)
            if options.get("policy", "sync") == "sync":
                for host in sorted(name for name, other in records.items() if other == owner and name not in hosts):
                    del records[host]
                    world.zone.deleted.append((now, host, self.cluster))
