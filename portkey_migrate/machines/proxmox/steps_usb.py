"""USB devices that an app needs, such as a Zigbee stick. Proxmox gives a VM the device that a resource mapping names, while it is plugged in."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step
from portkey_migrate.systems.proxmox.vm_configuration import free_key


@dataclass(frozen=True)
class MapUsbDevice(Step):
    """Gives the VM of a node a USB device by the name of its resource mapping."""

    kind: ClassVar[str] = "map-usb-device"
    node: str
    mapping: str

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.node}/{self.mapping}"

    def ref(self, context: Context) -> Ref:
        node = context.plan.nodes.get(self.node) if context.plan is not None else None
        if node is None or not node.vm:
            raise Blocked(f"{self.node} is not a VM of Proxmox", hint="migrate lint")
        return Ref("proxmox", "VMConfig", "", str(node.vm))

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """It changes nothing of the VM but a USB device, for which the token has to be allowed to use the mapping."""
        return [("use", Ref("proxmox", "UsbMapping", "", self.mapping))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        config = (observed.object or {}).get("config", {})
        if any(f"mapping={self.mapping}" in str(value).split(",") for key, value in config.items() if key.startswith("usb")):
            return {}
        return {f"config.{free_key(config, 'usb')}": f"mapping={self.mapping}"}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok(f"VM {change.ref.name} is changed") if change.compare(context.get(change.ref)) == "after" else not_yet("the VM is not changed yet")
