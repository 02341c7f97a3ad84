"""The checks on the arrows run ahead of their turn without a list that names them, and each cause is shown once."""

import json
from dataclasses import replace

import pytest

from portkey_migrate.core.checks import check
from portkey_migrate.core.items import Check, Confirm
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.results import block, ok
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.recipes.all_at_once import BEGIN
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.subjects.subjects import Subjects
from tests.homes.remedies import blocks
from tests.support.manifests import manifest, workload

NOTES = [manifest("Namespace//notes"), workload("Deployment/notes/notes")]
PLAN = "phases/migration.yaml"
NEW = "lid-is-closed"
BOTH_STRATEGIES = pytest.mark.parametrize("all_at_once", [False, True])


@pytest.fixture
def planned(load):
    """The rolling plan converts cellar, moves the app, and ends with porch and attic."""

    def home_with(*objects, all_at_once=False):
        home = load("three-machines", *NOTES, *objects)
        home.init(all_at_once=all_at_once)
        return home

    return home_with


@pytest.fixture
def put_on_the_arrows(monkeypatch):
    """Adds a check that refuses one subject to each arrow that has the check `beside`."""

    def put(beside, refused, until=None, **options):
        @check(reads=("source",), **options)
        def lid_is_closed(context):
            """The lid is closed."""
            return block("its lid is open", "close it").until(until) if context.subject == refused else ok("its lid is closed")

        on_arrow = Lifecycle.checks_before
        monkeypatch.setitem(registry.CHECKS, NEW, lid_is_closed)
        monkeypatch.setattr(Lifecycle, "checks_before", lambda *asked: (*on_arrow(*asked), *([NEW] if beside in on_arrow(*asked) else [])))

    return put


def first_to_stop(*, all_at_once):
    return ("task", "begin-downtime") if all_at_once else ("node", "cellar")


def test_each_check_of_a_conversion_runs_before_the_downtime_is_confirmed(planned, monkeypatch):
    """A check that an earlier node can settle runs for the first node. Each other one runs for all."""
    home = planned(all_at_once=True)
    nodes = [*dict.fromkeys(subject for subject in home.order if subject.startswith("node/"))]
    life = kinds.lifecycle("node", home.plan.method_of(nodes[0]))
    on_arrows = {id_ for arrow in life.arrows for id_ in arrow.checks}
    ran = {id_: [] for id_ in on_arrows}

    def noting(definition):
        def run(context):
            """It notes its subject."""
            if context.app is None:  # the preparation of an app shares a check with the conversions
                ran[definition.id].append(context.subject)
            return definition.run(context)

        return replace(definition, run=run)

    for id_ in on_arrows:
        monkeypatch.setitem(registry.CHECKS, id_, noting(registry.CHECKS[id_]))
    assert blocks(home, "task", "begin-downtime") == set()
    assert len(nodes) == 3
    assert ran["permissions-suffice"] == nodes  # each VM has its own privileges in Proxmox
    assert ran == {id_: nodes[:1] if {"node", "drain"} & {*registry.CHECKS[id_].settled_by} else nodes for id_ in on_arrows}
    items = BEGIN.forward(Task(BEGIN.name, BEGIN.name), None)["done"]
    before_the_question = items[: [isinstance(item, Confirm) for item in items].index(True)]
    assert on_arrows <= {item.check for item in before_the_question if isinstance(item, Check)}


@BOTH_STRATEGIES
def test_new_check_of_a_conversion_stops_the_plan_for_its_last_node(planned, put_on_the_arrows, all_at_once):
    home = planned(all_at_once=all_at_once)
    put_on_the_arrows("vm-is-the-machine", "node/attic")
    assert home.findings() == {("K3s", NEW): "block"}
    assert blocks(home, *first_to_stop(all_at_once=all_at_once)) == {NEW if all_at_once else "plan-can-finish"}


@pytest.mark.parametrize(
    ("settler", "refused", "verdict"),
    [
        ("time", "node/cellar", "block"),
        ("time", "node/attic", "warn"),
        ("node", "node/attic", None),
        ("drain", "node/porch", None),
        ("app", "node/porch", None),
    ],
)
def test_refusal_that_something_can_settle_does_not_stop_an_earlier_conversion(planned, put_on_the_arrows, settler, refused, verdict):
    home = planned()
    put_on_the_arrows("vm-is-the-machine", refused, settled_by=(settler,))
    assert home.findings() == ({(refused, NEW): verdict} if verdict else {})
    assert blocks(home, "node", "cellar") == ({NEW} if refused == "node/cellar" else set())


def test_refusal_that_a_task_settles_waits_for_that_task(planned, put_on_the_arrows):
    home = planned()
    put_on_the_arrows("vm-is-the-machine", "node/attic", settled_by_tasks=("bootstrap-etcd",))
    assert home.findings() == {}
    assert blocks(home, "node", "cellar") == set()


def test_only_the_preflight_counts_on_the_repetition_of_a_finished_task(planned, put_on_the_arrows, monkeypatch):
    """`begin-downtime` does not, because the repetition could fail when the apps are down."""
    home = planned(all_at_once=True)
    put_on_the_arrows("vm-is-the-machine", "node/cellar", settled_by_tasks=("export-k3s",))
    reached = Subjects.reached
    monkeypatch.setattr(Subjects, "reached", lambda subjects, id_, state: id_ == "task/export-k3s" or reached(subjects, id_, state))
    assert blocks(home) == set()
    assert blocks(home, "task", "begin-downtime") == {NEW}


@BOTH_STRATEGIES
@pytest.mark.parametrize(("settled_by", "stops", "is_listed"), [((), True, True), (("commit",), True, False), (("time",), False, False)])
def test_new_check_of_an_app_stops_the_plan_unless_only_its_turn_counts(planned, put_on_the_arrows, all_at_once, settled_by, stops, is_listed):
    home = planned(all_at_once=all_at_once)
    put_on_the_arrows("app-is-as-planned", "app/notes", settled_by=settled_by)
    assert home.findings() == {("app/notes", NEW): "block"}
    assert blocks(home, *first_to_stop(all_at_once=all_at_once)) == ({"plan-can-finish"} if stops else set())
    (app,) = json.loads(home.migrate("inventory", "-o", "json").out)["apps"]
    assert app["blockedBy"] == ([{"check": NEW, "message": "its lid is open"}] if is_listed else [])


def test_refusal_is_left_out_if_another_one_has_its_cause(planned, put_on_the_arrows):
    home = planned()
    put_on_the_arrows("vm-is-the-machine", "node/cellar", settled_by=("time",), causes=("unassigned",))
    assert blocks(home) == {NEW}
    home.k3s.put(workload("Deployment/kube-system/stray"))
    assert blocks(home) == {"everything-is-assigned"}


def test_machine_that_fails_for_another_reason_keeps_its_finding_of_doctor(planned):
    home = planned()
    home.ssh = lambda machine, _: CommandResult(255, "", "No route to host" if machine == "attic" else "Permission denied (publickey).")
    printed = home.migrate("preflight")
    assert (printed.code, printed.text.count("Permission denied"), printed.text.count("No route to host")) == (3, 1, 1)


def test_fault_of_the_plan_that_lint_and_a_check_find_is_named_once(planned):
    home = planned()
    home.edit(PLAN, f"kubernetes: {home.plan.target.facts['kubernetes']}", "kubernetes: v1.20.0")
    assert "settings-fit-talos" in home.migrate("lint").text
    printed = home.migrate("preflight")
    assert (printed.code, "talos-configuration-is-valid" in printed.text, "settings-fit-talos" in printed.text) == (3, True, False)


def volume_with_claim(name, of_claim, **storage):
    bound = {"status": {"phase": "Bound"}}
    claim_ref = {"kind": "PersistentVolumeClaim", "namespace": "notes", "name": name}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": name}
    return [
        manifest(f"PersistentVolume//{name}", {"capacity": {"storage": "1Gi"}, "claimRef": claim_ref, **storage}, **bound),
        manifest(f"PersistentVolumeClaim/notes/{name}", spec, annotations=of_claim, **bound),
    ]


def test_app_with_a_copied_volume_and_a_share_gets_the_checks_of_both(planned):
    """Its chart binds the copied PVC to a static PV, which the copy cannot keep."""
    release = {"meta.helm.sh/release-name": "notes", "meta.helm.sh/release-namespace": "notes"}
    on_attic = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["attic"]}]}]}
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("work", "media")]
    home = planned(
        workload("Deployment/notes/notes", pods={"volumes": volumes}, annotations=release),
        *volume_with_claim("work", release, hostPath={"path": "/srv/work"}, nodeAffinity={"required": on_attic}),
        *volume_with_claim("media", {}, nfs={"server": "192.0.2.5", "path": "/media"}),
    )
    verdicts = {result["check"]: result["verdict"] for result in home.preflight("app", "notes")}
    assert "claim-is-bound" in verdicts
    assert verdicts["claims-fit-their-definitions"] == "block"
    assert "claims-fit-their-definitions" in blocks(home)


@pytest.mark.parametrize(("beside", "refused"), [("app-is-as-planned", "app/notes"), ("vm-is-the-machine", "node/attic")])
def test_result_that_says_that_it_ends_stops_no_other_subject(planned, put_on_the_arrows, beside, refused):
    home = planned()
    put_on_the_arrows(beside, refused, until="time")
    assert set(home.findings()) == {(refused, NEW)}
    assert blocks(home, "node", "cellar") == set()
