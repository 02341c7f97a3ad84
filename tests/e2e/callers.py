"""Lets the Pods of `cases/callers.yaml` call the apps of `notes.yaml` and `waiting.yaml`."""

from tests.e2e.judge.users import ask
from tests.e2e.site.waiting import wait_for

CALLER, OUTSIDER = 30090, 30091  # their node ports


def call(address, port, url, patience=120):
    return ask("GET", f"http://{address}:{port}/call?to={url}&patience={patience}")


def intrude(cluster):
    """A relay accepts a connection at once, so an outsider that may wait is seen too. It also tries `pm-to`, and the relay's own address."""
    relays = cluster.get("/api/v1/namespaces/notes/pods?labelSelector=portkey-migrate.io/relay")["items"]
    places = ["notes.notes:80", "pm-to-notes.notes:8080", *(f"{pod['status']['podIP']}:8080" for pod in relays if "podIP" in pod["status"])]
    return [place for place in places if call(cluster.machine.address, OUTSIDER, f"tcp://{place}", 0.2).status == 200]


def wait_for_callers(case):
    for address in (cluster.machine.address for cluster in case.clusters):
        wait_for("a write of the caller", lambda address=address: ask("POST", f"http://{address}:{CALLER}/").status == 200)
        wait_for("a call of the outsider", lambda address=address: call(address, OUTSIDER, "tcp://postgres.postgres:5432").status == 200)
