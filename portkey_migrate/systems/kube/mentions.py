"""Replaces each value of a Secret with what it mentions, so that rules can read Secrets like ConfigMaps while the values stay in this package.

A mention is a name or an address that another object of the cluster shows anyway, a private network, or a kind of device.
`postgres://shop:PASSWORD@db/shop` becomes `db.shop.svc` if that Service exists.
"""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence

from portkey_migrate.core.cluster.managed_fields import Object
from portkey_migrate.core.cluster.named_addresses import networks_in, services_in
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey

#: The field that a Secret has in place of `data` among all objects of K3s.
MENTIONS = "mentions"

_NAME = re.compile(r"(?<![\w.@-])[\w.-]+")
_DEVICES = ("/dev/ttyUSB", "/dev/ttyACM", "/dev/serial", "/dev/bus/usb", "/dev/hidraw", "/dev/dvb", "/dev/video")
#: Only under such a key is a single word a name. A user or a password can be `postgres` too.
_KEY_OF_A_NAME = re.compile(r"(host|server|service|addr|address|endpoint|broker|job)[-_.]?(name)?$", re.IGNORECASE)


class Mentions:
    """What the Secrets of a cluster can mention."""

    def __init__(self, objects: Mapping[str, Sequence[Object]]) -> None:
        """`objects`: of the cluster, by kind."""
        services = objects.get("Service", ())
        self._known = set(map(ObjectKey.of, (*services, *objects.get("Job", ()))))
        self._cluster_ips = set(networks_in(str([value_at(service, "spec.clusterIP") for service in services])))
        of_nodes = networks_in(str([value_at(node, "spec.podCIDR") for node in objects.get("Node", ())]))
        self._inside = {*of_nodes, *self._cluster_ips}
        self._hosts: set[str] = set()
        for kind, routes in objects.items():
            if kind == "Ingress" or "Route" in kind:
                self._hosts.update(name for name in _NAME.findall(str([route.get("spec") for route in routes])) if "." in name)

    def of(self, secret: Object) -> dict[str, str]:
        """The keys of a Secret that mention something, each with its mentions as one text."""
        found = {}
        for key, stored in (secret.get("data") or {}).items():
            try:
                text = base64.b64decode(stored or "").decode().strip()
            except ValueError:  # no text
                continue
            if re.fullmatch(r"[\w-]*", text) and not _KEY_OF_A_NAME.search(key):
                continue
            if mentioned := {*self._names(text, secret["metadata"]["namespace"]), *self._addresses(text)}:
                found[key] = " ".join(sorted(mentioned))
        return found

    def _names(self, text: str, namespace: str) -> Iterator[str]:
        yield from (f"{key.name}.{key.namespace}.svc" for key in services_in(text, namespace) if key in self._known)
        yield from (device for device in _DEVICES if device in text)
        for name in _NAME.findall(text):
            if name in self._hosts:
                yield name
            elif ObjectKey("Job", namespace, name) in self._known:
                yield f"job/{name}"

    def _addresses(self, text: str) -> Iterator[str]:
        """A list of networks that reaches into the cluster is mentioned with all its private ones, because one of them may be that of Talos."""
        named = networks_in(text)
        yield from (str(network.network_address) for network in self._cluster_ips.intersection(named))
        ranges = [network for network in named if network.num_addresses > 1 and (network.is_private or not network.prefixlen)]
        if any(any(map(network.overlaps, self._inside)) for network in ranges):
            yield from map(str, ranges)
