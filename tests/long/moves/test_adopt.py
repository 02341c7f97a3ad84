"""An app that the operator has started on Talos is adopted, and one that was deleted is forgotten."""

import json

import pytest

from portkey_migrate.core.cluster.names import RELAY_LABEL
from tests.long.moves.test_finish import said
from tests.long.moves.test_handover_by_hand import _run_command
from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
YES = ("-y", "--confirm", "rack")


def test_prepared_apps_are_adopted_and_forgotten(tmp_path, monkeypatch):
    def expect(code, words, *argv):
        result = operator.run_command(*argv)
        assert (result.code, words in said(result)) == (code, True), said(result)

    def by_hand(side, command):
        _run_command(["kubectl", "--context", side, *command.split()])
        operator.wait(60)

    def adopt_and_roll_back():
        """Returns the number of relays that stood in for the app on K3s."""
        by_hand("target", "-n wiki scale deployments/wiki --replicas=1")
        expect(0, "app/wiki is committed", "adopt", "app", "wiki", *YES)
        relays = json.loads(_run_command(["kubectl", "--context", "source", "-n", "wiki", "get", "replicasets", f"--selector={RELAY_LABEL}"]))
        by_hand("target", "-n wiki scale deployments/wiki --replicas=0")
        expect(0, "Start it on K3s yourself", "rollback", "app", "wiki", *YES)
        return len(relays["items"])

    with lab_operator(tmp_path, "rack", REPO / "tests" / "plans" / "rack") as operator:
        monkeypatch.setenv("PORTKEY_MIGRATE_LAB", operator.lab.path)
        for app in ("wiki", "status"):
            expect(0, "prepared", "advance", "app", app, "--to", "prepared", *YES)
        by_hand("source", "-n wiki scale deployments/wiki --replicas=0")
        expect(3, "does not run on Talos", "adopt", "app", "wiki", *YES)
        by_hand("target", 'patch namespaces wiki -p {"metadata":{"labels":{"portkey-migrate.io/fence-wiki":"open"}}}')
        by_hand("target", "-n wiki scale deployments/wiki --replicas=1")
        expect(3, "migrate adopt app wiki", "preflight", "app", "wiki")
        expect(0, "app/wiki is committed", "adopt", "app", "wiki", *YES)
        expect(0, "", "guard")
        expect(3, "Talos still runs wiki", "rollback", "app", "wiki", *YES)

        by_hand("source", "-n status delete deployments status")
        expect(3, "migrate forget app status", "preflight", "app", "status")
        expect(0, "app/status is forgotten", "forget", "app", "status", *YES)
        expect(3, "cannot be rolled back", "rollback", "app", "status", *YES)
        expect(0, "migrate finish", "advance", *YES)
        for argv in (("status",), ("plan",), ("plan", "app", "wiki"), ("preflight",), ("inventory",), ("roles",), ("report",)):
            expect(0, "", *argv)

        for _ in ("with the fence of its move", "with the fence of the adoption"):
            assert adopt_and_roll_back() == 1

        # Kubernetes ignores the selector that such a patch leaves behind, so a relay would get no request.
        by_hand("source", '-n wiki patch services wiki -p {"spec":{"type":"ExternalName","externalName":"wiki.example.net"}}')
        by_hand("target", "-n wiki scale deployments/wiki --replicas=1")
        expect(3, "change the DNS record of wiki.rack.example", "adopt", "app", "wiki", *YES)
        operator.lab.ask("point", host="wiki.rack.example", address="10.1.0.220")
        assert adopt_and_roll_back() == 0
        by_hand("source", "-n wiki scale deployments/wiki --replicas=1")
        assert (operator.states()["app/wiki"], operator.states()["app/status"]) == ("planned", "forgotten")
        expect(3, "still runs on K3s", "adopt", "app", "wiki", *YES)
