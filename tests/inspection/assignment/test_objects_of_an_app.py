"""An app has the objects that its workloads need, and those that exist for them."""

import pytest

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.network.routes import rules_of
from tests.support.manifests import claim, ingress, manifest, place_of, proposed, service, website, workload

ACCOUNT = [{"kind": "ServiceAccount", "namespace": "default", "name": "robot"}]
POLICY = {"podSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": ["wiki", "other"]}]}}
TRAEFIK_ROUTE = {"match": "Host(`a.example`) && PathPrefix(`/a`)", "services": [{"name": "wiki", "port": 80, "serversTransport": "slow"}]}
GATEWAY_RULE = {"matches": [{"path": {"value": "/a"}}], "backendRefs": [{"name": "wiki", "namespace": "default", "port": 80}]}
ENCRYPTED = manifest("Encrypted.example.com/default/sealed")
#: No name here says whose an object is, and the namespace has a second app. So only references can tell.
OF_THE_WIKI = [
    manifest("ServiceAccount/default/robot"),
    manifest("ClusterRoleBinding//reads", subjects=ACCOUNT, roleRef={"kind": "ClusterRole", "name": "reader"}),
    manifest("ClusterRole//reader"),
    manifest("PriorityClass//important"),
    manifest("Service/default/peers", {"clusterIP": "None", "selector": {"app": "wiki"}}),
    manifest("NetworkPolicy/default/closed", POLICY),
    manifest("HorizontalPodAutoscaler/default/load", {"scaleTargetRef": {"kind": "Deployment", "name": "wiki"}}),
    manifest("PodMonitor.monitoring.coreos.com/default/metrics", {"selector": {"matchLabels": {"app": "wiki"}}}),
    manifest("Secret/default/login"),
    manifest("ExternalSecret/default/from-vault", {"target": {"name": "login"}, "secretStoreRef": {"name": "vault"}}),
    manifest("SecretStore.external-secrets.io/default/vault"),
    manifest("ReplicationSource/default/nightly", {"sourcePVC": "pages", "restic": {"repository": "restic"}}),
    manifest("Secret/default/restic"),
    manifest("IngressRoute/default/front", {"routes": [TRAEFIK_ROUTE | {"middlewares": [{"name": "login"}]}], "tls": {"secretName": "tls"}}),
    manifest("Middleware/default/login", {"basicAuth": {"secret": "users"}}),
    manifest("ServersTransport/default/slow"),
    manifest("Secret/default/users"),
    manifest("Secret/default/tls"),
    manifest("Certificate/default/renews", {"secretName": "tls", "issuerRef": {"kind": "Issuer", "name": "own"}}),
    manifest("Issuer.cert-manager.io/default/own"),
    manifest("HTTPRoute.gateway.networking.k8s.io/edge/public", {"hostnames": ["a.example"], "rules": [GATEWAY_RULE]}),
    manifest("Limit.example.com/edge/rate", {"targetRefs": [{"kind": "HTTPRoute", "name": "public"}]}),
    ENCRYPTED,
    manifest("NetworkAttachmentDefinition.k8s.cni.cncf.io/default/sensors"),
    manifest("ResourceClaimTemplate/default/graphics"),
    manifest("SecretProviderClass.secrets-store.csi.x-k8s.io/default/keys"),
    manifest("Secret/default/share-password"),
]
VOLUMES = [
    {"name": "pages", "persistentVolumeClaim": {"claimName": "pages"}},
    {"name": "keys", "csi": {"volumeAttributes": {"secretProviderClass": "keys"}}},
    {"name": "share", "flexVolume": {"secretRef": {"name": "share-password"}}},
]


def cluster(*more, networks="sensors@eth1"):
    devices = [{"name": "gpu", "resourceClaimTemplateName": "graphics"}]
    pods = {"serviceAccountName": "robot", "priorityClassName": "important", "resourceClaims": devices, "volumes": VOLUMES}
    wiki = website("default", "wiki", secrets=["login", "mail", "plain"], pods=pods)
    wiki[0]["spec"]["template"]["metadata"]["annotations"] = {"k8s.v1.cni.cncf.io/networks": networks}
    wiki.append(manifest("Secret/default/plain", owner=ENCRYPTED))
    blog = website("default", "blog", secrets=["mail"])
    return proposed([*wiki, *claim("default", "pages"), *blog, manifest("Secret/default/mail"), *OF_THE_WIKI, *more])


@pytest.mark.parametrize("key", [ObjectKey.of(found) for found in OF_THE_WIKI], ids=str)
def test_object_goes_with_the_workload_that_it_refers_to(key):
    assert key in cluster().apps["wiki"].owned


@pytest.mark.parametrize(
    "shared",
    [
        manifest("Secret/default/mail"),
        manifest("LimitRange/default/limits"),
        manifest("NetworkPolicy/default/deny-all", {"podSelector": {}}),
        manifest("Service/default/nas", {"type": "ExternalName", "externalName": "nas.example"}),
    ],
    ids=lambda shared: shared["kind"],
)
def test_object_for_a_whole_namespace_is_shared_by_its_apps(shared):
    assignment = cluster(shared)
    assert all(ObjectKey.of(shared) in assignment.apps[name].shared for name in ("blog", "wiki"))


def test_route_to_another_computer_is_an_app_of_its_own():
    assignment = cluster(manifest("Service/default/nas", {"type": "ExternalName"}), ingress("default", "wiki-files", "nas"))
    assert place_of(assignment, "Ingress/default/wiki-files") == ("app", "wiki-files")


@pytest.mark.parametrize(
    ("networks", "is_own"),
    [
        ("other, default/sensors", True),
        ('[{"name": "sensors", "ips": ["10.0.0.2/24"]}]', True),
        ('[{"name": "sensors", "namespace": "kube-system"}]', False),
        ("[not JSON", False),
        ("[1]", False),
    ],
)
def test_network_of_multus_goes_with_the_pods_of_its_namespace_that_join_it(networks, is_own):
    assert any(key.name == "sensors" for key in cluster(networks=networks).apps["wiki"].owned) == is_own


def test_object_that_is_copied_to_all_namespaces_does_not_bring_its_siblings():
    bundle = manifest("Bundle.example.com//roots")
    copies = [manifest(f"Secret/{namespace}/roots", owner=bundle) for namespace in ("wiki", "blog")]
    assignment = proposed([bundle, *copies, *website("wiki", "wiki", secrets=["roots"]), *website("blog", "blog")])
    assert place_of(assignment, "Secret/blog/roots") == ("platform",)


@pytest.mark.parametrize(
    ("route", "place"),
    [
        (manifest("HTTPRoute.gateway.networking.k8s.io/edge/nas", {"rules": [{"backendRefs": [{"kind": "Backend", "name": "nas"}]}]}), "unassigned"),
        (manifest("IngressRoute/edge/mirror", {"routes": [{"services": [{"kind": "TraefikService", "name": "mirror"}]}]}), "unassigned"),
        (manifest("IngressRoute/edge/nas", {"routes": [{"services": [{"kind": "TraefikService", "name": "nas@file"}]}]}), "unassigned"),
        (manifest("IngressRoute/edge/board", {"routes": [{"services": [{"kind": "TraefikService", "name": "api@internal"}]}]}), "platform"),
        (manifest("HTTPRoute.gateway.networking.k8s.io/edge/redirect", {"rules": [{"filters": [{"type": "RequestRedirect"}]}]}), "platform"),
    ],
)
def test_route_beside_the_ingress_controller_is_platform_only_if_it_leads_nowhere_else(route, place):
    assignment = proposed([workload("Deployment/edge/traefik", image="traefik:v3"), route])
    assert assignment.places[ObjectKey.of(route)].assignment == place


def test_platform_uses_the_certificate_of_its_gateway_but_not_the_volumes_that_it_attaches():
    gateway = manifest("Gateway.gateway.networking.k8s.io/default/home", {"listeners": [{"tls": {"certificateRefs": [{"name": "tls"}]}}]})
    assignment = cluster(gateway, manifest("VolumeAttachment//a", {"source": {"persistentVolumeName": "default-pages"}}))
    assert [place_of(assignment, key) for key in ("Secret/default/tls", "PersistentVolume//default-pages")] == [("shared", "wiki"), ("app", "wiki")]


def test_role_of_kubernetes_stays_with_the_platform():
    view = manifest("ClusterRole//view", labels={"kubernetes.io/bootstrapping": "rbac-defaults"})
    assignment = cluster(view, manifest("ClusterRoleBinding//views", subjects=ACCOUNT, roleRef={"kind": "ClusterRole", "name": "view"}))
    assert (place_of(assignment, "ClusterRoleBinding//views"), place_of(assignment, "ClusterRole//view")) == (("app", "wiki"), ("platform",))


def test_custom_resource_that_owns_pods_is_the_workload():
    queue = manifest("Queue.example.com/jobs/queue")
    servers = workload("StatefulSet/jobs/queue-servers", claims=["messages"], owner=queue)
    app = proposed([queue, servers, workload("Pod/jobs/queue-servers-0", owner=servers), *claim("jobs", "messages")]).apps["jobs"]
    assert list(map(str, app.owned)) == ["PersistentVolumeClaim/jobs/messages", "Queue.example.com/jobs/queue"]
    assert (app.workloads, [key.kind for key in app.created]) == ((ObjectKey.of(queue),), ["Pod", "StatefulSet"])


def test_backup_that_runs_is_no_workload_and_its_cache_is_not_moved():
    source = next(found for found in OF_THE_WIKI if found["kind"] == "ReplicationSource")
    job = workload("Job/default/volsync-src-nightly", claims=["cache"], owner=source)
    cache = manifest("PersistentVolumeClaim/default/cache", owner=source)
    assignment = cluster(job, cache, workload("Pod/default/volsync-src-nightly-x", claims=["cache"], owner=job))
    assert (list(assignment.apps), assignment.unaccounted()) == (["blog", "wiki"], [])
    assert [key.name for key in assignment.apps["wiki"].claims] == ["pages"]


@pytest.mark.parametrize("name", ["front", "public"])
def test_routes_of_traefik_and_the_gateway_api_are_read_alike(name):
    route = next(found for found in OF_THE_WIKI if found["metadata"]["name"] == name)
    assert [rule[:3] for rule in rules_of(ObjectKey.of(route), {ObjectKey.of(route): route})] == [("a.example", "/a", (("default", "wiki", "80"),))]


@pytest.mark.parametrize(
    ("text", "called"),
    [
        ("http://wiki", ["wiki"]),
        ("database", ["database"]),
        ("postgres://user:word@database/wiki", ["database"]),
        ("the database of the wiki", []),
        ("smtp", []),
        ("database.example.com:5432", []),
        ("smtp.mail.svc.cluster.local:25", ["smtp"]),
    ],
)
def test_service_in_a_setting_is_recognized_by_its_name(text, called):
    services = [service("wiki", "wiki"), service("wiki", "database"), service("mail", "smtp")]
    caller = workload("Deployment/wiki/caller", env=[text])
    assert [key.name for key in proposed([*services, caller]).calls_of(ObjectKey.of(caller))] == called
