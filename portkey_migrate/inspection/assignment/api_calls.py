"""The objects through which the API server calls a Service: webhook configurations, APIServices, and CRDs with a conversion webhook."""

from collections.abc import Iterable

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object

MUTATING = "MutatingWebhookConfiguration"
WEBHOOK_CONFIGURATIONS = (MUTATING, "ValidatingWebhookConfiguration")
#: Requests fail while one of these exists without its server, so an app creates them only when it runs.
EXTENSIONS = (*WEBHOOK_CONFIGURATIONS, "APIService")
CALLERS = (*EXTENSIONS, "CustomResourceDefinition")
CONVERTER = "spec.conversion.webhook.clientConfig.service"


def services_behind(manifest: Object) -> list[ObjectKey]:
    """The Services that the API server calls for an object of `CALLERS`."""
    references = [value_at(webhook, "clientConfig.service") for webhook in manifest.get("webhooks") or ()]
    return _keys_of([*references, value_at(manifest, "spec.service"), value_at(manifest, CONVERTER)])


def indispensable_services(manifest: Object) -> list[ObjectKey]:
    """Those of `services_behind` that the API server calls for a new Pod, or to convert a custom resource."""
    references = [value_at(webhook, "clientConfig.service") for webhook in manifest.get("webhooks") or () if is_for_new_pods(webhook)]
    return _keys_of([*references, value_at(manifest, CONVERTER)])


def is_for_new_pods(webhook: Object) -> bool:
    """Whether a rule of a webhook matches the creation of a Pod. Its selectors can still exclude some."""
    wanted = {"operations": {"CREATE", "*"}, "apiGroups": {"", "*"}, "resources": {"pods", "pods/*", "*", "*/*"}}
    rules = (rule for rule in webhook.get("rules") or () if rule.get("scope") != "Cluster")
    return any(all(not values.isdisjoint(rule.get(field) or ()) for field, values in wanted.items()) for rule in rules)


def _keys_of(references: Iterable[Object | None]) -> list[ObjectKey]:
    return [ObjectKey("Service", reference.get("namespace", ""), reference["name"]) for reference in references if reference]
