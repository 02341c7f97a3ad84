"""The address of K3s' ingress moves to a second Service on Talos, whatever the controllers and the load balancers are."""

from dataclasses import replace

import pytest

from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Ref, Task
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic.addresses.ingress_address import AddressPool, PauseIngressSync, ReleaseAddress, TakeAddress, move_address, return_address
from tests.support.fake_clock import clock_of_checks
from tests.support.manifests import manifest, service
from tests.support.two_clusters import balanced, controller
from tests.traffic.test_own_addresses import ADDRESS, K3S_POOL, TALOS_POOL, cilium, clusters_with

OF_TALOS = "192.0.2.130"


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
        ([], [traefik(OF_TALOS), *TALOS_POOL], "has an address on K3s"),
        ([traefik(ADDRESS)], TALOS_POOL, "has an address on Talos"),
        ([traefik("192.0.2.100")], [traefik(OF_TALOS), *TALOS_POOL], "Only a single address from a pool"),
        ([traefik(ADDRESS), balanced("git", "ssh", ADDRESS)], [traefik(OF_TALOS), *TALOS_POOL], "git/ssh shares 192.0.2.53"),
        ([traefik(ADDRESS, ports=[{"port": 80, "protocol": "UDP"}])], [traefik(OF_TALOS), *TALOS_POOL], "lacks the port 80/UDP"),
        ([traefik(ADDRESS)], [traefik(OF_TALOS)], "Talos has no pool"),
        ([traefik(ADDRESS)], [traefik(OF_TALOS), *K3S_POOL], "the pool lan of Talos contains 192.0.2.53"),
    ],
)
def test_address_that_cannot_move_is_refused_with_a_remedy(source, target, message):
    result = check_by_id("ingress-address-can-move").run(clusters_with(*source, target=target).context())
    assert (result.verdict, message in result.message, bool(result.fix)) == ("block" if message else "ok", True, bool(message)), result.message


def test_public_address_does_not_move_to_the_private_controller():
    paths = [{"path": "/", "backend": {"service": {"name": "wiki", "port": {"number": 80}}}}]
    route = manifest("Ingress/wiki/wiki", {"ingressClassName": "public", "rules": [{"host": "wiki.example.org", "http": {"paths": paths}}]})
    target = [*TALOS_POOL, *controller("private", "192.0.2.131"), *controller("public", OF_TALOS)]
    clusters = clusters_with(*controller("public", ADDRESS), service("wiki", "wiki"), route, target=target)
    context, inventory = clusters.context(), clusters.inventory()
    context.migration.recorded = lambda _: inventory
    assert "another Service than kube-system/private serves wiki.example.org" in check_by_id("ingress-address-can-move").run(context).message
    context.plan = replace(context.plan, target=replace(context.plan.target, names=PlatformNames(ingress_service="kube-system/public")))
    assert check_by_id("ingress-address-can-move").run(context.refresh()).verdict == "ok"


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
