"""Values that the owner corrects in the plan after Talos was installed with them."""

from dataclasses import asdict, replace
from typing import ClassVar, NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Node, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.model.stored_values import decode
from portkey_migrate.core.titles import Title
from portkey_migrate.machines.talos.discovery import address_of, hardware_of, sent_configuration
from portkey_migrate.machines.talos.steps import ApplyConfig, TalosStep, planned_node
from portkey_migrate.systems.talos.api import CONFIGURATION, talos_of
from portkey_migrate.systems.talos.configuration import Setup

#: The fields of `Setup` that a running machine can change.
_OF_THE_MACHINE = ("nameserver", "gateway")
#: The same, until the API server of the new cluster has answered.
_OF_THE_CLUSTER = ("vip", "kubernetes")


class Correction(NamedTuple):
    setup: Setup  # the one that was sent, with the new values
    changes: list[str]  # for the operator


def correction_of(context: Context, node: Node) -> Correction | None:
    """None: the plan has the values that the machine has got."""
    sent = sent_configuration(context, node)
    if "setup" not in sent:
        return None
    old = decode(Setup, sent["setup"])
    planned = Setup.of(node, context.plan, address=old.address, mac=old.mac, disk=old.disk, hardware=hardware_of(context, node))
    keys = () if node.config else _OF_THE_MACHINE if context.has_target else (*_OF_THE_MACHINE, *_OF_THE_CLUSTER)
    values = {key: getattr(planned, key) for key in keys if getattr(planned, key) != getattr(old, key)}
    changes = [f"{key} {value or 'none'} instead of {getattr(old, key) or 'none'}" for key, value in values.items()]
    if "files" in sent and sent["files"] != talos_of(context).digest_of_files(planned):  # earlier releases have not recorded it
        changes.append(f"a changed {node.config}" if node.config else "changed patches")
    return Correction(replace(old, patches=planned.patches, own=planned.own, **values), changes) if changes else None


class CorrectConfig(TalosStep):
    """Sends an installed machine its whole configuration again. Talos erases nothing for that, and a second call changes nothing."""

    kind = "talos-config-corrected"
    name_format = ApplyConfig.name_format  # so the newest change of that name is what the machine has
    title = Title("Correct the configuration")
    verbs: ClassVar[tuple[str, ...]] = ("patch",)
    timeout = 300.0
    node: str

    def ref(self, context: Context) -> Ref:
        return Ref("talos", CONFIGURATION, address_of(context, planned_node(context, self.node)), self.node)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        context.get(replace(ref, kind="Machine"))  # raises an error while the machine does not answer
        return Observation({"corrected": False})

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"corrected": True}

    def sent_only(self, context: Context) -> Fields:
        node = planned_node(context, self.node)
        correction = correction_of(context, node)
        if correction is None:  # the plan was changed back after an interruption
            return sent_configuration(context, node)
        return {"setup": asdict(correction.setup), "files": talos_of(context).digest_of_files(correction.setup)}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Talos replies after it has validated and stored the configuration."""
        return ok(f"{self.node} has accepted its configuration")
