"""Checks and annotations of external-dns, which writes the DNS records of a cluster's routes and Services."""

from collections.abc import Iterable, Mapping
from itertools import pairwise
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.programs import Program, running_programs
from portkey_migrate.core.cluster.workloads import is_on
from portkey_migrate.core.hints import FileEdit
from portkey_migrate.core.model import escape_key, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.network.routes import ANY_HOST, ROUTE_KINDS, rules_of
from portkey_migrate.inspection.workloads.in_containers import live_entries
from portkey_migrate.systems.kube.secret import is_masked

EXCLUDE = annotation_path("external-dns.alpha.kubernetes.io/exclude")
_PUBLISHED = (*ROUTE_KINDS, "Service")
_NO_REGISTRY = "any, because of --registry=noop"
_OWNER, _POLICY, _REGISTRY = "--txt-owner-id", "--policy", "--registry"
_VARIABLES = {_OWNER: "EXTERNAL_DNS_TXT_OWNER_ID", _POLICY: "EXTERNAL_DNS_POLICY", _REGISTRY: "EXTERNAL_DNS_REGISTRY"}
#: The annotation that sets the address of a Service's names, and the one with these names. Version 0.22 has dropped `alpha`.
DNS_TARGETS = {
    f"metadata.annotations.{prefix}/target": f"metadata.annotations.{prefix}/hostname"
    for prefix in map(escape_key, ("external-dns.alpha.kubernetes.io", "external-dns.kubernetes.io"))
}


def fixed_target(service: Mapping[str, Any], address: str) -> dict[str, str]:
    """Keeps the names of a Service at an address. Else they would lead to nodes (facts/external-dns#services-without-an-address)."""
    return {target: address for target, names in DNS_TARGETS.items() if value_at(service, names) and not value_at(service, target)}


@check(scenario="external-dns-deletes", sources="facts/external-dns#owners-and-policies")
def dns_names_are_kept(context: Context) -> CheckResult:
    """If the app is an external-dns that deletes records of its owner, Talos has a route for each host on K3s."""
    policies, is_created, deletes = [], True, False
    for member in inventory_of(context).members:
        on_source, on_target = (_arguments(context, side, context.get(member.ref(side)).object or {}) for side in ("source", "target"))
        arguments = on_source if on_target is None else on_target
        if arguments is not None:
            is_created = is_created and on_target is not None
            own = on_source is not None and arguments[_OWNER] != on_source[_OWNER] and arguments[_REGISTRY] != "noop"
            deletes = deletes or (not own and arguments[_POLICY] == "sync")
            policies.append("an owner id of its own" if own else f"the policy {arguments[_POLICY]}")
    if not deletes:
        reason = f"external-dns has {' and '.join(policies)}, so it deletes no record of K3s" if policies else "the app is not external-dns"
        return ok(reason, cluster="target")
    missing = sorted(host_names(context, "source") - host_names(context, "target"))
    values: Marks = {"value": len(missing), "threshold": 0, "cluster": "target"}
    if missing:
        fix = "move the other apps first, or give it the policy upsert-only or another txtOwnerId on Talos"
        result = block if is_created else warn  # GitOps can create it with other arguments. The check runs again before it starts
        return result(f"on Talos, external-dns would delete the DNS records of {listed(missing)}", fix, **values)
    return ok("Talos has a route for each host on K3s", **values)


def host_names(context: Context, side: str, *, with_excluded: bool = False) -> set[str]:
    """The hosts of a cluster's routes and Services. `with_excluded`: also those for which external-dns has no record."""
    objects = {ObjectKey.parse(f"{kind}/{name_of(found)}"): found for kind in _PUBLISHED for found in readable(context, side, kind) or ()}
    published = [key for key, found in objects.items() if with_excluded or str(value_at(found, EXCLUDE)) != "true"]
    of_routes = {rule.host for key in published if key.kind != "Service" for rule in rules_of(key, objects)}
    return (of_routes | {name for key in published for name in _annotated_names(objects[key])}) - {ANY_HOST}


def _annotated_names(manifest: Mapping[str, Any] | None) -> list[str]:
    return [name.strip() for path in DNS_TARGETS.values() for name in str(value_at(manifest, path) or "").split(",") if name.strip()]


@check(scenario="dns-two-owners", sources="facts/external-dns#two-clusters-with-one-owner")
def dns_has_one_owner(context: Context) -> CheckResult:
    """The external-dns of only one cluster owns the host's DNS records. Two owners would overwrite each other."""
    source, target = _owners(context, "source"), _owners(context, "target")
    both = sorted(source if _NO_REGISTRY in target else target if _NO_REGISTRY in source else source & target)
    values: Marks = {"value": len(both), "threshold": 0, "cluster": "both"}
    if both and not _excluded(context):
        fix = FileEdit("commit a change for Talos: turn external-dns off, set another txtOwnerId, or exclude the app's routes with the annotation")
        return block(f"external-dns uses the same owner id on both clusters: {', '.join(both)}", fix, **values)
    if both:
        return ok(f"both clusters use the owner id {', '.join(both)}, but the app's routes on Talos are excluded", **values)
    return ok(f"owner id on K3s: {', '.join(sorted(source)) or 'none'}; on Talos: {', '.join(sorted(target)) or 'none'}", **values)


def _owners(context: Context, side: str) -> set[str]:
    """The owner id of each external-dns that runs. Without a registry, it takes every record for its own."""
    running = (_arguments(context, side, one) for one in context.list(side, "Deployment") if is_on(one))
    return {_NO_REGISTRY if arguments[_REGISTRY] == "noop" else arguments[_OWNER] for arguments in running if arguments is not None}


def _arguments(context: Context, side: str, workload: Mapping[str, Any]) -> dict[str, str] | None:
    """The value of each flag of external-dns, also from its variables and defaults; None if the workload does not run it."""
    entries = live_entries(context, side, value_at(workload, "metadata.namespace") or "")
    return _flags(running_programs(value_at(workload, "spec.template.spec") or {}, entries))


def policy_of(programs: Iterable[Program]) -> str:
    """The policy of the external-dns among these programs; "" if there is none. With `sync`, it deletes the records of hosts that it lacks."""
    policy = (_flags(programs) or {}).get(_POLICY, "")
    return policy if policy in ("", "upsert-only", "create-only") else "sync"


def _flags(all_programs: Iterable[Program]) -> dict[str, str] | None:
    programs = [program for program in all_programs if "external-dns" in program.image]
    flags = {_OWNER: "default", _POLICY: "sync", _REGISTRY: "txt"}
    words = []
    for program in programs:
        variables = program.variables
        flags |= {flag: variables[name] for flag, name in _VARIABLES.items() if variables.get(name)}
        for word in program.words:
            words += word.split("=", 1)
    flags.update(pairwise(words))
    if is_masked(flags[_POLICY]):  # it may be the one that deletes
        flags[_POLICY] = "sync"
    return flags if programs else None


def _excluded(context: Context) -> bool:
    """Whether the routes of the app, and its Services that name a host, exist on the target and are excluded from external-dns."""
    inventory = inventory_of(context)
    named = [port.service_ref("target") for port in inventory.open_ports if _annotated_names(context.get(port.service_ref("source")).object)]
    for ref in dict.fromkeys([*(host.ref("target") for host in inventory.hosts), *named]):
        copies = (found for found in readable(context, "target", ref.kind) or () if name_of(found) == f"{ref.namespace}/{ref.name}")
        if str(value_at(next(copies, None), EXCLUDE)) != "true":
            return False
    return True
