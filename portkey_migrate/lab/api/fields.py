"""Defaults and checks of single fields, from which `rules.py` builds those of each kind.

Reproduces facts/kubernetes#refusals, facts/kubernetes#defaults-and-notations, facts/kubernetes#terminating-pods,
facts/kubernetes#services-without-a-selector, facts/kubernetes#endpoints and facts/kubernetes#fields-that-cannot-change.
"""

import re
from decimal import Decimal
from typing import Any

from portkey_migrate.lab.api.message import Cause, forbidden_value, invalid_value, required_value, unsupported_value
from portkey_migrate.lab.objects.store import GRACE, Object

# ---- names ----
# Checks names and labels. The messages are the API's.

_LABEL = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = rf"{_LABEL}(\.{_LABEL})*"
_1035 = r"[a-z]([-a-z0-9]*[a-z0-9])?"
_VALUE = r"(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?"
_KEY = r"[-._a-zA-Z0-9]+"

_SUBDOMAIN_TEXT = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character "  # noqa: E501 - one text or table row, as it is read
    f"(e.g. 'example.com', regex used for validation is '{_SUBDOMAIN}')"
)
_LABEL_TEXT = (
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character "
    f"(e.g. 'my-name',  or '123-abc', regex used for validation is '{_LABEL}')"
)
_1035_TEXT = (
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character "  # noqa: E501 - one text or table row, as it is read
    f"(e.g. 'my-name',  or 'abc-123', regex used for validation is '{_1035}')"
)
_VALUE_TEXT = (
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character "  # noqa: E501 - one text or table row, as it is read
    f"(e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '{_VALUE}')"
)
_KEY_TEXT = f"a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '{_KEY}')"  # noqa: E501 - one text or table row, as it is read

_SHAPES = {"Namespace": (63, _LABEL, _LABEL_TEXT), "Service": (63, _1035, _1035_TEXT)}


def metadata_errors(kind: str, obj: Object) -> list[Cause]:
    """What is wrong with an object's name and labels."""
    metadata = obj["metadata"]
    name = metadata.get("name", "")
    if not name:
        return [required_value("metadata.name", "name or generateName is required")]
    most, shape, text = _SHAPES.get(kind, (253, _SUBDOMAIN, _SUBDOMAIN_TEXT))
    out = []
    if kind == "PodDisruptionBudget":
        pass  # the real server checks the labels of this kind, but not its name (measured)
    elif len(name) > most:
        out.append(invalid_value("metadata.name", name, f"must be no more than {most} characters"))
    elif not re.fullmatch(shape, name):
        out.append(invalid_value("metadata.name", name, text))
    for value in (metadata.get("labels") or {}).values():
        if len(str(value)) > 63:  # noqa: PLR2004 - a label value's limit
            out.append(invalid_value("metadata.labels", value, "must be no more than 63 bytes"))
        elif not re.fullmatch(_VALUE, str(value)):
            out.append(invalid_value("metadata.labels", value, _VALUE_TEXT))
    return out


def key_errors(field: str, data: dict[str, Any]) -> list[Cause]:
    """Keys of a ConfigMap or a Secret."""
    out = []
    for key in data:
        if len(key) > 253:  # noqa: PLR2004 - a key's limit
            out.append(invalid_value(f"{field}[{key}]", key, "must be no more than 253 characters"))
        elif not re.fullmatch(_KEY, key):
            out.append(invalid_value(f"{field}[{key}]", key, _KEY_TEXT))
    return out


# ---- quantities ----
# Quantities in the API's notation: "1000000" is returned as "1M".

_QUANTITY = re.compile(r"([+-]?\d+(?:\.\d+)?)(Ki|Mi|Gi|Ti|Pi|Ei|[numkMGTPE]?)")
_DECIMAL = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15, "E": 18}
_BINARY = {"Ki": 1, "Mi": 2, "Gi": 3, "Ti": 4, "Pi": 5, "Ei": 6}


def amount(value: Any) -> Decimal:
    """The number behind a quantity: 1Ki is 1024."""
    match = _QUANTITY.fullmatch(str(value))
    if match is None:
        raise ValueError(f"{value!r} is no quantity")
    number, suffix = Decimal(match.group(1)), match.group(2)
    return number * 1024 ** _BINARY[suffix] if suffix in _BINARY else number.scaleb(_DECIMAL[suffix])


def canonical_quantity(value: Any) -> Any:
    """The same quantity with the largest suffix that keeps it a whole number. Other values are returned unchanged."""
    match = _QUANTITY.fullmatch(str(value))
    if match is None:
        return value
    number = amount(value)
    if match.group(2) in _BINARY:
        return _with_suffix(number, [(name, Decimal(1024) ** power) for name, power in _BINARY.items()], str(value))
    return _with_suffix(number, [(name, Decimal(1).scaleb(power)) for name, power in _DECIMAL.items()], str(value))


def _with_suffix(number: Decimal, units: list[tuple[str, Decimal]], original: str) -> str:
    if number == 0:
        return "0"
    for name, size in reversed(units):
        if number % size == 0:
            return f"{int(number / size)}{name}"
    return original


# ---- Pods ----
# Defaults and checks of a Pod's spec, also inside a template.


def _container(one: Object) -> Object:
    image = one.get("image", "")
    latest = "@" not in image and (":" not in image.rsplit("/", 1)[-1] or image.endswith(":latest"))
    out = {
        "imagePullPolicy": "Always" if latest else "IfNotPresent",
        "terminationMessagePath": "/dev/termination-log",
        "terminationMessagePolicy": "File",
        "resources": {},
        **one,
    }
    if out.get("ports"):
        out["ports"] = [{"protocol": "TCP", **port} for port in out["ports"]]
    return out


def with_pod_defaults(spec: Object, *, alone: bool = False) -> Object:
    """`alone`: a Pod and not a template, so it also gets the fields of scheduler and admission."""
    out = {
        "restartPolicy": "Always",
        "dnsPolicy": "ClusterFirst",
        "terminationGracePeriodSeconds": GRACE,
        "schedulerName": "default-scheduler",
        "securityContext": {},
        **spec,
    }
    for key in ("containers", "initContainers"):
        if out.get(key):
            out[key] = [_container(one) if isinstance(one, dict) else one for one in out[key]]
    if alone:
        toleration = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
        tolerations = [{"key": f"node.kubernetes.io/{key}", **toleration} for key in ("not-ready", "unreachable")]
        out = {"enableServiceLinks": True, "preemptionPolicy": "PreemptLowerPriority", "priority": 0, "tolerations": tolerations, **out}
    return out


def pod_errors(at: str, spec: Object) -> list[Cause]:
    out = []
    if not spec.get("containers"):
        out.append(required_value(f"{at}.containers"))
    for n, one in enumerate(spec.get("containers") or ()):
        if not one.get("name"):
            out.append(required_value(f"{at}.containers[{n}].name"))
        if not one.get("image"):
            out.append(required_value(f"{at}.containers[{n}].image"))
    if spec.get("restartPolicy") not in ("Always", "OnFailure", "Never"):
        out.append(unsupported_value(f"{at}.restartPolicy", spec.get("restartPolicy"), ("Always", "OnFailure", "Never")))
    return out


# ---- network ----
# Checks Services, Ingresses and EndpointSlices. The messages are the API's.


def service_errors(obj: Object, old: Object | None) -> list[Cause]:
    spec, out = obj.get("spec") or {}, []
    if not spec.get("ports") and spec.get("type") != "ExternalName" and spec.get("clusterIP") != "None":
        out.append(required_value("spec.ports"))
    for n, port in enumerate(spec.get("ports") or ()):
        if not isinstance(port.get("port"), int) or not 0 < port["port"] <= 65535:  # noqa: PLR2004 - ports end there
            out.append(invalid_value(f"spec.ports[{n}].port", port.get("port"), "must be between 1 and 65535, inclusive"))
        if isinstance(port.get("targetPort"), int) and not 0 < port["targetPort"] <= 65535:  # noqa: PLR2004 - as above
            out.append(invalid_value(f"spec.ports[{n}].targetPort", port["targetPort"], "must be between 1 and 65535, inclusive"))
        if len(spec["ports"]) > 1 and not port.get("name"):
            out.append(required_value(f"spec.ports[{n}].name"))
    if spec.get("type") == "ExternalName" and not spec.get("externalName"):
        out.append(required_value("spec.externalName"))
    if spec.get("type") == "ExternalName" and (spec.get("clusterIP") or spec.get("clusterIPs")):
        out.append(forbidden_value("spec.clusterIPs", "may not be set for ExternalName services"))
    if spec.get("type") not in ("ClusterIP", "NodePort", "LoadBalancer", "ExternalName"):
        out.append(unsupported_value("spec.type", spec.get("type"), ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")))
    if old is not None and old["spec"].get("clusterIP") and spec.get("type") != "ExternalName" and spec.get("clusterIP") != old["spec"]["clusterIP"]:
        out.append(invalid_value("spec.clusterIPs[0]", [spec.get("clusterIP", "")], "may not change once set"))
    return out


def ingress_errors(obj: Object, _old: Object | None) -> list[Cause]:
    spec, out = obj.get("spec") or {}, []
    if not spec.get("rules") and not spec.get("defaultBackend"):
        out.append(invalid_value("spec", None, "either `defaultBackend` or `rules` must be specified"))
    for n, rule in enumerate(spec.get("rules") or ()):
        paths = (rule.get("http") or {}).get("paths") or []
        if "http" in rule and not paths:
            out.append(required_value(f"spec.rules[{n}].http.paths"))
        for m, path_rule in enumerate(paths):
            out += _path_faults(f"spec.rules[{n}].http.paths[{m}]", path_rule)
    return out


def _path_faults(at: str, path_rule: Object) -> list[Cause]:
    out, kind, path = [], path_rule.get("pathType"), path_rule.get("path", "")
    if not kind:
        out.append(required_value(f"{at}.pathType", "pathType must be specified"))
    elif kind not in ("Exact", "Prefix", "ImplementationSpecific"):
        out.append(unsupported_value(f"{at}.pathType", kind, ("Exact", "ImplementationSpecific", "Prefix")))
    elif not path.startswith("/") and (path or kind != "ImplementationSpecific"):
        out.append(invalid_value(f"{at}.path", path, "must be an absolute path"))
    elif kind != "ImplementationSpecific":
        out += [invalid_value(f"{at}.path", path, f"must not contain '{no}'") for no in ("//", "/./", "/../", "%2f", "%2F") if no in path]
    backend = path_rule.get("backend") or {}
    service = backend.get("service") or {}
    if "resource" not in backend:
        if "service" not in backend:
            out.append(invalid_value(f"{at}.backend", "", "resource or service backend is required"))
        elif not service.get("name"):
            out.append(required_value(f"{at}.backend", "name is required"))
        elif not (service.get("port") or {}).get("name") and not (service.get("port") or {}).get("number"):
            out.append(required_value(f"{at}.backend", "port name or number is required"))
    return out


def slice_errors(obj: Object, old: Object | None) -> list[Cause]:
    supported = ("FQDN", "IPv4", "IPv6")
    if old is not None and old.get("addressType") != obj.get("addressType"):
        return [invalid_value("addressType", obj.get("addressType"), "field is immutable")]
    if not obj.get("addressType"):
        return [required_value("addressType")]
    out = [] if obj["addressType"] in supported else [unsupported_value("addressType", obj["addressType"], supported)]
    return out + [
        required_value(f"endpoints[{n}].addresses", "must contain at least 1 address")
        for n, endpoint in enumerate(obj.get("endpoints") or ())
        if not endpoint.get("addresses")
    ]


# ---- volumes ----
# Defaults and checks of claims, volumes and StorageClasses.


def with_missing_fields(into: Object, **defaults: Any) -> Object:
    given = {key: value for key, value in into.items() if value is not None}
    return {key: value for key, value in defaults.items() if key not in given} | given


def with_claim_defaults(obj: Object) -> Object:
    """Admission adds the protection finalizer: it keeps a deleted claim that is in use."""
    metadata = _with_finalizer(obj["metadata"], "kubernetes.io/pvc-protection")
    return {
        **obj,
        "metadata": metadata,
        "spec": with_missing_fields(obj.get("spec") or {}, volumeMode="Filesystem"),
        "status": with_missing_fields(obj.get("status") or {}, phase="Pending"),
    }


def with_volume_defaults(obj: Object) -> Object:
    metadata = _with_finalizer(obj["metadata"], "kubernetes.io/pv-protection")
    spec = with_missing_fields(obj.get("spec") or {}, persistentVolumeReclaimPolicy="Retain", volumeMode="Filesystem")
    return {**obj, "metadata": metadata, "spec": spec, "status": with_missing_fields(obj.get("status") or {}, phase="Pending")}


def _with_finalizer(metadata: Object, name: str) -> Object:
    if metadata.get("deletionTimestamp") or name in (metadata.get("finalizers") or ()):
        return metadata
    return {**metadata, "finalizers": [*(metadata.get("finalizers") or ()), name]}


def with_class_defaults(obj: Object) -> Object:
    return with_missing_fields(obj, reclaimPolicy="Delete", volumeBindingMode="Immediate")


#: The supported types of volume sources.
_SOURCES = ("csi", "hostPath", "nfs", "local", "rbd", "cephfs", "iscsi", "fc")


_MODES = ("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod")


def volume_errors(obj: Object, old: Object | None) -> list[Cause]:
    spec, out = obj.get("spec") or {}, []
    if old is not None and any(spec.get(source) != old["spec"].get(source) for source in _SOURCES):
        at = "spec.persistentvolumesource"
        out.append(forbidden_value(at, f"{at} is immutable after creation"))
    if not spec.get("accessModes"):
        out.append(required_value("spec.accessModes"))
    if not spec.get("capacity"):
        out += [required_value("spec.capacity"), unsupported_value("spec.capacity", None, ("storage",))]
    if not any(source in spec for source in _SOURCES):
        out.append(required_value("spec", "must specify a volume type"))
    if spec.get("persistentVolumeReclaimPolicy") not in ("Retain", "Delete", "Recycle"):
        out.append(
            unsupported_value("spec.persistentVolumeReclaimPolicy", spec.get("persistentVolumeReclaimPolicy"), ("Delete", "Recycle", "Retain"))
        )
    return out


def claim_errors(obj: Object, old: Object | None) -> list[Cause]:
    spec, out = obj.get("spec") or {}, []
    if old is not None:
        free = ["resources", "volumeAttributesClassName"] if old.get("status", {}).get("phase") == "Bound" else []
        if "volumeName" not in old["spec"]:
            free.append("volumeName")  # the binder sets the volume of a claim once
        before, after = ({key: value for key, value in fields.items() if key not in free} for fields in (old["spec"], spec))
        why = "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims"
        return [] if before == after else [forbidden_value("spec", why)]
    if not spec.get("accessModes"):
        out.append(required_value("spec.accessModes", "at least 1 access mode is required"))
    out += [unsupported_value("spec.accessModes", mode, _MODES) for mode in spec.get("accessModes") or () if mode not in _MODES]
    if not ((spec.get("resources") or {}).get("requests") or {}).get("storage"):
        out.append(required_value("spec.resources[storage]"))
    return out
