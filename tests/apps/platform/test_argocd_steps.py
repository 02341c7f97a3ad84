"""Steps for Argo CD on the target."""

from dataclasses import replace

from portkey_migrate.apps.gitops.argocd.engine import ResumeSync, StagedSync
from portkey_migrate.core.cluster.names import AUTOMATED
from portkey_migrate.core.model import Change, Observation, Ref
from tests.support.vaultwarden import Clusters, clusters, make_object

__all__ = ["clusters"]  # these tests need vaultwarden, not the speedtest of this folder


def test_rollback_does_not_delete_objects_that_contain_others(clusters: Clusters) -> None:
    """Another team can have put objects into a namespace of the app's chart."""
    containers = ("Namespace", "CustomResourceDefinition", "PersistentVolume", "Application")
    created = [*({"kind": kind, "name": "extra"} for kind in containers), {"kind": "ConfigMap", "namespace": "vaultwarden", "name": "extra"}]
    clusters.target.put(make_object("Application", "vaultwarden", "argocd", status={"resources": created}))
    step, context = StagedSync("vaultwarden"), clusters.context()
    undos = step.rollback(Change(step.ref(context), {}, {"tag": "t"}), context)
    assert [undo.ref for undo in undos if undo.call == "delete"] == [Ref("target", "ConfigMap", "vaultwarden", "extra")]


def test_sync_becomes_automatic_if_the_source_has_no_argocd(clusters: Clusters) -> None:
    """There is no policy to copy. Nothing is deleted automatically."""
    clusters.inventory = replace(clusters.inventory, platforms={"source": {"gitops": "none"}})
    assert ResumeSync("vaultwarden").desired(Observation({}), clusters.context()) == {AUTOMATED: {}}
