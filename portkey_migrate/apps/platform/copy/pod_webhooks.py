"""Waits until the copied webhooks for Pods answer. With `failurePolicy: Ignore`, an app would otherwise start without what they add."""

from portkey_migrate.apps.copies.copying import StepOnTalos
from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import WithoutChange
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.api_calls import is_for_new_pods
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL


class AwaitPodWebhooks(StepOnTalos, WithoutChange):
    """Waits until the API server of Talos reaches each webhook for Pods of a configuration, and has a CA for it.

    The dry run of a Pod cannot show that, because the namespaces that a webhook selects come only with their apps.
    """

    kind = "platform-pod-webhooks"
    name_format = "{kind}:target/{object_kind}/{object}"
    title = Title("Wait for the platform")
    timeout = 180.0

    def verify(self, change: Change, context: Context) -> CheckResult:
        originals = {webhook["name"]: webhook for webhook in value_at(context.get(self._original).object, "webhooks") or ()}
        for webhook in filter(is_for_new_pods, value_at(context.get(change.ref).object, "webhooks") or ()):
            original = originals.get(webhook["name"])
            if original is not None and _is_served_on_k3s(original, context) and (why := _silence(webhook, original, context)):
                return self._waiting(webhook, why, context)
        return ok("no webhook for Pods that is served on K3s is silent on Talos")

    def _waiting(self, webhook: Object, why: str, context: Context) -> CheckResult:
        what = f"the webhook {webhook['name']} for Pods does not answer on Talos: {why}"
        look = Fix(to_copy=KUBECTL.line(context, "target", value_at(webhook, "clientConfig.service.namespace") or "", "get", "pods"))
        finding = report(context, "unhealthy", [f"{self.object_kind}/{self.object}"], what, look, subject=subject_of_the_platform(context.plan))
        return finding if finding.passes else not_yet(what, None, "the webhook", retry_after=1.0).changed(fix=finding.fixes)


def _is_served_on_k3s(webhook: Object, context: Context) -> bool:
    service = value_at(webhook, "clientConfig.service")
    slices = context.list("source", "EndpointSlice", service["namespace"]) if service else ()
    own = (one for one in slices if ObjectMeta(one).labels.get("kubernetes.io/service-name") == service["name"])
    return any(value_at(endpoint, "conditions.ready") for one in own for endpoint in one.get("endpoints") or ())


def _silence(webhook: Object, original: Object, context: Context) -> str:
    """Why the API server of Talos cannot call a webhook; "" if it can."""
    if value_at(original, "clientConfig.caBundle") and not value_at(webhook, "clientConfig.caBundle"):
        return "it has no caBundle"
    service = value_at(webhook, "clientConfig.service")
    return kube_of(context, "target").silence_of_service(service["namespace"], service["name"], service.get("port", 443)) if service else ""
