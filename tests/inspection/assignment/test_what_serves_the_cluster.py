"""The API shows what serves the cluster: its webhooks, its aggregated APIs, and the rights of a workload. No name does."""

import pytest

from portkey_migrate.core.model import Selector
from portkey_migrate.core.model.changes import ObjectKey
from tests.support.manifests import assigned, claim, ingress, manifest, place_of, proposed, service, website, workload, workloads_by_app

SERVER = "Deployment/tunnel/hook"
CLIENT = {"service": {"namespace": "tunnel", "name": "hook"}}


def webhook(resource, kind="MutatingWebhookConfiguration"):
    rules = [{"operations": ["CREATE"], "apiGroups": [""], "resources": [resource]}]
    return manifest(f"{kind}//other", webhooks=[{"name": "hook.example", "clientConfig": CLIENT, "rules": rules}])


FOR_BOTH_CLUSTERS = [
    webhook("pods"),
    webhook("*", "ValidatingWebhookConfiguration"),
    manifest("CustomResourceDefinition//other", {"conversion": {"webhook": {"clientConfig": CLIENT}}}),
]
FOR_ONE_CLUSTER = [webhook("configmaps"), manifest("APIService//v1.other.example", CLIENT)]


def key_of(found):
    return str(ObjectKey.of(found))


@pytest.mark.parametrize("caller", [*FOR_BOTH_CLUSTERS, *FOR_ONE_CLUSTER], ids=key_of)
def test_workload_that_only_the_api_server_calls_is_a_component(caller):
    assignment = proposed([workload(SERVER), service("tunnel", "hook"), caller])
    assert (assignment.apps, place_of(assignment, key_of(caller))) == ({}, ("platform",))


@pytest.mark.parametrize("caller", FOR_BOTH_CLUSTERS, ids=key_of)
def test_route_and_data_do_not_make_an_app_of_what_both_clusters_need_and_the_plan_has_to_name_the_data(caller):
    assignment = proposed([*website("tunnel", "hook", claims=["keys"]), *claim("tunnel", "keys"), caller])
    assert (assignment.apps, [key.name for key in assignment.unaccounted()]) == ({}, ["keys"])


@pytest.mark.parametrize("caller", FOR_ONE_CLUSTER, ids=key_of)
def test_webhook_or_api_of_an_app_belongs_to_it(caller):
    assert place_of(proposed([*website("tunnel", "hook"), caller]), key_of(caller)) == ("app", "tunnel")


@pytest.mark.parametrize("caller", FOR_ONE_CLUSTER, ids=key_of)
def test_webhook_or_api_is_left_behind_with_its_server(caller):
    assignment = assigned([*website("tunnel", "hook"), caller], {}, leave_behind={"objects": [SERVER]})
    assert place_of(assignment, key_of(caller)) == ("left-behind",)


@pytest.mark.parametrize("select", [(), (Selector("tunnel"),), (Selector("tunnel", names=("hook",)),)])
def test_plan_that_has_the_server_of_a_webhook_as_an_app_keeps_it(select):
    assignment = assigned([workload(SERVER), service("tunnel", "hook"), webhook("pods")], {"tunnel": {"select": select}})
    assert (workloads_by_app(assignment), assignment.apps["tunnel"].problems) == ({"tunnel": ["hook"]}, ())
    assert place_of(assignment, key_of(webhook("pods"))) == ("app", "tunnel")


def test_server_that_has_begun_to_move_with_an_app_stays_with_it():
    manifests = [workload(SERVER), workload("Deployment/tunnel/exit"), service("tunnel", "hook"), webhook("pods")]
    apps = {"tunnel": {"select": (Selector("tunnel"),)}}
    assert place_of(assigned(manifests, apps), SERVER) == ("platform",)
    assert place_of(assigned(manifests, apps, {"tunnel": [ObjectKey.parse(SERVER)]}), SERVER) == ("app", "tunnel")


def with_rights(name, group, resource, verb, *, image="", binding="ClusterRoleBinding/", **rule):
    subjects = [{"kind": "ServiceAccount", "namespace": "tools", "name": name}]
    return [
        workload(f"Deployment/tools/{name}", image=image, pods={"serviceAccountName": name}),
        service("tools", name),
        manifest(f"ServiceAccount/tools/{name}"),
        manifest("ClusterRoleBinding//logins", subjects=subjects),
        manifest(f"{binding}/own", subjects=subjects, roleRef={"kind": "ClusterRole", "name": "own"}),
        manifest("ClusterRole//own", rules=[{"apiGroups": [group], "resources": [resource], "verbs": [verb], **rule}]),
    ]


@pytest.mark.parametrize("name", ["thing", "thing-controller"])
@pytest.mark.parametrize(
    ("right", "settings", "without_route", "with_route"),
    [
        (("apps", "deployments", "patch"), {}, "platform", "app"),
        (("*", "*", "*"), {}, "platform", "app"),
        (("tea.example", "kettles/status", "update"), {}, "platform", "platform"),
        (("tea.example", "kettles", "*"), {"binding": "RoleBinding/tools"}, "platform", "app"),
        (("apps", "deployments", "patch"), {"binding": "RoleBinding/tools"}, "app", "app"),
        (("apps", "deployments", "patch"), {"resourceNames": ["one"]}, "app", "app"),
        (("*", "*", "list"), {}, "app", "app"),
        (("", "events", "create"), {}, "app", "app"),
        (("authentication.k8s.io", "tokenreviews", "create"), {}, "app", "app"),
        (("externaldns.k8s.io", "dnsendpoints/status", "*"), {"image": "external-dns:v1"}, "app", "app"),
    ],
)
def test_controller_is_known_by_what_it_may_write(name, right, settings, without_route, with_route):
    manifests = with_rights(name, *right, **settings)
    places = [place_of(proposed(found), f"Deployment/tools/{name}")[0] for found in (manifests, [*manifests, ingress("tools", name)])]
    assert places == [without_route, with_route]


def test_administrator_rights_of_the_default_account_make_no_controller():
    assert place_of(proposed(with_rights("default", "*", "*", "*")), "Deployment/tools/default")[0] == "app"


def test_label_tells_the_product_of_an_image_whose_mirror_has_kept_only_a_common_name():
    images = {"metallb": "example.org/mirror/controller:v1", "traefik": "example.org/login:v1"}
    assignment = proposed([workload(f"Deployment/lb/{name}", image=image) for name, image in images.items()])
    assert {key.name: product for key, product in assignment.platform.items()} == {"metallb": "metallb"}


@pytest.mark.parametrize("text", ["Gateway.networking.istio.io/wiki/wiki", "Node.tree.example/wiki/wiki"])
def test_kind_of_another_group_is_no_part_of_the_platform(text):
    assert place_of(proposed([*website("wiki", "wiki"), manifest(text)]), text) == ("app", "wiki")


def test_role_whose_name_begins_like_those_of_kubernetes_moves_with_its_app():
    subjects = [{"kind": "ServiceAccount", "namespace": "wiki", "name": "default"}]
    binding = manifest("ClusterRoleBinding//system:wiki", subjects=subjects, roleRef={"kind": "ClusterRole", "name": "system:wiki"})
    assignment = proposed([*website("wiki", "wiki"), manifest("ServiceAccount/wiki/default"), binding, manifest("ClusterRole//system:wiki")])
    assert place_of(assignment, "ClusterRole//system:wiki") == ("app", "wiki")


@pytest.mark.parametrize("text", ["Secret/old/old-keys", "ConfigMap/old/notes", "Service/old/nas"])
def test_no_name_or_neighbour_leaves_an_object_behind(text):
    assignment = assigned([workload("Deployment/old/old"), manifest(text)], {}, leave_behind={"objects": ["Deployment/old/old"]})
    assert place_of(assignment, text) == ("unassigned",)
