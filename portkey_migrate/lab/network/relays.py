"""The relays and entrances that `migrate` creates: when a relay is ready, and where it carries a connection.

The lab does not run HAProxy. From the Secret that a Pod has mounted it reads the addresses of the other side and the authority.

Reproduces facts/simplifications#relays.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from portkey_migrate.lab.app_facts import RELAY, is_relay
from portkey_migrate.lab.controllers import Controller, Key, Object, is_active, is_ready, key_of, new_or_old
from portkey_migrate.lab.controllers.endpoints import SERVICE, service_backends
from portkey_migrate.lab.environment import environment_of

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: The name of an entrance's namespace, Deployment and Service.
ENTRANCE = "pm-entrance"
#: Parts of the simulation: the settings of each Pod by its uid, and the Services that have led from an entrance to a relay.
_LOADED, CIRCLES = "relay-settings", "relay-circles"
OTHER = {"source": "target", "target": "source"}
_TO = "pm-to-"
_SERVER = re.compile(r"^\s*server \S+ (\S+):(\d+)", re.MULTILINE)


class _Settings(NamedTuple):
    servers: frozenset[tuple[str, int]]  # address and port
    authority: str


def _settings(world: Simulation, cluster: str, pod: Object) -> _Settings | None:
    """What a Pod has read at its start; None while its Secret is missing. A later change of the Secret has no effect."""
    loaded: dict[str, _Settings] = world.parts.setdefault(_LOADED, {})
    uid = pod["metadata"]["uid"]
    if uid not in loaded:
        name = next(volume["secret"]["secretName"] for volume in pod["spec"]["volumes"] if "secret" in volume)
        secret = world.store.get(cluster, "Secret", pod["metadata"]["namespace"], name)
        if secret is None:
            return None
        servers = _SERVER.findall(base64.b64decode(secret["data"]["haproxy.cfg"]).decode())
        loaded[uid] = _Settings(frozenset((address, int(port)) for address, port in servers), secret["data"]["ca.crt"])
    return loaded[uid]


def reaches_entrance(world: Simulation, cluster: str, relay: Object) -> bool:
    """Whether a relay's Pod knows the port of a node of the other cluster on which an entrance with the same authority runs."""
    far, own, runs = OTHER[cluster], _settings(world, cluster, relay), environment_of(world).runs_containers
    service = world.store.get(far, "Service", ENTRANCE, ENTRANCE) if far in world.store.objects else None
    if own is None or service is None:
        return False
    port = service["spec"]["ports"][0]
    behind = {backend.rpartition(":")[0] for backend in service_backends(world, far, ENTRANCE, ENTRANCE, {"number": port["port"]})}
    entrances = (
        pod
        for pod in world.store.list(far, "Pod", ENTRANCE)
        if pod["status"].get("podIP") in behind and (pod["status"]["hostIP"], port["nodePort"]) in own.servers and runs(far, pod["spec"]["nodeName"])
    )
    return any((theirs := _settings(world, far, pod)) is not None and theirs.authority == own.authority for pod in entrances)


def far_backends(world: Simulation, cluster: str, relay: Object, port: int) -> tuple[str, ...]:
    """The addresses with port in the other cluster to which a connection to a relay's Pod is carried."""
    if not reaches_entrance(world, cluster, relay):
        return ()
    metadata = relay["metadata"]
    return service_backends(world, OTHER[cluster], metadata["namespace"], _TO + metadata["labels"][RELAY], {"number": port})


class RelayWatcher(Controller):
    """Probes the relays of the other cluster when the way into this one changes, and records each Service that lets connections circle."""

    name = "relay-watcher"
    kinds = frozenset({"EndpointSlice", "Node"})
    needs_api = False

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        metadata = new_or_old(old, new)["metadata"]
        if kind == "Node" or metadata["namespace"] == ENTRANCE:
            if self.get(world, "Namespace", "", ENTRANCE) is not None:
                yield (), world.latency("relay-probe", self.cluster)
        elif new is not None and (service := metadata.get("labels", {}).get(SERVICE, "")).startswith(_TO):
            pods = (self.get(world, "Pod", metadata["namespace"], endpoint["targetRef"]["name"]) for endpoint in new["endpoints"])
            if any(pod is not None and is_relay(pod) and is_active(pod) for pod in pods):
                world.parts.setdefault(CIRCLES, set()).add(f"{self.cluster}/{metadata['namespace']}/{service}")

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del key
        near = OTHER[self.cluster]
        kubelets: Any = world.controllers.get(f"{near}/kubelet")
        for pod in world.store.list(near, "Pod") if kubelets is not None else ():
            if is_relay(pod) and pod["status"].get("phase") == "Running" and is_ready(pod) != reaches_entrance(world, near, pod):
                kubelets.enqueue(key_of(pod), now)
                world.wake(kubelets.name, now)
        return None
