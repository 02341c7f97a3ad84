"""Starts the Pods of a copy ahead of its first pass, so that they pull their image and mount their volumes while other Pods start."""

from portkey_migrate.apps.pods.attachments import place_on_talos
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.titles import Title
from portkey_migrate.data.copy.copies import HELPERS, IDLE_PODS_OF
from portkey_migrate.data.copy.steps import CopyVolume

#: Of a claim: the node that the scheduler has chosen for its first Pod (facts/kubernetes#the-node-of-a-new-volume).
_SELECTED_NODE = f"metadata.annotations.{escape_key('volume.kubernetes.io/selected-node')}"


class StartCopy(CopyVolume):
    """Creates both Pods without asking for a pass. It only saves time: the first pass creates what is missing, and reports what has failed."""

    kind = "start-copy"
    name_format = "start-copy:{sender}/{label}"
    title = Title()

    def ref(self, context: Context) -> Ref:
        return self._pass.removal(HELPERS).ref

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"exist": True}

    def sent_only(self, context: Context) -> Fields:
        sent = super().sent_only(context)
        place = self._place_of_receiver(context)
        if place is None or "store" in sent:  # a copy that keeps files creates its sender only when its receiver runs
            return {}
        return {**sent, "target": place, IDLE_PODS_OF: context.key}

    def _place_of_receiver(self, context: Context) -> Fields | None:
        """None while the volume has no node. The placeholder has to choose that node, because it asks for the room that the app needs."""
        if not value_at(context.get(self._pass.written_claim).object, _SELECTED_NODE):
            return None
        return {**place_on_talos(context, self.namespace, self.claim), "volumes": []}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            return super().verify(change, context)
        return ok("" if change.sent_only else "left to the first pass")
