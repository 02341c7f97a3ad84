"""Passes a USB device, such as a Zigbee stick, from the VM of a K3s node to that of a Talos node while its app is stopped.

A VM with a resource mapping does not start while its host lacks the device (facts/proxmox#usb-devices). So each VM loses the mapping before
the operator unplugs the device, and gets it only after the device is plugged in.
"""

from collections.abc import Sequence

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, SendRefused
from portkey_migrate.core.hints import Fix, Fixes
from portkey_migrate.core.items import Item, Question, undo
from portkey_migrate.core.model import App, Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, block, ok, skip
from portkey_migrate.core.steps import Sharing, Step
from portkey_migrate.core.text import shell_line
from portkey_migrate.core.titles import Title
from portkey_migrate.systems.proxmox import proxmox_of, usb_devices


class _OfUsbDevice(Step):
    name_format = "{kind}:{node}/{mapping}"
    sharing = Sharing.WITH_CONTROLLERS  # Proxmox leaves a refused line pending, which is neither the old nor the new value
    node: str  # that gets the device
    mapping: str

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """It changes nothing of a VM but a USB device, for which the token has to be allowed to use the mapping."""
        return [("use", Ref("proxmox", "UsbMapping", "", self.mapping))]

    def fix_for(self, refusal: SendRefused) -> Fixes:
        return f"plug the device of the mapping {self.mapping} into the host of that VM" if "hotplug problem" in str(refusal) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        if change.compare(observed) == "after":
            return ok("the VM is changed")
        if (observed.object or {}).get("pending"):
            vm = change.ref.namespace
            return block(f"VM {vm} gets the USB device only at its next start", Fix(to_copy=shell_line(["qm", "pending", vm])))
        return super().verify(change, context)

    def _on_its_node(self, context: Context) -> Ref:
        node = context.plan.nodes.get(self.node)
        if node is None or not node.vm:
            raise Blocked(f"{self.node} is not a Proxmox VM", hint="migrate lint")
        return usb_devices.ref_of(node.vm, self.mapping)


class MapUsbDevice(_OfUsbDevice):
    """Gives the VM of a node a USB device by the name of its resource mapping."""

    kind = "map-usb-device"
    title = Title("Map the USB device", undo="Release the USB device")

    def ref(self, context: Context) -> Ref:
        return self._on_its_node(context)

    def desired(self, observed: Observation, context: Context) -> Fields:
        found = observed.object
        if found is None:
            raise Blocked(f"Proxmox does not show the VM of {self.node}", hint="migrate lint")
        return {"key": found["free_key"], "line": found["line"] or f"mapping={self.mapping}", "pending": False}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """It also removes a line that was pending before. The change of an earlier release is about the whole configuration."""
        return (Change(change.ref, change.after, usb_devices.ABSENT) if change.ref.kind == usb_devices.KIND else change.inverse,)


class UnmapUsbDevice(_OfUsbDevice):
    """Removes the mapping from the other VM of the plan that has it. A device that is passed by its ID or its port can stay: that VM starts."""

    kind = "unmap-usb-device"
    title = Title("Release the USB device", undo="Map the USB device")

    def ref(self, context: Context) -> Ref:
        own = self._on_its_node(context)
        others = (usb_devices.ref_of(vm, self.mapping) for name, vm in context.plan.vms.items() if name != self.node)
        return next((other for other in others if (context.get(other).object or {}).get("line")), own)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if self.ref(context) == self._on_its_node(context) else usb_devices.ABSENT

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(change.ref, change.after, {**(change.before or {}), "pending": False}),)


def carry_to_talos(app: App) -> list[Item]:
    """What a person has to do before the app starts on Talos, and what Proxmox needs for that."""
    question = _question(app, "talos")
    return [UnmapUsbDevice(*app.usb), *question, MapUsbDevice(*app.usb)] if app.usb else question


def carry_to_k3s(app: App) -> list[Item]:
    question = _question(app, "k3s")
    return [*undo([MapUsbDevice(*app.usb)]), *question, *undo([UnmapUsbDevice(*app.usb)])] if app.usb else question


def _question(app: App, side: str) -> list[Item]:
    return [Question(app.while_stopped[side])] if side in app.while_stopped else []


@check(scenario="usb-mapping-missing", reads=("proxmox",), needs_target=False, sources="facts/proxmox#usb-devices", probes=True)
def usb_device_can_be_mapped(context: Context) -> CheckResult:
    """The resource mapping in the app's `usb` lists the host of its Talos node, and that VM accepts a USB device while it runs."""
    if context.app is None or not context.app.usb:
        return skip("the app has no `usb`")
    name, mapping = context.app.usb
    node = context.plan.nodes[name]
    proxmox = proxmox_of(context)
    vm = proxmox.vm(node.vm)
    host = str((vm or node.new or {}).get("host", ""))
    if not host:
        return block(f"Proxmox has no VM {node.vm} for {name}", "correct `vm:` in phases/migration.yaml", cluster="proxmox")
    if host not in proxmox.hosts_of_usb_mapping(mapping):
        how = f"in Proxmox, open Datacenter > Resource Mappings, and add {host} to the USB device {mapping}. The token needs Mapping.Use for it"
        return block(f"Proxmox shows no USB mapping {mapping} for {host}, the host of {name}", how, cluster="proxmox")
    if options := proxmox.options_for_usb_devices(node.vm):
        settings = shell_line(["qm", "set", str(node.vm), *options])
        fixes = [Fix(f"on {host}", settings), Fix("then restart the VM", shell_line(["qm", "reboot", str(node.vm)]))]
        return block(f"VM {node.vm} of {name} does not accept a USB device while it runs", fixes, cluster="proxmox")
    return ok(f"the USB mapping {mapping} lists {host}", cluster="proxmox")
