"""The copy of the platform is done only when Talos can call each webhook for Pods that K3s can call."""

import pytest

from portkey_migrate.apps.platform.copy.pod_webhooks import AwaitPodWebhooks
from portkey_migrate.core.model import Change
from tests.support.speedtest import endpoints, make_object

KIND = "MutatingWebhookConfiguration"


def configuration(resource, authority):
    client = {"service": {"namespace": "speedtest", "name": "hook"}, "caBundle": authority}
    rules = [{"operations": ["CREATE"], "apiGroups": [""], "resources": [resource]}]
    return make_object(KIND, "hook", "", webhooks=[{"name": "vpn.example", "clientConfig": client, "rules": rules}])


@pytest.mark.parametrize(
    ("resource", "is_ready_on_k3s", "authority", "silence", "passes"),
    [
        ("pods", True, "ca", "", True),
        ("pods", True, "ca", "dial tcp: connection refused", False),
        ("pods", True, "", "", False),
        ("pods", False, "", "no endpoints available", True),
        ("services", True, "", "no endpoints available", True),
    ],
)
def test_webhook_for_pods_is_awaited_if_k3s_serves_it(clusters, monkeypatch, resource, is_ready_on_k3s, authority, silence, passes):
    monkeypatch.setattr("portkey_migrate.apps.platform.copy.pod_webhooks.subject_of_the_platform", lambda _: "phase/last")
    clusters.source.put(configuration(resource, "ca"), endpoints("hook", ready=is_ready_on_k3s))
    clusters.target.put(configuration(resource, authority))
    clusters.target.silence_of_service = lambda *_: silence
    step, context = AwaitPodWebhooks(KIND, "", "hook"), clusters.context()
    assert step.verify(Change(step.ref(context), {}, {}), context).passes == passes
