"""Writes the journal of an app with a cluster of CloudNativePG, which the lab does not have. It is imported with the code of a release.

The release finds the inventory in lists of manifests, makes its recipes and writes its journal. Its engine does not run, and nothing is sent:
this file marks the rows as done, and only the steps for the cluster get a change.
"""

from contextlib import closing
from dataclasses import asdict, replace

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.commands.session import session
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.core.model.results import ok
from portkey_migrate.data.cloudnative_pg.replication import OfCluster
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import kinds, methods
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.stored_recipes import RollbackRecipe, row_names
from tests.support.fake_clock import ticking_clock
from tests.support.fake_cluster import FakeCluster
from tests.support.journals import FixedIds
from tests.support.manifests import manifest, website
from tests.support.two_clusters import controller

APP, SUBJECT = "orders", "app/orders"


def objects_on_k3s():
    cluster = manifest("Cluster.postgresql.cnpg.io/orders/orders-db", {"instances": 1, "storage": {"size": "1Gi"}})
    primary = {"cnpg.io/cluster": "orders-db", "cnpg.io/instanceRole": "primary"}
    owned = {"owner": cluster, "labels": primary}
    pod = {
        "containers": [{"name": "postgres", "image": "registry.example/postgresql:15.1", "ports": [{"containerPort": 5432}]}],
        "volumes": [{"name": "pgdata", "persistentVolumeClaim": {"claimName": "orders-db-1"}}],
    }
    return [
        *website(APP, APP, secrets=["orders-db-app"], env=["orders-db-rw"]),
        cluster,
        manifest("Pod/orders/orders-db-1", pod, **owned, status={"phase": "Running"}),
        manifest("Service/orders/orders-db-rw", {"selector": primary, "ports": [{"port": 5432}]}, **owned),
        manifest("PersistentVolumeClaim/orders/orders-db-1", {"volumeName": "pvc-1"}, **owned, status={"phase": "Bound"}),
        manifest("PersistentVolume//pvc-1", {"claimRef": {"namespace": APP, "name": "orders-db-1"}, "local": {"path": "/data/pvc-1"}}),
        *(manifest(f"Secret/orders/orders-db-{purpose}", **owned) for purpose in ("app", "ca", "replication", "server")),
        *controller("traefik", "192.0.2.10"),
    ]


def write_journal(home, state):
    """Pauses after each attempt with the kind of its step, and after each transition with the state that it has reached."""
    plan = session.load_plan(home)
    app, method = plan.apps[APP], methods.METHODS["copy"]
    systems = {"source": FakeCluster(objects_on_k3s()), "target": FakeCluster(controller("traefik", "192.0.2.20"))}
    context = Context(SUBJECT, "", None, systems, None, None, app, migration=NothingBegun(), plan=plan, products=platforms.names(plan.platforms))
    inventory = read_inventory(app, context, "copied")
    recorded = {"direction": "forward", "method": method.name, "plan_hash": plan.hash, "found": asdict(inventory)}
    recorded |= {"guarantee": asdict(method.guarantee), "recipe": RollbackRecipe.of(method, app, inventory).data()}
    with closing(Journal.open(state, world="lab:1", clock=ticking_clock(), ids=FixedIds())) as journal:
        journal.seed(plan, kinds.lifecycle)
        for reached, part in method.forward(app, inventory).items():
            rows = [NewRow(name, stored_items.to_data(item)) for name, item in zip(row_names(part), part, strict=True)]
            transition = journal.begin(SUBJECT, leaves=journal.subject(SUBJECT).state, reaches=reached, rows=rows, **recorded)
            yield from _complete_rows(journal, transition, replace(context, key=transition.key, inventory=inventory))
            journal.end_transition(transition.id, state=reached, outcome="done")
            yield reached


def _complete_rows(journal, transition, context):
    for row in journal.rows(transition.id):
        step, attempted = stored_items.from_data(row.item), row
        if isinstance(step, OfCluster):
            ref = step.ref(context)
            observed = context.get(ref) if ref.system in context.systems else Observation(None)
            after = step.desired(observed, context)
            change = Change(ref, observed.fields(list(after)), after, sent_only=step.sent_only(context))
            attempted = journal.attempt(row, change, step.rollback(change, context), observed.version)
            yield step.kind
        journal.done(attempted, attempted.change, ok("recorded without a cluster"))
