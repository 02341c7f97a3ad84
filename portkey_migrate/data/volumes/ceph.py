"""Ceph: snapshots of an app's image, and a blocklist entry for a node that does not respond.

An image without a watcher may still have a writer: a client that was frozen for 30 s has no watcher, and writes again when it continues
(facts/ceph#frozen-writers). After a blocklist entry its writes fail within 0.25 s.
"""

from collections.abc import Mapping

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.nodes.node_liveness import node_was_silent, writer_addresses
from portkey_migrate.systems.ceph import NOBODY


class RestorePoint(Step):
    """Takes an RBD snapshot of one image. A rollback does not delete it; `migrate` lists it as a leftover."""

    kind = "restore-point"
    name_format = "restore-point-{tag}:ceph/{image}"
    title = Title("Take a snapshot of the data")
    on_rollback = OnRollback.NOTHING
    verbs = ()
    effect = "keeps-snapshot:source"
    pool: str
    image: str
    tag: str  # t0: during the move; rb: during a rollback

    def ref(self, context: Context) -> Ref:
        return Ref("ceph", "Snapshot", self.pool, f"{self.image}@{context.key}-{self.tag}")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"name": f"{context.key}-{self.tag}"}

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change:
        name = f"by-hand-{self.tag}"
        return Change(Ref("ceph", "Snapshot", self.pool, f"{self.image}@{name}"), None, {"name": name})


class Blocklist(Step):
    """Blocks the source's writer in Ceph if its node does not respond. Otherwise it does nothing.

    The check `writer-is-known` has recorded the writer's address while the app was running, because Ceph does not show that of a frozen writer.
    """

    kind = "blocklist"
    name_format = "blocklist:ceph/{image}"
    verbs = ()
    effect = "blocks-writer:source"
    image: str

    def ref(self, context: Context) -> Ref:
        return Ref("ceph", "Blocklist", "", self._address(context))

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        address = self._address(context)
        return None if address == NOBODY else {"address": address}

    def _address(self, context: Context) -> str:
        """The writer's address, or a placeholder that needs no call if the node responds. A call would add downtime."""
        if not node_was_silent(context):
            return NOBODY
        address = writer_addresses(context).get(self.image)
        if address is None:
            raise Blocked("the writer cannot be blocked in Ceph: its IP address was not recorded while the app was running", check="writer-is-known")
        return address or NOBODY  # no Pod mounts the image

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("the node responds, so no writer has to be blocked") if change.is_noop else super().verify(change, context)
