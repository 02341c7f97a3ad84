"""The patches for Talos on which the order of `migrate init` relies: more Pods, and labels for machines that stand for others."""

from collections.abc import Iterator
from dataclasses import replace

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.moves.order.max_pods import DEFAULT_PODS, MOST_PODS, patch_for
from portkey_migrate.planning.order.search import Order, stops_of

_MAX_PODS = "talos/max-pods.yaml"
_SPARE_PODS = 10  # for Jobs and trials, which the order does not count


def with_pod_limit(order: Order) -> Order:
    """The search assumes the highest limit. If the order does not need it, Talos gets the limit of K3s."""
    usual = order._replace(needs=replace(order.needs, max_pods=DEFAULT_PODS - _SPARE_PODS))
    if any(stop.error.lacks_pods for stop in stops_of(usual)):
        return order._replace(max_pods=MOST_PODS)
    on_k3s = max(int(quantity(value_at(node, "status.allocatable.pods"))) for node in order.needs.k3s_nodes.values())
    return order._replace(max_pods=min(max(on_k3s, DEFAULT_PODS), MOST_PODS))


def common_patches(order: Order) -> list[str]:
    return [_MAX_PODS] if order.max_pods > DEFAULT_PODS else []


def label_patches(order: Order, machine: str) -> list[str]:
    return [f"talos/labels-{machine}.yaml"] if machine in order.needs.labels else []


def order_files(order: Order) -> Iterator[tuple[str, str]]:
    for file in common_patches(order):
        comment = f"# A Talos node runs up to {DEFAULT_PODS} Pods by default, and has IP addresses for {MOST_PODS}. Relays count too.\n"
        yield file, comment + yaml_writer.document(patch_for(order.max_pods))
    for machine, labels in order.needs.labels.items():
        comment = f"# Apps with these labels start on {machine}, because their own nodes are converted only after they have moved.\n"
        yield label_patches(order, machine)[0], comment + yaml_writer.document({"machine": {"nodeLabels": labels}})
