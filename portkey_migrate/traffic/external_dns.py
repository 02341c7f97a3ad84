"""Checks of external-dns, which writes the DNS records of a cluster's routes and Services."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.apps.network.route_addresses import readable
from portkey_migrate.apps.network.routes import ANY_HOST, ROUTE_KINDS, rules_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_on
from portkey_migrate.core.model import escape_key, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed

_EXCLUDE = f"metadata.annotations.{escape_key('external-dns.alpha.kubernetes.io/exclude')}"
_HOST_NAME = f"metadata.annotations.{escape_key('external-dns.alpha.kubernetes.io/hostname')}"
_NO_REGISTRY = "any, because of --registry=noop"
_OWNER, _POLICY, _REGISTRY = "--txt-owner-id", "--policy", "--registry"


@check(scenario="external-dns-deletes", sources="facts/external-dns#owners-and-policies")
def dns_names_are_kept(context: Context) -> CheckResult:
    """If the app is an external-dns that deletes records of its owner, the target has a route for each host of the source."""
    policies, is_created = [], True
    for member in inventory_of(context).members:
        on_source, on_target = (_arguments(context.get(member.ref(side)).object or {}) for side in ("source", "target"))
        arguments = on_source if on_target is None else on_target
        if arguments is not None:
            is_created = is_created and on_target is not None
            own = on_source is not None and _owner(arguments) != _owner(on_source) and (_flag(arguments, _REGISTRY) or "txt") != "noop"
            policies.append("an owner id of its own" if own else f"the policy {_flag(arguments, _POLICY) or 'sync'}")
    if "the policy sync" not in policies:
        return ok(
            f"external-dns has {' and '.join(policies)}, so it deletes no record of K3s" if policies else "the app is not external-dns",
            cluster="target",
        )
    missing = sorted(_hosts(context, "source") - _hosts(context, "target"))
    values = {"value": len(missing), "threshold": 0, "cluster": "target"}
    if missing:
        fix = "move the other apps first, or give it the policy upsert-only or another txtOwnerId on the target"
        result = block if is_created else warn  # GitOps can create it with other arguments. The check runs again before it starts
        return result(f"on the target, external-dns would delete the DNS records of {listed(missing)}", fix, **values)
    return ok("the target has a route for each host of the source", **values)


def _hosts(context: Context, side: str) -> set[str]:
    """The hosts for which the external-dns of a cluster has records."""
    objects = {ObjectKey(kind, *_place(found)): found for kind in (*ROUTE_KINDS, "Service") for found in readable(context, side, kind) or ()}
    published = [key for key, found in objects.items() if str(value_at(found, _EXCLUDE)) != "true"]
    of_routes = {rule.host for key in published if key.kind != "Service" for rule in rules_of(key, objects)}
    return (of_routes | {name for key in published for name in _annotated_names(objects[key])}) - {ANY_HOST}


def _place(manifest: Mapping[str, Any]) -> tuple[str, str]:
    return manifest["metadata"]["namespace"], manifest["metadata"]["name"]


def _annotated_names(manifest: Mapping[str, Any] | None) -> list[str]:
    return [name.strip() for name in str(value_at(manifest, _HOST_NAME) or "").split(",") if name.strip()]


@check(scenario="dns-two-owners", sources="facts/external-dns#two-clusters-with-one-owner")
def dns_has_one_owner(context: Context) -> CheckResult:
    """The external-dns of only one cluster owns the host's DNS records. Two owners would overwrite each other."""
    source, target = _owners(context, "source"), _owners(context, "target")
    values: dict[str, Any] = {"source": ", ".join(sorted(source)) or "none", "target": ", ".join(sorted(target)) or "none"}
    both = sorted(source if _NO_REGISTRY in target else target if _NO_REGISTRY in source else source & target)
    values |= {"value": len(both), "threshold": 0, "cluster": "both"}
    if both and not _excluded(context):
        return block(
            f"external-dns uses the same owner id on both clusters: {', '.join(both)}",
            "commit to the target: turn external-dns off, set another txtOwnerId, or exclude the app's routes with the annotation",
            **values,
        )
    if both:
        return ok(f"both clusters use the owner id {', '.join(both)}, but the app's routes on the target are excluded", **values)
    return ok(f"owner id on the source: {values['source']}; on the target: {values['target']}", **values)


def _owners(context: Context, side: str) -> set[str]:
    """The owner id of each external-dns that runs. Without a registry, it takes every record for its own."""
    running = (_arguments(one) for one in context.list(side, "Deployment") if is_on(one))
    return {_NO_REGISTRY if _flag(arguments, _REGISTRY) == "noop" else _owner(arguments) for arguments in running if arguments is not None}


def _owner(arguments: list[str]) -> str:
    return _flag(arguments, _OWNER) or "default"


def _arguments(deployment: Mapping[str, Any]) -> list[str] | None:
    """The arguments of external-dns; None if the workload does not run it."""
    containers = value_at(deployment, "spec.template.spec.containers") or []
    found = [container for container in containers if "external-dns" in str(container.get("image", ""))]
    return [str(arg) for container in found for arg in [*(container.get("command") or []), *(container.get("args") or [])]] if found else None


def _flag(args: list[str], name: str) -> str:
    for n, arg in enumerate(args):
        if arg.startswith(f"{name}="):
            return arg.partition("=")[2]
        if arg == name and n + 1 < len(args):
            return args[n + 1]
    return ""


def _excluded(context: Context) -> bool:
    """Whether the routes of the app, and its Services that name a host, exist on the target and are excluded from external-dns."""
    inventory = inventory_of(context)
    named = [port.service_ref("target") for port in inventory.open_ports if _annotated_names(context.get(port.service_ref("source")).object)]
    for ref in dict.fromkeys([*(host.ref("target") for host in inventory.hosts), *named]):
        copies = (found for found in readable(context, "target", ref.kind) or () if _place(found) == (ref.namespace, ref.name))
        if str(value_at(next(copies, None), _EXCLUDE)) != "true":
            return False
    return True
