"""A plain `migrate preflight` shows what `lint`, `doctor` and `preflight node` find, and each cause once."""

import json

import pytest

from portkey_migrate.core.ports import CommandResult
from tests.homes.remedies import blocks
from tests.support.manifests import ingress, manifest, website, workload

NOTES = [manifest("Namespace//notes"), *website("notes", "notes")]
PLAN = "phases/migration.yaml"


@pytest.fixture
def home(load):
    """The plan converts cellar, moves the app, and ends with porch and attic."""
    home = load("three-machines", *NOTES)
    home.init()
    return home


def of_machines(home):
    return {key: verdict for key, verdict in home.findings().items() if key[0].startswith("node/")}


def point_names_to(home, address):
    home.network.resolve = lambda host: [host if host[0].isdigit() else address]


def test_name_of_the_first_machine_blocks_and_that_of_a_later_one_waits_for_its_task(home):
    point_names_to(home, "192.0.2.12")
    assert of_machines(home) == {("node/cellar", "no-name-ends-with-k3s"): "block"}
    point_names_to(home, "192.0.2.13")
    assert "no-name-ends-with-k3s" in blocks(home, "node", "porch")
    assert of_machines(home) == {}


def test_route_to_the_address_of_a_machine_is_a_known_loss_and_no_matter_of_dns(load):
    route = manifest(
        "IngressRoute.traefik.io/notes/direct", {"routes": [{"match": "Host(`192.0.2.12`)", "services": [{"name": "notes", "port": 80}]}]}
    )
    home = load("three-machines", *NOTES, route)
    home.init()
    (result,) = (found for found in home.preflight() if found["check"] == "no-name-ends-with-k3s")
    assert (result["verdict"], "DNS" in result["fix"]) == ("block", False)
    home.edit(PLAN, "\naccept-losses:", f"\naccept-losses:\n  {result['fix'].splitlines()[-1]}\n#")
    assert of_machines(home) == {}
    (accepted,) = json.loads(home.migrate("preflight", "-o", "json").out)["accepted"]
    assert "a route has the host 192.0.2.12" in accepted["why"]


@pytest.mark.parametrize(("makers", "verdict"), [([], None), ([manifest("Certificate/notes/site", {"secretName": "site-tls"})], "block")])
def test_missing_certificate_blocks_only_if_something_should_make_it(load, makers, verdict):
    route = ingress("notes", "notes")
    route["spec"]["tls"] = [{"hosts": ["notes.example"], "secretName": "site-tls"}]
    home = load("three-machines", *NOTES, route, *makers)
    home.init()
    assert home.findings().get(("app/notes", "tls-secret-is-there")) == verdict


def test_refusal_of_a_later_machine_that_can_end_by_itself_is_a_warning(home):
    spec = {"nodeName": "porch", "restartPolicy": "Never", "containers": [{"name": "main", "image": "busybox:1"}]}
    home.k3s.put(manifest("Pod/kube-system/debug", spec, status={"phase": "Running"}))
    (home.folder / PLAN).write_text(home.read(PLAN) + "leave-behind: {objects: [Pod/kube-system/debug]}\n")
    printed = home.migrate("preflight")
    assert printed.code == 0
    assert "node/porch drained-pods-come-back blocks when its turn comes: no controller recreates these Pods: kube-system/debug" in printed.text


@pytest.mark.parametrize("all_at_once", [False, True])
def test_cause_that_doctor_and_all_machines_find_is_named_once(load, all_at_once):
    home = load("three-machines", *NOTES)
    home.init(all_at_once=all_at_once)
    home.world.talos.version = "v1.9.0"
    printed = home.migrate("preflight")
    assert printed.code == 3
    assert printed.text.count("talosctl is v1.9.0") == 1


def test_machine_without_access_gets_the_remedy_of_doctor(home):
    home.ssh = lambda *_: CommandResult(255, "", "Permission denied (publickey).")
    printed = home.migrate("preflight")
    assert printed.code == 3
    assert printed.text.count("Permission denied") == 1
    assert "migrate doctor" not in printed.text
    assert "192.0.2.13 true" in printed.text


def test_lint_and_doctor_change_no_exit_status(load):
    home = load("three-machines", NOTES[0], workload("Deployment/notes/notes"))
    home.init()
    (home.folder / "state").chmod(0o777)
    printed = home.migrate("preflight", "--strict", "-o", "json")
    document = json.loads(printed.out)
    assert (printed.code, document["blocked_by"], document["warned_by"]) == (0, [], [])
    assert document["lint"]["warnings"] == json.loads(home.migrate("lint", "-o", "json").out)["warnings"] != []
    assert "journal" in document["doctor"]["problems"]


def test_all_faults_of_the_plan_are_listed(home):
    (home.folder / PLAN).write_text(home.read(PLAN) + "".join(f"wrong-{number}: 1\n" for number in range(15)))
    printed = home.migrate("preflight")
    assert printed.code == 2
    assert printed.text == home.migrate("lint").text.replace("migrate lint", "migrate preflight")
