"""Runs the Kubernetes steps from `planned` to `started` on two real servers, with the engine's own loop, and undoes them one by one.

The order is that of the recipe. Steps of Argo CD, VolSync and Ceph are left out, because these servers do not have them. The test creates
and deletes the objects of the staged sync itself.
"""

import json
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, replace
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.apps.fence_policy import with_fences
from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.namespace import CloseNamespace
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY, MARK, fence_stamp
from portkey_migrate.core.errors import Interrupted
from portkey_migrate.core.items import Item, Recipe, Undo
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, AppInventory, Plan, Ref
from portkey_migrate.core.model import Cluster as Side
from portkey_migrate.core.model.kind_names import BARE_KINDS
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.journal.rows import NewRow, Row, Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.engine.batches import _batch_of
from portkey_migrate.moves.engine.transition_runner import TransitionRunner
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.recipes import stop_and_start
from portkey_migrate.moves.recorded.rollback_rows import rollback_rows
from portkey_migrate.moves.recorded.stored_items import from_data, to_data
from portkey_migrate.moves.run import Hooks, Run
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.catalog import kind_of, url
from portkey_migrate.systems.local.real import RealClock, RealIds, RealRun, RealTransport
from portkey_migrate.systems.settings import KubeContext
from tests.lab.contract.client import HANG
from tests.servers.conformance.app_objects import APP, create_deployment, create_objects, delete_deployment
from tests.servers.conformance.cluster import Cluster, Supervisor
from tests.servers.conformance.conftest import Tally
from tests.servers.conformance.crds import DEFINITIONS
from tests.servers.conformance.kubelet import AdminClient, Kubelet

#: Steps of other systems, of kinds that these servers do not have, and for other apps.
LEFT_OUT = frozenset(
    {"pause-sync", "staged-sync", "resume-sync", "sync-source", "sync-extensions", "safety-backup", "blocklist", "restore-point", "add-stand-ins"}
)
LEFT_OUT |= {"keep-connections"}  # it changes nothing on a cluster without Cilium
LEFT_OUT |= {"placeholder", "end-placeholder"}  # they are for real kubelets, and the second takes the first back
LEFT_OUT |= {"local-images", "own-images"}  # the same holds for these, which tests/e2e/areas/arrival/test_registry.py runs
LEFT_OUT |= {"record-managers", "return-fields"}  # they have no undo; tests/e2e/areas/gitops/test_owners.py runs them with real deployers
#: Objects that follow from others, and objects that a controller creates in each namespace.
DERIVED = frozenset({"Event", "Pod", "ReplicaSet", "Lease", "EndpointSlice", "Endpoints"})
DEFAULT_OBJECTS = frozenset({("ConfigMap", "kube-root-ca.crt"), ("ServiceAccount", "default")})
PLAN = Plan("there", "UTC", Side("k3s"), Side("talos"), {}, {APP.name: APP}, {}, (), {}, "h", "")
SUBJECT = f"app/{APP.name}"


def stored_kind(ref: Ref) -> str:
    return "ReplicaSet" if ref.kind == "Relay" else ref.kind


def without_required_checks(step: Step) -> Step:
    """Remove the checks of Ceph that some steps require."""
    return replace(step, required_checks=()) if step.required_checks else step  # type: ignore[call-arg] # these steps have the field


def forward_recipe(app: App, inventory: AppInventory) -> Recipe:
    """The Kubernetes steps of the recipe from `planned` to `started`, in its order, as one transition."""
    recipe = stop_and_start.forward(app, inventory)
    states = list(recipe)
    items = [item for state in states[: states.index("started") + 1] for item in recipe[state]]
    left_out = (*LEFT_OUT, "settle", "await-traefik", "restore-selector")  # these have no undo
    return {"prepared": [without_required_checks(item) for item in items if isinstance(item, Step) and item.kind not in left_out]}


def rollback_recipe(app: App, inventory: AppInventory) -> Recipe:
    """The undo of each step, in the order of the rollback. The namespace is closed and checked before it is deleted."""
    rollback: list[Item] = []
    for item in (item for items in stop_and_start.back(app, inventory).values() for item in items):
        if isinstance(item, CloseNamespace):
            rollback.append(item)
        elif isinstance(item, Undo) and item.step.kind not in LEFT_OUT:
            rollback.append(Undo(without_required_checks(item.step), only_if=item.only_if))
    return {"planned": rollback}


METHOD = Method("handover", forward_recipe, rollback_recipe, 0.0, (), {})


@pytest.fixture
def sides(supervisor: Supervisor, programs: dict[str, Path]) -> Iterator[dict[str, Cluster]]:
    """Two independent clusters with controllers and simulated kubelets. The app runs on the first one."""
    source, target = Cluster.start_all(supervisor, programs, ("source-of-steps", "target-of-steps"), controllers=True)
    clusters = {"source": source, "target": target}
    source.define(DEFINITIONS)
    with Kubelet(clusters["source"]), Kubelet(clusters["target"]):
        for name, cluster in clusters.items():
            create_objects(cluster, with_app=name == "source")
        yield clusters
    for cluster in clusters.values():
        cluster.stop()


class EngineRun:
    """The engine's loop with real adapters, a real clock and a journal."""

    def __init__(self, sides: Mapping[str, Cluster], state: Path) -> None:
        self.sides, self.clock = sides, RealClock()
        self.journal = Journal.open(state, world="real", clock=self.clock, ids=RealIds())
        self.journal.seed(PLAN, lifecycle)
        self.kubes: dict[str, Kube] = {}
        for name, cluster in sides.items():
            context = KubeContext(str(cluster.kubeconfig), cluster.name)
            self.kubes[name] = Kube(name, context, RealTransport(), self.clock, hmac_key=self.journal.secret_key(), peers=self.kubes)
        self.clients = {name: AdminClient(cluster) for name, cluster in sides.items()}
        self.inventory = with_fences(APP.name, read_inventory(APP, self.context(), METHOD.guarantee.data), self.context())

    def close(self) -> None:
        for kube, client in zip(self.kubes.values(), self.clients.values(), strict=True):
            kube.close()
            client.close()
        self.journal.close()

    def context(self, move: Transition | None = None) -> Context:
        view = Context(
            SUBJECT,
            "",
            self.clock,
            self.kubes,
            RealTransport().fetch,
            RealRun(),
            APP,
            migration=NothingBegun(),
            plan=PLAN,
            products=platforms.names({}),
        )
        if move is not None:
            view.inventory = self.inventory
            view.changes = {row.name: row.change for _, row in self.begun() if row.change is not None}
            view.key, view.rolling_back = move.key, move.direction == "back"
        return view

    def begun(self) -> list[tuple[Transition, Row]]:
        return self.journal.started_rows(SUBJECT, "planned", lifecycle("app", "").states)

    def begin(self, leaves: str, reaches: str, rows: list[NewRow], of: int | None = None) -> Transition:
        direction: Any = "forward" if of is None else "back"
        return self.journal.begin(
            SUBJECT,
            leaves=leaves,
            reaches=reaches,
            direction=direction,
            method=METHOD.name,
            rows=rows,
            plan_hash="h",
            found=asdict(self.inventory),
            of=of,
        )

    def one_by_one(self, move: Transition, before: Callable[[Row], None], after: Callable[[Row], None]) -> None:
        """Run each row in its own loop. The loop is interrupted before the next row, as a command can be."""
        prompts: Any = None  # no question is asked
        for number, row in enumerate(rows := self.journal.rows(move.id)):
            before(row)
            stops: Iterator[bool] = iter([False, True])
            runner = TransitionRunner(Run(move, self.context(move), self.journal, prompts, lambda _: None, Hooks(partial(next, stops))))
            if number + 1 < len(rows):
                with pytest.raises(Interrupted, match=f"stopped before {rows[number + 1].name}"):
                    runner.run_rows()
            else:
                runner.run_rows()
            done = self.journal.row(move.id, row.n)
            assert done.done_at is not None
            assert done.result is not None
            assert done.result.passes, done.result
            after(done)

    def state_of(self, ref: Ref) -> Any:
        """The object without its status and without the fields that each write changes, or None if it does not exist."""
        status, body = self.clients[ref.system].send("GET", self.kubes[ref.system].kind(stored_kind(ref)).path(ref.namespace, ref.name))
        if status == 404:
            return None
        assert status == 200, body
        if ref.kind == "Relay":
            body["spec"]["template"]["metadata"]["annotations"].pop(MARK, None)  # each switch writes it
        if (ref.system, ref.kind) == ("target", "Namespace"):  # the stamp stays as long as the label, and says that the app has run there
            body["metadata"].get("annotations", {}).pop(fence_stamp("target", self.inventory.own_name), None)
        meta = {key: value for key, value in body["metadata"].items() if key not in ("resourceVersion", "generation", "managedFields")}
        return {**{key: value for key, value in body.items() if key not in ("metadata", "status")}, "metadata": meta}

    def all_objects(self, side: str) -> dict[tuple[str, str, str], dict[str, Any]]:
        """All objects of the stable kinds of Kubernetes, and on the source the Applications."""
        objects = {}
        paths = {name: url(name) for name in BARE_KINDS if kind_of(name).versions and not name.startswith("SelfSubject")}
        for name, path in (paths | ({"Application": "/apis/argoproj.io/v1alpha1/applications"} if side == "source" else {})).items():
            status, body = self.clients[side].send("GET", path)
            assert status == 200 or (name == "Application" and status == 404), body
            for obj in body["items"] if status == 200 else ():
                objects[name, obj["metadata"].get("namespace", ""), obj["metadata"]["name"]] = obj
        return objects

    def wait_until(self, condition: Callable[[], bool], message: str) -> None:
        deadline = self.clock.monotonic() + HANG
        while not condition():
            assert self.clock.monotonic() < deadline, message
            self.clock.sleep(0.2)


@pytest.fixture
def engine_run(sides: dict[str, Cluster], tmp_path: Path) -> Iterator[EngineRun]:
    new_run = EngineRun(sides, tmp_path / "state")
    yield new_run
    new_run.close()


def logged_writes(cluster: Cluster) -> list[tuple[str, str, str, int]]:
    """(verb, resource, namespace/name, status) of each write by `migrate` in the audit log, without dry runs."""
    writes = []
    for line in map(json.loads, cluster.audit_log.read_text().splitlines()):
        reference = line.get("objectRef", {})
        if not str(line.get("userAgent", "")).startswith("portkey-migrate") or "dryRun=All" in line["requestURI"]:
            continue
        assert line["stage"] == "ResponseComplete", line
        # Only some verbs log the namespace of a Namespace.
        name = f"{reference.get('namespace', '') if reference['resource'] != 'namespaces' else ''}/{reference.get('name', '')}"
        if reference["resource"] != "selfsubjectaccessreviews":
            writes.append((line["verb"], reference["resource"], name, line["responseStatus"]["code"]))
    return writes


def as_logged(row: Row) -> tuple[str, str, str]:
    assert row.change is not None
    ref = row.change.ref
    return row.change.call, kind_of(stored_kind(ref)).resource, f"{ref.namespace}/{ref.name}"


def without_derived(names: Mapping[tuple[str, str, str], Any]) -> set[tuple[str, str, str]]:
    return {name for name in names if name[0] not in DERIVED and (name[0], name[2]) not in DEFAULT_OBJECTS}


def test_each_step_is_done_and_undone_on_real_servers(engine_run: EngineRun, sides: dict[str, Cluster], tally: Tally) -> None:
    """Each step is sent once and verified. Each undo restores the object, and nothing by `migrate` remains."""
    before_move = {side: without_derived(engine_run.all_objects(side)) for side in sides}
    items = forward_recipe(APP, engine_run.inventory)["prepared"]
    forward = engine_run.begin("planned", "prepared", [NewRow(item.name, to_data(item)) for item in items])
    states: dict[str, Any] = {}

    def save_state(row: Row) -> None:
        step = from_data(row.item)
        assert isinstance(step, Step)
        if step.kind == "scale" and step.name.startswith("scale-to-0:target"):
            create_deployment(engine_run.clients["target"])  # the staged sync would create it; the fence blocks its Pod
        batch = takewhile(lambda later: _batch_of(step) and _batch_of(later) == _batch_of(step), items[row.n :])  # they are sent together
        for sent in (step, *batch):
            states.setdefault(sent.name, engine_run.state_of(sent.ref(engine_run.context(forward))))

    engine_run.one_by_one(forward, save_state, lambda _: None)
    engine_run.journal.end_transition(forward.id, state="prepared", outcome="done")
    kinds = {row.item["step"]["kind"] for row in engine_run.journal.rows(forward.id)}
    assert kinds == {
        "namespace", "fence-policy", "fence-binding", "label-fence", "secret", "retain", "volume", "claim", "scale",
        "entrance-namespace", "entrance-authority", "entrance-secret", "entrance-service", "entrance-detour", "entrance-deployment",
        "to-service", "relay-secret", "relay", "close-to", "activate-relay", "select-only-relays", "stand-by-relay",
    }  # fmt: skip

    counts = {side: len(created_by_migrate(engine_run.all_objects(side))) for side in sides}
    assert min(counts.values()) >= 5, counts  # proves that the objects are found while they exist

    rows, first = rollback_rows(METHOD, APP, engine_run.inventory, "planned", engine_run.begun())
    rows = [row for row in rows if row.item["step"]["kind"] not in LEFT_OUT]  # each rollback that starts an app gets some of them
    backward = engine_run.begin("prepared", "planned", rows, of=first)
    undone_steps = []

    def delete_staged_objects(row: Row) -> None:
        if row.name == f"undo-claim:target/{APP.name}":
            delete_deployment(engine_run.clients["target"])  # the undo of the staged sync would delete it before the claim

    def compare(row: Row) -> None:
        assert row.change is not None
        if row.undoes is None:
            return  # the namespace was closed, and this change is deleted with it
        name, ref = engine_run.journal.row(*row.undoes).name, row.change.ref
        if states[name] is None:  # created by `migrate`, and deleted when its finalizers are removed
            engine_run.wait_until(lambda: engine_run.state_of(ref) is None, f"{ref} goes")
        assert engine_run.state_of(ref) == states[name], name
        undone_steps.append(name)

    engine_run.one_by_one(backward, delete_staged_objects, compare)
    engine_run.journal.end_transition(backward.id, state="planned", outcome="done")

    kept = [item.name for item in items if item.name not in undone_steps]
    # The exceptions in the recipe: a detour is deleted with its namespace, and the Deployment with the staged sync.
    assert sorted(kept) == ["entrance-detour:source", "entrance-detour:target", f"scale-to-0:target/{APP.name}"]
    assert_nothing_is_left(engine_run, before_move)
    assert_each_write_is_logged_once(engine_run, sides, [forward, backward])
    tally.steps_made, tally.steps_undone = len(items), len(undone_steps)


def assert_nothing_is_left(engine_run: EngineRun, before_move: Mapping[str, set[tuple[str, str, str]]]) -> None:
    """No object has an annotation or a name by `migrate`. Dependent objects, such as EndpointSlices, are deleted a moment later."""
    for side, before in before_move.items():
        engine_run.wait_until(lambda side=side: not created_by_migrate(engine_run.all_objects(side)), f"objects by migrate remain on the {side}")  # type: ignore[misc] # mypy cannot type a default of a lambda
        assert without_derived(engine_run.all_objects(side)) == before


def created_by_migrate(objects: Mapping[tuple[str, str, str], Mapping[str, Any]]) -> list[tuple[str, str, str]]:
    """Without Events, which have the name of their object and outlast it."""
    annotations = {name: obj["metadata"].get("annotations") or {} for name, obj in objects.items() if name[0] != "Event"}
    return [name for name, annotation in annotations.items() if MADE_BY in annotation or MARK in annotation or name[2].startswith("pm-")]


def assert_each_write_is_logged_once(engine_run: EngineRun, sides: Mapping[str, Cluster], moves: list[Transition]) -> None:
    rows = [row for move in moves for row in engine_run.journal.rows(move.id)]
    assert [row.name for row in rows if not row.attempt] == []
    for side, cluster in sides.items():
        rows_of_side = [row for row in rows if row.change is not None and row.change.ref.system == side]
        writes = logged_writes(cluster)
        # The switch of a relay also patches each of its Pods.
        assert Counter(write[:3] for write in writes if write[3] < 300 and write[:2] != ("patch", "pods")) == Counter(map(as_logged, rows_of_side))
        # An attempt with an outdated version was rejected, and changed nothing.
        assert len(writes) == sum(row.attempt for row in rows_of_side)
        assert {write[3] for write in writes if write[3] >= 300} <= {409}
