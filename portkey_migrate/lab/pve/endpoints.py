"""The endpoints of Proxmox VE's API with their parameters and privileges. A wrong parameter is refused by name.

Reproduces facts/proxmox#parameters and facts/proxmox#errors.
"""

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import parse_qsl

if TYPE_CHECKING:
    from portkey_migrate.lab.api.message import Request


HOST, PORT, CLUSTER = "pve.lab", 8006, "proxmox"
USER, TOKEN = "migrate@pve", "portkey"
_MAX_NAME_LENGTH = 40


class Param(NamedTuple):
    """One parameter of an endpoint. `format`: "" for any text, `id` (pve-configid), or the allowed words separated by `|`."""

    type: str  # string, boolean, integer, number or array
    required: bool = False
    format: str = ""


class Endpoint(NamedTuple):
    method: str
    path: str  # with {names}
    params: Mapping[str, Param]  # `scsi[n]` stands for scsi0, scsi1 …
    privileges: tuple[str, ...]  # one of them is needed on /vms/{vmid}; none for every logged-in user
    method_name: str  # the method of `Pve`


class PveError(Exception):
    def __init__(self, status: int, reason: str, errors: Mapping[str, str] | None = None) -> None:
        super().__init__(reason)
        self.status, self.reason, self.errors = status, reason, errors


def _params(type_: str, names: str) -> dict[str, Param]:
    return dict.fromkeys(names.split(), Param(type_))


_NAME = Param("string", required=True, format="id")
#: The keys of a VM's configuration.
OPTIONS: Mapping[str, Param] = {
    **_params("boolean", "acpi autostart kvm localtime numa onboot protection reboot tablet template"),
    **_params("integer", "balloon cores shares smp sockets vcpus"),
    **_params("number", "cpulimit"),
    **_params(
        "string",
        "agent bios boot bootdisk cicustom citype ciuser cpu description efidisk0 hostpci[n] hotplug ide[n] ipconfig[n] keyboard lock machine memory "
        "name nameserver net[n] ostype rng0 sata[n] scsi[n] scsihw searchdomain serial[n] smbios1 sshkeys startup tags tpmstate0 unused[n] usb[n] "
        "vga virtio[n] vmgenid watchdog",
    ),
}
_CONFIGURE = (
    "VM.Config.Disk", "VM.Config.CDROM", "VM.Config.CPU", "VM.Config.Memory", "VM.Config.Network", "VM.Config.HWType", "VM.Config.Options",
    "VM.Config.Cloudinit",
)  # fmt: skip
_UPDATE = {**OPTIONS, **_params("string", "delete digest revert"), **_params("boolean", "force skiplock")}
_VM, _STORAGE = "/nodes/{node}/qemu/{vmid}", "/nodes/{node}/storage"
ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint("GET", "/version", {}, (), "version"),
    Endpoint("GET", "/access/permissions", _params("string", "path userid"), (), "permissions"),
    Endpoint("GET", "/cluster/resources", {"type": Param("string", format="vm|storage|node|sdn")}, (), "resources"),
    Endpoint("GET", "/cluster/mapping/usb", {}, (), "usb_mappings"),
    Endpoint("GET", "/nodes/{node}/status", {}, (), "node_status"),
    Endpoint("GET", "/storage", {}, (), "storage_list"),
    Endpoint("GET", _STORAGE + "/{storage}/status", {}, (), "storage_status"),
    Endpoint("GET", _STORAGE + "/{storage}/content", _params("string", "content") | _params("integer", "vmid"), (), "storage_content"),
    Endpoint("POST", "/nodes/{node}/qemu", {**OPTIONS, "vmid": Param("integer", required=True)}, (), "create_vm"),
    Endpoint("DELETE", _VM, _params("boolean", "purge destroy-unreferenced-disks skiplock"), ("VM.Allocate",), "destroy_vm"),
    Endpoint("GET", _VM + "/config", _params("boolean", "current") | _params("string", "snapshot"), ("VM.Audit",), "config"),
    Endpoint("PUT", _VM + "/config", _UPDATE, _CONFIGURE, "update"),
    Endpoint("POST", _VM + "/config", {**_UPDATE, "background_delay": Param("integer")}, _CONFIGURE, "update_in_task"),
    Endpoint("GET", _VM + "/status/current", {}, ("VM.Audit",), "current"),
    Endpoint("POST", _VM + "/status/start", _params("integer", "timeout") | _params("boolean", "skiplock"), ("VM.PowerMgmt",), "start"),
    Endpoint("POST", _VM + "/status/stop", _params("integer", "timeout") | _params("boolean", "skiplock"), ("VM.PowerMgmt",), "stop"),
    Endpoint(
        "POST", _VM + "/status/shutdown", _params("integer", "timeout") | _params("boolean", "forceStop skiplock"), ("VM.PowerMgmt",), "shutdown"
    ),
    Endpoint(
        "GET", _VM + "/feature", {"feature": Param("string", required=True, format="snapshot|clone|copy"), "snapname": Param("string")},
        ("VM.Audit",), "feature",
    ),
    Endpoint(
        "POST", _VM + "/agent/exec", {"command": Param("array", required=True), "input-data": Param("string")}, ("VM.GuestAgent.Unrestricted",),
        "agent_exec",
    ),
    Endpoint("GET", _VM + "/agent/exec-status", {"pid": Param("integer", required=True)}, ("VM.GuestAgent.Unrestricted",), "agent_exec_status"),
    Endpoint("GET", _VM + "/snapshot", {}, ("VM.Audit",), "snapshots"),
    Endpoint(
        "POST", _VM + "/snapshot", {"snapname": _NAME, "description": Param("string"), "vmstate": Param("boolean")}, ("VM.Snapshot",), "snapshot"
    ),
    Endpoint("DELETE", _VM + "/snapshot/{snapname}", {"force": Param("boolean")}, ("VM.Snapshot",), "remove"),
    Endpoint("POST", _VM + "/snapshot/{snapname}/rollback", {"start": Param("boolean")}, ("VM.Snapshot", "VM.Snapshot.Rollback"), "roll_back"),
    Endpoint("GET", "/nodes/{node}/tasks", {"source": Param("string"), "vmid": Param("integer")}, (), "task_list"),
    Endpoint("GET", "/nodes/{node}/tasks/{upid}/status", {}, (), "task_status"),
)  # fmt: skip


def find_endpoint(method: str, path: str) -> tuple[Endpoint, dict[str, str]]:
    """The endpoint of a request, and the names in its path."""
    for endpoint in ENDPOINTS:
        match = re.fullmatch(re.sub(r"\{(\w+)\}", r"(?P<\1>[^/]+)", endpoint.path), path) if endpoint.method == method else None
        if match is not None:
            return endpoint, match.groupdict()
    raise PveError(501, f"Method '{method} {path}' not implemented")


def parameters_of(endpoint: Endpoint, request: Request, names: Mapping[str, str]) -> dict[str, Any]:
    """The parameters of a request as text, or as a list for an array. Raises one error for all that are wrong, worded as in pve-common."""
    given = _given(request)
    errors: dict[str, str] = {}
    for name, values in given.items():
        param = param_of(endpoint.params, name)
        if param is None and name not in names:
            errors[name] = "property is not defined in schema and the schema does not allow additional properties"
        elif param is not None and (error := _error(param, values[-1])):
            errors[name] = error
    errors |= {name: "property is missing and it is not optional" for name, param in endpoint.params.items() if param.required and name not in given}
    for name, param in (("vmid", Param("integer")), ("snapname", _NAME)):
        if name in names and (error := _error(param, names[name])):
            errors[name] = error
    if errors:
        raise PveError(400, "Parameter verification failed.", errors)
    return {
        name: values if (param := endpoint.params.get(name)) is not None and param.type == "array" else values[-1] for name, values in given.items()
    }


def _given(request: Request) -> dict[str, list[str]]:
    """All values of each parameter, from the query and the body."""
    given = {name: [value] for name, value in request.query.items()}
    for name, text in parse_qsl(request.body.decode(), keep_blank_values=True):
        given.setdefault(name, []).append(text)
    return given


def param_of(params: Mapping[str, Param], name: str) -> Param | None:
    return params.get(name) or params.get(re.sub(r"(?<=[a-z])\d+$", "[n]", name))


def _error(param: Param, value: str) -> str:
    if param.type == "boolean" and value not in ("0", "1"):
        return f"type check ('boolean') failed - got '{value}'"
    if param.type == "integer" and not value.isdigit():
        return f"type check ('integer') failed - got '{value}'"
    if param.format == "id":
        if not re.fullmatch(r"[a-zA-Z][a-zA-Z0-9_-]+", value):
            return f"invalid format - invalid configuration ID '{value}'\n"
        if len(value) > _MAX_NAME_LENGTH:
            return f"value may only be {_MAX_NAME_LENGTH} characters long"
    elif "|" in param.format and value not in param.format.split("|"):
        return f"value '{value}' does not have a value in the enumeration '{param.format.replace('|', ', ')}'"
    return ""
