"""Ends the pause that a ScaledObject of KEDA has got for a move (facts/kubernetes#scalers)."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import AppInventory, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.steps import OnRollback, Step

SCALED_OBJECT = "ScaledObject.keda.sh"
PAUSED = "autoscaling.keda.sh/paused"
#: The printed command sets this annotation with the pause. A pause without it is the owner's own, and stays.
#: It lacks the usual prefix, because a copy gets no annotation that has it.
FOR_THE_MOVE = "portkey.dev/paused-for-move"


class ResumeScaler(Step):
    """Lets KEDA scale the app on Talos. Its undo pauses it again, before a rollback stops the app."""

    kind = "resume-scaler"
    name_format = "{kind}:target/{namespace}/{scaler}"
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    namespace: str
    scaler: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", SCALED_OBJECT, self.namespace, self.scaler)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        if FOR_THE_MOVE not in (value_at(observed.object, "metadata.annotations") or {}):
            return {}
        return {f"metadata.annotations.{escape_key(name)}": None for name in (PAUSED, FOR_THE_MOVE)}


class ResumeScalerOnK3s(ResumeScaler):
    """Lets KEDA scale the app on K3s at the end of a rollback."""

    kind = "resume-scaler-on-k3s"
    name_format = "resume-scaler:source/{namespace}/{scaler}"
    on_rollback = OnRollback.NOTHING

    def ref(self, context: Context) -> Ref:
        return Ref("source", SCALED_OBJECT, self.namespace, self.scaler)


def scaled_objects(inventory: AppInventory) -> list[ObjectKey]:
    return [key for key in map(ObjectKey.parse, inventory.owned) if key.kind == SCALED_OBJECT]


def resume_scalers(inventory: AppInventory, side: Side = "target") -> list[ResumeScaler]:
    step = ResumeScaler if side == "target" else ResumeScalerOnK3s
    return [step(key.namespace, key.name) for key in scaled_objects(inventory)]
