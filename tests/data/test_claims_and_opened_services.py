"""Guards that only slow cases on real clusters reach otherwise: the claims of a StatefulSet, and the node ports of opened Services."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Member, Observation
from portkey_migrate.core.model.inventory import CalledService
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.traffic.earlier_releases.calls import prepare_called_services
from tests.support.inventories import make_image, make_inventory

LEDGER = replace(make_inventory("ledger", make_image("ledger", "image")), members=(Member("StatefulSet", "ledger", 1, "ledger"),))
STORE = replace(make_inventory("store"), called=(CalledService("store", "api", {"http": 80}, ("Deployment front/front",)),))


def context_of(inventory, objects):
    """`objects`: by cluster and kind."""
    return SimpleNamespace(
        inventory=inventory,
        sides=("source", "target"),
        rolling_back=False,
        get=lambda ref: Observation(objects.get((ref.system, ref.kind))),
        system=lambda _: SimpleNamespace(kubectl=lambda: ("kubectl", "--context", "home")),
    )


@pytest.mark.parametrize("side", ["source", "target"])
@pytest.mark.parametrize("when", ["whenScaled", "whenDeleted"])
@pytest.mark.parametrize(("policy", "verdict"), [("Delete", "block"), ("Retain", "ok")])
def test_statefulset_that_deletes_its_claims_is_refused(side, when, policy, verdict):
    spec = {"volumeClaimTemplates": [{"metadata": {"name": "data"}}], "persistentVolumeClaimRetentionPolicy": {when: policy}}
    result = check_by_id("statefulsets-keep-their-claims").run(context_of(LEDGER, {(side, "StatefulSet"): {"spec": spec}}))
    assert result.verdict == verdict, result.message


@pytest.mark.parametrize(("volume", "verdict"), [("pvc-1", "ok"), ("pvc-new", "block")])
def test_app_does_not_return_to_a_claim_with_another_volume(volume, verdict):
    claim = {"spec": {"volumeName": volume}, "status": {"phase": "Bound"}}
    result = check_by_id("claims-have-their-volumes").run(context_of(LEDGER, {("source", "PersistentVolumeClaim"): claim}))
    assert result.verdict == verdict, result.message


@pytest.mark.parametrize(("addresses", "later"), [([{"ip": "192.0.2.9"}], {}), ([], {"spec.allocateLoadBalancerNodePorts": True})])
def test_opened_service_gets_node_ports_only_without_an_address(addresses, later):
    """`loadBalancerSourceRanges` does not cover node ports."""
    opened = {"spec": {"ports": [{"port": 80}]}, "status": {"loadBalancer": {"ingress": addresses}}}
    context = context_of(STORE, {("source", "Service"): {"spec": {"ports": [{"port": 80}]}}, ("target", "Service"): opened})
    create, add_node_ports = prepare_called_services(STORE)
    assert create.sent_only(context)["spec.allocateLoadBalancerNodePorts"] is False
    assert add_node_ports.desired(Observation(opened), context) == later


def test_node_port_of_an_opened_service_is_a_warning():
    context = context_of(STORE, {("target", "Service"): {"spec": {"ports": [{"port": 80, "nodePort": 30080}]}}})
    result = check_by_id("only-nodes-reach-called-services").run(context)
    assert (result.verdict, "store/api at port 30080 of each Talos node" in result.message) == ("warn", True)
