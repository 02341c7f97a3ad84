"""Checks that `migrate` can take a machine out of K3s and bring it back. They run before anything on it stops."""

from __future__ import annotations

from portkey_migrate.checks import CONVERSION, check
from portkey_migrate.model import STOPPED_NODE
from portkey_migrate.results import CheckResult, block, ok, unknown
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.k3s_servers import machine_of, service_of

_TIMEOUT = 30.0  # seconds


@check(
    entry_checks=(CONVERSION,),
    scenario="host-without-root",
    reads=("hosts",),
    sources="facts/k3s#commands-on-a-machine, facts/k3s#options-of-the-service",
)
def k3s_service_can_be_controlled(context: Context) -> CheckResult:
    """Commands run as root on the machine, one systemd unit runs K3s, and a server can be told where to join again."""
    node, machine = context.node, context.machine
    if node is None or machine is None:
        return unknown("the machine is not known here", cluster="source")
    if node.new is not None:
        return ok("the machine is new", cluster="source")
    access = context.ask("hosts", "reachable", machine=machine_of(context, node.name), timeout=_TIMEOUT)
    if not access["reachable"]:
        return block(f"{node.name} does not run commands as root: {access['reason']}", access["fix"], cluster="source")
    service = service_of(context, node.name)
    if service["fixed_server"] and machine.etcd and machine.other_servers and node.method != STOPPED_NODE:
        return block(
            f"after a rollback, {node.name} could join only the server that {service['fixed_server']} names",
            f"set `server:` in {service['config_file']} instead; K3s needs no restart",
            cluster="source",
        )
    return ok(f"{service['unit']} runs K3s, with its data in {service['data_dir']}", cluster="source", unit=service["unit"])
