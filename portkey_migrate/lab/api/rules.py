"""Defaults (`with_defaults`) and validation (`validate`) of each kind.

Custom resources have neither, except for what was measured (Argo CD's operation). Objects of a world's file go through `with_defaults` too, so that
they look as if they had been posted.

Reproduces facts/kubernetes#fields-that-cannot-change, facts/kubernetes#defaults-and-notations, facts/kubernetes#refusals,
facts/argo-cd#operations and facts/simplifications#kubernetes-api.
"""

import base64
import hashlib
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from portkey_migrate.lab.api.fields import (
    canonical_quantity,
    claim_errors,
    ingress_errors,
    key_errors,
    metadata_errors,
    pod_errors,
    service_errors,
    slice_errors,
    volume_errors,
    with_claim_defaults,
    with_class_defaults,
    with_missing_fields,
    with_pod_defaults,
    with_volume_defaults,
)
from portkey_migrate.lab.api.message import Cause, Refused, bad_request, forbidden_value, invalid, invalid_value, required_value
from portkey_migrate.lab.objects.kinds import Kind
from portkey_migrate.lab.objects.store import Object, Store, timestamp

_SECRET_BYTES = 1048576


# ---- defaults ----


def _namespace(obj: Object) -> Object:
    metadata = obj["metadata"]
    labels = {**(metadata.get("labels") or {}), "kubernetes.io/metadata.name": metadata.get("name", "")}
    return {
        **obj,
        "metadata": {**metadata, "labels": labels},
        "spec": with_missing_fields(obj.get("spec") or {}, finalizers=["kubernetes"]),
        "status": with_missing_fields(obj.get("status") or {}, phase="Active"),
    }


def _secret(obj: Object) -> Object:
    """StringData overrides data and is not stored. Invalid base64 is a 400 and not a 422 (measured)."""
    data = dict(obj.get("data") or {})
    for value in data.values():
        if not isinstance(value, str):
            raise _wrong_type("Secret", value, "Secret.data of type []uint8")
        try:
            base64.b64decode(value, validate=True)
        except ValueError:
            raise bad_request('Secret in version "v1" cannot be handled as a Secret: illegal base64 data') from None
    for key, value in (obj.get("stringData") or {}).items():
        data[key] = base64.b64encode(str(value).encode()).decode()
    out = {key: value for key, value in with_missing_fields(obj, type="Opaque").items() if key not in ("data", "stringData")}
    return {**out, "data": data} if data else out


def _wrong_type(kind: str, value: Any, field: str) -> Refused:
    """The refusal of Go's decoder."""
    noun = {str: "string", bool: "bool", dict: "object", list: "array"}.get(type(value), "number")
    return bad_request(f'{kind} in version "v1" cannot be handled as a {kind}: json: cannot unmarshal {noun} into Go struct field {field}')


def _configmap(obj: Object) -> Object:
    for value in (obj.get("data") or {}).values():
        if not isinstance(value, str):
            raise _wrong_type("ConfigMap", value, "ConfigMap.data of type string")
    return {key: value for key, value in obj.items() if key not in ("data", "binaryData") or value}


def _workload(obj: Object) -> Object:
    spec = obj.get("spec") or {}
    if spec.get("replicas") is not None and type(spec["replicas"]) is not int:
        raise _wrong_type(obj["kind"], spec["replicas"], f"{obj['kind']}Spec.spec.replicas of type int32")
    template = spec.get("template") or {}
    spec = with_missing_fields(spec, replicas=1)
    spec["template"] = {**template, "metadata": template.get("metadata") or {}, "spec": with_pod_defaults(template.get("spec") or {})}
    if obj.get("kind") == "Deployment":
        strategy = with_missing_fields(spec.get("strategy") or {}, type="RollingUpdate")
        if strategy["type"] == "RollingUpdate":
            strategy["rollingUpdate"] = with_missing_fields(strategy.get("rollingUpdate") or {}, maxSurge="25%", maxUnavailable="25%")
        spec = with_missing_fields({**spec, "strategy": strategy}, revisionHistoryLimit=10, progressDeadlineSeconds=600)
    elif obj.get("kind") == "StatefulSet":
        update = with_missing_fields(spec.get("updateStrategy") or {}, type="RollingUpdate")
        if update["type"] == "RollingUpdate":
            update["rollingUpdate"] = with_missing_fields(update.get("rollingUpdate") or {}, partition=0)
        spec["persistentVolumeClaimRetentionPolicy"] = with_missing_fields(
            spec.get("persistentVolumeClaimRetentionPolicy") or {}, whenDeleted="Retain", whenScaled="Retain"
        )
        spec = with_missing_fields({**spec, "updateStrategy": update}, revisionHistoryLimit=10, podManagementPolicy="OrderedReady")
    return {**obj, "spec": spec}


def _pod(obj: Object) -> Object:
    return {
        **obj,
        "spec": with_pod_defaults(obj.get("spec") or {}, alone=True),
        "status": with_missing_fields(obj.get("status") or {}, phase="Pending", qosClass="BestEffort"),
    }


_ADDRESS_FIELDS = frozenset({"clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy"})


def _service(obj: Object) -> Object:
    spec = with_missing_fields(obj.get("spec") or {}, type="ClusterIP", sessionAffinity="None")
    if spec["type"] == "ExternalName" and "clusterIPs" in spec:  # a Service that becomes an ExternalName loses its address
        spec = {key: value for key, value in spec.items() if key not in _ADDRESS_FIELDS}
    ports = [
        with_missing_fields(port, protocol="TCP", targetPort=port.get("port")) if isinstance(port, dict) else port for port in spec.get("ports") or ()
    ]
    if ports:
        spec["ports"] = ports
    if spec["type"] != "ExternalName":
        spec = with_missing_fields(spec, internalTrafficPolicy="Cluster", ipFamilies=["IPv4"], ipFamilyPolicy="SingleStack")
    return {**obj, "spec": spec, "status": with_missing_fields(obj.get("status") or {}, loadBalancer={})}


def _ingress(obj: Object) -> Object:
    return {**obj, "status": with_missing_fields(obj.get("status") or {}, loadBalancer={})}


def _slice(obj: Object) -> Object:
    out = dict(obj)
    ports = [with_missing_fields(port, name="", protocol="TCP") for port in out.pop("ports", None) or ()]
    if ports:
        out["ports"] = ports
    out["endpoints"] = out.get("endpoints") and [{"conditions": {}, **one} for one in out["endpoints"]]
    return out


def _quota(obj: Object) -> Object:
    """Limits are stored in the API's notation: "1000000" becomes "1M"."""
    hard = (obj.get("spec") or {}).get("hard")
    spec = {key: value for key, value in (obj.get("spec") or {}).items() if key != "hard"}
    return {**obj, "spec": {**spec, "hard": {key: canonical_quantity(value) for key, value in hard.items()}} if hard else spec}


_DEFAULTS: dict[str, Callable[[Object], Object]] = {
    "Namespace": _namespace,
    "Secret": _secret,
    "ConfigMap": _configmap,
    "Deployment": _workload,
    "ReplicaSet": _workload,
    "StatefulSet": _workload,
    "Pod": _pod,
    "Service": _service,
    "Ingress": _ingress,
    "EndpointSlice": _slice,
    "ResourceQuota": _quota,
    "PersistentVolumeClaim": with_claim_defaults,
    "PersistentVolume": with_volume_defaults,
    "StorageClass": with_class_defaults,
}
#: Defaults that only a create adds: an update can remove them. An update cannot change a Namespace's spec at all.
_DEFAULTS_ON_CREATE = frozenset({"Namespace"})
#: Kinds for which an update adds defaults only to the spec: a create adds finalizers and the first status.
_SPEC_DEFAULTS_ONLY = frozenset({"PersistentVolumeClaim", "PersistentVolume", "Pod"})


def with_defaults(kind: str, obj: Object, *, new: bool = True) -> Object:
    """The object with the server's defaults. Raises the decoder's 400s."""
    fill = _DEFAULTS.get(kind)
    if fill is None or (kind in _DEFAULTS_ON_CREATE and not new):
        return obj
    filled_in = fill({**obj, "kind": kind})
    return {**obj, "spec": filled_in["spec"]} if kind in _SPEC_DEFAULTS_ONLY and not new else filled_in


#: The status before a controller has updated it (measured on a server without controllers).
_INITIAL_STATUS: dict[str, Object] = {
    "Deployment": {},
    "StatefulSet": {"replicas": 0, "availableReplicas": 0},
    "ReplicaSet": {"replicas": 0},
    "DaemonSet": {"currentNumberScheduled": 0, "numberMisscheduled": 0, "desiredNumberScheduled": 0, "numberReady": 0},
    "ResourceQuota": {},
    "PodDisruptionBudget": {"disruptionsAllowed": 0, "currentHealthy": 0, "desiredHealthy": 0, "expectedPods": 0},
}


def with_initial_status(kind: str, obj: Object, now: float) -> Object:
    """A new object with the server's initial status."""
    if kind == "PersistentVolume":
        return {**obj, "status": {**obj["status"], "lastPhaseTransitionTime": timestamp(now)}}
    return {**obj, "status": dict(_INITIAL_STATUS[kind])} if kind in _INITIAL_STATUS and "status" not in obj else obj


def with_service_address(store: Store, cluster: str, kind: str, obj: Object) -> Object:
    """Gives a Service an address from 10.43.0.0/16 if it has none. Other objects are returned unchanged."""
    spec = obj.get("spec") or {}
    if kind != "Service" or spec.get("type") == "ExternalName":
        return obj
    address = spec.get("clusterIP")
    if not address:
        taken = {one["spec"].get("clusterIP") for one in store.list(cluster, "Service")}
        drawn = _numbers_for(store, cluster, obj)
        while not address or address in taken:
            address = f"10.43.{next(drawn) % 254 + 1}.{next(drawn) % 254 + 1}"
    if spec.get("type") == "NodePort" or (spec.get("type") == "LoadBalancer" and spec.get("allocateLoadBalancerNodePorts", True)):
        spec = {**spec, "ports": _with_node_ports(store, cluster, obj, spec.get("ports") or [])}
    return {**obj, "spec": {**spec, "clusterIP": address, "clusterIPs": spec.get("clusterIPs") or [address]}}


def refuse_taken_node_ports(store: Store, cluster: str, service: Object, old: Object | None) -> None:
    """Refuses a Service that asks for a node port in use. A new one is refused for this before its name is looked at."""
    for index, number in enumerate(_node_ports_of(service)):
        if number and number not in _node_ports_of(old or {}) and any(number in _node_ports_of(other) for other in store.list(cluster, "Service")):
            cause = invalid_value(f"spec.ports[{index}].nodePort", number, "provided port is already allocated")
            raise invalid("Service", "", service["metadata"]["name"], [cause])


def _node_ports_of(service: Object) -> list[int | None]:
    return [port.get("nodePort") for port in service.get("spec", {}).get("ports") or ()]


#: Kubernetes leaves 30000 to 30085 to Services that name their port.
_NODE_PORTS = range(30086, 32768)


def _numbers_for(store: Store, cluster: str, service: Object) -> Iterator[int]:
    """Large numbers that depend only on the name of the Service, and on how often one with this name was deleted.

    So two runs can be compared although one was interrupted.
    """
    key = (cluster, "Service", service["metadata"].get("namespace", ""), service["metadata"].get("name", ""))
    deleted = sum(
        line["verb"].lower() == "delete" and (line["cluster"], line["kind"], line["namespace"], line["name"]) == key for line in store.ledger
    )
    return (int.from_bytes(hashlib.sha256(f"{key} {deleted} {n}".encode()).digest()) for n in itertools.count())


def _with_node_ports(store: Store, cluster: str, service: Object, ports: Sequence[Object]) -> list[Object]:
    """Each port with a random one that all nodes open (facts/kubernetes#connections-between-clusters)."""
    taken = {port.get("nodePort") for one in store.list(cluster, "Service") for port in one["spec"].get("ports", ())}
    drawn, out = _numbers_for(store, cluster, service), []
    for port in ports:
        number = port.get("nodePort")
        while not number or (number in taken and not port.get("nodePort")):
            number = _NODE_PORTS[next(drawn) % len(_NODE_PORTS)]
        taken.add(number)
        out.append({**port, "nodePort": number})
    return out


# ---- validation ----


def _secret_errors(obj: Object, old: Object | None) -> list[Cause]:
    data = obj.get("data") or {}
    out = key_errors("data", data)
    if old is not None and old.get("type") != obj.get("type"):
        out.append(invalid_value("type", obj.get("type"), "field is immutable"))
    if sum(len(value) * 3 // 4 for value in data.values()) > _SECRET_BYTES:
        out.append(Cause("FieldValueTooLong", "data", f"Too long: may not be more than {_SECRET_BYTES} bytes"))
    if obj.get("type") == "kubernetes.io/tls":
        out += [required_value(f"data[{key}]") for key in ("tls.crt", "tls.key") if key not in data]
    if old is not None and old.get("immutable") and (data != old.get("data") or not obj.get("immutable")):
        out.append(forbidden_value("data", "field is immutable when `immutable` is set"))
    return out


def _configmap_errors(obj: Object, _old: Object | None) -> list[Cause]:
    return key_errors("data", obj.get("data") or {})


def _budget_errors(obj: Object, _old: Object | None) -> list[Cause]:
    spec, out = obj.get("spec") or {}, []
    if spec.get("minAvailable") is not None and spec.get("maxUnavailable") is not None:
        out.append(invalid_value("spec", spec, "minAvailable and maxUnavailable cannot be both set"))
    out += [
        invalid_value(f"spec.{name}", spec[name], "must be greater than or equal to 0")
        for name in ("minAvailable", "maxUnavailable")
        if isinstance(spec.get(name), int) and spec[name] < 0
    ]
    return out


def _workload_errors(obj: Object, old: Object | None) -> list[Cause]:
    spec, out = obj.get("spec") or {}, []
    if spec.get("replicas", 1) < 0:
        out.append(invalid_value("spec.replicas", spec["replicas"], "must be greater than or equal to 0"))
    selector = spec.get("selector")
    if not selector:
        out.append(required_value("spec.selector"))
    labels = (spec.get("template", {}).get("metadata") or {}).get("labels") or {}
    match_labels = (selector or {}).get("matchLabels") or {}
    if not selector or not match_labels.items() <= labels.items():
        out.append(invalid_value("spec.template.metadata.labels", labels, "`selector` does not match template `labels`"))
    if old is not None and old["spec"].get("selector") != selector:
        out.append(invalid_value("spec.selector", selector, "field is immutable"))
    return out + pod_errors("spec.template.spec", spec.get("template", {}).get("spec") or {})


def _pod_errors(obj: Object, old: Object | None) -> list[Cause]:
    if old is None:
        return pod_errors("spec", obj.get("spec") or {})
    was_until, is_until = (one.get("spec", {}).get("activeDeadlineSeconds") for one in (old, obj))
    if was_until is not None and (is_until is None or is_until > was_until):
        return [invalid_value("spec.activeDeadlineSeconds", is_until, "must be less than or equal to previous value")]
    free = ("activeDeadlineSeconds", "tolerations", "containers", "initContainers")
    was, is_ = ({key: value for key, value in one.get("spec", {}).items() if key not in free} for one in (old, obj))
    if was != is_:
        return [Cause("FieldValueForbidden", "spec", "Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"  # noqa: E501 - one text or table row, as it is read
                      "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)")]  # noqa: E501 - one text or table row, as it is read  # fmt: skip
    return []


def _quota_errors(obj: Object, _old: Object | None) -> list[Cause]:
    return [
        invalid_value(f"spec.hard[{key}]", value, "must be a non-negative integer quantity")
        for key, value in ((obj.get("spec") or {}).get("hard") or {}).items()
        if str(value).startswith("-")
    ]


def _lease_errors(obj: Object, _old: Object | None) -> list[Cause]:
    seconds = (obj.get("spec") or {}).get("leaseDurationSeconds")
    return [] if seconds is None or seconds > 0 else [invalid_value("spec.leaseDurationSeconds", seconds, "must be greater than 0")]


def _application_errors(obj: Object, _old: Object | None) -> list[Cause]:
    """The part of Argo CD's schema that was measured (facts/argo-cd#operations)."""
    out = [required_value("spec")] if "spec" not in obj else []
    operation = obj.get("operation")
    if operation is not None and not isinstance(operation, dict):
        out.append(_type_error("operation", operation))
    elif operation and "sync" in operation and not isinstance(operation["sync"], dict):
        out.append(_type_error("operation.sync", operation["sync"]))
    return out


def _type_error(path: str, value: Any) -> Cause:
    noun = "string" if isinstance(value, str) else "boolean" if isinstance(value, bool) else "array" if isinstance(value, list) else "integer"
    return Cause("FieldValueTypeInvalid", path, f'Invalid value: "{noun}": {path} in body must be of type object: "{noun}"')


_VALIDATORS: dict[str, Callable[[Object, Object | None], list[Cause]]] = {
    "Secret": _secret_errors,
    "ConfigMap": _configmap_errors,
    "Deployment": _workload_errors,
    "ReplicaSet": _workload_errors,
    "StatefulSet": _workload_errors,
    "Pod": _pod_errors,
    "Service": service_errors,
    "Ingress": ingress_errors,
    "EndpointSlice": slice_errors,
    "PersistentVolumeClaim": claim_errors,
    "ResourceQuota": _quota_errors,
    "Lease": _lease_errors,
    "PodDisruptionBudget": _budget_errors,
    "PersistentVolume": volume_errors,
    "Application": _application_errors,
}


def validate(kind: Kind, obj: Object, old: Object | None, more: Sequence[Cause] = ()) -> None:
    """Raises a 422 with everything that is wrong with the new object. `old` is the current one."""
    causes = [*more, *metadata_errors(kind.kind, obj)]
    if kind.kind in _VALIDATORS:
        causes += _VALIDATORS[kind.kind](obj, old)
    if causes:
        raise invalid(kind.kind, kind.group, obj["metadata"].get("name", ""), causes)
