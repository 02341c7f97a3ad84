"""Whether Pods need a namespace with the Pod Security profile `privileged`. Talos enforces `baseline`, K3s enforces nothing.

See facts/talos#pod-security.
"""

from __future__ import annotations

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


def needs_privileged(pods: Mapping[str, Any]) -> bool:
    """Whether the profile `baseline` refuses Pods with this spec."""
    if any(pods.get(key) for key in ("hostNetwork", "hostPID", "hostIPC")) or any("hostPath" in one for one in pods.get("volumes") or []):
        return True
    return any(
        value_at(one, "securityContext.privileged")
        or not _ALLOWED.issuperset(value_at(one, "securityContext.capabilities.add") or ())
        or any(port.get("hostPort") for port in one.get("ports") or [])
        for one in containers_of(pods)
    )
