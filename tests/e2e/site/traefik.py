"""Settings of Traefik that only some tests want, on all given clusters and for as long as the context lasts."""

from contextlib import contextmanager
from itertools import product

from tests.e2e.site import platforms

DEPLOYMENT = "/apis/apps/v1/namespaces/kube-system/deployments/traefik"
SERVICE = "/api/v1/namespaces/kube-system/services/traefik"
GATEWAY_PROVIDER = "--providers.kubernetesgateway"


def _restart(clusters, *, with_gateway):
    for cluster in clusters:
        (container,) = cluster.get(DEPLOYMENT)["spec"]["template"]["spec"]["containers"]
        arguments = [argument for argument in container["args"] if argument != GATEWAY_PROVIDER] + [GATEWAY_PROVIDER] * with_gateway
        # A Traefik that is told to stop still answers for a while, with the routes of its own providers.
        cluster.patch(
            DEPLOYMENT, {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 1, "containers": [{**container, "args": arguments}]}}}}
        )
    for cluster in clusters:
        cluster.wait_for_workloads("kube-system")


@contextmanager
def gateway_api(clusters):
    """Traefik also serves Gateway API, with the Gateway kube-system/traefik-gateway for routes of all namespaces."""
    for cluster in clusters:
        platforms.install(cluster, ["gateway"])
    _restart(clusters, with_gateway=True)
    try:
        yield
    finally:
        _restart(clusters, with_gateway=False)
        for cluster, definition in product(clusters, platforms.definitions("gateway")):
            cluster.request("DELETE", f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{definition['metadata']['name']}")


@contextmanager
def client_addresses(clusters):
    """Traefik sees the address of each client instead of the node's, as allow lists need."""
    for cluster in clusters:
        cluster.patch(SERVICE, {"spec": {"externalTrafficPolicy": "Local"}})
    try:
        yield
    finally:
        for cluster in clusters:
            cluster.patch(SERVICE, {"spec": {"externalTrafficPolicy": "Cluster"}})
