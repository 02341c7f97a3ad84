"""The pools of addresses that a plan gives to Talos: one for each pool of K3s, in the same network and for the same Services."""

from collections import Counter
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address
from typing import Any, NamedTuple

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import decide
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform.addresses import reserved
from portkey_migrate.systems.talos.network import gateway
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.pools import Pool, Range, address_range, network_of, ranges_of

_SIZE = 10  # addresses of a range
_LAST = 250  # the last address of a network that is proposed
#: The labels that tell the Services of one namespace apart, and that stay when a chart is installed again.
_LASTING_LABELS = ("app", "app.kubernetes.io/name", "app.kubernetes.io/component", "app.kubernetes.io/instance", "traefik.io/service-name")


class _OwnPool(NamedTuple):
    """A pool of K3s other than the usual one."""

    name: str
    near: IPv4Address  # its first address
    services: Sequence[ObjectKey]


class FreeRanges:
    """Gives out addresses that K3s does not use, assuming that a network has 256. What else is in a network cannot be known, so the plan asks."""

    def __init__(self, home: Home) -> None:
        machines = [found for machine in home.machines for found in address_range([machine.address])]
        self._of_machines = next((first for first, _ in machines), None)
        self._used = [*machines, *(found for pool in _pools_of_k3s(home) for found in ranges_of(pool.manifest))]
        gateways = (gateway(machine.facts.hardware, machine.address) for machine in home.machines)
        self._used += [*address_range([address]) for address in (*home.api_addresses, *gateways)]
        self._used += [*address_range(published_addresses(service)) for service in home.source.all("Service")]

    def take(self, near: IPv4Address | None = None) -> tuple[str, str] | None:
        """A range in the network of an address, or else in that of the machines. None: there is none, or no network is known."""
        inside = near or self._of_machines
        for last in range(_LAST, _SIZE, -_SIZE) if inside is not None else ():
            stop = network_of(str(inside)).network_address + last
            found: Range = (stop - _SIZE + 1, stop)
            if not any(low <= stop and found[0] <= high for low, high in self._used):
                self._used.append(found)
                return str(found[0]), str(stop)
        return None


def _pools_of_k3s(home: Home) -> list[Pool]:
    found = (Pool(product, manifest) for product in pools.LOAD_BALANCERS for manifest in home.source.all(product.pool_kind))
    return [pool for pool in found if any(ranges_of(pool.manifest))]


def _first_address(pool: Pool) -> IPv4Address:
    return next(ranges_of(pool.manifest))[0]


def _balanced(home: Home) -> dict[ObjectKey, list[str]]:
    services = {key: home.assignment.objects[key] for key in home.assignment.index.of_kind("Service")}
    return {key: published_addresses(service) for key, service in services.items() if value_at(service, "spec.type") == "LoadBalancer"}


def _own_pools(home: Home) -> list[_OwnPool]:
    """All but the one that a new Service in the network of the machines gets. The usual pool of Talos takes the place of that."""
    found = _pools_of_k3s(home)
    networks = {network_of(machine.address) for machine in home.machines if pools.ipv4_network(machine.address)}
    beside_machines = [pool for pool in found if network_of(str(_first_address(pool))) in networks]
    usual = min(beside_machines, key=_is_restricted, default=None)
    own = []
    for pool in (pool for pool in found if pool is not usual):
        services = [key for key, addresses in _balanced(home).items() if any(map(pool.contains, addresses))]
        own.append(_OwnPool(pool.name, _first_address(pool), services))
    return own


def _is_restricted(pool: Pool) -> bool:
    spec = pool.manifest["spec"]
    return spec.get("autoAssign") is False or bool(spec.get("serviceAllocation") or spec.get("serviceSelector"))


def _name_beside(usual: str, name: str) -> str:
    return f"{name}-of-k3s" if name == usual else name


def has_several_networks(home: Home) -> bool:
    return len({network_of(str(_first_address(pool))) for pool in _pools_of_k3s(home)}) > 1


def doubts(home: Home) -> Iterator[str]:
    """For a plan that writes the pools of Talos."""
    has_bgp = any("BGP" in kind and objects for kind, objects in home.source.objects.items())
    if has_bgp and (names := [pool.name for pool in _own_pools(home) if pool.services]):
        yield f"K3s uses BGP, and the plan announces IP addresses only on L2. If the pool {listed(names)} needs BGP, set that up on Talos yourself."


# ---- Cilium ----


def for_cilium(home: Home) -> list[dict[str, Any]]:
    """The pool `talos`, one for each reserved address, and those of K3s. Cilium takes any pool that selects a Service, so only one may.

    A selector cannot name pairs of a namespace and a name. So a Service that shares its name with one of another pool gets a pool of its own.
    """
    ranges = FreeRanges(home)
    usual_block = _block(ranges.take())
    fixed = reserved(home)
    own = [pool._replace(services=[key for key in pool.services if key not in fixed]) for pool in _own_pools(home)]
    pool_of = {key: pool for pool in own for key in pool.services}
    selected = {key.name for key in (*fixed, *pool_of)}
    others = [key for key in _balanced(home) if key not in fixed]
    places = {(key.name, pool_of[key].name if key in pool_of else "") for key in others} | {(key.name, str(key)) for key in fixed}
    ambiguous = {name for name, number in Counter(name for name, _ in places).items() if number > 1}

    found = [_cilium_pool("talos", usual_block, _selector("NotIn", name=sorted(selected)) if selected else {})]
    for key, address in fixed.items():
        # A component that K3s has installed without Helm can get another namespace.
        selector = _only(key) if key.name in ambiguous else _selector("In", name=[key.name])
        found.append(_cilium_pool(f"{key.namespace}.{key.name}", _block((address, address)), selector))
    for pool in own:
        if names := sorted({key.name for key in pool.services} - ambiguous):
            block = _block(ranges.take(pool.near))
            found.append(_cilium_pool(_name_beside("talos", pool.name), block, _selector("In", name=names)))
    for key in (key for key in others if key.name in ambiguous):
        block = _block(ranges.take(pool_of[key].near if key in pool_of else None))
        found.append(_cilium_pool(f"{key.namespace}.{key.name}", block, _only(key)))
    return found


def _block(found: tuple[str, str] | None) -> dict[str, Any]:
    start, stop = found or (decide("the first free IP address"), decide("the last free IP address"))
    return {"start": start, "stop": stop}


def _only(service: ObjectKey) -> dict[str, Any]:
    return _selector("In", name=[service.name], namespace=[service.namespace])


def _selector(operator: str, **fields: list[str]) -> dict[str, Any]:
    terms = [{"key": f"io.kubernetes.service.{field}", "operator": operator, "values": values} for field, values in fields.items()]
    return {"serviceSelector": {"matchExpressions": terms}}


def _cilium_pool(name: str, block: dict[str, Any], selector: dict[str, Any]) -> dict[str, Any]:
    return {"apiVersion": "cilium.io/v2alpha1", "kind": pools.CILIUM.pool_kind, "metadata": {"name": name}, "spec": {"blocks": [block], **selector}}


# ---- MetalLB ----


def for_metallb(home: Home, namespace: str) -> list[dict[str, Any]]:
    """The pool `home`, those of K3s, and their advertisement. MetalLB prefers a pool that selects a Service to one for all."""
    ranges = FreeRanges(home)
    specs: dict[str, dict[str, Any]] = {"home": _addresses(ranges.take())}
    for pool in _own_pools(home):
        takers = {"serviceAllocation": _allocation(pool, home)} if pool.services else {"autoAssign": False}
        specs[_name_beside("home", pool.name)] = _addresses(ranges.take(pool.near)) | takers
    found = [_metallb_object(pools.METALLB.pool_kind, namespace, name, spec) for name, spec in specs.items()]
    return [*found, _metallb_object("L2Advertisement", namespace, "home", {"ipAddressPools": list(specs)})]


def _metallb_object(kind: str, namespace: str, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    return {"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def _addresses(found: tuple[str, str] | None) -> dict[str, Any]:
    return {"addresses": ["-".join(found) if found else decide("IP addresses in your network that nothing else uses, as FIRST-LAST")]}


def _allocation(pool: _OwnPool, home: Home) -> dict[str, Any]:
    """MetalLB cannot select a Service by its name. Labels are used only where its namespace has a load balancer of another pool."""
    namespaces = sorted({key.namespace for key in pool.services})
    others = [ObjectMeta(home.assignment.objects[key]).labels for key in _balanced(home) if key.namespace in namespaces and key not in pool.services]
    selectors = []
    for key in pool.services if others else ():
        labels = ObjectMeta(home.assignment.objects[key]).labels
        wanted = {name: labels[name] for name in _LASTING_LABELS if name in labels}
        absent = sorted({name for other in others if wanted.items() <= other.items() for name in _LASTING_LABELS if name in other} - wanted.keys())
        terms = [{"key": name, "operator": "DoesNotExist"} for name in absent]
        selectors.append({"matchLabels": wanted, **({"matchExpressions": terms} if terms else {})})
    return {"namespaces": namespaces, **({"serviceSelectors": selectors} if selectors else {})}
