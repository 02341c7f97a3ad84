"""Shortens the pause before an app stops on K3s, by seeing that each Pod of Traefik leads to the relay (docs/reference/traffic.md).

Traefik applies a change at once, and a further one only two seconds later (facts/traefik#how-soon-a-change-is-served). So the Service goes from the
app alone to the relay alone in one change. A Pod of Traefik that then connects to the relay cannot have the app among its servers any more.
"""

from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import AppInventory, Change, Host, value_at
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.route_addresses import TRAEFIK, is_service_of
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.traffic.answers.asking import Place, ask
from portkey_migrate.traffic.relays import haproxy
from portkey_migrate.traffic.relays.cilium_rules import once_cilium_follows
from portkey_migrate.traffic.relays.discovery import service_selects
from portkey_migrate.traffic.relays.objects import relay_pods
from portkey_migrate.traffic.relays.selections import SelectOnlyRelays
from portkey_migrate.traffic.relays.steps import Settle

#: Seconds after which a request is given up. One that has reached the relay would wait there until the app runs again.
_PATIENCE = 0.2
_NEXT_LOOK = 0.05
#: Seconds for the requests that Traefik has sent to the app before it followed.
_LAST_REQUESTS = 0.5


def telling_host(inventory: AppInventory) -> Host | None:
    """A host that stands for all routes of the app. None: Traefik would need several changes, one for each Service and each kind of route."""
    hosts = [host for host in inventory.hosts if host.service]
    ways = {(host.service_ref("source"), host.kind, host.served_by) for host in hosts}
    if len(ways) != 1 or inventory.platforms.get("source", {}).get("ingress") != TRAEFIK:
        return None
    return next((host for host in hosts if host.path), None)


class AwaitTraefik(Settle):
    """A pause that ends early if each Pod of Traefik is seen at the relay. A login in front of the app, for example, prevents that."""

    kind = "await-traefik"
    at_least: float  # seconds, for kube-proxy, of which nothing shows that it has followed

    def verify(self, change: Change, context: Context) -> CheckResult:
        pause = super().verify(change, context)
        if pause.passes:
            return pause
        traefik = context.state(_Traefik, self.name, context.key)
        if not traefik.has_followed and (pause.retry_after or 0.0) > _LAST_REQUESTS:
            with suppress(Unreachable):  # the whole pause needs no permission
                traefik.has_followed = self._has_followed(context)
        if not traefik.has_followed:
            return pause.having(retry_after=_NEXT_LOOK)
        since_then = context.seconds_since(f"Traefik has followed {self.name} {context.key}")
        left = max(self._seconds_left(self.at_least, change, context), _LAST_REQUESTS - since_then)
        if left > 0:
            return pause.having(retry_after=left)
        return once_cilium_follows(ok("each Traefik Pod routes to the relay"), self.side, self.name, context)

    def _has_followed(self, context: Context) -> bool:
        inventory = inventory_of(context)
        host = telling_host(inventory)
        if host is None or not SelectOnlyRelays(self.side, self.relay.namespace, host.service).was_one_change(context):
            return False
        controllers, address = context.once(_addresses_of_traefik, context.key), inventory.address_of(host, self.side)
        if not controllers or not address:
            return False
        # Traefik also connects to a relay as a caller, if the app is its login. So the requests have to wait as well.
        answers = context.in_parallel([partial(ask, context, Place(host), address, 0.0, _PATIENCE)] * (2 * len(controllers)))
        return not any(answer.status for answer in answers) and all(self._has_connected(controller, context) for controller in controllers)

    def _has_connected(self, address: str, context: Context) -> bool:
        port, path = haproxy.status_port(self.relay.port_numbers), f"{haproxy.CALLERS}{address}"
        ask_relay = partial(kube_of(context, self.side).proxy, namespace=self.relay.namespace, port=port, path=path, timeout=_PATIENCE)
        return any(ask_relay(pod=ObjectMeta(pod).name)["status"] == haproxy.HAS_CALLED for pod in relay_pods(context, self.side, self.relay))


@dataclass
class _Traefik:
    has_followed: bool = False


def _addresses_of_traefik(context: Context, _transition: str) -> set[str]:
    """Those of the Pods of each Traefik on K3s. A Pod that is not ready counts too, because it serves its open connections."""
    return {
        address
        for service in context.list("source", "Service")
        if is_service_of(service, TRAEFIK)
        for pod in context.list("source", "Pod", ObjectMeta(service).namespace)
        if service_selects(service, ObjectMeta(pod).labels) and not is_finished(pod) and (address := value_at(pod, "status.podIP"))
    }
