"""Recognises routes and Services without a workload, such as those for a NAS (docs/reference/traffic.md#routes-without-a-workload)."""

from collections.abc import Iterable
from itertools import product

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object, ObjectIndex, ObjectMeta
from portkey_migrate.inspection.network.routes import ROUTE_KINDS, other_backends, rules_of


def is_mirrored(endpoint_slice: Object) -> bool:
    """Whether Kubernetes has made an EndpointSlice from Endpoints. It deletes a copy of it (facts/kubernetes#services-without-a-selector)."""
    return ObjectMeta(endpoint_slice).labels.get("endpointslice.kubernetes.io/managed-by") == "endpointslicemirroring-controller.k8s.io"


def written_destinations(service: Object, slices: Iterable[Object]) -> list[str]:
    """The name, or the addresses with their ports, that the owner has given a Service. Those of Pods are left out."""
    if name := value_at(service, "spec.externalName"):
        return [name]
    key = ObjectKey("Service", ObjectMeta(service).namespace, ObjectMeta(service).name)
    found: set[str] = set()
    for endpoint_slice in (one for one in slices if _service_of(one) == key):
        ports: list[Object] = endpoint_slice.get("ports") or [{}]
        for endpoint, port in product(endpoint_slice.get("endpoints") or (), ports):
            if "targetRef" not in endpoint:
                found.update(f"{address}:{port.get('port', '')}" for address in endpoint["addresses"])
    return sorted(found)


class ExternalServices:
    """The Services of a cluster that lead to a name, or to addresses that their owner has written."""

    def __init__(self, index: ObjectIndex) -> None:
        self._index = index
        slices = (index.objects[key] for key in index.of_kind("EndpointSlice"))
        self._slices = grouped((_service_of(endpoint_slice), endpoint_slice) for endpoint_slice in slices)
        self.keys = frozenset(filter(self._is_external, index.of_kind("Service")))

    def behind(self, route: ObjectKey) -> set[ObjectKey]:
        """The external Services to which a route leads."""
        return self._backends(route) & self.keys

    def needs_no_workload(self, key: ObjectKey) -> bool:
        """Whether an object is an external Service, a route to one, or a route that the ingress controller answers itself, as with a redirect."""
        if key.kind not in ROUTE_KINDS:
            return key in self.keys
        if self._backends(key):
            return bool(self.behind(key))
        route = self._index.objects[key]
        return bool(value_at(route, "spec.rules") or value_at(route, "spec.routes")) and not other_backends(route)

    def endpoints_of(self, service: ObjectKey) -> ObjectKey | None:
        """The Endpoints of an external Service. That kind is not listed, so a mirrored slice shows that they exist."""
        has_endpoints = service in self.keys and any(map(is_mirrored, self._slices.get(service, ())))
        return service._replace(kind="Endpoints") if has_endpoints else None

    def destinations(self, service: ObjectKey) -> list[str]:
        """The name or the addresses to which a Service leads."""
        if name := value_at(self._index.objects[service], "spec.externalName"):
            return [name]
        return [endpoint["addresses"][0] for endpoint in self._endpoints(service) if endpoint.get("addresses")]

    def _is_external(self, service: ObjectKey) -> bool:
        """A program such as Patroni writes the addresses of its own Pods for a Service without a selector."""
        spec = self._index.objects[service].get("spec") or {}
        if spec.get("selector") or service in self._index.owners:
            return False
        return not any("targetRef" in endpoint for endpoint in self._endpoints(service))

    def _endpoints(self, service: ObjectKey) -> list[Object]:
        return [*(endpoint_slice.get("endpoints") or ()) for endpoint_slice in self._slices.get(service, ())]

    def _backends(self, route: ObjectKey) -> set[ObjectKey]:
        backends = [*rule.backends for rule in rules_of(route, self._index.objects)]
        return {backend.service for backend in backends}


def _service_of(endpoint_slice: Object) -> ObjectKey:
    return ObjectKey("Service", ObjectMeta(endpoint_slice).namespace, ObjectMeta(endpoint_slice).labels.get("kubernetes.io/service-name", ""))
