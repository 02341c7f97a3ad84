"""Reads the settings with which a plan installs Cilium."""

from __future__ import annotations

from functools import reduce
from typing import Any

from portkey_migrate.core.model import Plan, unflatten, value_at
from portkey_migrate.systems import helm
from portkey_migrate.systems.talos.documents import documents_in

RELEASE = "cilium"
#: Talos gives this label to control planes, and Cilium gives no Service the address of such a node (facts/cilium#addresses-of-the-nodes).
NO_LOAD_BALANCER = "node.kubernetes.io/exclude-from-external-load-balancers"


def planned_values(plan: Plan) -> dict[str, Any]:
    """The values in the task and in its files beside the plan."""
    layers: list[dict[str, Any]] = []
    for task in plan.tasks.values():
        for installation in helm.installations(task.commands.run):
            if installation.release != RELEASE:
                continue
            for file in installation.values_of("--values"):
                layers += documents_in(file.replace("{plan}", str(plan.home)))
            layers.append(unflatten(installation.overrides))
    return reduce(helm.merged, layers, dict[str, Any]())


def lacks_gateway_api(plan: Plan) -> bool:
    """Whether the plan states all values of Cilium, and none of them lets it serve Gateways."""
    for task in plan.tasks.values():
        for installation in helm.installations(task.commands.run):
            has_other_files = not all(file.startswith("{plan}") for file in installation.values_of("--values"))
            if installation.release == RELEASE and (has_other_files or "gatewayAPI" in str(task.commands.run)):
                return False
    values = planned_values(plan)
    return bool(values) and not value_at(values, "gatewayAPI.enabled")


def serves_at_nodes(plan: Plan) -> bool:
    """Whether each Service of type LoadBalancer gets the addresses of the nodes, as with ServiceLB."""
    values = planned_values(plan)
    return bool(value_at(values, "nodeIPAM.enabled")) and values.get("defaultLBServiceIPAM") == "nodeipam"
