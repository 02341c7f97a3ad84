"""Finds the address that kube-vip gives to the API server of K3s (facts/k3s#the-address-of-the-api-server)."""

from collections.abc import Iterator

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.workloads.in_containers import live_entries
from portkey_migrate.systems.kube.secret import is_masked

_VARIABLES = ("address", "vip_address")  # of newer and of older versions


def kube_vip_addresses(context: Context) -> Iterator[str]:
    """The virtual addresses that kube-vip really announces on K3s, whatever the plan says."""
    for daemon_set in context.list("source", "DaemonSet"):
        entries = live_entries(context, "source", daemon_set["metadata"].get("namespace", ""))
        for program in running_programs(value_at(daemon_set, "spec.template.spec") or {}, entries):
            values = program.variables if "kube-vip" in program.image else {}
            yield from (values[name] for name in _VARIABLES if values.get(name) and not is_masked(values[name]))
