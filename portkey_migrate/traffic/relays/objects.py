"""The objects of entrances and relays: their fields, their resources, and what is read from them.

Their Pods pass the Pod Security profile `restricted`. A relay runs in the namespace of an app, and must fit its quotas and LimitRanges.
"""

import base64
import math
from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from typing import Any

from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import (
    AUTHORITY,
    CLOSED_LABEL,
    ENTRANCE,
    ENTRANCE_LABEL,
    MADE_BY,
    RELAY_LABEL,
    RELAY_STATE_LABEL,
    relay_name,
    to_name,
)
from portkey_migrate.core.cluster.own_pods import Resources
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import CLUSTERS, Fields, NodeInventory, Ref, escape_key, value_at
from portkey_migrate.core.model.relays import ACTIVE, OTHER_SIDE, Relay
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import addresses_of
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.objects.object_rules import digest_of
from portkey_migrate.traffic.relays import haproxy

# ---- fields ----

ENTRANCE_REPLICAS = 2
#: The node ports of the entrances, or the next free ones. They differ, so that a relay is refused at once by a node of its own cluster.
NODE_PORTS = {"source": 30475, "target": 30476}
#: A limit for the CPU would slow downloads down.
RESOURCES: Resources = {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "256Mi"}}
#: Of a Secret, whose values cannot be compared: a digest of its configuration, and the addresses that this names.
DIGEST_FIELD, NODES_FIELD = (rf"metadata.annotations.portkey-migrate\.io/{name}" for name in ("configuration", "nodes"))
_USER = 65532
_FIRST_UNPRIVILEGED_PORT = 1024
_TOLERATIONS = (
    {"key": "node-role.kubernetes.io/control-plane", "operator": "Exists", "effect": "NoSchedule"},
    # By default, the Pods of a lost node are replaced after five minutes.
    {"key": "node.kubernetes.io/not-ready", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10},
    {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10},
)


def entrance_secret(side: str, wait: float, *, has_cilium: bool = False) -> Fields:
    return _secret(haproxy.entrance_configuration(side, wait, has_cilium=has_cilium), {"server-name": haproxy.server_name(side, "*")})


def entrance_service(node_port: int, policy: str = "Local", pod_port: int = haproxy.ENTRANCE_PORT) -> Fields:
    """With `Local`, only nodes with a ready entrance answer. So a relay finds out by itself which ones work, long before Kubernetes does."""
    port = {"name": "tls", "port": haproxy.ENTRANCE_PORT, "targetPort": pod_port, "nodePort": node_port, "protocol": "TCP"}
    return {"spec": {"type": "NodePort", "externalTrafficPolicy": policy, "selector": {ENTRANCE_LABEL: "true"}, "ports": [port]}}


def entrance_deployment(image: str, key: str) -> Fields:
    labels = {ENTRANCE_LABEL: "true"}
    numbers = {"tls": haproxy.ENTRANCE_PORT, "detour": haproxy.DETOUR_PORT}
    ports = [{"name": name, "containerPort": number, "protocol": "TCP"} for name, number in numbers.items()]
    resources = {**RESOURCES, "limits": {"memory": "1Gi"}}  # for all connections that may wait (facts/haproxy#retries)
    container = _container("entrance", image, haproxy.ENTRANCE_COMMAND, ports, haproxy.STATUS_PORT, resources)
    container["env"] = [{"name": haproxy.POD_UID, "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.uid"}}}]
    template = {"metadata": {"labels": labels, "annotations": {MADE_BY: key}}, "spec": _pod(container, ENTRANCE, labels)}
    return {"spec": {"replicas": ENTRANCE_REPLICAS, "selector": {"matchLabels": labels}, "template": template}}


def to_service(relay: Relay, *, is_open: bool) -> Fields:
    """The only Service to which an entrance connects this relay. A closed one asks for a label that no Pod has."""
    ports = [{"name": f"port-{number}", "port": number, "targetPort": relay.target_port(number), "protocol": "TCP"} for number in relay.port_numbers]
    selector = {**relay.selector, **({} if is_open else {CLOSED_LABEL: "true"})}
    spec = {"selector": selector, "ports": ports, **({"publishNotReadyAddresses": True} if relay.publishes_not_ready else {})}
    return {"metadata.labels": {RELAY_LABEL: relay.name}, "spec": spec}


def relay_secret(relay: Relay, side: str, addresses: Sequence[str], *node_ports: int) -> Fields:
    far_side = OTHER_SIDE[side]
    subject = {"service": to_name(relay.name), "namespace": relay.namespace, "side": far_side}
    configuration = haproxy.relay_configuration(relay.port_numbers, far_side, addresses, *node_ports)
    return {
        "metadata.labels": {RELAY_LABEL: relay.name},
        NODES_FIELD: " ".join(addresses),
        **_secret(configuration, subject),
    }


def relay_replica_set(
    relay: Relay, state: str, image: str, key: str, *, priority_class: str = "", resources: Resources = RESOURCES, nodes: Sequence[str] = ()
) -> Fields:
    """A Deployment would replace its Pods when their labels change.

    The ReplicaSet itself has no label of the app: the app's Deployment would adopt it, and Argo CD would prune it.
    """
    own = {RELAY_LABEL: relay.name}
    ports = [{**({"name": port.name} if port.name else {}), "containerPort": port.number, "protocol": "TCP"} for port in relay.ports]
    container = _container("relay", image, haproxy.RELAY_COMMAND, ports, haproxy.status_port(relay.port_numbers), resources)
    container["readinessProbe"]["initialDelaySeconds"] = 2  # HAProxy counts an entrance as working until its first check has failed
    container["readinessProbe"]["failureThreshold"] = 10  # it stays in its Services while a drain replaces the entrances
    pod = _pod(container, relay_name(relay.name), own)
    if relay.port_numbers[0] < _FIRST_UNPRIVILEGED_PORT:
        pod["securityContext"]["sysctls"] = [{"name": "net.ipv4.ip_unprivileged_port_start", "value": "0"}]
    if nodes:  # only preferred, so that these nodes can be drained
        on_them = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": list(nodes)}]}
        pod["affinity"]["nodeAffinity"] = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": on_them}]}
    optional = {"hostname": relay.hostname, "subdomain": relay.subdomain, "priorityClassName": priority_class}
    pod |= {field: value for field, value in optional.items() if value}
    labels = {**(relay.labels if state == ACTIVE else {}), **own, RELAY_STATE_LABEL: state}
    template = {"metadata": {"labels": labels, "annotations": {MADE_BY: key}}, "spec": pod}  # the annotation passes the policy of a fence
    return {"metadata.labels": own, "spec": {"replicas": relay.replicas, "selector": {"matchLabels": own}, "template": template}}


def _secret(configuration: str, subject: Mapping[str, str]) -> Fields:
    """`systems/kube/certificates.py` replaces `certificate` and `new-authority` when it sends a Secret, so that no key is recorded."""
    certificate = {"authority": f"source/{ENTRANCE}/{AUTHORITY}", "subject": subject}
    texts = {haproxy.CONFIGURATION: configuration, **haproxy.scripts_of(configuration)}
    data = {name: base64.b64encode(text.encode()).decode() for name, text in texts.items()}
    return {"certificate": certificate, "plain-data": data, DIGEST_FIELD: digest_of("".join(texts.values()))}


def _container(name: str, image: str, command: Sequence[str], ports: Sequence[Fields], status_port: int, resources: Resources) -> dict[str, Any]:
    return {
        "name": name,
        "image": image,
        "command": list(command),
        "ports": list(ports),
        "readinessProbe": {"httpGet": {"path": haproxy.READY, "port": status_port}, "periodSeconds": 2, "timeoutSeconds": 5},
        "resources": resources,
        "securityContext": {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": "relay", "mountPath": haproxy.FOLDER, "readOnly": True}],
    }


def _pod(container: Mapping[str, Any], secret: str, own_labels: Mapping[str, str]) -> dict[str, Any]:
    apart = {"weight": 100, "podAffinityTerm": {"labelSelector": {"matchLabels": own_labels}, "topologyKey": "kubernetes.io/hostname"}}
    return {
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 10,
        "securityContext": {"runAsNonRoot": True, "runAsUser": _USER, "runAsGroup": _USER, "seccompProfile": {"type": "RuntimeDefault"}},
        "affinity": {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [apart]}},
        "tolerations": list(_TOLERATIONS),
        "containers": [container],
        "volumes": [{"name": "relay", "secret": {"secretName": secret}}],
    }


# ---- what steps and checks read ----

#: Of a Service `pm-to-NAME`. It is missing while the Service is open.
CLOSED_FIELD = f"spec.selector.{escape_key(CLOSED_LABEL)}"


def relay_pods(context: Context, side: str, relay: Relay) -> list[Mapping[str, Any]]:
    return own_pods(context, Ref(side, "ReplicaSet", relay.namespace, relay_name(relay.name)))


def own_pods(context: Context, workload: Ref) -> list[Mapping[str, Any]]:
    """Those of an entrance or a relay."""
    label = (ENTRANCE_LABEL, "true") if workload.name == ENTRANCE else (RELAY_LABEL, workload.name.removeprefix(relay_name("")))
    return [
        pod for pod in context.list(workload.system, "Pod", workload.namespace) if label in ObjectMeta(pod).labels.items() and not is_finished(pod)
    ]


def entrance_addresses(context: Context, side: str) -> list[str]:
    """Where the entrance of a side can be until the migration ends. A machine keeps its address when it changes sides."""
    nodes = [node for cluster in (side, OTHER_SIDE[side]) for node in context.list(cluster, "Node")]
    found = [address for node in nodes for address in addresses_of(node)]
    for node in context.plan.nodes.values():
        machine = context.migration.recorded(f"node/{node.name}")  # it is in neither cluster while it is converted
        found.append(str(machine.address if isinstance(machine, NodeInventory) else (node.new or {}).get("ip") or "").partition("/")[0])
    addresses = [address for address in sorted({*found} - {""}) if ip_address(address).version == 4]  # noqa: PLR2004 (of IPv4)
    if not addresses:
        raise Blocked(f"no {CLUSTERS[side]} node has an IPv4 address, which relays need")
    return addresses


# ---- requests and limits ----

#: Where limits count against a quota, they are low, so that room is left for the app.
_LOW_LIMITS = {"cpu": "250m", "memory": "64Mi"}
_UNITS = {"cpu": "m", "memory": "Mi"}


def resources_beside(quotas: Sequence[Mapping[str, Any]], limit_ranges: Sequence[Mapping[str, Any]]) -> Resources:
    """What the namespace with these objects admits."""
    requests, limits = dict(RESOURCES["requests"]), dict(RESOURCES["limits"])
    ranges = [entry for found in limit_ranges for entry in value_at(found, "spec.limits") or [] if entry.get("type") in ("Container", "Pod")]
    for name, unit in _UNITS.items():
        if any(f"limits.{name}" in (value_at(quota, "spec.hard") or {}) for quota in quotas):
            limits[name] = _LOW_LIMITS[name]
        least, most, ratios = (_values(ranges, f"{key}.{name}") for key in ("min", "max", "maxLimitRequestRatio"))
        if least or most or ratios:
            limit = min([max([quantity(limits.get(name, _LOW_LIMITS[name])), *least]), *most])
            request = min(max([quantity(requests[name]), *least, *(limit / ratio for ratio in ratios)]), limit)
            in_units = [round(amount / quantity(f"1{unit}"), 6) for amount in (request, limit)]
            requests[name], limits[name] = f"{math.ceil(in_units[0])}{unit}", f"{max(math.floor(in_units[1]), math.ceil(in_units[0]))}{unit}"
    return {"requests": requests, "limits": limits}


def _values(ranges: Sequence[Mapping[str, Any]], path: str) -> list[float]:
    return [amount for entry in ranges if (amount := quantity(value_at(entry, path) or 0))]
