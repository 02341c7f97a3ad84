"""Mutations of the order in which relays are switched."""

from __future__ import annotations

from portkey_migrate.lab.network.connections import CIRCLES
from tests.long.mutation.lab_run import LabRun
from tests.long.mutation.mutation import DOWN, Metric, Mutation, change_recipe, change_rollback, without

CAN_CIRCLE = Metric("circles", "Services", lambda result: len(result.world.parts.get(CIRCLES, ())))

MUTATIONS = [
    Mutation("K3s left open beside its relay", change_recipe(without("close-to:source")), LabRun(to="protected"), CAN_CIRCLE),
    Mutation("Talos left open in a rollback", change_rollback(without("undo-open-to:target")), LabRun(rollback_at="routed"), CAN_CIRCLE),
    Mutation(
        "app without data stopped without relay",
        change_recipe(without("activate-relay:source"), "stateless"),
        LabRun("app/speedtest", to="protected"),
        DOWN,
    ),
]
