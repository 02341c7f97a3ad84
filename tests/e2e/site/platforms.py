"""What K3s brings and what an operator installs on Talos, and a stand-in for K3s' ServiceLB."""

import json
import re
from pathlib import Path
from string import Template

from tests.e2e.site.waiting import wait_for

MANIFESTS = Path(__file__).parent / "platform"
#: Custom resources by component: the API versions, whether they have a status, and the kinds. Traefik answers 404 for all routes of a provider if
#: one of its kinds is missing.
CUSTOM_RESOURCES = {
    "traefik": [
        ("traefik.io/v1alpha1", False, "IngressRoute IngressRouteTCP IngressRouteUDP Middleware MiddlewareTCP"),
        ("traefik.io/v1alpha1", False, "ServersTransport ServersTransportTCP TLSOption TLSStore TraefikService"),
    ],
    "gateway": [
        ("gateway.networking.k8s.io/v1", True, "BackendTLSPolicy Gateway GatewayClass GRPCRoute HTTPRoute TLSRoute"),
        ("gateway.networking.k8s.io/v1beta1,v1", False, "ReferenceGrant"),
    ],
    "cilium": [("cilium.io/v2alpha1", True, "CiliumL2AnnouncementPolicy CiliumLoadBalancerIPPool")],
    "flux": [("kustomize.toolkit.fluxcd.io/v1", True, "Kustomization"), ("source.toolkit.fluxcd.io/v1", True, "Bucket GitRepository OCIRepository")],
    "helm-controller": [("helm.toolkit.fluxcd.io/v2", True, "HelmRelease"), ("source.toolkit.fluxcd.io/v1", True, "HelmRepository")],
    "argocd": [("argoproj.io/v1alpha1", False, "Application AppProject"), ("argoproj.io/v1alpha1", True, "ApplicationSet")],
    "cert-manager": [("cert-manager.io/v1", True, "Certificate ClusterIssuer Issuer")],
    "longhorn": [("longhorn.io/v1beta2", False, "InstanceManager Replica")],
    "k3s-charts": [("helm.cattle.io/v1", True, "HelmChart HelmChartConfig")],
    "volsync": [("volsync.backube/v1alpha1", True, "ReplicationDestination ReplicationSource")],
}


def definitions(component):
    """The definitions of a component's custom resources. They accept any content."""
    for api_version, has_status, kinds in CUSTOM_RESOURCES.get(component, ()):
        group, _, versions = api_version.partition("/")
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        shared = {"served": True, "schema": schema, "subresources": {"status": {}} if has_status else {}}
        served = [{"name": version, "storage": number == 0, **shared} for number, version in enumerate(versions.split(","))]
        annotations = {"api-approved.kubernetes.io": "unapproved, for tests"} if group.endswith(".k8s.io") else {}
        for kind in kinds.split():
            plural = re.sub("(?<=s)$", "e", re.sub("(?<!a)y$", "ie", kind.lower())) + "s"
            scope = "Cluster" if kind in ("ClusterIssuer", "GatewayClass") else "Namespaced"
            yield {
                "apiVersion": "apiextensions.k8s.io/v1",
                "kind": "CustomResourceDefinition",
                "metadata": {"name": f"{plural}.{group}", "annotations": annotations},
                "spec": {"group": group, "names": {"kind": kind, "plural": plural}, "scope": scope, "versions": served},
            }


def define(cluster, components):
    """Creates the custom resources of components, and waits until they are served."""
    wanted = [definition for component in components for definition in definitions(component)]
    if wanted:
        cluster.kubectl("apply", "--validate=false", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": wanted}))
    for spec in (definition["spec"] for definition in wanted):
        path = f"/apis/{spec['group']}/{spec['versions'][0]['name']}/{spec['names']['plural']}"
        wait_for(path, lambda path=path: cluster.get(path))


def install(cluster, components):
    """Creates the custom resources and the objects of components in `platform/`."""
    define(cluster, components)
    values = {**vars(cluster.distribution), "dns_address": cluster.distribution.dns_address}
    manifests = [Template((MANIFESTS / f"{component}.yaml").read_text()).safe_substitute(values) for component in components]
    cluster.kubectl("apply", "--validate=false", "--filename=-", stdin="\n---\n".join(manifests))


def addresses_of(service):
    return [entry["ip"] for entry in service["status"]["loadBalancer"].get("ingress", ())]


def balanced_services(cluster):
    """The default load balancer of a cluster leaves a Service with a class to another one."""
    services = cluster.get("/api/v1/services")["items"]
    return [service for service in services if service["spec"]["type"] == "LoadBalancer" and "loadBalancerClass" not in service["spec"]]


def assign_load_balancers(cluster):
    """Gives the nodes' addresses to each LoadBalancer Service whose ports are free, as ServiceLB does. kube-proxy carries the traffic."""
    services = balanced_services(cluster)
    addresses = [{"ip": node.machine.address, "ipMode": "VIP"} for node in cluster.nodes if node.runs]
    taken = set()
    for service in sorted(services, key=lambda service: not service["status"]["loadBalancer"]):
        ports = {(port["protocol"], port["port"]) for port in service["spec"]["ports"]}
        if not ports & taken and service["status"]["loadBalancer"].get("ingress") != addresses:
            path = "/api/v1/namespaces/{namespace}/services/{name}/status".format_map(service["metadata"])
            cluster.patch(path, {"status": {"loadBalancer": {"ingress": addresses}}})
        taken |= ports
