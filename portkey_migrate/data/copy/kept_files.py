"""Tells the operator where a copy keeps what it replaces, whether the app can read that, and how to delete it."""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import chain
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, helper_image
from portkey_migrate.core.cluster.workloads import claims_of_pods
from portkey_migrate.core.model import CLUSTERS, Fields, Ref, value_at
from portkey_migrate.core.model.kept_files import with_large_files
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count
from portkey_migrate.data.copy.copy_pods import KEPT_IN, STORED_IN, deletion_of_kept, run_by_hand
from portkey_migrate.data.copy.store import Store, folders_of_app, store_of
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL


@dataclass(frozen=True)
class KeptFiles:
    """The kept files of one volume."""

    context: Context
    claim: Ref  # of the app, on the side that is written
    store_size: int = 0

    @property
    def named_claim(self) -> str:
        """The claim that the plan has for them, or ""."""
        app = self.context.app
        return app.keep_replaced_in if app is not None and self.claim.system == "source" else ""

    def why_exposed(self) -> str:
        """Why no claim would hide from the app what a copy keeps now, or ""."""
        if self.named_claim:
            mounted = {volume.claim for volume in inventory_of(self.context).volumes if volume.namespace == self.claim.namespace}
            return f"it mounts PVC {self.named_claim}, which `keep-replaced-in` names" if self.named_claim in mounted else ""
        side = self.claim.system
        return Store(kube_of(self.context, side), self.claim, folders_of_app(self.context, side), self.store_size).obstacle()

    def forecast(self, why: str) -> str:
        """The sentences for a question."""
        files = f"the old files that a rollback replaces or deletes in PVC {self.claim.name} on {CLUSTERS[self.claim.system]}"
        if self.named_claim:
            return f"Warning: the app will see {files}, and may serve or sync them: {why.rstrip('.')}."
        return (
            f"Warning: {files} get no PVC of their own: {why.rstrip('.')}. "
            "So an automatic rollback does not copy new data back from Talos, and a later one needs --keep-in-volume or --overwrite."
        )

    def where(self, kept: Mapping[str, Any], what: str) -> str:
        """A sentence about one `kept` of the program."""
        claim, name = self._place_of(kept["folder"])
        amount = f"{count(kept['files'], 'file')}, {size_text(kept['bytes'])}"
        place = f"PVC {self.claim.namespace}/{claim} on {CLUSTERS[self.claim.system]}"
        if not name:
            return f"What {what} is kept in {place} ({amount} in all)"
        return f"What {what} ({amount}) is kept in {with_large_files(name)} of {place}"

    def deletion(self, folder: str, node: Fields) -> str:
        """The command that deletes the files on K3s. `node`: where the volume is, if that is known."""
        claim, name = self._place_of(folder)
        words = ["delete", "pvc", claim]
        if name:
            run = run_by_hand("pm-discard", claim, helper_image(self.context, COPY_IMAGE), deletion_of_kept(name), node or self._beside_app())
            words = [*run, "--rm", "--attach"]
        return KUBECTL.line(self.context, "source", self.claim.namespace, *words)

    def _place_of(self, folder: str) -> tuple[str, str]:
        """The claim and the name in it, for a path in the Pod of the copy."""
        if folder == STORED_IN:
            return store_of(self.claim).name, ""
        name = folder.removeprefix(f"{KEPT_IN}/")
        return self.claim.name if name == folder else self.named_claim, name

    def _beside_app(self) -> Fields:
        """The place of a Pod that starts when the app runs on K3s again, on a node that is not known yet."""
        for member in inventory_of(self.context).members:
            workload = self.context.get(member.ref("source")).object if member.namespace == self.claim.namespace else None
            selector = value_at(workload, "spec.selector")
            if selector and self.claim.name in chain(*claims_of_pods(member.kind, workload, member.replicas)):
                term = {"labelSelector": selector, "topologyKey": "kubernetes.io/hostname"}
                return {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
        return {}
