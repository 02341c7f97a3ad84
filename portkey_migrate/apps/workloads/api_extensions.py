"""Finds the webhooks and aggregated APIs that an app serves. The API server of K3s keeps calling them after the app has stopped."""

from collections.abc import Iterator, Sequence

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.cluster.workloads import is_selected, pod_template_labels
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.api_calls import CONVERTER, MUTATING, WEBHOOK_CONFIGURATIONS, is_for_new_pods
from portkey_migrate.inspection.assignment.objects import Object, read_cluster
from portkey_migrate.inspection.platform.fates import DEFINITION

_LOSS = "api-extensions"
_IGNORE = "until the app has moved, set the webhook's `failurePolicy` to Ignore, also in Git or the values of its chart"
#: With `failurePolicy: Ignore`, Pods would start without what the webhook adds, such as a VPN.
_AS_COMPONENT = (
    "let both clusters run its server as a component: omit that workload from `select` in phases/apps.yaml, or remove the app from the plan"
)
_USERS_FIRST = "move the apps that use this API first"


@check(
    real_case="test_whole_plan.py::test_no_machine_is_converted_for_a_plan_that_cannot_finish",
    reads=("source",),
    sources="facts/kubernetes#webhooks-without-a-server, facts/kubernetes#silent-services",
)
def api_server_works_without_the_app(context: Context) -> CheckResult:
    """The app serves no webhook or aggregated API on which other requests depend. No plan can accept that K3s would refuse the app's own Pods."""
    served = [
        (f"{webhook['name']} of {kind} {configuration['metadata']['name']}", webhook)
        for kind in WEBHOOK_CONFIGURATIONS
        for configuration in _list(context, kind)
        for webhook in configuration.get("webhooks") or ()
        if _is_missed(kind, webhook) and _is_served_by_the_app(context, value_at(webhook, "clientConfig.service"))
    ]
    webhooks = [(name, webhook) for name, webhook in served if webhook.get("failurePolicy") != "Ignore"]
    apis = [api["metadata"]["name"] for api in _list(context, "APIService") if _is_served_by_the_app(context, value_at(api, "spec.service"))]
    values: Marks = {"value": len(served) + len(apis), "threshold": 0, "cluster": "source"}
    if for_all_pods := [name for name, webhook in webhooks if _judges_every_pod(webhook)]:
        what = f"without the app, K3s would refuse every Pod, including those of a rollback: webhook {listed(for_all_pods)}"
        return block(what, _AS_COMPONENT, **values)
    if for_own_pods := [name for name, webhook in webhooks if _judges_own_pods(context, webhook)]:
        what = f"once the app has stopped, K3s would refuse its Pods, so no rollback could start it: webhook {listed(for_own_pods)}"
        return block(what, _AS_COMPONENT, **values)
    results = [_loss_of(context, name, webhook) for name, webhook in served if _gets_requests(context, webhook)]
    results += _unconverted_kinds(context)
    if apis:
        what = f"without the app, K3s cannot answer for APIService {listed(apis)}, and cannot finish the deletion of a namespace"
        results.append(report(context, _LOSS, apis, what, _USERS_FIRST).until("time"))
    worst = worst_of(results, ok("no webhook or API of the app was found that K3s needs"))
    return worst.having(**values).having(value=len(results))


def _is_missed(kind: str, webhook: Object) -> bool:
    return webhook.get("failurePolicy") != "Ignore" or (kind == MUTATING and is_for_new_pods(webhook))


def _loss_of(context: Context, name: str, webhook: Object) -> CheckResult:
    effect = "starts Pods without the changes of" if webhook.get("failurePolicy") == "Ignore" else "refuses each request for"
    fix = _AS_COMPONENT if is_for_new_pods(webhook) else _IGNORE
    return report(context, _LOSS, [webhook["name"]], f"without the app, K3s {effect} webhook {name}", fix)


def _gets_requests(context: Context, webhook: Object) -> bool:
    """A `namespaceSelector` does not keep the objects without a namespace from a webhook. Pods always have one."""
    selector = webhook.get("namespaceSelector")
    rules = webhook.get("rules") or ()
    if not selector or not all(rule.get("scope") == "Namespaced" or rule.get("resources") == ["pods"] for rule in rules):
        return bool(rules)
    return any(selects_labels(selector, value_at(namespace, "metadata.labels") or {}) for namespace in context.list("source", "Namespace"))


def _unconverted_kinds(context: Context) -> Iterator[CheckResult]:
    """The CRDs of a cluster have megabytes, so they are read whole only for an app that converts one."""
    reduced = read_cluster(context, "source").list(DEFINITION)
    converted = {definition["metadata"]["name"] for definition in reduced if _is_served_by_the_app(context, value_at(definition, CONVERTER))}
    for definition in _list(context, DEFINITION) if converted else ():
        if definition["metadata"]["name"] in converted and len(value_at(definition, "spec.versions") or ()) > 1:
            name = definition["metadata"]["name"]
            yield report(context, _LOSS, [name], f"without the app, K3s cannot convert the objects of CRD {name} to other versions", _AS_COMPONENT)


def _list(context: Context, kind: str) -> Sequence[Object]:
    try:
        return context.list("source", kind)
    except NotServed:
        return ()


def _judges_every_pod(webhook: Object) -> bool:
    is_narrowed = any(any((webhook.get(selector) or {}).values()) for selector in ("namespaceSelector", "objectSelector"))
    return _judges_new_pods(webhook) and not is_narrowed


def _judges_own_pods(context: Context, webhook: Object) -> bool:
    for member in inventory_of(context).members if _judges_new_pods(webhook) else ():
        namespace = context.get(Ref("source", "Namespace", "", member.namespace)).object
        of_pods = pod_template_labels(member.kind, context.get(member.ref("source")).object or {})
        labels = {"namespaceSelector": value_at(namespace, "metadata.labels") or {}, "objectSelector": of_pods}
        if all(selects_labels(webhook.get(selector) or {}, own) for selector, own in labels.items()):
            return True
    return False


def _judges_new_pods(webhook: Object) -> bool:
    return is_for_new_pods(webhook) and not webhook.get("matchConditions")


def _is_served_by_the_app(context: Context, service: Object | None) -> bool:
    """Whether a Service on the source selects Pods of the app."""
    members = [member for member in inventory_of(context).members if member.namespace == value_at(service, "namespace")]
    found = context.get(Ref("source", "Service", service["namespace"], service["name"])).object if service and members else None
    return found is not None and any(is_selected(member.kind, context.get(member.ref("source")).object or {}, found) for member in members)
