"""Whether Pods need a namespace with the Pod Security profile `privileged`. Talos enforces `baseline`, K3s enforces nothing.

See facts/talos#pod-security.
"""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at

ENFORCE = "pod-security.kubernetes.io/enforce"
#: The capabilities that `baseline` allows to add (kubernetes.io, "Pod Security Standards").
_ALLOWED = frozenset({
    "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP", "SETGID", "SETPCAP", "SETUID",
    "SYS_CHROOT",
})  # fmt: skip
_LIFTING = {"seccompProfile.type": "Unconfined", "appArmorProfile.type": "Unconfined", "procMount": "Unmasked"}
#: The sysctls that `baseline` and each kubelet allow (facts/talos#unsafe-sysctls).
_SAFE_SYSCTLS = frozenset({
    "kernel.shm_rmid_forced", "net.ipv4.ip_local_port_range", "net.ipv4.ip_local_reserved_ports", "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range", "net.ipv4.tcp_fin_timeout", "net.ipv4.tcp_keepalive_intvl", "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time", "net.ipv4.tcp_rmem", "net.ipv4.tcp_syncookies", "net.ipv4.tcp_wmem",
})  # fmt: skip


def dotted(sysctl: str) -> str:
    """The usual spelling of a name such as `net/ipv4/ip_forward`."""
    return sysctl.translate(str.maketrans("/.", "./")) if "/" in sysctl.partition(".")[0] else sysctl


def unsafe_sysctls(pods: Mapping[str, Any]) -> list[str]:
    return sorted({dotted(sysctl["name"]) for sysctl in value_at(pods, "securityContext.sysctls") or ()} - _SAFE_SYSCTLS)


def lifted_protections(pods: Mapping[str, Any]) -> list[str]:
    """The settings with which a Pod or a container turns off a protection that `baseline` demands."""
    lifted = []
    for part in (pods, *containers_of(pods)):
        lifted += [f"{path}: {value}" for path, value in _LIFTING.items() if value_at(part, f"securityContext.{path}") == value]
    return lifted


def needs_privileged(pods: Mapping[str, Any]) -> bool:
    """Whether the profile `baseline` refuses Pods with this spec."""
    if any(pods.get(key) for key in ("hostNetwork", "hostPID", "hostIPC")) or any("hostPath" in one for one in pods.get("volumes") or []):
        return True
    return bool(unsafe_sysctls(pods) or lifted_protections(pods)) or any(
        value_at(one, "securityContext.privileged")
        or not _ALLOWED.issuperset(value_at(one, "securityContext.capabilities.add") or ())
        or any(port.get("hostPort") for port in one.get("ports") or [])
        for one in containers_of(pods)
    )
