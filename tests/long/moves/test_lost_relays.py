"""Relays and entrances lose Pods or a node, or do not follow a switch, during a move and after it."""

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork")


def judged(operator, state):
    operator.wait(60)
    return operator.lab.ask("verdict", request={"apps": [{"name": "speedtest", "method": "stateless", "state": state}]})


def run(operator, command):
    return operator.run_command(*command.split(), "-y")


@pytest.mark.parametrize("fault", ["relay-pod-lost", "entrance-pod-lost"])
def test_no_request_fails_although_a_pod_is_evicted_at_each_call(tmp_path, fault):
    with lab_operator(tmp_path) as operator:
        assert run(operator, "advance app speedtest").code == 0
        operator.lab.ask("faults", planned=[{"kind": fault, "nth": 0}])
        for command, state in (("advance app speedtest", "protected"), ("rollback app speedtest", "prepared")):
            result = run(operator, command)
            assert (result.code, judged(operator, state)["reasons"]) == (0, []), result.err
        evicted = [line for line in operator.lab.ask("ledger", ours=False) if (line["actor"], line["verb"]) == ("kubelet", "delete")]
        assert sum(line["name"].startswith(f"pm-{fault.partition('-')[0]}") for line in evicted) > 4


def test_lost_entrance_blocks_the_move_before_users_notice(tmp_path):
    with lab_operator(tmp_path) as operator:
        assert run(operator, "advance app speedtest").code == 0
        operator.lab.ask("scenario", name="entrance-lost", app="speedtest")
        result = run(operator, "advance app speedtest")
        assert (result.code, "relays-are-ready" in result.err) == (3, True), result.err
        assert judged(operator, "prepared")["reasons"] == []


def test_users_do_not_notice_the_loss_of_a_node_with_a_relay(tmp_path):
    document = rehearse("app/speedtest", home=REPO, folder=tmp_path, scenario="relay-node-lost")
    (app,) = document["apps"]
    assert (document["verdict"], document["reasons"], app["state"], app["outage_seconds"]) == ("clean", [], "committed", 0)


@pytest.mark.parametrize("scenario", ["entrance-lost", "close-not-taken"])
def test_rollback_keeps_all_writes_whatever_the_entrance_of_talos_does(tmp_path, scenario):
    document = rehearse("app/vaultwarden", home=REPO, folder=tmp_path, scenario=scenario)
    app = document["apps"][-1]
    assert (document["verdict"], document["reasons"], app["state"], app["serves"]) == ("clean", [], "planned", "source")
    assert app["acknowledged"]["target"] > 0
