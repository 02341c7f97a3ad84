"""The objects with which a cluster leads to another computer."""

from tests.support.manifests import manifest


def external_service(namespace, name, **endpoint):
    """A Service without a selector, its Endpoints, and the slice that Kubernetes has mirrored from them."""
    labels = {"kubernetes.io/service-name": name, "endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io"}
    return [
        manifest(f"Service/{namespace}/{name}", {"ports": [{"port": 80}]}),
        manifest(f"Endpoints/{namespace}/{name}", subsets=[{"addresses": [{"ip": "192.0.2.77"}]}]),
        manifest(f"EndpointSlice/{namespace}/{name}-x7k2p", labels=labels, endpoints=[{"addresses": ["192.0.2.77"], **endpoint}]),
    ]
