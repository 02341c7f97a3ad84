"""Routes and Services without a workload go from `migrate init` to `migrate finish`, and both clusters serve them meanwhile."""

import re
import subprocess
import textwrap
from itertools import product

import pytest
import yaml

from tests.e2e import nas
from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

URLS = (nas.URL, "http://songs.home.arpa/", "https://printer.home.arpa/", "http://scanner.home.arpa/")
SERVICES = ("nas.nas", "nas.music", "printer.lan", "storage.aliases:8080")
OF_APPS = ["music.home.arpa", "todo.home.arpa"]
OF_THE_NAS = ["nas.home.arpa", "songs.home.arpa", "printer.home.arpa", "scanner.home.arpa"]


def do(case, command, status=0):
    return case.migrate(command, status=status, answer=lambda question: PLAN_NAME if question.endswith("to confirm:") else "y")


def unreachable_from_todo():
    return [service for service in SERVICES if ask("GET", f"http://todo.home.arpa/call?to=http://{service}/").status != 200]


def unserved(*clusters):
    return [(cluster.name, url) for cluster, url in product(clusters, URLS) if not nas.answers_through(cluster, url)]


def deploy(case, guest, folder):
    case.site.set_addresses([*OF_APPS, *OF_THE_NAS], case.source.machine.address)
    case.site.set_address("guest.home.arpa", guest.address)
    case.source.kubectl("apply", f"--filename={CASES / 'other-computers.yaml'}")
    names = ("-subj", "/CN=printer", "-addext", "subjectAltName=DNS:printer.home.arpa")
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *names, "-keyout", folder / "key", "-out", folder / "crt")
    case.source.kubectl("create", "secret", "tls", "printer-tls", "--namespace=lan", f"--key={folder / 'key'}", f"--cert={folder / 'crt'}")
    case.deploy("route-to-a-nas.yaml", "endpoints-beside-an-app.yaml", users={f"http://{name}/": name.partition(".")[0] for name in OF_APPS})
    wait_for("the routes and Services on K3s", lambda: not unserved(case.source) and not unreachable_from_todo())


def complete_a_plan_of_an_earlier_release(case):
    """Such a plan lacks the apps without workloads. The lines that `preflight` prints are those of `init`."""
    file = case.folder / "phases" / "apps.yaml"
    (phase,) = file.parent.glob("*-routes.yaml")
    of_init = yaml.safe_load(file.read_text())
    file.write_text(yaml.safe_dump({**of_init, "apps": {name: of_init["apps"][name] for name in ("music", "todo")}}))
    with_routes = phase.read_text()
    case.edit(phase.name, {"do": [{"task": "no-routes", "ask": "Go on?"}]})
    printed = case.start("preflight -o wide", stdout=subprocess.PIPE, stderr=subprocess.STDOUT).communicate()[0]
    lines = re.search(r"(?m)^( *)apps:\n(\1  .*\n)+", printed)
    assert lines, printed
    case.edit("apps.yaml", yaml.safe_load(textwrap.dedent(lines[0])))
    phase.write_text(with_routes)
    apps = yaml.safe_load(file.read_text())["apps"]
    assert {name: app.get("select") for name, app in apps.items()} == {name: app.get("select") for name, app in of_init["apps"].items()}


def call_through_stand_ins(case):
    do(case, "advance app todo --to protected")
    assert case.served_by("http://todo.home.arpa/") == "cellar"
    assert unreachable_from_todo() == []


def move_and_return_while_the_nas_is_off(case):
    case.migrate("guard")
    subset = {"addresses": [{"ip": "192.168.1.77"}], "ports": [{"name": "http", "port": 8081}]}
    case.target.patch("/api/v1/namespaces/nas/endpoints/nas", {"subsets": [subset]})
    change = "Service/nas/nas was changed on Talos"
    wait_for("the change in the output of guard", lambda: change in case.migrate("guard", status=None))
    rollback = do(case, "rollback app nas --to planned")
    assert change in rollback.partition("to confirm:")[0]
    assert "this deletes nas on Talos" in rollback
    wait_for("the end of the route on Talos", lambda: ask("GET", nas.URL, at=case.target.machine.address).status == 404)
    assert "may be switched off" in do(case, "advance app nas --to committed")


def finish(case):
    do(case, "advance app music --to prepared")  # only then does Talos have its route
    case.site.set_addresses(OF_APPS, case.target.machine.address)
    assert any("an IP address that is lost when K3s" in (output := do(case, "advance", status=None)) for _ in range(20))
    assert [name for name in OF_THE_NAS if f"change the DNS record of {name}" not in output] == []
    assert unserved(*case.clusters) == []
    case.site.set_addresses(OF_THE_NAS, case.target.machine.address)
    assert any("to end the migration: migrate finish" in do(case, "advance") for _ in range(5))
    do(case, "finish")


@pytest.mark.usefixtures("gateway_api")
def test_routes_and_services_without_a_workload_reach_talos(case, guest, tmp_path):
    with nas.switched_on(guest):
        deploy(case, guest, tmp_path)
        case.init()
        complete_a_plan_of_an_earlier_release(case)
        case.use_printed_roles()
        case.migrate("preflight")
        call_through_stand_ins(case)
        case.migrate("advance app nas --to committed -y")
        assert all(map(nas.answers_through, case.clusters))
    move_and_return_while_the_nas_is_off(case)
    with nas.switched_on(guest):
        finish(case)
        assert unserved(case.target) == []
        assert unreachable_from_todo() == []
        assert case.faults() == []
        case.migrate("guard")
        case.target.kubectl("delete", "ingress", "nas", "--namespace=nas")
        wait_for("the end of the route", lambda: not nas.answers_through(case.target))
        assert "no route matches" in case.migrate("guard", status=None)
