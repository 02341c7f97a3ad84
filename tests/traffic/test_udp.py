"""A Service forwards UDP to the other cluster, and gets its own values back."""

import pytest

from portkey_migrate.core.model import Observation, unflatten
from portkey_migrate.traffic.addresses.sharing import share_addresses
from portkey_migrate.traffic.udp.steps import DivertUdp, diversions
from tests.support.manifests import workload
from tests.support.two_clusters import TwoClusters, balanced

UDP = {"name": "udp", "port": 53, "protocol": "UDP", "nodePort": 30053, "targetPort": 5353}
TCP = {"name": "tcp", "port": 53, "protocol": "TCP", "nodePort": 30053, "targetPort": 5353}


def service(name, ports, policy):
    return balanced("wiki", name, "192.0.2.10", ports=ports, selector={"app": "wiki"}, externalTrafficPolicy=policy)


def test_rollback_restores_the_service_and_keeps_a_port_that_the_owner_has_added():
    context = TwoClusters([service("wiki", [UDP, TCP], "Local")], []).context()
    step = DivertUdp("source", "wiki", "wiki")
    change = step.first_change(context.get(step.ref(context)), context)
    assert change.sent_only == {"spec.ports": [{**UDP, "targetPort": "pm-forwarded"}, TCP], "spec.externalTrafficPolicy": "Cluster"}
    (undo,) = step.rollback(change, context)
    assert undo.sent_only == {"spec.ports": [UDP, TCP], "spec.externalTrafficPolicy": "Local"}

    later = unflatten({**change.after, **change.sent_only})
    later["spec"]["ports"].append({"port": 853})
    sent = step.undo_to_send(undo, Observation(later), context)
    assert sent.sent_only == {"spec.ports": [UDP, TCP, {"port": 853}], "spec.externalTrafficPolicy": "Local"}


@pytest.mark.parametrize(
    ("of_udp", "of_tcp", "sharing", "changed_on_talos"),
    [("Cluster", "Cluster", {"udp", "tcp"}, {"udp"}), ("Local", "Local", {"udp", "tcp"}, {"udp", "tcp"}), ("Local", "Cluster", set(), {"udp"})],
)
def test_services_share_an_address_only_with_the_same_policy(of_udp, of_tcp, sharing, changed_on_talos):
    inventory = TwoClusters([workload("Deployment/wiki/wiki"), service("udp", [UDP], of_udp), service("tcp", [TCP], of_tcp)], []).inventory()
    assert {step.service for step in share_addresses(inventory)} == sharing
    assert {step.service for step in diversions(DivertUdp, "target", inventory)} == changed_on_talos
    assert [step.service for step in diversions(DivertUdp, "source", inventory)] == ["udp"]
