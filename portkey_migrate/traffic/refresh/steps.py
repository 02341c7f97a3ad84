"""Steps that update objects in place. They need no undo: a rollback deletes the objects of relays, whatever these contain."""

from portkey_migrate.apps.pods.helper_pods import OWNERS
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.model import Change, Fields, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Sharing, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.network.network_policies import rules_of
from portkey_migrate.inspection.workloads.pod_problems import explain
from portkey_migrate.traffic.relays.objects import DIGEST_FIELD, own_pods
from portkey_migrate.traffic.stand_ins.steps import StandIn

#: Each generation of Pods gets a higher one, so a ReplicaSet ends its oldest Pods (facts/kubernetes#which-pods-a-replicaset-ends).
COST = r"metadata.annotations.controller\.kubernetes\.io/pod-deletion-cost"


class Renew(StandIn):
    """Gives a Secret or a policy the content with which its step would create it now, or deletes a policy that is no longer needed."""

    kind = "renew"
    title = Title("Update the relays")
    sharing = Sharing.NONE
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None or self._creating.desired(Observation(None), context) is None:
            return None
        wanted = self.sent_only(context)
        if DIGEST_FIELD in wanted:
            return {DIGEST_FIELD: wanted[DIGEST_FIELD]}
        if value_at(observed.object, OWNERS) and OWNERS not in wanted:
            return None  # Kubernetes is about to delete it
        return {**dict.fromkeys(rules_of(observed.object)), **rules_of(unflatten(wanted)), OWNERS: wanted.get(OWNERS)}


class Update(Step):
    """Sets fields of an object, or deletes it if there are none."""

    kind = "update"
    name_format = "{kind}:{object.system}/{object.kind}/{object.namespace}/{object.name}"
    title = Title("Update the relays")
    on_rollback = OnRollback.NOTHING
    object: Ref
    fields: Fields | None
    creates: bool = False

    def ref(self, context: Context) -> Ref:
        return self.object

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return self.fields if observed.object is not None or self.creates else None


class StartNewPods(Update):
    """Changes the template of a relay or an entrance, and waits for its new Pods. The old ones serve meanwhile."""

    kind = "start-new-pods"
    timeout = 300.0
    pods: int = 0
    template: Fields | None = None  # the API server adds defaults to it

    def sent_only(self, context: Context) -> Fields:
        return self.template or {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        pods = own_pods(context, self.object)
        new = [pod for pod in pods if value_at(pod, COST) == (self.fields or {})[f"spec.template.{COST}"]]
        if change.after is None or sum(map(is_ready, new)) >= self.pods:
            # A ReplicaSet first ends the Pods that it has not seen ready, whatever their cost.
            shrinking = context.get(self.object).object if self.object.kind == "ReplicaSet" else None
            if shrinking is not None and (value_at(shrinking, "status.readyReplicas") or 0) < sum(map(is_ready, pods)):
                return not_yet("the ReplicaSet has not counted its new Pods", self.object, "Pods to be ready")
            return ok("the new Pods are ready")
        (why, commands), watch = explain(context, self.object, new), Ref(self.object.system, "Pod", self.object.namespace, "")
        return not_yet(why or "the new Pods are not ready", watch, "Pods to be ready").changed(fix=commands)
