"""A real server on a node beside a real cluster, as `migrate preflight` finds it over ssh."""

import json
import socket

import pytest

from tests.e2e.home import Home
from tests.e2e.site import hardware
from tests.e2e.site.waiting import wait_for

CHECK = "no-program-is-lost-with-the-node"
PORT = 3000


@pytest.fixture
def home(tmp_path, installed, site, machine):
    home = Home(tmp_path, installed, site, machine, [hardware.k3s_disk()])
    yield home
    home.close()


def result(home):
    [found] = (check for check in home.json("preflight")["checks"] if check["check"] == CHECK)
    return found


def test_program_beside_k3s_is_named_and_a_service_that_leads_there_blocks(home, machine, tmp_path):
    home.apply("notes.yaml")
    home.source.wait_for_workloads("notes")
    home.write_plan("--strategy all-at-once")
    home.edit("migration.yaml", {"all-at-once": {"exports": str(tmp_path / "exports")}})
    assert result(home)["verdict"] == "ok"

    machine.start("files", ["rclone", "serve", "http", "--config=", f"--addr=:{PORT}", machine.folder / "host/boot"])
    wait_for("the server", lambda: socket.create_connection((machine.address, PORT)).close() or True)
    alone = result(home)
    assert (alone["verdict"], f"{machine.name} also runs rclone (port {PORT})" in alone["why"]) == ("block", True)

    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "files"}, "spec": {"ports": [{"port": PORT}]}}
    subsets = [{"addresses": [{"ip": machine.address}], "ports": [{"port": PORT}]}]
    endpoints = {"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "files"}, "subsets": subsets}
    home.source.kubectl("apply", "--namespace=notes", "--filename=-", stdin=json.dumps(service) + json.dumps(endpoints))
    wait_for("its EndpointSlice", lambda: "files-" in home.source.kubectl("get", "endpointslices", "--namespace=notes"))
    refusal = result(home)
    assert (refusal["verdict"], "Service notes/files points to rclone" in refusal["why"]) == ("block", True)
    assert home.accept_losses(refusal["fix"]) == [f"node/{machine.name}:other-program"]
    assert result(home)["verdict"] == "ok"
