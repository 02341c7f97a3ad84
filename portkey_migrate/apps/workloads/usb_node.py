"""Keeps the Pods that open a USB device on the node of Talos that gets it. The scheduler does not know such a device."""

from portkey_migrate.apps.workloads.node_demands import demands_of
from portkey_migrate.apps.workloads.scaling import TargetWorkloadStep
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import BUILT_IN, pod_spec, workload_kind
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import App, AppInventory, Fields, Observation, escape_key
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.inspection.nodes.devices import opens_devices
from portkey_migrate.inspection.nodes.on_talos import HOSTNAME


class SelectUsbNode(TargetWorkloadStep):
    """Gives a stopped workload on Talos a node selector, unless its owner has one. A deployer leaves a field alone that it has never set."""

    kind = "select-usb-node"
    #: A rollback deletes the workload, or leaves it prepared.
    on_rollback = OnRollback.NOTHING
    node: str

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        spec = pod_spec(self.workload, observed.object)
        has_selector = any(demand.is_name or demand.is_label for demand in demands_of(spec))
        path = f"{workload_kind(self.workload).template}.spec.nodeSelector.{escape_key(HOSTNAME)}"
        return {path: self.node} if opens_devices(spec) and not has_selector else {}


def select_usb_node(app: App, inventory: AppInventory) -> list[Item]:
    members = (member for member in inventory.members if app.usb and member.kind in BUILT_IN and member.kind != "DaemonSet")
    return [SelectUsbNode(member.kind, member.namespace, member.name, app.usb[0]) for member in members]
