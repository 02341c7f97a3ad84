"""An app that serves a webhook or an aggregated API is named before it is stopped, whoever deploys these objects."""

from dataclasses import replace

import pytest

from portkey_migrate.moves.registry import check_by_id
from tests.support.speedtest import make_object

SERVICE = {"namespace": "speedtest", "name": "speedtest"}
PODS = {"operations": ["CREATE"], "apiGroups": [""], "resources": ["pods"]}


def run(clusters, extension):
    clusters.inventory = replace(clusters.inventory, owned=("Deployment/speedtest/speedtest",))
    clusters.source.put(make_object("Namespace", "mail", "", metadata={"name": "mail", "labels": {"scan": "yes"}}))
    clusters.source.put(extension)
    return check_by_id("api-server-works-without-the-app").run(clusters.context())


@pytest.mark.parametrize("kind", ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"])
@pytest.mark.parametrize(
    ("settings", "verdict"),
    [
        ({}, "block"),
        ({"namespaceSelector": {}, "rules": [{"operations": ["*"], "apiGroups": ["*"], "resources": ["*"]}]}, "block"),
        ({"namespaceSelector": {"matchLabels": {"inject": "yes"}}}, "ok"),
        ({"namespaceSelector": {"matchLabels": {"scan": "yes"}}}, "block"),
        ({"namespaceSelector": {"matchExpressions": [{"key": "off", "operator": "DoesNotExist"}]}}, "block"),
        ({"matchConditions": [{"name": "few", "expression": "false"}]}, "block"),
        ({"rules": [{**PODS, "operations": ["DELETE"]}, {**PODS, "resources": ["services"]}]}, "block"),
        ({"failurePolicy": "Ignore", "rules": [{**PODS, "resources": ["services"]}]}, "ok"),
        ({"clientConfig": {"url": "https://hook.example"}}, "ok"),
        ({"clientConfig": {"service": {**SERVICE, "name": "neighbour"}}}, "ok"),
    ],
)
def test_webhook_is_named_if_requests_fail_without_the_app(clusters, kind, settings, verdict):
    webhook = {"name": "time.example", "clientConfig": {"service": SERVICE}, "failurePolicy": "Fail", "rules": [PODS], **settings}
    result = run(clusters, make_object(kind, "hook", "", webhooks=[webhook]))
    assert result.verdict == verdict
    assert (f"time.example of {kind} hook" in result.message) == (verdict != "ok")
    is_for_pods = "rules" not in settings or "namespaceSelector" in settings
    assert ("as a component" in result.fix, "Ignore" in result.fix) == ((is_for_pods, not is_for_pods) if verdict == "block" else (False, False))


@pytest.mark.parametrize(("kind", "verdict"), [("MutatingWebhookConfiguration", "block"), ("ValidatingWebhookConfiguration", "ok")])
def test_webhook_that_changes_pods_is_named_also_if_its_failure_is_ignored(clusters, kind, verdict):
    webhook = {"name": "vpn.example", "clientConfig": {"service": SERVICE}, "failurePolicy": "Ignore", "rules": [PODS]}
    result = run(clusters, make_object(kind, "hook", "", webhooks=[webhook]))
    assert (result.verdict, "starts Pods without the changes" in result.message) == (verdict, verdict == "block")


def test_aggregated_api_is_named_if_the_app_serves_it(clusters):
    assert run(clusters, make_object("APIService", "v1.apps", "", spec={})).verdict == "ok"
    result = run(clusters, make_object("APIService", "v1.speed.example", "", spec={"service": SERVICE}))
    assert result.verdict == "block"
    assert "APIService v1.speed.example" in result.message
    assert result.fix.endswith(":api-extensions:v1.speed.example")


@pytest.mark.parametrize(("service", "versions", "verdict"), [("speedtest", 2, "block"), ("speedtest", 1, "ok"), ("neighbour", 2, "ok")])
def test_conversion_webhook_is_a_loss_if_its_crd_has_several_versions(clusters, service, versions, verdict):
    conversion = {"strategy": "Webhook", "webhook": {"clientConfig": {"service": {**SERVICE, "name": service}}}}
    spec = {"conversion": conversion, "versions": [{"name": f"v{n + 1}"} for n in range(versions)]}
    result = run(clusters, make_object("CustomResourceDefinition", "runs.speed.example", "", spec=spec))
    assert result.verdict == verdict
    assert result.fix.endswith(":api-extensions:runs.speed.example") == (verdict == "block")
