"""What Talos gets of a planned app, and how its relays fit beside policies, budgets and the scheduler."""

import json
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.cluster.names import COPIED_RULES_FIELD, MADE_BY, NOT_A_RELAY, RELAY_LABEL, STAND_IN_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App, Change, Cluster, Member, Observation, Plan, Volume, unflatten
from portkey_migrate.core.model.plan import Selector
from portkey_migrate.core.model.relays import ACTIVE
from portkey_migrate.inspection.assignment.objects import read_cluster
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.network_policies import digest_of_rules
from portkey_migrate.machines.k3s.served_hosts import served_paths
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.recipes import all_at_once
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic.cilium_policies import FROM_THE_ENTRANCE
from portkey_migrate.traffic.refresh.discovery import changed_policies, of_begun_app
from portkey_migrate.traffic.relays.beside_apps import ExcludeRelays, RestoreBudget
from portkey_migrate.traffic.relays.objects import relay_replica_set, to_service
from portkey_migrate.traffic.relays.policies import MakeToPolicy, admit_copies, guard_standby
from portkey_migrate.traffic.stand_ins.discovery import read_stand_ins, with_stand_ins
from portkey_migrate.traffic.stand_ins.steps import AddStandIns, ReturnToStandIn, StandInCopy
from tests.support.accepting import accepting
from tests.support.other_computers import external_service
from tests.support.speedtest import APP, INVENTORY, KEY, make_object, pod

SHOP = App("shop", "stateless", (), 300.0, 0.0)
LABELS = {"app": "shop", "tier": "web", "app.kubernetes.io/managed-by": "operator"}
SELECTOR = {"matchLabels": {"app": "shop"}}


def workload(kind="Deployment", pods=None, **spec):
    template = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "shop", "image": "shop:1"}], **(pods or {})}}
    return make_object(kind, "shop", "shop", spec={"replicas": 1, "selector": SELECTOR, "template": template, **spec})


def service(name="shop", annotations=None, **spec):
    return make_object("Service", name, "shop", annotations=annotations, spec={"selector": {"app": "shop"}, "ports": [{"port": 80}], **spec})


def policy(**spec):
    return make_object("NetworkPolicy", "guard", "shop", spec={"podSelector": {}, **spec})


def namespace(name, **labels):
    return {"kind": "Namespace", "metadata": {"name": name, "uid": name, "labels": labels}}


@pytest.fixture
def home(clusters):
    """The app speedtest moves, and shop is planned."""
    clusters.source.put(workload(), service())
    return clusters


def context_of(home, app="speedtest", shop=SHOP):
    context = home.context()
    context.subject = f"app/{app}"
    context.plan = replace(Plan("", "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, {}, (), {}, "", ""), apps={"speedtest": APP, "shop": shop})
    return context


def stand_in(home):
    return next(found for found in read_stand_ins(context_of(home)) if found.app == "shop")


def steps_for_shop(home, **arguments):
    return [step.name for step in with_stand_ins([AddStandIns()], context_of(home, **arguments)) if "/shop" in step.name]


def create_stand_in(home):
    (relay,) = stand_in(home).relays
    content = unflatten(relay_replica_set(relay, ACTIVE, "haproxy", KEY))
    metadata = {"name": "pm-relay-shop", "namespace": "shop", "uid": "relay", **content["metadata"]}
    home.target.put({"kind": "ReplicaSet", **content, "metadata": metadata}, service(annotations={MADE_BY: KEY}))


def test_policies_come_before_the_relay(home):
    home.source.put(policy())
    assert [name.partition(":")[0] + ("/policy" if "NetworkPolicy" in name else "") for name in steps_for_shop(home)] == [
        *("namespace", "stand-in/policy", "stand-in", "stand-in-to-policy", "stand-in-relay-policy"),
        *("stand-in-to-service", "stand-in-relay-secret", "stand-in-relay"),
    ]


def test_complete_stand_in_needs_no_step(home):
    create_stand_in(home)
    assert steps_for_shop(home) == []


@pytest.mark.parametrize("settings", [{"called": False}, {"installed": True}])
def test_plan_can_leave_an_app_out(home, settings):
    assert steps_for_shop(home, shop=replace(SHOP, **settings)) == []


def test_services_of_the_platform_get_no_stand_in(home):
    assert not [step.name for step in with_stand_ins([AddStandIns()], context_of(home)) if "ingress-nginx" in step.name]


def foreign_pod():
    found = pod("agent")
    found["metadata"]["namespace"] = "shop"
    return found


@pytest.mark.parametrize(
    ("on_source", "on_target", "reason"),
    [
        ([], [service()], "Talos has a Service shop/shop of its own"),
        ([policy()], [foreign_pod()], "NetworkPolicy guard would also apply"),
        ([{**make_object("CiliumNetworkPolicy", "guard", "shop", spec={"endpointSelector": SELECTOR}), "apiVersion": "cilium.io/v2"}], [], "Cilium"),
    ],
)
def test_stand_in_that_would_do_harm_is_left_out_and_named(home, on_source, on_target, reason):
    assert check_by_id("callers-still-reach-the-app").run(context_of(home)).verdict == "ok"
    home.source.put(*on_source)
    home.target.put(*on_target)
    assert check_by_id("callers-still-reach-the-app").run(context_of(home)).verdict == "ok"
    result = check_by_id("callers-still-reach-the-app").run(context_of(home, "shop"))
    assert (result.verdict, reason in result.message, steps_for_shop(home)) == ("warn", True, [])


def let_speedtest_name_shop(home):
    (container,) = home.source.objects["Deployment", "speedtest", "speedtest"]["spec"]["template"]["spec"]["containers"]
    container["env"] = [{"name": "SHOP", "value": "http://shop.shop.svc"}]


def test_call_to_an_app_without_a_stand_in_is_a_loss_unless_that_moves_first(home):
    let_speedtest_name_shop(home)
    home.target.put(service())
    check = check_by_id("callers-still-reach-the-app")
    context = context_of(home)
    context.plan = accepting(context.plan)
    result = check.run(context)
    assert result.verdict == "block"
    assert all(words in result.fix for words in ("move shop first", "- app/speedtest:calls"))
    context.plan = replace(context.plan, apps={"shop": SHOP, "speedtest": APP})
    assert check.run(context).verdict == "ok"
    context.migration.reached = lambda subject, state: (subject, state) == ("app/speedtest", "prepared")
    assert check.run(context).verdict == "block"


def test_stand_in_gets_the_endpoints_and_not_their_mirrored_slice(home):
    home.source.put(*(found for found in external_service("shop", "nas") if found["kind"] != "Endpoints"))  # that kind is not listed
    assert [ref.kind for ref in stand_in(home).objects if ref.name.startswith("nas")] == ["Service", "Endpoints"]


def test_policy_of_a_stand_in_needs_a_program_that_enforces_it(home):
    assert check_by_id("target-enforces-policies").run(context_of(home)).verdict == "ok"
    home.source.put(policy())
    result = check_by_id("target-enforces-policies").run(context_of(home))
    assert (result.verdict, "shop/guard would keep nobody out" in result.message) == ("block", True)


def test_policies_of_several_stand_ins_are_named_in_one_sentence(home):
    of_shop = [workload(), service(), policy()]
    home.source.put(*of_shop, *json.loads(json.dumps(of_shop).replace("shop", "blog")))
    context = context_of(home)
    context.plan = replace(context.plan, apps={**context.plan.apps, "blog": replace(SHOP, name="blog")})
    message = check_by_id("target-enforces-policies").run(context).message
    assert [message.count(words) for words in ("would keep nobody out", "shop/guard", "blog/guard", "app/shop", "app/blog")] == [1] * 5


@pytest.mark.parametrize(("admitted", "verdict"), [("blog", "warn"), ("pm-entrance", "ok"), ("rpm-entrance", "warn")])
def test_policy_of_a_network_plugin_has_to_admit_the_entrance(home, admitted, verdict):
    spec = {"endpointSelector": SELECTOR, "ingress": [{"fromEndpoints": [{"matchLabels": {"k8s:io.kubernetes.pod.namespace": admitted}}]}]}
    home.source.put({**make_object("CiliumNetworkPolicy", "guard", "shop", spec=spec), "apiVersion": "cilium.io/v2"})
    owned = tuple(f"{key.kind}/{key.namespace}/{key.name}" for key in read_assignment(context_of(home)).apps["shop"].owned)
    home.inventory = replace(home.inventory, owned=owned, relays=stand_in(home).relays)
    result = check_by_id("callers-still-reach-the-app").run(context_of(home, "shop", replace(SHOP, called=False)))
    assert (result.verdict, "CiliumNetworkPolicy guard may refuse the entrance" in result.message) == (verdict, verdict == "warn")


FROM_BLOG = {"fromEndpoints": [{"matchLabels": {"k8s:io.kubernetes.pod.namespace": "blog"}}]}


def from_namespaces(operator, *values, **labels):
    term = {"key": "k8s:io.kubernetes.pod.namespace", "operator": operator, "values": list(values)}
    return {"ingress": [{"fromEndpoints": [{"matchLabels": labels, "matchExpressions": [term]}]}]}


@pytest.mark.parametrize(
    ("spec", "is_refused"),
    [
        ({"ingress": [FROM_BLOG]}, True),
        ({"ingress": [{}]}, True),
        (from_namespaces("Exists"), False),
        (from_namespaces("Exists", app="prometheus"), True),
        (from_namespaces("In", "blog", "pm-entrance"), False),
        (from_namespaces("NotIn", "pm-entrance"), True),
        ({"ingress": [FROM_BLOG, *yaml.safe_load(FROM_THE_ENTRANCE)]}, False),
        ({"ingress": [FROM_BLOG, {"fromEntities": ["cluster"]}]}, False),
        ({"ingress": [{"toPorts": [{"ports": [{"port": "80"}]}]}]}, False),
        ({"ingress": [FROM_BLOG], "enableDefaultDeny": {"ingress": False}}, False),
        ({"ingress": [FROM_BLOG], "endpointSelector": {"matchLabels": {"app": "other"}}}, False),
        ({"egress": [{}]}, False),
    ],
)
def test_policy_of_cilium_that_would_cut_off_the_users_is_refused(home, spec, is_refused):
    guard = make_object("CiliumNetworkPolicy", "guard", "shop", spec={"endpointSelector": SELECTOR, **spec})
    home.source.put({**guard, "apiVersion": "cilium.io/v2"})
    owned = tuple(f"{key.kind}/{key.namespace}/{key.name}" for key in read_assignment(context_of(home)).apps["shop"].owned)
    route = replace(home.inventory.hosts[0], namespace="shop", service="shop")
    home.inventory = replace(home.inventory, owned=owned, relays=stand_in(home).relays, hosts=(route,))
    result = check_by_id("callers-still-reach-the-app").run(context_of(home, "shop", replace(SHOP, called=False)))
    assert (result.passes, "- app/shop:policy-peers:shop/guard" in result.fix) == (not is_refused, is_refused)


def test_relays_have_to_fit_on_the_nodes(home):
    def verdict(pods):
        for name in ("metal2", "metal3"):
            home.target.objects["Node", "", name]["status"]["allocatable"] = {"pods": str(pods)}
        return check_by_id("relays-fit").run(context_of(home)).verdict

    assert (verdict(3), verdict(2)) == ("ok", "block")  # two Pods of the entrance, the app, two of its relay, and the relay of shop


def test_app_waits_for_the_relays_of_the_others(home):
    create_stand_in(home)
    assert check_by_id("stand-ins-are-ready").run(context_of(home)).verdict == "not-yet"
    relay = foreign_pod()
    relay["metadata"]["labels"] = {RELAY_LABEL: "shop"}
    home.target.put(relay)
    assert check_by_id("stand-ins-are-ready").run(context_of(home)).verdict == "ok"


@pytest.mark.parametrize("change", [service(ports=[{"port": 81}]), service(selector={"app": "shop", "tier": "web"}), workload("StatefulSet")])
def test_outdated_relay_is_refused(home, change):
    create_stand_in(home)
    assert check_by_id("stand-in-is-current").run(context_of(home, "shop")).verdict == "ok"
    if change["kind"] == "StatefulSet":
        del home.source.objects["Deployment", "shop", "shop"]
    home.source.put(change)
    result = check_by_id("stand-in-is-current").run(context_of(home, "shop"))
    assert (result.verdict, "pm-relay-shop" in result.message, result.fix) == ("block", True, "migrate refresh")


def test_service_of_a_stand_in_is_closed_to_the_network_before_and_after_a_move(home):
    public = service(annotations={"external-dns.alpha.kubernetes.io/hostname": "shop"}, type="NodePort", ports=[{"port": 80, "nodePort": 30080}])
    home.source.put(public)
    context = context_of(home)
    assert StandInCopy("Service", "shop", "shop").sent_only(context) == {
        "spec.type": "ClusterIP",
        "spec.selector.app": "shop",
        "spec.ports": [{"port": 80}],
    }
    marked = {**service(), **unflatten({STAND_IN_FIELD: "true"})}
    assert CopyObject("Service", "shop", "shop").desired(Observation(marked), context) == {STAND_IN_FIELD: None}

    public["metadata"]["annotations"][MADE_BY] = KEY
    home.target.put(public)
    context.migration.other_users = lambda _: ["app/speedtest"]
    step = ReturnToStandIn("shop", "shop")
    sent = unflatten({**step.desired(Observation(public), context), **step.sent_only(context)})
    assert (sent["spec"]["type"], sent["spec"]["ports"]) == ("ClusterIP", [{"port": 80}])
    assert sent["metadata"]["annotations"]["external-dns.alpha.kubernetes.io/hostname"] is None


def test_namespaces_get_the_labels_that_policies_select(home):
    peers = [{"namespaceSelector": {"matchLabels": {"name": "kube-system"}}}, {"namespaceSelector": {"matchLabels": {"team": "a"}}}]
    home.source.put(policy(egress=[{"to": peers}]), namespace("shop", team="a", mesh="on"), {**namespace("kube-system")})
    home.source.objects["Namespace", "", "kube-system"]["metadata"]["labels"] = {"name": "kube-system"}
    home.target.put(namespace("kube-system"))
    context = context_of(home)
    assert unflatten(MakeNamespace("shop").desired(Observation(None), context))["metadata"]["labels"] == {"team": "a"}
    step = with_stand_ins([AddStandIns()], context)[0]
    assert step.desired(context.get(step.ref(context)), context) == {"metadata.labels.name": "kube-system"}


def test_namespace_that_talos_has_gets_the_label_that_a_webhook_selects(home):
    webhooks = [{"name": "mesh.example.org", "namespaceSelector": {"matchLabels": {"mesh": "on"}}}]
    configuration = {"kind": "MutatingWebhookConfiguration", "metadata": {"name": "mesh"}, "webhooks": webhooks}
    home.source.put(configuration, namespace("shop", team="a", mesh="on"))
    assert MakeNamespace("shop").desired(Observation(namespace("shop")), context_of(home)) == {"metadata.labels.mesh": "on"}


@pytest.mark.parametrize(("types", "is_created"), [(["Ingress"], True), (["Egress"], False)])
def test_entrance_gets_a_policy_only_where_callers_are_restricted(home, types, is_created):
    home.source.put(policy(policyTypes=types))
    assert (MakeToPolicy("source", stand_in(home).relays[0]).desired(Observation(None), context_of(home)) is not None) is is_created


def test_pods_of_a_copy_get_a_policy_where_the_app_has_one():
    copied = replace(INVENTORY, volumes=(Volume("shop", "data", "pv", "1Gi", "", way="copy"),))
    assert admit_copies(copied) == []
    assert [step.name for step in admit_copies(replace(copied, shared=("NetworkPolicy/shop/guard",)))] == [
        "copy-policy:source/shop",
        "copy-policy:target/shop",
    ]


def test_restic_gets_a_policy_before_it_runs_where_the_app_has_one():
    copied = replace(INVENTORY, volumes=(Volume("shop", "data", "pv", "1Gi", "", way="copy"),))

    def names(recipe, inventory):
        return [item.name for part in recipe(SHOP, inventory).values() for item in part]

    assert not any("export-policy" in name for name in names(all_at_once.forward, copied))
    guarded = replace(copied, shared=("NetworkPolicy/shop/guard",))
    forward = names(all_at_once.forward, guarded)
    assert forward.index("export-policy:source/shop") < forward.index("back-up-volume-first:shop/data")
    assert forward.index("export-policy:target/shop") < forward.index("restore-volume:shop/data") < forward.index("remove-temporary:shop/pm-export")
    assert "undo-export-policy:source/shop" in names(all_at_once.back, guarded)


FROM_BLOG = [{"from": [{"namespaceSelector": {"matchLabels": {"team": "blog"}}}]}]


def standby_policy(home, *owned):
    """The spec that the relay of shop gets on K3s, or None."""
    home.inventory = replace(home.inventory, owned=owned, relays=stand_in(home).relays)
    context = context_of(home, "shop")
    steps = (step for step in guard_standby(home.inventory) if step.side == "source" and step.desired(Observation(None), context))
    return next((unflatten(step.sent_only(context))["spec"] for step in steps), None)


def test_relay_on_standby_admits_the_callers_of_its_app(home):
    home.source.put(policy(policyTypes=["Egress"]))
    assert standby_policy(home) is None
    home.source.put(policy(ingress=FROM_BLOG))
    spec = standby_policy(home)
    assert (spec["podSelector"]["matchLabels"]["portkey-migrate.io/relay-state"], spec["ingress"]) == ("standby", FROM_BLOG)


def test_relay_on_standby_admits_nobody_if_a_network_plugin_guards_its_app(home):
    kind = "CiliumNetworkPolicy.cilium.io"
    guard = {**make_object("CiliumNetworkPolicy", "guard", "shop", spec={"endpointSelector": SELECTOR, "egress": []}), "apiVersion": "cilium.io/v2"}
    home.source.objects[kind, "shop", "guard"] = guard
    assert standby_policy(home, f"{kind}/shop/guard") is None
    guard["spec"]["ingress"] = [{"fromEntities": ["host"]}]
    spec = standby_policy(home, f"{kind}/shop/guard")
    assert (spec["policyTypes"], "ingress" in spec) == (["Ingress"], False)


@pytest.fixture
def copied_policy(home):
    """The stand-in of shop exists, with a policy that admits the blog."""
    home.source.put(policy(podSelector=SELECTOR, ingress=FROM_BLOG))
    create_stand_in(home)
    step, context = StandInCopy("NetworkPolicy", "shop", "guard"), context_of(home)
    content = unflatten({**step.sent_only(context), **step.desired(Observation(None), context)})
    copy = make_object("NetworkPolicy", "guard", "shop", annotations=content["metadata"]["annotations"], spec=content["spec"])
    home.target.put(copy)
    assert steps_for_shop(home) == []
    return copy


def steps_for_policy(home):
    (outdated,) = changed_policies(stand_in(home).relays, "target", {}, context_of(home))
    return outdated.steps


def test_policy_of_a_stand_in_follows_k3s(home, copied_policy):
    home.source.put(policy())
    assert check_by_id("stand-ins-are-ready").run(context_of(home)).verdict == "ok"
    let_speedtest_name_shop(home)
    assert check_by_id("stand-ins-are-ready").run(context_of(home)).verdict == "block"
    (step,) = steps_for_policy(home)
    assert unflatten(step.desired(Observation(copied_policy), context_of(home)))["spec"] == {
        "podSelector": {"matchLabels": {"app": None}},
        "ingress": None,
    }


def test_policy_that_k3s_has_got_from_talos_follows_k3s_after_a_rollback(home, copied_policy):
    copied_policy["spec"]["ingress"] = [{}]
    home.source.objects["NetworkPolicy", "shop", "guard"]["metadata"] |= unflatten({COPIED_RULES_FIELD: digest_of_rules(copied_policy)})["metadata"]
    assert steps_for_policy(home)[0].fields["spec.ingress"] == FROM_BLOG


def test_policy_that_was_adjusted_for_talos_stays(home, copied_policy):
    home.source.put(policy())
    copied_policy["spec"]["ingress"] = [{"from": [{"ipBlock": {"cidr": "10.244.0.0/16"}}]}]
    assert steps_for_policy(home) == ()


@pytest.mark.usefixtures("copied_policy")
def test_copy_of_a_deleted_policy_is_refused(home):
    assert check_by_id("stand-in-is-current").run(context_of(home, "shop")).verdict == "ok"
    del home.source.objects["NetworkPolicy", "shop", "guard"]
    result = check_by_id("stand-in-is-current").run(context_of(home, "shop"))
    assert (result.verdict, "NetworkPolicy shop/guard" in result.message) == ("block", True)


def test_callers_that_settings_name_are_listed(home):
    caller = home.source.objects["Deployment", "speedtest", "speedtest"]
    caller["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "SHOP", "value": "http://shop.shop.svc"}]
    home.inventory = read_inventory(SHOP, context_of(home, "shop"), "none")
    assert [*context_of(home, "shop").inventory.network_needs.callers] == ["Deployment speedtest/speedtest"]


@pytest.mark.parametrize(("selector", "is_refused"), [({"app": "shop"}, True), ({"app": "shop", "tier": "web"}, False)])
def test_two_apps_with_one_selector_are_refused(home, selector, is_refused):
    twin = workload(selector={"matchLabels": selector})
    twin["metadata"] |= {"name": "twin", "uid": "twin"}
    home.source.put(twin)
    context, (shop, other) = (
        context_of(home, "shop"),
        (replace(SHOP, name=name, select=(Selector("shop", names=(name,)),)) for name in ("shop", "twin")),
    )
    context.plan = replace(context.plan, apps={"shop": shop, "twin": other})
    if is_refused:
        with pytest.raises(Blocked, match="same selector as Deployment/shop/twin of the app twin"):
            read_inventory(shop, context, "none")
    else:
        assert len(read_inventory(shop, context, "none").relays) == 1


def http_at(number):
    return {"containers": [{"name": "shop", "image": "shop:1", "ports": [{"name": "http", "containerPort": number}] if number else []}]}


@pytest.mark.parametrize(("targets", "expected"), [(["http"], "http"), ([8080], 8080), ([8080, "http"], "http")])
def test_pm_to_names_a_port_if_a_service_does(home, targets, expected):
    services = (service(f"shop-{target}", ports=[{"port": 80, "targetPort": target}]) for target in targets)
    home.source.put(workload(pods=http_at(8080)), *services)
    ports = to_service(stand_in(home).relays[0], is_open=True)["spec"]["ports"]
    assert {port["port"]: port["targetPort"] for port in ports} == {80: 80, 8080: expected}


@pytest.mark.parametrize(
    ("labels", "port", "called", "problem"),
    [
        (LABELS, 80, True, ""),
        ({"app": "store"}, 80, True, "no Pod in namespace shop of Talos would have the labels app=shop"),
        (LABELS, 8080, True, "port http in namespace shop is 80 on K3s and 8080 on Talos"),
        (LABELS, None, True, "port http in namespace shop is 80 on K3s and missing on Talos"),
        (LABELS, 8080, False, ""),
    ],
)
def test_app_without_a_route_is_refused_if_its_callers_would_not_reach_it_on_talos(home, labels, port, called, problem):
    home.source.put(workload(pods=http_at(80)), service(ports=[{"port": 80, "targetPort": "http"}]))
    (relay,) = stand_in(home).relays
    home.inventory = replace(home.inventory, hosts=(), members=(Member("Deployment", "shop", 1, "shop"),), relays=(relay,))
    for cluster in (home.source, home.target):
        cluster.put(*(make_object(kind, "pm-entrance", "pm-entrance") for kind in ("Deployment", "Service")))
        to = make_object("Service", "pm-to-shop", "shop", spec=to_service(relay, is_open=cluster is home.source)["spec"])
        cluster.put(to, make_object("ReplicaSet", "pm-relay-shop", "shop"))
    from_git = workload(pods=http_at(port))
    from_git["spec"]["template"]["metadata"]["labels"] = labels
    home.target.put(from_git)
    context = context_of(home, "shop")
    context.app = replace(SHOP, called=called)
    result = check_by_id("relays-are-ready").run(context)
    assert (result.verdict, problem in result.message) == ("block" if problem else "not-yet", True)  # the relays have no Pods


def test_service_that_began_as_a_stand_in_can_drift_from_git(home):
    resources = [{"kind": "Service", "namespace": "speedtest", "name": "speedtest", "status": "OutOfSync"}]
    home.target.objects["Application", "argocd", "speedtest"]["status"] = {"sync": {"status": "OutOfSync"}, "resources": resources}
    step = StandInCopy("Service", "speedtest", "speedtest")
    home.changes[step.name] = Change(step.ref(context_of(home)), None, {STAND_IN_FIELD: "true"})
    assert check_by_id("no-drift-before-release").run(context_of(home)).message == "Argo CD would change Service speedtest"


def test_relay_has_only_the_labels_that_services_and_policies_select(home):
    assert stand_in(home).relays[0].labels == {"app": "shop"}
    home.source.put(policy(ingress=[{"from": [{"podSelector": {"matchExpressions": [{"key": "tier", "operator": "Exists"}]}}]}]))
    assert stand_in(home).relays[0].labels == {"app": "shop", "tier": "web"}


@pytest.mark.parametrize(
    ("replicas", "spec", "expected"),
    [
        (2, {"clusterIP": "None"}, [("shop-0", "shop", "shop-0"), ("shop-1", "shop", "shop-1")]),
        (1, {"clusterIP": "None"}, [("shop-0", "shop", "shop-0")]),
        (2, {"selector": {"statefulset.kubernetes.io/pod-name": "shop-1"}}, [("", "", "shop-1")]),
        (2, {}, [("", "", None)]),
    ],
)
def test_pods_of_a_statefulset_that_callers_tell_apart_get_a_relay_each(home, replicas, spec, expected):
    del home.source.objects["Deployment", "shop", "shop"]
    home.source.put(workload("StatefulSet", replicas=replicas, serviceName="shop"), service(**spec))
    relays = stand_in(home).relays
    assert [(relay.hostname, relay.subdomain, relay.selector.get("statefulset.kubernetes.io/pod-name")) for relay in relays] == expected
    assert len({relay.name for relay in relays}) == len(expected)


@pytest.mark.parametrize("replicas", [1, 2, 3])
def test_moved_statefulset_with_another_number_of_named_pods_is_reported(home, replicas):
    del home.source.objects["Deployment", "shop", "shop"]
    home.source.put(workload("StatefulSet", replicas=2, serviceName="shop"), service(clusterIP="None"))
    home.target.put(workload("StatefulSet", replicas=replicas, serviceName="shop"))
    inventory = replace(home.inventory, members=(Member("StatefulSet", "shop", 2, "shop"),), relays=stand_in(home).relays)
    for cluster in (home.source, home.target):
        cluster.put(make_object("Service", "pm-entrance", "pm-entrance", spec={"ports": [{"nodePort": 30475}]}))
    home.target.objects["Node", "", "metal2"]["status"]["addresses"] = [{"type": "InternalIP", "address": "198.51.100.7"}]
    found = [outdated.text for outdated in of_begun_app(inventory, "target", {}, context_of(home))]
    assert sum(f"has {replicas} replicas on Talos, and relays for 2" in text for text in found) == (replicas != 2)


def apart(**term):
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"labelSelector": SELECTOR, **term}]}}}


@pytest.mark.parametrize(
    ("pods", "bridged"),
    [
        (apart(), ("shop",)),
        (apart(labelSelector={"matchLabels": {"tier": "web"}}), ()),
        (apart(matchLabelKeys=["pod-template-hash"]), ()),
        ({"topologySpreadConstraints": [{"labelSelector": SELECTOR, "whenUnsatisfiable": "DoNotSchedule"}]}, ("shop",)),
    ],
)
def test_services_are_bridged_if_the_app_avoids_the_labels_of_its_relay(home, pods, bridged):
    home.source.put(workload(pods=pods))
    assert stand_in(home).relays[0].bridged_services == bridged


def test_relays_do_not_keep_k3s_from_ending(home):
    slice_ = home.source.objects["EndpointSlice", "speedtest", "speedtest-x1"]
    slice_["endpoints"][0]["targetRef"] = {"kind": "Pod", "name": "speedtest-1"}
    assert [path.name for path in served_paths(read_cluster(context_of(home), "source"))] == [INVENTORY.hosts[0].name]
    home.source.objects["Pod", "speedtest", "speedtest-1"]["metadata"]["labels"][RELAY_LABEL] = "speedtest"
    assert [path.name for path in served_paths(read_cluster(context_of(home), "source"))] == []


def test_budget_leaves_relays_out_and_gets_its_selector_back(home):
    own = [{"key": "app", "operator": "Exists"}]
    budget = make_object("PodDisruptionBudget", "shop", "shop", spec={"selector": {**SELECTOR, "matchExpressions": own}})
    home.source.put(budget)
    assert stand_in(home).relays[0].budgets == ("shop",)
    excluded = unflatten(ExcludeRelays("source", "shop", "shop").desired(Observation(budget), context_of(home)))
    assert excluded["spec"]["selector"]["matchExpressions"] == [*own, NOT_A_RELAY]
    assert RestoreBudget("source", "shop", "shop").desired(Observation(excluded), context_of(home)) == {"spec.selector.matchExpressions": own}
