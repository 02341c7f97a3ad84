"""Mutations of the order in which relays are switched."""

from tests.long.mutation.lab_run import LabRun
from tests.long.mutation.mutation import DOWN, Metric, Mutation, change_recipe, change_rollback, without

CAN_CIRCLE = Metric("circles", "Services", lambda result: len(result.world.environment.relay_circles))

MUTATIONS = [
    Mutation(
        "Talos opened beside its relay", change_recipe(without("stand-by-relay:target", "app-answers-on-target")), LabRun(to="protected"), CAN_CIRCLE
    ),
    Mutation(
        "K3s left leading back in a rollback", change_rollback(without("undo-lead-back", "undo-open-to")), LabRun(rollback_at="routed"), CAN_CIRCLE
    ),
    Mutation(
        "app without data stopped without relay",
        change_recipe(without("activate-relay:source"), "stateless"),
        LabRun("app/speedtest", to="protected"),
        DOWN,
    ),
]
