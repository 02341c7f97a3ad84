"""Real apps that serve on K3s and would not start again, on either cluster. The plan of `migrate init` stops each before its downtime."""

import sqlite3
from contextlib import ExitStack, closing

import pytest

from tests.e2e.apps.home import Home
from tests.e2e.site import cilium

pytestmark = pytest.mark.skipif(cilium.NETWORK == "kube-proxy", reason="nothing enforces NetworkPolicies")

#: What each app logs when it gives up. Prometheus also needs the API server, which must not excuse it.
COMPLAINTS = {"prometheus": "Error loading config", "mosquitto": "Unknown configuration variable", "ntfy": "unexpected schema version"}


def misspell(case, app, file, word, typo):
    path = f"/api/v1/namespaces/{app}/configmaps/{app}"
    case.source.patch(path, {"data": {file: case.source.get(path)["data"][file].replace(word, typo)}})


def shift_schema_version(case, by):
    with closing(sqlite3.connect(case.source.volume_folder("ntfy", "ntfy") / "cache.db", timeout=60)) as database, database:
        database.execute("UPDATE schemaVersion SET version = version + ?", (by,))


def test_broken_apps_are_stopped_by_their_trials_and_a_repaired_one_moves(case):
    with ExitStack() as stack:
        home = Home(case, COMPLAINTS, stack)
        misspell(case, "prometheus", "prometheus.yml", "scrape_interval", "scrape_intervall")
        misspell(case, "mosquitto", "mosquitto.conf", "allow_anonymous", "allow_anonymus")
        shift_schema_version(case, 100)
        case.init(trials=True)

        for app, complaint in COMPLAINTS.items():
            with home.attending(home.clients[app]):
                output = case.migrate(f"advance app {app} --to protected", status=3, answer=lambda _: "n")
                assert f"The trial of app/{app} failed" in output
                assert complaint in output
        assert case.downtimes() == []

        shift_schema_version(case, -100)
        moved = case.json("advance app ntfy -y")
        assert (moved["state"], moved["trial"]["result"]) == ("protected", "passed")
        for client in home.clients.values():
            with home.attending(client):
                home.check_writes(client, "in the trials")
                home.check_requests(client)
        assert home.all_faults() == []
