"""The address of K3s' ingress moves to a second Service on Talos, whatever the controllers and the load balancers are."""

from dataclasses import replace

import pytest

from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Ref, Task
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.core.steps import Step
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic.addresses.ingress_address import (
    AddressPool,
    AdvertiseIngressAddress,
    PauseIngressSync,
    ReleaseAddress,
    TakeAddress,
    move_address,
    objects_of_task,
    return_address,
)
from tests.support.fake_clock import clock_of_checks
from tests.support.manifests import manifest, service
from tests.support.two_clusters import balanced, controller
from tests.traffic.test_own_addresses import ADDRESS, K3S_POOL, TALOS_POOL, cilium, clusters_with

OF_TALOS, GUESTS = "192.0.2.130", "192.0.2.54"
TASK = Task("move", "move-ingress-address", platforms={"source": {"gitops": "none"}})


def traefik(address, **spec):
    return balanced("edge", "traefik", address, **spec)


def run(step, context):
    context.changes[step.name] = step.first_change(context.get(step.ref(context)), context)
    return context.changes[step.name]


@pytest.mark.parametrize(
    ("source", "target", "message"),
    [
        ([traefik(ADDRESS)], [traefik(OF_TALOS), *TALOS_POOL], ""),
        ([traefik(ADDRESS, annotations={"metallb.io/address-pool": "lan"})], [traefik(OF_TALOS), *TALOS_POOL], ""),
        ([traefik(ADDRESS)], [traefik(OF_TALOS), *cilium({"start": OF_TALOS})], ""),
        ([], [traefik(OF_TALOS), *TALOS_POOL], "has an IP address on K3s"),
        ([traefik(ADDRESS)], TALOS_POOL, "has an IP address on Talos"),
        ([traefik("192.0.2.100")], [traefik(OF_TALOS), *TALOS_POOL], "Only a single IP address from a MetalLB or Cilium pool"),
        ([traefik(ADDRESS), balanced("git", "ssh", ADDRESS)], [traefik(OF_TALOS), *TALOS_POOL], "git/ssh shares 192.0.2.53"),
        ([traefik(ADDRESS, ports=[{"port": 80, "protocol": "UDP"}])], [traefik(OF_TALOS), *TALOS_POOL], "lacks the port 80/UDP"),
        ([traefik(ADDRESS)], [traefik(OF_TALOS)], "Talos has no MetalLB or Cilium address pool"),
        ([traefik(ADDRESS)], [traefik(OF_TALOS), *K3S_POOL], "the pool lan on Talos contains 192.0.2.53"),
    ],
)
def test_address_that_cannot_move_is_refused_with_a_remedy(source, target, message):
    result = check_by_id("ingress-address-can-move").run(clusters_with(*source, target=target).context())
    assert (result.verdict, message in result.message, bool(result.fix)) == ("block" if message else "ok", True, bool(message)), result.message


def test_public_address_does_not_move_to_the_private_controller():
    paths = [{"path": "/", "backend": {"service": {"name": "wiki", "port": {"number": 80}}}}]
    route = manifest("Ingress/wiki/wiki", {"ingressClassName": "public", "rules": [{"host": "wiki.example.org", "http": {"paths": paths}}]})
    target = [*TALOS_POOL, *controller("private", "192.0.2.131"), *controller("public", OF_TALOS)]
    target[-2]["metadata"]["name"] = "outside"
    clusters = clusters_with(*controller("public", ADDRESS), service("wiki", "wiki"), route, target=target)
    context, inventory = clusters.context(), clusters.inventory()
    context.migration.recorded = lambda _: inventory
    assert check_by_id("ingress-address-can-move").run(context).verdict == "ok"
    assert TakeAddress().on_talos(context)["metadata"]["name"] == "outside"
    context.plan = replace(context.plan, target=replace(context.plan.target, names=PlatformNames(ingress_service="kube-system/private")))
    refusal = check_by_id("ingress-address-can-move").run(context.refresh())
    assert "a Service other than kube-system/private serves wiki.example.org" in refusal.message


def for_guests(address, **spec):
    return balanced("edge", "visitors", address, selector={"app": "traefik"}, **spec)


def test_each_address_gets_the_ports_of_its_own_service():
    ports = [{"port": 80, "targetPort": "guests"}]
    clusters = clusters_with(traefik(ADDRESS), for_guests(GUESTS), target=[traefik(OF_TALOS), for_guests("192.0.2.131", ports=ports), *TALOS_POOL])
    context = clusters.context()
    assert check_by_id("ingress-address-can-move").run(context).message == f"{ADDRESS} and {GUESTS} can move to Talos"
    taken = {}
    for step in (item for item in move_address(TASK, objects_of_task(context))["done"] if isinstance(item, Step)):
        change = run(step, context.refresh())
        if isinstance(step, ReleaseAddress):
            clusters.systems["source"].objects["Service", "edge", step.service] |= {"status": {}}
        if isinstance(step, TakeAddress):
            taken[change.ref.name] = (change.after["spec.loadBalancerIP"], change.sent_only["spec.ports"])
    assert taken == {"pm-ingress-address": (ADDRESS, [{"port": 80}]), "pm-ingress-address-2": (GUESTS, ports)}


def test_address_whose_service_talos_lacks_stays_with_a_warning():
    context = clusters_with(traefik(ADDRESS), for_guests(GUESTS), target=[traefik(OF_TALOS), *TALOS_POOL]).context()
    result = check_by_id("ingress-address-can-move").run(context)
    assert (result.verdict, result.message) == ("warn", f"{GUESTS} stays on K3s: Talos has no Service like edge/visitors")
    assert objects_of_task(context).objects == ("Service/edge/traefik",)


def test_address_is_announced_on_the_cards_of_its_own_network():
    admin = [
        manifest("IPAddressPool/metallb/admin", {"addresses": ["198.51.100.0/28"]}),
        manifest("L2Advertisement.metallb.io/metallb/admin", {"ipAddressPools": ["admin"], "interfaces": ["vlan9"]}),
    ]
    context = clusters_with(traefik(ADDRESS), target=[traefik(OF_TALOS), *admin, *TALOS_POOL]).context()
    assert run(AdvertiseIngressAddress(), context).after["spec.interfaces"] == ["eth1"]


@pytest.mark.parametrize(("address", "verdict"), [("198.51.100.241", "ok"), (OF_TALOS, "block"), ("203.0.113.9", "ok")])
def test_service_must_not_land_in_the_network_of_another_pool(address, verdict):
    guests = manifest("IPAddressPool/metallb/guests", {"addresses": ["198.51.100.0/28"]})
    context = clusters_with(guests, for_guests("198.51.100.1"), target=[for_guests(address)]).context()
    assert check_by_id("services-keep-their-networks").run(context).verdict == verdict


def test_second_service_admits_the_same_clients_at_the_same_ports():
    limits = {"loadBalancerSourceRanges": ["192.0.2.0/24"], "externalTrafficPolicy": "Local"}
    new = traefik(OF_TALOS, selector={"app": "new"}, ports=[{"port": 80, "targetPort": "web", "nodePort": 31000}, {"port": 8080}])
    clusters = clusters_with(traefik(ADDRESS, loadBalancerClass="metallb", **limits), target=[new, *cilium({"start": OF_TALOS})])
    context = clusters.context()
    pool, _ = run(AddressPool(), context), run(ReleaseAddress(), context)
    clusters.systems["source"].objects["Service", "edge", "traefik"] = traefik("", type="ClusterIP")
    taken = run(TakeAddress(), context.refresh())
    assert [term["values"] for term in pool.after["spec.serviceSelector.matchExpressions"]] == [["edge"], ["pm-ingress-address"]]
    assert (taken.ref, taken.after["spec.loadBalancerIP"]) == (Ref("target", "Service", "edge", "pm-ingress-address"), ADDRESS)
    expected = {**limits, "selector": {"app": "new"}, "ports": [{"port": 80, "targetPort": "web"}]}
    assert taken.sent_only == {f"spec.{key}": value for key, value in expected.items()}


@pytest.mark.parametrize("engine", ["argocd", "flux", "none"])
def test_gitops_on_k3s_does_not_take_the_address_back_until_a_rollback(engine):
    context = clusters_with(traefik(ADDRESS)).context()
    context.products = {"source": {engine}}
    recipe = move_address(Task("move", "move-ingress-address", platforms={"source": {"gitops": engine}}), None)
    release, path = run(ReleaseAddress(), context), r"metadata.annotations.kustomize\.toolkit\.fluxcd\.io/reconcile"
    assert (PauseIngressSync() in recipe["done"], release.after.get(path) == "disabled") == (engine == "argocd", engine == "flux")
    assert ((path, None) in ReleaseAddress().rollback(release, context)[0].after.items()) == (engine == "flux")


@pytest.mark.parametrize(
    ("rolling_back", "other", "status", "verdict"),
    [
        (False, traefik("", type="NodePort"), 0, "ok"),
        (False, traefik("", type="NodePort"), 404, "not-yet"),
        (False, traefik(""), 0, "not-yet"),
        (True, traefik(OF_TALOS), 0, "ok"),
        (True, traefik(ADDRESS), 0, "not-yet"),
    ],
)
def test_neither_cluster_takes_the_address_while_the_other_has_it(rolling_back, other, status, verdict):
    clusters = clusters_with(traefik(ADDRESS))
    context = replace(clusters.context(), rolling_back=rolling_back, clock=clock_of_checks(), fetcher=lambda *_: HttpReply(status, {}, b""))
    run(ReleaseAddress(), context)
    clusters.systems["target" if rolling_back else "source"].objects["Service", "edge", "traefik"] = other
    undos = {item.step: item for item in return_address(Task("move", "move-ingress-address"), None)["todo"] if isinstance(item, Undo)}
    (guard,) = map(check_by_id, (undos[ReleaseAddress()] if rolling_back else TakeAddress()).required_checks)
    assert guard.run(context.refresh()).verdict == "not-yet"
    context.clock.at = 1.0
    assert guard.run(context).verdict == verdict
