"""Apps that extend the API server of K3s with a webhook or an aggregated API. A move stops them there, and the API server keeps calling them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_selected
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed

Object = Mapping[str, Any]

_CONFIGURATIONS = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
_IGNORE = "until the app has moved, set the webhook's `failurePolicy` to Ignore on K3s, and in Git or the values of its chart"
_DELETE = "once the app has stopped on K3s, delete the APIService there. Save it first, because a rollback does not create it again"


@check(
    real_case="test_whole_plan.py::test_no_machine_is_converted_for_a_plan_that_cannot_finish",
    reads=("source",),
    sources="facts/kubernetes#webhooks-without-a-server, facts/kubernetes#discovery",
)
def api_server_works_without_the_app(context: Context) -> CheckResult:
    """The app serves no admission webhook or aggregated API on which other requests depend. It blocks only if no Pod could be created."""
    webhooks = [
        (f"{webhook['name']} of {kind} {configuration['metadata']['name']}", webhook)
        for kind in _CONFIGURATIONS
        for configuration in _list(context, kind)
        for webhook in configuration.get("webhooks") or ()
        if webhook.get("failurePolicy") != "Ignore" and _is_served_by_the_app(context, value_at(webhook, "clientConfig.service"))
    ]
    apis = [api["metadata"]["name"] for api in _list(context, "APIService") if _is_served_by_the_app(context, value_at(api, "spec.service"))]
    values = {"value": len(webhooks) + len(apis), "threshold": 0, "cluster": "source"}
    if for_all_pods := [name for name, webhook in webhooks if _judges_every_pod(webhook)]:
        return block(f"without the app, K3s would refuse every Pod, also those of a rollback: webhook {listed(for_all_pods)}", _IGNORE, **values)
    problems = {}
    if webhooks:
        problems[_IGNORE] = f"a cluster on which the app is stopped refuses the requests for its webhook {listed([name for name, _ in webhooks])}"
    if apis:
        problems[_DELETE] = f"without the app, K3s cannot list the objects of APIService {listed(apis)}, which can block the moves of other apps"
    return warn("; ".join(problems.values()), list(problems), **values) if problems else ok("the API server needs no Service of the app", **values)


def _list(context: Context, kind: str) -> Sequence[Object]:
    """The role for a move of an earlier release, which has not recorded its own objects, may not list these kinds."""
    try:
        return context.list("source", kind) if inventory_of(context).owned else ()
    except NotServed:
        return ()


def _is_served_by_the_app(context: Context, service: Object | None) -> bool:
    return service is not None and _leads_to_the_app(context, service["namespace"], service["name"])


def _judges_every_pod(webhook: Object) -> bool:
    is_narrowed = any(any((webhook.get(selector) or {}).values()) for selector in ("namespaceSelector", "objectSelector"))
    wanted = {"operations": {"CREATE", "*"}, "apiGroups": {"", "*"}, "resources": {"pods", "*", "*/*"}}
    rules = (rule for rule in webhook.get("rules") or () if rule.get("scope") != "Cluster")
    has_rule = any(all(not values.isdisjoint(rule.get(field) or ()) for field, values in wanted.items()) for rule in rules)
    return has_rule and not is_narrowed and not webhook.get("matchConditions")


def _leads_to_the_app(context: Context, namespace: str, service: str) -> bool:
    """Whether a Service on the source selects Pods of the app."""
    members = [member for member in inventory_of(context).members if member.namespace == namespace]
    found = context.get(Ref("source", "Service", namespace, service)).object if members else None
    return found is not None and any(is_selected(member.kind, context.get(member.ref("source")).object or {}, found) for member in members)
