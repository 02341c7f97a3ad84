"""A cluster that has Argo CD, ingress-nginx, Rook, cert-manager and its common Secrets in namespaces of its own choice."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from portkey_migrate.apps.gitops.argocd.engine import PauseSync, ResumeSync, StagedSync
from portkey_migrate.apps.platform import seed
from portkey_migrate.commands.rehearsal import subjects
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.model.ways import REBIND
from portkey_migrate.data.volumes.checks import rook_namespace
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves import registry
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.k3s.products import recognize, unusual_names
from portkey_migrate.traffic.addresses.ingress_address import PauseIngressSync, ReleaseAddress, TakeAddress
from tests.support.fake_cluster import FakeCluster
from tests.support.journals import EMPTY_PLAN


def manifest(kind, place, metadata=None, **fields):
    namespace, name = place.split("/")
    version = {"Application": "argoproj.io/v1alpha1", "Job": "batch/v1"}.get(kind, "v1")
    return {"apiVersion": version, "kind": kind, "metadata": {"namespace": namespace, "name": name, **(metadata or {})}, **fields}


OBJECTS = [
    manifest("Application", "delivery/notes"),
    manifest(
        "Service",
        "edge/front",
        {"labels": {"app.kubernetes.io/name": "ingress-nginx"}, "annotations": {"argocd.argoproj.io/tracking-id": "entrance:/Service:edge/front"}},
        spec={"type": "LoadBalancer"},
        status={"loadBalancer": {"ingress": [{"ip": "192.0.2.24"}]}},
    ),
    manifest("Secret", "disks/rook-csi-rbd-node"),
    manifest("Secret", "disks/rook-ceph-mon"),
    manifest("Secret", "disks/dashboard"),
    manifest("ConfigMap", "disks/rook-ceph-mon-endpoints"),
    manifest("Secret", "pki/acme-account", data={"tls.key": ""}),
    manifest("Secret", "pki/webhook-ca", {"annotations": {"cert-manager.io/allow-direct-injection": "true"}}),
    manifest("Secret", "notes/key", data={"tls.key": ""}),
    manifest("Secret", "passwords/admin"),
    manifest("Job", "passwords/new-passwords-1", status={"active": 1}),
]


@pytest.fixture
def context(tmp_path):
    """With the keys that `migrate init` finds, and those that the operator adds."""
    contents = Contents.of(ClusterObjects.from_manifests(OBJECTS))
    found = unusual_names(contents, recognize(contents))
    source = {"kind": "k3s", **found, "global-secrets": ["passwords"], "secret-generators": ["new-passwords"]}
    target = {"kind": "talos", "argocd-namespace": "gitops", "ingress-service": "nginx/controller"}
    files = {
        "migration": {"schema": "portkey.dev/v1", "name": "other", "timezone": "UTC", "source": source, "target": target},
        "apps": {"apps": {"notes": {"method": "stateless"}}},
        "1-all": {"goal": "Everything has moved", "do": [{"app": "notes"}]},
    }
    (tmp_path / "home/phases").mkdir(parents=True)
    for name, content in files.items():
        (tmp_path / f"home/phases/{name}.yaml").write_text(yaml.safe_dump(content))
    return Context(
        "app/notes",
        "",
        None,
        {"source": FakeCluster(OBJECTS), "target": FakeCluster([*OBJECTS, manifest("Service", "nginx/controller")])},
        None,
        None,
        migration=NothingBegun(),
        plan=load_plan(tmp_path / "home"),
    )


def test_steps_change_the_application_in_the_namespace_of_each_side(context):
    steps = (PauseSync("source", "notes"), StagedSync("notes"), ResumeSync("notes"))
    assert [step.ref(context).namespace for step in steps] == ["delivery", "gitops", "gitops"]


def test_runbook_pauses_the_application_that_was_synced(context):
    sync = StagedSync("notes")
    change = PauseSync("target", "notes").manual_change({sync.name: Change(sync.ref(context), {}, {"tag": "pm-0000-1"})})
    assert change.ref == Ref("target", "Application", "gitops", "notes")


def test_address_moves_between_the_services_of_the_plan(context):
    assert ReleaseAddress().moving_address(context) == "192.0.2.24"
    assert [step.ref(context) for step in (PauseIngressSync(), ReleaseAddress(), TakeAddress())] == [
        Ref("source", "Application", "delivery", "entrance"),
        Ref("source", "Service", "edge", "front"),
        Ref("target", "Service", "nginx", "pm-ingress-address"),
    ]


@pytest.mark.parametrize(
    ("task", "objects"),
    [
        ("seed-global-secrets", ("Secret/passwords/admin",)),
        ("seed-tls-secrets", ("Secret/pki/acme-account",)),
        ("seed-ceph-access", ("Secret/disks/rook-ceph-mon", "Secret/disks/rook-csi-rbd-node", "ConfigMap/disks/rook-ceph-mon-endpoints")),
    ],
)
def test_seeds_find_their_objects(context, task, objects):
    assert seed.find(task, context).objects == objects


def test_namespace_of_rook_is_that_of_the_secrets_of_the_volume(context):
    context.inventory = SimpleNamespace(volumes=[SimpleNamespace(csi_secrets=["disks/rook-csi-rbd-node"], way=REBIND)])
    assert rook_namespace(context) == "disks"


def test_only_a_generator_that_the_plan_names_blocks(context):
    check = registry.check_by_id("secret-generator-is-quiet")
    assert check.run(context).verdict == "block"
    assert check.run(replace(context, plan=EMPTY_PLAN)).verdict == "ok"


def test_rehearsal_uses_the_places_of_the_lab(context, tmp_path):
    assert subjects.names_other_places(context.plan)
    assert not subjects.names_other_places(load_plan(subjects.write_world_plan(tmp_path / "home", tmp_path / "lab", ["notes"])))
