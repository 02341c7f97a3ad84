"""Names the addresses that the Pods of a trial have tried to reach."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Side, value_at
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.moves.trial.isolation import DNS_PORT

_THIS_POD = ("127.0.0.1", "::1")


def calls_outside(context: Context, trial: str, calls: Sequence[str], known: Mapping[str, str], side: Side = "target") -> list[str]:
    """The name of each HOST:PORT that lies outside the namespace `trial`. `known`: the names of some of them."""
    if not calls:
        return []
    services = context.list(side, "Service")
    pods = {value_at(pod, "status.podIP"): pod for pod in context.list(side, "Pod") if _has_own_address(pod)}
    by_address = {service["spec"].get("clusterIP"): service for service in services}
    names = []
    for call in calls:
        host, _, port = call.rpartition(":")
        namespace = value_at(by_address.get(host) or pods.get(host), "metadata.namespace")
        if namespace == trial or host in _THIS_POD or (namespace, port) == ("kube-system", str(DNS_PORT)):
            continue
        if host in by_address:
            names.append(_name("Service", by_address[host]))
        elif host in pods:
            names.append(_name_of_port(pods[host], int(port), services))
        else:
            names.append(known.get(call, call))
    return [*dict.fromkeys(names)]


def called_old_pods(context: Context, calls: Iterable[str], old_pods: Mapping[str, str]) -> list[str]:
    """Those of `old_pods`, the app's Pods on K3s by their addresses, that a trial on Talos calls.

    If both clusters have the same Pod CIDR, the call can also be for a Service, whose Pod on Talos has that address.
    """
    names = []
    for host, _, port in (call.rpartition(":") for call in calls):
        if host in old_pods:
            pods = [pod for pod in context.list("target", "Pod") if value_at(pod, "status.podIP") == host and _has_own_address(pod)]
            if not any(_leading_to(pod, int(port), context.list("target", "Service")) for pod in pods):
                names.append(f"{host} (Pod {old_pods[host]})")
    return sorted({*names})


def _has_own_address(pod: Object) -> bool:
    """A Pod that has ended still shows an address, which another one can have by now."""
    return not pod["spec"].get("hostNetwork") and value_at(pod, "status.phase") not in ("Succeeded", "Failed")


def _name_of_port(pod: Object, port: int, services: Sequence[Object]) -> str:
    """Cilium replaces the address of a Service with that of a Pod before the probe sees it. No app calls the Services of `migrate`."""
    leading_there = sorted(_leading_to(pod, port, services), key=lambda service: service["metadata"]["name"].startswith("pm-"))
    return _name("Service", leading_there[0]) if leading_there else f"port {port} of {_name('Pod', pod)}"


def _leading_to(pod: Object, port: int, services: Sequence[Object]) -> list[Object]:
    return [service for service in services if _selects(service, pod) and port in target_ports(service["spec"], pod["spec"])]


def _selects(service: Object, pod: Object) -> bool:
    selector = service["spec"].get("selector")
    labels = pod["metadata"].get("labels") or {}
    return bool(selector) and service["metadata"]["namespace"] == pod["metadata"]["namespace"] and selector.items() <= labels.items()


def target_ports(service: Object, pod: Object) -> Iterator[int]:
    """The ports of a Pod to which a Service leads. Both arguments are specs."""
    for port in service.get("ports") or ():
        target = port.get("targetPort", port["port"])
        if isinstance(target, int):
            yield target
        else:
            yield from (declared["containerPort"] for declared in declared_ports(pod) if declared.get("name") == target)


def declared_ports(pod: Object) -> list[Object]:
    """The ports that the containers in the spec of a Pod list."""
    return [*(container.get("ports") or ()) for container in pod["containers"]]


def _name(kind: str, found: Object) -> str:
    return f"{kind} {found['metadata']['namespace']}/{found['metadata']['name']}"
