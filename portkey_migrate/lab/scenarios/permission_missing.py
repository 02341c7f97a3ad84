"""Our role on the source may no longer patch ReplicaSets, which a move needs only to switch a relay, and Nodes, which a conversion drains."""

from dataclasses import replace

from portkey_migrate.lab.api.rights import Rule
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, _app: str) -> None:
    def without_patch(rule: Rule) -> Rule:
        return replace(rule, verbs=tuple(verb for verb in rule.verbs if verb != "patch")) if {"replicasets", "nodes"} & set(rule.resources) else rule

    world.tokens["source"] = {token: replace(user, rules=tuple(map(without_patch, user.rules))) for token, user in world.tokens["source"].items()}


SCENARIO = Scenario("permission-missing", "Our role at the source may not patch ReplicaSets and Nodes.", apply, needs=("service",))
